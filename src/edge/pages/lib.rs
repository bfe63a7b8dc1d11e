//! The pages that browsers and load balancers request: pending logins, client setup instructions and health checks.
//!
//! | Path | Purpose |
//! |---|---|
//! | `/register/{auth_id}`, `/auth/{auth_id}` | Approval instructions, or a redirect to the OpenID provider |
//! | `/register/tailnet/{auth_id}` | Moving a pending login to another tailnet |
//! | `/oidc/callback`, `/register/confirm/{auth_id}` | Completing an OIDC login |
//! | `/console/login` | Signing in to the web console through the provider |
//! | `/apps/signin` | Signing in to a published application |
//! | `/admin` | A redirect to the pending approvals, or instructions if the console is off |
//! | `/`, `/apple`, `/apple/{platform}`, `/windows` | Client setup |
//! | `/t/{tailnet}` | A hosted tailnet's login address, and its client setup |
//! | `/health`, `/livez`, `/readyz`, `/version` | Monitoring |
//! | `/favicon.ico`, `/robots.txt` | Static responses for browsers and crawlers |
//!
//! `routes` declares each page with its limits and audit entries. Changes go through [`Oidc`] and
//! [`quorumscale_operations`].

#![forbid(unsafe_code)]
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod apps;
mod client_setup;
mod health;
mod home;
mod icon;
mod login;
mod oidc;
mod page_limiter;
mod platform;
mod registered;
mod routes;
mod ssh_check;
mod tailnet;
#[cfg(test)]
mod tests;

pub use routes::{probes, router};
pub use tailnet::HostedPages;

use quorumscale_cluster::Cluster;
use quorumscale_limits::Limits;
use quorumscale_oidc::Oidc;
use quorumscale_util::live::Live;
use quorumscale_web::KnownHosts;
use std::sync::Arc;

/// The dependencies and settings of the pages.
#[derive(Clone)]
pub struct Options {
    /// The cluster that stores pending logins.
    pub cluster: Cluster,
    /// The URL that clients connect to.
    pub server_url: Live<String>,
    /// The hosts for which pages are served.
    pub hosts: KnownHosts,
    /// Limits the page requests per client address that require a round trip to the leader.
    pub limits: Limits,
    /// Whether the web console is enabled.
    pub has_console: bool,
    /// The OIDC login flow. If `None`, an administrator must approve each login.
    pub oidc: Live<Option<Arc<Oidc>>>,
}
