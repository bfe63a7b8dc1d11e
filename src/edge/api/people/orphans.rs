//! The credentials whose creators have left.

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use axum::extract::State;
use quorumscale_admin::adoption;
use quorumscale_admin::error::OperationError;
use quorumscale_cluster::WriteContext;
use quorumscale_state::people::assets::AssetId;
use quorumscale_state::people::suspension;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listOrphans, get, "/orphans", "Lists the credentials that an admin has to adopt", list),
        operation!(
            V1::adoptCredential,
            post,
            "/orphans/adopt",
            "Replaces a credential's secret, and resumes it",
            adopt
        )
        .audits(&["credential.adopt"])
        .description("This also works for a credential that is not suspended yet.")
        .errors(&[404]),
    ]
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct Orphans {
    pub orphans: Vec<Orphan>,
}

/// A credential whose secret may be known to someone who has no right to it.
#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Orphan {
    /// The kind and ID, such as `auth-key:7`.
    pub id: String,
    pub name: String,
    pub reason: String,
    /// When it will be suspended, or `null` if it already is.
    pub works_until: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
struct AdoptCredential {
    /// The kind and ID, such as `auth-key:7`.
    id: String,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct Adopted {
    /// The new secret, which is shown only once. A federated identity has none.
    pub secret: Option<String>,
}

async fn list(ReadState(view): ReadState) -> Json<Orphans> {
    let render = |suspension::Orphan { asset, reason, works_until }| {
        // Its rules take the place of a secret, so the admin has to check them.
        let identity = if let AssetId::FederatedIdentity(id) = &asset.id { view.federated_identity(id) } else { None };
        let rules = identity.map(|it| format!(", which admits {} from {}", it.trust.subject, it.trust.issuer));
        let (id, name) = (asset.id.to_string(), asset.name + &rules.unwrap_or_default());
        Orphan { id, name, reason, works_until: works_until.map(|time| time.to_string()) }
    };
    Json(Orphans { orphans: suspension::orphans(&view).into_iter().map(render).collect() })
}

async fn adopt(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(AdoptCredential { id }): Body<AdoptCredential>,
) -> Result<Json<Adopted>, OperationError> {
    Ok(Json(Adopted { secret: adoption::adopt(&options, ctx, &id).await? }))
}
