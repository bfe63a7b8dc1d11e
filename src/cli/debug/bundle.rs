//! The `debug bundle` command.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::table::sanitize;
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::types::debug_bundle::DebugBundle;
use serde_json::json;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The server waits up to ten seconds for a replica that hangs.
const TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, Args)]
pub(super) struct Bundle {
    /// File to create, or - for standard output (default: quorumscale-debug-TIME.json)
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
}

pub(super) async fn run(context: &mut Context<'_>, args: Bundle) -> Result<(), Error> {
    let client = context.client()?.with_min_timeout(TIMEOUT);
    let bundle: DebugBundle = client.call("collecting the debug bundle", V1::getDebugBundle).await?;
    let (mut included, mut missing) = (Vec::new(), Vec::new());
    for replica in &bundle.replicas {
        match &replica.error {
            None => included.push(replica.id),
            Some(error) => {
                context.warn(&format!("replica {} is missing: {}", replica.id, sanitize(error)));
                missing.push(replica.id);
            }
        }
    }
    let text = format!("{:#}\n", json!(bundle));
    let default = || format!("quorumscale-debug-{}.json", jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ")).into();
    let file = args.file.unwrap_or_else(default);
    if file.as_os_str() == "-" {
        return context.show(text.trim_end(), &bundle);
    }
    save(&file, &text, context.globals.force)?;
    let summary = format!(
        "Saved the reports of {} of {} replicas to {}. The file has no secrets, but it names hosts, addresses and users.",
        included.len(),
        bundle.replicas.len(),
        file.display()
    );
    context.show(summary, &json!({"file": file.to_string_lossy(), "replicas": included, "missing": missing}))
}

fn save(file: &Path, text: &str, replace: bool) -> Result<(), Error> {
    let opened = std::fs::File::options().write(true).create(true).truncate(true).create_new(!replace).open(file);
    opened.and_then(|mut opened| opened.write_all(text.as_bytes())).map_err(|error| {
        let fix = if error.kind() == ErrorKind::AlreadyExists { ", or use --force to replace it" } else { "" };
        Error::message(format!("cannot write {}: {error}; choose another file{fix}", file.display()))
    })
}
