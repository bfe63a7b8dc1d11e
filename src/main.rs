//! The entry point. Runs the CLI, whose `serve` command starts the server.

use quorumscale_util::Built;
use std::process::ExitCode;

// Set by `tools/build`.
const BUILT: Built = Built { commit: option_env!("QUORUMSCALE_COMMIT"), time: option_env!("QUORUMSCALE_BUILD_TIME") };

fn main() -> ExitCode {
    quorumscale::cli::invocation::run(std::env::args_os(), BUILT, |config| {
        Box::pin(async { quorumscale_server::run(config).await.map_err(Into::into) })
    })
}
