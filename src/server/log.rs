//! The server's log on standard error.

mod format;

use format::{BoundedFields, BoundedJson};
use quorumscale_config::LogConfig;
use std::io::IsTerminal;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// Starts the log according to `log.level` and `log.format`. The variable `RUST_LOG` (such as
/// `info,quorumscale::netmap=debug`) has priority over the level. openraft logs every step at
/// `info`, which is too much for administrators, and reports an error when it is stopped while a
/// peer's stream is open, which is always the case.
pub fn start(log: &LogConfig) {
    let level = log.level.as_str();
    let openraft = if level == "info" { "error" } else { level };
    let usual = format!("{level},openraft={openraft},openraft::raft::stream_append=off");
    let wanted = std::env::var("RUST_LOG").ok().filter(|wanted| !wanted.is_empty());
    let targets: Targets = wanted
        .and_then(|wanted| wanted.parse().ok())
        .unwrap_or_else(|| usual.parse().expect("each level has a name that is read as it"));
    // Setting the highest level makes the macros for disabled levels return at once.
    let levels = targets.iter().map(|(_, level)| level).chain(targets.default_level());
    let highest = levels.max().unwrap_or(LevelFilter::OFF);
    let builder = tracing_subscriber::fmt().with_max_level(highest).with_writer(std::io::stderr);
    // If the log was already started in this process (in tests), the first configuration remains.
    let _ = if log.json {
        builder.json().map_event_format(BoundedJson).finish().with(targets).try_init()
    } else {
        builder
            .fmt_fields(BoundedFields)
            .with_target(false)
            .with_ansi(std::io::stderr().is_terminal())
            .finish()
            .with(targets)
            .try_init()
    };
}
