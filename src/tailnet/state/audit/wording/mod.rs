//! Words an audit entry as a sentence, such as "alice renamed the machine web to db", for every reader.
//!
//! Sentences are built from an entry's typed fields when it is read. An entry without values, such as one from 0.4.0 or
//! earlier, gets its action's general sentence, with its text as stored.

mod actor;
mod phrases;
mod templates;
#[cfg(test)]
mod tests;

use crate::{AuditFacts, AuditRecord, AuditValue, Expiry};
pub use actor::Attribution;
use serde_json::Value;
use templates::Template;

/// The description of an entry.
#[derive(Debug)]
pub struct Wording {
    pub sentence: Vec<Part>,
    /// The details that the sentence leaves out.
    pub note: Vec<Part>,
    pub actor: Attribution,
    /// The position of a change that the sentence describes fully, so that readers don't list it again.
    pub covers: Option<usize>,
}

/// A piece of a sentence. Everything but the words comes from users or clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    Words(String),
    Actor(String),
    Subject(String),
    Value(AuditValue),
}

impl Wording {
    pub fn of(record: &AuditRecord, facts: Option<&AuditFacts>) -> Self {
        let (actor, no_facts) = (Attribution::of(record, facts), AuditFacts::default());
        let entry = Entry { record, facts: facts.unwrap_or(&no_facts) };
        let Template { sentence, note, covers } = Template::of(&entry);
        let phrase = phrases::general(&record.action).unwrap_or("{actor} performed {action} on {subject}");
        let fill = |template: &str| entry.fill(template, &actor, covers);
        Self { sentence: fill(&sentence.replace("{phrase}", phrase)), note: fill(&note), actor, covers }
    }

    /// Returns the sentence as plain text.
    pub fn description(&self) -> String {
        self.sentence.iter().map(Part::text).collect()
    }
}

impl Part {
    pub fn text(&self) -> String {
        match self {
            Self::Words(text) | Self::Actor(text) | Self::Subject(text) | Self::Value(AuditValue::Text(text)) => {
                text.clone()
            }
            Self::Value(AuditValue::Time(time)) => time.to_string(),
            Self::Value(AuditValue::Resource(it)) => it.name.clone().unwrap_or_else(|| it.target.to_string()),
        }
    }
}

struct Entry<'a> {
    record: &'a AuditRecord,
    facts: &'a AuditFacts,
}

impl Entry<'_> {
    /// Returns a value by its name. The caller's values come last, and take precedence.
    fn value(&self, name: &str) -> Option<&AuditValue> {
        self.facts.values.as_ref()?.0.iter().rfind(|(known, _)| known == name).map(|(_, value)| value)
    }

    fn text(&self, name: &str) -> Option<&str> {
        if let AuditValue::Text(text) = self.value(name)? { Some(text) } else { None }
    }

    /// Replaces the placeholders in one pass, so that a name with braces stays as it is.
    fn fill(&self, template: &str, actor: &Attribution, covers: Option<usize>) -> Vec<Part> {
        let change = covers.and_then(|position| self.facts.changes.get(position));
        let mut parts = Vec::new();
        for (position, piece) in template.split(['{', '}']).enumerate().filter(|(_, piece)| !piece.is_empty()) {
            match piece {
                _ if position % 2 == 0 => parts.push(Part::Words(piece.into())),
                "actor" => parts.push(Part::Actor(actor.name.clone())),
                "subject" => parts.extend(self.subject()),
                "action" => parts.push(Part::Words(self.record.action.clone())),
                "detail" if self.record.detail.is_empty() => {}
                "detail" => parts.push(Part::Words(self.record.detail.clone())),
                "old" => parts.extend(change.map(|change| Part::Value(plain(&change.before).into()))),
                "new" => parts.extend(change.map(|change| Part::Value(plain(&change.after).into()))),
                "keyExpiry" => {
                    if let Some(Expiry::At(time)) = self.facts.expiry {
                        parts.push(Part::Value(time.into()));
                    }
                }
                name => parts.extend(self.value(name).cloned().map(Part::Value)),
            }
        }
        parts
    }

    fn subject(&self) -> Vec<Part> {
        let AuditRecord { action, subject, .. } = self.record;
        let category = action.split('.').next().unwrap_or_default();
        if self.facts.values.is_none() || matches!(category, "addresses" | "dns" | "logstream") {
            return vec![Part::Subject(subject.clone())];
        }
        if category == "settings" {
            let keys = subject.split(", ").flat_map(|key| [Part::Words(", ".into()), Part::Subject(key.into())]);
            return keys.skip(1).collect();
        }
        if let Some((source, destination)) = self.value("source").zip(self.value("destination")) {
            return vec![Part::Value(source.clone()), Part::Words(" to ".into()), Part::Value(destination.clone())];
        }
        let name = self.facts.resource.as_ref().and_then(|resource| resource.name.as_ref());
        vec![match self.value("subject") {
            Some(AuditValue::Text(label)) => Part::Subject(label.clone()),
            Some(other) => Part::Value(other.clone()),
            None => Part::Subject(name.unwrap_or(subject).clone()),
        }]
    }
}

/// Returns a changed field's value without JSON's quotes.
fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), Into::into)
}
