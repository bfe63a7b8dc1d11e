//! Shares in Tailscale's format.

use super::list_body::ListBody;
use super::timestamp;
use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::shares::{self, finish, invite, redeem, send};
use quorumscale_cluster::WriteContext;
use quorumscale_state::sharing::{Share, Terms, login_name};
use quorumscale_state::{NodeId, State as View, UserId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// How long accepting waits for the shared node to get its addresses.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(1);

pub fn operations() -> Vec<Operation> {
    const OF_DEVICE: &str = "/device/{id}/device-invites";
    const ONE: &str = "/device-invites/{inviteId}";
    vec![
        Operation::get(OF_DEVICE, "listDeviceInvites", "Lists the invitations to use a device", list),
        Operation::post(OF_DEVICE, "createDeviceInvites", "Shares a device with other tailnets", create)
            .audits(&["share.create"])
            .errors(&[409, 502]),
        Operation::get(ONE, "getDeviceInvite", "Shows an invitation to use a device", show),
        Operation::delete(ONE, "deleteDeviceInvite", "Ends a share", delete).audits(&["share.revoke", "share.leave"]),
        Operation::post(
            "/device-invites/{inviteId}/resend",
            "resendDeviceInvite",
            "Emails a share's link again",
            resend,
        )
        .not_audited("it only sends an existing link to the same address")
        .errors(&[409, 502]),
        Operation::post("/device-invites/-/accept", "acceptDeviceInvite", "Accepts another tailnet's share", accept)
            .audits(&["share.accept"])
            .description("The API key must belong to a user, whose devices get access.")
            .errors(&[409]),
    ]
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct DeviceInvite {
    id: String,
    created: String,
    tailnet_id: u64,
    device_id: u64,
    /// Zero if the sharer's credential belongs to no user.
    sharer_id: u64,
    multi_use: bool,
    allow_exit_node: bool,
    email: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    invite_url: Option<String>,
    accepted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    accepted_by: Option<Recipient>,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct Recipient {
    id: u64,
    login_name: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct NewDeviceInvite {
    multi_use: bool,
    allow_exit_node: bool,
    /// The address to send the link to. Requires `smtp.host`.
    email: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct InviteCode {
    /// The invitation's code or link.
    invite: String,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct AcceptedInvite {
    device: SharedDevice,
    sharer: ShareParty,
    accepted_by: ShareParty,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct SharedDevice {
    id: String,
    os: String,
    name: String,
    fqdn: String,
    /// The address in the recipient's tailnet. It is empty until the user has a device.
    ipv4: String,
    ipv6: String,
    include_exit_node: bool,
}

#[derive(Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct ShareParty {
    id: String,
    display_name: String,
    login_name: String,
}

impl DeviceInvite {
    fn of(view: &View, share: &Share) -> Self {
        Self {
            id: share.id.to_string(),
            created: timestamp(share.created),
            tailnet_id: view.tailnet_id().0,
            device_id: share.terms.node.0,
            sharer_id: share.terms.sharer.map_or(0, |user| user.0),
            multi_use: share.terms.is_multi_use,
            allow_exit_node: share.terms.allows_exit_node,
            email: share.terms.email.clone(),
            invite_url: None,
            accepted: share.was_accepted,
            accepted_by: share.recipients.first().map(|(id, name)| Recipient { id: id.0, login_name: name.clone() }),
        }
    }
}

impl From<(UserId, String)> for ShareParty {
    fn from((id, name): (UserId, String)) -> Self {
        Self { id: id.to_string(), display_name: name.clone(), login_name: name }
    }
}

fn device(view: &View, text: &str) -> Result<NodeId, OperationError> {
    let node = text.parse().ok().and_then(|id| view.node(id));
    node.map(|node| node.id).ok_or_else(|| OperationError::not_found(format!("no device has the ID {text:?}")))
}

fn find<'v>(view: &'v View, text: &str) -> Result<&'v Share, OperationError> {
    text.parse().ok().and_then(|id| view.share(id)).ok_or_else(|| shares::not_found(text))
}

async fn list(Path(id): Path<String>, ReadState(view): ReadState) -> Result<Json<Vec<DeviceInvite>>, OperationError> {
    let node = device(&view, &id)?;
    let own = view.shares().filter(|share| share.terms.node == node);
    Ok(Json(own.map(|share| DeviceInvite::of(&view, share)).collect()))
}

async fn create(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(id): Path<String>,
    ListBody(all): ListBody<NewDeviceInvite>,
) -> Result<Json<Vec<DeviceInvite>>, OperationError> {
    let view = options.cluster.linearizable().await?;
    let (node, sharer) = (device(&view, &id)?, principal.user(&view));
    let terms = |NewDeviceInvite { multi_use, allow_exit_node, email }| Terms {
        node,
        is_multi_use: multi_use,
        allows_exit_node: allow_exit_node,
        email,
        sharer,
        ports: Vec::new(),
    };
    let (view, created) = invite(&options, ctx.clone(), all.into_iter().map(terms).collect()).await?;
    let addressed = created.iter().filter(|share| !share.terms.email.is_empty()).collect();
    send(&options, &principal, &ctx, &view, addressed).await?;
    let with_link = |share| DeviceInvite {
        invite_url: shares::secrets(&options, &principal, &view, share).map(|(_, url)| url),
        ..DeviceInvite::of(&view, share)
    };
    Ok(Json(created.iter().map(with_link).collect()))
}

async fn show(Path(id): Path<String>, ReadState(view): ReadState) -> Result<Json<DeviceInvite>, OperationError> {
    Ok(Json(DeviceInvite::of(&view, find(&view, &id)?)))
}

async fn delete(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    finish(&options, ctx, &id).await.map(|()| Json(Empty {}))
}

async fn resend(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    let view = options.cluster.linearizable().await?;
    send(&options, &principal, &ctx, &view, vec![find(&view, &id)?]).await.map(|()| Json(Empty {}))
}

async fn accept(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Body(InviteCode { invite }): Body<InviteCode>,
) -> Result<Json<AcceptedInvite>, OperationError> {
    let view = options.cluster.linearizable().await?;
    let user = principal.user(&view).and_then(|id| view.user(id)).ok_or_else(|| {
        OperationError::conflict(
            "this credential belongs to no user: use an API key with an owner, or /api/v1/shares/accept",
        )
    })?;
    let mut applied = options.cluster.applied();
    let offer = redeem(&options, ctx, &invite, user.id).await?;
    let assigned = || options.cluster.view().guest_addresses(offer.node);
    if view.nodes_of_user(user.id).next().is_some() {
        let wait = async { while assigned().is_none() && applied.changed().await.is_ok() {} };
        _ = tokio::time::timeout(ADDRESS_TIMEOUT, wait).await;
    }
    let addresses = assigned().unwrap_or_default();
    Ok(Json(AcceptedInvite {
        device: SharedDevice {
            id: offer.node.to_string(),
            os: offer.os,
            name: offer.name,
            fqdn: offer.full_name,
            ipv4: addresses.ipv4.map(|address| address.to_string()).unwrap_or_default(),
            ipv6: addresses.ipv6.map(|address| address.to_string()).unwrap_or_default(),
            include_exit_node: offer.allows_exit_node,
        },
        sharer: offer.sharer.map(Into::into).unwrap_or_default(),
        accepted_by: (user.id, login_name(user).to_owned()).into(),
    }))
}
