//! The workday phase, in which the tailnet changes constantly.
//!
//! Every other node is a laptop, which sleeps about twice and changes networks once in each period that it is awake.
//! The other nodes stay connected. Ephemeral CI nodes come and go. All periods are fractions of the day's length,
//! so a shorter day has the same events at a higher rate.
//!
//! Like real clients, the nodes retry when a server is unavailable, and the latencies include the retries.

use super::connection::ConnectionError;
use super::node::Node;
use super::phases::Times;
use super::report::{Operations, Traffic, Workday};
use super::token_watch::TokenWatch;
use super::{Progress, SPARES, Swarm, WorkdayPlan, storm};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// The fractions of the day for which a laptop is awake, a laptop sleeps, and a CI job runs.
const AWAKE: Range<f64> = 0.0..0.66;
const ASLEEP: Range<f64> = 0.04..0.3;
const JOB: Range<f64> = 0.01..0.08;
const NODES_PER_JOB: usize = 5;
/// The share of CI jobs that log out. The others are killed, and leave their nodes for the server to delete.
const LOGOUT_SHARE: f64 = 0.75;
/// The number of changes whose delivery is measured, if each is fast enough.
const PROBES: f64 = 600.0;
/// How often each node sends a request that changes nothing, whatever the length of the day.
const REPEAT_INTERVAL: Duration = Duration::from_secs(300);
/// The time after which an operation counts as failed.
const TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(150);

/// Simulates a day, and runs its command alongside it.
pub(super) async fn run(swarm: &Arc<Swarm>, plan: &WorkdayPlan, progress: &Progress) -> Workday {
    let (length, command) = (plan.duration, plan.command.as_deref());
    let day = Arc::new(Day::new(swarm.clone(), plan));
    let (laptops, always_on): (Vec<_>, Vec<_>) = swarm.nodes().into_iter().partition(|node| is_laptop(node.number));
    let before = (received(&always_on), received(&laptops));
    swarm.recoveries.store(Some(Arc::default()));

    let mut tasks = JoinSet::new();
    for laptop in &laptops {
        tasks.spawn(day.clone().use_laptop(laptop.clone()));
    }
    for node in swarm.nodes() {
        tasks.spawn(day.clone().repeat_updates(node));
    }
    tasks.spawn(day.clone().run_jobs());
    tasks.spawn(day.clone().probe_changes(always_on.clone()));
    let traffic = async {
        let bar = progress.start("workday", 100);
        for percent in 1..=100 {
            tokio::time::sleep_until((day.started + length * percent / 100).into()).await;
            bar.advance();
        }
        (traffic(&always_on, &before.0, length), traffic(&laptops, &before.1, length))
    };
    let command = async { Some(storm::shell(swarm, command?).await) };
    let ((always_connected, sleeping), command_output, _) = tokio::join!(traffic, command, tasks.join_all());

    let recoveries = swarm.recoveries.swap(None).unwrap_or_default();
    let disconnected = always_on.iter().filter(|node| !node.live.load(Ordering::Relaxed)).count();
    Workday {
        registration: day.registrations.summary(),
        reconnect: day.reconnects.summary(),
        recovery: recoveries.operations(disconnected),
        update: day.updates.summary(),
        change: day.deliveries.summary(),
        logout: day.logouts.summary(),
        always_connected,
        sleeping,
        command_output,
    }
}

/// In a fleet, these nodes all belong to users.
fn is_laptop(node: usize) -> bool {
    node % 2 == 1
}

struct Day {
    swarm: Arc<Swarm>,
    started: Instant,
    end: Instant,
    length: Duration,
    registrations: Tally,
    reconnects: Tally,
    updates: Tally,
    deliveries: Tally,
    logouts: Tally,
}

impl Day {
    fn new(swarm: Arc<Swarm>, plan: &WorkdayPlan) -> Self {
        let started = Instant::now();
        let [registrations, reconnects, updates, deliveries, logouts] = Default::default();
        Self {
            swarm,
            started,
            end: started + plan.duration,
            length: plan.pace,
            registrations,
            reconnects,
            updates,
            deliveries,
            logouts,
        }
    }

    /// Waits for a fraction of the day. Returns false if the day ends first.
    async fn wait(&self, fraction: f64) -> bool {
        let (wanted, end) = (Instant::now() + self.length.mul_f64(fraction), self.end);
        tokio::time::sleep_until(wanted.min(end).into()).await;
        wanted < end
    }

    async fn use_laptop(self: Arc<Self>, node: Arc<Node>) {
        loop {
            let (awake, roams_at) = (rand::random_range(AWAKE), rand::random::<f64>());
            if !self.wait(awake * roams_at).await {
                return;
            }
            node.disconnect();
            self.come_online(&node).await;
            if !self.wait(awake * (1.0 - roams_at)).await {
                return;
            }
            node.disconnect();
            if !self.wait(rand::random_range(ASLEEP)).await {
                return;
            }
            self.come_online(&node).await;
        }
    }

    /// Connects a laptop from a new network, and reports its new endpoint.
    async fn come_online(&self, node: &Arc<Node>) {
        node.choose_endpoint();
        node.choose_server(&self.swarm.plan);
        let first_map = || async { node.start_stream(&self.swarm).await.map_err(|_| ConnectionError::Timeout) };
        if self.measure(&self.reconnects, "reconnect", first_map).await {
            self.report(node).await;
        }
    }

    async fn report(&self, node: &Node) -> bool {
        self.measure(&self.updates, "report its endpoint", || node.report(&self.swarm)).await
    }

    /// Sends updates that change nothing. They stand in for health reports and responses to the server's requests.
    async fn repeat_updates(self: Arc<Self>, node: Arc<Node>) {
        let interval = REPEAT_INTERVAL.div_duration_f64(self.length);
        let mut pause = interval * rand::random::<f64>();
        while self.wait(std::mem::replace(&mut pause, interval)).await {
            if node.live.load(Ordering::Relaxed) {
                self.report(&node).await;
            }
        }
    }

    /// Starts each day's CI jobs.
    async fn run_jobs(self: Arc<Self>) {
        let (daily, mut jobs) = (self.swarm.plan.connected.div_ceil(NODES_PER_JOB), JoinSet::new());
        for day in 0.. {
            for job in day * daily..(day + 1) * daily {
                jobs.spawn(self.clone().run_job(job));
            }
            if !self.wait(1.0).await {
                break;
            }
        }
        jobs.join_all().await;
    }

    async fn run_job(self: Arc<Self>, job: usize) {
        if !self.wait(rand::random()).await {
            return;
        }
        let (swarm, plan) = (&self.swarm, &self.swarm.plan);
        // In a fleet, every fourth node is tagged. The numbers in between are for the extra nodes of other phases.
        let key = plan.keys.of(rand::random_range(0..plan.connected) / 4 * 4);
        let node = Node::with_key(plan.nodes + 2 * SPARES + job, key, plan);
        let move_on = |_: &ConnectionError| {
            node.disconnect();
            node.choose_server(plan);
        };
        let register = || async { node.register_ephemeral(swarm).await.inspect_err(move_on) };
        if self.measure(&self.registrations, "register", register).await {
            node.start_stream(swarm);
            self.report(&node).await;
            let is_finished = self.wait(rand::random_range(JOB)).await;
            node.stop_stream();
            if !is_finished || rand::random_bool(LOGOUT_SHARE) {
                self.measure(&self.logouts, "log out", || async { node.log_out(swarm).await.inspect_err(move_on) })
                    .await;
            }
        }
        node.disconnect();
    }

    /// Changes one endpoint at a time, and measures its delivery to the peers that stay connected.
    async fn probe_changes(self: Arc<Self>, always_on: Vec<Arc<Node>>) {
        let swarm = &self.swarm;
        while self.wait(1.0 / PROBES).await {
            let node = &always_on[rand::random_range(0..always_on.len())];
            let is_watched = |peer| !is_laptop(peer) && swarm.plan.sees(peer, node.number);
            let watch = Arc::new(TokenWatch::among(swarm, &[node.choose_endpoint()], is_watched));
            swarm.watch.store(Some(watch.clone()));
            if self.report(node).await {
                watch.wait(TIMEOUT).await;
            }
            swarm.watch.store(None);
            watch.latencies().into_iter().for_each(|latency| self.deliveries.times.record(latency));
            self.deliveries.failed.fetch_add(watch.missing(), Ordering::Relaxed);
        }
    }

    /// Retries an operation until it succeeds or times out, and adds the result to `tally`. Returns true on success.
    async fn measure<F>(&self, tally: &Tally, action: &str, attempt: impl Fn() -> F) -> bool
    where
        F: Future<Output = Result<(), ConnectionError>>,
    {
        let (started, mut last_error) = (Instant::now(), ConnectionError::Timeout);
        let retry = async {
            while let Err(error) = attempt().await {
                last_error = error;
                tokio::time::sleep(RETRY_DELAY).await;
            }
        };
        // Boxed, so that the tasks of waiting nodes stay small.
        let is_done = Box::pin(tokio::time::timeout(TIMEOUT, retry)).await.is_ok();
        if is_done {
            tally.times.record(started.elapsed());
        } else {
            tally.failed.fetch_add(1, Ordering::Relaxed);
            self.swarm.record_error(format!("a node could not {action}: {last_error}"));
        }
        is_done
    }
}

/// The results of one kind of operation.
#[derive(Default)]
struct Tally {
    times: Times,
    failed: AtomicUsize,
}

impl Tally {
    fn summary(&self) -> Operations {
        self.times.operations(self.failed.load(Ordering::Relaxed))
    }
}

fn received(nodes: &[Arc<Node>]) -> Vec<u64> {
    nodes.iter().map(|node| node.received.load(Ordering::Relaxed)).collect()
}

fn traffic(nodes: &[Arc<Node>], before: &[u64], length: Duration) -> Traffic {
    hourly(received(nodes).iter().zip(before).map(|(after, before)| after - before).collect(), length)
}

fn hourly(mut bytes: Vec<u64>, length: Duration) -> Traffic {
    bytes.sort_unstable();
    let at = |percent: usize| {
        bytes.get(bytes.len() * percent / 100).map(|bytes| *bytes as f64 / 1024.0 * 3600.0 / length.as_secs_f64())
    };
    Traffic { nodes: bytes.len(), p50_kib_per_hour: at(50), p99_kib_per_hour: at(99) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traffic_is_scaled_to_an_hour() {
        let half_hour = Duration::from_secs(1800);
        let traffic = hourly((0..100).rev().map(|kib| kib << 10).collect(), half_hour);
        assert_eq!((traffic.p50_kib_per_hour, traffic.p99_kib_per_hour), (Some(100.0), Some(198.0)));
        assert_eq!(hourly(Vec::new(), half_hour).p99_kib_per_hour, None);
    }
}
