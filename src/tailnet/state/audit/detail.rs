//! The parts of an audit entry that don't fit its record: its resource, the fields that changed, and truncated text.
//! Every entry of format 11 or later has them.

use super::stored_detail::StoredDetail;
use crate::index::Indexes;
use crate::ordered::{OrdMap, OrdSet};
use crate::{Actor, ApiKeyId, AuditRecord, AuditValues, AuthKeyId, Expiry, NodeId, ServiceName, State, UserId};
use quorumscale_util::redact;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::borrow::Cow;
use std::fmt;

/// The maximum size of the details that have changes or text. They are held in memory and in each snapshot.
const MAX_BYTES: usize = 16 << 20;
/// A larger entry is stored without its changes. Making room for them could shorten all earlier entries of its actor.
pub(super) const MAX_ENTRY_BYTES: usize = MAX_BYTES / 2;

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
    /// A console session or sign-in link.
    Session(String),
    Policy,
    /// The DNS records, whose names are the fields.
    Dns,
    /// The reserved addresses, whose prefixes are the fields.
    Addresses,
    Settings,
    /// The features and connections that a tailnet has, whose names are the fields.
    Tailnet,
    /// A record that a feature owns, such as a `share`.
    Feature {
        kind: String,
        id: u64,
    },
}

/// The resource that an entry is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditResource {
    pub target: AuditTarget,
    /// Its name when the entry was written. Keys have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}

/// The typed form of an entry, without secrets.
#[derive(Clone, Debug, Default)]
pub struct AuditFacts {
    pub author: AuditAuthor,
    /// `None` for an entry about the whole tailnet, or about several resources.
    pub resource: Option<AuditResource>,
    pub changes: Vec<AuditChange>,
    /// `None` before format 12.
    pub values: Option<AuditValues>,
    /// The name, tags or routes that a command set, if the resource already had them.
    pub unchanged: Option<Value>,
    /// The key expiry that a command gave a node.
    pub expiry: Option<Expiry>,
}

/// The kind of caller that made a change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditAuthor {
    ApiKey,
    /// A console session or sign-in.
    Session,
    /// The token of an OAuth client or a federated identity.
    Token {
        client: String,
    },
    /// A user of the admin socket.
    Socket,
    /// A Tailscale client.
    Node,
    /// An interactive OIDC login.
    ProviderUser,
    /// A background update from an identity provider, such as SCIM or a token refresh.
    Provider,
    /// The cluster itself, such as a timer or the autopilot.
    #[default]
    Cluster,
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
            Self::Session(id) => write!(f, "session:{id}"),
            Self::Policy => f.write_str("policy"),
            Self::Dns => f.write_str("dns"),
            Self::Addresses => f.write_str("addresses"),
            Self::Tailnet => f.write_str("tailnet"),
            Self::Settings => f.write_str("settings"),
            Self::Feature { kind, id } => write!(f, "{kind}:{id}"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AuditDetail {
    pub actor: Actor,
    #[serde(default)]
    pub author: AuditAuthor,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expiry: Option<Expiry>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resource: Option<AuditResource>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values: Option<AuditValues>,
    /// The whole subject and detail, if the record has only their beginnings.
    pub text: Option<(String, String)>,
    pub changes: Vec<AuditChange>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unchanged: Option<Value>,
}

impl AuditDetail {
    /// Returns the parts that have a bounded size, which are kept for as long as the entry is.
    pub fn shortened(&self) -> Self {
        Self { text: None, changes: Vec::new(), unchanged: None, ..self.clone() }
    }
}

/// Each actor's entries with details that can be shortened, and their size.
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

    /// Counts bytes against an actor's share, and returns the actor's entries.
    pub(super) fn charge(&mut self, actor: Actor, size: usize) -> &mut OrdSet<u64> {
        let (bytes, ids) = self.by_actor.get_or_default(actor);
        *bytes += size;
        self.bytes += size;
        ids
    }
}

pub(crate) fn reindex(ix: &mut Indexes, id: &u64, old: Option<&StoredDetail>, new: Option<&StoredDetail>) {
    let index = &mut ix.audit_details;
    let charge = |detail: &StoredDetail| {
        let actor: Actor = serde_json::from_str(StoredDetail::charged_actor(detail.json())?).ok()?;
        Some((actor, detail.json().len()))
    };
    if let Some((actor, size)) = old.and_then(charge)
        && let Some((bytes, mut ids)) = index.by_actor.remove(&actor)
    {
        index.bytes -= size;
        if bytes > size {
            ids.remove(id);
            index.by_actor.insert(actor, (bytes - size, ids));
        }
    }
    if let Some((actor, size)) = new.and_then(charge) {
        index.charge(actor, size).insert(*id);
    }
}

impl State {
    /// Returns an entry as readers get it: with its whole text, and without secrets.
    pub fn audit_entry<'r>(&self, record: &'r AuditRecord) -> Cow<'r, AuditRecord> {
        let text = self.tables.audit_details.stored(&record.id).and_then(|detail| detail.read(StoredDetail::text));
        let (subject, detail) =
            text.as_ref().map_or((&record.subject, &record.detail), |(subject, detail)| (subject, detail));
        match (redact::text(subject), redact::text(detail)) {
            (Cow::Borrowed(_), Cow::Borrowed(_)) if text.is_none() => Cow::Borrowed(record),
            (subject, detail) => {
                Cow::Owned(AuditRecord { subject: subject.into(), detail: detail.into(), ..record.clone() })
            }
        }
    }

    /// Returns the typed form of an entry, or `None` if it was written before all replicas supported format 11.
    // Inlining lets an export of the whole log decode at its own crate's optimization level.
    #[inline]
    pub fn audit_facts(&self, id: u64) -> Option<AuditFacts> {
        let AuditDetail { author, expiry, resource, values, changes, unchanged, .. } =
            self.tables.audit_details.stored(&id)?.read(StoredDetail::decode)?;
        let mut facts = AuditFacts { author, resource, changes, values, unchanged, expiry };
        facts.changes.iter_mut().flat_map(|change| [&mut change.before, &mut change.after]).for_each(redact::json);
        facts.unchanged.iter_mut().for_each(redact::json);
        if let Some(name) = facts.resource.as_mut().and_then(|resource| resource.name.as_mut()) {
            *name = redact::text(name).into_owned();
        }
        for (_, value) in facts.values.iter_mut().flat_map(|values| &mut values.0) {
            if let Some(text) = value.text_mut() {
                *text = redact::text(text).into_owned();
            }
        }
        Some(facts)
    }

    /// Returns the changes of an entry, without secrets.
    pub fn audit_changes(&self, id: u64) -> Vec<AuditChange> {
        self.audit_facts(id).map(|facts| facts.changes).unwrap_or_default()
    }

    /// Returns the author and the resource of [`State::audit_facts`], and is fast enough for a search of all entries.
    pub fn audit_author_and_target(&self, id: u64) -> (AuditAuthor, Option<AuditTarget>) {
        let detail = self.tables.audit_details.stored(&id);
        detail.and_then(|detail| detail.read(StoredDetail::author_and_target)).unwrap_or_default()
    }

    /// Returns false if [`State::audit_facts`] has no reference to the target, so that a search can skip the entry.
    pub fn audit_facts_may_mention(&self, id: u64, target: &AuditTarget) -> bool {
        self.tables.audit_details.stored(&id).is_some_and(|it| it.read(|json| StoredDetail::may_mention(json, target)))
    }
}
