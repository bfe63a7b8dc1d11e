use super::*;
use crate::restoration::RestorationEdit;

/// Returns the first node to join a cluster that was restored after `delay` seconds, or that was not restored.
fn next_node(prefix: &str, v4_pools: Vec<ipnet::Ipv4Net>, delay: Option<u64>) -> Node {
    let mut world = World::with(Settings { prefix_v4: prefix.parse().ok(), ..settings() });
    world.key("key", Owner::User(UserId(1)), true, false);
    if let Some(seconds) = delay {
        world.wait(seconds);
        world
            .edit(FeatureEdit::Restoration(RestorationEdit::Begin { replica: ReplicaId(1), source: "a".into() }))
            .unwrap();
    }
    let id = world.register("key", Registration { v4_pools, ..registration(1) });
    world.get(id).clone()
}

#[test]
fn restore_skips_ids_and_addresses() {
    let pool = vec!["100.81.0.0/24".parse().unwrap()];
    for (prefix, pools, delays) in [
        ("100.64.0.0/10", vec![], [None, Some(0)]),
        ("100.64.0.0/10", vec![], [Some(5), Some(60)]),
        ("100.64.0.0/28", vec![], [None, Some(0)]),
        ("100.64.0.0/10", pool, [None, Some(0)]),
    ] {
        let [lost, new] = delays.map(|delay| next_node(prefix, pools.clone(), delay));
        assert!(new.id > lost.id && new.ipv4 > lost.ipv4 && new.ipv6 > lost.ipv6, "{prefix} {delays:?}");
    }
}
