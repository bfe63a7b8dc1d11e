//! Starts the server with systemd if the package's service exists, and otherwise in this terminal.

use super::super::context::Context;
use super::super::error::Error;
use super::super::output::Format;
use super::paths::ReplicaPaths;
use super::welcome::welcome;
use std::fs;
use std::os::unix::fs::{DirBuilderExt, chown};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Output};

/// The name of the systemd unit.
const UNIT: &str = "quorumscale.service";

/// Stops the existing server, and runs a check that needs its ports. If the check fails, a service that was running is
/// started again.
pub(in crate::cli) async fn stop_for<T>(
    paths: &ReplicaPaths,
    check: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let is_replaced = !paths.existing_files().is_empty() && has_service(paths);
    let was_running = is_replaced && run("systemctl", &["is-active", UNIT]).is_ok();
    if is_replaced {
        run("systemctl", &["stop", UNIT])?;
    }
    check.await.map_err(|error| match was_running.then(|| run("systemctl", &["start", UNIT])) {
        None => error,
        Some(Ok(_)) => Error::message(format!("{error}\nThe existing server is running again")),
        Some(Err(failure)) => Error::message(format!("{error}\nThe existing server is stopped: {failure}")),
    })
}

pub(super) fn has_service(paths: &ReplicaPaths) -> bool {
    paths.is_packaged && Path::new("/run/systemd/system").is_dir() && run("systemctl", &["cat", UNIT]).is_ok()
}

/// Starts the server, and prints the next steps once it is ready. Without systemd, this process
/// becomes the server, and the function only returns if that fails.
pub(in crate::cli) async fn start(context: &mut Context<'_>, paths: &ReplicaPaths) -> Result<(), Error> {
    context.globals.config = Some(paths.config.clone());
    if has_service(paths) {
        run("systemctl", &["enable", UNIT])?;
        run("systemctl", &["restart", UNIT])?;
        context.eprintln("Started the quorumscale service");
        return welcome(context).await.map_err(|error| {
            let log = run("journalctl", &["-u", UNIT, "-n", "5", "-o", "cat", "--no-pager"]).unwrap_or_default();
            Error::message(format!("{error}\nRecent log lines (journalctl -u quorumscale):\n{log}"))
        });
    }
    Err(exec_server(context, paths))
}

/// Replaces this process with the server, running as the owner of the data.
fn exec_server(context: &mut Context<'_>, paths: &ReplicaPaths) -> Error {
    context.eprintln(&format!(
        "There is no systemd service for this configuration, so the server runs in this terminal until Ctrl-C. To start it again:\n  \
         {} serve -c {}",
        context.program,
        quorumscale_util::shell::word(paths.config.display())
    ));
    let program = match std::env::current_exe() {
        Ok(program) => program,
        Err(error) => return Error::message(format!("starting the server: {error}")),
    };
    let mut server = Command::new(program);
    server.arg0(&context.program).arg("serve").arg("-c").arg(&paths.config).arg("--welcome");
    server.args(match context.format {
        Format::Human => None,
        Format::Json => Some("--output=json"),
        Format::JsonLine => Some("--output=json-line"),
        Format::Yaml => Some("--output=yaml"),
    });
    if let Some((user, group)) = paths.server_user() {
        let directory = paths.unix_socket.parent().unwrap_or(Path::new("/"));
        let created = fs::DirBuilder::new().recursive(true).mode(0o750).create(directory);
        if let Err(error) = created.and_then(|()| chown(directory, Some(user), Some(group))) {
            return Error::message(format!("cannot create the socket directory {}: {error}", directory.display()));
        }
        server.uid(user).gid(group);
    }
    let error = server.exec();
    Error::message(format!("starting the server: {error}"))
}

/// Runs a program, and returns its output if it succeeds.
pub(super) fn run(program: &str, arguments: &[&str]) -> Result<String, Error> {
    let failed = |reason: &str| Error::message(format!("{program} {}: {}", arguments.join(" "), reason.trim()));
    let Output { status, stdout, stderr } =
        Command::new(program).args(arguments).output().map_err(|error| failed(&error.to_string()))?;
    match status.success() {
        true => Ok(String::from_utf8_lossy(&stdout).into_owned()),
        false => Err(failed(&String::from_utf8_lossy(&stderr))),
    }
}
