//! Spawns work on behalf of a request. A plain tokio task would lose the request's ID and span.

use futures::future::BoxFuture;
use quorumscale_util::boxed;
use quorumscale_util::request_id::TraceId;
use quorumscale_util::work::Account;
use tokio::task::JoinHandle;
use tracing::{Instrument, Span};

/// Spawns a task with the current request ID, span and tailnet.
pub fn spawn<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    let work: BoxFuture<T> = Box::pin(work.in_current_span());
    match (Account::current(), TraceId::current()) {
        (Some(account), _) => boxed::spawn(account.serve(work)),
        (None, Some(id)) => boxed::spawn(id.scope(work)),
        (None, None) => boxed::spawn(work),
    }
}

/// Runs blocking work in the current span.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    let span = Span::current();
    boxed::spawn_blocking(move || span.in_scope(work))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn spawned_task_keeps_request_id() {
        let id = TraceId::random();
        let seen = async || spawn(async { TraceId::current() }).await.unwrap();
        assert_eq!(id.scope(seen()).await, Some(id));
        assert_eq!(seen().await, None);
    }
}
