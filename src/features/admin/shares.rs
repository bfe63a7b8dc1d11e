//! Shares nodes with other tailnets, and accepts or ends shares.

use crate::auth::{Permission, Principal, now};
use crate::error::{OperationError, unexpected};
use crate::{Options, mail};
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::tailnets::Offer;
use quorumscale_limits::FailureLimiter;
use quorumscale_state::outbox::{Message, Topic};
use quorumscale_state::sharing::{self, Share, ShareEdit, Terms};
use quorumscale_state::{Command, Done, NodeId, State as View, TailnetId, UserId};
use std::sync::{Arc, LazyLock};

/// Creates invitations, and returns them with a view that contains them.
pub async fn invite(
    options: &Options,
    ctx: WriteContext,
    all: Vec<Terms>,
) -> Result<(Arc<View>, Vec<Share>), OperationError> {
    const ACTION: &str = "sharing the node";
    let view = options.cluster.linearizable().await?;
    if all.iter().any(|terms| !terms.email.is_empty()) && mail::mailer(options).is_none() {
        return Err(no_mailer());
    }
    check_unlocked(&view)?;
    for terms in all.iter().filter(|terms| terms.allows_exit_node) {
        let routes = view.node(terms.node).map(|node| view.effective_routes(node));
        if routes.is_some_and(|routes| routes.iter().all(|route| route.prefix_len() > 0)) {
            let name = node_name(&view, terms.node);
            return Err(OperationError::conflict(format!("{name} is not an approved exit node: approve it first")));
        }
    }
    let done = write(options, ctx, ACTION, ShareEdit::Invite(all)).await?;
    let (Done::Shares(ids), view) = (&done, options.cluster.view()) else { return Err(unexpected(ACTION, &done)) };
    let find = |id: &u64| view.share(*id).cloned().ok_or_else(|| not_found(&id.to_string()));
    let shares = ids.iter().map(find).collect::<Result<_, _>>()?;
    Ok((view, shares))
}

/// Accepts an invitation for a user.
pub async fn redeem(options: &Options, ctx: WriteContext, code: &str, user: UserId) -> Result<Offer, OperationError> {
    const ACTION: &str = "accepting the invitation";
    let offer = options.cluster.open_share(code).await?;
    let offer = offer.ok_or_else(|| OperationError::refused(ACTION, &sharing::invalid_invitation()))?;
    check_unlocked(&options.cluster.view())?;
    let received = sharing::ReceivedShare { share: offer.share, user, node: offer.node, name: offer.full_name.clone() };
    write(options, ctx, ACTION, ShareEdit::Accept(received)).await?;
    Ok(offer)
}

/// Revokes one of this tailnet's invitations, or leaves another tailnet's share.
pub async fn finish(options: &Options, ctx: WriteContext, text: &str) -> Result<(), OperationError> {
    let id = text.parse().map_err(|_| not_found(text))?;
    let is_own = TailnetId::owning(id) == options.cluster.tailnet();
    let edit = if is_own { ShareEdit::Revoke { id } } else { ShareEdit::Leave { id } };
    write(options, ctx, "ending the share", edit).await?;
    Ok(())
}

/// Emails the links of open invitations to the addresses that they were created for.
pub async fn send(
    options: &Options,
    principal: &Principal,
    ctx: &WriteContext,
    view: &View,
    shares: Vec<&Share>,
) -> Result<(), OperationError> {
    let messages =
        shares.into_iter().map(|share| message(options, principal, view, share)).collect::<Result<_, _>>()?;
    mail::send_or_fail(options, ctx, messages).await
}

fn message(options: &Options, principal: &Principal, view: &View, share: &Share) -> Result<Message, OperationError> {
    static SENT: LazyLock<FailureLimiter<u64>> = LazyLock::new(|| FailureLimiter::new(1));
    let closed = || OperationError::conflict("this invitation has expired or was used: create another");
    let (_, url) = secrets(options, principal, view, share).ok_or_else(closed)?;
    mail::mailer(options).filter(|_| !share.terms.email.is_empty()).ok_or_else(no_mailer)?;
    SENT.try_spend(share.id)
        .map_err(|wait| OperationError::too_many_requests("a link can be sent once a minute", wait))?;
    let text = format!(
        "You have been invited to use the machine {}. An admin of your tailnet can accept the invitation here:\n\n{url}\n",
        node_name(view, share.terms.node)
    );
    mail::message(options, Topic::Share(share.id), &share.terms.email, "A machine was shared with you", &text)
}

fn no_mailer() -> OperationError {
    OperationError::conflict("email needs smtp.host and an address: send the link yourself")
}

async fn write(options: &Options, ctx: WriteContext, action: &str, edit: ShareEdit) -> Result<Done, OperationError> {
    options.cluster.submit(ctx, Command::Share(edit)).await.map_err(|error| OperationError::write(action, error))
}

fn check_unlocked(view: &View) -> Result<(), OperationError> {
    match view.lock_log() {
        None => Ok(()),
        Some(_) => Err(OperationError::conflict(
            "nodes cannot be shared under tailnet lock, because clients drop the unsigned nodes of other tailnets: \
             disable the lock first",
        )),
    }
}

pub fn node_name(view: &View, id: NodeId) -> String {
    view.node(id).map(|node| node.given_name.clone()).unwrap_or_default()
}

pub fn not_found(id: &str) -> OperationError {
    OperationError::not_found(format!("share {id:?} not found: see \"quorumscale shares list\""))
}

/// Returns the code and the link of an invitation, if the caller may pass them on.
pub fn secrets(options: &Options, principal: &Principal, view: &View, share: &Share) -> Option<(String, String)> {
    let is_shown = principal.has(Permission::ManageShares) && share.is_open(now(&options.cluster, view));
    let code = options.cluster.share_code(share.id).filter(|_| is_shown)?.to_string();
    // The recipient's session decides the tailnet.
    let url = format!("{}/console/#/shares/accept/{code}", options.server_url.get().trim_end_matches('/'));
    Some((code, url))
}

/// Returns the share behind an open invitation, without accepting it.
pub async fn preview(options: &Options, code: &str) -> Result<Offer, OperationError> {
    let offer = options.cluster.open_share(code).await?.filter(|offer| offer.is_open);
    offer.ok_or_else(|| OperationError::refused("reading the invitation", &sharing::invalid_invitation()))
}

pub fn parse_ports(text: &str) -> Result<(u16, u16), OperationError> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let range =
        first.trim().parse().ok().zip(last.trim().parse().ok()).filter(|(first, last)| (1..=*last).contains(first));
    range.ok_or_else(|| OperationError::bad_request(format!("{text:?} is not a port or a range: use 443 or 8000-8099")))
}

pub fn show_ports(ranges: &[(u16, u16)]) -> Vec<String> {
    ranges
        .iter()
        .map(|(first, last)| if first == last { first.to_string() } else { format!("{first}-{last}") })
        .collect()
}
