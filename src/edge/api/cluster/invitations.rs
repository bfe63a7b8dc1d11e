//! Invitations that let new replicas join the cluster.

use crate::rest::body::OptionalBody;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::{ReadState, id};
use crate::route::operation;
use crate::{Options, types};
use axum::extract::{Path, State};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::{cluster, formats};
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::invite::InvitationRequest;
use quorumscale_state::Invitation;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// Returns the operations on invitations.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(
            V1::createInvitation,
            post,
            "/cluster/invitation",
            "Creates an invitation for a new replica",
            create
        )
        .audits(&["invitation.create"])
        .description(
            "Run `quorumscale join TOKEN` on the new server. The token is single-use and is returned only in \
                 this response. Anyone who has it can join the cluster and obtain the cluster secret.",
        ),
        operation!(V1::listInvitations, get, "/cluster/invitation", "Lists invitations, without their tokens", list),
        operation!(V1::revokeInvitation, delete, "/cluster/invitation/{id}", "Revokes an invitation", revoke)
            .audits(&["invitation.revoke"])
            .description("A replica that has already joined with the invitation stays in the cluster."),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct CreateInvitation {
    /// The dead replica that the new one replaces. The default is an unreachable voter, if there is one.
    #[schemars(with = "formats::IdOrEmpty")]
    replaces: Option<String>,
    /// Adds a replica without replacing a dead one.
    one_more: bool,
}

async fn create(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    OptionalBody(body): OptionalBody<CreateInvitation>,
) -> Result<Json<types::NewInvitation>, OperationError> {
    let replaces = body.replaces.as_deref().filter(|text| !text.is_empty());
    let replaces = replaces.map(|text| id("invalid replica id", text)).transpose()?;
    let request = match (replaces, body.one_more) {
        (Some(dead), _) => InvitationRequest::InsteadOf(dead),
        (None, true) => InvitationRequest::OneMore,
        (None, false) => InvitationRequest::InsteadOfTheDead,
    };
    let issued = cluster::invite(&options, ctx, request).await?;
    Ok(Json(types::NewInvitation {
        id: issued.token.invitation(),
        token: issued.token.to_string(),
        expiration: issued.expires.to_string(),
        replaces: issued.replaces.map(|id| id.0),
    }))
}

async fn list(ReadState(view): ReadState) -> Result<Json<types::InvitationList>, OperationError> {
    Ok(Json(types::InvitationList { invitations: view.invitations().map(|invitation| info(invitation)).collect() }))
}

async fn revoke(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(invitation): Path<String>,
) -> Result<Json<types::Empty>, OperationError> {
    cluster::revoke_invitation(&options, ctx, id("invalid invitation id", &invitation)?).await?;
    Ok(Json(types::Empty {}))
}

fn info(invitation: &Invitation) -> types::Invitation {
    let admission = invitation.admission.as_ref();
    types::Invitation {
        id: invitation.id.clone(),
        created: invitation.created.to_string(),
        expiration: invitation.expires.to_string(),
        replaces: invitation.replaces.map(|id| id.0),
        replica: admission.map(|admission| admission.replica.0),
        address: admission.map(|admission| admission.address.clone()),
    }
}
