//! Remembers the services that this process failed to reach, so that replicas can compare which ones they reach.
//!
//! Hosted tailnets' services are left out, because their admins must not influence which replica leads.

use super::{gate, probe};
use crate::http_client::RequestError;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;

/// Bounds the memory, and the probes of each round.
pub const MAX_DESTINATIONS: usize = 16;
/// A newer attempt may still be in progress.
const MIN_AGE: Duration = Duration::from_secs(5);

/// The first and the latest attempt since the last success.
type Attempts = BTreeMap<Destination, (Instant, Instant)>;

static ATTEMPTS: Mutex<Attempts> = Mutex::new(BTreeMap::new());

/// The address of a service, and the layer at which it is used.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Destination {
    pub(super) host: String,
    pub(super) port: u16,
    /// Whether a cluster operator configured the service, so that it may run on a replica's host.
    pub(super) may_be_local: bool,
    pub(super) protocol: Protocol,
}

/// The layer at which an attempt failed. A probe goes as far, and no further.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Protocol {
    Tcp,
    Http,
    Https,
    Smtp,
    SmtpTls,
    SmtpStartTls,
    Dns,
}

/// An exchange with a service. It counts as failed unless it is finished, for example if the caller times out.
#[must_use]
pub struct Attempt(Option<Destination>);

/// Returns the services that have not responded since an attempt within `max_age`.
pub fn recent(max_age: Duration) -> Vec<Destination> {
    let attempts = attempts();
    let failing = attempts.iter().filter(|(_, (first, last))| first.elapsed() >= MIN_AGE && last.elapsed() < max_age);
    failing.map(|(destination, _)| destination.clone()).collect()
}

impl Attempt {
    /// Starts an attempt, which is not recorded without a destination.
    pub(crate) fn begin(destination: Option<Destination>) -> Self {
        if let Some(destination) = &destination {
            let (mut attempts, now) = (attempts(), Instant::now());
            attempts.entry(destination.clone()).or_insert((now, now)).1 = now;
            if attempts.len() > MAX_DESTINATIONS
                && let Some(oldest) = attempts.iter().min_by_key(|(_, (_, last))| *last).map(|(key, _)| key.clone())
            {
                attempts.remove(&oldest);
            }
        }
        Self(destination)
    }

    /// Records that the service has responded, even if with an error.
    pub fn finish(self) {
        if let Some(destination) = self.0 {
            attempts().remove(&destination);
        }
    }

    /// Finishes the attempt unless the connection fails.
    pub(crate) async fn connect(
        self,
        connecting: BoxFuture<'_, Result<TcpStream, RequestError>>,
    ) -> Result<TcpStream, RequestError> {
        let result = connecting.await;
        if !matches!(result, Err(RequestError::Connect(_))) {
            self.finish();
        }
        result
    }
}

impl Destination {
    /// Returns true if the service responds within the limit.
    pub fn probe(&self, limit: Duration) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let attempt = tokio::time::timeout(limit, probe::run(self, limit));
            let is_reachable = gate::check().is_ok() && matches!(attempt.await, Ok(Some(())));
            if is_reachable {
                attempts().remove(self);
            }
            is_reachable
        })
    }
}

impl std::fmt::Display for Destination {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let protocol = match self.protocol {
            Protocol::Tcp => "",
            Protocol::Http => " with HTTP",
            Protocol::Https => " with HTTPS",
            Protocol::Smtp | Protocol::SmtpTls | Protocol::SmtpStartTls => " with SMTP",
            Protocol::Dns => " with DNS",
        };
        write!(formatter, "port {} of {}{protocol}", self.port, self.host)
    }
}

fn attempts() -> MutexGuard<'static, Attempts> {
    ATTEMPTS.lock().unwrap_or_else(PoisonError::into_inner)
}
