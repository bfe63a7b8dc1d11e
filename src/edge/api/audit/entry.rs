//! An audit log entry with its typed fields, so that clients don't have to parse its text.

use super::render_record;
use super::summary::{AuditSummary, mentioned, shorten};
use super::wording::AuditWording;
use crate::types;
use quorumscale_admin::history::acting_user;
use quorumscale_log_stream::entry::FieldChange;
use quorumscale_state::wording::Wording;
use quorumscale_state::{AuditAuthor, AuditRecord, AuditTarget, AuditValue, Expiry, NodeId, State, UserId};
use quorumscale_util::redact;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AuditEntry {
    #[serde(flatten)]
    record: types::AuditRecord,
    /// The entry as a sentence. Its text can change between releases.
    description: String,
    wording: AuditWording,
    /// The kind of actor. Absent in entries from 0.3.0 and earlier.
    #[serde(skip_serializing_if = "Option::is_none")]
    author: Option<Author>,
    /// The current name of the user who made the change in the console, if it differs from the one in the entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    renamed_actor: Option<String>,
    /// The resource that the entry is about, if it records one.
    #[serde(skip_serializing_if = "Option::is_none")]
    resource: Option<NamedResource>,
    /// The key expiry that a node was given: `now`, `never` or a time.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_expiry: Option<String>,
    /// The values that the text mentions, by name. Absent in entries from 0.4.0 and earlier.
    #[serde(skip_serializing_if = "Option::is_none")]
    values: Option<BTreeMap<String, Mention>>,
    /// The fields that changed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    changes: Vec<FieldChange>,
    /// The current names of the users and nodes in `changes`, by `user:ID` or `node:ID`. Deleted ones are absent.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    names: BTreeMap<String, String>,
    /// Replaces `changes` if the request has `summary=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    summary: Option<AuditSummary>,
}

/// The kind of caller that made a change.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "AuditAuthor")]
enum Author {
    ApiKey,
    Session,
    Token,
    Socket,
    Node,
    ProviderUser,
    Provider,
    Cluster,
}

/// The resource that an audit log entry is about.
#[derive(JsonSchema, Serialize)]
#[schemars(rename = "AuditResource")]
struct NamedResource {
    /// The resource, in the same form as the target of a change.
    target: String,
    /// Its name when the entry was written. Keys have none.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
}

/// A value in an audit log entry.
#[derive(JsonSchema, Serialize)]
#[serde(untagged)]
#[schemars(rename = "AuditValue")]
enum Mention {
    Text(String),
    Time { time: String },
    Resource(NamedResource),
}

impl From<AuditValue> for Mention {
    fn from(value: AuditValue) -> Self {
        match value {
            AuditValue::Text(text) => Self::Text(text),
            AuditValue::Time(time) => Self::Time { time: time.to_string() },
            AuditValue::Resource(it) => Self::Resource(NamedResource { target: it.target.to_string(), name: it.name }),
        }
    }
}

impl AuditEntry {
    pub(super) fn of(view: &State, record: &AuditRecord) -> Self {
        let facts = view.audit_facts(record.id);
        let author = facts.as_ref().map(|facts| Author::of(&facts.author));
        let wording = Wording::of(record, facts.as_ref());
        let facts = facts.unwrap_or_default();
        let changes = FieldChange::list(facts.changes);
        Self {
            record: render_record(record),
            description: wording.description(),
            wording: wording.into(),
            author,
            renamed_actor: renamed_actor(view, record, &facts.author),
            resource: facts.resource.map(|it| NamedResource { target: it.target.to_string(), name: it.name }),
            key_expiry: facts.expiry.map(|expiry| match expiry {
                Expiry::Never => "never".to_owned(),
                Expiry::Now => "now".to_owned(),
                Expiry::At(time) => time.to_string(),
            }),
            values: facts.values.map(|values| values.0.into_iter().map(|(name, value)| (name, value.into())).collect()),
            names: changes.iter().flat_map(mentioned).filter_map(|it| with_name(view, &user_or_node(&it)?)).collect(),
            changes,
            summary: None,
        }
    }

    /// Reduces the entry to the part that the history of `focus` shows.
    pub(super) fn summarized(mut self, focus: &str) -> Self {
        let changes = std::mem::take(&mut self.changes);
        let summary = AuditSummary::of(&self.record.action, &changes, self.wording.covers.take(), focus);
        let targets: Vec<String> = summary.changes.iter().flat_map(mentioned).collect();
        self.names.retain(|target, _| targets.contains(target));
        self.summary = Some(summary);
        self.wording.shorten();
        for text in [&mut self.record.subject, &mut self.record.detail, &mut self.description] {
            shorten(text);
        }
        for value in self.values.iter_mut().flat_map(|values| values.values_mut()) {
            if let Mention::Text(text) = value {
                shorten(text);
            }
        }
        self
    }
}

impl Author {
    fn of(author: &AuditAuthor) -> Self {
        match author {
            AuditAuthor::ApiKey => Self::ApiKey,
            AuditAuthor::Session => Self::Session,
            AuditAuthor::Token { .. } => Self::Token,
            AuditAuthor::Socket => Self::Socket,
            AuditAuthor::Node => Self::Node,
            AuditAuthor::ProviderUser => Self::ProviderUser,
            AuditAuthor::Provider => Self::Provider,
            AuditAuthor::Cluster => Self::Cluster,
        }
    }
}

fn user_or_node(target: &str) -> Option<AuditTarget> {
    match target.split_once(':')? {
        ("user", id) => Some(AuditTarget::User(UserId(id.parse().ok()?))),
        ("node", id) => Some(AuditTarget::Node(NodeId(id.parse().ok()?))),
        _ => None,
    }
}

/// Returns the current names of an entry's actor and resource. Each is empty unless it is an existing user or node.
pub(super) fn current_names(view: &State, record: &AuditRecord) -> (String, String) {
    let (author, target) = view.audit_author_and_target(record.id);
    let actor = acting_user(view, record, &author).map(|user| user.name.clone());
    let resource = target.and_then(|target| with_name(view, &target)).map(|(_, name)| name);
    (actor.unwrap_or_default(), resource.unwrap_or_default())
}

fn renamed_actor(view: &State, record: &AuditRecord, author: &AuditAuthor) -> Option<String> {
    let user = acting_user(view, record, author).filter(|_| *author == AuditAuthor::Session)?;
    // A sign-in link has a name of its own, and the entry names the user at its end.
    let is_named = |name: &String| {
        let by = &record.by;
        by == name || by.starts_with(&format!("{name} (")) || by.ends_with(&format!(" user {name})"))
    };
    (!is_named(&user.name) && !is_named(&user.email)).then(|| redact::text(&user.name).into_owned())
}

/// Returns a target and its current name, if it is an existing user or node.
fn with_name(view: &State, target: &AuditTarget) -> Option<(String, String)> {
    let name = match target {
        AuditTarget::User(id) => view.user(*id)?.name.as_str(),
        AuditTarget::Node(id) => view.node(*id)?.given_name.as_str(),
        _ => return None,
    };
    Some((target.to_string(), redact::text(name).into_owned()))
}
