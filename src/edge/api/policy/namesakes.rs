//! The users and services that have a name which the policy has bound to another.

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::{ReadState, id};
use crate::route::operation;
use crate::types::Empty;
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_admin::policy::namesakes::{self, Namesakes};
use quorumscale_cluster::WriteContext;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

pub fn operations() -> Vec<Operation> {
    vec![
        operation!(
            V1::listNamesakes,
            get,
            "/policy/namesakes",
            "Lists the users and services that the rules for their name don't apply to",
            list
        ),
        operation!(V1::rebindName, post, "/policy/rebind", "Gives the rules for a name to its namesake", rebind)
            .audits(&["policy.rebind"])
            .errors(&[404]),
    ]
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct RebindName {
    /// The name in the policy, such as `sam@` or `svc:web`.
    name: String,
    /// If set, the request fails unless this user still has the name.
    #[serde(default)]
    #[schemars(with = "Option<formats::Id>")]
    user_id: Option<String>,
}

async fn list(ReadState(view): ReadState) -> Json<Namesakes> {
    Json(namesakes::all(&view))
}

async fn rebind(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(RebindName { name, user_id }): Body<RebindName>,
) -> Result<Json<Empty>, OperationError> {
    let user = user_id.map(|text| id("invalid user id", &text)).transpose()?;
    namesakes::rebind(&options, ctx, name, user).await.map(|()| Json(Empty {}))
}
