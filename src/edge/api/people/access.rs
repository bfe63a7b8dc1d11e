//! Requests for temporary membership in a group.

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::{ReadState, id};
use crate::route::operation;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::access as requests;
use quorumscale_admin::access::{MAX_REASON, rules};
use quorumscale_admin::auth::{Myself, Permission, Principal};
use quorumscale_admin::error::OperationError;
use quorumscale_cluster::WriteContext;
use quorumscale_config::duration;
use quorumscale_state::people::access::{self, RequestStatus};
use quorumscale_state::people::{self};
use quorumscale_state::{State as View, User, apps};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listAccessRequests, get, "/access", "Lists open access requests and unapproved users", list),
        operation!(V1::grantAccess, post, "/access", "Adds users to a group for a limited time", grant)
            .audits(&["access.approve"])
            .description("The policy is not changed. A user's earlier temporary membership in the group is replaced.")
            .errors(&[404, 409]),
        operation!(
            V1::approveAccessRequest,
            post,
            "/access/{id}/approve",
            "Approves someone else's access request",
            approve,
        )
        .audits(&["access.approve"])
        .errors(&[409]),
        operation!(
            V1::closeAccessRequest,
            delete,
            "/access/{id}",
            "Rejects an access request, or ends its access",
            close
        )
        .audits(&["access.reject", "access.revoke"])
        .errors(&[409]),
        Operation::get("/account/access", "listOwnAccessRequests", "Lists your access requests", list_own)
            .needs(Permission::OwnAccount),
        Operation::post("/account/access", "requestAccess", "Requests membership in a group", create)
            .audits(&["access.request"])
            .needs(Permission::OwnAccount),
        Operation::delete(
            "/account/access/{id}",
            "withdrawAccessRequest",
            "Withdraws your request, or ends its access",
            withdraw,
        )
        .audits(&["access.revoke"])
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
    #[schemars(with = "quorumscale_admin::formats::Duration", length(min = 1))]
    duration: String,
}

#[derive(Deserialize, JsonSchema)]
struct NewMembership {
    /// A group that the policy defines.
    group: String,
    /// Names or email addresses.
    #[schemars(length(min = 1, max = 100))]
    users: Vec<String>,
    /// How long the membership lasts, such as `7d`.
    #[schemars(with = "quorumscale_admin::formats::Duration", length(min = 1))]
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
    let mut own = render(&options, access::requests(&view).filter(|(user, _)| user.id == me.user.id).collect());
    if people::is_guest(&view, me.user.id) {
        // The other groups would give a guest nothing, and their names describe the network.
        let policy = options.policies.in_force(&view);
        let useful: BTreeSet<&str> = apps::all(&view).flat_map(|app| policy.app_sources(&view, app)).collect();
        own.requestable_groups.retain(|group| useful.contains(group.as_str()));
    }
    Json(own)
}

async fn create(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Body(NewRequest { group, reason, duration: text }): Body<NewRequest>,
) -> Result<Json<Empty>, OperationError> {
    requests::request(&options, &me, ctx, group, reason, &text).await?;
    Ok(Json(Empty {}))
}

async fn grant(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Body(NewMembership { group, users, duration: text }): Body<NewMembership>,
) -> Result<Json<Empty>, OperationError> {
    requests::grant(&options, &principal, ctx, &group, &users, &text).await?;
    Ok(Json(Empty {}))
}

async fn approve(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(text): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    requests::approve(&options, &principal, ctx, id("invalid request id", &text)?).await?;
    Ok(Json(Empty {}))
}

async fn close(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(text): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    requests::close(&options, &principal, ctx, id("invalid request id", &text)?).await?;
    Ok(Json(Empty {}))
}

async fn withdraw(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Path(text): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    requests::withdraw(&options, &me, ctx, id("invalid request id", &text)?).await?;
    Ok(Json(Empty {}))
}
