//! The administrators' REST API, `/api/v1` (and `v2`, which is Tailscale's): Headscale's operations, paths,
//! shapes and statuses, served by every replica.
//!
//! [`router`] serves the unix socket, where the file's permissions decide who
//! may ask; [`authenticated`] serves the network and wants an API key.
//!
//! - **Reads** see everything that was acknowledged before, by any replica.
//!   `?stale=true` (or the header `X-Quorumscale-Stale: true`) reads what this
//!   replica has, which also works without a quorum.
//! - **Writes** may carry an `Idempotency-Key` (1 to 128 visible ASCII
//!   characters): a retry by the same principal within a day, through any replica, changes
//!   nothing and gets the first one's answer, a created key's text included. (What
//!   names a key by its prefix finds nothing once the key is deleted.)
//! - **Errors** are RFC 9457 problems ([`types::Problem`]), with `code` and
//!   `message` beside for clients of Headscale 0.29. Without a quorum: 503 and
//!   `Retry-After`. A request that fits the description and names nothing that is not there
//!   fails with 409, unless programs for Headscale look for another status.
//! - **Access** is decided in `auth`, by one table of what each role and OAuth scope allows. A revocation is answered
//!   when no replica accepts the credential any more.
//! - Keys that are created without an `expiration` get one:
//!   [`preauthkeys::DEFAULT_LIFETIME`], [`apikeys::DEFAULT_LIFETIME`].
//!
//! Each file has its operations as a list of `Operation`s: the router, the rights of keys and the
//! API's description (`openapi`, served as `/api/v1/openapi.json`) are made from these lists.

#![forbid(unsafe_code)]

mod addresses;
mod admin_actions;
pub mod apikeys;
mod audit;
mod auth;
mod body;
mod cluster;
mod console;
mod dns;
mod events;
mod health;
pub mod import;
mod invitations;
mod logins;
mod node_connection;
mod node_peers;
mod nodes;
mod openapi;
mod operation;
mod pending;
mod policy;
mod policy_explain;
mod policy_history;
pub mod preauthkeys;
mod problem;
mod query;
mod render;
mod request;
mod roles;
mod routes;
mod schema;
mod secret;
pub mod settings;
pub mod types;
mod users;
mod v2;
mod wireguard;

#[cfg(test)]
mod tests;

use auth::Permission;
pub use auth::{OutageSessions, limited};
use axum::Router;
use axum::http::{Method, StatusCode, Uri};
pub use console::{COOKIE, SESSION_LIFETIME, sign_in_from_provider};
pub use logins::owner_of_login;
use operation::{Operation, group};
use problem::ApiError;
use quorumscale_cluster::Cluster;
use quorumscale_policy::CompiledPolicies;
use quorumscale_util::live::Live;
pub use request::SocketUser;
use std::sync::Arc;

/// Where Headscale's operations are, and those of a cluster; [`v2`] has Tailscale's.
const ROOT: &str = "/api/v1";

/// What the API works on.
#[derive(Clone)]
pub struct Options {
    /// Where reads and writes go.
    pub cluster: Cluster,
    /// The compiled policies: who may give which tag.
    pub policies: Arc<CompiledPolicies>,
    /// Whether the API may change the policy.
    pub policy_mode: PolicyMode,
    /// Whether this replica serves its clients over TLS.
    pub has_tls: bool,
    /// The URL that clients and browsers are given.
    pub server_url: Live<String>,
    /// Whether people can sign in to the console through an OpenID provider.
    pub has_provider: Live<bool>,
    pub settings: quorumscale_settings::TailnetSettings,
    /// What this replica has observed and could not replicate yet.
    pub journal: quorumscale_cluster::journal::Journal,
    /// The read-only console sessions that the socket started during an outage.
    pub outage_sessions: OutageSessions,
}

/// `policy.mode`: where this replica's policy is given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyMode {
    /// Through the API.
    Database,
    /// In a file on the replicas; the API refuses to change it.
    File,
}

/// The API without authentication: for the unix socket.
pub fn router(options: Options) -> Router {
    let names = axum::middleware::from_fn_with_state(options.cluster.id(), auth::trust_socket);
    let version =
        |(root, operations)| Router::new().nest(root, routes(root, operations, &options).layer(names.clone()));
    versions().into_iter().map(version).fold(openapi::router(), Router::merge)
}

/// Returns the API for the network, where a request needs an API key, an OAuth token or a console session.
pub fn authenticated(options: Options) -> Router {
    let gate = auth::Authenticator::new(options.cluster.clone());
    let guard = axum::middleware::from_fn_with_state(auth::Gate::new(gate.clone(), &options), auth::authorize);
    let version = |(root, operations)| {
        let guarded = routes(root, operations, &options).layer(guard.clone());
        Router::new().nest(root, guarded.layer(axum::middleware::from_fn(problem::as_readable)))
    };
    versions()
        .into_iter()
        .map(version)
        .fold(openapi::router(), Router::merge)
        .merge(v2::oauth::router(gate.clone()))
        .merge(console::router(options.clone(), gate))
}

/// Where each version of the API is, and its operations.
fn versions() -> [(&'static str, Vec<Operation>); 2] {
    [(ROOT, operations()), (v2::ROOT, v2::operations())]
}

/// Returns the operations of [`ROOT`], with the default permissions of each group.
fn operations() -> Vec<Operation> {
    use Permission::*;
    let admin = |operations| group(operations, ReadTailnet, Administer);
    let groups = [
        group(users::operations(), ReadUsers, Administer),
        admin(roles::operations()),
        group(preauthkeys::operations(), ReadAuthKeys, ManageAuthKeys),
        admin(apikeys::operations()),
        group(nodes::operations(), ReadTailnet, ManageNodes),
        admin(logins::operations()),
        group(policy::operations(), ReadPolicy, ManagePolicy),
        group(policy_history::operations(), ReadPolicy, ManagePolicy),
        group(policy_explain::operations(), ReadPolicy, ReadPolicy),
        admin(audit::operations()),
        admin(health::operations()),
        admin(cluster::operations()),
        admin(invitations::operations()),
        admin(import::operations()),
        admin(pending::operations()),
        admin(console::operations()),
        group(dns::operations(), ReadTailnet, ManageNetwork),
        group(addresses::operations(), ReadTailnet, ManageNetwork),
        admin(wireguard::operations()),
        group(settings::operations(), ReadSettings, Administer),
    ];
    groups.into_iter().flatten().collect()
}

fn routes(root: &'static str, operations: Vec<Operation>, options: &Options) -> Router {
    operations
        .into_iter()
        .fold(Router::new(), |router, operation| router.route(operation.path, operation.route))
        .route(events::PATH, axum::routing::get(events::watch).layer(axum::Extension(events::Streams::default())))
        .fallback(async move |method: Method, uri: Uri| {
            ApiError::not_found(format!("no such operation: {method} {root}{}", uri.path()))
        })
        .method_not_allowed_fallback(async move |method: Method, uri: Uri| {
            ApiError::new(StatusCode::METHOD_NOT_ALLOWED, format!("{root}{} does not know {method}", uri.path()))
        })
        .with_state(Arc::new(options.clone()))
}
