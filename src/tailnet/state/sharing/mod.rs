//! Nodes that are shared with another tailnet.
//!
//! An invitation is a [`Share`] in the node's tailnet. Accepting it adds a [`ReceivedShare`] to the recipient's. Each
//! side only writes its own records, and a `ShareEvent` updates the other side in the same command.
//!
//! Both tailnets may use the same addresses, so a foreign node gets [`GuestAddresses`] in each tailnet that sees it.
//! `policy::sharing` decides which nodes those are, from the invitations and both policies.

pub(crate) mod scope;

use crate::apply::{Edited, Transaction};
use crate::node::addresses;
use crate::table::Table;
use crate::table::{Guests, ReceivedShares, Shares};
use crate::table::{LockActivationTable, Nodes, PolicyNames, PolicyTable, Sessions, SettingsTable, Users};
use crate::{
    AdminAction, Allocation, AuditValue, AuditValues, Done, KindHash, Limit, Missing, NodeId, Origin, Refused,
    Settings, State, TailnetConflict, TailnetId, Time, User, UserId, audit, index, tailnets,
};
use ipnet::{Ipv4Net, Ipv6Net};
use scope::Scope;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

/// How long an invitation can be accepted, as at Tailscale.
pub const INVITATION_LIFETIME: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// The maximum number of invitations in a tailnet, and of shares that it has received.
pub const MAX_SHARES: usize = 1000;
/// The maximum number of users who can accept one invitation.
pub const MAX_RECIPIENTS: usize = 100;

/// The ranges for the guests of a tailnet that uses only a part of Tailscale's ranges.
const GUESTS_V4: [Ipv4Net; 2] =
    [Ipv4Net::new_assert(Ipv4Addr::new(100, 120, 0, 0), 13), Ipv4Net::new_assert(Ipv4Addr::new(100, 72, 0, 0), 13)];
const GUESTS_V6: Ipv6Net = Ipv6Net::new_assert(Ipv6Addr::new(0xfd7a, 0x115c, 0xa1e0, 0xfffe, 0, 0, 0, 0), 64);

/// An invitation to use a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// In the range of the tailnet's IDs.
    pub id: u64,
    pub created: Time,
    pub terms: Terms,
    /// The login name of each user who has accepted.
    pub recipients: Vec<(UserId, String)>,
    /// Stays set when the recipients leave, so that a single-use link cannot be used again.
    pub was_accepted: bool,
    #[serde(default, skip_serializing_if = "Scope::is_default")]
    scope: Scope,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    pub node: NodeId,
    pub is_multi_use: bool,
    pub allows_exit_node: bool,
    pub email: String,
    pub sharer: Option<UserId>,
    /// The first and last of each range of ports that the share opens. Without any, it needs rules.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<(u16, u16)>,
}

/// An invitation that a user of this tailnet has accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceivedShare {
    pub share: u64,
    pub user: UserId,
    pub node: NodeId,
    /// The node's full name when the invitation was accepted.
    pub name: String,
}

/// The addresses that stand for another tailnet's node in this one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct GuestAddresses {
    pub ipv4: Option<Ipv4Addr>,
    pub ipv6: Option<Ipv6Addr>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ShareEdit {
    Invite(Vec<Terms>),
    /// Deletes an invitation, which ends the access of everyone who has accepted it.
    Revoke {
        id: u64,
    },
    /// The proposer has verified the invitation's code.
    Accept(ReceivedShare),
    /// Ends the use of a share by all users of this tailnet.
    Leave {
        id: u64,
    },
    /// Assigns addresses to foreign nodes, and releases those of others.
    SetGuests {
        added: Vec<NodeId>,
        removed: Vec<NodeId>,
    },
}

/// A change that the other tailnet has to follow.
pub(crate) struct ShareEvent {
    share: u64,
    user: UserId,
    kind: EventKind,
}

enum EventKind {
    /// Has the recipient's login name.
    Accepted(String),
    /// Has the user whom the recipient was merged into, and their login name.
    Merged(UserId, String),
    Left,
    Revoked,
}

impl Share {
    /// Returns true if the link can still be accepted.
    pub fn is_open(&self, now: Time) -> bool {
        now < self.created + INVITATION_LIFETIME && (self.terms.is_multi_use || !self.was_accepted)
    }
}

impl GuestAddresses {
    pub fn iter(&self) -> impl Iterator<Item = IpAddr> + use<> {
        self.ipv4.map(IpAddr::V4).into_iter().chain(self.ipv6.map(IpAddr::V6))
    }
}

impl ShareEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Invite(all) => {
                let ids = all.iter().map(|terms| invite(txn, terms)).collect::<Result<Vec<_>, _>>()?;
                let subject = all.first().map(|terms| node_label(txn, terms.node)).unwrap_or_default();
                let detail = format!("invitation {}", ids.iter().map(u64::to_string).collect::<Vec<_>>().join(", "));
                Ok(Edited::audited(Done::Shares(ids), "share.create", subject, detail)
                    .noting(about(txn, all.first().map(|terms| terms.node))))
            }
            Self::Revoke { id } => {
                let node = txn.share(*id).ok_or_else(|| not_found(*id))?.terms.node;
                revoke(txn, *id);
                Ok(Edited::audited(Done::Nothing, "share.revoke", node_label(txn, node), format!("invitation {id}"))
                    .noting(about(txn, Some(node))))
            }
            Self::Accept(received) => {
                let user = txn.user(received.user).ok_or(Refused::UserNotFound)?;
                let (name, key) = (login_name(user).to_owned(), (received.share, received.user.0));
                if TailnetId::owning(received.share) == txn.tailnet_id() {
                    return Err(TailnetConflict::OwnShare(received.name.clone()).into());
                }
                if txn.tables.received_shares.contains_key(&key) {
                    return Ok(Edited::UNAUDITED);
                }
                check_room(txn.tables.received_shares.len())?;
                txn.put::<ReceivedShares>(key, received.clone());
                let kind = EventKind::Accepted(name.clone());
                txn.share_events.push(ShareEvent { share: received.share, user: received.user, kind });
                Ok(Edited::audited(Done::Nothing, "share.accept", received.name.clone(), format!("for {name}"))
                    .noting(AuditValues::of("owner", audit::event::Subject::user(txn, received.user))))
            }
            Self::Leave { id } => {
                let name = leave(txn, |received| received.share == *id).ok_or_else(|| not_found(*id))?;
                Ok(Edited::audited(Done::Nothing, "share.leave", name, format!("invitation {id}")))
            }
            Self::SetGuests { added, removed } => {
                removed.iter().for_each(|node| txn.delete::<Guests>(node));
                added.iter().for_each(|node| assign_addresses(txn, *node));
                Ok(Edited::UNAUDITED)
            }
        }
    }
}

/// Returns the name by which another tailnet knows a user.
pub fn login_name(user: &User) -> &str {
    if user.email.is_empty() { &user.name } else { &user.email }
}

fn about(state: &State, node: Option<NodeId>) -> AuditValues {
    AuditValues::of("subject", node.map(|id| AuditValue::node(state, id)))
}

fn node_label(state: &State, id: NodeId) -> String {
    format!("node {id} ({})", state.node(id).map_or("", |node| &node.given_name))
}

fn not_found(id: u64) -> Refused {
    Missing::Share(id).into()
}

fn check_room(count: usize) -> Result<(), Refused> {
    if count < MAX_SHARES {
        return Ok(());
    }
    Err(Limit::Shares(MAX_SHARES).into())
}

fn invite(txn: &mut Transaction, terms: &Terms) -> Result<u64, Refused> {
    let node = txn.node(terms.node).ok_or(Refused::NodeNotFound)?;
    if node.wireguard.is_some() || node.ingress {
        return Err(TailnetConflict::Unshareable(node.given_name.to_string()).into());
    }
    let is_stale = |share: &&Share| share.recipients.is_empty() && !share.is_open(txn.now());
    let stale: Vec<_> = txn.shares().filter(is_stale).map(|share| share.id).collect();
    stale.iter().for_each(|id| txn.delete::<Shares>(id));
    check_room(txn.tables.shares.len())?;
    let id = txn.tailnet_id().id_base()
        + txn.update_counters(|last| {
            last.shares += 1;
            last.shares
        });
    let share = Share {
        id,
        created: txn.now(),
        terms: terms.clone(),
        recipients: Vec::new(),
        was_accepted: false,
        scope: Scope::default(),
    };
    txn.put::<Shares>(id, share);
    Ok(id)
}

pub(crate) fn revoke(txn: &mut Transaction, id: u64) {
    let events: Vec<_> = txn.share(id).into_iter().flat_map(revocations).collect();
    txn.share_events.extend(events);
    txn.delete::<Shares>(&id);
}

fn revocations(share: &Share) -> impl Iterator<Item = ShareEvent> {
    share.recipients.iter().map(|(user, _)| ShareEvent { share: share.id, user: *user, kind: EventKind::Revoked })
}

fn departure(received: &ReceivedShare) -> ShareEvent {
    ShareEvent { share: received.share, user: received.user, kind: EventKind::Left }
}

/// Deletes the selected shares, and returns the name of one of their nodes.
fn leave(txn: &mut Transaction, is_selected: impl Fn(&ReceivedShare) -> bool) -> Option<String> {
    let selected: Vec<_> = txn.received_shares().filter(|received| is_selected(received)).cloned().collect();
    for received in &selected {
        txn.delete::<ReceivedShares>(&(received.share, received.user.0));
        txn.share_events.push(departure(received));
    }
    selected.into_iter().next().map(|received| received.name)
}

fn assign_addresses(txn: &mut Transaction, node: NodeId) {
    let Some(settings) = txn.settings().cloned().filter(|_| txn.guest_addresses(node).is_none()) else { return };
    let last = txn.tables.counters.get(&()).map(|counters| **counters).unwrap_or_default();
    // The other tailnet decides how many guests there are, so they must not use up a small range.
    let outside_v4 = settings
        .prefix_v4
        .and_then(|own| GUESTS_V4.into_iter().find(|range| !own.contains(range) && !range.contains(&own)));
    let outside_v6 = settings.prefix_v6.filter(|own| own.prefix_len() > 104).map(|_| GUESTS_V6);
    let spread = Settings { allocation: Allocation::Random, ..Settings::clone(&settings) };
    let rules = |is_outside| if is_outside { &spread } else { &*settings };
    let addresses = GuestAddresses {
        ipv4: outside_v4
            .or(settings.prefix_v4)
            .and_then(|prefix| addresses::free_v4(prefix, rules(outside_v4.is_some()), txn, last.last_v4, node.0)),
        ipv6: outside_v6
            .or(settings.prefix_v6)
            .and_then(|prefix| addresses::free_v6(prefix, rules(outside_v6.is_some()), txn, last.last_v6, node.0)),
    };
    txn.update_counters(|last| {
        last.last_v4 = addresses.ipv4.filter(|_| outside_v4.is_none()).or(last.last_v4);
        last.last_v6 = addresses.ipv6.filter(|_| outside_v6.is_none()).or(last.last_v6);
    });
    txn.put::<Guests>(node, addresses);
}

/// Ends the shares of deleted nodes and users. Restoring them from the trash doesn't share them again.
pub(crate) fn reconcile(txn: &mut Transaction) {
    scope::follow_policy(txn);
    if !txn.tables.shares.is_empty() && txn.touched().nodes.iter().any(|id| txn.node(*id).is_none()) {
        let orphans = txn.shares().filter(|share| txn.node(share.terms.node).is_none());
        orphans.map(|share| share.id).collect::<Vec<_>>().into_iter().for_each(|id| revoke(txn, id));
    }
    for user in txn.touched_users() {
        if txn.user(user).is_none() {
            leave(txn, |received| received.user == user);
        }
        if !txn.tables.shares.is_empty() && txn.user(user).is_none_or(|user| user.is_disabled()) {
            close_invitations(txn, &|share| share.terms.sharer == Some(user));
        }
    }
}

pub(crate) fn follow_merge(txn: &mut Transaction, from: UserId, into: UserId) {
    let name = txn.user(into).map_or("", |user| login_name(user)).to_owned();
    for received in txn.received_shares().filter(|received| received.user == from).cloned().collect::<Vec<_>>() {
        let share = received.share;
        txn.delete::<ReceivedShares>(&(share, from.0));
        txn.put::<ReceivedShares>((share, into.0), ReceivedShare { user: into, ..received });
        txn.share_events.push(ShareEvent { share, user: from, kind: EventKind::Merged(into, name.clone()) });
    }
}

/// Invalidates the codes that a user could have kept. Those who have already accepted keep their access.
pub(crate) fn close_invitations(txn: &mut Transaction, matches: &dyn Fn(&Share) -> bool) {
    let open = txn.shares().filter(|share| matches(share) && share.is_open(txn.now()));
    for share in open.cloned().collect::<Vec<_>>() {
        match share.recipients.is_empty() {
            true => txn.delete::<Shares>(&share.id),
            false => {
                txn.put::<Shares>(share.id, Share { terms: Terms { is_multi_use: false, ..share.terms }, ..share })
            }
        }
    }
}

/// Returns the events that end all of a tailnet's shares.
pub(crate) fn end_all(state: &State) -> Vec<ShareEvent> {
    state.shares().flat_map(revocations).chain(state.received_shares().map(departure)).collect()
}

/// Ends the shares that only one side has after an import. `root` has the other tailnets. Shares with a tailnet that is
/// not in this cluster stay, because it may be imported next.
pub(crate) fn match_other_sides(txn: &mut Transaction, root: &State, replaced: Option<&State>) {
    #[allow(clippy::disallowed_types, reason = "a share has two sides")]
    use tailnets::AcrossTailnets;
    let has = |state: &State, share: u64, user: UserId| {
        state.tables.received_shares.contains_key(&(share, user.0))
            || state.share(share).is_some_and(|it| it.recipients.iter().any(|(id, _)| *id == user))
    };
    let is_matched =
        |other: u64, share, user| root.of_tailnet(TailnetId::owning(other)).is_none_or(|it| has(it, share, user));
    leave(txn, |it| !is_matched(it.share, it.share, it.user));
    for mut share in txn.shares().cloned().collect::<Vec<_>>() {
        share.recipients.retain(|(user, _)| is_matched(user.0, share.id, *user));
        txn.put::<Shares>(share.id, share);
    }
    let mut events = replaced.map(end_all).unwrap_or_default();
    events.retain(|event| !has(txn, event.share, event.user));
    txn.share_events.extend(events);
}

/// Applies the pending events in the tailnets that they are for.
pub(crate) fn deliver(root: &mut Transaction) -> Result<(), Refused> {
    let mut by_tailnet = BTreeMap::<_, Vec<_>>::new();
    for event in std::mem::take(&mut root.share_events) {
        let id = if matches!(event.kind, EventKind::Revoked) { event.user.0 } else { event.share };
        by_tailnet.entry(TailnetId::owning(id)).or_default().push(event);
    }
    for (id, events) in by_tailnet {
        let delivered = tailnets::apply::within(root, id, &mut |txn| {
            let values = events.first().map(|event| event.values(txn, events.len() == 1)).unwrap_or_default();
            let notes = events.iter().map(|event| event.apply(txn)).collect::<Result<Vec<_>, _>>()?;
            // A command has at most one entry in each log.
            let note = notes.into_iter().flatten().reduce(|first, next| AdminAction {
                detail: match first.subject == next.subject {
                    true => format!("{}, and {}", first.detail, next.detail),
                    false => format!("{}; also {}: {}", first.detail, next.subject, next.detail),
                },
                ..first
            });
            let event = note.and_then(|note| audit::event::event(&note.action, note.subject, note.detail));
            audit::event::record_event(
                txn,
                Origin::new("another tailnet", "sharing"),
                event.map(|event| event.noting(values)),
            );
            Ok(Done::Nothing)
        });
        // The other tailnet may have been purged or moved, which must not keep this one from ending a share.
        if events.iter().any(|event| matches!(event.kind, EventKind::Accepted(_))) {
            delivered?;
        }
    }
    Ok(())
}

impl ShareEvent {
    fn values(&self, state: &State, is_alone: bool) -> AuditValues {
        let Some(share) = state.share(self.share) else { return AuditValues::default() };
        let recipient = match &self.kind {
            EventKind::Accepted(name) => Some(name),
            _ => share.recipients.iter().find(|(user, _)| *user == self.user).map(|(_, name)| name),
        };
        about(state, Some(share.terms.node)).with("recipient", recipient.filter(|_| is_alone).cloned())
    }

    fn apply(&self, txn: &mut Transaction) -> Result<Option<AdminAction>, Refused> {
        let note = |action: &str, subject, detail| Ok(Some(AdminAction { action: action.into(), subject, detail }));
        match (&self.kind, txn.share(self.share).cloned()) {
            (EventKind::Accepted(name), Some(mut share)) if share.is_open(txn.now()) && txn.is_active() => {
                if share.recipients.len() >= MAX_RECIPIENTS {
                    return Err(Limit::Recipients(MAX_RECIPIENTS).into());
                }
                let subject = node_label(txn, share.terms.node);
                share.recipients.push((self.user, name.clone()));
                txn.put::<Shares>(share.id, Share { was_accepted: true, ..share });
                note("share.accept", subject, format!("by {name}"))
            }
            (EventKind::Accepted(_), _) => Err(invalid_invitation()),
            (EventKind::Left, Some(mut share)) => {
                let Some(position) = share.recipients.iter().position(|(user, _)| *user == self.user) else {
                    return Ok(None);
                };
                let (subject, (_, name)) = (node_label(txn, share.terms.node), share.recipients.remove(position));
                txn.put::<Shares>(share.id, share);
                note("share.leave", subject, format!("by {name}"))
            }
            (EventKind::Merged(into, name), Some(mut share)) => {
                if share.recipients.iter().any(|(user, _)| *user == self.user) {
                    share.recipients.retain(|(user, _)| ![self.user, *into].contains(user));
                    share.recipients.push((*into, name.clone()));
                    txn.put::<Shares>(share.id, share);
                }
                Ok(None)
            }
            (EventKind::Left | EventKind::Merged(..), None) => Ok(None),
            (EventKind::Revoked, _) => {
                let key = (self.share, self.user.0);
                let Some(received) = txn.tables.received_shares.get(&key).cloned() else { return Ok(None) };
                txn.delete::<ReceivedShares>(&key);
                note("share.revoke", received.name.clone(), format!("invitation {}", self.share))
            }
        }
    }
}

pub fn invalid_invitation() -> Refused {
    Missing::ShareCode.into()
}

/// Adjusts the invitations after cluster time was moved back.
pub(crate) fn rewind(txn: &mut Transaction) {
    for share in txn.tables.shares.clone().values() {
        txn.put::<Shares>(share.id, Share { created: share.created.min(txn.now()), ..Share::clone(share) });
    }
}

pub(crate) fn reindex(ix: &mut index::Indexes, _: &NodeId, old: Option<&GuestAddresses>, new: Option<&GuestAddresses>) {
    old.into_iter().flat_map(GuestAddresses::iter).for_each(|address| _ = ix.features.guest_addresses.remove(&address));
    ix.features.guest_addresses.extend(new.into_iter().flat_map(GuestAddresses::iter));
}

impl State {
    /// Returns this tailnet's invitations, sorted by ID.
    pub fn shares(&self) -> impl Iterator<Item = &Share> {
        self.tables.shares.values().map(AsRef::as_ref)
    }

    pub fn share(&self, id: u64) -> Option<&Share> {
        self.tables.shares.get(&id).map(AsRef::as_ref)
    }

    pub fn received_shares(&self) -> impl Iterator<Item = &ReceivedShare> {
        self.tables.received_shares.values().map(AsRef::as_ref)
    }

    pub fn has_received(&self, share: u64, user: UserId) -> bool {
        self.tables.received_shares.contains_key(&(share, user.0))
    }

    pub fn guests(&self) -> impl Iterator<Item = NodeId> {
        self.tables.guests.keys()
    }

    pub fn guest_addresses(&self, node: NodeId) -> Option<GuestAddresses> {
        self.tables.guests.get(&node).map(|addresses| **addresses)
    }

    /// Returns false if the tailnet certainly shares nothing, without parsing its policy.
    pub fn may_share(&self) -> bool {
        let mentions = |text: &str| text.to_ascii_lowercase().contains("externaltailnets");
        !(self.tables.shares.is_empty() && self.tables.received_shares.is_empty() && self.tables.guests.is_empty())
            || self.policy().is_some_and(|policy| mentions(&policy.text))
    }

    /// Returns a value that changes whenever a record that sharing depends on does. The root's index would also change
    /// with every hosted tailnet.
    pub fn sharing_revision(&self) -> (u64, Vec<KindHash>) {
        const INPUTS: [u8; 10] = [
            SettingsTable::NUMBER,
            PolicyTable::NUMBER,
            PolicyNames::NUMBER,
            Users::NUMBER,
            Nodes::NUMBER,
            Sessions::NUMBER,
            LockActivationTable::NUMBER,
            Shares::NUMBER,
            ReceivedShares::NUMBER,
            Guests::NUMBER,
        ];
        if self.tailnet().is_some() {
            return (self.index(), Vec::new());
        }
        (0, self.state_hash.kinds().filter(|(number, _)| INPUTS.contains(number)).map(|(_, hash)| hash).collect())
    }
}
