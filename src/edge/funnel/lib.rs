//! The Funnel ingress, which forwards TLS connections from the internet to the nodes that publish a service.
//!
//! A replica reads the server name from the client's hello (`hello`), finds the node and applies the limits (`router`,
//! `connections`), opens a tunnel to the node (`tunnel`) and copies bytes in both directions (`pipe`). The node
//! terminates TLS, so the replica never has the plaintext or the key.
//!
//! The tunnel goes through a stock `tailscaled` that the replica supervises (`tailscaled`). That reuses Tailscale's own
//! WireGuard, NAT traversal, relay client and tailnet lock checks, and keeps them in a process whose failure can't
//! affect Raft.
//!
//! Routing only reads this replica's view of the state, so it continues without a quorum.
//!
//! # Trade-offs and failures
//!
//! The cost of the stock client is that operators install `tailscaled`, and that traffic crosses one more local socket.
//! We rejected two alternatives. The `tailscale` crate (0.6.1) has unfinished direct connections, doesn't support
//! private relays and adds about 500 packages. A Go program built on `tsnet` would be a second binary and language to
//! release.
//!
//! | Failure | Effect |
//! |---|---|
//! | A replica stops or crashes | Its connections close, and visitors reconnect to another address. DNS omits a stopped replica immediately, and a crashed one once the cluster marks it as down. |
//! | `tailscaled` crashes or hangs | Its connections close, and the replica restarts it. |
//! | A replica loses the quorum | It keeps forwarding connections under the last policy that it received, and its name server returns only its own addresses. An ingress needs a quorum to start. |

mod connections;
mod failures;
mod hello;
mod listener;
mod meters;
mod pipe;
mod report;
mod router;
mod tailscaled;
mod tunnel;

use quorumscale_cluster::Cluster;
use quorumscale_config::LiveConfig;
use quorumscale_policy::CompiledPolicies;
use quorumscale_web::TrustedProxies;
use report::Health;
use router::Router;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};

/// The parts of the replica that the ingress depends on.
pub struct Environment {
    pub cluster: Cluster,
    pub policies: Arc<CompiledPolicies>,
    pub config: LiveConfig,
    pub proxies: Arc<TrustedProxies>,
    /// Opens a listener in the same way as the replica's other listeners.
    pub bind: fn(SocketAddr) -> io::Result<TcpListener>,
    /// The reason that this replica can't serve the public names, if it is supposed to.
    pub name_server_problem: tokio::sync::watch::Receiver<Option<String>>,
}

/// This replica's ingress. Clones refer to the same one.
#[derive(Clone)]
pub struct Ingress {
    env: Arc<Environment>,
    router: Arc<Router>,
}

impl Ingress {
    pub fn new(env: Environment) -> Self {
        let env = Arc::new(env);
        Self { router: Arc::new(Router::new(env.clone())), env }
    }

    /// Runs the ingress whenever Funnel is enabled. Dropping the future closes the ports and kills `tailscaled`.
    pub async fn run(self) {
        loop {
            self.wait_until_enabled_is(true).await;
            tracing::info!("Funnel is enabled, starting the ingress");
            meters::register();
            meters::set_enabled(true);
            tokio::select! {
                () = self.serve() => {}
                () = self.wait_until_enabled_is(false) => {}
                () = self.wait_until_ports_change() => continue,
            }
            self.router.close_withdrawn();
            meters::set_enabled(false);
            tracing::info!("Funnel is disabled, stopped the ingress");
        }
    }

    /// Takes over a new connection on a shared TLS listener if it is for a published node. It then runs in its own task
    /// and no longer counts against that listener's limits. Any other connection is returned, together with the bytes
    /// that were read from it.
    pub async fn divert(&self, mut stream: TcpStream, client: SocketAddr, port: u16) -> Option<(TcpStream, Vec<u8>)> {
        if !self.env.cluster.view().is_funnel_enabled() {
            return Some((stream, Vec::new()));
        }
        let hello = hello::read(&mut stream).await;
        let Some(site) = hello.server_name.and_then(|name| self.router.site(&name, port)) else {
            return Some((stream, hello.bytes));
        };
        self.router.forward(stream, client, site, hello.bytes);
        None
    }

    async fn serve(&self) {
        let health = Health::default();
        tokio::join!(
            listener::serve(&self.env, &self.router, &health),
            tailscaled::supervise(&self.env, &health),
            report::publish(&self.env, &health),
            self.router.follow_state(),
        );
    }

    /// Waits until the listeners have to move, which new public addresses can require.
    async fn wait_until_ports_change(&self) {
        let mut config = self.env.config.clone();
        let ports = config.borrow().funnel.ports.clone();
        if config.wait_for(|config| config.funnel.ports != ports).await.is_err() {
            std::future::pending().await
        }
    }

    async fn wait_until_enabled_is(&self, enabled: bool) {
        let mut applied = self.env.cluster.applied();
        while self.env.cluster.view().is_funnel_enabled() != enabled {
            if applied.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }
}
