//! Finds the node or application for a server name, and forwards connections for as long as it is published.

use crate::connections::{Connections, Owner, Permit, Route};
use crate::failures::RecentFailures;
use crate::meters::{self, Outcome};
use crate::tailscaled::{self, LocalApi, Upgraded};
use crate::{Environment, applications, pipe, tunnel};
use quorumscale_apps::Arrival;
use quorumscale_config::{Config, FunnelLimits};
use quorumscale_limits::SourceNetwork;
use quorumscale_policy::FunnelTarget;
use quorumscale_state::{apps, funnel_domains};
use rustix::process::{Resource, getrlimit};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;

/// Each connection uses up to three file descriptors, and as many connections again may be sending their hello. Funnel
/// therefore uses at most a quarter of the descriptors.
const FILES_PER_CONNECTION: u64 = 16;
/// The minimum time between checks of the open connections, so that their cost doesn't grow with the write rate.
const RECHECK_PAUSE: Duration = Duration::from_millis(50);
/// The maximum time between checks, because a key can expire without a change to the state.
const EXPIRY_CHECK: Duration = Duration::from_secs(1);
/// Limits the kernel memory for a client that doesn't read.
const MAX_UNSENT: u32 = 128 * 1024;

/// A public name and port.
pub struct Site {
    name: String,
    port: u16,
    servers: Servers,
}

enum Servers {
    /// In the order in which they are tried.
    Nodes(Vec<FunnelTarget>),
    App(u64),
}

pub struct Router {
    failures: RecentFailures,
    env: Arc<Environment>,
    connections: Connections,
    api: LocalApi,
    idle_timeout: Duration,
    pub limits: FunnelLimits,
}

impl Router {
    pub fn new(env: Arc<Environment>) -> Self {
        let config = env.config.borrow().clone();
        let limits = limits(&config);
        let api = LocalApi::in_directory(&tailscaled::directory(&config));
        Self {
            failures: RecentFailures::default(),
            connections: Connections::new(limits, env.applications.max_connections()),
            env,
            api,
            idle_timeout: config.funnel.idle_timeout,
            limits,
        }
    }

    /// Returns the site with this name and port. Callers don't learn the reason for `None`, because a client
    /// must not be able to distinguish a private node from one that doesn't exist.
    pub fn site(&self, name: &str, port: u16) -> Option<Site> {
        let name = name.trim_end_matches('.').to_ascii_lowercase();
        if self.env.config.borrow().is_own_name(&name) {
            return None;
        }
        let state = self.env.cluster.view();
        if let Some(app) = apps::by_domain(&state, &name) {
            return (port == applications::PORT).then_some(Site { name, port, servers: Servers::App(app.id) });
        }
        let policy = self.env.policies.in_force(&state);
        let target = |name: &str| {
            let target = policy.funnel_target(&state, name, port);
            let target = target.inspect_err(|reason| tracing::debug!(name, port, %reason, "not published")).ok()?;
            // The state only records an expiry while there is a quorum, so check the clock too.
            state.check_certificate_access(state.node(target.node)?, self.env.cluster.now()).is_ok().then_some(target)
        };
        let mut hosts: Vec<_> = match funnel_domains::hosts(&state, &name) {
            [] => target(&name).into_iter().collect(),
            hosts => hosts.iter().filter_map(|host| target(&state.domain_name(host.resolve(&state)?)?)).collect(),
        };
        hosts.sort_by_cached_key(|host| (self.failures.has(host.node, &name, port), !state.is_online(host.node)));
        (!hosts.is_empty()).then_some(Site { name, port, servers: Servers::Nodes(hosts) })
    }

    /// Forwards a connection in a new task, or closes it if it exceeds a limit. `hello` was already read from it.
    pub fn forward(self: &Arc<Self>, mut stream: TcpStream, client: SocketAddr, site: Site, hello: Vec<u8>) {
        let (router, client) = (self.clone(), SocketAddr::new(client.ip().to_canonical(), client.port()));
        tokio::spawn(async move {
            let source = (!router.env.proxies.trusts(client.ip())).then(|| SourceNetwork::of(client.ip()));
            let route_to = |owner| Route { owner, name: site.name.clone(), port: site.port };
            let hosts = match &site.servers {
                Servers::Nodes(hosts) => hosts,
                &Servers::App(app) => {
                    let Some(permit) = router.admit(source, &route_to(Owner::App(app))) else { return };
                    Outcome::Forwarded.record();
                    configure(&stream);
                    let on_sign_in = permit.on_sign_in();
                    let arrival = Arrival { stream, hello, app, address: client.ip(), source, on_sign_in };
                    return permit.run(router.env.applications.serve(arrival)).await;
                }
            };
            for (position, host) in hosts.iter().enumerate() {
                let route = route_to(Owner::Node(host.node));
                let Some(permit) = router.admit(source, &route) else { return };
                let (has_standby, mut is_open) = (position + 1 < hosts.len(), false);
                let attempt = async {
                    let Some(node) = router.open(client, &route, host, has_standby).await else { return };
                    is_open = true;
                    configure(&stream);
                    let (reader, writer) = stream.split();
                    pipe::run((hello.as_slice().chain(reader), writer), tokio::io::split(node), router.idle_timeout)
                        .await;
                };
                permit.run(attempt).await;
                if is_open {
                    return;
                }
            }
        });
    }

    /// Closes withdrawn connections whenever the state changes.
    pub async fn follow_state(&self) {
        let mut applied = self.env.cluster.applied();
        loop {
            self.close_withdrawn();
            tokio::time::sleep(RECHECK_PAUSE).await;
            let _ = tokio::time::timeout(EXPIRY_CHECK, applied.changed()).await;
        }
    }

    /// Closes the connections that would not be accepted now.
    pub fn close_withdrawn(&self) {
        self.connections.close_unless(|route| self.is_valid(route));
    }

    /// Counts a connection toward the limits, or records why it is refused.
    fn admit(&self, source: Option<SourceNetwork>, route: &Route) -> Option<Permit> {
        let permit = self.connections.admit(source, route);
        // `close_withdrawn` may have run between the caller's lookup and the admission.
        let permit = permit.and_then(|permit| self.is_valid(route).then_some(permit).ok_or(Outcome::UnknownName));
        permit.inspect_err(|outcome| outcome.record()).ok()
    }

    fn is_valid(&self, route: &Route) -> bool {
        self.site(&route.name, route.port).is_some_and(|site| match site.servers {
            Servers::Nodes(hosts) => hosts.iter().any(|host| Owner::Node(host.node) == route.owner),
            Servers::App(app) => Owner::App(app) == route.owner,
        })
    }

    async fn open(
        &self,
        client: SocketAddr,
        route: &Route,
        host: &FunnelTarget,
        has_standby: bool,
    ) -> Option<Upgraded> {
        let (started, time_limit) =
            (Instant::now(), if has_standby { tunnel::FAILOVER_TIMEOUT } else { tunnel::TIMEOUT });
        match tunnel::open(&self.api, host, client, route, time_limit).await {
            Ok(node) => {
                Outcome::Forwarded.record();
                meters::record_dial(started.elapsed());
                Some(node)
            }
            Err(error) => {
                tracing::debug!(%client, name = route.name, port = route.port, %error, "cannot forward a connection");
                if has_standby {
                    self.failures.add(route)
                } else {
                    error.outcome().record()
                }
                None
            }
        }
    }
}

/// Returns the configured limits, reduced to fit the open file limit.
pub fn limits(config: &Config) -> FunnelLimits {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let share = usize::try_from(files / FILES_PER_CONNECTION).unwrap_or(usize::MAX);
    FunnelLimits { total: config.funnel.limits.total.min(share), ..config.funnel.limits }
}

fn configure(stream: &TcpStream) {
    let _ = stream.set_nodelay(true);
    let socket = socket2::SockRef::from(stream);
    let _ = socket.set_tcp_notsent_lowat(MAX_UNSENT);
    // The main listener's timeout would close a paused download before the idle timeout.
    let _ = socket.set_tcp_user_timeout(None);
}
