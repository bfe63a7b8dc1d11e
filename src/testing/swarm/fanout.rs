//! The fan-out phase, which measures how long a change to one node takes to reach all other nodes.

use super::connection::ConnectionError;
use super::node::Node;
use super::quantiles::Quantiles;
use super::report::{Fanout, Kind};
use super::token_watch::TokenWatch;
use super::{Progress, SPARES, Swarm, baseline};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The timeout for a change to reach all nodes.
const TIMEOUT: Duration = Duration::from_secs(20);
/// The delay after adding a node, which lets the resulting messages finish before the next change is measured.
const SETTLE_DELAY: Duration = Duration::from_millis(300);
/// The per-message overhead in bytes: the Noise record header and tag, plus the HTTP/2 frame header.
const ENVELOPE: usize = 3 + 16 + 9;

/// Measures endpoint changes, a plain TCP fan-out of the same bytes, home relay changes, and nodes coming online.
pub(super) async fn run(swarm: &Arc<Swarm>, progress: &Progress) -> Fanout {
    let has_key =
        |spare: &usize| swarm.offline_nodes.is_empty() && swarm.plan.keys.of(swarm.plan.nodes + spare).is_some();
    let spares = (0..swarm.plan.rounds.min(SPARES)).take_while(has_key).count();
    let bar = progress.start("fanout", swarm.plan.rounds * 2 + spares);
    let received = || swarm.nodes().iter().map(|node| node.bytes.load(Ordering::Relaxed)).sum::<u64>();
    let before = received();
    let mut endpoint = Rounds::default();
    for _ in 0..swarm.plan.rounds {
        let node = swarm.random_node();
        endpoint.add(swarm, announce(swarm, &node, TIMEOUT).await);
        bar.advance();
    }
    let endpoint = endpoint.kind();
    let bytes = match endpoint.deliveries {
        0 => 0,
        deliveries => (received() - before) as usize / deliveries,
    };
    let wanted = (0..swarm.plan.connected).filter(|node| swarm.plan.sees(*node, 0)).count();
    // Each reader uses two file descriptors.
    let readers = wanted.min(swarm.plan.dialer.spare_files() / 2);
    let bare = match baseline::fan_out(bytes + ENVELOPE, readers, swarm.plan.rounds).await {
        Ok(bare) => Some(bare),
        Err(error) => {
            swarm.record_error(format!(
                "the plain TCP baseline with {readers} readers failed: {error}; raise ulimit -n"
            ));
            None
        }
    };

    let mut relay = Rounds::default();
    for _ in 0..swarm.plan.rounds {
        relay.add(swarm, change_relay(swarm, &swarm.random_node()).await);
        bar.advance();
    }
    let mut online = Rounds::default();
    for _ in 0..spares {
        online.add(swarm, come_online(swarm).await);
        bar.advance();
    }
    // The duration of the plain TCP fan-out is proportional to the number of readers.
    let for_all = |ms: f64| ms * wanted as f64 / readers.max(1) as f64;
    let bare_ms = |of: fn(&Quantiles) -> Option<f64>| bare.as_ref().and_then(|bare| of(&bare.latency)).map(for_all);
    Fanout {
        bytes_per_message: bytes,
        ratio_p50: ratio(endpoint.latency.p50_ms, bare_ms(|latency| latency.p50_ms)),
        ratio_p99: ratio(endpoint.latency.p99_ms, bare_ms(|latency| latency.p99_ms)),
        endpoint,
        bare,
        relay: relay.kind(),
        online: online.kind(),
    }
}

fn ratio(ours: Option<f64>, bare: Option<f64>) -> Option<f64> {
    let bare = bare.filter(|bare| *bare > 0.0)?;
    Some(ours? / bare)
}

/// The result of one change: how long it took to reach each node, and how many nodes it did not
/// reach.
pub(super) struct ChangeDelivery {
    pub latencies: Vec<Duration>,
    pub missing: usize,
}

/// An error applying a change.
#[derive(Debug, thiserror::Error)]
pub(super) enum ChangeError {
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    #[error("a node did not receive its ID from the server")]
    UnknownNodeId,
}

/// Changes a node's endpoint, and waits until all other live nodes have received it.
pub(super) async fn announce(
    swarm: &Arc<Swarm>,
    node: &Arc<Node>,
    time_limit: Duration,
) -> Result<ChangeDelivery, ChangeError> {
    let token = node.choose_endpoint();
    measure_delivery(swarm, node, &[token], time_limit, node.report(swarm)).await
}

async fn change_relay(swarm: &Arc<Swarm>, node: &Arc<Node>) -> Result<ChangeDelivery, ChangeError> {
    let id = node_id(node)?;
    let relay = node.choose_relay();
    // The change arrives either as a patch or as a full node record.
    let tokens = [format!("\"NodeID\":{id},\"DERPRegion\":{relay}"), format!("\"HomeDERP\":{relay},")];
    measure_delivery(swarm, node, &tokens, TIMEOUT, node.report(swarm)).await
}

/// Opens a new node's first stream. Its peers have already received everything but its online status.
async fn come_online(swarm: &Arc<Swarm>) -> Result<ChangeDelivery, ChangeError> {
    let node = Node::new(swarm.nodes().len(), &swarm.plan);
    node.register(swarm).await?;
    node.report(swarm).await?;
    node.fetch_id(swarm).await?;
    swarm.add(node.clone());
    tokio::time::sleep(SETTLE_DELAY).await;
    let tokens = match node_id(&node) {
        Ok(id) => vec![format!("\"NodeID\":{id},"), format!("\"ID\":{id},"), format!("\"{id}\":true")],
        // Headscale sends maps only on streams. No other node changes at this time.
        Err(_) => vec!["\"Online\":true".into()],
    };
    let connect = async {
        node.start_stream(swarm);
        Ok(())
    };
    measure_delivery(swarm, &node, &tokens, TIMEOUT, connect).await
}

fn node_id(node: &Node) -> Result<u64, ChangeError> {
    match node.id.load(Ordering::Relaxed) {
        0 => Err(ChangeError::UnknownNodeId),
        id => Ok(id),
    }
}

/// Makes a change, and waits until the other nodes have seen one of the tokens in their messages.
async fn measure_delivery(
    swarm: &Arc<Swarm>,
    node: &Node,
    tokens: &[String],
    time_limit: Duration,
    change: impl Future<Output = Result<(), ConnectionError>>,
) -> Result<ChangeDelivery, ChangeError> {
    let watch = Arc::new(TokenWatch::new(swarm, tokens, node.number));
    swarm.watch.store(Some(watch.clone()));
    let delivery = async {
        change.await?;
        watch.wait(time_limit).await;
        Ok(ChangeDelivery { latencies: watch.latencies(), missing: watch.missing() })
    };
    let delivery = tokio::time::timeout(time_limit, delivery).await;
    swarm.watch.store(None);
    delivery.unwrap_or_else(|_| Ok(ChangeDelivery { latencies: watch.latencies(), missing: watch.missing() }))
}

#[derive(Default)]
struct Rounds {
    all: Vec<Duration>,
    last: Vec<Duration>,
    missing: usize,
    errors: usize,
}

impl Rounds {
    fn add(&mut self, swarm: &Swarm, delivery: Result<ChangeDelivery, ChangeError>) {
        match delivery {
            Ok(delivery) => {
                self.last.extend(delivery.latencies.iter().max());
                self.missing += delivery.missing;
                self.all.extend(delivery.latencies);
            }
            Err(error) => {
                self.errors += 1;
                swarm.record_error(format!("a node update failed: {error}"));
            }
        }
    }

    fn kind(self) -> Kind {
        let last = Quantiles::of(self.last);
        Kind {
            deliveries: self.all.len(),
            missing: self.missing,
            errors: self.errors,
            last_p50_ms: last.p50_ms,
            last_p99_ms: last.p99_ms,
            latency: Quantiles::of(self.all),
        }
    }
}
