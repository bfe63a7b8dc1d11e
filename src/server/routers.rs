//! Builds the HTTP router for each listener.

use super::browser_transport;
use super::declared_routes::Listener;
use super::former_url::FormerUrl;
use super::relay;
use super::tailnets::Sites;
use axum::Extension;
use axum::middleware::{from_fn, from_fn_with_state};
use quorumscale_api::ConsoleCertificate;
use quorumscale_api::gateway::HostedApis;
use quorumscale_certificates::acme;
use quorumscale_certificates::self_signed::SelfSigned;
use quorumscale_cluster::Cluster;
use quorumscale_config::key;
use quorumscale_config::{Config, LiveConfig};
use quorumscale_diagnostics::debug;
use quorumscale_diagnostics::metrics;
use quorumscale_operations::id_token::Subject;
use quorumscale_pages::HostedPages;
use quorumscale_settings::TailnetSettings;
use quorumscale_util::live::Live;
use quorumscale_web::request_id;
use std::future::ready;
use std::sync::Arc;

/// The router for each listener.
pub(super) struct Routers {
    pub public: axum::Router,
    pub socket: axum::Router,
    pub metrics: axum::Router,
    /// Handles plain HTTP on a server that uses TLS: former URLs and ACME HTTP-01 challenges.
    pub former_url: FormerUrl,
}

/// The components that the routers are built from.
pub(super) struct Components<'a> {
    pub sites: &'a Arc<Sites>,
    /// This replica's configuration file, for settings that require a restart.
    pub config: &'a Config,
    pub relay: Option<&'a relay::RelayParts>,
    pub acme: Option<&'a acme::Acme>,
    pub proxy: &'a quorumscale_apps::Proxy,
    pub own_certificate: Option<Arc<SelfSigned>>,
}

impl Components<'_> {
    pub async fn routers(self, recorder: metrics::Handle) -> Routers {
        let Self { sites, config, relay, acme, proxy, own_certificate } = self;
        let proxy = Extension(proxy.clone());
        let ((api, local), pages) = (sites.default.api_parts.clone(), sites.default.pages().await);
        let debug::TailnetParts { cluster, policies, hub, config: live } = &sites.default.debug();
        let (server_url, hosts) = (api.server_url.clone(), pages.hosts.clone());
        let browser_rules = browser_rules(config, live, cluster, own_certificate.is_some());
        let console_certificate = Extension(console_certificate(own_certificate, browser_rules.clone()));
        let handle = recorder.clone();
        quorumscale_api::types::debug_bundle::share(api.clone(), Live::new(move || handle.values()));
        let hosted_apis = Extension(HostedApis(sites.opener(|site| ready(site.api()))));
        let hosted_pages = Extension(HostedPages(sites.opener(|site| async move { Arc::new(site.pages().await) })));
        let mut others = quorumscale_control::router_with(
            sites.default.control.clone(),
            sites.default.issuer.clone(),
            sites.default.machine(),
            Some(sites.opener(|site| ready(site.machine()))),
        )
        .merge(quorumscale_control::well_known::hosted_router(sites.opener(|site| ready(site.issuer.clone()))))
        .merge(quorumscale_derp::verify_router(quorumscale_derp::verify_against(cluster)));
        if config.get(key::CONSOLE_ENABLED) {
            others = others.merge(quorumscale_web::inside(console().layer(Extension(cluster.clone())), hosts.clone()));
        }
        if let Some(parts) = relay.filter(|parts| parts.listener.is_none()) {
            others = others.merge(parts.router());
        }
        let network_api =
            quorumscale_api::limited(quorumscale_api::authenticated(api.clone()), cluster.clone(), config.limits)
                .layer((Extension(local.clone()), hosted_apis.clone(), console_certificate.clone(), proxy.clone()));
        let public = quorumscale_pages::router(pages)
            .layer(hosted_pages)
            .merge(quorumscale_web::no_foreign_origin(network_api, hosts.clone()))
            .merge(Listener::Main.declared(others));
        let debug_context = debug::DebugContext {
            cluster: cluster.clone(),
            policies: policies.clone(),
            hub: hub.clone(),
            derp_map: local.derp_map.clone(),
            config: live.clone(),
            relay: relay.map(|parts| parts.relay.clone()),
            metrics: recorder.clone(),
        };
        let hosted_debug = Extension(debug::HostedTailnets(sites.opener(|site| ready(site.debug()))));
        // The socket's permissions control access, so its pages also work without a quorum.
        let socket_debug =
            metrics::router(recorder.clone(), debug::pages(&debug_context), |pages| pages).layer(hosted_debug.clone());
        let access = debug::DebugAccess::of_this_process(cluster.clone());
        let limited = |pages| quorumscale_api::limited(pages, cluster.clone(), config.limits);
        let per_node = limited(access.clone().for_auditors().guard(node_metrics(api.clone())));
        let guard = |pages| limited(access.guard(pages));
        let metrics =
            metrics::router(recorder, debug::pages(&debug_context), guard).layer(hosted_debug).merge(per_node);
        let public =
            quorumscale_web::common(public, quorumscale_web::TrustedProxies::new(config.trusted_proxies.clone()))
                .layer(Extension(quorumscale_web::PublicOrigin::new(server_url.clone(), config.tls.is_some())))
                .layer(from_fn_with_state(browser_rules, browser_transport::enforce));
        let acme = acme.map(|acme| Listener::Acme.declared(acme.router(config.server_url.as_str())));
        let metrics = quorumscale_web::inside(metrics, hosts).merge(quorumscale_pages::probes(cluster.clone()));
        Routers {
            former_url: FormerUrl::new(cluster.clone(), config, public.clone(), acme, server_url),
            public,
            socket: quorumscale_api::router(api)
                .layer((Extension(local), hosted_apis, console_certificate, proxy))
                .merge(socket_debug)
                .layer(from_fn(request_id::assign)),
            metrics: Listener::Metrics.declared(metrics).layer(from_fn(request_id::assign)),
        }
    }
}

fn browser_rules(
    file: &Config,
    live: &LiveConfig,
    cluster: &Cluster,
    has_own_certificate: bool,
) -> Live<browser_transport::Rules> {
    let (configured_url, cluster) = (file.server_url.clone(), cluster.clone());
    let has_certificate = has_own_certificate || file.tls.is_some();
    Live::derived(live, move |config| browser_transport::Rules {
        server_url: config.server_url.clone(),
        configured_url: configured_url.clone(),
        has_certificate,
        is_active: cluster.view().has_current_rules(),
        allows_http: config.get(key::CONSOLE_ALLOW_HTTP),
    })
}

fn console_certificate(
    certificate: Option<Arc<SelfSigned>>,
    rules: Live<browser_transport::Rules>,
) -> ConsoleCertificate {
    ConsoleCertificate(Live::new(move || {
        let browser_transport::Rules { is_active, allows_http, .. } = rules.get();
        certificate.as_ref().filter(|_| is_active && !allows_http).map(|certificate| certificate.fingerprint())
    }))
}

fn node_metrics(quorumscale_api::Options { cluster, history, settings, .. }: quorumscale_api::Options) -> axum::Router {
    let own = cluster.clone();
    let is_enabled = Live::new(move || settings.get(&own.view(), key::METRICS_PER_NODE));
    quorumscale_diagnostics::node_metrics::router(cluster, history, is_enabled)
}

pub(super) fn id_token_subject(settings: TailnetSettings, cluster: Cluster) -> Live<Subject> {
    Live::new(move || {
        let view = cluster.view();
        let is_unique = match settings.find(&view, key::ID_TOKENS_SUBJECT) {
            Some(subject) => subject == "unique_id",
            None => view.id_token_key().is_none_or(|it| it.defaults_to_unique_id),
        };
        if is_unique { Subject::UniqueId } else { Subject::Name }
    })
}

/// Returns the hostnames at which browsers reach this replica. Other replicas' names come from the state.
pub(super) fn hosts(config: &Config, live: &LiveConfig, cluster: &Cluster) -> quorumscale_web::KnownHosts {
    let system = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let relay = config.derp.server.as_ref().map(|relay| relay.host_name.clone());
    let own = [config.server_url.host().to_owned(), system].into_iter().chain(relay);
    quorumscale_web::KnownHosts::new(cluster.clone(), own.chain(config.get(key::TRUSTED_HOSTS)))
        .with_server_host(Live::derived(live, |config| config.server_url.host().into()))
}

/// Returns the current server URL, which is used to build login links.
pub(super) fn server_url(config: &LiveConfig) -> Live<String> {
    Live::derived(config, |config| config.server_url.as_str().to_owned())
}

/// Serves the console's files. With a [`Cluster`] as an extension, the console can check which replicas are running.
pub fn console() -> axum::Router {
    quorumscale_console::router().layer(axum::middleware::map_request(async |mut request: axum::extract::Request| {
        if let Some(view) = request.extensions().get().map(Cluster::view) {
            request.extensions_mut().insert(view);
        }
        request
    }))
}
