//! The credentials whose creators have left, and the nodes that they added.

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::{self, ReadState};
use crate::route::operation;
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::{adoption, formats};
use quorumscale_cluster::WriteContext;
use quorumscale_state::NodeId;
use quorumscale_state::people::assets::AssetId;
use quorumscale_state::people::notice_expiry::{self, LimitedNodes};
use quorumscale_state::people::suspension;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const MAX_KEPT_NODES: usize = 10_000;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(
            V1::listOrphans,
            get,
            "/orphans",
            "Lists the credentials and nodes that an admin has to adopt",
            list
        ),
        operation!(
            V1::adoptCredential,
            post,
            "/orphans/adopt",
            "Replaces a credential's secret and resumes it, or restores a node's normal key expiry",
            adopt
        )
        .audits(&["credential.adopt"])
        .description("This also works for a credential that is not suspended yet.")
        .errors(&[404, 409]),
    ]
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct Orphans {
    pub orphans: Vec<Orphan>,
}

/// A credential whose secret may be known to someone who has no right to it, or a node that it added.
#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Orphan {
    /// The kind and ID, such as `auth-key:7`.
    pub id: String,
    pub name: String,
    pub reason: String,
    /// When it will be suspended, or `null` if it already is.
    pub works_until: Option<String>,
    /// The names of the nodes that it has given access during its notice, by ID. They expire when it is suspended.
    pub nodes: BTreeMap<String, String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct AdoptCredential {
    /// The kind and ID, such as `auth-key:7`.
    id: String,
    /// Those of the credential's `nodes` that get their normal key expiry back. Required if it has any.
    #[serde(default)]
    #[schemars(with = "Option<Vec<formats::Id>>", length(max = MAX_KEPT_NODES))]
    node_ids: Option<Vec<String>>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct Adopted {
    /// The new secret, which is shown only once. A federated identity has none.
    pub secret: Option<String>,
}

async fn list(ReadState(view): ReadState) -> Json<Orphans> {
    let orphans = notice_expiry::awaiting_adoption(&view);
    // This reads the nodes of every hosted tailnet, and the list is usually empty.
    let limited = LazyCell::new(|| LimitedNodes::of(&view));
    let render = |suspension::Orphan { asset, reason, works_until }| {
        // Its rules take the place of a secret, so the admin has to check them.
        let identity = if let AssetId::FederatedIdentity(id) = &asset.id { view.federated_identity(id) } else { None };
        let rules = identity.map(|it| format!(", which admits {} from {}", it.trust.subject, it.trust.issuer));
        let nodes = limited.through(&asset.id).into_iter().map(|(id, name)| (id.to_string(), name)).collect();
        let (id, name) = (asset.id.to_string(), asset.name + &rules.unwrap_or_default());
        Orphan { id, name, reason, works_until: works_until.map(|time| time.to_string()), nodes }
    };
    Json(Orphans { orphans: orphans.into_iter().map(render).collect() })
}

async fn adopt(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(AdoptCredential { id, node_ids }): Body<AdoptCredential>,
) -> Result<Json<Adopted>, OperationError> {
    let parse = |ids: Vec<String>| -> Result<BTreeSet<NodeId>, OperationError> {
        if ids.len() > MAX_KEPT_NODES {
            return Err(OperationError::bad_request(format!("nodeIds can list at most {MAX_KEPT_NODES} nodes")));
        }
        ids.iter().map(|text| request::id("invalid node id", text)).collect()
    };
    let nodes = node_ids.map(parse).transpose()?;
    Ok(Json(Adopted { secret: adoption::adopt(&options, ctx, &id, nodes).await? }))
}
