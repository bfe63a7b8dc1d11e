//! The parts of an audit entry that don't fit its record: the fields that changed, and text that was truncated.

use super::index::Indexes;
use super::{Actor, ApiKeyId, AuditRecord, AuthKeyId, NodeId, ServiceName, State, UserId};
use imbl::{OrdMap, OrdSet};
use quorumscale_util::redact;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::borrow::Cow;
use std::fmt;

/// The maximum size of all details. They are held in memory and in each snapshot.
const MAX_BYTES: usize = 16 << 20;

/// The values of a field before and after a command. `null` means that the field was unset or its target didn't exist.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditChange {
    pub target: AuditTarget,
    pub field: String,
    pub before: Value,
    pub after: Value,
}

/// The resource that a change applies to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditTarget {
    Node(NodeId),
    User(UserId),
    /// An OAuth client or a federated identity.
    Client(String),
    AuthKey(AuthKeyId),
    ApiKey(ApiKeyId),
    Service(ServiceName),
    Webhook(u64),
    Policy,
    /// The DNS records, whose names are the fields.
    Dns,
    /// The reserved addresses, whose prefixes are the fields.
    Addresses,
    Settings,
}

/// The kind of credential that authenticated a request on the network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditCredential {
    ApiKey,
    Session,
    /// The token of an OAuth client or a federated identity.
    Token {
        client: String,
    },
}

impl fmt::Display for AuditTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(id) => write!(f, "node:{id}"),
            Self::User(id) => write!(f, "user:{id}"),
            Self::Client(id) => write!(f, "client:{id}"),
            Self::AuthKey(id) => write!(f, "authkey:{id}"),
            Self::ApiKey(id) => write!(f, "apikey:{id}"),
            Self::Service(name) => write!(f, "{name}"),
            Self::Webhook(id) => write!(f, "webhook:{id}"),
            Self::Policy => f.write_str("policy"),
            Self::Dns => f.write_str("dns"),
            Self::Addresses => f.write_str("addresses"),
            Self::Settings => f.write_str("settings"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AuditDetail {
    pub actor: Actor,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credential: Option<AuditCredential>,
    /// The whole subject and detail, if the record has only their beginnings.
    pub text: Option<(String, String)>,
    pub changes: Vec<AuditChange>,
}

/// Each actor's entries with details, and their size.
#[derive(Clone, Debug, Default)]
pub(crate) struct DetailIndex {
    by_actor: OrdMap<Actor, (usize, OrdSet<u64>)>,
    bytes: usize,
}

impl DetailIndex {
    /// Returns the oldest entry of the actor who uses the most space, if the details exceed their limit.
    pub fn excess(&self) -> Option<u64> {
        let largest = (self.bytes > MAX_BYTES).then(|| self.by_actor.values().max_by_key(|(bytes, _)| *bytes));
        largest??.1.get_min().copied()
    }
}

pub(crate) fn reindex(ix: &mut Indexes, id: &u64, old: Option<&AuditDetail>, new: Option<&AuditDetail>) {
    let index = &mut ix.audit_details;
    let size = |detail| super::table::stored_value::<AuditDetail>(detail).len();
    if let Some(old) = old
        && let Some((bytes, ids)) = index.by_actor.remove(&old.actor)
    {
        let size = size(old);
        index.bytes -= size;
        if bytes > size {
            index.by_actor.insert(old.actor.clone(), (bytes - size, ids.without(id)));
        }
    }
    if let Some(new) = new {
        let (size, (bytes, ids)) = (size(new), index.by_actor.entry(new.actor.clone()).or_default());
        ids.insert(*id);
        *bytes += size;
        index.bytes += size;
    }
}

#[doc(hidden)]
impl State {
    /// Returns an entry as readers get it: with its whole text, and without secrets.
    pub fn audit_entry<'r>(&self, record: &'r AuditRecord) -> Cow<'r, AuditRecord> {
        let text = self.tables.audit_details.get(&record.id).and_then(|detail| detail.text.as_ref());
        let (subject, detail) = text.map_or((&record.subject, &record.detail), |(subject, detail)| (subject, detail));
        match (redact::text(subject), redact::text(detail)) {
            (Cow::Borrowed(_), Cow::Borrowed(_)) if text.is_none() => Cow::Borrowed(record),
            (subject, detail) => {
                Cow::Owned(AuditRecord { subject: subject.into(), detail: detail.into(), ..record.clone() })
            }
        }
    }

    /// Returns the kind of credential behind an entry, if it was written through the network API.
    pub fn audit_credential(&self, id: u64) -> Option<&AuditCredential> {
        self.tables.audit_details.get(&id)?.credential.as_ref()
    }

    /// Returns the changes of an entry, without secrets.
    pub fn audit_changes(&self, id: u64) -> Vec<AuditChange> {
        let mut changes = self.tables.audit_details.get(&id).map(|detail| detail.changes.clone()).unwrap_or_default();
        changes.iter_mut().flat_map(|change| [&mut change.before, &mut change.after]).for_each(redact::json);
        changes
    }
}
