//! Sends notifications to systemd. See `sd_notify(3)`.

use std::ffi::OsString;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::LazyLock;

static SOCKET: LazyLock<Option<(UnixDatagram, SocketAddr)>> = LazyLock::new(|| {
    let opened = open(std::env::var_os("NOTIFY_SOCKET")?);
    opened.inspect_err(|error| tracing::warn!(%error, "cannot use systemd's NOTIFY_SOCKET")).ok()
});

/// Reports that the admin socket responds. Headscale's unit has `Type=notify`, so systemd stops a server that doesn't.
pub fn report_ready() {
    notify("READY=1");
}

pub fn feed_watchdog() {
    if std::env::var_os("WATCHDOG_USEC").is_some() {
        notify("WATCHDOG=1");
    }
}

fn notify(message: &str) {
    if let Some((socket, address)) = &*SOCKET {
        let _ = socket.send_to_addr(message.as_bytes(), address);
    }
}

fn open(path: OsString) -> io::Result<(UnixDatagram, SocketAddr)> {
    let address = match path.as_encoded_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(path)?,
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_nonblocking(true)?;
    Ok((socket, address))
}
