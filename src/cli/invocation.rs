//! Runs one command line: parses it, dispatches it, and turns the result into an exit code.

use super::context::Context;
use super::error::Error;
use super::terminal::Terminal;
use super::{CATALOG, Cli, Serve, applicability, dispatch, hints, output, parse};
use quorumscale_config::Environment;
use quorumscale_util::Built;
use std::ffi::OsString;
use std::process::ExitCode;

/// Runs one command with this process's arguments, environment and standard streams. `built` is reported by `version`.
/// `serve` runs the server with the given configuration and returns when it stops. The exit code is 0 on success, 1
/// on any error, and 2 if `apply --check` finds changes.
pub fn run(args: impl IntoIterator<Item = OsString>, built: Built, serve: Serve) -> ExitCode {
    // Make every file that the server, the commands and their libraries create private to its owner (0600 for files,
    // 0700 for directories).
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
    built.remember();
    let args: Vec<OsString> = args.into_iter().collect();
    ExitCode::from(execute(args, &mut Terminal::of_this_process(), Environment::of_this_process(), serve))
}

/// Like [`run`], but takes the streams and the environment as parameters.
pub(super) fn execute(args: Vec<OsString>, terminal: &mut Terminal, environment: Environment, serve: Serve) -> u8 {
    let program = parse::program(&args);
    let mut format = output::Format::in_args(&args);
    let mut tailnet = None;
    let result = match parse::parse::<Cli>(&CATALOG, &program, args) {
        Err(error) => Err(error),
        Ok(parse::Parsed::Help(text)) => terminal.print(&text),
        Ok(parse::Parsed::Command { cli, path, ignored }) => {
            let globals = cli.globals.clone();
            format = globals.output.unwrap_or(output::Format::Human);
            tailnet = globals.tailnet.clone().filter(|_| format == output::Format::Human);
            let mut context =
                Context { catalog: &CATALOG, program, globals, format, older_json: false, terminal, environment };
            for argument in ignored {
                context.warn(&format!("the argument {argument:?} has no effect"));
            }
            applicability::check(&path, &context.globals).and_then(|()| dispatch(*cli, &mut context, serve))
        }
    };
    match result {
        Ok(()) => 0,
        Err(Error::Shown) => 1,
        Err(Error::Drift) => 2,
        Err(error) => {
            terminal.eprintln(&hints::in_tailnet(&CATALOG, &output::error(format, &error), tailnet.as_deref()));
            1
        }
    }
}
