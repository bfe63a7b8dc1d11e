//! The pages that browsers and load balancers request: pending logins, client setup instructions and health checks.
//!
//! | Path | What |
//! |---|---|
//! | `/register/{auth_id}`, `/auth/{auth_id}` | what to do about a pending login; to the OpenID provider, if there is one |
//! | `/oidc/callback`, `/register/confirm/{auth_id}` | back from the provider |
//! | `/console/login` | to the provider, to sign in to the web console |
//! | `/apple`, `/apple/{platform}`, `/windows` | how to point a client at this server |
//! | `/health`, `/livez`, `/readyz`, `/version` | for machines that watch this one |
//! | `/`, `/favicon.ico`, `/robots.txt` | what browsers and robots ask for |

#![forbid(unsafe_code)]

mod client_setup;
mod health;
mod icon;
mod login;
mod oidc;
mod page_limiter;
mod ssh_check;
#[cfg(test)]
mod tests;

use axum::Router;
use axum::middleware::from_fn_with_state;
use axum::routing::get;
use quorumscale_cluster::Cluster;
use quorumscale_limits::Limits;
use quorumscale_oidc::Oidc;
use quorumscale_util::live::Live;
use quorumscale_web::{KnownHosts, error, hosts, no_foreign_origin, page};
use std::sync::Arc;

/// What the pages show.
#[derive(Clone)]
pub struct Options {
    /// Where pending logins are read.
    pub cluster: Cluster,
    /// The URL that clients are given.
    pub server_url: Live<String>,
    /// The names under which the pages are shown.
    pub hosts: KnownHosts,
    /// How often one address may ask for pages that the leader has to be asked about.
    pub limits: Limits,
    /// Whether browsers are served the web console.
    pub has_console: bool,
    /// How people log in by themselves; `None`: administrators let their machines in.
    pub oidc: Live<Option<Arc<Oidc>>>,
}

/// The pages. Its fallback answers every path that nobody else has with an
/// error page, so merge it with routers that have no fallback.
pub fn router(options: Options) -> Router {
    let mut pages = Router::new()
        .route("/", get(page::blank))
        .route("/favicon.ico", get(icon::icon))
        .merge(page_limiter::limited(login::routes(), options.cluster.clone(), options.limits))
        .merge(page_limiter::limited(oidc::routes(), options.cluster.clone(), options.limits))
        .merge(client_setup::routes());
    if options.has_console {
        pages = pages.merge(oidc::console_routes());
    }
    let pages = no_foreign_origin(pages, options.hosts.clone());
    let pages = pages.layer(from_fn_with_state(options.hosts.clone(), hosts::only_ours));
    pages.merge(health::routes()).fallback(error::not_found).with_state(Arc::new(options))
}
