//! `/bootstrap-dns`: returns the addresses of the login server to a client whose own DNS does not work.
//! (docs/contributing/protocol.md, "Other unencrypted endpoints".)
//!
//! Anyone can send this request, so the handler resolves only one name and makes at most one DNS lookup per minute.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;
use tokio::time::timeout;

/// How long a lookup result is cached, including a failure.
const CACHE_TTL: Duration = Duration::from_secs(60);
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);
/// The maximum number of addresses returned, which exceeds any realistic cluster size.
const MAX_ADDRESSES: usize = 16;

/// Resolves the login server's name on behalf of clients.
pub struct Bootstrap {
    host: String,
    replica_addresses: Arc<dyn Fn() -> Vec<IpAddr> + Send + Sync>,
    cache: Mutex<Option<(Instant, Vec<IpAddr>)>>,
}

impl Bootstrap {
    /// Creates a resolver. `host` is the host in `server_url`, without a port. `replica_addresses` returns the
    /// replicas' client addresses. If that list is empty, the name is looked up in DNS.
    pub fn new(host: &str, replica_addresses: impl Fn() -> Vec<IpAddr> + Send + Sync + 'static) -> Self {
        let host = host.trim_start_matches('[').trim_end_matches(']').to_ascii_lowercase();
        Self { host, replica_addresses: Arc::new(replica_addresses), cache: Mutex::default() }
    }

    /// Returns the response body: the name and its addresses, or an empty map if another name was queried.
    pub(super) async fn resolve(&self, query: Option<&str>) -> BTreeMap<String, Vec<IpAddr>> {
        let name = query.filter(|q| !q.is_empty());
        if name.is_some_and(|q| !q.trim_end_matches('.').eq_ignore_ascii_case(&self.host)) {
            return BTreeMap::new();
        }
        let mut addresses = (self.replica_addresses)();
        if addresses.is_empty() {
            addresses = self.look_up().await;
        }
        addresses.truncate(MAX_ADDRESSES);
        if addresses.is_empty() { BTreeMap::new() } else { BTreeMap::from([(self.host.clone(), addresses)]) }
    }

    async fn look_up(&self) -> Vec<IpAddr> {
        if let Ok(ip) = self.host.parse() {
            return vec![ip];
        }
        // Hold the lock during the lookup so that only one lookup runs at a time.
        let mut cached = self.cache.lock().await;
        if let Some((at, addresses)) = &*cached
            && at.elapsed() < CACHE_TTL
        {
            return addresses.clone();
        }
        let addresses = match timeout(LOOKUP_TIMEOUT, tokio::net::lookup_host((self.host.as_str(), 0))).await {
            Ok(Ok(found)) => found.map(|addr| addr.ip()).collect(),
            Ok(Err(e)) => {
                tracing::warn!("bootstrap-dns: failed to resolve {:?}: {e}", self.host);
                Vec::new()
            }
            Err(_) => {
                tracing::warn!(
                    "bootstrap-dns: lookup of {:?} timed out after {} s",
                    self.host,
                    LOOKUP_TIMEOUT.as_secs()
                );
                Vec::new()
            }
        };
        *cached = Some((Instant::now(), addresses.clone()));
        addresses
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    #[tokio::test]
    async fn only_login_server_name_is_resolved() {
        let ip = IpAddr::from(Ipv4Addr::new(192, 0, 2, 7));
        let bootstrap = Bootstrap::new("Login.Example.com", move || vec![ip]);
        let found = BTreeMap::from([("login.example.com".to_owned(), vec![ip])]);
        assert_eq!(bootstrap.resolve(None).await, found);
        assert_eq!(bootstrap.resolve(Some("login.example.COM.")).await, found);
        assert!(bootstrap.resolve(Some("other.example.com")).await.is_empty());
    }

    #[tokio::test]
    async fn ip_address_needs_no_lookup() {
        let bootstrap = Bootstrap::new("[::1]", Vec::new);
        assert_eq!(bootstrap.resolve(Some("::1")).await["::1"], ["::1".parse::<IpAddr>().unwrap()]);
    }
}
