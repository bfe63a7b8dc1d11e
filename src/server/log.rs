//! Configures the server's logging, which is written to standard error.

mod format;

use format::{BoundedFields, BoundedJson};
use quorumscale_config::LogConfig;
use std::io::IsTerminal;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// Initializes logging from `log.level` and `log.format`. `RUST_LOG` (for example `info,quorumscale::netmap=debug`)
/// overrides the level.
///
/// By default, openraft's output is reduced. It logs every step at `info`, and it logs an error when it is stopped with
/// a peer stream or a request open, which happens on every shutdown.
pub fn start(log: &LogConfig) {
    let level = log.level.as_str();
    let openraft = if level == "info" { "error" } else { level };
    let default_filter =
        format!("{level},openraft={openraft},openraft::raft::stream_append=off,openraft::raft::raft_inner=off");
    let env_filter = std::env::var("RUST_LOG").ok().filter(|env_filter| !env_filter.is_empty());
    let targets: Targets = env_filter
        .and_then(|env_filter| env_filter.parse().ok())
        .map(with_crate_names)
        .unwrap_or_else(|| default_filter.parse().expect("log level names are valid filter directives"));
    // Setting the maximum level lets the macros for disabled levels return immediately.
    let levels = targets.iter().map(|(_, level)| level).chain(targets.default_level());
    let highest = levels.max().unwrap_or(LevelFilter::OFF);
    let builder = tracing_subscriber::fmt().with_max_level(highest).with_writer(std::io::stderr);
    // If logging is already initialized, as in tests, the first configuration stays in effect.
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

/// Extends a filter such as `quorumscale::netmap` to the crate of that name, `quorumscale_netmap`.
fn with_crate_names(targets: Targets) -> Targets {
    let aliases: Vec<(String, LevelFilter)> = targets
        .iter()
        .filter_map(|(target, level)| Some((format!("quorumscale_{}", target.strip_prefix("quorumscale::")?), level)))
        .collect();
    targets.with_targets(aliases)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tracing::Level;

    #[test]
    fn filters_for_module_paths_apply_to_crates() {
        let logs_debug = |path: &str, target: &str| {
            let filter = format!("info,quorumscale{path}=debug").parse().unwrap();
            with_crate_names(filter).would_enable(target, &Level::DEBUG)
        };
        assert!(logs_debug("", "quorumscale_state::apply"));
        assert!(logs_debug("::netmap", "quorumscale_netmap::stream"));
        assert!(!logs_debug("::netmap", "quorumscale_cluster::store"));
    }
}
