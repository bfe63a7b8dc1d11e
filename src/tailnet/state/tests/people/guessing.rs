use super::*;
use quorumscale_state::people::throttle::Attempt;
use std::hash::{DefaultHasher, Hasher};

/// Returns true if an attempt for bob is allowed, and counts it.
fn guess(world: &mut World, address: &str, known_browser: Option<&str>) -> bool {
    let hash = |key: &str| {
        let mut hasher = DefaultHasher::new();
        hasher.write(key.as_bytes());
        std::array::from_fn(|n| hasher.finish().to_le_bytes()[n % 8])
    };
    let attempt = Attempt { name: "bob", address: address.parse().unwrap(), known_browser };
    let Ok(buckets) = attempt.buckets(&world.state, world.now, hash) else { return false };
    edit(world, PeopleEdit::CountAttempt(buckets)).unwrap();
    true
}

/// Guesses from each address until it is refused, and returns the total.
fn exhaust(world: &mut World, addresses: &[String]) -> usize {
    addresses.iter().map(|address| (0..).take_while(|_| guess(world, address, None)).count()).sum()
}

#[test]
fn one_address_limits_only_itself() {
    let (mut world, address) = (World::new(), ["192.0.2.1".to_owned()]);
    assert_eq!(exhaust(&mut world, &address), 10);
    assert!(guess(&mut world, "192.0.2.2", None));
    world.wait(300);
    assert_eq!(exhaust(&mut world, &address), 1);
}

#[test]
fn ipv6_site_cannot_lock_out_a_new_browser() {
    let mut world = World::new();
    let subnets: Vec<_> = (0..100).map(|n| format!("2001:db8:0:{n}::1")).collect();
    assert_eq!(exhaust(&mut world, &subnets), 40 + 6);
    assert!(guess(&mut world, "198.51.100.1", None));
}

#[test]
fn many_addresses_are_limited_and_cannot_sustain_a_lockout() {
    let mut world = World::new();
    let addresses: Vec<_> = (1..=20).map(|n| format!("192.0.2.{n}")).collect();
    assert_eq!(exhaust(&mut world, &addresses), 80);
    assert!(guess(&mut world, "198.51.100.1", Some("token")));
    for _ in 0..12 {
        world.wait(600);
        assert!(exhaust(&mut world, &addresses) <= 20);
    }
    assert!(guess(&mut world, "198.51.100.1", None));
}

#[test]
fn known_browser_falls_back_to_the_regular_limits() {
    let mut world = World::new();
    assert_eq!((0..).take_while(|_| guess(&mut world, "192.0.2.1", Some("token"))).count(), 20);
    assert!(guess(&mut world, "198.51.100.1", Some("token")));
}
