//! Request IDs, which tie an error response to the log lines of every replica that worked on the request.

use std::fmt;
use std::num::NonZeroU64;

tokio::task_local! {
    static CURRENT: TraceId;
}

/// A random ID for one incoming request, displayed as 16 hexadecimal digits.
///
/// This is unrelated to the `RequestId` in a Raft proposal, which deduplicates retries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TraceId(NonZeroU64);

impl TraceId {
    pub fn random() -> Self {
        Self(NonZeroU64::new(rand::random()).unwrap_or(NonZeroU64::MIN))
    }

    /// Returns the ID of the request that the current task is handling.
    pub fn current() -> Option<Self> {
        CURRENT.try_with(|id| *id).ok()
    }

    /// Runs `future` with this ID as [`TraceId::current`].
    pub fn scope<F: Future>(self, future: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, future)
    }

    /// Decodes an ID from a peer message, where 0 means that there is none.
    pub fn from_wire(value: u64) -> Option<Self> {
        NonZeroU64::new(value).map(Self)
    }

    pub fn to_wire(self) -> u64 {
        self.0.get()
    }
}

impl fmt::Display for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}
