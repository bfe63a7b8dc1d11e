//! Lists the logins and SSH sessions that are awaiting approval, and reports the decision about one.

use super::NodeJson;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::render;
use crate::rest::request::{self, ReadState};
use crate::route::operation;
use crate::{Options, types};
use axum::extract::State;
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_operations::login::{Intent, Plan};
use quorumscale_state::joining::superseded;
use quorumscale_state::{
    AuthId, LoginDecision, Node, NodeId, Owner, PendingLogin, SshCheck, SshVerdict, State as View, Time, UserId,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Returns the operations. An auth ID is enough to open a login page, so viewing one requires permission to
/// register nodes.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listPendingAuth, get, "/auth", "Lists pending logins and SSH sessions", list)
            .description("Members see only the login that `authId` identifies.")
            .needs(Permission::RegisterNodes),
        Operation::get("/auth/status", "getAuthStatus", "Shows the decision about a login or SSH session", status)
            .description("The decision is available until the login or session would have expired.")
            .needs(Permission::RegisterNodes),
        operation!(V1::getLoginServer, get, "/auth/server", "Shows the URL with which clients log in", login_server)
            .needs(Permission::OwnSession),
    ]
}

#[derive(JsonSchema, Serialize)]
struct LoginServer {
    /// The value for `tailscale up --login-server`. Each tailnet has its own.
    url: String,
}

async fn login_server(State(options): State<Arc<Options>>) -> Result<Json<LoginServer>, OperationError> {
    Ok(Json(LoginServer { url: options.cluster.view().login_server(&options.server_url.get()) }))
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct Filter {
    /// Returns only the entry with this ID, which is the last path segment of its login URL.
    #[schemars(with = "formats::AuthId")]
    auth_id: Option<String>,
}

async fn list(
    principal: Principal,
    Query(Filter { auth_id }): Query<Filter>,
    ReadState(view): ReadState,
) -> Result<Json<types::PendingAuthList>, OperationError> {
    let wanted = auth_id.map(|text| AuthId::from_pasted(&text)).transpose();
    let wanted = wanted.map_err(|error| OperationError::bad_request("invalid auth id").because(error))?;
    // A new node has no owner yet, so a member can see it only by presenting the ID from its login URL.
    let sees_all = principal.member().is_none();
    let is_wanted = |id: &AuthId| wanted.as_ref().map_or(sees_all, |wanted| wanted == id);
    let now = Time::cluster_now().max(view.clock());
    let logins = view.pending_logins(now).filter(|login| is_wanted(&login.id)).map(|login| render_login(login));
    // Members approve an SSH session by reauthenticating with the identity provider at the URL that it prints.
    let checks = view.pending_ssh_checks(now).filter(|check| sees_all && is_wanted(&check.id));
    let mut pending: Vec<types::PendingAuth> = logins.chain(checks.map(|check| render_check(&view, check))).collect();
    pending.sort_by(|a, b| (&a.created_at, &a.auth_id).cmp(&(&b.created_at, &b.auth_id)));
    Ok(Json(types::PendingAuthList { pending }))
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct Selector {
    /// The login URL, or the ID at its end.
    #[schemars(with = "formats::AuthId", length(min = 1))]
    auth_id: String,
    /// The user for whom `effect` is described. Ignored for members, who approve logins as themselves.
    #[schemars(with = "formats::IdOrEmpty")]
    user_id: String,
}

/// A login or an SSH session, and the decision about it.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AuthStatus {
    auth: types::PendingAuth,
    /// What approving a pending login for the user does to a machine that is already registered. Omitted if it only
    /// logs in again.
    #[serde(skip_serializing_if = "Option::is_none")]
    effect: Option<String>,
    /// For a pending login, the node that its machine already has, if the caller may view it.
    #[serde(skip_serializing_if = "Option::is_none")]
    existing_node: Option<NodeJson>,
    /// The node that the login registered, if it still exists and the caller may view it.
    node: Option<NodeJson>,
    status: AuthDecision,
    /// Whether the login was rejected because its machine has joined or started another. Omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    superseded: bool,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "lowercase")]
enum AuthDecision {
    Pending,
    Approved,
    Rejected,
}

async fn status(
    State(options): State<Arc<Options>>,
    principal: Principal,
    Query(Selector { auth_id, user_id }): Query<Selector>,
    ReadState(view): ReadState,
) -> Result<Json<AuthStatus>, OperationError> {
    let id =
        AuthId::from_pasted(&auth_id).map_err(|error| OperationError::bad_request("invalid auth id").because(error))?;
    let Json(mut status) = status_of(&options, &view, &id, principal.member())?;
    if principal.member().is_none() && !user_id.is_empty() {
        status.effect = effect(&options, &view, &id, request::id("invalid user id", &user_id)?, Intent::Assign);
    }
    Ok(Json(status))
}

fn effect(options: &Options, view: &View, id: &AuthId, user: UserId, intent: Intent) -> Option<String> {
    let login = view.login(id).filter(|login| login.verdict == LoginDecision::Waiting)?;
    Plan::new(&options.policies.in_force(view), view, login, user, intent).ok()?.effect(view)
}

/// A member sees no SSH checks, and only their own nodes.
pub fn status_of(
    options: &Options,
    view: &View,
    id: &AuthId,
    member: Option<UserId>,
) -> Result<Json<AuthStatus>, OperationError> {
    let now = Time::cluster_now().max(view.clock());
    if let Some(check) = view.ssh_check(id).filter(|check| member.is_none() && now < check.deadline) {
        let status = match check.verdict {
            SshVerdict::Waiting => AuthDecision::Pending,
            SshVerdict::Approved => AuthDecision::Approved,
            SshVerdict::Rejected => AuthDecision::Rejected,
        };
        return Ok(Json(AuthStatus {
            auth: render_check(view, check),
            effect: None,
            existing_node: None,
            node: None,
            status,
            superseded: false,
        }));
    }
    let missing =
        || OperationError::not_found(format!("login {id} has expired or does not exist: log in again on the node"));
    let login = view.login(id).cloned().or_else(|| options.cluster.unassigned_login(id));
    let login = &login.filter(|login| now < login.deadline).ok_or_else(missing)?;
    let (status, node) = match login.verdict {
        LoginDecision::Waiting => (AuthDecision::Pending, None),
        LoginDecision::Registered(node) => (AuthDecision::Approved, view.node(node)),
        LoginDecision::Approved => (AuthDecision::Approved, None),
        LoginDecision::Rejected => (AuthDecision::Rejected, None),
    };
    let visible = |node: &Node| {
        member.is_none_or(|member| node.owner == Owner::User(member)).then(|| render::node(view, node).into())
    };
    let existing_node =
        node_of_login(view, login).filter(|_| login.verdict == LoginDecision::Waiting).and_then(visible);
    let (node, superseded) = (node.and_then(|node| visible(node)), superseded::contains(view, id));
    let effect = member.and_then(|member| effect(options, view, id, member, Intent::Confirm));
    Ok(Json(AuthStatus { auth: render_login(login), effect, existing_node, node, status, superseded }))
}

/// Returns the node that a login most likely renews. A machine can have one node for each user.
pub fn node_of_login<'a>(view: &'a View, login: &PendingLogin) -> Option<&'a Node> {
    let nodes = view.nodes_of_machine(&login.machine_key);
    nodes.max_by_key(|node| (node.is_expired(login.created), node.last_seen)).map(|node| &**node)
}

/// Converts a login.
pub fn render_login(login: &PendingLogin) -> types::PendingAuth {
    types::PendingAuth {
        auth_id: login.id.to_string(),
        kind: "login".into(),
        name: login.hostinfo.hostname.clone(),
        os: login.hostinfo.os.clone(),
        client_version: login.hostinfo.ipn_version.clone(),
        address: login.source.to_string(),
        tags: login.hostinfo.request_tags.clone(),
        created_at: login.created.to_string(),
        expiration: login.deadline.to_string(),
        ..types::PendingAuth::default()
    }
}

/// Converts an SSH check.
pub fn render_check(view: &View, check: &SshCheck) -> types::PendingAuth {
    types::PendingAuth {
        auth_id: check.id.to_string(),
        kind: "ssh".into(),
        name: node_name(view, check.source),
        destination: node_name(view, check.destination),
        local_user: check.local_user.clone(),
        created_at: check.created.to_string(),
        expiration: check.deadline.to_string(),
        ..types::PendingAuth::default()
    }
}

fn node_name(view: &View, id: NodeId) -> String {
    view.node(id).map_or_else(|| format!("node {id}"), |node| node.given_name.clone())
}
