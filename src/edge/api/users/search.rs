//! Searches users one page at a time.

use super::roles;
use crate::nodes::listing::sort;
use crate::rest::json::Json;
use crate::rest::query::{MAX_SEARCH, Query, page_size, search_text};
use crate::rest::render;
use crate::rest::request::{ReadState, id, invalid_param};
use crate::types;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_policy::PolicyView;
use quorumscale_state::{Role, State, User, UserId, people};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct UserQuery {
    /// Filters by a case-insensitive substring of the name, display name, email address or a group.
    #[schemars(length(max = MAX_SEARCH))]
    q: String,
    /// Filters by ID.
    #[schemars(with = "formats::IdOrEmpty")]
    id: String,
    /// Filters by role: admin, network-admin, auditor or member.
    #[schemars(regex(pattern = "^(admin|network-admin|auditor|member)?$"))]
    role: String,
    /// Filters by status: active or disabled.
    #[schemars(regex(pattern = "^(active|disabled)?$"))]
    status: String,
    /// Sorts by name (the default, which also breaks ties), role, status, nodes or created.
    #[schemars(regex(pattern = "^(name|role|status|nodes|created)?$"))]
    sort: String,
    /// Sorts in descending order.
    descending: bool,
    /// The number of users to skip.
    #[schemars(with = "formats::IdOrEmpty")]
    offset: String,
    /// The maximum number of users, from 1 to 1000. The default is 100.
    #[schemars(with = "formats::Limit")]
    limit: String,
}

#[derive(JsonSchema, Serialize)]
pub(super) struct UserPage {
    /// The number of matching users on all pages.
    total: usize,
    users: Vec<UserSummary>,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct UserSummary {
    user: types::User,
    access: types::UserRole,
    /// The number of nodes that the user owns. Tagged nodes have no user.
    nodes: usize,
    /// All of the user's groups, including those in the policy.
    groups: Vec<String>,
    /// Whether the user has a built-in account.
    has_account: bool,
    /// Whether the user has an open invitation.
    is_invited: bool,
    needs_approval: bool,
    /// When the user will be disabled.
    ends_at: Option<String>,
    status: UserStatus,
}

/// The status of a user. One who is `not-signed-up` has no account, provider login, open invitation or node.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "kebab-case")]
enum UserStatus {
    NeedsApproval,
    Disabled,
    MustLogIn,
    Invited,
    NotSignedUp,
    Active,
}

pub(super) async fn search(
    options: axum::extract::State<std::sync::Arc<crate::Options>>,
    ReadState(view): ReadState,
    Query(query): Query<UserQuery>,
) -> Result<Json<UserPage>, OperationError> {
    let filter = Filter::of(&query)?;
    let limit = page_size(&query.limit)?;
    let offset: usize = if query.offset.is_empty() { 0 } else { id("invalid offset", &query.offset)? };
    let policy = options.policies.in_force(&view);
    let mut matches: Vec<_> = view.users().filter(|user| filter.matches(&policy, user)).collect();
    matches.sort_by_cached_key(|user| user.name.to_lowercase());
    let (users, descending) = (&mut matches[..], query.descending);
    match query.sort.as_str() {
        "" | "name" if descending => users.reverse(),
        "" | "name" => {}
        "role" => sort(users, descending, |user| user.access.role.name()),
        "status" => sort(users, descending, |user| (people::person(&view, user.id).needs_approval, user.is_disabled())),
        "nodes" => sort(users, descending, |user| view.nodes_of_user(user.id).count()),
        "created" => sort(users, descending, |user| (user.created, user.id)),
        other => return Err(invalid_param("sort", "name, role, status, nodes or created", other)),
    }
    let users = matches.iter().skip(offset).take(limit).map(|user| summarize(&view, &policy, user)).collect();
    Ok(Json(UserPage { total: matches.len(), users }))
}

fn summarize(view: &State, policy: &PolicyView, user: &User) -> UserSummary {
    let person = people::person(view, user.id);
    let (access, nodes) = (roles::render(view, user), view.nodes_of_user(user.id).count());
    let has_account = people::accounts::get(view, user.id).is_some();
    let is_invited = people::invites::valid(view, view.clock()).any(|invite| invite.user == user.id);
    let status = if person.needs_approval {
        UserStatus::NeedsApproval
    } else if user.is_disabled() {
        UserStatus::Disabled
    } else if access.login_deadline.is_some() {
        UserStatus::MustLogIn
    } else if is_invited {
        UserStatus::Invited
    } else if has_account || nodes > 0 || !user.provider_id.is_empty() {
        UserStatus::Active
    } else {
        UserStatus::NotSignedUp
    };
    UserSummary {
        groups: policy.groups_of(user).cloned().collect(),
        has_account,
        is_invited,
        needs_approval: person.needs_approval,
        ends_at: person.end.map(|end| end.to_string()),
        user: render::user(user),
        access,
        nodes,
        status,
    }
}

struct Filter {
    text: String,
    id: Option<UserId>,
    role: Option<Role>,
    is_disabled: Option<bool>,
}

impl Filter {
    fn of(query: &UserQuery) -> Result<Self, OperationError> {
        let role = Role::ALL.into_iter().find(|role| role.name() == query.role);
        if role.is_none() && !query.role.is_empty() {
            return Err(invalid_param("role", "admin, network-admin, auditor or member", &query.role));
        }
        let is_disabled = match query.status.as_str() {
            "" => None,
            "active" => Some(false),
            "disabled" => Some(true),
            other => return Err(invalid_param("status", "active or disabled", other)),
        };
        let id = if query.id.is_empty() { None } else { Some(id("invalid user id", &query.id)?) };
        Ok(Self { text: search_text(&query.q)?, id, role, is_disabled })
    }

    fn matches(&self, policy: &PolicyView, user: &User) -> bool {
        let mut texts = [&user.name, &user.display_name, &user.email].into_iter().chain(policy.groups_of(user));
        self.id.is_none_or(|id| user.id == id)
            && self.role.is_none_or(|role| user.access.role == role)
            && self.is_disabled.is_none_or(|is_disabled| user.is_disabled() == is_disabled)
            && texts.any(|text| text.to_lowercase().contains(&self.text))
    }
}
