//! The commands for the server itself: `serve`, `configtest`, `health`, `version`.

use super::context::Context;
use super::error::Error;
use super::machine;
use clap::Args;
use futures::future::LocalBoxFuture;
use quorumscale_api::route::V1;
use quorumscale_api::types::VersionInfo;
use quorumscale_api::types::error_text::scrub;
use quorumscale_config::{Config, Notice};
use serde_json::{Value, json};

pub(super) const EXAMPLES: &[&str] = &["configtest -c config.yaml"];

/// Why `serve` exited without being asked to stop.
pub type ServeError = Box<dyn std::error::Error + Send + Sync>;
/// The function that runs the server. It is a function pointer, so that the commands are compiled
/// only once and not for each caller.
pub type Serve = fn(Config) -> LocalBoxFuture<'static, Result<(), ServeError>>;

#[derive(Debug, Args)]
pub(super) struct ServeArgs {
    /// Print the startup progress and the next steps (used by `setup` and `join`)
    #[arg(long, hide = true)]
    welcome: bool,
}

/// Runs the server until it stops.
pub(super) fn serve(context: &mut Context<'_>, args: &ServeArgs, serve: Serve) -> Result<(), Error> {
    let loaded = quorumscale_config::load(context.globals.config.as_deref(), &context.environment)
        .map_err(|error| Error::message(format!("loading configuration: {error}")))?;
    for note in &loaded.notes {
        let line = if loaded.config.log.json { json_line(note) } else { scrub(&note.to_string()) };
        context.eprintln(&line);
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .on_thread_park(quorumscale_util::idle_threads::before_park)
        .enable_all()
        .build();
    let runtime = runtime.map_err(|error| Error::message(format!("cannot start the async runtime: {error}")))?;
    let served = runtime.block_on(async {
        let mut server = serve(loaded.config);
        if args.welcome {
            tokio::select! {
                served = &mut server => return served,
                result = machine::welcome(context) => {
                    result.unwrap_or_else(|error| context.eprintln(&format!("Warning: {error}")));
                }
            }
        }
        server.await
    });
    served.map_err(|error| Error::message(error.to_string()))
}

fn json_line(note: &Notice) -> String {
    match note {
        Notice::Info(message) => json!({ "level": "INFO", "message": scrub(message) }).to_string(),
        Notice::Warning(message) => json!({ "level": "WARN", "message": scrub(message) }).to_string(),
    }
}

/// Succeeds if the server can read and write.
pub(super) async fn health(context: &mut Context<'_>) -> Result<(), Error> {
    let response: Value = context.client()?.call("checking health", V1::health).await?;
    context.show("", &response)
}

/// Prints the version. Scripts that invoke the program as `headscale` may detect features from a Headscale version such
/// as `v0.29.2`, so in that case the output starts with one, as `/version` does.
pub(super) fn version(context: &mut Context<'_>) -> Result<(), Error> {
    let mut version = VersionInfo::current();
    if context.program == "headscale" {
        version.version = format!("v{}", VersionInfo::for_programs().version);
    }
    let text = format!(
        "{} version {}{}\ncommit: {}\nbuild time: {}\nbuilt with: {} {}/{}\n",
        context.program,
        version.version,
        if version.dirty { "-dirty" } else { "" },
        version.commit,
        version.build_time,
        version.go.version,
        version.go.os,
        version.go.arch
    );
    context.show(text, &version)
}
