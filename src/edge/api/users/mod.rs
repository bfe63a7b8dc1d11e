//! Users.

pub mod roles;
mod search;

use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::render;
use crate::rest::request::{ReadState, id};
use crate::route::operation;
use crate::{Options, types};
use axum::extract::{Path, State};
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_admin::users::{self, NewUser};
use quorumscale_cluster::WriteContext;
use quorumscale_state::lookup::UserReference;
use quorumscale_state::{User, UserId};
use quorumscale_util::typed;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Returns the operations on users.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listUsers, get, "/user", "Lists users", list)
            .description("Only one filter applies, in this order of precedence: `user`, `name`, `email`, `id`."),
        operation!(V1::searchUsers, get, "/user/search", "Searches users", search::search)
            .description("Returns one page of users, sorted by name, with their roles and numbers of nodes.")
            .needs(Permission::ReadTailnet),
        operation!(V1::createUser, post, "/user", "Creates a user", create).audits(&["user.create"]),
        operation!(V1::renameUser, post, "/user/{oldId}/rename/{newName}", "Renames a user", rename)
            .audits(&["user.rename"]),
        operation!(V1::disableUser, post, "/user/{id}/disable", "Disables a user", disable)
            .audits(&["user.disable"])
            .description(
                "The user's untagged nodes, auth keys and console sessions lose access, as do the API keys that they \
             own or created.",
            )
            .needs(Permission::ManageUsers),
        operation!(V1::enableUser, post, "/user/{id}/enable", "Enables a user", enable)
            .audits(&["user.enable"])
            .description("Also enables a user who was disabled by the identity provider.")
            .needs(Permission::ManageUsers),
        operation!(V1::deleteUser, delete, "/user/{id}", "Deletes a user", destroy)
            .audits(&["user.delete"])
            .description("The user must have no nodes, unless `withNodes` is true. Their keys are also deleted.")
            .needs(Permission::ManageUsers),
    ]
}

#[derive(JsonSchema, Serialize)]
struct UserAnswer {
    user: types::User,
    /// Not empty if the policy's rules for the user's new name belong to another user.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

impl UserAnswer {
    fn of(user: User) -> Json<Self> {
        Json(Self { user: render::user(&user), warnings: Vec::new() })
    }

    fn named(options: &Options, user: User) -> Json<Self> {
        let warnings = quorumscale_admin::policy::namesakes::of_user(&options.cluster.view(), user.id);
        Json(Self { user: render::user(&user), warnings })
    }
}

#[derive(JsonSchema, Serialize)]
struct UsersAnswer {
    users: Vec<types::User>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct CreateUser {
    /// The name that identifies the user in commands and policies.
    #[schemars(with = "formats::UserName", length(min = 1))]
    name: String,
    /// The user's display name.
    display_name: String,
    /// The user's email address.
    email: String,
    /// The URL of the user's profile picture.
    picture_url: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Filter {
    /// Filters by ID.
    #[schemars(with = "formats::IdOrEmpty")]
    id: String,
    /// Filters by anything that refers to a user: an ID, a name or an email address.
    user: String,
    /// Filters by name.
    name: String,
    /// Filters by email address.
    email: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct DeleteOptions {
    /// Also deletes the user's personal nodes.
    with_nodes: bool,
}

async fn create(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<CreateUser>,
) -> Result<Json<UserAnswer>, OperationError> {
    let CreateUser { name, display_name, email, picture_url: profile_pic_url } = body;
    users::create(&options, ctx, NewUser { name, display_name, email, profile_pic_url })
        .await
        .map(|user| UserAnswer::named(&options, user))
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct RenameOptions {
    /// Also replaces the name in the policy, in the same change.
    update_policy: bool,
}

async fn rename(
    State(options): State<Arc<Options>>,
    principal: Principal,
    Query(query): Query<RenameOptions>,
    ctx: WriteContext,
    Path((user, name)): Path<(String, String)>,
) -> Result<Json<UserAnswer>, OperationError> {
    let user: UserId = id("invalid user id", &user)?;
    let renamed = match query.update_policy {
        true => users::rename_with_policy(&options, &principal, ctx, user, name).await,
        false => users::rename(&options, ctx, user, name).await,
    };
    renamed.map(|user| UserAnswer::named(&options, user))
}

async fn disable(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(user): Path<String>,
) -> Result<Json<UserAnswer>, OperationError> {
    let user: UserId = id("invalid user id", &user)?;
    users::disable(&options, &principal, ctx, ("disable", "disabling user"), user).await.map(UserAnswer::of)
}

async fn enable(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(user): Path<String>,
) -> Result<Json<UserAnswer>, OperationError> {
    let user: UserId = id("invalid user id", &user)?;
    users::enable(&options, ctx, "enabling user", user).await.map(UserAnswer::of)
}

async fn destroy(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(user): Path<String>,
    Query(query): Query<DeleteOptions>,
) -> Result<Json<types::Empty>, OperationError> {
    users::delete(&options, &principal, ctx, id("invalid user id", &user)?, query.with_nodes).await?;
    Ok(Json(types::Empty {}))
}

/// Lists users. As in Headscale, only one filter applies, in this order of precedence: user, name, email, ID.
async fn list(
    principal: Principal,
    Query(filter): Query<Filter>,
    ReadState(view): ReadState,
) -> Result<Json<UsersAnswer>, OperationError> {
    let (name, email) = (typed::clean(&filter.name), typed::clean(&filter.email));
    let reference = UserReference::parse(&filter.user);
    let by_id = match filter.id.as_str() {
        "" => None,
        text => Some(id::<UserId>("invalid id", text)?).filter(|id| id.0 != 0),
    };
    let wanted = |user: &User| match (filter.name.as_str(), filter.email.as_str(), by_id) {
        _ if !filter.user.is_empty() => reference.matches(user),
        ("", "", None) => true,
        ("", "", Some(id)) => user.id == id,
        ("", ..) => !email.is_empty() && typed::clean(&user.email).eq_ignore_ascii_case(&email),
        _ => typed::visible(&user.name) == name,
    };
    let is_shown = |user: &User| principal.member().is_none_or(|member| user.id == member);
    let users = view.users().filter(|user| is_shown(user) && wanted(user)).map(|user| render::user(user)).collect();
    Ok(Json(UsersAnswer { users }))
}
