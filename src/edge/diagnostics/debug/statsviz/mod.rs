//! `/debug/statsviz`: live graphs of this replica, updated once per second.
//!
//! In Go programs, this page shows runtime statistics. The server stores no history for the graphs. Instead, the page
//! polls the current values (`?now`) and accumulates them in the browser.

use super::stats::stats;
use crate::metrics::Handle;
use axum::Json;
use axum::response::{IntoResponse, Response};
use quorumscale_state::ReplicaId;
use quorumscale_web::Page;

/// The page's stylesheet. It always uses a dark theme, because the page is mostly used in an emergency, often at night.
const STYLE: &str = include_str!("graphs.css");
const SCRIPT: &str = include_str!("graphs.js");

/// Returns the HTML page, or the current metrics as JSON if `wants_numbers` is true.
pub fn page(replica: ReplicaId, metrics: &Handle, wants_numbers: bool) -> Response {
    if wants_numbers {
        return Json(stats(metrics)).into_response();
    }
    let name = format!("Replica {replica}");
    Page::new(&name, &name)
        .html("<p class=\"state\" role=\"status\">Loading…</p><div class=\"graphs\"></div>")
        .html(
            "<noscript><p>The graphs need JavaScript. <a href=\"/debug/vars\">/debug/vars</a> has the same \
             values.</p></noscript>",
        )
        .note(
            "Shows up to five minutes of data, collected while this page is open. Hover over a graph to see earlier \
             values.",
        )
        .with(STYLE, SCRIPT)
        .into_response()
}
