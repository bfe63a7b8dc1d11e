//! Everything that admins and members can do, independent of the protocol.
//!
//! An operation takes the tailnet's [`Options`], the caller and typed input. It applies the rules, writes, and returns
//! a typed result or an [`OperationError`], so edges only parse and render. The route's declaration has already checked
//! the caller's permission and limits. Where the API versions word an error differently, the handler passes `action`.
//!
//! **To see what a role or an OAuth scope may do, read the table in `auth/permission.rs`.**

#![forbid(unsafe_code)]

pub mod absence;
pub mod access;
pub mod accounts;
pub mod addresses;
pub mod adoption;
pub mod api_keys;
pub mod apps;
pub mod attributes;
mod audit;
pub mod auth;
pub mod auth_keys;
pub mod client_update;
pub mod cluster;
pub mod diagnose;
pub mod dns;
pub mod error;
pub mod error_text;
pub mod formats;
pub mod funnel;
pub mod history;
pub mod id_tokens;
pub mod impact;
pub mod import;
pub mod invites;
pub mod lock;
pub mod log_stream;
pub mod logins;
pub mod mail;
pub mod managed;
pub mod nodes;
pub mod oauth_clients;
mod options;
pub mod own_names;
pub mod policy;
pub mod provider_move;
pub mod relays;
pub mod retries;
pub mod scim;
mod secret;
pub mod services;
pub mod sessions;
pub mod settings;
pub mod shares;
pub mod tailnets;
pub mod task;
pub mod trash;
pub mod upgrade;
pub mod users;
pub mod webhooks;
pub mod wireguard;

use crate::error::OperationError;
pub use options::{FunnelProbe, LocalSettings, Options, PolicyMode};
use quorumscale_cluster::Cluster;
use quorumscale_cluster::WriteContext;
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::{Command, Done};

/// Waits until a revocation made on this replica has taken effect on all replicas. A write that revokes one of its
/// own tailnet's credentials does this by itself.
pub async fn revoked_everywhere(options: &Options) {
    options.cluster.applied_everywhere(Cluster::REVOKED_EVERYWHERE).await;
}

/// Writes a command. `action` names it in an error.
async fn write(options: &Options, ctx: WriteContext, action: &str, command: Command) -> Result<Done, OperationError> {
    options.cluster.submit(ctx, command).await.map_err(|error| OperationError::write(action, error))
}

async fn edit_feature(
    options: &Options,
    ctx: WriteContext,
    action: &str,
    edit: Command,
) -> Result<Done, OperationError> {
    options.cluster.submit(ctx, edit).await.map_err(|error| OperationError::write(action, error))
}

async fn edit_people(
    options: &Options,
    ctx: WriteContext,
    action: &str,
    edit: PeopleEdit,
) -> Result<Done, OperationError> {
    edit_feature(options, ctx, action, Command::People(edit)).await
}
