use super::*;
use quorumscale_state::generation;
use quorumscale_state::restoration::{self, CopyStatus, RestorationEdit};
use std::net::IpAddr;

/// Returns the first node to join a cluster that was restored after `delay` seconds, or that was not restored.
fn next_node(prefix: &str, v4_pools: Vec<ipnet::Ipv4Net>, delay: Option<u64>) -> Node {
    let mut world = World::with(Settings { prefix_v4: prefix.parse().ok(), ..settings() });
    world.key("key", Owner::User(UserId(1)), true, false);
    if let Some(seconds) = delay {
        world.wait(seconds);
        world.edit(Command::Restoration(RestorationEdit::Begin { replica: ReplicaId(1), source: "a".into() })).unwrap();
    }
    let id = world.register("key", Registration { v4_pools, ..registration(1) });
    world.get(id).clone()
}

#[test]
fn every_copy_but_a_rehearsal_can_be_confirmed() {
    use CopyStatus::{Confirmed, Rehearsal, Unconfirmed};
    for (before, after) in [(Confirmed, Confirmed), (Unconfirmed, Confirmed), (Rehearsal, Rehearsal)] {
        let mut world = World::with(settings());
        world.rows.extend(before.row().map(|row| (row.key, row.value.unwrap())));
        world.state = State::load(world.rows.clone()).unwrap();
        assert_eq!(restoration::status(&world.state), before);
        assert_eq!(world.edit(Command::Restoration(RestorationEdit::Confirm)).is_ok(), after == Confirmed);
        assert_eq!(restoration::status(&world.state), after);
    }
}

impl World {
    /// Turns this world into a copy of `source` that is created now, and has no generation yet.
    pub(super) fn become_copy(&mut self, source: &State, status: CopyStatus) {
        let rows = status.row().into_iter().chain([generation::pending_row(source, self.now)]);
        self.rows.extend(rows.map(|row| (row.key, row.value.unwrap())));
        self.state = State::load(self.rows.clone()).unwrap();
    }
}

/// Returns a copy of `source` that is created `delay` seconds after the start of a new world.
fn copy_after(source: &World, status: CopyStatus, delay: u64) -> World {
    let mut world = World::with(settings());
    world.wait(delay);
    world.become_copy(&source.state, status);
    world
}

fn copy_of(source: &World, status: CopyStatus) -> World {
    copy_after(source, status, 0)
}

fn assign_generation(world: &mut World, highest_seen: u64) -> Option<u64> {
    world.edit(Command::Restoration(RestorationEdit::AssignGeneration { highest_seen })).unwrap();
    generation::current(&world.state).map(|generation| generation.number)
}

#[test]
fn generation_orders_siblings_and_survives_a_wrong_clock() {
    let mut original = World::with(settings());
    assert_eq!(assign_generation(&mut original, 7), Some(0));
    for status in [CopyStatus::Unconfirmed, CopyStatus::Rehearsal] {
        assert_eq!(assign_generation(&mut copy_of(&original, status), 7), None);
    }
    let [mut first, mut second, mut behind] =
        [0, 3600, 0].map(|delay| copy_after(&original, CopyStatus::Confirmed, delay));
    let (earlier, later) = (assign_generation(&mut first, 0).unwrap(), assign_generation(&mut second, 0).unwrap());
    assert!(0 < earlier && earlier < later, "the clock should order siblings that share nothing");
    assert_eq!(assign_generation(&mut first, later), Some(earlier), "an older copy must not catch up");
    assert_eq!(assign_generation(&mut behind, later), Some(later + 1));
    assert_eq!(assign_generation(&mut copy_of(&second, CopyStatus::Confirmed), 0), Some(later + 1));
}

#[test]
fn copy_cannot_downgrade_although_it_holds_the_format() {
    let mut world = World::with_format(settings(), quorumscale_state::PREVIOUS_FORMAT);
    assert!(world.state.can_downgrade() && !World::with(settings()).state.can_downgrade());
    let source = world.state.clone();
    world.become_copy(&source, CopyStatus::Confirmed);
    assert!(!world.state.has_current_rules() && !world.state.can_downgrade());
}

#[test]
fn confirmation_orders_copies_even_if_one_starts_late() {
    let original = World::with(settings());
    let mut newer = copy_after(&original, CopyStatus::Confirmed, 60);
    assign_generation(&mut newer, 0);
    let newer = generation::current(&newer.state).unwrap();
    let is_overtaken = |world: &World| generation::is_overtaken(&world.state, &newer, world.now);
    let [mut late, mut unconfirmed] = [CopyStatus::Confirmed, CopyStatus::Unconfirmed].map(|it| copy_of(&original, it));
    assert!(!is_overtaken(&late), "a number from the future shows a wrong clock");
    late.wait(3600);
    unconfirmed.wait(3600);
    assert!(is_overtaken(&late) && !is_overtaken(&unconfirmed));
    assert!(assign_generation(&mut late, 0) < Some(newer.number), "the start must not count without a record either");

    unconfirmed.edit(Command::Restoration(RestorationEdit::Confirm)).unwrap();
    assert!(!is_overtaken(&unconfirmed) && assign_generation(&mut unconfirmed, 0) > Some(newer.number));
}

#[test]
fn only_an_earlier_cluster_steps_aside() {
    let mut original = World::with(settings());
    let [mut copy, pending] = [(); 2].map(|()| copy_of(&original, CopyStatus::Confirmed));
    assign_generation(&mut copy, 0);
    let newest = generation::current(&copy.state).unwrap();
    let is_older = |world: &World| generation::is_older(&world.state, &newest);
    assert_eq!([&original, &copy, &pending].map(is_older), [true, false, false]);

    // The previous release restores without assigning a generation.
    original.wait(60);
    original.edit(Command::Restoration(RestorationEdit::Begin { replica: ReplicaId(1), source: "a".into() })).unwrap();
    assert!(!is_older(&original));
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

/// Fills a range with 40 nodes and deletes some. Returns the addresses of the next six, with or without a restore.
fn next_addresses(prefix: &str, v4_pools: &[ipnet::Ipv4Net], deleted: &[u64], is_restored: bool) -> BTreeSet<IpAddr> {
    let mut world = World::with(Settings { prefix_v4: prefix.parse().ok(), ..settings() });
    world.key("key", Owner::User(UserId(1)), true, false);
    let join = |world: &mut World, n| {
        let id = world.register("key", Registration { v4_pools: v4_pools.into(), ..registration(n) });
        world.get(id).addresses().collect::<Vec<_>>()
    };
    (1..=40).for_each(|n| _ = join(&mut world, n));
    deleted.iter().for_each(|&id| _ = world.ok(Command::DeleteNode { id: NodeId(id) }));
    world.edit(Command::Trash(quorumscale_state::trash::TrashEdit::Empty)).unwrap();
    world.wait(1);
    if is_restored {
        let begin = RestorationEdit::Begin { replica: ReplicaId(1), source: "a".into() };
        world.edit(Command::Restoration(begin)).unwrap();
    }
    (41..=46).flat_map(|n| join(&mut world, n)).collect()
}

#[test]
fn restore_skips_free_addresses_in_a_range_that_is_mostly_used() {
    let pool = ["100.81.0.0/26".parse().unwrap()];
    for (prefix, pools) in [("100.64.0.0/26", &[][..]), ("100.64.0.0/10", &pool)] {
        for deleted in [&[][..], &[2, 33, 34]] {
            let [lost, new] = [false, true].map(|is_restored| next_addresses(prefix, pools, deleted, is_restored));
            assert!(lost.is_disjoint(&new), "{prefix} {deleted:?}: {lost:?} {new:?}");
        }
    }
}
