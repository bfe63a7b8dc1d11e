//! Decides whether a node has access to the tailnet: device approval, key expiry and disabled users.
//!
//! [`State::node_access`] is the only function that makes this decision. For device approval it reads
//! `Node::awaits_approval`, which registration sets (`state/apply/register.rs`) and an admin changes with
//! [`Command::SetNodeApproval`](crate::Command::SetNodeApproval). These callers enforce the result (paths start
//! with the crate):
//!
//! | A node that awaits approval | Enforced in |
//! |---|---|
//! | is left out of the policy's tailnet, so it has no peers and no rule matches it | `policy/tailnet.rs`, `policy/compiled_policies.rs` |
//! | gets a map without peers, packet filter, SSH rules or DNS settings | `netmap/render/mod.rs` |
//! | is reported to its client as not authorized | `control/machine/identity.rs`, `netmap/render/node.rs` |
//! | cannot use the built-in relay, if the relay verifies clients | `derp/authorize.rs` |
//! | cannot pass an SSH check | `control/machine/operations/ssh.rs`, `state/apply/ssh.rs` |
//! | is not chosen as the primary router of a subnet | `state/apply/routes.rs` |
//! | is not a host of any service | `state/service/host.rs` |
//! | is not resolved as the target of a CNAME record | `dns/managed.rs` |
//! | cannot get a TLS certificate | `state/acme_challenge.rs` |
//!
//! Code that grants a node anything else, or selects it for a role, takes an [`Authorized`], which also applies
//! tailnet lock. An unsigned node only keeps its map, its relay and the lock's own endpoints, which it needs to get
//! signed. An expired router or app connector stays the last choice, so that its traffic doesn't leave the tailnet.

use crate::{Node, NodeId, Owner, State, Time};

/// Whether a node has access to the tailnet and, if not, why.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum NodeAccess {
    Granted,
    /// The node's key has expired. Its peers still list it, marked as expired, but cannot reach it.
    Expired,
    /// An admin has not approved the node or has revoked the approval, or the tailnet is suspended.
    AwaitingApproval,
    /// The node's user is disabled.
    UserDisabled,
}

impl NodeAccess {
    /// Returns true if the node may use the tailnet.
    pub fn is_granted(self) -> bool {
        self == Self::Granted
    }
}

/// A node that has access to the tailnet and is not locked out. Only [`State::authorize`] creates one.
#[derive(Clone, Copy, Debug)]
pub struct Authorized<'n>(&'n Node);

impl<'n> Authorized<'n> {
    /// Returns the node, for a borrow that outlives this value.
    pub fn node(self) -> &'n Node {
        self.0
    }
}

impl std::ops::Deref for Authorized<'_> {
    type Target = Node;

    fn deref(&self) -> &Node {
        self.0
    }
}

/// The reason that a node is not [`Authorized`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denied {
    #[error("this node's key has expired: log in again")]
    Expired,
    #[error("this node has not been approved: ask an admin to approve it")]
    AwaitingApproval,
    #[error("this node's user is disabled: ask an admin")]
    UserDisabled,
    #[error("this node is locked out by tailnet lock: run \"tailscale lock status\" to see how to sign it")]
    LockedOut,
}

/// The reason that a node has no access, in the detail that pages, the console and the CLI report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum NoAccess {
    Suspended,
    UserDisabled,
    Rejected,
    NeedsApproval,
    Expired,
    LockedOut,
}

impl NoAccess {
    /// Returns a sentence with the cause and the next step.
    pub fn message(self, name: &str) -> String {
        match self {
            Self::Suspended => format!("{name} cannot connect until a cluster operator resumes the tailnet."),
            Self::UserDisabled => format!("{name} cannot connect until an admin enables its user."),
            Self::Rejected => format!("An admin rejected {name}. Contact them if it needs access."),
            Self::NeedsApproval => format!("{name} cannot connect until an admin approves it."),
            Self::Expired => format!("{name} has logged out or expired. Run \"tailscale up\" on it to log in again."),
            Self::LockedOut => format!("{name} is locked out by tailnet lock until an admin signs it."),
        }
    }
}

impl State {
    /// Returns the reason that a node fails [`Self::authorize`], if it does.
    pub fn no_access(&self, node: &Node, now: Time) -> Option<NoAccess> {
        Some(match self.authorize(node, now).err()? {
            _ if !self.is_active() => NoAccess::Suspended,
            Denied::UserDisabled => NoAccess::UserDisabled,
            Denied::AwaitingApproval if node.rejected => NoAccess::Rejected,
            Denied::AwaitingApproval => NoAccess::NeedsApproval,
            Denied::Expired => NoAccess::Expired,
            Denied::LockedOut => NoAccess::LockedOut,
        })
    }

    /// Checks that a node has access at `now`, and is signed if tailnet lock is on.
    pub fn authorize<'n>(&self, node: &'n Node, now: Time) -> Result<Authorized<'n>, Denied> {
        match self.node_access(node, now) {
            NodeAccess::Granted if self.is_locked_out(node.id) => Err(Denied::LockedOut),
            NodeAccess::Granted => Ok(Authorized(node)),
            NodeAccess::Expired => Err(Denied::Expired),
            NodeAccess::AwaitingApproval => Err(Denied::AwaitingApproval),
            NodeAccess::UserDisabled => Err(Denied::UserDisabled),
        }
    }

    /// Like [`Self::authorize`], counting only expiries that have been applied.
    pub fn authorize_applied<'n>(&self, node: &'n Node) -> Result<Authorized<'n>, Denied> {
        self.authorize(node, Time(i64::MIN))
    }

    /// Looks up a node that passes [`Self::authorize_applied`].
    pub fn authorized(&self, id: NodeId) -> Option<Authorized<'_>> {
        self.authorize_applied(self.node(id)?).ok()
    }

    /// Returns whether a node has access at `now`. Maps, relays, DNS, routes, SSH and certificates all rely on this
    /// check.
    pub fn node_access(&self, node: &Node, now: Time) -> NodeAccess {
        let is_disabled = |id| self.user(id).is_some_and(|user| user.is_disabled());
        if matches!(node.owner, Owner::User(id) if is_disabled(id)) {
            NodeAccess::UserDisabled
        } else if node.awaits_approval || !self.is_active() {
            NodeAccess::AwaitingApproval
        } else if node.is_expired(now) {
            NodeAccess::Expired
        } else {
            NodeAccess::Granted
        }
    }

    /// Returns whether a node has access, counting only expiries that have been applied. The result can be cached until
    /// the next [`Change`](crate::Change) to the node.
    pub fn applied_node_access(&self, node: &Node) -> NodeAccess {
        self.node_access(node, Time(i64::MIN))
    }

    /// Returns true if the policy applies to the node, so that its peers list it. The node may still be expired.
    pub fn is_authorized(&self, node: &Node) -> bool {
        matches!(self.applied_node_access(node), NodeAccess::Granted | NodeAccess::Expired)
    }

    /// Returns true if the node's client should offer a login: its key has expired, or its user is disabled.
    pub fn needs_login(&self, node: &Node, now: Time) -> bool {
        node.is_expired(now) || self.node_access(node, now) == NodeAccess::UserDisabled
    }
}

impl Node {
    /// Returns true if the node's key has expired at `now`, even if the leader has not applied the expiry yet.
    pub fn is_expired(&self, now: Time) -> bool {
        self.expired || self.expiry.is_some_and(|expiry| expiry <= now)
    }
}
