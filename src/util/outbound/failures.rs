//! Remembers the services that this process failed to connect to, so that replicas can compare which ones they reach.
//!
//! Hosted tailnets' services are left out, because their admins must not influence which replica leads.

use super::{Outbound, gate};
use crate::http_client::RequestError;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;

/// Bounds the memory, and the probes of each round.
const MAX_DESTINATIONS: usize = 16;
/// A newer attempt may still be in progress.
const MIN_AGE: Duration = Duration::from_secs(5);
/// Below the timeout of a call between replicas.
const PROBE_TIMEOUT: Duration = Duration::from_millis(1500);

/// The first and the latest attempt since the last success.
type Attempts = BTreeMap<Destination, (Instant, Instant)>;

static ATTEMPTS: Mutex<Attempts> = Mutex::new(BTreeMap::new());

/// The address of a service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Destination {
    host: String,
    port: u16,
    /// Whether a cluster operator configured the service, so that it may run on a replica's host.
    may_be_local: bool,
}

/// Returns the services that have accepted no connection since an attempt within `max_age`.
pub fn recent(max_age: Duration) -> Vec<Destination> {
    let attempts = attempts();
    let failing = attempts.iter().filter(|(_, (first, last))| first.elapsed() >= MIN_AGE && last.elapsed() < max_age);
    failing.map(|(destination, _)| destination.clone()).collect()
}

impl Destination {
    pub(crate) fn new(host: &str, port: u16, may_be_local: bool) -> Self {
        Self { host: host.into(), port, may_be_local }
    }

    /// Records the result of a connection attempt. An attempt that is dropped at the caller's timeout has failed.
    pub(crate) async fn track(
        self,
        attempt: impl Future<Output = Result<TcpStream, RequestError>>,
    ) -> Result<TcpStream, RequestError> {
        self.begin();
        let result = attempt.await;
        if !matches!(result, Err(RequestError::Connect(_))) {
            attempts().remove(&self);
        }
        result
    }

    /// Returns true if the service accepts a connection. Sends no data.
    pub async fn probe(&self) -> bool {
        let guard = if self.may_be_local { Outbound::for_operators().clone() } else { Outbound::default() };
        let attempt = tokio::time::timeout(PROBE_TIMEOUT, guard.connect_permitted(&self.host, self.port));
        let is_reachable = gate::check().is_ok() && matches!(attempt.await, Ok(Ok(_)));
        if is_reachable {
            attempts().remove(self);
        }
        is_reachable
    }

    fn begin(&self) {
        let (mut attempts, now) = (attempts(), Instant::now());
        attempts.entry(self.clone()).or_insert((now, now)).1 = now;
        if attempts.len() > MAX_DESTINATIONS
            && let Some(oldest) = attempts.iter().min_by_key(|(_, (_, last))| *last).map(|(key, _)| key.clone())
        {
            attempts.remove(&oldest);
        }
    }
}

impl std::fmt::Display for Destination {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "port {} of {}", self.port, self.host)
    }
}

fn attempts() -> MutexGuard<'static, Attempts> {
    ATTEMPTS.lock().unwrap_or_else(PoisonError::into_inner)
}
