//! Listens on the Funnel ports that aren't shared with another listener.

use crate::meters::Outcome;
use crate::report::Health;
use crate::router::Router;
use crate::{Environment, applications, hello};
use quorumscale_config::{FunnelListener, FunnelPort};
use quorumscale_limits::{ConnectionLimiter, ConnectionPermit, SourceNetwork, accept_client};
use quorumscale_state::State;
use quorumscale_web::TrustedProxies;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};

/// The maximum number of connections that have yet to send their hello. Beyond it, the busiest source loses its oldest.
const MAX_PENDING: usize = 1024;
const BIND_RETRY: Duration = Duration::from_secs(2);
/// The delay after a failed accept, which avoids a busy loop when file descriptors run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Serves the ports until the future is dropped. A port that is unavailable is reported and retried.
pub async fn serve(env: &Environment, router: &Arc<Router>, health: &Health) {
    let config = env.config.borrow().funnel.clone();
    if router.limits != config.limits {
        tracing::warn!(
            "the open file limit caps funnel.max_connections at {}: raise it with LimitNOFILE= or ulimit -n",
            router.limits.total
        );
    }
    let pending = ConnectionLimiter::new(router.limits.total.min(MAX_PENDING));
    let listeners = config.ports.into_iter().map(|FunnelPort { port, listener }| {
        let handler = Handler { port, router: router.clone(), proxies: env.proxies.clone(), pending: pending.clone() };
        async move {
            let FunnelListener::Own(addr) = listener else { return health.set_port(port, Ok(())) };
            if port == applications::PORT {
                loop {
                    let listener = bind(env, port, addr, health).await;
                    tokio::select! {
                        () = handler.clone().accept(listener) => {}
                        () = until_shared(env, addr) => {}
                    }
                }
            }
            // Applications alone open no other port, and don't fail because one is in use.
            loop {
                env.wait_until(State::is_funnel_enabled).await;
                let accepting = async { handler.clone().accept(bind(env, port, addr, health).await).await };
                tokio::select! {
                    () = accepting => {}
                    () = env.wait_until(|state| !state.is_funnel_enabled()) => health.remove_port(port),
                }
            }
        }
    });
    futures::future::join_all(listeners).await;
}

#[derive(Debug, thiserror::Error)]
#[error("cannot listen on {addr}: {source}; {}set funnel.listen_addr_{port} to another address or to \"\"", self.hint())]
pub struct BindError {
    port: u16,
    addr: SocketAddr,
    source: io::Error,
}

impl BindError {
    fn hint(&self) -> &'static str {
        match self.source.kind() {
            io::ErrorKind::AddrInUse => "stop the process that is using the port, or ",
            io::ErrorKind::PermissionDenied => "run the replica with CAP_NET_BIND_SERVICE, or ",
            _ => "",
        }
    }
}

async fn bind(env: &Environment, port: u16, addr: SocketAddr, health: &Health) -> TcpListener {
    loop {
        let shared = *env.shared_address.borrow();
        let result = match shared.filter(|shared| shared.address == addr) {
            Some(shared) => shared.error.map_or(Ok(None), |kind| Err(io::Error::from(kind))),
            None => (env.bind)(addr).map(Some),
        };
        match result {
            Ok(Some(listener)) => {
                health.set_port(port, Ok(()));
                return listener;
            }
            Ok(None) => health.set_port(port, Ok(())),
            Err(source) => health.set_port(port, Err(BindError { port, addr, source })),
        }
        tokio::time::sleep(BIND_RETRY).await;
    }
}

/// Waits until another listener needs the address. Only that one can serve both kinds of connection.
async fn until_shared(env: &Environment, addr: SocketAddr) {
    let mut shared = env.shared_address.clone();
    if shared.wait_for(|shared| shared.is_some_and(|shared| shared.address == addr)).await.is_err() {
        std::future::pending().await
    }
}

/// Handles the connections to one public port.
#[derive(Clone)]
struct Handler {
    port: u16,
    router: Arc<Router>,
    proxies: Arc<TrustedProxies>,
    pending: ConnectionLimiter,
}

impl Handler {
    async fn accept(self, listener: TcpListener) {
        loop {
            match accept_client(&listener).await {
                Ok((stream, peer)) => _ = tokio::spawn(self.clone().route(stream, peer, self.admit(peer))),
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a Funnel connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    async fn route(self, mut stream: TcpStream, peer: SocketAddr, mut permit: ConnectionPermit) {
        let ends = unless_evicted(&permit, self.proxies.ends(&mut stream, peer, hello::TIMEOUT)).await;
        let Some(client) = ends.flatten().map(|ends| ends.client) else { return Outcome::BadHello.record() };
        if client != peer {
            // Count a load balancer's connection against the client's address.
            drop(permit);
            permit = self.admit(client);
        }
        let hello = unless_evicted(&permit, hello::read(&mut stream)).await;
        let Some(hello::Hello { server_name: Some(name), bytes }) = hello else { return Outcome::BadHello.record() };
        match self.router.site(&name, self.port) {
            Some(site) => self.router.forward(stream, client, site, bytes),
            None => Outcome::UnknownName.record(),
        }
    }

    fn admit(&self, address: SocketAddr) -> ConnectionPermit {
        self.pending.enter(SourceNetwork::of(address.ip()))
    }
}

async fn unless_evicted<T>(permit: &ConnectionPermit, future: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        output = future => Some(output),
        () = permit.evicted() => None,
    }
}
