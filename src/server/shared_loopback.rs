//! Serves a virtual IP on the loopback interface, for replicas that run on one machine.
//!
//! Every ready replica listens on the address, and the kernel distributes the connections (`SO_REUSEPORT`). That needs
//! no privileges, but all replicas must run as the same user.

use super::listen;
use super::listener_limiter::ListenerLimiter;
use axum::Router;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::LiveConfig;
use quorumscale_util::boxed;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpSocket;
use tokio_util::sync::{CancellationToken, DropGuard};

const CHECK_INTERVAL: Duration = Duration::from_millis(250);

pub struct SharedLoopback {
    pub tls: Option<listen::Tls>,
    pub router: Router,
    pub limiter: ListenerLimiter,
}

impl SharedLoopback {
    /// Runs until the future is dropped.
    pub async fn run(self, cluster: Cluster, config: LiveConfig) {
        let mut open: Option<(SocketAddr, DropGuard)> = None;
        loop {
            let ip = config.borrow().cluster.client_access.virtual_ip;
            let ip = ip.filter(|ip| {
                ip.is_loopback() && cluster.unready_reason().is_none() && !cluster.is_witness(cluster.id())
            });
            let wanted = ip.map(|ip| SocketAddr::new(ip, config.borrow().listen_addr.port()));
            open.take_if(|(address, _)| Some(*address) != wanted);
            let problem = wanted.filter(|_| open.is_none()).and_then(|address| {
                let error = self.listen(address).map(|guard| open = Some((address, guard))).err()?;
                Some(format!(
                    "cannot listen on the virtual IP at {address} ({error}): stop the program that uses it, and run all \
                     replicas as the same user"
                ))
            });
            cluster.report(Concern::VirtualIp, problem);
            cluster.metronome().tick(CHECK_INTERVAL).await;
        }
    }

    fn listen(&self, address: SocketAddr) -> io::Result<DropGuard> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.set_reuseaddr(true)?;
        socket.set_reuseport(true)?;
        socket.bind(address)?;
        let (listener, stop) = (socket.listen(super::sockets::BACKLOG.cast_unsigned())?, CancellationToken::new());
        boxed::spawn(listen::tcp(
            listener.into(),
            self.tls.clone(),
            self.router.clone(),
            self.limiter.clone(),
            stop.clone(),
        ));
        Ok(stop.drop_guard())
    }
}
