//! Invitations in Tailscale's format.

use super::list_body::ListBody;
use crate::Options;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::request::ReadState;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::invites::{self, InviteRequest};
use quorumscale_cluster::WriteContext;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/tailnet/{tailnet}/user-invites", "listUserInvites", "Lists open invitations", list),
        Operation::post("/tailnet/{tailnet}/user-invites", "createUserInvites", "Invites users", create)
            .audits(&["user.invite"])
            .description("Each user is created immediately, and named after their email address."),
        Operation::get("/user-invites/{inviteId}", "getUserInvite", "Shows an invitation", show),
        Operation::delete("/user-invites/{inviteId}", "deleteUserInvite", "Revokes an invitation", delete)
            .audits(&["user.uninvite"]),
        Operation::post("/user-invites/{inviteId}/resend", "resendUserInvite", "Emails an invitation again", resend)
            .not_audited("it only sends an existing link to the same address")
            .errors(&[409, 502]),
    ]
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct UserInvite {
    id: String,
    role: String,
    tailnet_id: u64,
    /// Zero if the inviter's credential belongs to no user.
    inviter_id: u64,
    email: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_email_sent_at: Option<String>,
    /// Only the response to the invitation's creation contains the link.
    #[serde(skip_serializing_if = "Option::is_none")]
    invite_url: Option<String>,
}

impl UserInvite {
    fn new(options: &Options, invite: invites::UserInvite) -> Self {
        Self {
            id: invite.id,
            role: invite.role,
            tailnet_id: options.cluster.tailnet().0,
            inviter_id: invite.inviter_id.and_then(|id| id.parse().ok()).unwrap_or_default(),
            email: invite.email,
            last_email_sent_at: invite.emailed_at,
            invite_url: invite.url,
        }
    }
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
struct Invitee {
    /// The default is `member`.
    #[schemars(extend("enum" = ["", "admin", "network-admin", "auditor", "member"]))]
    role: String,
    /// The address to send the link to.
    email: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct InviteFilter {
    /// An invitation is deleted when it is accepted, so all are pending.
    #[schemars(extend("enum" = ["", "accepted", "all", "pending"]))]
    state: String,
}

async fn list(
    State(options): State<Arc<Options>>,
    Query(InviteFilter { state }): Query<InviteFilter>,
    ReadState(view): ReadState,
) -> Result<Json<Vec<UserInvite>>, OperationError> {
    let found = match state.as_str() {
        "" | "all" | "pending" => invites::all(&options, &view),
        "accepted" => Vec::new(),
        _ => return Err(OperationError::bad_request(format!("unknown state {state:?}: use pending, accepted or all"))),
    };
    Ok(Json(found.into_iter().map(|invite| UserInvite::new(&options, invite)).collect()))
}

async fn create(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    ListBody(all): ListBody<Invitee>,
) -> Result<Json<Vec<UserInvite>>, OperationError> {
    let request = |Invitee { role, email }| InviteRequest { name: email.clone(), email, role, ..Default::default() };
    let requests: Vec<_> = all.into_iter().map(request).collect();
    Ok(Json(
        invites::create(&options, &principal, ctx, &requests)
            .await?
            .into_iter()
            .map(|invite| UserInvite::new(&options, invite))
            .collect(),
    ))
}

async fn show(
    State(options): State<Arc<Options>>,
    Path(id): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<UserInvite>, OperationError> {
    Ok(Json(UserInvite::new(&options, invites::get(&options, &view, &id)?)))
}

async fn delete(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    invites::revoke(&options, ctx, id).await?;
    Ok(Json(Empty {}))
}

async fn resend(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    invites::email(&options, &ctx, &id).await.map(|()| Json(Empty {}))
}
