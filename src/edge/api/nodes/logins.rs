//! Registers, approves and rejects pending logins.

use super::{NodeAnswer, NodeJson};
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::render;
use crate::rest::request::id;
use crate::route::operation;
use crate::{Options, types};
use axum::extract::State;
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::nodes::routes;
use quorumscale_admin::{formats, logins};
use quorumscale_cluster::WriteContext;
use quorumscale_state::{AuthId, NodeId, UserId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Returns the operations on pending logins.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(
            V1::authRegister,
            post,
            "/auth/register",
            "Registers a node that has a pending login",
            auth_register
        )
        .audits(&["login.approve"])
        .description(
            "The node belongs to the user, unless it requested tags. In that case, the user must own all of \
                 those tags. Without a user, a machine that is already registered keeps its user or tags.",
        )
        .needs(Permission::RegisterNodes),
        operation!(V1::authApprove, post, "/auth/approve", "Approves a pending login or SSH session", approve)
            .audits(&["login.approve", "ssh.approve"]),
        operation!(V1::authReject, post, "/auth/reject", "Rejects a pending login or SSH session", reject)
            .audits(&["login.reject", "ssh.reject"]),
        operation!(
            V1::registerNode,
            post,
            "/node/register",
            "Registers a node (legacy form of authRegister)",
            node_register,
        )
        .audits(&["login.approve"]),
        operation!(V1::debugCreateNode, post, "/debug/node", "Creates a fake pending login", debug_create)
            .not_audited("a pending login is audited when it is decided")
            .description("For testing only. No client has the node's private keys, so it can never connect."),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct Register {
    /// The ID, name or email address of the user to register the node for. Omit it to keep the owner of a registered machine.
    user: String,
    /// The node that keeps its owner. Required instead of `user` if the machine has several, or requests other tags.
    #[schemars(with = "formats::IdOrEmpty")]
    node_id: String,
    /// The user's ID, which selects one of several users with that name.
    #[schemars(with = "formats::IdOrEmpty")]
    user_id: String,
    /// The node's login URL, or the ID at its end.
    #[schemars(with = "formats::AuthId", length(min = 1))]
    auth_id: String,
}

/// The parameters of the legacy registration endpoint.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct RegisterByKey {
    /// The ID, name or email address of the user to register the node for.
    #[schemars(length(min = 1))]
    user: String,
    /// The node's login URL, or the ID at its end.
    #[schemars(with = "formats::AuthId", length(min = 1))]
    key: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct Decide {
    /// The node's login URL, or the ID at its end.
    #[schemars(with = "formats::AuthId", length(min = 1))]
    auth_id: String,
}

/// The node that a login registered.
#[derive(JsonSchema, Serialize)]
struct Registered {
    node: NodeJson,
    /// What happened to a machine that was already registered. Omitted if it only logged in again.
    #[serde(skip_serializing_if = "Option::is_none")]
    effect: Option<String>,
}

async fn auth_register(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Body(body): Body<Register>,
) -> Result<Json<Registered>, OperationError> {
    let user_id = if body.user_id.is_empty() { None } else { Some(id("invalid user id", &body.user_id)?) };
    let node: Option<NodeId> = if body.node_id.is_empty() { None } else { Some(id("invalid node id", &body.node_id)?) };
    if !body.user.is_empty() || user_id.is_some() || principal.member().is_some() {
        if node.is_some() {
            return Err(OperationError::conflict("only an admin can choose a node, and not together with a user"));
        }
        return register(&options, &principal, ctx, &body.user, user_id, &body.auth_id).await;
    }
    let node = logins::renew(&options, &principal, ctx, login_id(&body.auth_id)?, node).await?;
    registered(&options, node, None)
}

/// Handles the legacy endpoint, which takes query parameters. The registration page shows this form.
async fn node_register(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Query(login): Query<RegisterByKey>,
) -> Result<Json<Registered>, OperationError> {
    register(&options, &principal, ctx, &login.user, None, &login.key).await
}

async fn register(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    user: &str,
    user_id: Option<UserId>,
    auth_id: &str,
) -> Result<Json<Registered>, OperationError> {
    let (node, effect) = logins::register(options, principal, ctx, user, user_id, login_id(auth_id)?).await?;
    registered(options, node, effect)
}

fn login_id(text: &str) -> Result<AuthId, OperationError> {
    AuthId::from_pasted(text).map_err(|error| OperationError::bad_request("registering node").because(error))
}

fn registered(options: &Options, id: NodeId, effect: Option<String>) -> Result<Json<Registered>, OperationError> {
    let Json(NodeAnswer { node }) = NodeAnswer::of(&options.cluster.view(), id)?;
    Ok(Json(Registered { node, effect }))
}

async fn decide(
    options: &Options,
    ctx: WriteContext,
    auth_id: &str,
    approve: bool,
) -> Result<Json<types::Empty>, OperationError> {
    let auth_id =
        AuthId::from_pasted(auth_id).map_err(|error| OperationError::bad_request("invalid auth_id").because(error))?;
    logins::decide(options, ctx, auth_id, approve).await?;
    Ok(Json(types::Empty {}))
}

async fn approve(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<Decide>,
) -> Result<Json<types::Empty>, OperationError> {
    decide(&options, ctx, &body.auth_id, true).await
}

async fn reject(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<Decide>,
) -> Result<Json<types::Empty>, OperationError> {
    decide(&options, ctx, &body.auth_id, false).await
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct DebugCreate {
    /// The ID, name or email address of a user.
    #[schemars(length(min = 1))]
    user: String,
    /// The ID to assign to the login.
    #[schemars(with = "formats::AuthId", length(min = 1))]
    key: String,
    /// The node's name.
    name: String,
    /// The routes that the node advertises.
    #[schemars(with = "Vec<formats::Prefix>")]
    routes: Vec<String>,
}

/// Creates a fake pending login with throwaway keys, for testing. The response previews the node that `auth register`
/// would create.
async fn debug_create(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<DebugCreate>,
) -> Result<Json<NodeAnswer>, OperationError> {
    const ACTION: &str = "creating debug node";
    let view = options.cluster.linearizable().await?;
    let user = view.find_user(&body.user).map_err(|error| OperationError::user_lookup("looking up user", error))?;
    let announced =
        routes::parse(&body.routes).map_err(|error| OperationError::bad_request("parsing routes").because(error))?;
    let id = AuthId::from_pasted(&body.key).map_err(|error| OperationError::bad_request(ACTION).because(error))?;
    let login = logins::start_fake(&options, ctx, id, body.name, announced).await?;
    let node = types::Node {
        available_routes: login.hostinfo.routable_ips.iter().map(ToString::to_string).collect(),
        created_at: types::ZERO_TIME.into(),
        disco_key: quorumscale_tailcfg::DiscoKey([0; 32]).to_string(),
        id: "0".into(),
        machine_key: login.machine_key.to_string(),
        name: login.hostinfo.hostname.clone(),
        node_key: login.node_key.to_string(),
        register_method: "REGISTER_METHOD_UNSPECIFIED".into(),
        user: Some(render::user(user)),
        ..types::Node::default()
    };
    Ok(Json(NodeAnswer { node: node.into() }))
}
