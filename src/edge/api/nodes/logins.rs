//! Registers, approves and rejects pending logins.

use super::NodeAnswer;
use super::routes;
use crate::auth::{Permission, Principal, members};
use crate::rest::body::Body;
use crate::rest::formats;
use crate::rest::operation::Operation;
use crate::rest::problem::{ApiError, unexpected};
use crate::rest::query::Query;
use crate::rest::render;
use crate::rest::request::{RequestAuthor, WriteContext, id};
use crate::{Options, types};
use axum::Json;
use axum::extract::State;
use quorumscale_cluster::WriteError;
use quorumscale_operations::login::{owner_of_login, permit_takeover};
use quorumscale_state::{
    AuthId, Command, Done, LoginDecision, PendingLogin, Refused, RegisterMethod, State as View, Time, UserId,
};
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use schemars::JsonSchema;
use serde::Deserialize;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

/// The lifetime of a login created by `debug/node`. Real logins have the same lifetime.
const DEBUG_LOGIN_LIFETIME: Duration = Duration::from_secs(15 * 60);

/// Returns the operations on pending logins.
pub fn operations() -> Vec<Operation> {
    vec![
        Operation::post("/auth/register", "authRegister", "Registers a node that has a pending login", auth_register)
            .description(
                "The node belongs to the user, unless it requested tags. In that case, the user must own all of \
                 those tags.",
            )
            .needs(Permission::RegisterNodes),
        Operation::post("/auth/approve", "authApprove", "Approves a pending login or SSH session", approve),
        Operation::post("/auth/reject", "authReject", "Rejects a pending login or SSH session", reject),
        Operation::post(
            "/node/register",
            "registerNode",
            "Registers a node (legacy form of authRegister)",
            node_register,
        ),
        Operation::post("/debug/node", "debugCreateNode", "Creates a fake pending login", debug_create)
            .description("For testing only. No client has the node's private keys, so it can never connect."),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct Register {
    /// The name of the user to register the node for.
    #[schemars(length(min = 1))]
    user: String,
    /// The user's ID, which selects one of several users with that name.
    #[schemars(with = "formats::IdOrEmpty")]
    user_id: String,
    /// The last path segment of the node's login URL.
    #[schemars(with = "formats::AuthId", length(min = 1))]
    auth_id: String,
}

/// The parameters of the legacy registration endpoint.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct RegisterByKey {
    /// The name of the user to register the node for.
    #[schemars(length(min = 1))]
    user: String,
    /// The last path segment of the node's login URL.
    #[schemars(with = "formats::AuthId", length(min = 1))]
    key: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct Decide {
    /// The last path segment of the node's login URL.
    #[schemars(with = "formats::AuthId", length(min = 1))]
    auth_id: String,
}

async fn auth_register(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Body(body): Body<Register>,
) -> Result<Json<NodeAnswer>, ApiError> {
    let user_id = if body.user_id.is_empty() { None } else { Some(id("invalid user id", &body.user_id)?) };
    register(&options, &principal, ctx, &body.user, user_id, &body.auth_id).await
}

/// Handles the legacy endpoint, which takes query parameters. The registration page shows this form.
async fn node_register(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Query(login): Query<RegisterByKey>,
) -> Result<Json<NodeAnswer>, ApiError> {
    register(&options, &principal, ctx, &login.user, None, &login.key).await
}

pub async fn register(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    user: &str,
    user_id: Option<UserId>,
    auth_id: &str,
) -> Result<Json<NodeAnswer>, ApiError> {
    const ACTION: &str = "registering node";
    let auth_id: AuthId = auth_id.parse().map_err(|error| ApiError::bad_request(ACTION).because(error))?;
    // Without a tailnet in its system policy, a client's login starts in the default tailnet.
    if options.cluster.view().tailnet().is_some() {
        let view = options.cluster.linearizable().await?;
        if options.cluster.unassigned_login(&auth_id).is_some() {
            find_user(&view, principal, user, user_id)?;
            options.cluster.adopt_login(&auth_id).await.map_err(|error| ApiError::write(ACTION, error))?;
        }
    }
    let seed = quorumscale_operations::secret::seed(&options.cluster, "registration", &ctx.0);
    let registrant = |view: &View| find_user(view, principal, user, user_id).ok();
    let permitted = permit_takeover(&options.cluster, &options.policies, &auth_id, registrant).await;
    permitted.map_err(|error| ApiError::write(ACTION, error))?;
    let decide = |view: &Arc<View>| {
        let user = find_user(view, principal, user, user_id)?;
        let login = view.login(&auth_id).ok_or_else(|| ApiError::refused(ACTION, &Refused::LoginNotFound))?;
        // Other members request tags through their identity provider's login.
        let has_account = quorumscale_state::people::accounts::get(view, user).is_some();
        if principal.member().is_some() && !has_account && !login.hostinfo.request_tags.is_empty() {
            return Err(members::tags_refused());
        }
        let policy = options.policies.in_force(view);
        let owner =
            owner_of_login(&policy, view, user, login).map_err(|refused| ApiError::refused(ACTION, &refused))?;
        let method =
            if principal.member().is_some() && !has_account { RegisterMethod::Oidc } else { RegisterMethod::Cli };
        Ok::<_, ApiError>(Command::ApproveLogin {
            auth_id: auth_id.clone(),
            user,
            v4_pools: policy.ip_pools(&owner),
            provider_expiry: None,
            owner,
            method,
            policy_version: view.policy_version(),
            seed,
        })
    };
    match options.cluster.write_optimistic(&ctx.0, decide).await? {
        Ok(Done::Node(id)) => NodeAnswer::of(&options.cluster.view(), id),
        Ok(other) => Err(unexpected(ACTION, &other)),
        Err(error) => Err(ApiError::write(ACTION, error)),
    }
}

/// Returns the user to register a node for. Users from an identity provider can share a name.
fn find_user(view: &View, principal: &Principal, name: &str, id: Option<UserId>) -> Result<UserId, ApiError> {
    if let Some(member) = principal.member() {
        members::require_self(view, member, &id.unwrap_or(member).to_string())?;
        return members::require_self(view, member, name);
    }
    let user = match id {
        Some(id) => view.user(id).filter(|user| user.name == name),
        None => view.user_by_name(name),
    };
    user.map(|user| user.id).ok_or_else(|| ApiError::refused("looking up user", &Refused::UserNotFound))
}

async fn approve(
    State(options): State<Arc<Options>>,
    author: RequestAuthor,
    ctx: WriteContext,
    Body(body): Body<Decide>,
) -> Result<Json<types::Empty>, ApiError> {
    decide(&options, author, ctx, &body.auth_id, true).await
}

async fn reject(
    State(options): State<Arc<Options>>,
    author: RequestAuthor,
    ctx: WriteContext,
    Body(body): Body<Decide>,
) -> Result<Json<types::Empty>, ApiError> {
    decide(&options, author, ctx, &body.auth_id, false).await
}

/// Approves or rejects a pending SSH session or login.
pub async fn decide(
    options: &Options,
    author: RequestAuthor,
    ctx: WriteContext,
    auth_id: &str,
    approve: bool,
) -> Result<Json<types::Empty>, ApiError> {
    let auth_id: AuthId = auth_id.parse().map_err(|error| ApiError::bad_request("invalid auth_id").because(error))?;
    let view = options.cluster.linearizable().await?;
    if !approve && options.cluster.unassigned_login(&auth_id).is_some() {
        options.cluster.adopt_login(&auth_id).await.map_err(|error| ApiError::write("rejecting login", error))?;
    }
    let command = match view.ssh_check(&auth_id) {
        Some(_) => Command::DecideSshCheck { auth_id: auth_id.clone(), approve, by: author.0 },
        None => Command::DecideLogin { auth_id: auth_id.clone(), approve },
    };
    match options.cluster.write_once(ctx.0, command).await {
        Ok(_) => Ok(Json(types::Empty {})),
        Err(WriteError::Refused(Refused::LoginNotFound | Refused::SshCheckNotFound)) => {
            Err(ApiError::not_found(format!("no pending auth session for auth_id {auth_id}")))
        }
        Err(error) => Err(ApiError::write(if approve { "approving login" } else { "rejecting login" }, error)),
    }
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct DebugCreate {
    /// The name of a user.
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
) -> Result<Json<NodeAnswer>, ApiError> {
    const ACTION: &str = "creating debug node";
    let view = options.cluster.linearizable().await?;
    let user =
        view.user_by_name(&body.user).ok_or_else(|| ApiError::refused("looking up user", &Refused::UserNotFound))?;
    let announced =
        routes::parse(&body.routes).map_err(|error| ApiError::bad_request("parsing routes").because(error))?;
    let id: AuthId = body.key.parse().map_err(|error| ApiError::bad_request(ACTION).because(error))?;
    let now = Time::cluster_now().max(view.clock());
    let login = PendingLogin {
        id,
        machine_key: MachineKey(options.cluster.derive("debug/node", format!("machine {}", body.key).as_bytes())),
        node_key: NodeKey(options.cluster.derive("debug/node", format!("node {}", body.key).as_bytes())),
        hostinfo: Hostinfo {
            json: serde_json::json!({"Hostname": body.name, "OS": "TestOS", "RoutableIPs": announced}).to_string(),
            hostname: body.name,
            os: "TestOS".into(),
            routable_ips: announced.into_iter().collect(),
            ..Hostinfo::default()
        },
        cap_ver: CapVer::MIN,
        expiry: None,
        source: IpAddr::V4(Ipv4Addr::LOCALHOST),
        created: now,
        deadline: now + DEBUG_LOGIN_LIFETIME,
        verdict: LoginDecision::Waiting,
        ephemeral: false,
        lock: Default::default(),
    };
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
    let written = options.cluster.write_once(ctx.0, Command::StartLogin(login)).await;
    written.map_err(|error| ApiError::write(ACTION, error))?;
    Ok(Json(NodeAnswer { node: node.into() }))
}
