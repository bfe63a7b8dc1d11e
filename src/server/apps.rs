//! Starts the proxy for applications, and connects it to the login and the certificates.

use super::routers;
use quorumscale_app_login::{Login, Options};
use quorumscale_apps::{ANONYMOUS_PER_MINUTE, Entrance, Environment, MAX_STALENESS, Proxy};
use quorumscale_certificates::acme::AppCertificates;
use quorumscale_cluster::Cluster;
use quorumscale_config::{Config, LiveConfig, key};
use quorumscale_policy::CompiledPolicies;
use quorumscale_util::live::Live;
use quorumscale_util::outbound::Outbound;
use quorumscale_util::supervisor::spawn_cancellable;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Starts the health checks and the access log, which the API reads.
pub fn start(config: &Config, cluster: &Cluster, outbound: &Outbound, stop: &CancellationToken) -> Proxy {
    let env = Environment {
        cluster: cluster.clone(),
        dial: quorumscale_funnel::dialer(config),
        limits: quorumscale_apps::fit_to_memory(quorumscale_funnel::limits(config)),
        idle_timeout: config.funnel.idle_timeout,
        max_staleness: MAX_STALENESS,
        anonymous_per_minute: ANONYMOUS_PER_MINUTE,
    };
    let proxy = Proxy::start(env, stop);
    let access_log = proxy.access_log().clone();
    spawn_cancellable(stop, quorumscale_log_stream::stream_access_log(cluster.clone(), outbound.clone(), access_log));
    proxy
}

/// Returns the side of the proxy that the ingress passes visitors to.
pub fn entrance(
    proxy: &Proxy,
    live: &LiveConfig,
    cluster: &Cluster,
    policies: &Arc<CompiledPolicies>,
    stop: &CancellationToken,
) -> Entrance {
    let config = live.borrow().clone();
    let login = Login::new(Options {
        cluster: cluster.clone(),
        policies: policies.clone(),
        server_url: routers::server_url(live),
        providers: Live::derived(live, |config| quorumscale_operations::providers::describe(&config.oidc, &[])),
        requestable_groups: Live::derived(live, |config| config.get(key::ACCESS_REQUESTS_GROUPS)),
        has_console: config.get(key::CONSOLE_ENABLED),
        limits: config.limits,
    });
    proxy.entrance(Arc::new(login), AppCertificates::start(cluster, live, stop))
}
