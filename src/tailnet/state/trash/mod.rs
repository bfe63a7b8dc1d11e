//! Deleted nodes, users, services and applications that an admin can still restore.
//!
//! A deletion removes the records as it always has, so nothing else has to know about the trash. `retention` keeps
//! copies of them, and `edit` restores or purges those.
//!
//! # Rules
//!
//! A user is restored with the nodes that were deleted with them. Nodes that one caller deletes less than two seconds
//! apart, as a script does, form one deletion. To restore all of them, pass its number to `trash restore`.
//!
//! The settings `trash.retention` and `trash.max_size_mib` limit the trash. When it is full, the caller who has deleted
//! the most loses their oldest items.

pub(crate) mod decisions;
mod edit;
mod retention;

pub use edit::TrashEdit;
pub(crate) use retention::{capture, expire, follow_merge, next_due, rewind, set_limits};

use crate::index::Indexes;
use crate::ordered::OrdSet;
use crate::table::lifecycle::SavedParts;
use crate::{
    Actor, HostApproval, Node, NodeId, PostureAttribute, PostureName, Service, ServiceName, State, Time, User, people,
};
use quorumscale_tka as tka;
use quorumscale_tka;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

/// The ID of a deletion, and an item's position in it.
type ItemKey = (u64, u64);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TrashItem {
    pub deleted: Time,
    /// The caller's name in the audit log.
    pub by: String,
    /// The principal whose share of the trash the item counts against.
    actor: Option<Actor>,
    /// The stored size of the content, in bytes.
    size: u64,
    pub content: Deleted,
}

/// A resource, and the records that were deleted with it. Credentials are not kept.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Deleted {
    User(Box<DeletedUser>),
    Node(Box<DeletedNode>),
    Service(Service, Vec<(NodeId, HostApproval)>),
    App(Box<crate::apps::App>),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeletedUser {
    #[serde(flatten)]
    pub(crate) user: User,
    /// Includes the end date, but no access requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) person: Option<people::Person>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) parts: SavedParts,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    memberships: people::directory::Memberships,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeletedNode {
    pub node: Node,
    attributes: BTreeMap<PostureName, PostureAttribute>,
    lock_key: Option<tka::LockKey>,
    signature: Option<tka::NodeKeySignature>,
    approvals: Vec<(ServiceName, HostApproval)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    implied_route: Option<ipnet::IpNet>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    parts: SavedParts,
}

/// The `trash` settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrashLimits {
    pub retention: Duration,
    pub max_bytes: u64,
}

impl Default for TrashLimits {
    fn default() -> Self {
        Self { retention: Duration::from_secs(30 * 24 * 60 * 60), max_bytes: 32 << 20 }
    }
}

impl Deleted {
    pub fn kind(&self) -> &'static str {
        match self {
            Self::User(_) => "user",
            Self::Node(_) => "node",
            Self::Service(..) => "service",
            Self::App(_) => "app",
        }
    }

    pub fn name(&self) -> &str {
        match self {
            Self::User(deleted) => &deleted.user.name,
            Self::Node(deleted) => &deleted.node.given_name,
            Self::Service(service, _) => service.name.as_str(),
            Self::App(app) => app.name.label(),
        }
    }

    /// Returns the most specific way to select the resource in a [`TrashEdit`].
    pub fn target(&self) -> String {
        match self {
            Self::User(deleted) => format!("user:{}", deleted.user.id),
            Self::Node(deleted) => format!("node:{}", deleted.node.id),
            Self::Service(service, _) => service.name.to_string(),
            Self::App(app) => app.name.to_string(),
        }
    }

    pub fn addresses(&self) -> Vec<IpAddr> {
        match self {
            Self::User(_) | Self::App(_) => Vec::new(),
            Self::Node(deleted) => deleted.node.addresses().collect(),
            Self::Service(service, _) => service.addresses().collect(),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct TrashIndex {
    addresses: OrdSet<(IpAddr, ItemKey)>,
    bytes: u64,
}

impl TrashIndex {
    pub fn holds(&self, address: IpAddr) -> bool {
        self.addresses.range((address, (0, 0))..).next().is_some_and(|(held, _)| *held == address)
    }
}

pub(crate) fn reindex(ix: &mut Indexes, key: &ItemKey, old: Option<&TrashItem>, new: Option<&TrashItem>) {
    if let Some(old) = old {
        ix.features.trash.bytes -= old.size;
        old.content
            .addresses()
            .into_iter()
            .for_each(|address| _ = ix.features.trash.addresses.remove(&(address, *key)));
    }
    if let Some(new) = new {
        ix.features.trash.bytes += new.size;
        ix.features.trash.addresses.extend(new.content.addresses().into_iter().map(|address| (address, *key)));
    }
}

/// Returns the items with the IDs of their deletions, oldest first.
pub fn items(state: &State) -> impl DoubleEndedIterator<Item = (u64, &TrashItem)> {
    state.tables.trash.iter().map(|((deletion, _), item)| (*deletion, &**item))
}

pub fn limits(state: &State) -> TrashLimits {
    state.tables.trash_limits.get(&()).map(|limits| **limits).unwrap_or_default()
}

/// Returns true if a deleted node would be kept, without pushing anything out.
pub fn has_room(state: &State) -> bool {
    !limits(state).retention.is_zero() && state.indexes.features.trash.bytes < limits(state).max_bytes / 4 * 3
}

/// Returns when an item is purged. Jumps in cluster time don't count, so that a wrong clock cannot empty the trash.
pub fn expiry(state: &State, item: &TrashItem) -> Time {
    end_of(state, item.deleted, limits(state).retention)
}

pub(crate) fn end_of(state: &State, deleted: Time, retention: Duration) -> Time {
    let jumps = state.tables.clock_history.get(&()).into_iter().flat_map(|history| &history.jumps);
    let skipped: Duration = jumps.filter(|jump| jump.from >= deleted).map(|jump| jump.to.since(jump.from)).sum();
    deleted + retention + skipped
}
