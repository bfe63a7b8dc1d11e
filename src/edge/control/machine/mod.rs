//! The `/machine/…` endpoints served inside a Noise connection
//! (docs/contributing/protocol.md, "Registration", "Maps" and "Other Noise endpoints").
//!
//! The handshake authenticates the client's machine key, and the node key in a request must belong to that machine.
//! Routing ignores the authority, because clients use several different ones.

mod audit_log;
mod auth_key;
mod c2n;
mod dispatch;
mod error_text;
mod feature;
mod home_relay;
mod id_token;
mod identity;
mod login_waiters;
mod lookup_limiter;
mod map;
mod node_lookup;
mod operations;
mod ping;
mod publish_command;
mod publish_limiter;
mod register;
mod register_error;
mod registration_order;
mod report_order;
mod request_limiter;
mod set_device_attr;
mod set_dns;
#[cfg(test)]
mod size_tests;
mod ssh;
mod ssh_recording;
mod stranded;
mod stream_limiter;
mod tka;

pub(super) use dispatch::Dispatcher;
pub(super) use operations::login_url;
pub(super) use tka::extra_body_size;

use super::Options;
use super::connection::ClientMachine;
use axum::extract::DefaultBodyLimit;
use axum::middleware::map_response_with_state;
use axum::routing::{any, get, head, post};
use axum::{Extension, Router};
use http::StatusCode;
use login_waiters::LoginWaiters;
use lookup_limiter::LookupLimiter;
use map::MapHandler;
use operations::acme_challenge::Publisher;
use operations::register::{FOLLOWUP_TIMEOUT, Registrar};
use operations::ssh::{SshSessions, TIMEOUT as SSH_TIMEOUT};
use operations::{ip_forwarding, public_address};
use quorumscale_cluster::Cluster;
use quorumscale_dns::Certificates;
use quorumscale_dns::provider::DnsProvider;
use quorumscale_limits::{FailureLimiter, Limits};
use quorumscale_netmap::Hub;
use quorumscale_operations::id_token::Issuer;
use quorumscale_state::DnsName;
use quorumscale_util::live::Live;
use std::sync::Arc;

/// The maximum size of a feature query or a DNS challenge in bytes. Real ones have fewer than 500.
const MAX_CERTIFICATE_REQUEST: usize = 4096;

/// Returns a router for all endpoints. Requests must carry a [`ClientMachine`] extension.
pub(super) fn router(
    options: &Options,
    issuer: Arc<Issuer>,
    provider: Live<Option<DnsProvider>>,
    server_names: Live<Vec<DnsName>>,
) -> Router {
    let cluster = &options.cluster;
    let server_url = options.server_url.clone();
    let logins = LoginWaiters::spawn(cluster);
    let sessions = SshSessions {
        cluster: cluster.clone(),
        policies: options.policies.clone(),
        server_url: server_url.clone(),
        logins: logins.clone(),
        by_provider: options.by_provider.clone(),
        lookups: LookupLimiter::new(cluster, options.limits, "SSH sessions"),
        time_limit: SSH_TIMEOUT,
    };
    let registrar = Registrar {
        cluster: cluster.clone(),
        policies: options.policies.clone(),
        server_url,
        logins,
        limits: options.limits,
        failed_keys: FailureLimiter::new(options.limits.failed_keys_per_minute),
        lookups: LookupLimiter::new(cluster, options.limits, "registrations"),
        renewals: FailureLimiter::new(operations::register::RENEWALS_PER_MINUTE),
        order: Default::default(),
        notified: Default::default(),
        tailnet_lock: tka::LockRegistrar::new(cluster),
        time_limit: FOLLOWUP_TIMEOUT,
    };
    let hub = options.hub.clone();
    let routes = registrations(registrar)
        .merge(ssh_actions(sessions))
        .merge(ssh_recording::router(cluster, options.hub.clone(), options.policies.clone(), options.journal.clone()))
        .merge(maps(cluster, &options.hub, options.policies.clone(), options.limits, options.server_url.clone()))
        .merge(ping_routes(&options.hub))
        .merge(set_device_attr::router(cluster, options.policies.clone(), options.limits))
        .merge(certificates(
            cluster,
            options.policies.clone(),
            Live::new(move || hub.certificates()),
            provider,
            server_names,
            options.limits,
        ))
        .merge(id_token::router(cluster, issuer, options.limits))
        .merge(audit_log::router(cluster))
        .merge(tka::router(cluster, options.limits))
        .merge(stateless_routes());
    request_limiter::limit(routes, cluster).layer(map_response_with_state(cluster.clone(), error_text::prepare))
}

fn registrations(registrar: Registrar) -> Router {
    Router::new().route("/machine/register", post(register::endpoint)).with_state(Arc::new(registrar))
}

fn ssh_actions(sessions: SshSessions) -> Router {
    Router::new().route("/machine/ssh/action/{src}/to/{dst}", get(ssh::endpoint)).with_state(Arc::new(sessions))
}

fn maps(
    cluster: &Cluster,
    hub: &Hub,
    policies: Arc<quorumscale_policy::CompiledPolicies>,
    limits: Limits,
    server_url: Live<String>,
) -> Router {
    let lookups = LookupLimiter::new(cluster, limits, "maps");
    let (streams, reports) = Default::default();
    let addresses = public_address::PublicAddresses::spawn(cluster, policies);
    let maps =
        MapHandler { addresses, server_url, cluster: cluster.clone(), hub: hub.clone(), streams, lookups, reports };
    Router::new().route("/machine/map", post(map::endpoint)).with_state(Arc::new(maps))
}

fn ping_routes(hub: &Hub) -> Router {
    Router::new()
        .route("/machine/ping/{name}", head(ping::endpoint))
        .route("/machine/c2n/{name}", post(c2n::endpoint))
        .with_state(hub.clone())
}

fn certificates(
    cluster: &Cluster,
    policies: Arc<quorumscale_policy::CompiledPolicies>,
    certificates: Live<Certificates>,
    provider: Live<Option<DnsProvider>>,
    server_names: Live<Vec<DnsName>>,
    limits: Limits,
) -> Router {
    let lookups = LookupLimiter::new(cluster, limits, "DNS records");
    let publisher = Publisher {
        cluster: cluster.clone(),
        policies,
        lookups,
        certificates,
        provider,
        server_names,
        limiter: Default::default(),
    };
    Router::new()
        .route("/machine/set-dns", post(set_dns::endpoint))
        .route("/machine/feature/query", post(feature::endpoint))
        .layer(DefaultBodyLimit::max(MAX_CERTIFICATE_REQUEST))
        .with_state(Arc::new(publisher))
}

/// Returns a router for the stateless endpoints.
fn stateless_routes() -> Router {
    Router::new()
        .route("/machine/whoami", get(whoami))
        .route("/machine/update-health", post(StatusCode::NO_CONTENT))
        .route(
            "/machine/c2n",
            any((StatusCode::NOT_IMPLEMENTED, "this control server does not support c2n requests from clients\n")),
        )
}

async fn whoami(Extension(peer): Extension<ClientMachine>) -> String {
    format!("{} at {}, capability version {}\n", peer.machine_key, peer.ip, peer.version.0)
}

#[cfg(test)]
mod declared_audit;
#[cfg(test)]
mod map_tests;
#[cfg(test)]
mod pairs_tests;
#[cfg(test)]
pub(super) mod testing;
#[cfg(test)]
mod tests;
