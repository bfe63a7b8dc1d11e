//! Tailnet lock's status, and an admin's consent to enabling it. Only clients can change the lock itself, because the
//! server has no signing key.

mod node;
mod status;

pub use node::{sign_command, signed_by};

use crate::Options;
use crate::nodes::listing::scan;
use crate::nodes::node_id;
use crate::rest::body::OptionalBody;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::types::{Empty, LockEnabled, LockStatus};
use axum::extract::State;
use quorumscale_admin::auth::Permission;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::{formats, lock};
use quorumscale_cluster::WriteContext;
use quorumscale_state::Time;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// Returns the operations on tailnet lock.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::getLockStatus, get, "/lock", "Shows the state of tailnet lock and its trusted keys", show)
            .description("`GET /machines?status=locked-out` lists the unsigned nodes, each with its `signCommand`."),
        operation!(V1::isLockEnabled, get, "/lock/enabled", "Shows whether new nodes need a signature", is_enabled)
            .needs(Permission::ReadNodes),
        operation!(V1::allowLockInit, post, "/lock/consent", "Allows a node to enable tailnet lock", allow)
            .audits(&["lock.allow"])
            .description("The consent is valid for one `tailscale lock init` within an hour, and replaces any other.")
            .errors(&[404, 409]),
        operation!(V1::revokeLockInit, delete, "/lock/consent", "Withdraws the consent to enable tailnet lock", revoke)
            .audits(&["lock.disallow"])
            .errors(&[409]),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct AllowLockInit {
    /// The ID of the only node that may enable the lock. By default, any node may.
    #[schemars(with = "formats::IdOrEmpty")]
    node: String,
}

async fn show(ReadState(view): ReadState) -> Result<Json<LockStatus>, OperationError> {
    scan(move || Ok(Json(status::render(&view, Time::cluster_now())))).await
}

async fn is_enabled(ReadState(view): ReadState) -> Json<LockEnabled> {
    Json(LockEnabled { enabled: view.lock_log().is_some() })
}

async fn allow(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    OptionalBody(body): OptionalBody<AllowLockInit>,
) -> Result<Json<LockStatus>, OperationError> {
    let node = (!body.node.is_empty()).then(|| node_id(&body.node)).transpose()?;
    lock::allow_init(&options, ctx, node).await?;
    show(ReadState(options.cluster.view())).await
}

async fn revoke(State(options): State<Arc<Options>>, ctx: WriteContext) -> Result<Json<Empty>, OperationError> {
    lock::revoke_init(&options, ctx).await?;
    Ok(Json(Empty {}))
}
