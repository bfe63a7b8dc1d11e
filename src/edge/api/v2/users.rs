//! Users in Tailscale's format.

use super::timestamp;
use crate::Options;
use crate::rest::body::{Body, OptionalBody};
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::request::{ReadState, invalid_param};
use crate::route::operation;
use crate::types::{Empty, ZERO_TIME};
use axum::extract::{Path, State};
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats::read_id;
use quorumscale_admin::users;
use quorumscale_cluster::WriteContext;
use quorumscale_state::people::person;
use quorumscale_state::{RoleError, State as View, Time, User, UserId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// Returns the operations on users.
pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/tailnet/{tailnet}/users", "listUsers", "Lists users", list),
        Operation::get("/users/{id}", "getUser", "Shows a user", show),
        Operation::post("/users/{id}/role", "updateUserRole", "Sets the role of a local user", set_role)
            .audits(&["user.access", "user.disable"])
            .description("Users from an identity provider get their role from `oidc.roles`."),
        operation!(V2::approveUser, post, "/users/{id}/approve", "Approves a user", approve)
            .audits(&["user.enable"])
            .description("Admits a new user under `users.approval`. It does not lift a suspension."),
        Operation::post("/users/{id}/suspend", "suspendUser", "Suspends a user", suspend)
            .audits(&["user.disable"])
            .description("The user's untagged devices, auth keys and console sessions lose access."),
        Operation::post("/users/{id}/restore", "restoreUser", "Restores a suspended user", restore)
            .audits(&["user.enable"]),
        Operation::post("/users/{id}/delete", "deleteUser", "Deletes a user", destroy)
            .audits(&["user.delete"])
            .description("Also deletes the user's untagged devices and auth keys."),
    ]
}

/// The type of every user, because users cannot be shared between tailnets.
const MEMBER: &str = "member";

/// The values of the filters, including Tailscale's types and roles that no user has here.
const TYPES: [&str; 4] = ["", "all", MEMBER, "shared"];
const ROLES: [&str; 9] =
    ["", "all", "admin", "network-admin", "auditor", "member", "owner", "it-admin", "billing-admin"];

/// How long a user's devices must be offline before the user is idle, as in Tailscale.
const IDLE_AFTER: Duration = Duration::from_secs(28 * 24 * 60 * 60);

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct Account {
    id: String,
    display_name: String,
    login_name: String,
    profile_pic_url: String,
    tailnet_id: String,
    created: String,
    r#type: &'static str,
    role: &'static str,
    /// `active`, `idle`, `suspended` or `needs-approval`.
    status: &'static str,
    device_count: usize,
    last_seen: String,
    currently_connected: bool,
}

impl Account {
    fn of(view: &View, user: &User, now: Time) -> Self {
        let nodes: Vec<_> = view.nodes_of_user(user.id).collect();
        let last_seen = nodes.iter().filter_map(|node| view.last_seen(node)).max();
        let display_name = if user.display_name.is_empty() { &user.name } else { &user.display_name };
        let currently_connected = nodes.iter().any(|node| view.is_shown_online(node));
        let is_idle = !currently_connected && now.since(last_seen.unwrap_or(user.created)) > IDLE_AFTER;
        let status = match (user.is_disabled(), is_idle) {
            (true, _) if person(view, user.id).needs_approval => "needs-approval",
            (true, _) => "suspended",
            (false, true) => "idle",
            (false, false) => "active",
        };
        Self {
            id: user.id.to_string(),
            display_name: display_name.clone(),
            login_name: if user.email.is_empty() { &user.name } else { &user.email }.clone(),
            profile_pic_url: user.profile_pic_url.clone(),
            tailnet_id: view.tailnet_id().to_string(),
            created: timestamp(user.created),
            r#type: MEMBER,
            role: user.access.role.name(),
            status,
            device_count: nodes.len(),
            last_seen: last_seen.map_or_else(|| ZERO_TIME.into(), timestamp),
            currently_connected,
        }
    }
}

#[derive(JsonSchema, Serialize)]
struct Accounts {
    users: Vec<Account>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Filter {
    /// Filters by type. Every user is a `member`.
    #[schemars(extend("enum" = TYPES))]
    r#type: String,
    /// Filters by role.
    #[schemars(extend("enum" = ROLES))]
    role: String,
}

async fn list(
    State(options): State<Arc<Options>>,
    Query(filter): Query<Filter>,
    ReadState(view): ReadState,
) -> Result<Json<Accounts>, OperationError> {
    for (name, wanted, known) in [("type", &filter.r#type, &TYPES[..]), ("role", &filter.role, &ROLES[..])] {
        if !known.contains(&wanted.as_str()) {
            return Err(invalid_param(name, &format!("one of {}", known[1..].join(", ")), wanted));
        }
    }
    let matches = |wanted: &str, actual: &str| ["", "all", actual].contains(&wanted);
    let users = view.users().map(|user| Account::of(&view, user, options.cluster.now()));
    let users = users.filter(|user| matches(&filter.r#type, user.r#type) && matches(&filter.role, user.role));
    Ok(Json(Accounts { users: users.collect() }))
}

async fn show(
    State(options): State<Arc<Options>>,
    Path(id): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<Account>, OperationError> {
    Ok(Json(Account::of(&view, user(&view, &id)?, options.cluster.now())))
}

#[derive(Deserialize, JsonSchema)]
struct NewRole {
    /// The new role.
    #[schemars(extend("enum" = ["admin", "network-admin", "auditor", "member"]))]
    role: String,
}

async fn set_role(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
    Body(body): Body<NewRole>,
) -> Result<Json<Empty>, OperationError> {
    let view = options.cluster.linearizable().await?;
    let user = user(&view, &id)?;
    let role = body.role.parse().map_err(|error: RoleError| OperationError::bad_request(error.to_string()))?;
    users::set_role(&options, ctx, user, role).await?;
    Ok(Json(Empty {}))
}

async fn approve(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
    _: OptionalBody<Empty>,
) -> Result<Json<Empty>, OperationError> {
    let view = options.cluster.linearizable().await?;
    users::approve(&options, ctx, &view, user(&view, &id)?.id).await?;
    Ok(Json(Empty {}))
}

async fn suspend(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(id): Path<String>,
    _: OptionalBody<Empty>,
) -> Result<Json<Empty>, OperationError> {
    users::disable(&options, &principal, ctx, ("suspend", "suspending user"), user_id(&id)?).await?;
    Ok(Json(Empty {}))
}

async fn restore(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
    _: OptionalBody<Empty>,
) -> Result<Json<Empty>, OperationError> {
    users::enable(&options, ctx, "restoring user", user_id(&id)?).await?;
    Ok(Json(Empty {}))
}

async fn destroy(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(id): Path<String>,
    _: OptionalBody<Empty>,
) -> Result<Json<Empty>, OperationError> {
    users::delete(&options, &principal, ctx, user_id(&id)?, true).await?;
    Ok(Json(Empty {}))
}

fn user<'v>(view: &'v View, id: &str) -> Result<&'v Arc<User>, OperationError> {
    view.user(user_id(id)?).ok_or_else(not_found)
}

fn user_id(text: &str) -> Result<UserId, OperationError> {
    read_id(text).map_err(|_| not_found())
}

fn not_found() -> OperationError {
    OperationError::not_found("user not found")
}
