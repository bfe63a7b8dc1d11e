//! Change notifications for subscribers to the state.

use crate::{AuthId, NodeId, ReplicaId, ServiceName, SessionId, State, UserId};

/// A change made by a command. The new value is in the accompanying view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// A node was registered.
    NodeAdded(NodeId),
    /// A node was deleted.
    NodeRemoved(NodeId),
    /// A node changed. `what` lists the affected parts.
    NodeChanged {
        node: NodeId,
        what: NodeChange,
    },
    /// A node's custom posture attributes changed. Peers never receive them, but the policy may depend on them.
    PostureChanged(NodeId),
    /// A user's record changed.
    UserChanged(UserId),
    PolicyChanged,
    /// The settings or the server's keys changed.
    SettingsChanged,
    /// Only settings changed that no name or address depends on, such as the key expiry.
    LifetimesChanged,
    /// A tailnet-wide setting was set or unset.
    StoredSettingsChanged,
    /// DNS records or name servers changed, or something that they depend on did (a CNAME target or an app connector).
    DnsChanged,
    /// Funnel was enabled or disabled, an ingress joined, left or reported, or the names that can be public changed.
    FunnelChanged,
    /// A replica was added or removed, or its addresses or relay changed.
    ReplicasChanged(ReplicaId),
    /// A pending login or SSH check was decided or deleted.
    LoginDecided(AuthId),
    /// A session was closed, for any reason.
    SessionClosed(SessionId),
    /// A service or its hosts changed. A rename is reported under both names.
    ServiceChanged {
        service: ServiceName,
        what: ServiceChange,
    },
    /// A node's `Hostinfo.ServicesHash` no longer matches its stored advertisement. This is repeated whenever the node
    /// or its sessions change, until the advertisement has been requested again.
    ServicesHashChanged(NodeId),
    /// Tailnet lock was enabled or disabled, or its log or the consent to enable it changed.
    LockChanged,
}

/// The parts of a service that changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServiceChange {
    /// The service was created, edited or deleted.
    pub record: bool,
    /// The result of [`State::service_hosts`].
    pub hosts: bool,
    /// The host of some clients, possibly only of those that come online later.
    pub routing: bool,
    /// An approval or an advertisement, which does not affect any map on its own. The service may not exist.
    pub status: bool,
}

/// The parts of a node that changed, ordered from cheapest to most expensive to send to peers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeChange {
    /// The online status or the last-seen time.
    pub online: bool,
    pub endpoints: bool,
    /// The home relay.
    pub home_derp: bool,
    pub disco_key: bool,
    /// The node key, its expiry or its tailnet lock signature.
    pub key: bool,
    /// Anything that requires resending the whole record: name, owner, tags, addresses, routes or host info. Excludes
    /// `NetInfo`, from which peers need only the home relay, and `ServicesHash`.
    pub record: bool,
}

impl NodeChange {
    /// Returns true if nothing changed.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The changes from one batch of log entries.
#[derive(Clone, Debug)]
pub struct Batch {
    /// The log index of the batch's last command. `view` is the state at this index.
    pub index: u64,
    pub view: std::sync::Arc<State>,
    pub changes: Vec<Change>,
}
