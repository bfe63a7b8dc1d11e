//! The components of one hosted tailnet. They get only its handle, its settings and its guard for outbound requests.

use crate::{backup_settings, client_settings, identity_providers, routers, user_approval};
use axum::Router;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use quorumscale_api::gateway::TailnetApi;
use quorumscale_api::types::LocalSettings;
use quorumscale_cluster::tailnets::Tailnets;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::settings::Source;
use quorumscale_config::{Config, LiveConfig, LoadError};
use quorumscale_controllers::sharing::Sharing;
use quorumscale_diagnostics::debug::TailnetParts;
use quorumscale_dns::{Certificates, DnsSettings};
use quorumscale_netmap::{ClientSettings, Hub};
use quorumscale_oidc::Oidc;
use quorumscale_operations::id_token::Issuer;
use quorumscale_policy::CompiledPolicies;
use quorumscale_settings::TailnetSettings;
use quorumscale_state::{State, TailnetId};
use quorumscale_tailcfg::DerpMap;
use quorumscale_util::live::Live;
use quorumscale_util::outbound::Outbound;
use quorumscale_util::supervisor::{spawn_cancellable, supervised};
use quorumscale_web::KnownHosts;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

/// The parts of the replica that all tailnets use.
pub(crate) struct Common {
    pub tailnets: Tailnets,
    pub sharing: Sharing,
    /// The default tailnet's hub.
    pub hub: Hub,
    /// The replica's configuration file.
    pub file: Arc<Config>,
    /// The configuration with the cluster's settings.
    pub live: LiveConfig,
    pub derp_map: watch::Receiver<Arc<DerpMap>>,
    pub outbound: Outbound,
    pub hosts: KnownHosts,
    pub stop: CancellationToken,
}

type Providers = Live<Option<Arc<Oidc>>>;

/// A running tailnet. Dropping it stops its tasks.
pub(crate) struct Site {
    /// Dropped first, because a task that exits before its cancellation stops the process.
    _stop: DropGuard,
    pub hub: Hub,
    pub issuer: Arc<Issuer>,
    config: LiveConfig,
    control: quorumscale_control::Options,
    machine: OnceLock<Router>,
    api_parts: (quorumscale_api::Options, LocalSettings),
    api: OnceLock<Arc<TailnetApi>>,
    providers: Shared<BoxFuture<'static, Providers>>,
    hosts: KnownHosts,
    has_console: bool,
}

impl Site {
    pub fn start(common: &Common, id: TailnetId) -> Result<Arc<Self>, LoadError> {
        let Common { file, derp_map, .. } = common;
        let (cluster, stop) = (common.tailnets.open(id), common.stop.child_token());
        let server_url = routers::server_url(&common.live);
        let settings = TailnetSettings::new(cluster.clone(), Source::for_hosted_tailnet(&server_url.get())?);
        let (live, follow) = settings.follow();
        spawn_cancellable(&stop, follow);
        let outbound = common.outbound.public_only(Live::derived(&live, |it| it.outbound_allowed_networks.clone()));
        let policies = Arc::new(CompiledPolicies::default());
        let dns = dns(&live, &common.live, &stop);
        let sources = client_settings::MapSources {
            cluster: &cluster,
            policies: &policies,
            settings: &settings,
            config: &live,
            derp_map: derp_map.clone(),
            dns: dns.clone(),
            offline_grace: file.offline_grace,
        };
        let hub = client_settings::start_hub(sources, clients, &stop);
        hub.set_guests(common.sharing.guests(id));
        spawn_cancellable(&stop, user_approval::follow(cluster.clone(), settings.clone()));
        spawn_cancellable(&stop, backup_settings::follow_retention(cluster.clone(), settings.clone()));
        spawn_cancellable(&stop, quorumscale_oidc::report_hosted_providers(cluster.clone(), live.clone()));
        start_deliveries(&cluster, &outbound, &server_url, &stop);

        let (limits, has_provider) = (file.limits, Live::derived(&live, |config| !config.oidc.is_empty()));
        let login = quorumscale_oidc::Environment {
            cluster: cluster.clone(),
            policies: policies.clone(),
            server_url: server_url.clone(),
            limits,
        };
        let api = quorumscale_api::Options {
            cluster: cluster.clone(),
            policies: policies.clone(),
            policy_mode: quorumscale_api::PolicyMode::Database,
            has_tls: file.tls.is_some(),
            server_url: server_url.clone(),
            has_provider: has_provider.clone(),
            settings: settings.clone(),
            journal: Default::default(),
            outage_sessions: Default::default(),
            outbound: outbound.clone(),
        };
        let local = LocalSettings {
            dns,
            derp_map: derp_map.clone(),
            certificate_end: Arc::new(|| None),
            messages: Live::derived(&live, |config| config.messages),
            delegation_problem: watch::channel(None).1,
        };
        let subject = routers::id_token_subject(settings, cluster.clone());
        Ok(Arc::new(Self {
            issuer: Issuer::new(cluster.clone(), server_url.clone(), subject),
            control: quorumscale_control::Options {
                cluster,
                hub: hub.clone(),
                policies,
                server_url,
                limits,
                by_provider: has_provider,
                journal: Default::default(),
                stop: stop.clone(),
            },
            hub,
            config: live.clone(),
            machine: OnceLock::new(),
            api_parts: (api, local),
            api: OnceLock::new(),
            providers: start_providers(live, login, outbound, &stop),
            hosts: common.hosts.clone(),
            has_console: file.console.enabled,
            _stop: stop.drop_guard(),
        }))
    }

    pub fn machine(&self) -> Router {
        self.machine.get_or_init(|| quorumscale_control::machine_router(&self.control, self.issuer.clone())).clone()
    }

    pub fn api(&self) -> Arc<TailnetApi> {
        let (options, local) = &self.api_parts;
        self.api.get_or_init(|| TailnetApi::new(options.clone(), Some(local.clone()))).clone()
    }

    pub fn debug(&self) -> TailnetParts {
        let quorumscale_control::Options { cluster, policies, hub, .. } = self.control.clone();
        TailnetParts { cluster, policies, hub, config: self.config.clone() }
    }

    pub async fn pages(&self) -> Arc<quorumscale_pages::Options> {
        Arc::new(quorumscale_pages::Options {
            cluster: self.control.cluster.clone(),
            server_url: self.control.server_url.clone(),
            hosts: self.hosts.clone(),
            limits: self.control.limits,
            has_console: self.has_console,
            oidc: self.providers.clone().await,
        })
    }
}

/// `tailscale switch` identifies a tailnet by its domain.
fn clients(config: &Config) -> ClientSettings {
    ClientSettings { domain: config.dns.base_domain.clone(), ..client_settings::of(config) }
}

/// Returns a tailnet's DNS settings. The replicas' name servers also serve its certificate challenges.
fn dns(own: &LiveConfig, cluster: &LiveConfig, stop: &CancellationToken) -> watch::Receiver<Arc<DnsSettings>> {
    let (mut own, mut cluster) = (own.clone(), cluster.clone());
    let current = |own: &LiveConfig, cluster: &LiveConfig| {
        let mut settings = own.borrow().dns.settings();
        let has_name_server = cluster.borrow().dns.settings().certificates == Certificates::NameServer;
        if has_name_server && settings.certificates == Certificates::Nowhere {
            settings.certificates = Certificates::NameServer;
        }
        settings
    };
    let (sender, receiver) = watch::channel(Arc::new(current(&own, &cluster)));
    spawn_cancellable(stop, async move {
        while tokio::select!(changed = own.changed() => changed, changed = cluster.changed() => changed).is_ok() {
            let settings = current(&own, &cluster);
            if **sender.borrow() != settings {
                sender.send_replace(Arc::new(settings));
            }
        }
        std::future::pending().await
    });
    receiver
}

/// Discovers the identity providers in the background, so that only logins wait for them.
fn start_providers(
    config: LiveConfig,
    environment: quorumscale_oidc::Environment,
    outbound: Outbound,
    stop: &CancellationToken,
) -> Shared<BoxFuture<'static, Providers>> {
    let stopped = stop.clone();
    let providers = async move {
        let cluster = environment.cluster.clone();
        let started = identity_providers::start(&config, environment, Some(outbound), &stopped).await;
        started
            .inspect_err(|error| cluster.report(Concern::IdentityProviders, Some(error.to_string())))
            .unwrap_or_default()
    };
    let providers = providers.boxed().shared();
    tokio::spawn(supervised(providers.clone().map(drop)));
    providers
}

/// Starts the senders once they are configured, because they have timers.
fn start_deliveries(cluster: &Cluster, outbound: &Outbound, server_url: &Live<String>, stop: &CancellationToken) {
    let once = |is_needed: fn(&State) -> bool, task: BoxFuture<'static, ()>| {
        let (cluster, mut applied) = (cluster.clone(), cluster.applied());
        spawn_cancellable(stop, async move {
            while !is_needed(&cluster.view()) && applied.changed().await.is_ok() {}
            task.await;
        });
    };
    let has_webhooks = |view: &State| view.webhooks_including_deleted().next().is_some();
    once(has_webhooks, quorumscale_webhooks::run(cluster.clone(), outbound.clone(), server_url.clone()));
    once(has_webhooks, quorumscale_webhooks::watch_conditions(cluster.clone(), Live::default()));
    once(|view| view.log_stream().is_some(), quorumscale_log_stream::run(cluster.clone(), outbound.clone()));
}
