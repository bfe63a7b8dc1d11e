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
    /// `None` if the counters were not read during this hour.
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

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Hour {
    /// Hours since the Unix epoch.
    number: u32,
    /// One bit for each slot in which the node was seen online.
    online: u16,
    offline: u16,
    traffic: Option<TrafficBytes>,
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
        let recent = self.hours.iter().filter(|hour| window(now).contains(&hour.number));
        recent.filter_map(|hour| hour.traffic).fold(TrafficBytes::default(), TrafficBytes::plus)
    }

    /// Returns the last [`HOURS`] hours, oldest first.
    pub fn hours(&self, now: Time) -> Vec<HourOfNode> {
        let describe = |number: u32| {
            let hour = self.hours.iter().find(|hour| hour.number == number).copied().unwrap_or_default();
            let start = Time(i64::from(number) * HOUR_MS);
            let slots = (0..SLOTS_PER_HOUR).filter(|slot| start.0 + slot * SLOT_MS <= now.0);
            let presence = slots.map(|slot| match ((hour.online >> slot) & 1, (hour.offline >> slot) & 1) {
                (0, 0) => Presence::Unknown,
                (_, 0) => Presence::Online,
                (0, _) => Presence::Offline,
                _ => Presence::Both,
            });
            HourOfNode { start, traffic: hour.traffic, presence: presence.collect() }
        };
        window(now).map(describe).collect()
    }

    pub(super) fn observe(&mut self, is_online: bool, now: Time) {
        let (hour, bit) = (self.hour(hour_of(now), now), 1 << (now.0.rem_euclid(HOUR_MS) / SLOT_MS));
        *(if is_online { &mut hour.online } else { &mut hour.offline }) |= bit;
    }

    /// Adds the counters that were requested at `asked`.
    pub(super) fn add_sample(&mut self, counters: TrafficBytes, asked: Time, now: Time) {
        // A response that was overtaken has lower counters, which would look like a restart.
        if self.samples.is_some_and(|last| (asked..=now).contains(&last.latest) && last.latest > asked) {
            return;
        }
        // The first reading includes traffic from an unknown period.
        let last = self.samples.filter(|last| window(now).contains(&hour_of(last.latest)));
        let increase = last.map(|last| counters.since(last.counters)).unwrap_or_default();
        let traffic = &mut self.hour(hour_of(now), now).traffic;
        *traffic = Some(traffic.unwrap_or_default().plus(increase));
        self.samples = Some(Samples { first: last.map_or(now, |last| last.first), latest: now, counters });
    }

    /// Merges another replica's copy. Returns true if that copy had a newer sample.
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
        for theirs in other.hours.iter().filter(|hour| window(now).contains(&hour.number)) {
            let own = self.hour(theirs.number, now);
            own.online |= theirs.online;
            own.offline |= theirs.offline;
            if is_newer || !is_covered(theirs) {
                own.traffic = own.traffic.or(theirs.traffic);
            }
        }
        self.samples = newest;
        is_newer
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
