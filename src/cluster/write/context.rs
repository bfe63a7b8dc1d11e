//! The context of a write.

use quorumscale_state::Origin;

/// A write's origin and idempotency key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteContext {
    /// The `Idempotency-Key` of an external request. A retry within a day changes nothing and returns the original
    /// outcome. A key covers one command, so a request's other commands need keys of their own, or none.
    pub idempotency_key: Option<String>,
    /// The actor to record in the audit log. `None` marks an internal write, which is not audited.
    pub origin: Option<Origin>,
}

impl WriteContext {
    /// Returns the caller's name in the audit log, which records that name their author also store.
    pub fn author(&self) -> String {
        self.origin.as_ref().map(|origin| origin.by.clone()).unwrap_or_default()
    }
}

impl From<Origin> for WriteContext {
    fn from(origin: Origin) -> Self {
        Self { idempotency_key: None, origin: Some(origin) }
    }
}
