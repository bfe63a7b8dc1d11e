//! The values that an audit entry's text mentions, so that no reader has to parse that text.

use super::event::{Subject, sanitize};
use crate::{AuditResource, AuditTarget, NodeId, State, Time};
use serde::{Deserialize, Serialize};

/// Named values, such as a key's `role`. `actor` and `credential` describe the caller, and `subject` is a short label.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditValues(pub Vec<(String, AuditValue)>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum AuditValue {
    Text(String),
    Time(Time),
    Resource(AuditResource),
}

impl AuditValues {
    pub fn of(name: &str, value: impl Into<AuditValue>) -> Self {
        Self::default().with(name, value)
    }

    /// Adds a value, unless it is empty.
    pub fn with(self, name: &str, value: impl Into<AuditValue>) -> Self {
        self.push(name, value.into())
    }

    fn push(mut self, name: &str, mut value: AuditValue) -> Self {
        if let Some(text) = value.text_mut() {
            *text = sanitize(text);
        }
        self.0.extend((value != "".into()).then(|| (name.into(), value)));
        self
    }

    pub fn and(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        // The audit log keeps the result in memory.
        self.0.shrink_to_fit();
        self
    }

    pub fn mentions(&self, target: &AuditTarget) -> bool {
        self.0.iter().any(|(_, value)| matches!(value, AuditValue::Resource(it) if it.target == *target))
    }
}

impl AuditValue {
    pub(crate) fn text_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::Text(text) => Some(text),
            Self::Resource(resource) => resource.name.as_mut(),
            Self::Time(_) => None,
        }
    }

    pub fn node(state: &State, id: NodeId) -> Self {
        Subject::node(state, id).into()
    }
}

impl From<String> for AuditValue {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<&str> for AuditValue {
    fn from(text: &str) -> Self {
        Self::Text(text.into())
    }
}

impl From<Time> for AuditValue {
    fn from(time: Time) -> Self {
        Self::Time(time)
    }
}

impl From<Subject> for AuditValue {
    fn from(subject: Subject) -> Self {
        subject.resource.map_or(Self::Text(subject.text), Self::Resource)
    }
}

impl<T: Into<Self>> From<Option<T>> for AuditValue {
    fn from(value: Option<T>) -> Self {
        value.map_or("".into(), Into::into)
    }
}
