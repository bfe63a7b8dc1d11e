//! Creates audit log entries for commands.
//!
//! Entries are part of the state hash, so new wording needs [`State::has_current_rules`].

use crate::apply::{Cause, Transaction};
use crate::credential::{federation, oauth};
use crate::node::posture;
use crate::replica::{invitation, stateful_set};
use crate::{
    Actor, AdminAction, AuditRecord, AuditResource, AuditTarget, AuditValue, AuditValues, Command, Done, Expiry,
    NodeId, Origin, Owner, State, UserId, audit, credential, dns, funnel, id_token, import, lock, log_stream, login,
    node, policy, service, settings, ssh_check, user, webhook,
};
use serde_json::Value;
use std::collections::BTreeSet;

/// The maximum length of each field of an entry, in characters.
const MAX_TEXT: usize = 200;

/// Records a change that has an origin. Without an `event`, the entry describes the cause's command.
pub(crate) fn record(txn: &mut Transaction, cause: Cause, done: &Done, event: Option<AuditEvent>) {
    let Some(origin) = cause.origin else { return };
    let Some(event) = event.or_else(|| describe(txn, cause.command?, done)) else { return };
    let AuditEvent { action, subject, detail, values, actor, expiry, unchanged } = event;
    let Subject { text: subject, resource } = subject;
    let resource = resource.map(|it| AuditResource { name: it.name.as_deref().map(sanitize), ..it });
    let record = AuditRecord {
        id: txn.audit_id(txn.index()),
        time: txn.now(),
        by: sanitize(&origin.by),
        from: sanitize(&origin.from),
        action: sanitize(&action),
        subject: sanitize(&subject),
        detail: sanitize(&detail),
        actor: origin.actor.clone().or(actor),
    };
    let is_truncated = [&subject, &detail].iter().any(|text| text.chars().nth(MAX_TEXT).is_some());
    let text = is_truncated.then(|| (printable(&subject).collect(), printable(&detail).collect()));
    // A change in another tailnet can add an entry here, which is not about that caller.
    let is_callers = origin.actor.is_some() || cause.command.is_some();
    let of_caller = if is_callers { txn.caller.values.clone() } else { AuditValues::default() };
    let values = values.and(of_caller);
    // The text of a note without values is all that readers have.
    let values = Some(values).filter(|values| !values.0.is_empty() || !matches!(cause.command, Some(Command::Note(_))));
    audit::quota::append(txn, cause, done, record, EventDetail { resource, values, text, expiry, unchanged });
}

/// Records a change that a tick made. Ticks have no origin of their own.
pub(crate) fn record_timer(txn: &mut Transaction, action: &str, subject: String) {
    record_event(txn, Origin::new("the cluster", "timer"), event(action, subject, ""));
}

/// Records a change that came from outside this tailnet's own commands.
pub(crate) fn record_event(txn: &mut Transaction, origin: Origin, event: Option<AuditEvent>) {
    record(txn, Cause { origin: Some(&origin), command: None }, &Done::Nothing, event);
}

/// Everything that an entry records about a command, except for the changed fields and the caller.
pub(crate) struct AuditEvent {
    action: String,
    subject: Subject,
    detail: String,
    values: AuditValues,
    actor: Option<Actor>,
    expiry: Option<Expiry>,
    unchanged: Option<Value>,
}

impl AuditEvent {
    pub fn new(action: &str, subject: impl Into<Subject>, detail: impl Into<String>) -> Self {
        Self {
            action: action.into(),
            subject: subject.into(),
            detail: detail.into(),
            values: AuditValues::default(),
            actor: None,
            expiry: None,
            unchanged: None,
        }
    }

    pub fn noting(self, values: AuditValues) -> Self {
        Self { values, ..self }
    }

    /// Adds a value, unless it is empty. The order of values is part of the state hash.
    pub fn with(self, name: &str, value: impl Into<AuditValue>) -> Self {
        Self { values: self.values.with(name, value), ..self }
    }

    /// Sets the actor whose quota the entry counts against if its origin has none.
    pub fn on_behalf_of(self, actor: impl Into<Option<Actor>>) -> Self {
        Self { actor: actor.into(), ..self }
    }

    /// Records the key expiry that the command gave a node.
    pub fn expiring(self, expiry: Expiry) -> Self {
        Self { expiry: Some(expiry), ..self }
    }

    /// Records the field that the command set, if its value is the same as before. Log streams report that value too.
    pub fn setting(self, txn: &Transaction, field: impl Fn(&State) -> Option<Value>) -> Self {
        Self { unchanged: field(txn).filter(|after| field(txn.before()).as_ref() == Some(after)), ..self }
    }
}

/// The parts of an event that are stored in its [`AuditDetail`](super::detail::AuditDetail).
pub(crate) struct EventDetail {
    pub resource: Option<AuditResource>,
    pub values: Option<AuditValues>,
    pub text: Option<(String, String)>,
    pub expiry: Option<Expiry>,
    pub unchanged: Option<Value>,
}

/// The subject of an entry, as text and as a resource.
pub(crate) struct Subject {
    pub text: String,
    pub resource: Option<AuditResource>,
}

impl Subject {
    pub fn new(text: impl Into<String>, target: AuditTarget, name: Option<&str>) -> Self {
        Self { text: text.into(), resource: Some(AuditResource { target, name: name.map(Into::into) }) }
    }

    pub fn node(state: &State, id: NodeId) -> Self {
        Self::new(node_name(state, id), AuditTarget::Node(id), state.node(id).map(|node| node.given_name.as_str()))
    }

    pub fn user(state: &State, id: UserId) -> Self {
        Self::new(user_name(state, id), AuditTarget::User(id), state.user(id).map(|user| user.name.as_str()))
    }

    /// Returns the user or the tags that own a node or a key.
    pub fn owner(state: &State, owner: &Owner) -> Self {
        match owner {
            Owner::User(id) => Self::user(state, *id),
            Owner::Tags(tags) => joined(tags).into(),
        }
    }
}

impl<T: Into<String>> From<T> for Subject {
    fn from(text: T) -> Self {
        Self { text: text.into(), resource: None }
    }
}

pub(crate) fn event(action: &str, subject: impl Into<Subject>, detail: impl Into<String>) -> Option<AuditEvent> {
    Some(AuditEvent::new(action, subject, detail))
}

/// Returns the event of a bare command from its resource's module, or `None` if it changed nothing or is not audited.
///
/// This runs after the rules that follow every command, because events describe their effects too.
fn describe(txn: &Transaction, command: &Command, done: &Done) -> Option<AuditEvent> {
    match command {
        Command::Note(AdminAction { action, subject, detail }) => event(action, subject, detail),
        Command::AdvanceInvitation { id, step } => invitation::describe(txn, id, step),
        Command::AssignReplicaId(replica) => stateful_set::describe(txn, *replica),
        Command::CreateOauthClient { .. } => oauth::describe_creation(txn, done),
        Command::UpdateOauthClient { id, .. } => oauth::describe_update(txn, id),
        Command::DeleteOauthClient { id } => oauth::describe_deletion(txn, id),
        Command::DecideSshCheck { auth_id, approve, .. } => ssh_check::describe(txn, auth_id, *approve),
        Command::EditDns { edit } => dns::apply::describe(txn.before(), edit),
        Command::EditFederatedIdentity { id, .. } => federation::describe(txn, id),
        Command::EditFunnel { edit } => funnel::describe(txn, edit),
        Command::EditLock { edit } => lock::audit::describe(txn, edit),
        Command::EditLogStream { edit } => log_stream::describe(txn, edit),
        Command::EditPostureAttributes { edit } => posture::describe(txn, edit),
        Command::EditServices { edit } => service::apply::describe(txn, edit),
        Command::EditSettings { edit } => settings::describe(txn.before(), edit),
        Command::EditWebhooks { edit } => webhook::apply::describe(txn, edit, done),
        Command::Import { .. } => import::apply::describe(txn, done),
        Command::PutIdTokenKey { .. } => id_token::describe(txn),
        Command::PutPolicy { restores, .. } => policy::describe(txn, *restores),
        _ => [user::audit::describe, credential::audit::describe, login::audit::describe, node::audit::describe]
            .into_iter()
            .find_map(|describe| describe(txn, command, done)),
    }
}

fn user_name(state: &State, id: UserId) -> String {
    state.user(id).map_or_else(|| format!("user {id}"), |user| format!("user {id} ({})", user.name))
}

pub(crate) fn node_name(state: &State, id: NodeId) -> String {
    state.node(id).map_or_else(|| format!("node {id}"), |node| format!("node {id} ({})", node.given_name))
}

pub(crate) fn joined<T: ToString>(set: &BTreeSet<T>) -> String {
    set.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn printable(text: &str) -> impl Iterator<Item = char> {
    text.chars().map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c })
}

/// Truncates a field and replaces control characters, so that it is safe to print on a terminal.
pub(crate) fn sanitize(text: &str) -> String {
    if text.len() <= MAX_TEXT && text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return text.into();
    }
    let shown = printable(text);
    match text.chars().count() {
        0..=MAX_TEXT => shown.collect(),
        _ => shown.take(MAX_TEXT - 1).chain(['…']).collect(),
    }
}
