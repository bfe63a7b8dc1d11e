//! Merges and offboards users, and sets their end dates.

use crate::Options;
use crate::rest::body::{Body, OptionalBody};
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::{ReadState, id};
use crate::route::operation;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::provider_move::{self, MovePlan, MoveRequest};
use quorumscale_admin::{formats, users};
use quorumscale_cluster::WriteContext;
use quorumscale_state::people::assets::{Asset, AssetId};
use quorumscale_state::people::offboarding::{self, Offboarding, Precaution};
use quorumscale_state::people::renaming;
use quorumscale_state::{Time, UserId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(
            V1::listUserAssets,
            get,
            "/user/{id}/assets",
            "Lists everything that a user owns or created",
            assets
        ),
        operation!(
            V1::offboardUser,
            post,
            "/user/{id}/offboard",
            "Disables a user, and revokes or transfers their assets",
            offboard,
        )
        .audits(&["user.offboard"]),
        operation!(V1::mergeUser, post, "/user/{id}/merge", "Moves a user's logins and assets to another user", merge)
            .audits(&["user.merge"]),
        operation!(
            V1::moveProvider,
            post,
            "/user/move-provider",
            "Moves users to another identity provider",
            move_provider
        )
        .audits(&["user.move_provider"])
        .expensive(),
        operation!(V1::setUserEndDate, put, "/user/{id}/end-date", "Sets when a user will be disabled", set_end_date)
            .audits(&["user.end_date"]),
    ]
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UserAssets {
    pub assets: Vec<UserAsset>,
    /// The IDs of the assets that are revoked even if they are listed in `transfer`.
    #[serde(default)]
    pub always_revoked: Vec<String>,
    /// The node of each share, by their IDs. A share is revoked with its node.
    #[serde(default)]
    pub shared_nodes: BTreeMap<String, String>,
    /// The tagged nodes that the user has added or used to own. They keep working unless they are listed in `revoke`.
    pub tagged_nodes: Vec<UserAsset>,
    /// For an admin, the credentials that depend on no person, such as those from the admin socket. They are revoked
    /// only if they are listed in `revoke`.
    #[serde(default)]
    pub without_creator: Vec<UserAsset>,
    /// The effect on each of those credentials that has a secret and is not revoked, by ID. The caller's own API key
    /// is suspended only after 14 days.
    #[serde(default)]
    pub precautions: BTreeMap<String, String>,
    /// The trusted tailnet lock keys on the user's nodes, which only a signing node can remove.
    pub lock_keys: Vec<String>,
    /// Whether the policy has rules that would stop matching the user after a rename.
    #[serde(default)]
    pub is_named_in_policy: bool,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct UserAsset {
    /// The kind and ID, such as `node:7`.
    pub id: String,
    pub name: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Choices {
    /// The IDs of the assets to transfer. All others are revoked.
    transfer: Vec<String>,
    /// The ID of the user who receives them.
    #[schemars(with = "formats::IdOrEmpty")]
    to: String,
    /// The IDs of the tagged nodes and of the credentials without a creator to revoke, such as `node:7`.
    revoke: Vec<String>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct Offboarded {
    pub results: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
struct MergeTarget {
    /// The ID of the user who remains.
    #[schemars(with = "formats::IdOrEmpty", length(min = 1))]
    into: String,
}

#[derive(Deserialize, JsonSchema)]
struct EndDate {
    /// A time in RFC 3339 format, or `never`.
    end: String,
}

fn user_id(text: &str) -> Result<UserId, OperationError> {
    id("invalid user id", text)
}

async fn assets(Path(user): Path<String>, ReadState(view): ReadState) -> Result<Json<UserAssets>, OperationError> {
    let user = users::user(&view, user_id(&user)?)?;
    let render = |assets: Vec<Asset>| -> Vec<_> {
        assets.into_iter().map(|Asset { id, name }| UserAsset { id: id.to_string(), name }).collect()
    };
    let without_creator = offboarding::without_creator(&view, &user);
    let precaution = |asset: &Asset| Some((asset.id.to_string(), Precaution::of(&asset.id)?.to_string()));
    let owned = offboarding::assets(&view, &user);
    let always_revoked = owned.iter().filter(|asset| offboarding::is_always_revoked(&view, user.id, &asset.id));
    let shared_node = |asset: &Asset| {
        let node = offboarding::shared_node(&view, &asset.id)?;
        Some((asset.id.to_string(), AssetId::Node(node.id).to_string()))
    };
    Ok(Json(UserAssets {
        always_revoked: always_revoked.map(|asset| asset.id.to_string()).collect(),
        shared_nodes: owned.iter().filter_map(shared_node).collect(),
        precautions: without_creator.iter().filter_map(precaution).collect(),
        assets: render(owned),
        tagged_nodes: render(offboarding::tagged_nodes(&view, user.id)),
        without_creator: render(without_creator),
        is_named_in_policy: renaming::breaks_policy(&view, &user),
        lock_keys: Vec::from_iter(offboarding::lock_keys(&view, user.id)),
    }))
}

async fn offboard(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(user): Path<String>,
    OptionalBody(body): OptionalBody<Choices>,
) -> Result<Json<Offboarded>, OperationError> {
    let user = user_id(&user)?;
    let transfer = match (body.to.is_empty(), body.transfer.is_empty()) {
        (true, true) => None,
        (false, false) => Some((user_id(&body.to)?, body.transfer.into_iter().collect())),
        _ => return Err(OperationError::conflict("specify both what to transfer and to whom, or neither")),
    };
    let offboarding = Offboarding { user, transfer, revoke: body.revoke.into_iter().collect() };
    Ok(Json(Offboarded { results: users::offboard(&options, &principal, ctx, offboarding).await? }))
}

async fn merge(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(user): Path<String>,
    Body(body): Body<MergeTarget>,
) -> Result<Json<Empty>, OperationError> {
    users::merge(&options, ctx, user_id(&user)?, user_id(&body.into)?).await?;
    Ok(Json(Empty {}))
}

async fn move_provider(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<MoveRequest>,
) -> Result<Json<MovePlan>, OperationError> {
    provider_move::run(&options, ctx, body).await.map(Json)
}

async fn set_end_date(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(user): Path<String>,
    Body(EndDate { end }): Body<EndDate>,
) -> Result<Json<Empty>, OperationError> {
    let user = user_id(&user)?;
    let time = (end != "never").then(|| end.parse().map(Time::from_jiff)).transpose();
    let end = time.map_err(|_| {
        OperationError::conflict(format!("{end:?} is not a time such as 2030-01-31T17:00:00Z, or never"))
    })?;
    users::set_end_date(&options, &principal, ctx, user, end).await?;
    Ok(Json(Empty {}))
}
