//! Invitations in Tailscale's format.

use crate::Options;
use crate::auth::Principal;
use crate::openapi::{Describe, Draft};
use crate::people::invites::{self, InviteRequest};
use crate::rest::body::{Body, read_up_to};
use crate::rest::operation::Operation;
use crate::rest::problem::ApiError;
use crate::rest::request::{ReadState, WriteContext};
use crate::types::Empty;
use axum::Json;
use axum::extract::{FromRequest, Path, Request, State};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const MAX_INVITES: usize = 100;

pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/tailnet/{tailnet}/user-invites", "listUserInvites", "Lists open invitations", list),
        Operation::post("/tailnet/{tailnet}/user-invites", "createUserInvites", "Invites users", create)
            .description("Each user is created immediately, and named after their email address."),
        Operation::get("/user-invites/{inviteId}", "getUserInvite", "Shows an invitation", show),
        Operation::delete("/user-invites/{inviteId}", "deleteUserInvite", "Revokes an invitation", delete),
        Operation::post("/user-invites/{inviteId}/resend", "resendUserInvite", "Emails an invitation again", resend)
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
    invite_url: String,
}

impl From<invites::UserInvite> for UserInvite {
    fn from(invite: invites::UserInvite) -> Self {
        Self {
            id: invite.id,
            role: invite.role,
            tailnet_id: 1,
            inviter_id: invite.inviter_id.and_then(|id| id.parse().ok()).unwrap_or_default(),
            email: invite.email,
            last_email_sent_at: invite.emailed_at.filter(|_| invite.email_error.is_none()),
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

/// Unlike other bodies, this is a list.
struct Invitees(Vec<Invitee>);

impl<S: Send + Sync> FromRequest<S> for Invitees {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &S) -> Result<Self, ApiError> {
        let invalid =
            || ApiError::bad_request(format!("expected a list of 1 to {MAX_INVITES} objects with role and email"));
        // Serde would also read a struct from an array.
        let objects = serde_json::from_slice::<Vec<serde_json::Map<_, _>>>(&read_up_to(64 << 10, request).await?);
        let all: Vec<_> =
            objects.and_then(|all| serde_json::from_value(all.into())).map_err(|error| invalid().because(error))?;
        (1..=MAX_INVITES).contains(&all.len()).then_some(Self(all)).ok_or_else(invalid)
    }
}

impl Describe for Invitees {
    fn describe(draft: &mut Draft) {
        Body::<Invitee>::describe(draft);
        draft.body = draft
            .body
            .take()
            .map(|item| serde_json::json!({"type": "array", "items": item, "minItems": 1, "maxItems": MAX_INVITES}));
    }
}

async fn list(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<Vec<UserInvite>> {
    Json(invites::all(&options, &view).into_iter().map(Into::into).collect())
}

async fn create(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Invitees(all): Invitees,
) -> Result<Json<Vec<UserInvite>>, ApiError> {
    let request = |Invitee { role, email }| InviteRequest { name: email.clone(), email, role, reset: false };
    let requests: Vec<_> = all.into_iter().map(request).collect();
    Ok(Json(invites::create(&options, &principal, ctx, &requests).await?.into_iter().map(Into::into).collect()))
}

async fn show(
    State(options): State<Arc<Options>>,
    Path(id): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<UserInvite>, ApiError> {
    Ok(Json(invites::get(&options, &view, &id)?.into()))
}

async fn delete(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, ApiError> {
    invites::revoke(&options, ctx, id).await
}

async fn resend(State(options): State<Arc<Options>>, Path(id): Path<String>) -> Result<Json<Empty>, ApiError> {
    let invite = invites::get(&options, &*options.cluster.linearizable().await?, &id)?;
    invites::email(&options, &invite).await.map(|()| Json(Empty {}))
}
