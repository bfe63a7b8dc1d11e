//! The audit log: who changed what, and when.

pub(crate) mod bulk_index;
pub(crate) mod changes;
pub(crate) mod detail;
pub(crate) mod event;
pub(crate) mod fields;
pub(crate) mod policy;
pub(crate) mod quota;
pub(crate) mod range;
pub(crate) mod revoking;
pub(crate) mod stored_detail;
mod stored_record;
pub(crate) mod values;
pub mod wording;

use crate::index::{Indexes, move_member};
use crate::ordered::{OrdMap, OrdSet};
use crate::{Owner, Time, UserId};
use serde::{Deserialize, Serialize};

/// The action of an entry about a log entry that the replicas have skipped.
pub(crate) const SKIPPED: &str = "cluster.skipped";

/// The author and source of a write. Before format 11, it was used only for the audit log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The prefix of an API key or auth key, an OS user on a replica, or a machine key.
    pub by: String,
    /// An IP address, or a socket.
    pub from: String,
    /// The principal whose share of the audit log the entry counts against. Derived from the command if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub actor: Option<Actor>,
}

impl Origin {
    /// Creates an origin without an [`Actor`].
    pub fn new(by: impl Into<String>, from: impl Into<String>) -> Self {
        Self { by: by.into(), from: from.into(), actor: None }
    }
}

/// The stable identity of a principal, shared by all sessions, links and tokens that derive from it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Actor {
    /// An API key, an OAuth client, an admin socket user, a user with a role above member, or the cluster itself.
    Operator(String),
    /// A user who manages their own nodes.
    Member(UserId),
    /// Tagged nodes, grouped by their first tag.
    Tagged(String),
}

impl Actor {
    /// Returns the actor for a login or a client. Keys and machines are not actors, because there is no limit on how
    /// many can be created.
    pub(crate) fn of_owner(owner: &Owner) -> Self {
        match owner {
            Owner::User(user) => Self::Member(*user),
            Owner::Tags(tags) => Self::Tagged(tags.first().map(ToString::to_string).unwrap_or_default()),
        }
    }
}

/// An audited action that has no command of its own, such as a membership change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminAction {
    /// See [`AuditRecord::action`].
    pub action: String,
    /// See [`AuditRecord::subject`].
    pub subject: String,
    /// See [`AuditRecord::detail`].
    pub detail: String,
}

/// An entry in the audit log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRecord {
    /// See [`crate::State::audit_id`]. It is unique, and increases over time.
    pub id: u64,
    pub time: Time,
    /// See [`Origin::by`].
    pub by: String,
    /// See [`Origin::from`].
    pub from: String,
    /// The resource type and operation, such as `user.create`.
    pub action: String,
    /// The ID and name of the affected resource, such as `node 7 (web-1)`.
    pub subject: String,
    /// The old or new value. May be empty, and never contains a secret.
    pub detail: String,
    /// The principal whose quota the entry counts against. Entries from before 0.3.0 have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub actor: Option<Actor>,
}

impl std::fmt::Display for Actor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Operator(name) | Self::Tagged(name) => f.write_str(name),
            Self::Member(user) => write!(f, "member {user}"),
        }
    }
}

/// A partition of the audit log. Each kind of [`Actor`] has its own list, so that members and nodes can never evict
/// admins' entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AuditList {
    Administration = 1,
    Machines = 2,
    Members = 3,
}

impl AuditList {
    pub const ALL: [Self; 3] = [Self::Administration, Self::Machines, Self::Members];

    pub fn of(actor: &Actor) -> Self {
        match actor {
            Actor::Operator(_) => Self::Administration,
            Actor::Tagged(_) => Self::Machines,
            Actor::Member(_) => Self::Members,
        }
    }

    /// Returns the number of entries that are kept for each actor.
    pub fn quota(self) -> u64 {
        match self {
            Self::Administration => 10_000,
            Self::Machines => 5_000,
            Self::Members => 1_000,
        }
    }

    /// Returns the maximum number of entries in the list. All entries are held in memory, compressed, and in each snapshot.
    fn ceiling(self) -> u64 {
        match self {
            Self::Administration => 50_000,
            Self::Machines | Self::Members => 25_000,
        }
    }
}

/// Indexes entries by list and actor. Entries from before 0.3.0 are attributed to the actor `None`.
#[derive(Clone, Debug, Default)]
pub(super) struct AuditIndex([ListIndex; AuditList::ALL.len()]);

#[derive(Clone, Debug, Default)]
struct ListIndex {
    numbers: OrdMap<Option<Actor>, OrdSet<u64>>,
    by_count: OrdSet<(usize, Option<Actor>)>,
    total: u64,
}

impl AuditIndex {
    fn of(&mut self, list: u64) -> Option<&mut ListIndex> {
        self.0.get_mut(AuditList::ALL.iter().position(|known| *known as u64 == list)?)
    }

    /// Returns the number of the entry to evict after `writer` has added one, if a limit is exceeded.
    pub fn excess(&self, list: AuditList, writer: Actor) -> Option<u64> {
        let index = &self.0[list as usize - 1];
        let own = index.numbers.get(&Some(writer))?;
        if own.len() as u64 > list.quota() {
            return own.get_min().copied();
        }
        let (max_count, largest) = index.by_count.get_max().filter(|_| index.total > list.ceiling())?;
        if own.len() == *max_count && *max_count > 1 { own } else { index.numbers.get(largest)? }.get_min().copied()
    }
}

impl ListIndex {
    fn edit(&mut self, actor: &Option<Actor>, edit: impl FnOnce(&mut OrdSet<u64>)) {
        let numbers = self.numbers.get_or_default(actor.clone());
        let mut counted = (numbers.len(), actor.clone());
        self.by_count.remove(&counted);
        edit(numbers);
        self.total = self.total + numbers.len() as u64 - counted.0 as u64;
        counted.0 = numbers.len();
        if numbers.is_empty() {
            self.numbers.remove(actor);
        } else {
            self.by_count.insert(counted);
        }
    }
}

pub(super) fn reindex(ix: &mut Indexes, key: &(u64, u64), old: Option<&AuditRecord>, new: Option<&AuditRecord>) {
    let (list, number) = *key;
    let skipped = |record: &AuditRecord| (record.action == SKIPPED).then_some(record.id);
    move_member(&mut ix.skipped_entry, old.and_then(skipped), new.and_then(skipped));
    let Some(index) = ix.audit.of(list) else { return };
    if let Some(old) = old {
        index.edit(&old.actor, |numbers| _ = numbers.remove(&number));
    }
    if let Some(new) = new {
        index.edit(&new.actor, |numbers| _ = numbers.insert(number));
    }
}
