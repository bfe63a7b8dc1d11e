//! Shares nodes with other tailnets by invitation, and lists all connections between tailnets.

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::{ReadState, id};
use crate::route::operation;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::auth::{Principal, now};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_admin::shares::{
    finish, invite, node_name, not_found, parse_ports, preview, redeem, secrets, show_ports,
};
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::tailnets::Offer;
use quorumscale_policy::sharing::Reason;
use quorumscale_state::State as View;
use quorumscale_state::sharing::{self, INVITATION_LIFETIME, Share, Terms, login_name};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listShares, get, "/shares", "Lists the shares with other tailnets", list),
        operation!(V1::createShare, post, "/shares", "Creates an invitation to use a node", create)
            .audits(&["share.create"])
            .errors(&[404, 409]),
        operation!(V1::acceptShare, post, "/shares/accept", "Accepts another tailnet's invitation", accept)
            .audits(&["share.accept"])
            .errors(&[404, 409]),
        Operation::post(
            "/shares/preview",
            "previewShare",
            "Shows the node and the sender of an invitation",
            show_offer,
        )
        .changes_nothing()
        .errors(&[404, 409]),
        operation!(V1::endShare, delete, "/shares/{id}", "Ends a share, from either side", end)
            .audits(&["share.revoke", "share.leave"])
            .errors(&[404]),
    ]
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ShareList {
    /// The value for `externalID` in another tailnet's policy.
    pub tailnet_id: String,
    pub sent: Vec<SentShare>,
    pub received: Vec<ReceivedShare>,
    /// The nodes of other tailnets that are connected with this one, through invitations or the policies.
    pub guests: Vec<GuestNode>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SentShare {
    pub id: String,
    pub node_id: String,
    pub node: String,
    pub is_multi_use: bool,
    pub allows_exit_node: bool,
    /// Empty if the policy's rules for `autogroup:shared` decide.
    #[serde(default)]
    pub ports: Vec<String>,
    pub created_at: String,
    /// When the invitation can no longer be accepted. Accepted shares don't expire.
    pub expires_at: String,
    pub is_open: bool,
    /// The secret with which the other tailnet accepts. Only the response to the share's creation contains it.
    pub code: Option<String>,
    /// A link to the console that contains the code.
    pub url: Option<String>,
    /// The login names of the users who have accepted.
    pub recipients: Vec<String>,
    /// The reason that no node can use the share, although it was accepted.
    pub problem: Option<String>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct ReceivedShare {
    pub id: String,
    /// The node's full name.
    pub node: String,
    /// The user whose nodes can reach it.
    pub user: String,
    /// The reason that no node can use the share. It is `null` except in list responses.
    pub problem: Option<String>,
}

#[derive(Default, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GuestNode {
    /// The full name in its own tailnet.
    pub name: String,
    /// Its addresses in this tailnet.
    pub addresses: Vec<String>,
    pub is_online: bool,
    /// The nodes of this tailnet that it can connect to.
    pub reaches: Vec<String>,
    /// The nodes of this tailnet that can connect to it.
    pub reached_by: Vec<String>,
    /// Whether `externalTailnets` allows any of those connections.
    pub by_policy: bool,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct NewShare {
    #[schemars(with = "formats::Id")]
    node_id: String,
    /// Whether several users can accept the invitation.
    #[serde(default)]
    is_multi_use: bool,
    #[serde(default)]
    allows_exit_node: bool,
    /// The TCP and UDP ports to share, such as `443` or `8000-8099`. Without any, the share opens only what the
    /// policy's rules for `autogroup:shared` allow.
    #[serde(default)]
    #[schemars(length(max = 32), inner(regex(pattern = "^[0-9]{1,5}(-[0-9]{1,5})?$")))]
    ports: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
struct ShareCode {
    /// The invitation's code or link.
    code: String,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct ShareOffer {
    node: String,
    tailnet: String,
    /// The login name of the user who created the invitation.
    sender: Option<String>,
    ports: Vec<String>,
    allows_exit_node: bool,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct AcceptShare {
    /// The invitation's code or link.
    code: String,
    /// The user whose nodes get access.
    #[schemars(with = "formats::Id")]
    user_id: String,
}

impl SentShare {
    fn of(options: &Options, view: &View, share: &Share) -> Self {
        Self {
            id: share.id.to_string(),
            node_id: share.terms.node.to_string(),
            node: node_name(view, share.terms.node),
            is_multi_use: share.terms.is_multi_use,
            allows_exit_node: share.terms.allows_exit_node,
            ports: show_ports(&share.ports(view)),
            created_at: share.created.to_string(),
            expires_at: (share.created + INVITATION_LIFETIME).to_string(),
            is_open: share.is_open(now(&options.cluster, view)),
            code: None,
            url: None,
            recipients: share.recipients.iter().map(|(_, name)| name.clone()).collect(),
            problem: None,
        }
    }
}

impl ReceivedShare {
    fn of(view: &View, received: &sharing::ReceivedShare) -> Self {
        let user = view.user(received.user).map_or("", |user| login_name(user)).into();
        Self { id: received.share.to_string(), node: received.name.clone(), user, problem: None }
    }
}

/// Returns why none of a tailnet's shares work.
fn why_all_inactive(view: &View) -> Option<&'static str> {
    let suspended = (!view.is_active()).then_some("this tailnet is suspended");
    suspended.or(view.lock_log().map(|_| "this tailnet uses tailnet lock"))
}

/// Explains an inactive share from this tailnet's own state, so that nothing about the recipients' is revealed.
fn why_unused(view: &View, share: &Share) -> &'static str {
    why_all_inactive(view).unwrap_or(match view.authorized(share.terms.node) {
        None => "the node is expired, unapproved or belongs to a disabled user",
        Some(_) => "it is still being set up, the recipients have no active nodes, or it needs a rule for autogroup:shared that includes the node",
    })
}

fn why_unreachable(view: &View, received: &sharing::ReceivedShare, is_active: bool) -> Option<&'static str> {
    why_all_inactive(view).or_else(|| {
        if view.user(received.user).is_some_and(|user| user.is_disabled()) {
            Some("the user is disabled")
        } else if !view.nodes_of_user(received.user).any(|node| view.authorized(node.id).is_some()) {
            Some("the user has no untagged node with access")
        } else {
            (!is_active).then_some(
                "it is still being set up, or the other tailnet gives no access: ask its admin if this lasts",
            )
        }
    })
}

async fn list(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<ShareList> {
    let (mut guests, mut active) = (BTreeMap::<_, GuestNode>::new(), BTreeSet::new());
    for (viewer, guest) in options.policies.guests().iter() {
        active.extend(guest.inbound.iter().chain(&guest.outbound).filter_map(|permit| match permit.reason {
            Reason::Invitation(id) => Some(id),
            Reason::Rule => None,
        }));
        let entry = guests.entry(guest.id()).or_insert_with(|| GuestNode {
            name: guest.peer.name.clone(),
            addresses: guest.addresses.iter().map(|address| address.to_string()).collect(),
            is_online: guest.peer.is_online,
            ..GuestNode::default()
        });
        entry.reaches.extend(guest.inbound.first().map(|_| node_name(&view, viewer)));
        entry.reached_by.extend(guest.outbound.first().map(|_| node_name(&view, viewer)));
        entry.by_policy |= guest.inbound.iter().chain(&guest.outbound).any(|permit| permit.reason == Reason::Rule);
    }
    guests.values_mut().flat_map(|guest| [&mut guest.reaches, &mut guest.reached_by]).for_each(|names| names.sort());
    let sent = |share: &Share| SentShare {
        problem: (!share.recipients.is_empty() && !active.contains(&share.id)).then(|| why_unused(&view, share).into()),
        ..SentShare::of(&options, &view, share)
    };
    let received = |received: &sharing::ReceivedShare| ReceivedShare {
        problem: why_unreachable(&view, received, active.contains(&received.share)).map(Into::into),
        ..ReceivedShare::of(&view, received)
    };
    Json(ShareList {
        tailnet_id: view.tailnet_id().to_string(),
        sent: view.shares().map(sent).collect(),
        received: view.received_shares().map(received).collect(),
        guests: guests.into_values().collect(),
    })
}

async fn create(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Body(NewShare { node_id, is_multi_use, allows_exit_node, ports }): Body<NewShare>,
) -> Result<Json<SentShare>, OperationError> {
    let (node, sharer) = (id("invalid node id", &node_id)?, principal.user(&options.cluster.view()));
    let ports = ports.iter().map(|text| parse_ports(text)).collect::<Result<_, _>>()?;
    let terms = Terms { node, is_multi_use, allows_exit_node, email: String::new(), sharer, ports };
    let (view, shares) = invite(&options, ctx, vec![terms]).await?;
    let share = shares.first().ok_or_else(|| not_found(""))?;
    let (code, url) = secrets(&options, &principal, &view, share).unzip();
    Ok(Json(SentShare { code, url, ..SentShare::of(&options, &view, share) }))
}

async fn show_offer(
    State(options): State<Arc<Options>>,
    Body(ShareCode { code }): Body<ShareCode>,
) -> Result<Json<ShareOffer>, OperationError> {
    let Offer { full_name: node, tailnet, sharer, ports, allows_exit_node, .. } = preview(&options, &code).await?;
    Ok(Json(ShareOffer {
        node,
        tailnet,
        sender: sharer.map(|(_, name)| name),
        ports: show_ports(&ports),
        allows_exit_node,
    }))
}

async fn accept(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<AcceptShare>,
) -> Result<Json<ReceivedShare>, OperationError> {
    let user = id("invalid user id", &body.user_id)?;
    let Offer { share, node, full_name: name, .. } = redeem(&options, ctx, &body.code, user).await?;
    Ok(Json(ReceivedShare::of(&options.cluster.view(), &sharing::ReceivedShare { share, user, node, name })))
}

async fn end(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    finish(&options, ctx, &id).await.map(|()| Json(Empty {}))
}
