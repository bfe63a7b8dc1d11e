//! Finds values in the messages that nodes receive. The JSON is searched as text and not decoded, so that the driver
//! uses little CPU time compared with the server that it measures.

use super::Swarm;
use super::decoder::Part;
use super::node::Node;
use memchr::memmem::{Finder, find_iter};
use std::rc::Rc;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

static PEERS: LazyLock<Finder> = LazyLock::new(|| Finder::new(b"\"Peers\":["));
static CHANGED: LazyLock<Finder> = LazyLock::new(|| Finder::new(b"\"PeersChanged\":["));
static PEER: LazyLock<Finder> = LazyLock::new(|| Finder::new(b"\"StableID\":"));
static OFFLINE: LazyLock<Finder> = LazyLock::new(|| Finder::new(b"\"Online\":false"));
static ONLINE_CHANGE: LazyLock<Finder> = LazyLock::new(|| Finder::new(b"\"OnlineChange\":{"));
static SELF_NODE: LazyLock<Finder> = LazyLock::new(|| Finder::new(b"\"Node\":{\"ID\":"));

/// The peer counts for one part of a message.
pub(super) struct Summary {
    /// The peer list that starts in this part, if any.
    list: Option<PeerList>,
    /// The node count, excluding any nodes that precede `list`.
    nodes: usize,
    offline_marks: u64,
}

#[derive(Clone, Copy)]
enum PeerList {
    Complete,
    Changed,
}

impl Summary {
    pub fn of(json: &[u8]) -> Self {
        let changed = || Some((PeerList::Changed, CHANGED.find(json)?));
        let (list, start) = PEERS.find(json).map(|at| (PeerList::Complete, at)).or_else(changed).unzip();
        Self { list, nodes: PEER.find_iter(&json[start.unwrap_or(0)..]).count(), offline_marks: offline_marks(json) }
    }
}

/// Processes one message that a node received.
pub(super) fn observe(swarm: &Swarm, node: &Node, parts: &[Rc<Part>]) {
    let summaries = || parts.iter().map(|part| &part.summary);
    let peers = summaries().skip_while(|summary| summary.list.is_none()).map(|summary| summary.nodes).sum();
    match summaries().find_map(|summary| summary.list) {
        Some(PeerList::Complete) => node.peers.store(peers, Ordering::Relaxed),
        Some(PeerList::Changed) => _ = node.peers.fetch_add(peers, Ordering::Relaxed),
        None => {}
    }
    if node.id.load(Ordering::Relaxed) == 0 {
        node.id.store(parts.iter().find_map(|part| own_id(&part.json)).unwrap_or(0), Ordering::Relaxed);
    }
    if swarm.counting.load(Ordering::Relaxed) {
        swarm.offline.fetch_add(summaries().map(|summary| summary.offline_marks).sum(), Ordering::Relaxed);
    }
    for watch in [&swarm.watch, &swarm.survivor_watch] {
        if let Some(watch) = &*watch.load() {
            watch.scan(node.number, parts);
        }
    }
}

/// Returns the ID of the node to which a message is addressed.
fn own_id(json: &[u8]) -> Option<u64> {
    let digits = &json[SELF_NODE.find(json)? + SELF_NODE.needle().len()..];
    let end = digits.iter().position(|byte| !byte.is_ascii_digit())?;
    std::str::from_utf8(&digits[..end]).ok()?.parse().ok()
}

/// Returns how many peers a message reports as offline.
fn offline_marks(json: &[u8]) -> u64 {
    let mut marks = OFFLINE.find_iter(json).count();
    if let Some(at) = ONLINE_CHANGE.find(json) {
        let rest = &json[at..];
        let end = rest.iter().position(|byte| *byte == b'}').unwrap_or(rest.len());
        marks += find_iter(&rest[..end], b":false").count();
    }
    marks as u64
}

/// Waits until each node has received a message with one of several tokens.
pub(super) struct TokenWatch {
    tokens: Vec<Finder<'static>>,
    started: Instant,
    /// The microseconds until each node saw a token, indexed by node number, or 0 if it hasn't yet.
    seen: Vec<AtomicU64>,
    left: AtomicUsize,
    /// The part in which a token was last found. Other full maps usually have it in the same position.
    last_match: AtomicUsize,
    done: Notify,
}

/// Marks a node that isn't expected to see a token.
const EXCLUDED: u64 = u64::MAX;

impl TokenWatch {
    /// Starts measuring how long each connected peer of node `changed` takes to receive a token.
    pub fn new(swarm: &Swarm, tokens: &[String], changed: usize) -> Self {
        Self::among(swarm, tokens, |node| swarm.plan.sees(node, changed))
    }

    /// Starts measuring for the live nodes selected by `is_affected`.
    pub fn among(swarm: &Swarm, tokens: &[String], is_affected: impl Fn(usize) -> bool) -> Self {
        let nodes = swarm.nodes();
        let is_watched = |node: &Node| is_affected(node.number) && node.live.load(Ordering::Relaxed);
        let left = nodes.iter().filter(|node| is_watched(node)).count();
        let watch = Self {
            tokens: tokens.iter().map(|token| Finder::new(token).into_owned()).collect(),
            started: Instant::now(),
            seen: nodes.iter().map(|node| AtomicU64::new(if is_watched(node) { 0 } else { EXCLUDED })).collect(),
            left: AtomicUsize::new(left),
            last_match: AtomicUsize::new(0),
            done: Notify::new(),
        };
        if left == 0 {
            watch.done.notify_one();
        }
        watch
    }

    fn scan(&self, number: usize, parts: &[Rc<Part>]) {
        let Some(seen) = self.seen.get(number).filter(|seen| seen.load(Ordering::Relaxed) == 0) else { return };
        let has_token = |at: &usize| self.tokens.iter().any(|token| token.find(&parts[*at].json).is_some());
        let likely = self.last_match.load(Ordering::Relaxed).min(parts.len());
        let Some(at) = (likely..parts.len()).chain(0..likely).find(has_token) else {
            return;
        };
        self.last_match.store(at, Ordering::Relaxed);
        let now = u64::try_from(self.started.elapsed().as_micros()).unwrap_or(EXCLUDED - 1).max(1);
        self.finish(seen, now);
    }

    /// Stops waiting for a node.
    pub fn exclude(&self, number: usize) {
        self.seen.get(number).into_iter().for_each(|seen| self.finish(seen, EXCLUDED));
    }

    fn finish(&self, seen: &AtomicU64, result: u64) {
        let is_first = seen.compare_exchange(0, result, Ordering::Relaxed, Ordering::Relaxed).is_ok();
        if is_first && self.left.fetch_sub(1, Ordering::Relaxed) == 1 {
            self.done.notify_one();
        }
    }

    /// Waits up to `time_limit` for all nodes to see a token.
    pub async fn wait(&self, time_limit: Duration) {
        // A timeout isn't an error here, because the caller checks for missing nodes afterward.
        let _ = tokio::time::timeout(time_limit, self.done.notified()).await;
    }

    /// Returns how many nodes have not seen a token yet.
    pub fn missing(&self) -> usize {
        self.left.load(Ordering::Relaxed)
    }

    /// Returns the seconds until the last node saw a token, or `None` if a node hasn't yet.
    pub fn slowest_s(&self) -> Option<f64> {
        self.latencies().into_iter().max().filter(|_| self.missing() == 0).map(|last| last.as_secs_f64())
    }

    /// Returns the latency of each node that has seen a token.
    pub fn latencies(&self) -> Vec<Duration> {
        let seen = self.seen.iter().map(|seen| seen.load(Ordering::Relaxed));
        seen.filter(|micros| *micros != 0 && *micros != EXCLUDED).map(Duration::from_micros).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extracts_own_id_and_offline_marks() {
        let json = br#"{"Node":{"ID":42,"StableID":"42"},"PeersChangedPatch":[{"NodeID":7,"Online":false}],
            "OnlineChange":{"3":false,"4":true},"Peers":[{"ID":1,"Online":false}]}"#;
        assert_eq!(own_id(json), Some(42));
        assert_eq!(offline_marks(json), 3);
        assert_eq!((own_id(b"{}"), offline_marks(b"{\"Online\":true}")), (None, 0));
    }
}
