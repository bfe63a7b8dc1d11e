//! Injects faults one at a time.

use crate::fault::Fault;
use crate::history::{Created, History, Kind, Outcome};
use crate::rng::Rng;
use crate::sandbox::Capabilities;
use crate::support::distance::Distance;
use crate::support::{Cluster, request};
use std::time::{Duration, Instant};

/// The pause between two faults.
pub const FAULT_INTERVAL: Duration = Duration::from_millis(1500);
/// A fault that other replicas do not notice within this time had no effect.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// A slower rejection counts as a hang. The server's own timeout is 10 s.
const REJECTION_TIMEOUT: Duration = Duration::from_secs(15);
/// The target for a graceful shutdown.
const STOP_TARGET: Duration = Duration::from_secs(5);
/// The timeout for a membership change during a fault.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(40);
/// A slow disk alternates between being frozen for the first duration and running for the second.
const SLOW_DISK: (Duration, Duration) = (Duration::from_millis(250), Duration::from_millis(30));
/// How far clocks jump, in seconds.
const JUMPS: [i64; 4] = [-290, -40, 40, 290];
/// The longest supported round trip between replicas.
const FAR_MILLIS: u64 = 300;
/// How long a lengthy fault lasts at least.
const STALL: Duration = Duration::from_secs(15);
/// The number of times that a flapping follower is disconnected.
const FLAPS: u64 = 10;

/// An injected fault, from its start until all replicas were healthy again.
pub struct Injection {
    pub fault: Fault,
    pub from: Instant,
    pub to: Instant,
    /// Whether the fault took effect.
    pub took_effect: bool,
    /// Replicas whose streams the fault may close.
    pub victims: Vec<u64>,
    /// The number of terms that passed during the fault.
    pub elections: u64,
    /// The number of terms that passed in the pause before the fault.
    pub spurious: u64,
    pub slowest_stop: Option<Duration>,
}

pub struct Nemesis<'a> {
    pub size: u64,
    pub capabilities: Capabilities,
    pub rng: Rng,
    pub history: &'a History,
}

struct Injected {
    took_effect: bool,
    slowest_stop: Option<Duration>,
    /// The replica that was temporarily added, if any.
    spare: Option<u64>,
}

/// The target of a fault and the replica that observes it.
#[derive(Clone, Copy)]
struct Roles {
    leader: u64,
    victim: u64,
    witness: u64,
    /// The minimum duration of the fault.
    pause: Duration,
}

impl Nemesis<'_> {
    /// Injects faults one at a time until `time` has elapsed.
    pub async fn run(mut self, cluster: &mut Cluster, time: Duration) -> Vec<Injection> {
        let started = Instant::now();
        let mut faults: Vec<Fault> = Vec::new();
        let mut injections = Vec::new();
        let wanted = std::env::var("CHAOS_FAULTS").unwrap_or_default();
        let mut term = newest_term(cluster, 1);
        while started.elapsed() < time {
            if faults.is_empty() {
                faults = Fault::ALL.iter().copied().filter(|fault| fault.is_possible(&self.capabilities)).collect();
                faults.retain(|fault| !fault.is_lengthy() && fault.name().contains(&wanted));
                assert!(!faults.is_empty(), "CHAOS_FAULTS={wanted} matches no fault that is available here");
                self.rng.shuffle(&mut faults);
            }
            tokio::time::sleep(FAULT_INTERVAL).await;
            let idle_term = newest_term(cluster, 1);
            let fault = faults.pop().expect("filled above");
            let mut injection = self.run_fault(cluster, fault).await;
            let next_term = newest_term(cluster, 1);
            (injection.elections, injection.spurious) = (next_term - idle_term, idle_term - term);
            println!(
                "  {:>4} s  {:<30} {:>5.1} s without a write{}",
                started.elapsed().as_secs(),
                fault.name(),
                self.history.longest_gap(injection.from, injection.to).as_secs_f64(),
                if injection.took_effect { "" } else { ", had no effect" },
            );
            term = next_term;
            injections.push(injection);
        }
        // Allow another write, which ends the last fault's gap.
        tokio::time::sleep(FAULT_INTERVAL).await;
        injections
    }

    /// Injects one fault, and waits until the cluster is healthy again.
    pub async fn run_fault(&mut self, cluster: &mut Cluster, fault: Fault) -> Injection {
        let size = self.size;
        let leader = cluster.leader(1).await;
        let follower = (leader - 1 + self.rng.between(1, size - 1)) % size + 1;
        let (victim, witness) = if fault.targets_leader() { (leader, follower) } else { (follower, leader) };
        let pause = Duration::from_millis(self.rng.between(2000, 7000));
        let from = Instant::now();
        let roles = Roles { leader, victim, witness, pause };
        let Injected { took_effect, slowest_stop, spare } = self.inject(cluster, fault, roles).await;
        for id in 1..=size {
            if cluster.reap_if_exited(id) {
                println!("          replica {id} exited unexpectedly: {}", last_line(&cluster.log(id)));
                cluster.start_replica(id);
            }
        }
        cluster.healthy().await;
        if slowest_stop.is_some_and(|stop| stop > STOP_TARGET * 5) {
            self.history.report_violation(format!("a graceful stop took {slowest_stop:?}"));
        }
        let mut victims: Vec<u64> = match fault {
            fault if fault.affects_all_streams() => (1..=size).collect(),
            fault if fault.affects_no_streams() => Vec::new(),
            _ => vec![victim],
        };
        // Clients may have moved to the temporary member before it was removed.
        victims.extend(spare);
        Injection { fault, from, to: Instant::now(), took_effect, victims, elections: 0, spurious: 0, slowest_stop }
    }

    async fn inject(&mut self, cluster: &mut Cluster, fault: Fault, roles: Roles) -> Injected {
        use Fault::*;
        let (mut slowest_stop, mut spare) = (None, None);
        let took_effect = match fault {
            KillLeader | KillFollower => {
                cluster.kill(roles.victim);
                let took_effect = reports_unhealthy(cluster, roles.witness, roles.victim).await;
                tokio::time::sleep(roles.pause / 3).await;
                cluster.start_replica(roles.victim);
                took_effect
            }
            PauseLeader | PauseFollower => {
                cluster.freeze(roles.victim);
                let took_effect = hold_fault(cluster, roles).await;
                cluster.thaw(roles.victim);
                took_effect
            }
            IsolateLeader | IsolateFollower | DeafLeader | DeafFollower | MuteLeader | MuteFollower | ClosePort => {
                match fault {
                    IsolateLeader | IsolateFollower => cluster.network().isolate(roles.victim),
                    DeafLeader | DeafFollower => cluster.network().drop_inbound(roles.victim),
                    ClosePort => cluster.network().close_port(roles.victim),
                    _ => cluster.network().drop_outbound(roles.victim),
                }
                let took_effect = hold_fault(cluster, roles).await;
                cluster.network().heal();
                took_effect
            }
            Bridge | Flap | SlowLinks | LossyLinks => self.disturb_links(cluster, fault, roles).await,
            SlowDiskLeader | SlowDiskFollower | FullDiskLeader | FullDiskFollower => {
                self.disturb_disk(cluster, fault, roles).await
            }
            FarApart | FarLeader | StallLeader => self.change_distances(cluster, fault, roles).await,
            ClockLeader | ClockFollower => self.shift_clock(cluster, roles).await,
            Transfer => {
                let to = roles.victim.to_string();
                cluster.run(roles.victim, &["cluster", "transfer-leader", &to]).status.success()
                    && cluster.leader(roles.victim).await == roles.victim
            }
            Members | MembersKill | MembersLossy => {
                let new = cluster.start_spare().await;
                spare = Some(new);
                self.change_members(cluster, fault, roles, new).await
            }
            RollingRestart => {
                for id in 1..=self.size {
                    slowest_stop = slowest_stop.max(Some(stop(cluster, id).await));
                    cluster.start_replica(id);
                    cluster.healthy().await;
                }
                true
            }
            KillAll => {
                (1..=self.size).for_each(|id| cluster.kill(id));
                (1..=self.size).for_each(|id| cluster.start_replica(id));
                true
            }
            StopAll => {
                // The last replicas stop without a quorum.
                for id in 1..=self.size {
                    slowest_stop = slowest_stop.max(Some(stop(cluster, id).await));
                }
                (1..=self.size).for_each(|id| cluster.start_replica(id));
                true
            }
            LoseQuorum => self.lose_quorum(cluster, roles).await,
            BlackHole | HungDisk | PeerPortOnly | FewFiles => self.stall(cluster, fault, roles).await,
        };
        Injected { took_effect, slowest_stop, spare }
    }

    async fn disturb_links(&mut self, cluster: &Cluster, fault: Fault, roles: Roles) -> bool {
        let all = 1..=self.size;
        let network = cluster.network();
        let mut dropped = 0;
        match fault {
            Fault::Bridge => {
                // Split the cluster into two halves, and one replica that can reach both.
                let middle = self.rng.between(1, self.size);
                let rest: Vec<u64> = all.filter(|id| *id != middle).collect();
                let (left, right) = rest.split_at(rest.len() / 2);
                for (one, other) in left.iter().flat_map(|one| right.iter().map(move |other| (*one, *other))) {
                    network.partition(one, other);
                }
                tokio::time::sleep(roles.pause).await;
            }
            Fault::Flap => {
                for _ in 0..FLAPS {
                    network.isolate(roles.victim);
                    tokio::time::sleep(Duration::from_millis(self.rng.between(100, 700))).await;
                    dropped += network.dropped(roles.victim);
                    network.heal();
                    tokio::time::sleep(Duration::from_millis(self.rng.between(50, 400))).await;
                }
            }
            Fault::SlowLinks => {
                all.for_each(|id| network.add_delay(id));
                tokio::time::sleep(roles.pause).await;
            }
            _ => {
                all.for_each(|id| network.add_packet_loss(id));
                tokio::time::sleep(roles.pause).await;
            }
        }
        // Drop rules count their packets. Slow links need no such check, because a failure to add the queue panics.
        dropped += (1..=self.size).map(|id| network.dropped(id)).sum::<u64>();
        let took_effect = fault == Fault::SlowLinks || dropped > 0;
        network.heal();
        took_effect
    }

    /// Keeps a replica running, but prevents it from doing its job.
    async fn stall(&self, cluster: &mut Cluster, fault: Fault, roles: Roles) -> bool {
        let Roles { victim, witness, .. } = roles;
        match fault {
            Fault::BlackHole => cluster.network().drop_large_packets(victim),
            Fault::HungDisk => cluster.disk(victim).freeze(),
            Fault::PeerPortOnly => cluster.network().keep_only_peer_port(victim),
            _ => cluster.limit_open_files(victim, 16),
        }
        if fault == Fault::BlackHole {
            // The comment makes this write larger than a packet. Repeating the current policy would write nothing.
            let comment = format!("{:x}", rand::random::<u128>()).repeat(256);
            let allow_all = r#"{"acls": [{"action": "accept", "src": ["*"], "dst": ["*:*"]}]}"#;
            cluster.set_policy(witness, &format!("// {comment}\n{allow_all}"));
        }
        let took_effect = hold_fault(cluster, Roles { pause: STALL + roles.pause, ..roles }).await;
        match fault {
            Fault::HungDisk => cluster.disk(victim).thaw(),
            Fault::FewFiles if cluster.has_exited(victim) => {}
            Fault::FewFiles => cluster.limit_open_files(victim, 8192),
            _ => cluster.network().heal(),
        }
        took_effect
    }

    async fn change_distances(&self, cluster: &Cluster, fault: Fault, roles: Roles) -> bool {
        let (distances, far) = (cluster.distances(), Distance::millis(FAR_MILLIS).with_jitter_and_loss());
        let mut took_effect = true;
        match fault {
            Fault::FarApart => distances.set_all(far),
            Fault::FarLeader => (1..=self.size).for_each(|id| distances.set(roles.victim, id, far)),
            _ => {
                distances.isolate(roles.victim);
                took_effect = reports_unhealthy(cluster, roles.witness, roles.victim).await;
            }
        }
        tokio::time::sleep(roles.pause).await;
        distances.heal();
        distances.set_all(self.capabilities.distance.unwrap_or_default());
        took_effect
    }

    async fn disturb_disk(&mut self, cluster: &mut Cluster, fault: Fault, roles: Roles) -> bool {
        let started = Instant::now();
        if matches!(fault, Fault::FullDiskLeader | Fault::FullDiskFollower) {
            cluster.disk(roles.victim).fill();
            let full = cluster.disk(roles.victim).free() < 64 << 10;
            tokio::time::sleep(roles.pause).await;
            cluster.disk(roles.victim).empty();
            return full;
        }
        while started.elapsed() < roles.pause {
            cluster.disk(roles.victim).freeze();
            tokio::time::sleep(SLOW_DISK.0).await;
            cluster.disk(roles.victim).thaw();
            tokio::time::sleep(SLOW_DISK.1).await;
        }
        true
    }

    /// Shifts a replica's clock and then restores it.
    async fn shift_clock(&mut self, cluster: &Cluster, roles: Roles) -> bool {
        let offset = JUMPS[self.rng.between(0, JUMPS.len() as u64 - 1) as usize];
        let before = date(cluster, roles.victim).await;
        cluster.set_clock(roles.victim, offset);
        // The `Date` header can be up to a second old.
        tokio::time::sleep(Duration::from_millis(1100)).await;
        let after = date(cluster, roles.victim).await;
        tokio::time::sleep(roles.pause).await;
        cluster.set_clock(roles.victim, 0);
        // The `Date` header never decreases, so it stands still while the clock is behind.
        let took_effect = |before: i64, after: i64| if offset > 0 { after - before > 20 } else { after == before };
        before.zip(after).is_some_and(|(before, after)| took_effect(before, after))
    }

    /// Adds a member, promotes it to voter, and removes it.
    async fn change_members(&mut self, cluster: &mut Cluster, fault: Fault, roles: Roles, new: u64) -> bool {
        let via = roles.witness;
        let (id, address) = (new.to_string(), cluster.peer_address(new));
        if fault == Fault::MembersLossy {
            (1..=self.size).for_each(|id| cluster.network().add_packet_loss(id));
        }
        let added = retry_change(cluster, via, &["cluster", "add", &id, &address]).await;
        if fault == Fault::MembersKill {
            cluster.kill(roles.leader);
        }
        let promoted = retry_change(cluster, via, &["cluster", "promote", &id]).await;
        if fault == Fault::MembersKill {
            cluster.start_replica(roles.leader);
        }
        if fault == Fault::MembersLossy {
            cluster.network().heal();
        }
        let votes = || member(cluster, via, new).is_some_and(|member| member["role"] != "learner");
        let took_effect = added && promoted && poll_until(DETECTION_TIMEOUT, votes).await;
        let removed = retry_change(cluster, via, &["cluster", "remove", &id, "--force"]).await;
        if !(added && promoted && removed) {
            let violation = format!("membership change failed: added={added}, promoted={promoted}, removed={removed}");
            self.history.report_violation(violation);
        }
        if !cluster.reap_if_exited(new) {
            cluster.kill(new);
        }
        took_effect && removed
    }

    async fn lose_quorum(&mut self, cluster: &mut Cluster, roles: Roles) -> bool {
        let all = 1..=self.size;
        let dead: Vec<u64> = all.filter(|id| *id != roles.victim).take(self.size as usize / 2 + 1).collect();
        dead.iter().for_each(|id| cluster.kill(*id));
        let took_effect =
            poll_until(DETECTION_TIMEOUT, || !cluster.run(roles.victim, &["health"]).status.success()).await;
        self.check_rejected(cluster, roles.victim);
        tokio::time::sleep(roles.pause / 2).await;
        dead.iter().for_each(|id| cluster.start_replica(*id));
        took_effect
    }

    /// Checks that a write without a quorum is rejected promptly and with the reason.
    fn check_rejected(&self, cluster: &Cluster, victim: u64) {
        let history = self.history;
        let name = format!("refused{}", history.events().created.len());
        let started = Instant::now();
        let output = cluster.run(victim, &["users", "create", &name]);
        let time = started.elapsed();
        let error = String::from_utf8_lossy(&output.stderr);
        if output.status.success() || !error.contains("majority") {
            history.report_violation(format!("a write without a quorum was not rejected as expected: {output:?}"));
        }
        if time > REJECTION_TIMEOUT {
            history.report_violation(format!("rejecting a write without a quorum took {time:?}"));
        }
        let (kind, outcome) = (Kind::User, Outcome::Rejected);
        let mut events = history.events();
        events.slowest_rejection = events.slowest_rejection.max(time);
        events.created.push(Created { kind, idempotency_key: String::new(), name, outcome, id: None });
    }
}

async fn stop(cluster: &mut Cluster, id: u64) -> Duration {
    let started = Instant::now();
    cluster.stop(id).await;
    started.elapsed()
}

/// Waits until a fault is noticed and its minimum duration has passed. Returns true if it was noticed.
async fn hold_fault(cluster: &Cluster, roles: Roles) -> bool {
    let started = Instant::now();
    let took_effect = reports_unhealthy(cluster, roles.witness, roles.victim).await;
    tokio::time::sleep(roles.pause.saturating_sub(started.elapsed())).await;
    took_effect
}

/// Returns true if `witness` reports `victim` as unhealthy in time.
async fn reports_unhealthy(cluster: &Cluster, witness: u64, victim: u64) -> bool {
    poll_until(DETECTION_TIMEOUT, || member(cluster, witness, victim).is_some_and(|member| member["healthy"] == false))
        .await
}

/// Returns the status of member `id` as reported by replica `via`.
fn member(cluster: &Cluster, via: u64, id: u64) -> Option<serde_json::Value> {
    let members = cluster.status(via)?["members"].as_array().cloned()?;
    members.into_iter().find(|member| member["id"] == id)
}

/// Retries a membership change, and returns true if it succeeds in time.
async fn retry_change(cluster: &Cluster, via: u64, command: &[&str]) -> bool {
    let mut last = String::new();
    let done = poll_until(CHANGE_TIMEOUT, || {
        let output = cluster.run(via, command);
        last = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        // An earlier attempt may have succeeded even though its response was lost.
        output.status.success() || last.contains("already") || (command[1] == "remove" && last.contains("not a member"))
    })
    .await;
    if !done {
        println!("          {command:?}: {last}");
    }
    done
}

/// Returns a replica's `Date` header as Unix time.
async fn date(cluster: &Cluster, id: u64) -> Option<i64> {
    let reply = request("GET", &format!("{}/livez", cluster.url(id)), &[], b"").await.ok()?;
    let time = jiff::fmt::rfc2822::parse(reply.header("date")).ok()?;
    Some(time.timestamp().as_second())
}

async fn poll_until(time: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let started = Instant::now();
    while started.elapsed() < time {
        if condition() {
            return true;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    false
}

fn newest_term(cluster: &Cluster, via: u64) -> u64 {
    let status = cluster.status(via).unwrap_or_default();
    let members = status["members"].as_array().cloned().unwrap_or_default();
    members.iter().filter_map(|member| member["term"].as_u64()).max().unwrap_or(0)
}

fn last_line(log: &str) -> &str {
    log.lines().rev().find(|line| !line.is_empty()).unwrap_or_default()
}
