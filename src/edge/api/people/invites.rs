//! Invitations to create a built-in account.

use crate::Options;
use crate::console::certificate::{ConsoleCertificate, over_https};
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::{Operation, Reach};
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::types::Empty;
use axum::Extension;
use axum::extract::{Path, State};
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::error::OperationError;
pub use quorumscale_admin::invites::UserInvite;
use quorumscale_admin::invites::{InviteRequest, all, create, revoke};
use quorumscale_cluster::WriteContext;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listUserInvites, get, "/invites", "Lists open invitations", list),
        operation!(V1::inviteUser, post, "/invites", "Invites a new or existing user to create an account", invite)
            .audits(&["user.invite", "account.reset"])
            .errors(&[404]),
        operation!(V1::revokeUserInvite, delete, "/invites/{inviteId}", "Revokes an invitation", delete)
            .audits(&["user.uninvite"]),
        operation!(V1::listEmails, get, "/emails", "Lists waiting and recent emails", super::emails::list),
        operation!(V1::sendTestEmail, post, "/emails/test", "Sends a test email", super::emails::send_test)
            .not_audited("it only sends a fixed text")
            .needs(Permission::Administer)
            .reach(Reach::Operator)
            .expensive()
            .errors(&[409])
            .description(
                "Succeeds once the mail server has accepted the message. Otherwise, the error has the reason.",
            ),
    ]
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct UserInvites {
    pub invites: Vec<UserInvite>,
}

async fn list(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<UserInvites> {
    Json(UserInvites { invites: all(&options, &view) })
}

async fn invite(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    certificate: Option<Extension<ConsoleCertificate>>,
    Body(request): Body<InviteRequest>,
) -> Result<Json<UserInvite>, OperationError> {
    if request.name.is_empty() {
        return Err(OperationError::bad_request("specify the name of the user to invite"));
    }
    let invite = create(&options, &principal, ctx, &[request]).await?.remove(0);
    let certificate = certificate.filter(|_| over_https(&options.server_url.get()).is_some());
    let certificate_fingerprint = certificate.and_then(|Extension(certificate)| certificate.0.get());
    Ok(Json(UserInvite { certificate_fingerprint, ..invite }))
}

async fn delete(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    revoke(&options, ctx, id).await?;
    Ok(Json(Empty {}))
}
