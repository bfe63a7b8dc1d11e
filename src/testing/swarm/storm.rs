//! The phases that run a shell command. A storm disrupts the servers while all nodes are connected, and measures the
//! time to recovery. A restart stops and starts all servers while no node is connected.

use super::fanout::announce;
use super::node::Node;
use super::report::{Restart, Storm};
use super::token_watch::TokenWatch;
use super::write_probe::WriteProbe;
use super::{AuthKeys, Progress, Swarm};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// The timeout for a change to reach all nodes, once all streams are open again.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// How long after all streams have reopened a node is deleted. A large tailnet is then sending full maps.
const REVOCATION_DELAY: Duration = Duration::from_secs(1);

pub(super) async fn run(swarm: &Arc<Swarm>, command: &str, progress: &Progress) -> Storm {
    let bar = progress.start("storm", 3);
    let extra = until(Instant::now() + DELIVERY_TIMEOUT, add_extra_node(swarm)).await.flatten();
    let (nodes, changed) = (swarm.nodes(), swarm.random_node());
    nodes.iter().for_each(|node| node.prepare_reconnect(&swarm.plan.servers));
    let before: Vec<u64> = nodes.iter().map(|node| node.streams.load(Ordering::Relaxed)).collect();
    let is_survivor = |number: usize| nodes[number].streams.load(Ordering::Relaxed) == before[number];
    let probe = WriteProbe::connect(swarm.clone(), changed.clone()).await;
    let first_change = Arc::new(TokenWatch::new(swarm, &[changed.choose_endpoint()], changed.number));
    swarm.survivor_watch.store(Some(first_change.clone()));
    swarm.offline.store(0, Ordering::Relaxed);
    swarm.counting.store(true, Ordering::Relaxed);
    let started = Instant::now();
    let deadline = started + swarm.plan.time_limit;
    let elapsed = |()| started.elapsed().as_secs_f64();

    let mut storm = Storm { command_said: shell(swarm, command).await, ..Storm::default() };
    let written = until(deadline, probe.first_write()).await.flatten();
    storm.first_write_s = written.map(|written| (written - started).as_secs_f64());
    bar.advance();
    storm.all_streams_s = until(deadline, all_live(&nodes)).await.map(elapsed);
    storm.streams_dropped = (0..nodes.len()).filter(|number| !is_survivor(*number)).count();
    bar.advance();
    let all_know = async { until(deadline, change_reaches_all(swarm, &changed)).await.map(elapsed) };
    let revocation = until(deadline, async {
        first_change.wait(DELIVERY_TIMEOUT).await;
        revoke(swarm, extra.as_deref()?, is_survivor).await
    });
    let (all_know_s, revocation_s) = tokio::join!(all_know, revocation);
    storm = Storm {
        all_know_s,
        revocation_s: revocation_s.flatten(),
        survivor_delivery_s: first_change.slowest_s(),
        ..storm
    };
    swarm.survivor_watch.store(None);
    bar.advance();
    tokio::time::sleep(swarm.plan.watch_offline).await;
    swarm.counting.store(false, Ordering::Relaxed);
    storm.offline_marks = swarm.offline.load(Ordering::Relaxed);
    storm
}

/// Connects a node for [`revoke`] to delete. Returns `None` if there is no auth key for it.
async fn add_extra_node(swarm: &Arc<Swarm>) -> Option<Arc<Node>> {
    let AuthKeys::One(_) = swarm.plan.keys else { return None };
    let node = Node::new(swarm.registered_nodes().len(), &swarm.plan);
    let registered = node.register_ephemeral(swarm).await;
    registered.map_err(|error| swarm.record_error(format!("a node could not register: {error}"))).ok()?;
    node.start_stream(swarm).await.ok()?;
    // Once the other nodes have this change, they also show the node as online.
    announce(swarm, &node, DELIVERY_TIMEOUT).await.ok()?;
    tokio::time::sleep(swarm.plan.settle).await;
    Some(node)
}

/// Deletes a node, and returns the seconds until all survivors have removed it.
async fn revoke(swarm: &Swarm, node: &Node, is_survivor: impl Fn(usize) -> bool) -> Option<f64> {
    tokio::time::sleep(REVOCATION_DELAY).await;
    node.disconnect();
    let token = format!("\"PeersRemoved\":[{}]", node.id.load(Ordering::Relaxed));
    let watch = Arc::new(TokenWatch::among(swarm, &[token], is_survivor));
    swarm.survivor_watch.store(Some(watch.clone()));
    node.log_out(swarm).await.map_err(|error| swarm.record_error(format!("a node could not log out: {error}"))).ok()?;
    watch.wait(DELIVERY_TIMEOUT).await;
    watch.slowest_s()
}

/// Restarts all servers and waits until they are healthy.
pub(super) async fn restart(swarm: &Arc<Swarm>, command: &str, progress: &Progress) -> Restart {
    let bar = progress.start("restart", 1);
    let started = Instant::now();
    let restarted = async {
        // Wait for the command to exit, or a response could come from a server that hasn't restarted yet.
        let output = shell(swarm, command).await;
        for server in &swarm.plan.servers {
            while !server.is_healthy().await {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
        output
    };
    let output = tokio::time::timeout(swarm.plan.time_limit, restarted).await;
    let serving_s = output.is_ok().then(|| started.elapsed().as_secs_f64());
    bar.advance();
    swarm.find_processes();
    Restart { command_said: output.unwrap_or_default(), serving_s }
}

async fn until<T>(deadline: Instant, done: impl Future<Output = T>) -> Option<T> {
    tokio::time::timeout_at(deadline.into(), done).await.ok()
}

async fn all_live(nodes: &[Arc<Node>]) {
    while nodes.iter().any(|node| !node.live.load(Ordering::Relaxed)) {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Makes changes until one of them reaches all other nodes. Avoids the node `changed`, whose last change may still be
/// on its way.
async fn change_reaches_all(swarm: &Arc<Swarm>, changed: &Node) {
    let nodes = swarm.nodes();
    let node = &nodes[(changed.number + 1) % nodes.len()];
    loop {
        let others = nodes.iter().filter(|other| swarm.plan.sees(other.number, node.number)).count();
        let delivery = announce(swarm, node, DELIVERY_TIMEOUT).await;
        if delivery.is_ok_and(|delivery| delivery.missing == 0 && delivery.latencies.len() == others) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Runs a shell command, and returns its output. A failure is an error of the run, because its times would mean
/// nothing.
pub(super) async fn shell(swarm: &Swarm, command: &str) -> String {
    let command = command.to_owned();
    let run = move || std::process::Command::new("sh").arg("-c").arg(command).output();
    let failure = match tokio::task::spawn_blocking(run).await {
        Ok(Ok(output)) => {
            let text = [&output.stdout[..], &output.stderr[..]].concat();
            let text = String::from_utf8_lossy(&text).trim().to_owned();
            if output.status.success() {
                return text;
            }
            format!("{text} ({})", output.status).trim().to_owned()
        }
        Ok(Err(error)) => format!("cannot run the command: {error}"),
        Err(error) => format!("cannot run the command: {error}"),
    };
    swarm.has_failed_command.store(true, Ordering::Relaxed);
    swarm.record_error(format!("the command failed: {failure}"));
    failure
}
