//! Grants the systemd service the capabilities that the virtual IP needs.

use super::super::context::Context;
use super::super::error::Error;
use super::paths::ReplicaPaths;
use super::service::{has_service, run};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

const DIRECTORY: &str = "/etc/systemd/system/quorumscale.service.d";
const DROP_IN: &str = include_str!("../../../packaging/systemd/virtual-ip.conf");

/// Installs the drop-in, which takes effect when the service starts. Without a service, prints the capabilities that
/// the server needs, unless it will run as root.
pub(in crate::cli) fn allow_virtual_ip(context: &mut Context<'_>, paths: &ReplicaPaths) -> Result<(), Error> {
    if !has_service(paths) {
        if !rustix::process::geteuid().is_root() || paths.server_user().is_some() {
            context.eprintln(
                "To hold the virtual IP, the server needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW. \
                 \"cluster status\" reports if they are missing.",
            );
        }
        return Ok(());
    }
    let path = Path::new(DIRECTORY).join("virtual-ip.conf");
    fs::create_dir_all(DIRECTORY)
        .and_then(|()| fs::write(&path, DROP_IN))
        .and_then(|()| fs::set_permissions(&path, Permissions::from_mode(0o644)))
        .map_err(|error| {
            Error::message(format!("cannot write {}: {error}. Run this command as root", path.display()))
        })?;
    run("systemctl", &["daemon-reload"])?;
    context.eprintln(&format!("Wrote {}, which lets the service hold the virtual IP", path.display()));
    Ok(())
}
