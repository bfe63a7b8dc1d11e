//! The sentence of an audit log entry in parts, so that the console can link names and show local times.

use super::summary::shorten;
use quorumscale_state::AuditValue;
use quorumscale_state::wording::{Attribution, Part, Wording};
use schemars::JsonSchema;
use serde::Serialize;

/// The description of an audit log entry, for display.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AuditWording {
    sentence: Vec<AuditPart>,
    /// The details that the sentence leaves out.
    note: Vec<AuditPart>,
    /// How the change was made, such as `Console`.
    #[serde(skip_serializing_if = "Option::is_none")]
    via: Option<String>,
    /// The value of the `by` filter that finds this actor's entries.
    actor_filter: String,
    /// The position in `changes` of a change that the sentence describes fully.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) covers: Option<usize>,
}

/// A piece of a sentence.
#[derive(JsonSchema, Serialize)]
struct AuditPart {
    kind: AuditPartKind,
    text: String,
    /// The resource that a value names, in the same form as the target of a change.
    #[serde(skip_serializing_if = "Option::is_none")]
    target: Option<String>,
}

/// The meaning of a piece of a sentence.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
enum AuditPartKind {
    Words,
    Actor,
    Subject,
    Value,
    Time,
}

impl AuditWording {
    pub(super) fn shorten(&mut self) {
        self.sentence.iter_mut().chain(&mut self.note).for_each(|part| shorten(&mut part.text));
    }
}

impl From<Wording> for AuditWording {
    fn from(Wording { sentence, note, actor: Attribution { via, filter, .. }, covers }: Wording) -> Self {
        let [sentence, note] = [sentence, note].map(|parts| parts.iter().map(AuditPart::of).collect());
        Self { sentence, note, via, actor_filter: filter, covers }
    }
}

impl AuditPart {
    fn of(part: &Part) -> Self {
        let (kind, target) = match part {
            Part::Words(_) => (AuditPartKind::Words, None),
            Part::Actor(_) => (AuditPartKind::Actor, None),
            Part::Subject(_) => (AuditPartKind::Subject, None),
            Part::Value(AuditValue::Text(_)) => (AuditPartKind::Value, None),
            Part::Value(AuditValue::Resource(it)) => (AuditPartKind::Value, Some(it.target.to_string())),
            Part::Value(AuditValue::Time(_)) => (AuditPartKind::Time, None),
        };
        Self { kind, text: part.text(), target }
    }
}
