//! The sockets on which a replica listens, except for the peer listener.

use super::declared_routes::Listener;
use super::listener_limiter::ListenerLimiter;
use super::metrics_listener::MetricsListener;
use super::tls_files::TlsReload;
use super::{Routers, StartError, directory_permissions, listen, relay};
use quorumscale_cluster::Cluster;
use quorumscale_config::{Acme, AcmeChallenge, Config, RelayListener, Tls};
use quorumscale_derp::{PortSharing, serve_relay};
use quorumscale_util::supervisor::spawn_until;
use quorumscale_web::TrustedProxies;
use socket2::{Domain, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::AsFd;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, UdpSocket, UnixListener};
use tokio_util::sync::CancellationToken;

/// The maximum number of connections waiting to be accepted.
pub(super) const BACKLOG: i32 = 1024;

pub struct Sockets {
    public: BoundPort,
    /// The certificate for `public`, if it is loaded from files.
    pub certificate: Option<TlsReload>,
    /// The listener for ACME HTTP-01 challenges.
    acme: Option<TcpListener>,
    admin: UnixListener,
    pub metrics: MetricsListener,
    relay: Option<BoundPort>,
    stun: Option<UdpSocket>,
}

pub struct ClientPorts {
    pub public: Arc<TcpListener>,
    relay: Option<TcpListener>,
}

/// A TCP port that was free, but still refuses connections. Another program can take it until it listens.
struct BoundPort {
    key: &'static str,
    addr: SocketAddr,
    socket: Socket,
}

impl BoundPort {
    fn new(key: &'static str, addr: SocketAddr) -> Result<Self, StartError> {
        let socket = bound(addr, Type::STREAM, Wildcard::DualStack).map_err(|e| taken(key, addr, e))?;
        Ok(Self { key, addr, socket })
    }

    fn listen(&self) -> Result<TcpListener, StartError> {
        self.socket.try_clone().and_then(listening).map_err(|e| taken(self.key, self.addr, e))
    }
}

impl Sockets {
    /// Binds all sockets up front, so that a port conflict is reported immediately, along with its configuration key.
    /// The metrics listener responds to probes from now until `stop` is canceled.
    pub fn open(config: &Config, stop: &CancellationToken) -> Result<Self, StartError> {
        check_listeners(config)?;
        let section = config.derp.server.as_ref();
        let relay = section.and_then(|s| match s.listener {
            RelayListener::Main => None,
            RelayListener::Own(addr) => Some(addr),
        });
        let (certificate, acme) = match &config.tls {
            None => (None, None),
            Some(Tls::Files(files)) => (Some(TlsReload::open(files)?), None),
            Some(Tls::Acme(rules)) => match rules.challenge {
                AcmeChallenge::Http(addr) => (None, Some(tcp("tls_letsencrypt_listen", addr)?)),
                AcmeChallenge::TlsAlpn | AcmeChallenge::Dns => (None, None),
            },
        };
        let sockets = Self {
            public: BoundPort::new("listen_addr", config.listen_addr)?,
            certificate,
            acme,
            admin: admin(&config.unix_socket, config.unix_socket_permission)?,
            metrics: MetricsListener::default(),
            relay: match relay {
                Some(addr) => Some(BoundPort::new("derp.server.listen_addr", addr)?),
                None => None,
            },
            stun: match section.and_then(|s| s.stun_listen_addr) {
                Some(addr) => Some(udp("derp.server.stun_listen_addr", addr)?),
                None => None,
            },
        };
        if let Some(addr) = config.metrics_listen_addr {
            sockets.metrics.listen(tcp("metrics_listen_addr", addr)?, config, stop);
        }
        Ok(sockets)
    }

    /// Opens the ports for clients. Until then, clients are refused and try another replica, instead of waiting for this
    /// one to load its data.
    pub fn listen(&self) -> Result<ClientPorts, StartError> {
        let relay = self.relay.as_ref().map(BoundPort::listen).transpose()?;
        Ok(ClientPorts { public: self.public.listen()?.into(), relay })
    }

    /// Returns a second handle to the admin socket, for use before [`Self::serve`].
    pub fn admin_copy(&self) -> Result<UnixListener, StartError> {
        let copy = self.admin.as_fd().try_clone_to_owned().and_then(|fd| UnixListener::from_std(fd.into()));
        copy.map_err(|error| StartError::new("unix_socket", error))
    }

    /// Serves all sockets until `stop` is canceled, using `tls` for the main listener. `limiter` creates the connection
    /// limiter for each TCP listener. Canceling the returned token closes only the listeners for `server_url`.
    pub fn serve(
        self,
        routers: Routers,
        (ports, tls): (ClientPorts, Option<listen::Tls>),
        relay: Option<(relay::RelayParts, PortSharing)>,
        proxies: Arc<TrustedProxies>,
        limiter: impl Fn() -> ListenerLimiter,
        stop: &CancellationToken,
    ) -> CancellationToken {
        self.metrics.serve(routers.metrics);
        let close = stop.child_token();
        spawn_until(&close, listen::tcp(ports.public, tls, routers.public, limiter(), close.clone()));
        if let Some(listener) = self.acme {
            spawn_until(
                &close,
                listen::tcp(listener.into(), None, routers.former_url.router(), limiter(), close.clone()),
            );
        }
        spawn_until(stop, listen::unix(self.admin, routers.socket, stop.clone()));
        if let (Some(listener), Some((parts, sharing))) = (ports.relay, relay)
            && let Some(tls) = parts.listener.clone()
        {
            let router = Listener::Relay.declared(parts.router());
            spawn_until(stop, serve_relay(listener, tls, parts.relay, router, proxies, sharing));
        }
        if let Some(socket) = self.stun {
            let stopped = stop.clone();
            let serving = async move { _ = stopped.run_until_cancelled(quorumscale_derp::serve_stun(socket)).await };
            spawn_until(stop, serving);
        }
        close
    }
}

/// Cancels `close` when this replica has been removed. Its DNS record may remain, and clients try another address only
/// if their connection is refused. A witness cancels it at once.
pub async fn close_unless_serving(cluster: Cluster, close: CancellationToken) {
    if cluster.is_witness(cluster.id()) {
        tracing::info!("closing the client port, because this replica is a witness");
        return close.cancel();
    }
    while !cluster.is_removed() {
        cluster.metronome().tick(Duration::from_secs(1)).await;
    }
    tracing::warn!("closing the client port, because this replica was removed");
    close.cancel();
}

/// Returns the TCP listeners that are always open, with their configuration keys.
pub(super) fn tcp_listeners(config: &Config) -> Vec<(&'static str, SocketAddr)> {
    let relay = config.derp.server.as_ref().and_then(|section| match section.listener {
        RelayListener::Main => None,
        RelayListener::Own(addr) => Some(addr),
    });
    let acme = match &config.tls {
        Some(Tls::Acme(Acme { challenge: AcmeChallenge::Http(addr), .. })) => Some(*addr),
        _ => None,
    };
    let listeners = [
        ("listen_addr", Some(config.listen_addr)),
        ("derp.server.listen_addr", relay),
        ("tls_letsencrypt_listen", acme),
        ("metrics_listen_addr", config.metrics_listen_addr),
        ("cluster.listen_addr", config.cluster.listen_addr),
    ];
    listeners.into_iter().filter_map(|(key, addr)| Some((key, addr?))).collect()
}

/// Returns an error if two of the configured TCP listeners need the same port, without binding them.
pub fn check_listeners(config: &Config) -> Result<(), StartError> {
    let listeners = tcp_listeners(config);
    for (index, (key, addr)) in listeners.iter().enumerate() {
        if let Some((other_key, other)) = listeners[..index].iter().find(|(_, other)| overlaps(*addr, *other)) {
            let reason = format!("overlaps with {other_key} {other}: choose another port for one of them");
            return Err(StartError::new(format!("{key} {addr}"), reason));
        }
    }
    Ok(())
}

/// Returns true if two listeners cannot both be bound. `[::]` includes IPv4, and port 0 selects any free port.
pub(super) fn overlaps(a: SocketAddr, b: SocketAddr) -> bool {
    let includes =
        |wide: SocketAddr, other: SocketAddr| wide.ip().is_unspecified() && (wide.is_ipv6() || other.is_ipv4());
    a.port() != 0 && a.port() == b.port() && (a.ip() == b.ip() || includes(a, b) || includes(b, a))
}

/// The address families that `[::]` listens on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wildcard {
    DualStack,
    Ipv6Only,
}

fn tcp(key: &str, addr: SocketAddr) -> Result<TcpListener, StartError> {
    bind_tcp(addr).map_err(|e| taken(key, addr, e))
}

/// Binds a TCP listener. `[::]` includes IPv4.
pub(super) fn bind_tcp(addr: SocketAddr) -> io::Result<TcpListener> {
    tcp_socket(addr, Wildcard::DualStack)
}

/// Returns the error that [`bind_tcp`] would, without keeping another program from the port even for a moment.
pub(super) fn check_tcp(addr: SocketAddr) -> io::Result<()> {
    bound(addr, Type::STREAM, Wildcard::DualStack).map(drop)
}

fn udp(key: &str, addr: SocketAddr) -> Result<UdpSocket, StartError> {
    udp_socket(addr, Wildcard::DualStack).map_err(|e| taken(key, addr, e))
}

/// Binds a UDP socket and a TCP listener to each address. `[::]` includes IPv4 unless an IPv4 address with the same
/// port is listed too.
pub(super) fn udp_and_tcp(key: &str, addrs: &[SocketAddr]) -> Result<Vec<(UdpSocket, TcpListener)>, StartError> {
    let bind = |&addr: &SocketAddr| {
        let has_ipv4 = addrs.iter().any(|other| other.is_ipv4() && other.port() == addr.port());
        let wildcard = if has_ipv4 { Wildcard::Ipv6Only } else { Wildcard::DualStack };
        let sockets = udp_socket(addr, wildcard).and_then(|udp| Ok((udp, tcp_socket(addr, wildcard)?)));
        sockets.map_err(|e| taken(key, addr, e))
    };
    addrs.iter().map(bind).collect()
}

fn tcp_socket(addr: SocketAddr, wildcard: Wildcard) -> io::Result<TcpListener> {
    listening(bound(addr, Type::STREAM, wildcard)?)
}

fn listening(socket: Socket) -> io::Result<TcpListener> {
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

fn udp_socket(addr: SocketAddr, wildcard: Wildcard) -> io::Result<UdpSocket> {
    UdpSocket::from_std(bound(addr, Type::DGRAM, wildcard)?.into())
}

/// Binds a socket. As in Go, a dual-stack `[::]` (and therefore `:8080`) includes IPv4 regardless of
/// `net.ipv6.bindv6only`, and falls back to IPv4 if the kernel has no IPv6 support.
fn bound(addr: SocketAddr, kind: Type, wildcard: Wildcard) -> io::Result<Socket> {
    let socket = match Socket::new(Domain::for_address(addr), kind, None) {
        Ok(socket) => socket,
        Err(error) => match ipv4_instead(addr, &error) {
            Some(addr) if wildcard == Wildcard::DualStack => return bound(addr, kind, wildcard),
            _ => return Err(error),
        },
    };
    if addr.is_ipv6() && addr.ip().is_unspecified() {
        socket.set_only_v6(wildcard == Wildcard::Ipv6Only)?;
    }
    if kind == Type::STREAM {
        // Allow binding while connections from a previous process are still in `TIME_WAIT`.
        socket.set_reuse_address(true)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&addr.into())?;
    Ok(socket)
}

fn ipv4_instead(addr: SocketAddr, error: &io::Error) -> Option<SocketAddr> {
    let has_no_ipv6 = error.raw_os_error() == Some(rustix::io::Errno::AFNOSUPPORT.raw_os_error());
    (has_no_ipv6 && addr.is_ipv6() && addr.ip().is_unspecified())
        .then(|| SocketAddr::from((Ipv4Addr::UNSPECIFIED, addr.port())))
}

fn taken(key: &str, addr: SocketAddr, error: io::Error) -> StartError {
    let hint = match error.kind() {
        io::ErrorKind::AddrInUse => "; stop the process that is using the port, or choose another port",
        io::ErrorKind::AddrNotAvailable => "; the address is not assigned to any interface on this host",
        io::ErrorKind::PermissionDenied => "; ports below 1024 need root or CAP_NET_BIND_SERVICE",
        _ => "",
    };
    StartError::new(format!("{key} {addr}"), format!("{error}{hint}"))
}

/// Binds the admin socket. Replaces a stale socket file, but fails if another process is still listening on it.
fn admin(path: &Path, permission: u32) -> Result<UnixListener, StartError> {
    let failed = |e: io::Error| directory_permissions::refused("unix_socket", path, e);
    if std::os::unix::net::UnixStream::connect(path).is_ok() {
        return Err(StartError::new(
            format!("unix_socket {}", path.display()),
            "another server is already listening on this socket: stop it, or choose another path",
        ));
    }
    // The socket is created with a temporary name and then renamed, so that it always has the right
    // permissions, and another server that starts at the same time does not delete it.
    let new = path.with_file_name(format!(".{}", std::process::id()));
    match std::fs::remove_file(&new) {
        Ok(()) => {}
        Err(e) if e.kind() == io::ErrorKind::NotFound => {}
        Err(e) => return Err(failed(e)),
    }
    let listener = UnixListener::bind(&new).map_err(failed)?;
    std::fs::set_permissions(&new, std::fs::Permissions::from_mode(permission)).map_err(failed)?;
    std::fs::rename(&new, path).map_err(failed)?;
    Ok(listener)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::UnixStream;

    #[tokio::test]
    async fn bound_port_refuses_until_it_listens() {
        let port = BoundPort::new("listen_addr", (Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let addr = port.socket.local_addr().unwrap().as_socket().unwrap();
        assert_eq!(std::net::TcpStream::connect(addr).unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
        let _listener = port.listen().unwrap();
        std::net::TcpStream::connect(addr).unwrap();
        assert!(BoundPort::new("listen_addr", addr).is_err());
    }

    #[tokio::test]
    async fn wildcard_is_dual_stack_with_ipv4_fallback() {
        let every: SocketAddr = "[::]:0".parse().unwrap();
        let listener = tcp("listen_addr", every).unwrap();
        let port = listener.local_addr().unwrap().port();
        tokio::net::TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.unwrap();
        let socket = udp("derp.server.stun_listen_addr", every).unwrap();
        let client = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        client.send_to(b"x", (Ipv4Addr::LOCALHOST, socket.local_addr().unwrap().port())).await.unwrap();
        let received = tokio::time::timeout(std::time::Duration::from_secs(10), socket.recv_from(&mut [0])).await;
        assert_eq!(received.unwrap().unwrap().0, 1);

        let none = io::Error::from(rustix::io::Errno::AFNOSUPPORT);
        let instead =
            |addr: &str, error: &io::Error| ipv4_instead(addr.parse().unwrap(), error).map(|addr| addr.to_string());
        assert_eq!(instead("[::]:80", &none).as_deref(), Some("0.0.0.0:80"));
        assert_eq!(instead("[::1]:80", &none), None, "only the wildcard address should fall back to IPv4");
        assert_eq!(instead("[::]:80", &io::ErrorKind::AddrInUse.into()), None);
    }

    #[tokio::test]
    async fn ipv6_wildcard_leaves_ipv4_to_listed_addresses() {
        if std::net::UdpSocket::bind("[::1]:0").is_err() {
            return eprintln!("skipped: this machine has no IPv6");
        }
        let is_ipv6_only = |addrs: &[&str]| {
            let addrs: Vec<SocketAddr> = addrs.iter().map(|addr| addr.parse().unwrap()).collect();
            let (udp, tcp) = udp_and_tcp("listen_addr", &addrs).unwrap().remove(0);
            [socket2::SockRef::from(&udp), socket2::SockRef::from(&tcp)].map(|socket| socket.only_v6().unwrap())
        };
        assert_eq!(is_ipv6_only(&["[::]:0"]), [false; 2]);
        assert_eq!(is_ipv6_only(&["[::]:0", "127.0.0.1:0"]), [true; 2]);
    }

    #[tokio::test]
    async fn old_server_exit_keeps_newer_socket() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("run/server.sock");
        let make_directory = || std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        make_directory();
        let older = admin(&path, 0o600).unwrap();
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        let refused = admin(&path, 0o600).unwrap_err().to_string();
        assert!(refused.contains("another server is already listening on this socket"), "{refused}");
        // The directory is created again while the older server is still stopping.
        std::fs::remove_dir_all(path.parent().unwrap()).unwrap();
        make_directory();
        let newer = admin(&path, 0o660).unwrap();
        drop(older);
        assert!(UnixStream::connect(&path).is_ok());
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o660);
        // A stale socket file is replaced, and no other files are left behind.
        drop(newer);
        let _last = admin(&path, 0o600).unwrap();
        assert!(UnixStream::connect(&path).is_ok());
        assert_eq!(std::fs::read_dir(path.parent().unwrap()).unwrap().count(), 1);
    }
}
