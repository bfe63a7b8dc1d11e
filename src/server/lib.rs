//! Starts the server's components in order, and stops them in reverse.

mod app_health;
mod apps;
mod backup_settings;
mod body_timeout;
mod browser_transport;
mod client_settings;
mod cluster_options;
mod declared_routes;
mod deflector;
mod directory_permissions;
mod dns_records;
mod fallback_port;
mod first_start;
mod formation;
mod former_url;
mod funnel;
mod identity;
mod identity_providers;
mod initial_api_key;
mod join_check;
mod listen;
mod listener_limiter;
mod log;
mod metrics_listener;
mod name_server;
mod own_certificate;
mod ownership;
mod placement;
mod policy_file;
mod predecessor;
mod region;
mod relay;
mod relay_maps;
mod routers;
mod shared_loopback;
mod sockets;
mod startup_files;
mod systemd;
mod tailnets;
mod tls_files;
mod turns;
mod upgrade;
mod watchdog;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use quorumscale_certificates::acme;
use quorumscale_cluster::Cluster;
use quorumscale_cluster::crashes::{self, spawn_restarting};
use quorumscale_cluster::journal::Journal;
#[allow(clippy::disallowed_types, reason = "starts the hosted tailnets")]
use quorumscale_cluster::tailnets::OpenTailnets;
use quorumscale_config::{Config, PolicySource, Tls, key};
use quorumscale_controllers::event_recorder;
use quorumscale_controllers::leader_tasks;
use quorumscale_controllers::sharing::Sharing;
use quorumscale_diagnostics::gauges;
use quorumscale_diagnostics::metrics;
use quorumscale_history::History;
use quorumscale_history::nodes::sampler;
use quorumscale_netmap::Hub;
use quorumscale_settings::TailnetSettings;
use quorumscale_util::boxed;
use quorumscale_util::live::Live;
use quorumscale_util::optional_calls::OptionalCall;
use quorumscale_util::outbound::Outbound;
use quorumscale_util::supervisor::{spawn_cancellable, spawn_until, supervised, supervised_until};

use first_start::{Attempt, FirstStart};
use routers::{Components, Routers};
pub use sockets::check_listeners;
pub use startup_files::check as check_files;
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// The maximum time over which a stopping replica closes its streams, so that their clients don't all reconnect to the
/// other replicas at once.
const DRAIN: Duration = Duration::from_millis(1500);
/// The drain time allowed per open stream, so that a replica with few streams stops quickly.
const DRAIN_PER_STREAM: Duration = Duration::from_millis(10);
/// The further time for handing over more streams than that. A pace that overloads the other replicas delays
/// everyone, whereas a client loses nothing by waiting for its turn. It includes the wait for the other replicas.
const HANDOVER: Duration = Duration::from_secs(120);
/// The deadline for the rest of the shutdown, which takes less than five seconds. Unfinished work is safe to abandon,
/// because every acknowledged write is already on disk.
const STOP_TIMEOUT: Duration = Duration::from_millis(4800);

/// How long startup waits for the initial settings to be stored.
const INITIAL_SETTINGS_TIMEOUT: Duration = Duration::from_secs(3);

/// The error returned when a component fails to start. The message names the component, the cause and the fix.
#[derive(Debug, thiserror::Error)]
#[error("{component}: {reason}")]
pub struct StartError {
    component: String,
    reason: String,
}

impl StartError {
    fn new(component: impl Into<String>, reason: impl std::fmt::Display) -> Self {
        Self { component: component.into(), reason: reason.to_string() }
    }
}

/// Runs a replica until SIGTERM, SIGINT or SIGQUIT. SIGHUP reloads the policy file and the certificate. After SIGTERM,
/// the replica first waits for its turn.
///
/// The future is boxed so that it is compiled once, in this crate, rather than in every binary.
pub fn run(config: Config) -> LocalBoxFuture<'static, Result<(), StartError>> {
    Box::pin(async move {
        let mut attempt = None;
        let result = serve(config, &mut attempt).await;
        if let Some(failed) = attempt {
            failed.undo().await;
        }
        result
    })
}

/// Leaves a first start in `attempt` if it fails before it serves anyone.
async fn serve(mut config: Config, attempt: &mut Option<Attempt>) -> Result<(), StartError> {
    log::start(&config.log);
    if let calls @ [_, ..] = OptionalCall::fatal() {
        tracing::info!(?calls, "skipping optional system calls that the seccomp filter forbids");
    }
    let watchdog = watchdog::Watchdog::start().map_err(|e| StartError::new("watchdog", e))?;
    config.limits = listener_limiter::within_open_files(config.limits);
    let recorder = metrics::install().map_err(|e| StartError::new("metrics", e))?;
    let mut signals = Signals::new().map_err(|e| StartError::new("signals", e))?;
    directory_permissions::prepare(&config)?;
    predecessor::check_data(&config)?;
    // These servers join each other without an admin, so another may be about to rely on this one.
    let is_automatic = config.cluster.is_automatic() || quorumscale_cluster::formation::has_left(&config.data_dir);
    let first_start = FirstStart::of(&config.data_dir, predecessor::marker_path(&config)).filter(|_| !is_automatic);
    startup_files::check(&config).await.into_result()?;
    let stop = CancellationToken::new();
    // Bind the sockets first, so that a port conflict is reported before anything is written.
    let sockets = sockets::Sockets::open(&config, &stop)?;
    let name_server = name_server::NameServerSockets::open(&config)?;

    let had_data = quorumscale_cluster::has_data(&config.data_dir);
    let Some(cluster) = formation::start(&config, &sockets, signals.wait(&[])).await? else { return Ok(()) };
    let config = formation::identify(config, &cluster);
    *attempt = first_start.map(|first_start| Attempt { first_start, cluster: cluster.clone(), stop: stop.clone() });
    cluster.install_clock();
    cluster.install_gate();
    let turns = turns::Turns::new(&cluster);
    let history = History::new(&cluster);
    if config.get(key::DEVICES_APPROVAL) {
        // Device approval only takes effect once this replica's record is written, so block registration until then.
        cluster.require_record();
    }
    // No node may join before the names of the extra DNS records are reserved.
    let names_reserved = cluster.hold_clients();
    predecessor::take_over(&config, &cluster, had_data, &stop).await?;
    if let PolicySource::File(Some(path)) = &config.policy {
        policy_file::check_first(path, &cluster.view()).await?;
    }
    let settings = TailnetSettings::new(cluster.clone(), config.clone())
        .with_virtual_ip_check(|ip| quorumscale_client_access::check_virtual_ip(ip).err().map(|e| e.to_string()))
        .with_provider_check(identity_providers::check(cluster.tailnet(), None));
    let live = start_settings(&settings, &cluster, &stop).await;
    if let Ok(Some(key)) = initial_api_key::of(&config) {
        boxed::spawn(stop.clone().run_until_cancelled_owned(supervised(initial_api_key::add(cluster.clone(), key))));
    }
    if had_data {
        ownership::check_at_start(&cluster, &live).await;
    }
    let relay = relay::RelayParts::new(&config, &cluster)?;
    let derp_map = relay_maps::start(&live, &cluster, &stop).await?;

    // Each task needs its own `Notify`, because a notification wakes only one waiter.
    let (reload, reload_certificate) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
    let acme = match &config.tls {
        Some(Tls::Acme(rules)) => Some(acme::Acme::new(rules, Live::derived(&live, |it| it.https.clone()), &cluster)),
        _ => None,
    };
    let from_files = sockets.certificate.as_ref().map(tls_files::TlsReload::served);
    let certificate_end = Live::new(move || from_files.as_ref()?.end());
    let outbound = Outbound::new(Live::derived(&live, |config| config.outbound_allowed_networks.clone()));
    let proxy = apps::start(&config, &cluster, &outbound, &stop);
    let journal = Journal::open(&config.data_dir);
    let (hosts, sharing) = (routers::hosts(&config, &live, &cluster), Sharing::default());
    let common = tailnets::Common {
        tailnets: cluster.tailnets().expect("a replica should start with the default tailnet's handle"),
        sharing: sharing.clone(),
        file: Arc::new(config.clone()),
        live: live.clone(),
        derp_map,
        history: history.clone(),
        outbound: outbound.clone(),
        hosts,
        stop: stop.clone(),
    };
    let default = tailnets::Site::start_default(&common, settings.clone(), journal.clone(), certificate_end).await?;
    let (policies, sites) = (default.control.policies.clone(), tailnets::Sites::new(common, default));
    spawn_cancellable(&stop, crashes::watch(cluster.clone()));
    spawn_cancellable(&stop, sites.clone().run());
    let own_certificate = own_certificate::start(&live.borrow().clone(), &cluster, &stop)?;
    let components = Components {
        sites: &sites,
        config: &config,
        relay: relay.as_ref(),
        acme: acme.as_ref(),
        proxy: &proxy,
        own_certificate: own_certificate.clone(),
    };
    let routers = components.routers(recorder).await;
    let relay_handle = relay.as_ref().map(|parts| parts.relay.clone());
    if let Some(parts) = &relay {
        quorumscale_derp::separate_tailnets(&parts.relay, cluster.clone(), move |a, b| sharing.are_linked(a, b));
        cluster.count_relay_bytes(parts.relay.bytes_sent());
        spawn_cancellable(&stop, parts.mesh(&cluster));
    }
    let placement = placement::Placement {
        cluster: cluster.clone(),
        sites: sites.clone(),
        relay: relay_handle.clone(),
        settings: settings.clone(),
        config: live.clone(),
    };
    spawn_cancellable(&stop, placement.run());
    let identity = identity::of(&config, &cluster, relay.as_ref());
    let proxies = Arc::new(quorumscale_web::TrustedProxies::new(config.trusted_proxies.clone()));
    let certificate = sockets.certificate.clone();
    let tls = certificate.as_ref().map(tls_files::TlsReload::acceptor).or(acme.as_ref().map(acme::Acme::acceptor));
    if let Some(certificate) = certificate {
        spawn_until(&stop, certificate.follow(cluster.clone(), reload_certificate.clone(), stop.clone()));
    }
    if let Some(acme) = acme {
        spawn_until(&stop, acme.follow(reload_certificate.clone(), stop.clone()));
    }
    quorumscale_client_access::outlast_former_lease().await;
    let ports = sockets.listen()?;
    *attempt = None;
    let deflector = deflector::Deflector::new(&ports.public);
    let fallback = fallback_port::FallbackPort::new(&config, live.clone(), cluster.clone());
    let shared_ports = funnel::start(&live, &cluster, &policies, &proxies, &proxy, &fallback, &stop);
    let limiter = || listener_limiter::ListenerLimiter::new(config.limits, proxies.clone());
    let former_url = routers.former_url.clone();
    let tls =
        tls.map(|acceptor| listen::Tls { acceptor, sharing: shared_ports.main, former_url: Some(former_url.clone()) });
    let tls = tls.or_else(|| own_certificate.as_ref().map(own_certificate::listener));
    let fallback = fallback.run(fallback_port::Handlers {
        acceptor: tls.as_ref().map(|tls| tls.acceptor.clone()),
        sharing: shared_ports.fallback,
        public: routers.public.clone(),
        limiter: limiter(),
        deflector: deflector.clone(),
        sites: sites.clone(),
    });
    spawn_cancellable(&stop, fallback);
    watchdog.watch([("main", tokio::runtime::Handle::current()), ("Raft", cluster.runtime())], deflector.clone());
    spawn_cancellable(&stop, deflector.run(cluster.clone(), live.clone()));
    let loopback =
        shared_loopback::SharedLoopback { tls: tls.clone(), router: routers.public.clone(), limiter: limiter() };
    spawn_cancellable(&stop, loopback.run(cluster.clone(), live.clone()));
    let relay = relay.map(|relay| (relay, shared_ports.relay));
    let close_to_clients = sockets.serve(routers, (ports, tls), relay, proxies.clone(), limiter, &stop);
    spawn_cancellable(&close_to_clients, sockets::close_unless_serving(cluster.clone(), close_to_clients.clone()));
    if config.tls.is_some() {
        spawn_cancellable(&close_to_clients, former_url.listen(config.clone(), limiter()));
    }
    if let Some(sockets) = name_server {
        sockets.serve(&cluster, &policies, &live, &close_to_clients);
    }
    spawn_until(&stop, gauges::run(cluster.clone(), history.clone(), stop.clone()));
    spawn_until(
        &stop,
        identity::announce(cluster.clone(), identity, settings.clone(), live.clone(), names_reserved, stop.clone()),
    );
    let join_problem = tokio::sync::watch::Sender::new(Some(join_check::NOT_RUN.to_owned()));
    upgrade::start(&cluster, settings.clone(), outbound, join_problem.subscribe(), &stop);
    spawn_cancellable(&stop, join_check::run(cluster.clone(), config.clone(), live.clone(), join_problem));
    spawn_cancellable(&stop, dns_records::run(cluster.clone(), live.clone()));
    spawn_cancellable(&stop, dns_records::applications::run(cluster.clone(), live.clone()));
    spawn_cancellable(&stop, app_health::run(cluster.clone(), live.clone(), proxy));
    spawn_cancellable(&stop, ownership::run(cluster.clone(), live.clone()));
    let counting = relay_handle.clone();
    let sources = sampler::Sources {
        relayed: Arc::new(move || counting.as_ref().map(|relay| relay.take_traffic()).unwrap_or_default()),
        exports_counters: Live::derived(&live, |config| config.get(key::METRICS_PER_NODE)),
    };
    spawn_restarting(&stop, &cluster, "traffic sampling", move |it| sampler::run(it, history.clone(), sources.clone()));
    let (grace, stopped) = (config.get(key::OFFLINE_GRACE), stop.clone());
    spawn_restarting(&stop, &cluster, "the leader's timers", move |it| leader_tasks::run(it, grace, stopped.clone()));
    spawn_cancellable(&stop, cluster_options::follow(cluster.clone(), live.clone()));
    spawn_cancellable(&stop, backup_settings::follow(cluster.clone(), settings, live.clone()));
    spawn_cancellable(&stop, event_recorder::run(cluster.clone(), journal));
    spawn_cancellable(&stop, quorumscale_diagnostics::allocator::give_back_regularly());
    let stop_access = stop.child_token();
    let access = quorumscale_client_access::run(
        cluster.clone(),
        config.clone(),
        live.clone(),
        join_check::probe_handshake,
        stop_access.clone(),
    );
    let access = boxed::spawn(supervised_until(stop_access.clone(), access));
    if let PolicySource::File(Some(path)) = &config.policy {
        let data_dir = config.data_dir.clone();
        spawn_until(&stop, policy_file::follow(cluster.clone(), path.clone(), data_dir, reload.clone(), stop.clone()));
    } else {
        policy_file::record_database_mode(&config.data_dir).await;
    }
    tracing::info!(
        replica = %cluster.id(), url = live.borrow().server_url.as_str(), listen = %config.listen_addr,
        "serving"
    );
    systemd::report_ready();

    let signal = cluster.restart_requested().run_until_cancelled(signals.wait(&[&reload, &reload_certificate])).await;
    let signaled_at = tokio::time::Instant::now();
    if signals.allows_waiting {
        let (reloads, restart) = ([&*reload, &*reload_certificate], cluster.restart_requested());
        tokio::select! {
            _ = turns.wait(turns::max_absence()) => {}
            () = async { while signals.allows_waiting { signals.wait(&reloads).await } } => {}
            () = restart.cancelled() => {}
        }
    }
    turns.claim();
    tracing::info!("stopping");
    let handover = (drain_time(&sites.hubs()) > DRAIN).then_some(HANDOVER.saturating_sub(signaled_at.elapsed()));
    // If the server has to restart and doesn't get that far, only a failure makes the service manager start it again.
    quorumscale_cluster::end_process_after(STOP_TIMEOUT + handover.unwrap_or_default(), i32::from(signal.is_none()));
    // Hand over the virtual IP first, because that requires a write.
    stop_access.cancel();
    let _ = tokio::join!(access, sites.flush_usage(), quorumscale_cluster::archive::flush(&cluster));
    cluster.leave().await;
    let hubs = sites.hubs();
    if let Some(time_limit) = handover {
        tracing::info!("handing clients over to the other replicas, which can take up to {time_limit:.0?}");
        turns.hand_over(time_limit, |time_limit| quorumscale_netmap::hand_over(&hubs, time_limit)).await;
    }
    let drain_time = drain_time(&hubs).min(DRAIN);
    futures::future::join_all(hubs.iter().map(|hub| hub.drain(drain_time))).await;
    stop.cancel();
    if let Some(relay) = relay_handle {
        relay.shutdown().await;
    }
    cluster.shutdown().await;
    tracing::info!("stopped");
    // The kubelet restarts a pod, and a stop signal that has arrived meanwhile cancels the restart.
    if signal.is_none() && config.cluster.stateful_set.is_none() && signals.wait(&[]).now_or_never().is_none() {
        return Err(formation::restart());
    }
    Ok(())
}

fn drain_time(hubs: &[Hub]) -> Duration {
    DRAIN_PER_STREAM.saturating_mul(u32::try_from(hubs.iter().map(Hub::streams).sum::<usize>()).unwrap_or(u32::MAX))
}

/// Starts the tasks that manage the cluster's settings, and returns a live configuration that includes those settings.
async fn start_settings(
    settings: &TailnetSettings,
    cluster: &Cluster,
    stop: &CancellationToken,
) -> quorumscale_config::LiveConfig {
    // Wait briefly so that the first clients get the settings from `setup`, but don't make startup depend on a quorum.
    let initial = boxed::spawn(supervised(settings.clone().store_initial()));
    let _ = tokio::time::timeout(INITIAL_SETTINGS_TIMEOUT, initial).await;
    let (live, follow) = settings.follow();
    spawn_cancellable(stop, follow);
    spawn_cancellable(stop, settings.clone().report_file());
    let settings = settings.clone();
    cluster.share_configuration(Live::new(move || settings.for_joining_replica()));
    live
}

struct Signals {
    stop: [tokio::signal::unix::Signal; 3],
    reload: tokio::signal::unix::Signal,
    /// Whether the last shutdown signal was SIGTERM.
    allows_waiting: bool,
}

impl Signals {
    fn new() -> std::io::Result<Self> {
        Ok(Self {
            stop: [signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?, signal(SignalKind::quit())?],
            reload: signal(SignalKind::hangup())?,
            allows_waiting: false,
        })
    }

    /// Waits for a shutdown signal, and notifies `reload` on each SIGHUP.
    async fn wait(&mut self, reload: &[&Notify]) {
        let [terminate, interrupt, quit] = &mut self.stop;
        self.allows_waiting = loop {
            tokio::select! {
                _ = terminate.recv() => break true,
                _ = interrupt.recv() => break false,
                _ = quit.recv() => break false,
                _ = self.reload.recv() => {
                    tracing::info!("received SIGHUP, reloading the policy file and the certificate");
                    reload.iter().for_each(|reload| reload.notify_one());
                }
            }
        };
    }
}
