//! Sets the permissions of the server's directories, so that other local users can't access its data.

use super::StartError;
use quorumscale_config::Config;
use rustix::fs::Access;
use rustix::io::Errno;
use std::fs::{DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// Creates the data directory with mode 0700 and, if it is missing, the socket's directory with the access that
/// `unix_socket_permission` requires. Permissions of the files inside come from the process umask: see
/// `cli::run`.
pub fn prepare(config: &Config) -> Result<(), StartError> {
    let traversal = traversal_bits(config.unix_socket_permission);
    let (data, socket) = (&config.data_dir, directory_of(&config.unix_socket));
    let is_inside = socket.starts_with(data);
    let mode = if is_inside { 0o700 | traversal } else { 0o700 };
    create(data, mode).map_err(|e| refused("data_dir", data, e))?;
    check_writable(&[data, &socket])?;
    tighten(data, mode);
    create(&socket, 0o700 | traversal).map_err(|e| refused("unix_socket", &config.unix_socket, e))
}

/// Fails if existing directories belong to another user, as the volumes of Headscale's container do.
fn check_writable(directories: &[&Path]) -> Result<(), StartError> {
    let is_denied = |path: &&&Path| path.is_dir() && rustix::fs::access(**path, Access::WRITE_OK) == Err(Errno::ACCESS);
    // Never suggest chown for a shared directory such as /run.
    let is_ours =
        |path: &&&Path| path.ends_with("headscale") || path.ends_with("quorumscale") || path.join("db.sqlite").exists();
    let mut denied: Vec<_> =
        directories.iter().filter(is_denied).filter(is_ours).map(|path| path.display().to_string()).collect();
    denied.dedup();
    if denied.is_empty() {
        return Ok(());
    }
    let (user, group) = (rustix::process::geteuid().as_raw(), rustix::process::getegid().as_raw());
    let chown = match std::env::var_os("QUORUMSCALE_IN_CONTAINER") {
        Some(_) => "docker compose run --rm --user 0 --entrypoint chown SERVICE",
        None => "sudo chown",
    };
    let remedy = format!(
        "Permission denied; choose a location that the server's user can write to, or run:\n  {chown} -R {user}:{group} {}",
        denied.join(" ")
    );
    Err(StartError::new(format!("user {user} cannot write to {}", denied.join(" or ")), remedy))
}

/// Returns the error for a configured path that can't be created. A configuration copied from another server often has
/// paths that only that server's user can write to.
pub fn refused(key: &str, path: &Path, error: io::Error) -> StartError {
    let hint = match error.kind() {
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
            "; choose a location that the server's user can write to"
        }
        _ => "",
    };
    StartError::new(format!("{key} {}", path.display()), format!("{error}{hint}"))
}

/// Returns the group and other permission bits for the socket's directory. Users of the socket only need permission to
/// traverse the directory.
fn traversal_bits(permission: u32) -> u32 {
    let group = if permission & 0o070 == 0 { 0 } else { 0o010 };
    let others = if permission & 0o007 == 0 { 0 } else { 0o001 };
    group | others
}

fn directory_of(socket: &Path) -> PathBuf {
    socket.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new(".")).to_owned()
}

/// Creates a directory with this mode, regardless of the umask. An existing directory is left unchanged.
fn create(directory: &Path, mode: u32) -> io::Result<()> {
    if directory.is_dir() {
        return Ok(());
    }
    DirBuilder::new().recursive(true).mode(mode).create(directory)?;
    std::fs::set_permissions(directory, Permissions::from_mode(mode))
}

/// Restricts the permissions of an existing directory if other users can access it. Logs a warning on failure.
fn tighten(directory: &Path, mode: u32) {
    let Ok(metadata) = std::fs::metadata(directory) else { return };
    let now = metadata.permissions().mode() & 0o777;
    if now & !mode & 0o077 == 0 {
        return;
    }
    match std::fs::set_permissions(directory, Permissions::from_mode(mode)) {
        Ok(()) => {
            tracing::info!(
                "data_dir {} was accessible to other users: changed its mode from {now:o} to {mode:o}",
                directory.display()
            )
        }
        Err(error) => tracing::warn!(
            "data_dir {} is accessible to other users (mode {now:o}), and changing its mode failed ({error}): run \
             \"chmod {mode:o} {0}\"",
            directory.display()
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(path: &Path) -> u32 {
        std::fs::metadata(path).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn inaccessible_path_error_includes_hint() {
        let path = Path::new("/var/run/headscale/headscale.sock");
        let message = refused("unix_socket", path, io::ErrorKind::PermissionDenied.into()).to_string();
        assert!(message.starts_with("unix_socket /var/run/headscale/headscale.sock: permission denied"), "{message}");
        assert!(message.ends_with("choose a location that the server's user can write to"), "{message}");
    }

    #[test]
    fn socket_directory_mode_follows_permission() {
        for (permission, expected) in [(0o700, 0o700), (0o600, 0o700), (0o770, 0o710), (0o777, 0o711), (0o660, 0o710)] {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("run/server");
            create(&path, 0o700 | traversal_bits(permission)).unwrap();
            assert_eq!(mode(&path), expected, "{permission:o}");
        }
    }

    #[test]
    fn permissive_data_directory_is_restricted() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("data");
        create(&path, 0o700).unwrap();
        std::fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
        tighten(&path, 0o700);
        assert_eq!(mode(&path), 0o700);
        std::fs::set_permissions(&path, Permissions::from_mode(0o500)).unwrap();
        tighten(&path, 0o700);
        assert_eq!(mode(&path), 0o500, "a stricter mode should be kept");
    }
}
