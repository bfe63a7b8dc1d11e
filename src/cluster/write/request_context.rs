//! The context of a write.

use quorumscale_state::Origin;

/// The origin of a write, and the key by which a repetition is recognised.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestContext {
    /// The `Idempotency-Key` of a request from outside. A repetition within a day changes nothing,
    /// and returns the outcome of the first request.
    pub idempotency_key: Option<String>,
    /// On whose behalf the write is made, for the audit record. With `None`, the cluster itself
    /// makes the write, and it is not recorded.
    pub origin: Option<Origin>,
}

impl From<Origin> for RequestContext {
    fn from(origin: Origin) -> Self {
        Self { idempotency_key: None, origin: Some(origin) }
    }
}
