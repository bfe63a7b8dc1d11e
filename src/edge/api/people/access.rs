//! Requests for temporary membership in a group.

use super::session::Myself;
use super::{console_url, mail, setting, write};
use crate::Options;
use crate::auth::{Permission, Principal};
use crate::rest::body::Body;
use crate::rest::operation::Operation;
use crate::rest::problem::ApiError;
use crate::rest::request::{ReadState, WriteContext, id};
use crate::types::Empty;
use axum::Json;
use axum::extract::{Path, State};
use quorumscale_config::duration;
use quorumscale_state::people::access::{self, AccessEdit, RequestStatus};
use quorumscale_state::people::{self, PeopleEdit};
use quorumscale_state::{Role, State as View, User};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

const MAX_REASON: usize = 200;
/// A user's requests cause at most one email to the admins in this time.
const EMAIL_INTERVAL: Duration = Duration::from_secs(5 * 60);

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/access", "listAccessRequests", "Lists open access requests and unapproved users", list),
        Operation::post(
            "/access/{id}/approve",
            "approveAccessRequest",
            "Approves someone else's access request",
            approve,
        )
        .errors(&[409]),
        Operation::delete("/access/{id}", "closeAccessRequest", "Rejects an access request, or ends its access", close)
            .errors(&[409]),
        Operation::get("/account/access", "listOwnAccessRequests", "Lists your access requests", list_own)
            .needs(Permission::OwnAccount),
        Operation::post("/account/access", "requestAccess", "Requests membership in a group", create)
            .needs(Permission::OwnAccount),
        Operation::delete(
            "/account/access/{id}",
            "withdrawAccessRequest",
            "Withdraws your request, or ends its access",
            withdraw,
        )
        .needs(Permission::OwnAccount)
        .errors(&[409]),
    ]
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AccessRequests {
    /// Newest first.
    pub requests: Vec<AccessRequest>,
    pub requestable_groups: Vec<String>,
    /// The entries of `access_requests.groups` that are not offered, because the policy doesn't define them.
    pub undefined_groups: Vec<String>,
    pub max_seconds: u64,
    pub unapproved_users: Vec<crate::types::User>,
    pub end_dates: Vec<UserEndDate>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UserEndDate {
    pub user: String,
    pub ends_at: String,
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AccessRequest {
    pub id: String,
    pub user: String,
    pub group: String,
    pub reason: String,
    pub duration: String,
    /// `pending`, `active`, `rejected` or `ended`.
    pub status: String,
    pub created_at: String,
    /// When the access ends, or a pending request lapses.
    pub ends_at: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
struct NewRequest {
    /// One of `access_requests.groups`.
    group: String,
    /// Shown to the approver.
    #[schemars(length(min = 1, max = MAX_REASON))]
    reason: String,
    /// How long the access lasts after its approval, such as `4h`.
    duration: String,
}

/// Returns the number of access requests and users that are waiting for an admin.
pub(crate) fn pending_count(view: &View) -> usize {
    access::requests(view).filter(|(_, request)| request.status == RequestStatus::Pending).count()
        + unapproved(view).count()
}

fn unapproved(view: &View) -> impl Iterator<Item = &User> {
    people::all(view).filter(|(_, person)| person.needs_approval).map(|(user, _)| user)
}

fn rules(options: &Options) -> (Vec<String>, Duration) {
    let longest =
        setting(options, "access_requests.max_duration").as_str().and_then(|text| duration::prometheus(text).ok());
    (
        serde_json::from_value(setting(options, "access_requests.groups")).unwrap_or_default(),
        longest.unwrap_or_default(),
    )
}

fn check(options: &Options, view: &Arc<View>, group: &str, length: Duration) -> Result<(), ApiError> {
    let (groups, longest) = rules(options);
    let problem = if !groups.iter().any(|other| other == group) {
        format!("{group:?} cannot be requested: an admin must add it to access_requests.groups")
    } else if !options.policies.in_force(view).defines_group(group) {
        format!("{group} grants nothing: an admin must define it in the policy")
    } else if length < Duration::from_secs(1) || length > longest {
        let [length, longest] = [length, longest].map(duration::display_prometheus);
        format!("access cannot last {length}: request between 1s and {longest}")
    } else {
        return Ok(());
    };
    Err(ApiError::conflict(problem))
}

fn render(options: &Options, mut requests: Vec<(&User, &access::AccessRequest)>) -> AccessRequests {
    requests.sort_by_key(|(_, request)| std::cmp::Reverse(request.id));
    let requests = requests.into_iter().map(|(user, request)| AccessRequest {
        id: request.id.to_string(),
        user: user.name.clone(),
        group: request.group.clone(),
        reason: request.reason.clone(),
        duration: duration::display_prometheus(request.duration),
        status: String::from(match request.status {
            RequestStatus::Pending => "pending",
            RequestStatus::Active { .. } => "active",
            RequestStatus::Rejected => "rejected",
            RequestStatus::Expired { .. } | RequestStatus::Ended => "ended",
        }),
        created_at: request.created.to_string(),
        ends_at: request.end().map(|end| end.to_string()),
    });
    let ((mut requestable_groups, longest), policy) =
        (rules(options), options.policies.in_force(&options.cluster.view()));
    requestable_groups.retain(|group| policy.defines_group(group));
    AccessRequests {
        requests: requests.collect(),
        requestable_groups,
        undefined_groups: Vec::new(),
        max_seconds: longest.as_secs(),
        unapproved_users: Vec::new(),
        end_dates: Vec::new(),
    }
}

async fn list(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<AccessRequests> {
    let open = access::requests(&view).filter(|(_, request)| request.end().is_some()).collect();
    let (policy, (groups, _)) = (options.policies.in_force(&view), rules(&options));
    Json(AccessRequests {
        undefined_groups: groups.into_iter().filter(|group| !policy.defines_group(group)).collect(),
        unapproved_users: unapproved(&view).map(crate::rest::render::user).collect(),
        end_dates: people::all(&view)
            .filter_map(|(user, person)| {
                Some(UserEndDate { user: user.name.clone(), ends_at: person.end?.to_string() })
            })
            .collect(),
        ..render(&options, open)
    })
}

async fn list_own(State(options): State<Arc<Options>>, me: Myself, ReadState(view): ReadState) -> Json<AccessRequests> {
    Json(render(&options, access::requests(&view).filter(|(user, _)| user.id == me.user.id).collect()))
}

async fn create(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Body(NewRequest { group, reason, duration: text }): Body<NewRequest>,
) -> Result<Json<Empty>, ApiError> {
    let duration = duration::prometheus(&text)
        .map_err(|_| ApiError::bad_request(format!("{text:?} is not a duration such as 4h")))?;
    if reason.trim().is_empty() || reason.chars().count() > MAX_REASON {
        return Err(ApiError::bad_request(format!("give a reason of 1 to {MAX_REASON} characters")));
    }
    let view = options.cluster.linearizable().await?;
    check(&options, &view, &group, duration)?;
    let subject = format!("{} requests {group} for {text}", me.user.name);
    let message = format!("Reason: {reason:?}\n\n{}\n", console_url(&options, "/approve"));
    submit(&options, ctx, "requesting access", AccessEdit::Request { user: me.user.id, group, reason, duration })
        .await?;
    let is_recent = |earlier: &access::AccessRequest| options.cluster.now() <= earlier.created + EMAIL_INTERVAL;
    if !people::person(&view, me.user.id).requests.iter().any(is_recent) {
        let is_approver = |user: &User| user.access.role == Role::Admin && !user.is_disabled() && user.id != me.user.id;
        for admin in view.users().filter(|user| is_approver(user)) {
            mail::notify(&options, admin, &subject, &message);
        }
    }
    Ok(Json(Empty {}))
}

async fn submit(options: &Options, ctx: WriteContext, action: &str, edit: AccessEdit) -> Result<(), ApiError> {
    write(options, ctx.0, action, PeopleEdit::Access(edit)).await.map(drop)
}

fn find(view: &View, text: &str) -> Result<(User, access::AccessRequest), ApiError> {
    access::request(view, id("invalid request id", text)?).map_err(|missing| ApiError::not_found(missing.to_string()))
}

fn announce(options: &Options, user: &User, subject: &str) {
    mail::notify(options, user, subject, &console_url(options, "/account"));
}

async fn approve(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, ApiError> {
    let view = options.cluster.linearizable().await?;
    let (user, request) = find(&view, &id)?;
    check(&options, &view, &request.group, request.duration)?;
    submit(&options, ctx, "approving access", AccessEdit::Approve { id: request.id, by: principal.user(&view) })
        .await?;
    announce(&options, &user, &format!("Your request for {} was approved", request.group));
    Ok(Json(Empty {}))
}

async fn close(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, ApiError> {
    let view = options.cluster.linearizable().await?;
    let (user, request) = find(&view, &id)?;
    submit(&options, ctx, "closing the request", AccessEdit::Close { id: request.id, by: principal.user(&view) })
        .await?;
    let verb = if request.status == RequestStatus::Pending { "rejected" } else { "revoked" };
    announce(&options, &user, &format!("Your access to {} was {verb}", request.group));
    Ok(Json(Empty {}))
}

async fn withdraw(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Path(text): Path<String>,
) -> Result<Json<Empty>, ApiError> {
    let (id, view): (u64, _) = (id("invalid request id", &text)?, options.cluster.linearizable().await?);
    if people::person(&view, me.user.id).requests.iter().all(|request| request.id != id) {
        return Err(ApiError::not_found(format!("you have no access request with the ID {id}")));
    }
    submit(&options, ctx, "withdrawing the request", AccessEdit::Close { id, by: Some(me.user.id) }).await?;
    Ok(Json(Empty {}))
}
