use super::*;
use quorumscale_cluster::history_sync::{ActivityResponse, ActivityTotals};
use quorumscale_state::{ReplicaId, Time};
use std::time::Duration;

/// A replica's incarnation and totals, or `None` if it is down.
type Response = Option<(u64, ActivityTotals)>;

/// The start of an interval in every range.
const START: Time = Time(1_800_000_000_000);

struct Recorder {
    history: ActivityHistory,
    started: Instant,
}

impl Recorder {
    fn new() -> Self {
        Self { history: ActivityHistory::default(), started: Instant::now() }
    }

    /// Records the responses of replicas 1 and up, and returns the replicas to copy from.
    fn poll(&self, second: u64, online: Option<u64>, responses: &[Response]) -> Vec<ReplicaId> {
        let responses = (1..).map(ReplicaId).zip(responses.iter().copied()).collect();
        self.history.record(&responses, online, time(second), self.started + Duration::from_secs(second))
    }

    fn hour(&self, second: u64) -> Activity {
        self.history.report(ReplicaId(1), ActivityRange::Hour, time(second))
    }

    fn point(&self, second: u64) -> ActivityPoint {
        self.hour(second).points.pop().unwrap()
    }
}

fn time(second: u64) -> Time {
    START + Duration::from_secs(second)
}

fn totals(writes: u64, write_us: u64, relay_bytes: u64) -> Response {
    Some((1, ActivityTotals { writes, write_us, relay_bytes }))
}

fn writes(count: u64) -> Response {
    totals(count, count * 1000, 0)
}

#[test]
fn points_combine_all_replicas() {
    let recorder = Recorder::new();
    recorder.poll(0, Some(10), &[totals(50, 900, 7000), totals(0, 0, 0)]);
    assert_eq!(recorder.point(0).writes, None, "the first totals are only a baseline");
    recorder.poll(5, Some(20), &[totals(53, 3900, 8000), totals(1, 9000, 4000)]);
    let expected = ActivityPoint {
        time: START.to_string(),
        nodes_online: Some(15),
        writes: Some(4),
        write_latency_ms: Some(3.0),
        relay_bytes_per_second: Some(1000.0),
        missing: Vec::new(),
    };
    for range in ActivityRange::ALL {
        assert_eq!(recorder.history.report(ReplicaId(1), range, time(5)).points.last(), Some(&expected));
    }
}

#[test]
fn down_replicas_are_missing() {
    let recorder = Recorder::new();
    recorder.poll(25, Some(1), &[writes(0), writes(0)]);
    assert_eq!(recorder.poll(30, None, &[writes(0), None]), [ReplicaId(1)]);
    let (hour, point) = (recorder.hour(30), recorder.point(30));
    assert_eq!((hour.unreachable, point.missing), (vec![2], vec![2]));
    assert_eq!((point.nodes_online, point.writes, point.write_latency_ms), (None, Some(0), None));
}

#[test]
fn restarts_and_pauses_cause_no_spike() {
    let recorder = Recorder::new();
    recorder.poll(0, Some(1), &[writes(0), writes(5)]);
    let restarted = writes(900).map(|(_, totals)| (2, totals));
    recorder.poll(5, Some(1), &[writes(1), restarted]);
    assert_eq!((recorder.point(5).writes, recorder.point(5).missing), (Some(1), vec![2]));
    recorder.poll(300, Some(1), &[writes(5000), restarted]);
    assert_eq!(recorder.point(300).writes, None);
    assert_eq!(recorder.point(150), ActivityPoint { time: time(150).to_string(), ..Default::default() });
}

#[test]
fn merge_prefers_the_majority_side() {
    let (majority, isolated, restarted) = (Recorder::new(), Recorder::new(), Recorder::new());
    for second in (0..90).step_by(5) {
        majority.poll(second, Some(7), &[writes(second), None]);
        isolated.poll(second, None, &[None, writes(0)]);
    }
    restarted.poll(89, Some(7), &[writes(89), writes(0)]);
    let expected = majority.hour(89).points;
    majority.history.merge(ReplicaId(2), &isolated.history.export(), time(89));
    for recorder in [isolated, restarted] {
        recorder.history.merge(ReplicaId(1), &majority.history.export(), time(89));
        assert_eq!(recorder.hour(89).points, expected);
    }
}

#[test]
fn history_is_copied_once_per_contact() {
    let recorder = Recorder::new();
    recorder.poll(0, None, &[writes(0)]);
    assert_eq!(recorder.poll(5, None, &[writes(0)]), [ReplicaId(1)], "a failed copy is retried");
    recorder.history.merge(ReplicaId(1), &ActivityResponse::default(), time(5));
    assert!(recorder.poll(10, None, &[writes(0)]).is_empty());
    recorder.poll(15, None, &[None]);
    assert_eq!(recorder.poll(20, None, &[writes(0)]), [ReplicaId(1)]);
}

#[test]
fn history_is_bounded() {
    let recorder = Recorder::new();
    for hour in 1..400 {
        recorder.poll(hour * 3600, Some(1), &[writes(0)]);
    }
    assert_eq!(recorder.history.export().intervals.len(), 120 + 144 + 168);
    recorder.poll(0, Some(9), &[writes(0)]);
    assert_eq!(recorder.point(0).nodes_online, Some(9), "recording continues after the clock is set back");
}
