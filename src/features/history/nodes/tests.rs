use super::*;
use quorumscale_state::Time;

const NODE: NodeId = NodeId(1);

/// Returns a time after the start of an arbitrary hour.
fn minute(number: i64) -> Time {
    Time((500_000 * 60 + number) * 60_000)
}

fn relayed(relay: u64) -> TrafficBytes {
    TrafficBytes { relay, ..TrafficBytes::default() }
}

fn sample(history: &NodeHistory, bytes: u64, at: i64) {
    history.add_sample(NODE, relayed(bytes), minute(at), minute(at));
}

/// Copies all changes, and returns the number of records.
fn copy(from: &NodeHistory, to: &NodeHistory, at: i64) -> usize {
    let mut count = 0;
    loop {
        let page = from.page(&to.next_request(ReplicaId(9)));
        count += page.records.len();
        if !to.merge(ReplicaId(9), page, minute(at)) {
            return count;
        }
    }
}

fn total(history: &NodeHistory, at: i64) -> u64 {
    history.record(NODE).total(minute(at)).relay
}

#[test]
fn counters_are_summed_by_path() {
    let text = "# TYPE magicsock_send_data_bytes_derp counter\nmagicsock_send_data_bytes_derp 1\n\
        magicsock_recv_data_bytes_derp 2\nmagicsock_recv_data_bytes_ipv4 10\nmagicsock_send_data_bytes_ipv6 20\n\
        magicsock_recv_data_bytes_peer_relay_ipv4 100\nmagicsock_recv_data_bytes_new 7\nmagicsock_recv_data_derp 7\n";
    assert_eq!(TrafficBytes::parse(text.as_bytes()), Some(TrafficBytes { direct: 30, peer_relay: 100, relay: 3 }));
    for text in ["", "other 1", "magicsock_send_data_bytes_derp -1"] {
        assert_eq!(TrafficBytes::parse(text.as_bytes()), None);
    }
}

#[test]
fn traffic_survives_restarts_and_late_responses() {
    let history = NodeHistory::new(1);
    for (at, counter, expected) in [(0, 5000, 0), (5, 5100, 100), (70, 30, 130)] {
        sample(&history, counter, at);
        assert_eq!(total(&history, at), expected);
    }
    history.add_sample(NODE, relayed(20), minute(69), minute(71));
    // Of the last 65 minutes, 10 are in the second hour.
    assert_eq!([71, 24 * 60, 25 * 60].map(|at| total(&history, at)), [130, 5, 0]);
    sample(&history, 9000, 48 * 60);
    assert_eq!(total(&history, 48 * 60), 0, "traffic since an expired sample has no known time");
}

#[test]
fn replicas_continue_each_others_samples_without_counting_twice() {
    let (one, other) = (NodeHistory::new(1), NodeHistory::new(2));
    sample(&one, 0, 0);
    copy(&one, &other, 0);
    sample(&one, 100, 59);
    sample(&other, 150, 61);
    copy(&other, &one, 62);
    copy(&one, &other, 62);
    assert_eq!([total(&one, 62), total(&other, 62)], [150, 150]);
    assert_eq!([copy(&other, &one, 62), copy(&one, &other, 62)], [0, 0]);

    // A restarted replica that samples before it has a copy does not erase the earlier hours.
    let restarted = NodeHistory::new(3);
    sample(&restarted, 200, 120);
    sample(&restarted, 210, 125);
    copy(&restarted, &other, 126);
    copy(&other, &restarted, 126);
    assert_eq!([total(&restarted, 126), total(&other, 126)], [160, 160]);
}

#[test]
fn online_history_is_bounded_and_shows_gaps() {
    let history = NodeHistory::new(1);
    (-48 * 60..0).for_each(|at| history.observe(&[(NODE, true)], minute(at)));
    for (at, is_online) in [(0, true), (5, true), (6, false), (15, false)] {
        history.observe(&[(NODE, is_online)], minute(at));
    }
    let hours = history.record(NODE).hours(minute(16));
    assert_eq!(hours[HOURS - 1].presence, [Presence::Online, Presence::Both, Presence::Unknown, Presence::Offline]);
    assert_eq!((&hours[0].presence[..], hours[0].traffic), (&[Presence::Online; 12][..], None));
    assert_eq!(history.record(NODE).encode(1).hours.len(), HOURS);
}

#[test]
fn new_replica_copies_all_nodes_except_deleted_ones() {
    let (history, new) = (NodeHistory::new(1), NodeHistory::new(2));
    let nodes: Vec<_> = (1..=2500).map(|id| (NodeId(id), true)).collect();
    history.observe(&nodes, minute(0));
    history.observe(&nodes[1..], minute(1));
    assert_eq!(copy(&history, &new, 1), 2499);
    assert_eq!([new.record(NODE), new.record(NodeId(2))], [NodeRecord::default(), history.record(NodeId(2))]);
}

#[test]
fn relays_counts_add_up_across_replicas_and_restarts() {
    let [one, other, restarted] = [1, 2, 3].map(NodeHistory::new);
    for (history, bytes) in [(&one, 100), (&other, 20), (&one, 100), (&restarted, 3)] {
        history.add_relayed(NODE, bytes, minute(1));
        for (from, to) in [(&one, &other), (&restarted, &other), (&other, &one), (&other, &restarted)] {
            copy(from, to, 1);
        }
    }
    assert_eq!([&one, &other, &restarted].map(|history| total(history, 2)), [223; 3]);
}

#[test]
fn clients_count_only_adds_the_traffic_of_other_relays() {
    for (reported, expected) in [(600, [0, 600, 0]), (900, [0, 600, 300])] {
        let history = NodeHistory::new(1);
        sample(&history, 0, 0);
        history.add_relayed(NODE, 600, minute(70));
        let counters = TrafficBytes { direct: 3000, ..relayed(reported) };
        history.add_sample(NODE, counters, minute(180), minute(180));
        let hours = history.record(NODE).hours(minute(180));
        let traffic = [4, 3, 2].map(|age| hours[HOURS - age].traffic.unwrap());
        assert_eq!((traffic.map(|hour| hour.relay), traffic.map(|hour| hour.direct)), (expected, [1000; 3]));
    }
}
