//! `/debug/vars`: the metrics of this process, served at the same path as Go's `expvar`.

use super::stats::stats;
use crate::metrics::Handle;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use quorumscale_api::types::VersionInfo;
use serde_json::{Value, json};

/// Returns the metrics as indented JSON regardless of the `Accept` header, as Go does.
pub fn page(metrics: &Handle) -> Response {
    let mut all = json!({ "cmdline": command_line(), "version": VersionInfo::current() });
    if let (Value::Object(all), Value::Object(stats)) = (&mut all, stats(metrics)) {
        all.extend(stats);
    }
    ([(CONTENT_TYPE, "application/json; charset=utf-8")], format!("{all:#}\n")).into_response()
}

/// Returns the command line of this process, starting with the program name.
pub fn command_line() -> Vec<String> {
    std::env::args_os().map(|argument| argument.to_string_lossy().into_owned()).collect()
}
