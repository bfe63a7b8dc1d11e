//! The components of one tailnet. They get only its handle, its settings and its guard for outbound requests.

use crate::{StartError, client_settings, identity_providers, routers};
use axum::Router;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use quorumscale_admin::own_names;
use quorumscale_api::PolicyMode;
use quorumscale_api::gateway::TailnetApi;
use quorumscale_api::types::LocalSettings;
use quorumscale_cluster::journal::Journal;
use quorumscale_cluster::tailnets::Tailnets;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::settings::Source;
use quorumscale_config::{Config, LiveConfig, LoadError, PolicySource, key};
use quorumscale_controllers::sharing::Sharing;
use quorumscale_diagnostics::debug::TailnetParts;
use quorumscale_dns::provider::DnsProvider;
use quorumscale_dns::{Certificates, DnsSettings};
use quorumscale_history::History;
use quorumscale_netmap::{ClientSettings, Hub};
use quorumscale_oidc::Oidc;
use quorumscale_operations::id_token::Issuer;
use quorumscale_settings::TailnetSettings;
use quorumscale_state::{DnsName, State, TailnetId, Time};
use quorumscale_tailcfg::DerpMap;
use quorumscale_util::boxed;
use quorumscale_util::live::Live;
use quorumscale_util::outbound::Outbound;
use quorumscale_util::supervisor::{in_lane, spawn_cancellable};
use quorumscale_web::KnownHosts;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

/// The parts of the replica that all tailnets use.
pub(crate) struct Common {
    pub tailnets: Tailnets,
    pub sharing: Sharing,
    /// The replica's configuration file.
    pub file: Arc<Config>,
    /// The configuration with the cluster's settings.
    pub live: LiveConfig,
    pub derp_map: watch::Receiver<Arc<DerpMap>>,
    pub history: Arc<History>,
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
    pub control: quorumscale_control::Options,
    machine: OnceLock<Router>,
    dns_provider: Live<Option<DnsProvider>>,
    server_names: Live<Vec<DnsName>>,
    pub api_parts: (quorumscale_api::Options, LocalSettings),
    api: OnceLock<Arc<TailnetApi>>,
    providers: Shared<BoxFuture<'static, Providers>>,
    hosts: KnownHosts,
    has_console: bool,
}

/// The parts in which the default tailnet differs from a hosted one.
struct Own {
    api: quorumscale_api::Options,
    local: LocalSettings,
    live: LiveConfig,
    providers: Shared<BoxFuture<'static, Providers>>,
    clients: fn(&Config) -> ClientSettings,
    stop: CancellationToken,
}

impl Common {
    /// Returns the options of a tailnet that uses none of this replica's files.
    fn api(&self, cluster: Cluster, settings: TailnetSettings, live: &LiveConfig) -> quorumscale_api::Options {
        let root = self.tailnets.root().clone();
        quorumscale_api::Options {
            cluster,
            policies: Arc::default(),
            policy_mode: PolicyMode::Database,
            has_tls: self.file.tls.is_some(),
            server_url: routers::server_url(&self.live),
            server_names: Live::derived(&self.live, move |config| own_names::all(&root.view(), config)),
            has_provider: Live::derived(live, |config| !config.oidc.is_empty()),
            settings,
            journal: Default::default(),
            history: self.history.clone(),
            outage_sessions: Default::default(),
            funnel_probe: None,
            outbound: self.outbound.public_only(Live::derived(live, |it| it.outbound_allowed_networks.clone())),
        }
    }

    fn local(&self, live: &LiveConfig, dns: watch::Receiver<Arc<DnsSettings>>) -> LocalSettings {
        LocalSettings {
            dns,
            derp_map: self.derp_map.clone(),
            certificate_end: Arc::new(|| None),
            messages: Live::derived(live, |config| config.messages),
            delegation_problem: watch::channel(None).1,
        }
    }

    fn login(&self, api: &quorumscale_api::Options) -> quorumscale_oidc::Environment {
        let quorumscale_api::Options { cluster, policies, server_url, .. } = api.clone();
        quorumscale_oidc::Environment { cluster, policies, server_url, limits: self.file.limits }
    }
}

impl Site {
    /// Starts the default tailnet, which also uses this replica's files and private networks.
    pub async fn start_default(
        common: &Common,
        settings: TailnetSettings,
        journal: Journal,
        certificate_end: Live<Option<Time>>,
    ) -> Result<Arc<Self>, StartError> {
        let (cluster, live, stop) = (common.tailnets.root(), common.live.clone(), common.stop.child_token());
        spawn_cancellable(&stop, settings.clone().follow_allow_lists(live.clone()));
        let api = common.api(cluster.clone(), settings, &live);
        let oidc = identity_providers::start(&live, common.login(&api), None, &stop).await?;
        let providers = std::future::ready(oidc.clone()).boxed().shared();
        spawn_cancellable(&stop, quorumscale_oidc::report_providers(cluster.clone(), live.clone()));
        let api = quorumscale_api::Options {
            policy_mode: match common.file.policy {
                PolicySource::Database => PolicyMode::Database,
                PolicySource::File(_) => PolicyMode::File,
            },
            has_provider: Live::new(move || oidc.get().is_some()),
            journal,
            outage_sessions: quorumscale_api::OutageSessions::new(common.file.listen_addr),
            funnel_probe: Some(crate::funnel::probe(&common.file)),
            outbound: common.outbound.clone(),
            ..api
        };
        let local = LocalSettings {
            certificate_end: Arc::new(move || certificate_end.get()),
            delegation_problem: quorumscale_controllers::delegation_monitor::start(&live, cluster, &stop),
            ..common.local(&live, client_settings::dns(&live, cluster, &stop))
        };
        Ok(Self::start(common, Own { api, local, live, providers, clients: client_settings::of, stop }))
    }

    /// Starts a hosted tailnet, all of whose tasks run in its lane.
    pub fn start_hosted(common: &Common, id: TailnetId) -> Result<Arc<Self>, LoadError> {
        common.tailnets.root().account_of(id).charging(|| Self::assemble(common, common.tailnets.open(id)))
    }

    fn assemble(common: &Common, cluster: Cluster) -> Result<Arc<Self>, LoadError> {
        let stop = common.stop.child_token();
        let settings = TailnetSettings::new(
            cluster.clone(),
            Source::for_hosted_tailnet(&routers::server_url(&common.live).get())?,
        );
        let (live, follow) = settings.follow();
        spawn_cancellable(&stop, follow);
        spawn_cancellable(&stop, settings.clone().follow_allow_lists(live.clone()));
        spawn_cancellable(&stop, quorumscale_oidc::report_hosted_providers(cluster.clone(), live.clone()));
        let (api, local) = (common.api(cluster, settings, &live), common.local(&live, dns(&live, &common.live, &stop)));
        let check = identity_providers::check(api.cluster.tailnet(), Some(api.outbound.clone()));
        let api = quorumscale_api::Options { settings: api.settings.clone().with_provider_check(check), ..api };
        let providers = start_providers(live.clone(), common.login(&api), api.outbound.clone(), &stop);
        Ok(Self::start(common, Own { api, local, live, providers, clients, stop }))
    }

    fn start(common: &Common, Own { api, local, live, providers, clients, stop }: Own) -> Arc<Self> {
        let quorumscale_api::Options { cluster, policies, settings, server_url, has_provider, journal, .. } =
            api.clone();
        let sources = client_settings::MapSources {
            cluster: &cluster,
            policies: &policies,
            settings: &settings,
            config: &live,
            derp_map: local.derp_map.clone(),
            dns: local.dns.clone(),
            offline_grace: common.file.get(key::OFFLINE_GRACE),
        };
        let hub = client_settings::start_hub(sources, clients, &stop);
        hub.set_guests(common.sharing.guests(cluster.tailnet()));
        start_deliveries(&api, &local, &stop);
        watch_absence(common, api.clone(), live.clone(), &stop);
        let (own, shared) = (live.clone(), common.live.clone());
        let dns_provider = Live::new(move || {
            let own = own.borrow().clone();
            dns_provider(&own, &shared.borrow())
        });
        spawn_cancellable(
            &stop,
            quorumscale_controllers::dns_challenges::run(cluster.clone(), dns_provider.clone(), local.dns.clone()),
        );
        let (root, shared, id) = (common.tailnets.root().clone(), common.live.clone(), cluster.tailnet());
        let server_names = Live::new(move || own_names::protected_from(id, &root.view(), &shared.borrow()));
        let subject = routers::id_token_subject(settings, cluster.clone());
        Arc::new(Self {
            issuer: Issuer::new(cluster.clone(), server_url.clone(), subject),
            control: quorumscale_control::Options {
                cluster,
                hub: hub.clone(),
                policies,
                server_url,
                limits: common.file.limits,
                by_provider: has_provider,
                journal,
                stop: stop.clone(),
            },
            hub,
            config: live,
            machine: OnceLock::new(),
            dns_provider,
            server_names,
            api_parts: (api, local),
            api: OnceLock::new(),
            providers,
            hosts: common.hosts.clone(),
            has_console: common.file.get(key::CONSOLE_ENABLED),
            _stop: stop.drop_guard(),
        })
    }

    /// Returns true if stopping the tailnet would cut off clients, or lose work that exists only in memory.
    pub fn is_busy(&self) -> bool {
        let cluster = &self.control.cluster;
        self.hub.is_in_use() || !cluster.outdated_nodes().is_empty() || cluster.reported(Concern::DnsProvider).is_some()
    }

    pub fn machine(&self) -> Router {
        let start = || {
            quorumscale_control::machine_router(
                &self.control,
                self.issuer.clone(),
                self.dns_provider.clone(),
                self.server_names.clone(),
            )
        };
        self.machine.get_or_init(|| self.control.cluster.account().map_or_else(start, |it| it.charging(start))).clone()
    }

    pub fn api(&self) -> Arc<TailnetApi> {
        let (options, local) = &self.api_parts;
        self.api.get_or_init(|| TailnetApi::new(options.clone(), Some(local.clone()))).clone()
    }

    pub fn debug(&self) -> TailnetParts {
        let quorumscale_control::Options { cluster, policies, hub, .. } = self.control.clone();
        TailnetParts { cluster, policies, hub, config: self.config.clone() }
    }

    pub async fn pages(&self) -> quorumscale_pages::Options {
        quorumscale_pages::Options {
            cluster: self.control.cluster.clone(),
            server_url: self.control.server_url.clone(),
            hosts: self.hosts.clone(),
            limits: self.control.limits,
            has_console: self.has_console,
            oidc: self.providers.clone().await,
        }
    }
}

/// `tailscale switch` identifies a tailnet by its domain.
fn clients(config: &Config) -> ClientSettings {
    ClientSettings { domain: config.dns.base_domain.clone(), ..client_settings::of(config) }
}

/// Returns the provider for a tailnet's certificates: its own, or the cluster's if its domain is in that zone.
fn dns_provider(own: &Config, cluster: &Config) -> Option<DnsProvider> {
    let covers = |it: &&DnsProvider| {
        own.dns.base_domain.ends_with(&format!(".{}", it.zone.as_ref().unwrap_or(&cluster.dns.base_domain)))
    };
    let shared = cluster.provider_for_nodes().filter(covers).filter(|_| own.dns.rfc2136.is_none());
    own.provider_for_nodes().or(shared).cloned()
}

/// Returns a tailnet's DNS settings. The replicas' name servers also serve its certificate challenges.
fn dns(own: &LiveConfig, cluster: &LiveConfig, stop: &CancellationToken) -> watch::Receiver<Arc<DnsSettings>> {
    let (mut own, mut cluster) = (own.clone(), cluster.clone());
    let current = |own: &LiveConfig, cluster: &LiveConfig| {
        let mut settings = own.borrow().dns_settings();
        let has_name_server = cluster.borrow().dns_settings().certificates == Certificates::NameServer;
        if has_name_server && settings.certificates == Certificates::Nowhere {
            settings.certificates = Certificates::NameServer;
        } else if dns_provider(&own.borrow(), &cluster.borrow()).is_some() {
            settings.certificates = Certificates::Provider;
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
    boxed::spawn(in_lane(None, providers.clone().map(drop)));
    providers
}

/// Starts a hosted tailnet's senders once they are configured, because they have timers, and stops them while it is
/// suspended. Those of the default tailnet also export metrics.
fn start_deliveries(api: &quorumscale_api::Options, local: &LocalSettings, stop: &CancellationToken) {
    let run = |is_needed: fn(&State) -> bool,
               task: fn(quorumscale_api::Options, LocalSettings) -> BoxFuture<'static, ()>| {
        let (api, local, mut applied) = (api.clone(), local.clone(), api.cluster.applied());
        spawn_cancellable(stop, async move {
            let cluster = api.cluster.clone();
            let start = move |_| task(api.clone(), local.clone());
            let task = || {
                quorumscale_cluster::crashes::restarting(&cluster, "a webhook, email or the log stream", start.clone())
            };
            while !cluster.tailnet().is_default() {
                while !(cluster.view().is_active() && is_needed(&cluster.view())) {
                    _ = applied.changed().await;
                }
                let suspension = async {
                    while cluster.view().is_active() {
                        _ = applied.changed().await;
                    }
                };
                tokio::select! {
                    () = task() => return,
                    () = suspension => {}
                }
            }
            task().await;
        });
    };
    let has_webhooks = |view: &State| view.webhooks_including_deleted().next().is_some();
    run(has_webhooks, |api, _| quorumscale_webhooks::run(api.cluster, api.outbound, api.server_url));
    run(has_webhooks, |api, local| {
        quorumscale_webhooks::watch_conditions(api.cluster, Live::new(move || (local.certificate_end)()))
    });
    run(
        |view| quorumscale_state::outbox::waiting(view).next().is_some(),
        |api, _| quorumscale_admin::mail::delivery::run(api).boxed(),
    );
    run(|view| view.log_stream().is_some(), |api, _| quorumscale_log_stream::run(api.cluster, api.outbound));
}

fn watch_absence(common: &Common, api: quorumscale_api::Options, config: LiveConfig, stop: &CancellationToken) {
    // By default 225 s, because the clients of a frozen replica take two minutes to leave it.
    let (root, settle) = (common.tailnets.root().clone(), common.file.get(key::OFFLINE_GRACE) * 15);
    quorumscale_cluster::crashes::spawn_restarting(stop, &api.cluster.clone(), "offline alerts", move |_| {
        quorumscale_admin::absence::run(api.clone(), root.clone(), config.clone(), settle)
    });
}
