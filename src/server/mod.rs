//! Starts the parts in order, and stops them in reverse.

mod acme;
mod backup_settings;
mod body_timeout;
mod certificate_expiry;
mod cluster_options;
mod debug;
mod delegation_monitor;
mod directory_permissions;
mod event_recorder;
mod gauges;
mod identity;
pub(crate) mod leader_tasks;
mod listen;
mod listener_limiter;
mod log;
mod name_server;
mod policy_file;
mod process;
mod region;
mod relay;
mod route_approver;
mod router_prober;
mod served_certificate;
mod sockets;
mod startup_files;
mod tls_files;

use crate::cluster::Cluster;
use crate::config::{Config, PolicySource, Tls};
use crate::dns::DnsSettings;
use crate::journal::Journal;
use crate::netmap::{Environment, Hub};
use crate::oidc::{self, Oidc};
use crate::policy::CompiledPolicies;
use crate::sensitive::Sensitive;
use crate::state::Settings;
use crate::supervisor::{spawn_cancellable, spawn_until, supervised};
use crate::{api, cluster, console, control, derp, dns, metrics, web};
use axum::Extension;
use futures::future::LocalBoxFuture;
pub use startup_files::check as check_files;
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

/// Over how long a stopping replica spreads the end of its streams at most, so that their
/// clients do not all come to the other replicas in one moment.
const DRAIN: Duration = Duration::from_millis(1500);
/// A few streams need not wait for each other as long as many.
const DRAIN_PER_STREAM: Duration = Duration::from_millis(10);
/// A stop takes five seconds at most. What is not done by then is not needed: all that was
/// acknowledged is on disk.
const STOP_TIMEOUT: Duration = Duration::from_millis(4800);

/// A part could not be started. Says which, why, and what to do.
#[derive(Debug, thiserror::Error)]
#[error("{what}: {reason}")]
pub struct StartError {
    what: String,
    reason: String,
}

impl StartError {
    fn new(what: impl Into<String>, reason: impl std::fmt::Display) -> Self {
        Self { what: what.into(), reason: reason.to_string() }
    }
}

/// Runs a replica until SIGTERM, SIGINT or SIGQUIT. SIGHUP reads the policy file and the certificate again.
/// Boxed, so that all of it is compiled here, and not again for each program.
pub fn run(config: Config) -> LocalBoxFuture<'static, Result<(), StartError>> {
    Box::pin(serve(config))
}

async fn serve(mut config: Config) -> Result<(), StartError> {
    log::start(&config.log);
    config.limits = listener_limiter::within_open_files(config.limits);
    let recorder = metrics::install().map_err(|e| StartError::new("metrics", e))?;
    let mut signals = Signals::new().map_err(|e| StartError::new("signals", e))?;
    directory_permissions::settle(&config)?;
    startup_files::check(&config).await.into_result()?;
    // Sockets first: a port that is taken is told before anything is written.
    let sockets = sockets::Sockets::open(&config)?;
    let name_server = name_server::NameServerSockets::open(&config)?;
    let providers = futures::future::try_join_all(config.oidc.iter().map(oidc::DiscoveredProvider::look)).await;
    let providers = providers.map_err(|e| StartError::new("login with OpenID Connect", e))?;

    let cluster =
        Cluster::start(cluster_options::of(&config)).await.map_err(|e| StartError::new("starting the cluster", e))?;
    if config.device_approval {
        // The setting takes effect with the record, and no device may join before that.
        cluster.require_record();
    }
    match crate::config::shared(config.file.as_deref()) {
        Ok(shared) => cluster.share_configuration(Sensitive::new(shared)),
        Err(error) => tracing::warn!("a replica that joins by invitation will not have what this file says: {error}"),
    }
    if let PolicySource::File(Some(path)) = &config.policy {
        policy_file::check_first(path, &cluster.view()).await?;
    }
    let stop = CancellationToken::new();
    let (_settings, live) = watch::channel(Arc::new(config.clone()));
    let policies = Arc::new(CompiledPolicies::default());
    let relay = relay::RelayParts::new(&config, &cluster)?;
    let derp_map = relay::maps(&config, relay.is_some(), &stop).await?;
    let dns = dns_settings(&config, &stop);
    let hub = Hub::start(Environment {
        cluster: cluster.clone(),
        policies: policies.clone(),
        derp_map: derp_map.clone(),
        dns: dns.clone(),
        domain: config.server_url.host().to_owned(),
        taildrop: config.taildrop_enabled,
        logtail: config.logtail_enabled,
        auto_update: config.auto_update_enabled,
        messages: config.messages,
        offline_grace: config.offline_grace,
    });

    // One for each that is told: a notification is for one waiter.
    let (reload, reload_certificate) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
    let oidc = (!providers.is_empty()).then(|| {
        let environment = oidc::Environment {
            cluster: cluster.clone(),
            policies: policies.clone(),
            server_url: config.server_url.as_str().into(),
            limits: config.limits,
        };
        Oidc::start(providers, environment, &stop)
    });
    let acme = match &config.tls {
        Some(Tls::Acme(rules)) => Some(acme::Acme::new(rules, &cluster)),
        _ => None,
    };
    let from_files = sockets.certificate.as_ref().map(tls_files::TlsReload::served);
    let journal = Journal::open(&config.data_dir);
    let edges = Edges {
        journal: journal.clone(),
        config: &config,
        cluster: &cluster,
        hub: &hub,
        policies: &policies,
        relay: relay.as_ref(),
        local: api::types::LocalSettings {
            dns,
            derp_map,
            certificate_end: Arc::new(move || from_files.as_ref()?.end()),
            messages: config.messages.into(),
            delegation_problem: delegation_monitor::start(config.dns.authoritative.clone(), &cluster, &stop),
        },
        oidc,
        acme: acme.as_ref(),
        stop: &stop,
    };
    let routers = edges.routers(recorder);
    let relay_handle = relay.as_ref().map(|parts| parts.relay.clone());
    let identity = identity::of(&config, &cluster, relay.as_ref());
    let proxies = Arc::new(web::TrustedProxies::new(config.trusted_proxies.clone()));
    let certificate = sockets.certificate.clone();
    let tls = certificate.as_ref().map(tls_files::TlsReload::acceptor).or(acme.as_ref().map(acme::Acme::acceptor));
    if let Some(certificate) = certificate {
        spawn_until(&stop, certificate.follow(reload_certificate.clone(), stop.clone()));
    }
    if let Some(acme) = acme {
        spawn_until(&stop, acme.follow(reload_certificate.clone(), stop.clone()));
    }
    sockets.serve(
        routers,
        tls,
        relay,
        proxies.clone(),
        || listener_limiter::ListenerLimiter::new(config.limits, proxies.clone()),
        &stop,
    );
    if let Some(sockets) = name_server {
        sockets.serve(&cluster, &stop);
    }
    spawn_until(&stop, gauges::keep(cluster.clone(), stop.clone()));
    spawn_until(&stop, identity::announce(cluster.clone(), identity, settings(&config), stop.clone()));
    spawn_until(&stop, route_approver::run(cluster.clone(), policies.clone(), stop.clone()));
    spawn_until(&stop, leader_tasks::run(cluster.clone(), config.offline_grace, stop.clone()));
    spawn_cancellable(&stop, cluster_options::follow(cluster.clone(), live.clone()));
    spawn_cancellable(&stop, backup_settings::follow(cluster.clone(), live.clone()));
    spawn_cancellable(&stop, event_recorder::run(cluster.clone(), journal));
    let stop_access = stop.child_token();
    let access = crate::client_access::run(cluster.clone(), config.clone(), live.clone(), stop_access.clone());
    let access = tokio::spawn(crate::supervisor::supervised_until(stop_access.clone(), access));
    if let Some(probing) = config.probing {
        spawn_until(&stop, router_prober::run(cluster.clone(), hub.clone(), probing, stop.clone()));
    }
    if let PolicySource::File(Some(path)) = &config.policy {
        let memory = config.data_dir.join("policy-proposed");
        spawn_until(&stop, policy_file::follow(cluster.clone(), path.clone(), memory, reload.clone(), stop.clone()));
    }
    tracing::info!(
        replica = %cluster.id(), url = config.server_url.as_str(), listen = %config.listen_addr,
        "serving"
    );

    signals.wait(&[&reload, &reload_certificate]).await;
    tracing::info!("stopping");
    cluster::end_process_after(STOP_TIMEOUT);
    // Handing over the virtual IP needs a write, so it comes first.
    stop_access.cancel();
    let _ = access.await;
    cluster.leave().await;
    let streams = u32::try_from(hub.streams()).unwrap_or(u32::MAX);
    hub.drain(DRAIN.min(DRAIN_PER_STREAM.saturating_mul(streams))).await;
    stop.cancel();
    if let Some(relay) = relay_handle {
        relay.shutdown().await;
    }
    cluster.shutdown().await;
    tracing::info!("stopped");
    Ok(())
}

/// What each listener serves.
struct Routers {
    public: axum::Router,
    socket: axum::Router,
    metrics: axum::Router,
    /// `None`: no CA asks over HTTP.
    acme: Option<axum::Router>,
}

/// What the edges are made of.
struct Edges<'a> {
    journal: Journal,
    config: &'a Config,
    cluster: &'a Cluster,
    hub: &'a Hub,
    policies: &'a Arc<CompiledPolicies>,
    relay: Option<&'a relay::RelayParts>,
    local: api::types::LocalSettings,
    oidc: Option<Arc<Oidc>>,
    acme: Option<&'a acme::Acme>,
    stop: &'a CancellationToken,
}

impl Edges<'_> {
    fn routers(self, recorder: metrics::Handle) -> Routers {
        let Self { journal, config, cluster, hub, policies, relay, local, oidc, acme, stop } = self;
        let api = api::Options {
            cluster: cluster.clone(),
            policies: policies.clone(),
            policy_mode: match config.policy {
                PolicySource::Database => api::PolicyMode::Database,
                PolicySource::File(_) => api::PolicyMode::File,
            },
            has_tls: config.tls.is_some(),
            server_url: config.server_url.as_str().into(),
            has_provider: oidc.is_some().into(),
            journal,
            outage_sessions: api::OutageSessions::new(config.listen_addr),
        };
        let server_url: crate::live::Live<String> = config.server_url.as_str().into();
        let hosts = hosts(config, cluster);
        let by_provider = oidc.is_some().into();
        let pages = web::Options {
            cluster: cluster.clone(),
            server_url: server_url.clone(),
            hosts: hosts.clone(),
            limits: config.limits,
            has_console: config.console.enabled,
            oidc: oidc.into(),
        };
        let mut public = web::router(pages)
            .merge(control::router(control::Options {
                cluster: cluster.clone(),
                hub: hub.clone(),
                policies: policies.clone(),
                server_url,
                limits: config.limits,
                by_provider,
                stop: stop.clone(),
            }))
            .merge(derp::verify_router(derp::verify_against(cluster)))
            .merge(web::no_foreign_origin(
                api::limited(api::authenticated(api.clone()), cluster.clone(), config.limits)
                    .layer(Extension(local.clone())),
                hosts.clone(),
            ));
        if config.console.enabled {
            public = public.merge(web::inside(console::router().layer(Extension(cluster.clone())), hosts.clone()));
        }
        if let Some(parts) = relay.filter(|parts| parts.listener.is_none()) {
            public = public.merge(parts.router());
        }
        let inside = debug::DebugContext {
            cluster: cluster.clone(),
            policies: policies.clone(),
            hub: hub.clone(),
            derp_map: local.derp_map.clone(),
            config: Arc::new(config.clone()),
            relay: relay.map(|parts| parts.relay.clone()),
            metrics: recorder.clone(),
        };
        let pages = debug::pages(&inside);
        let prefixes = [config.prefixes.v4.map(Into::into), config.prefixes.v6.map(Into::into)];
        let access = debug::DebugAccess::of_this_process(prefixes.into_iter().flatten().collect());
        Routers {
            public: web::common(public, web::TrustedProxies::new(config.trusted_proxies.clone()))
                .layer(Extension(web::PublicOrigin::new(config.server_url.as_str(), config.tls.is_some()))),
            socket: api::router(api).layer(Extension(local)),
            acme: acme.map(|acme| acme.router(config.server_url.as_str())),
            metrics: web::inside(metrics::router(recorder, pages, |pages| access.guard(pages)), hosts),
        }
    }
}

/// Under which names browsers find this replica. (Those of others are in the state.)
fn hosts(config: &Config, cluster: &Cluster) -> web::KnownHosts {
    let system = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let relay = config.derp.server.as_ref().map(|relay| relay.host_name.clone());
    let own = [config.server_url.host().to_owned(), system].into_iter().chain(relay);
    web::KnownHosts::new(cluster.clone(), own.chain(config.trusted_hosts.iter().cloned()))
}

fn settings(config: &Config) -> Settings {
    Settings {
        prefix_v4: config.prefixes.v4,
        prefix_v6: config.prefixes.v6,
        allocation: config.prefixes.allocation,
        base_domain: config.dns.base_domain.clone(),
        node_expiry: config.node.expiry,
        ephemeral_timeout: config.node.ephemeral_inactivity_timeout,
    }
}

fn dns_settings(config: &Config, stop: &CancellationToken) -> watch::Receiver<Arc<DnsSettings>> {
    let section = &config.dns;
    let (sender, receiver) = watch::channel(Arc::new(section.settings()));
    if let Some(path) = section.extra_records_path.clone() {
        let stop = stop.clone();
        let watch = async move {
            tokio::select! {
                () = dns::watch_extra_records(path, sender) => {}
                () = stop.cancelled() => {}
            }
        };
        tokio::spawn(supervised(watch));
    }
    receiver
}

struct Signals {
    stop: [tokio::signal::unix::Signal; 3],
    reload: tokio::signal::unix::Signal,
}

impl Signals {
    fn new() -> std::io::Result<Self> {
        Ok(Self {
            stop: [signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?, signal(SignalKind::quit())?],
            reload: signal(SignalKind::hangup())?,
        })
    }

    /// Returns when the process is told to stop.
    async fn wait(&mut self, reload: &[&Notify]) {
        let [terminate, interrupt, quit] = &mut self.stop;
        loop {
            tokio::select! {
                _ = terminate.recv() => return,
                _ = interrupt.recv() => return,
                _ = quit.recv() => return,
                _ = self.reload.recv() => {
                    tracing::info!("SIGHUP: reading the policy file and the certificate again");
                    reload.iter().for_each(|reload| reload.notify_one());
                }
            }
        }
    }
}
