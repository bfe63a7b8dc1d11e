//! Quorumscale.

mod allocator;
#[doc(hidden)]
pub mod bench_support;
pub mod cli;
pub mod metrics;
pub mod server;

pub use quorumscale_api as api;
pub use quorumscale_client_messages as client_messages;
pub use quorumscale_cluster as cluster;
pub use quorumscale_config as config;
pub use quorumscale_console as console;
pub use quorumscale_control as control;
pub use quorumscale_derp as derp;
pub use quorumscale_dns as dns;
pub use quorumscale_import as import;
pub use quorumscale_limits as limits;
pub use quorumscale_netmap as netmap;
pub use quorumscale_oidc as oidc;
pub use quorumscale_policy as policy;
pub use quorumscale_settings as settings;
pub use quorumscale_state as state;
pub use quorumscale_swarm as swarm;
pub use quorumscale_tailcfg as tailcfg;
pub use quorumscale_util::{Built, live, sensitive};

/// The public pages, and the HTTP building blocks that every listener shares.
pub mod web {
    pub use quorumscale_pages::{Options, router};
    pub use quorumscale_web::*;
}
