//! Runs cryptography off the async threads.

use quorumscale_cluster::Unavailable;
use quorumscale_limits::workers::Workers;

/// Two threads keep a long job from delaying all others, and bound the memory that Argon2 uses.
pub(super) static NODES: Workers = Workers::new("tailnet lock requests", 2, 4096);
/// Anyone can send a registration, so those must not delay the requests of nodes.
pub(super) static REGISTRATIONS: Workers = Workers::new("signed registrations", 2, 4096);

/// Waits for a thread and returns the result of `job`.
pub(super) async fn run<T: Send + 'static>(
    workers: &'static Workers,
    job: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Unavailable> {
    workers.run(job).await.map_err(|error| Unavailable::Refused(error.to_string()))
}
