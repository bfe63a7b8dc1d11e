//! The roles and groups of users.

use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::{self, ReadState};
use crate::route::operation;
use crate::{Options, types};
use axum::extract::{Path, State};
use quorumscale_admin::auth::Permission;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::users;
use quorumscale_cluster::WriteContext;
use quorumscale_state::people::directory;
use quorumscale_state::{Refused, RoleError, User};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// Returns the operations on roles.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listUserRoles, get, "/roles", "Lists the roles and groups of all users", list),
        operation!(V1::setUserRole, put, "/roles/{id}", "Sets the role of a local user", set)
            .audits(&["user.access", "user.disable", "user.role"])
            .description("Users from an identity provider get their role from `oidc.roles`.")
            .needs(Permission::ManageUsers),
    ]
}

async fn list(ReadState(view): ReadState) -> Json<types::UserRoles> {
    Json(types::UserRoles { users: view.users().map(|user| render(&view, user)).collect() })
}

pub(super) fn render(view: &quorumscale_state::State, user: &User) -> types::UserRole {
    types::UserRole {
        confirmation_deadline: view.confirmation_deadline(user.id).map(|deadline| deadline.to_string()),
        disabled: user.is_disabled(),
        disabled_by_admin: user.suspended
            && directory::user(view, user.id).is_none_or(|it| !it.content.was_disabled_here),
        groups: user.access.groups.iter().cloned().collect(),
        guest: quorumscale_state::people::is_guest(view, user.id),
        id: user.id.to_string(),
        lapse: view.lapse(user.id).map(|lapse| lapse.to_string()),
        login_deadline: view.login_deadline(user.id).map(|deadline| deadline.to_string()),
        name: user.name.clone(),
        refreshed_at: view.refresh_token(user.id).map(|token| token.refreshed.to_string()),
        role: user.access.role.name().into(),
        has_editable_role: user.provider_id.is_empty()
            || quorumscale_state::people::person(view, user.id).roles.is_some(),
    }
}

#[derive(Deserialize, JsonSchema)]
struct NewRole {
    /// admin, network-admin, auditor or member.
    role: String,
}

const ACTION: &str = "setting the role";

async fn set(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
    Body(body): Body<NewRole>,
) -> Result<Json<types::Empty>, OperationError> {
    let view = options.cluster.linearizable().await?;
    let user = view
        .user(request::id("invalid user id", &id)?)
        .ok_or_else(|| OperationError::refused(ACTION, &Refused::UserNotFound))?;
    let role = body.role.parse().map_err(|error: RoleError| OperationError::conflict(error.to_string()))?;
    users::set_role(&options, ctx, user, role).await?;
    Ok(Json(types::Empty {}))
}
