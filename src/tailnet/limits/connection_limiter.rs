//! Limits the number of unauthenticated connections. When the limit is exceeded, the source with
//! the most connections loses one.

use super::SourceNetwork;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio_util::sync::CancellationToken;

/// A connection limiter. Clones share the same state.
#[derive(Clone)]
pub struct ConnectionLimiter {
    max_connections: usize,
    connections: Arc<Mutex<Connections>>,
}

#[derive(Default)]
struct Connections {
    last_id: u64,
    count: usize,
    /// Each source's connections, oldest first. Sources without connections are removed.
    by_source: HashMap<SourceNetwork, BTreeMap<u64, CancellationToken>>,
    /// The sources, ordered by connection count.
    by_count: BTreeSet<(usize, SourceNetwork)>,
}

/// A permit that counts a connection toward the limit until it is dropped.
pub struct ConnectionPermit {
    limiter: ConnectionLimiter,
    source: SourceNetwork,
    id: u64,
    evicted: CancellationToken,
}

impl ConnectionLimiter {
    /// Creates a limiter for `max_connections` connections.
    pub fn new(max_connections: usize) -> Self {
        Self { max_connections, connections: Arc::default() }
    }

    /// Adds a connection. If that exceeds the limit, evicts the oldest connection of the busiest source, so a flood
    /// only displaces its own connections.
    pub fn enter(&self, source: SourceNetwork) -> ConnectionPermit {
        let evicted = CancellationToken::new();
        let mut connections = self.connections();
        connections.last_id += 1;
        let id = connections.last_id;
        connections.insert(source, id, evicted.clone());
        let too_many = connections.count > self.max_connections;
        let victim = too_many.then(|| connections.evict_one()).flatten();
        drop(connections);
        if let Some(victim) = victim {
            metrics::counter!("quorumscale_strangers_closed_total").increment(1);
            victim.cancel();
        }
        ConnectionPermit { limiter: self.clone(), source, id, evicted }
    }

    fn connections(&self) -> MutexGuard<'_, Connections> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ConnectionPermit {
    /// Waits until this connection is evicted.
    pub async fn evicted(&self) {
        self.evicted.cancelled().await;
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.limiter.connections().remove(self.source, self.id);
    }
}

impl Connections {
    fn insert(&mut self, source: SourceNetwork, id: u64, token: CancellationToken) {
        let tokens = self.by_source.entry(source).or_default();
        self.by_count.remove(&(tokens.len(), source));
        tokens.insert(id, token);
        self.by_count.insert((tokens.len(), source));
        self.count += 1;
    }

    /// Removes a connection if it is still present.
    fn remove(&mut self, source: SourceNetwork, id: u64) -> Option<CancellationToken> {
        let tokens = self.by_source.get_mut(&source)?;
        let before = tokens.len();
        let token = tokens.remove(&id)?;
        self.by_count.remove(&(before, source));
        match tokens.len() {
            0 => drop(self.by_source.remove(&source)),
            remaining => drop(self.by_count.insert((remaining, source))),
        }
        self.count -= 1;
        Some(token)
    }

    fn evict_one(&mut self) -> Option<CancellationToken> {
        let (_, source) = *self.by_count.last()?;
        let oldest = *self.by_source.get(&source)?.keys().next()?;
        self.remove(source, oldest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(last: u8) -> SourceNetwork {
        SourceNetwork::of([192, 0, 2, last].into())
    }

    fn is_open(permit: &ConnectionPermit) -> bool {
        !permit.evicted.is_cancelled()
    }

    #[test]
    fn connection_limit_evicts_busiest_source() {
        let limiter = ConnectionLimiter::new(10);
        let client = limiter.enter(source(1));
        let flood: Vec<ConnectionPermit> = (0..100).map(|_| limiter.enter(source(2))).collect();
        assert!(is_open(&client), "a source's only connection should not be evicted");
        assert_eq!(flood.iter().filter(|permit| is_open(permit)).count(), 9);
        assert!(flood[91..].iter().all(is_open), "the oldest connections should be evicted first");
        let late = limiter.enter(source(3));
        assert!(is_open(&late) && is_open(&client), "a new source should be admitted");
        assert_eq!(flood.iter().filter(|permit| is_open(permit)).count(), 8);
    }

    #[test]
    fn dropping_permit_frees_capacity() {
        let limiter = ConnectionLimiter::new(2);
        let first = limiter.enter(source(1));
        drop(limiter.enter(source(1)));
        let third = limiter.enter(source(1));
        assert!(is_open(&first) && is_open(&third));
        let fourth = limiter.enter(source(1));
        assert!(!is_open(&first) && is_open(&third) && is_open(&fourth));
        drop((first, third, fourth));
        let connections = limiter.connections();
        assert!(connections.count == 0 && connections.by_source.is_empty() && connections.by_count.is_empty());
    }
}
