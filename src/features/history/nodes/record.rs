//! The history of one node.

use quorumscale_cluster::history_sync as wire;
use quorumscale_state::Time;
use std::time::Duration;

/// The number of hours that are kept, including the current one.
pub const HOURS: usize = 24;
/// The resolution of the online history.
pub const SLOT: Duration = Duration::from_secs(300);
const SLOT_MS: i64 = SLOT.as_millis() as i64;
const HOUR_MS: i64 = 3_600_000;
const SLOTS_PER_HOUR: i64 = HOUR_MS / SLOT_MS;
/// The most runs of replicas that can relay a node's traffic in one hour.
const MAX_RUNS: usize = 32;

/// The bytes that a node sent and received, by path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TrafficBytes {
    pub direct: u64,
    pub peer_relay: u64,
    /// Through DERP relays.
    pub relay: u64,
}

/// Whether a node was online during a [`SLOT`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    Unknown,
    Online,
    Offline,
    Both,
}

/// One hour of a node's history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HourOfNode {
    pub start: Time,
    /// `None` if no relay counted any traffic, and no two readings of the client's counters cover this hour.
    pub traffic: Option<TrafficBytes>,
    /// The slots that have begun.
    pub presence: Vec<Presence>,
}

/// A node's history. It includes the latest counters, so that any replica with a copy can add the next sample.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeRecord {
    samples: Option<Samples>,
    /// Oldest first, at most [`HOURS`].
    hours: Vec<Hour>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Samples {
    first: Time,
    latest: Time,
    counters: TrafficBytes,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Hour {
    /// Hours since the Unix epoch.
    number: u32,
    /// One bit for each slot in which the node was seen online.
    online: u16,
    offline: u16,
    /// According to the client.
    traffic: Option<TrafficBytes>,
    /// According to our relays, sorted by run.
    relayed: Vec<wire::RelayedBytes>,
}

impl Hour {
    fn relayed(&self) -> u64 {
        self.relayed.iter().fold(0, |sum, count| sum.saturating_add(count.bytes))
    }

    /// Returns the count of one run of a replica, or `None` if too many others have one.
    fn relayed_by(&mut self, run: u64) -> Option<&mut u64> {
        let position = match self.relayed.binary_search_by_key(&run, |count| count.run) {
            Ok(position) => position,
            Err(_) if self.relayed.len() == MAX_RUNS => return None,
            Err(position) => {
                self.relayed.reserve_exact(1);
                self.relayed.insert(position, wire::RelayedBytes { run, bytes: 0 });
                position
            }
        };
        Some(&mut self.relayed[position].bytes)
    }
}

impl TrafficBytes {
    /// Reads a client's debug metrics. Returns `None` if they include none of the counters.
    pub(super) fn parse(metrics: &[u8]) -> Option<Self> {
        let mut sum = None;
        for line in std::str::from_utf8(metrics).ok()?.lines() {
            let rest = ["magicsock_send_data_bytes_", "magicsock_recv_data_bytes_"].map(|name| line.strip_prefix(name));
            let Some((path, value)) = rest[0].or(rest[1]).and_then(|rest| rest.split_once(' ')) else { continue };
            let bytes = value.parse().ok()?;
            let counter = match path {
                "ipv4" | "ipv6" => Self { direct: bytes, ..Self::default() },
                "peer_relay_ipv4" | "peer_relay_ipv6" => Self { peer_relay: bytes, ..Self::default() },
                "derp" => Self { relay: bytes, ..Self::default() },
                _ => continue,
            };
            sum = Some(counter.plus(sum.unwrap_or_default()));
        }
        sum
    }

    pub fn plus(self, other: Self) -> Self {
        Self {
            direct: self.direct.saturating_add(other.direct),
            peer_relay: self.peer_relay.saturating_add(other.peer_relay),
            relay: self.relay.saturating_add(other.relay),
        }
    }

    /// Returns the fraction that went through a DERP relay, or `None` if there was no traffic.
    pub fn relayed_share(self) -> Option<f64> {
        let all = self.direct.saturating_add(self.peer_relay).saturating_add(self.relay);
        (all > 0).then(|| self.relay as f64 / all as f64)
    }

    /// Removes and returns a fraction.
    fn split_off(&mut self, part: i64, whole: i64) -> Self {
        let take = |bytes: &mut u64| {
            let taken =
                (u128::from(*bytes) * u128::from(part.unsigned_abs()) / u128::from(whole.unsigned_abs())) as u64;
            *bytes -= taken;
            taken
        };
        Self { direct: take(&mut self.direct), peer_relay: take(&mut self.peer_relay), relay: take(&mut self.relay) }
    }

    /// Returns the increase since an earlier reading. A counter that has fallen means that the client has restarted.
    fn since(self, earlier: Self) -> Self {
        let increase = || {
            Some(Self {
                direct: self.direct.checked_sub(earlier.direct)?,
                peer_relay: self.peer_relay.checked_sub(earlier.peer_relay)?,
                relay: self.relay.checked_sub(earlier.relay)?,
            })
        };
        increase().unwrap_or(self)
    }
}

impl NodeRecord {
    /// Returns the time and the values of the latest reading of the client's counters.
    pub fn latest_sample(&self) -> Option<(Time, TrafficBytes)> {
        self.samples.map(|samples| (samples.latest, samples.counters))
    }

    /// Returns the traffic of the last [`HOURS`] hours.
    pub fn total(&self, now: Time) -> TrafficBytes {
        self.traffic(now).map(|(_, traffic)| traffic).fold(TrafficBytes::default(), TrafficBytes::plus)
    }

    /// Returns the hours that have a measurement, newest first. Our relays count exactly, so the client's count of
    /// relayed bytes only adds what went through other relays.
    fn traffic(&self, now: Time) -> impl Iterator<Item = (u32, TrafficBytes)> {
        let recent = self.hours.iter().rev().filter(move |hour| window(now).contains(&hour.number));
        let sampled = recent.clone().filter_map(|hour| Some((hour.traffic?.relay, hour.relayed())));
        let (reported, counted) =
            sampled.fold((0_u64, 0_u64), |sum, hour| (sum.0.saturating_add(hour.0), sum.1.saturating_add(hour.1)));
        let mut elsewhere = reported.saturating_sub(counted);
        recent.filter(|hour| hour.traffic.is_some() || !hour.relayed.is_empty()).map(move |hour| {
            let (traffic, counted) = (hour.traffic.unwrap_or_default(), hour.relayed());
            let extra = elsewhere.min(traffic.relay.saturating_sub(counted));
            elsewhere -= extra;
            (hour.number, TrafficBytes { relay: counted + extra, ..traffic })
        })
    }

    /// Returns the last [`HOURS`] hours, oldest first.
    pub fn hours(&self, now: Time) -> Vec<HourOfNode> {
        let traffic: std::collections::BTreeMap<_, _> = self.traffic(now).collect();
        let describe = |number: u32| {
            let hour = self.hours.iter().find(|hour| hour.number == number).cloned().unwrap_or_default();
            let start = Time(i64::from(number) * HOUR_MS);
            let slots = (0..SLOTS_PER_HOUR).filter(|slot| start.0 + slot * SLOT_MS <= now.0);
            let presence = slots.map(|slot| match ((hour.online >> slot) & 1, (hour.offline >> slot) & 1) {
                (0, 0) => Presence::Unknown,
                (_, 0) => Presence::Online,
                (0, _) => Presence::Offline,
                _ => Presence::Both,
            });
            HourOfNode { start, traffic: traffic.get(&number).copied(), presence: presence.collect() }
        };
        window(now).map(describe).collect()
    }

    pub(super) fn observe(&mut self, is_online: bool, now: Time) {
        let (hour, bit) = (self.hour(hour_of(now), now), 1 << (now.0.rem_euclid(HOUR_MS) / SLOT_MS));
        *(if is_online { &mut hour.online } else { &mut hour.offline }) |= bit;
    }

    pub(super) fn add_relayed(&mut self, run: u64, bytes: u64, now: Time) {
        if let Some(count) = self.hour(hour_of(now), now).relayed_by(run) {
            *count = count.saturating_add(bytes);
        }
    }

    /// Adds the counters that were requested at `asked`. Their increase is spread evenly over the time since the last
    /// reading.
    pub(super) fn add_sample(&mut self, counters: TrafficBytes, asked: Time, now: Time) {
        // A response that was overtaken has lower counters, which would look like a restart.
        if self.samples.is_some_and(|last| (asked..=now).contains(&last.latest) && last.latest > asked) {
            return;
        }
        // The first reading includes traffic from an unknown period.
        let last = self.samples.filter(|last| window(now).contains(&hour_of(last.latest)));
        let mut increase = last.map(|last| counters.since(last.counters)).unwrap_or_default();
        let mut start = last.map_or(now, |last| last.latest.min(now));
        for number in hour_of(start)..=hour_of(now) {
            let end = now.min(Time(i64::from(number + 1) * HOUR_MS));
            let part = if end == now {
                std::mem::take(&mut increase)
            } else {
                increase.split_off(end.0 - start.0, now.0 - start.0)
            };
            let traffic = &mut self.hour(number, now).traffic;
            (*traffic, start) = (Some(traffic.unwrap_or_default().plus(part)), end);
        }
        self.samples = Some(Samples { first: last.map_or(now, |last| last.first), latest: now, counters });
    }

    /// Merges another replica's copy. Returns true if that copy had a newer sample or count.
    pub(super) fn merge(&mut self, other: &Self, now: Time) -> bool {
        // A sample from the future predates a correction of the clock.
        let rank = |samples: Option<Samples>| {
            samples.filter(|one| hour_of(one.latest) <= hour_of(now) + 1).map(|one| one.latest)
        };
        let is_newer = rank(other.samples) > rank(self.samples);
        let newest = if is_newer { other.samples } else { self.samples };
        // The newest copy has every sample since its first one. Mixing copies would count bytes twice.
        let is_covered = |hour: &Hour| newest.is_some_and(|samples| hour.number >= hour_of(samples.first));
        self.hours.iter_mut().filter(|hour| is_newer && is_covered(hour)).for_each(|hour| hour.traffic = None);
        let mut has_grown = false;
        for theirs in other.hours.iter().filter(|hour| window(now).contains(&hour.number)) {
            let own = self.hour(theirs.number, now);
            own.online |= theirs.online;
            own.offline |= theirs.offline;
            if is_newer || !is_covered(theirs) {
                own.traffic = own.traffic.or(theirs.traffic);
            }
            for count in &theirs.relayed {
                if let Some(own) = own.relayed_by(count.run).filter(|own| **own < count.bytes) {
                    (*own, has_grown) = (count.bytes, true);
                }
            }
        }
        self.samples = newest;
        is_newer || has_grown
    }

    /// Returns an hour, which is added if it is missing. Hours outside the window are removed at that time.
    fn hour(&mut self, number: u32, now: Time) -> &mut Hour {
        if self.hours.iter().rev().all(|hour| hour.number != number) {
            self.hours.retain(|hour| window(now).contains(&hour.number));
            self.hours.reserve_exact(1);
            self.hours
                .insert(self.hours.partition_point(|hour| hour.number < number), Hour { number, ..Hour::default() });
        }
        let position = self.hours.partition_point(|hour| hour.number < number);
        &mut self.hours[position]
    }

    pub(super) fn encode(&self, node: u64) -> wire::NodeHistoryRecord {
        let bytes = |TrafficBytes { direct, peer_relay, relay }| wire::TrafficBytes { direct, peer_relay, relay };
        let hour = |hour: &Hour| wire::NodeHour {
            number: hour.number,
            online: hour.online.into(),
            offline: hour.offline.into(),
            traffic: hour.traffic.map(bytes),
            relayed: hour.relayed.clone(),
        };
        wire::NodeHistoryRecord {
            node,
            first_sample_ms: self.samples.map_or(0, |samples| samples.first.0),
            latest_sample_ms: self.samples.map_or(0, |samples| samples.latest.0),
            counters: self.samples.map(|samples| bytes(samples.counters)),
            hours: self.hours.iter().map(hour).collect(),
        }
    }

    pub(super) fn decode(record: &wire::NodeHistoryRecord) -> Self {
        let bytes = |wire::TrafficBytes { direct, peer_relay, relay }| TrafficBytes { direct, peer_relay, relay };
        let hour = |hour: &wire::NodeHour| Hour {
            number: hour.number,
            online: hour.online.try_into().unwrap_or_default(),
            offline: hour.offline.try_into().unwrap_or_default(),
            traffic: hour.traffic.map(bytes),
            relayed: hour.relayed.clone(),
        };
        let (first, latest) = (Time(record.first_sample_ms), Time(record.latest_sample_ms));
        Self {
            samples: record.counters.map(|counters| Samples { first, latest, counters: bytes(counters) }),
            hours: record.hours.iter().take(HOURS).map(hour).collect(),
        }
    }
}

fn hour_of(time: Time) -> u32 {
    u32::try_from(time.0 / HOUR_MS).unwrap_or_default()
}

/// Returns the numbers of the hours that are kept.
fn window(now: Time) -> std::ops::RangeInclusive<u32> {
    hour_of(now).saturating_sub(HOURS as u32 - 1)..=hour_of(now)
}
