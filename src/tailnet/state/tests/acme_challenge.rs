//! ACME challenge responses.

use super::*;

fn digest(n: u64) -> AcmeDigest {
    format!("{n:0>43}").parse().expect("a digest")
}

fn put(node: NodeId, n: u64) -> Command {
    Command::PutAcmeChallenge { node, digest: digest(n), lifetime: Duration::from_secs(3600) }
}

fn digests(world: &World, node: NodeId) -> Vec<AcmeDigest> {
    world.state.acme_challenges(node).iter().map(|known| known.digest.clone()).collect()
}

#[test]
fn response_ends_with_ttl_or_node() {
    let mut world = World::new();
    let (web, db) = (world.node(1), world.node(2));
    world.ok(put(web, 1));
    world.wait(1800);
    world.ok(put(web, 2));
    world.ok(put(db, 3));
    assert_eq!(world.changes, [], "a challenge response should not notify clients");
    assert_eq!(digests(&world, web), [digest(1), digest(2)]);
    assert!(world.state.next_due().is_some_and(|due| due <= world.now + Duration::from_secs(1800)));
    world.wait(1800);
    world.ok(Command::Tick);
    assert_eq!((digests(&world, web), digests(&world, db)), (vec![digest(2)], vec![digest(3)]));
    world.ok(put(web, 2));
    world.wait(1800);
    world.ok(Command::Tick);
    assert_eq!(
        (digests(&world, web), digests(&world, db)),
        (vec![digest(2)], vec![]),
        "repeating a response should extend its lifetime"
    );
    world.ok(Command::DeleteNode { id: web });
    assert_eq!(digests(&world, web), []);
    assert_eq!(world.refused(put(web, 4)), Refused::NodeNotFound);
}

#[test]
fn response_limit_evicts_oldest() {
    let mut world = World::new();
    let (web, db) = (world.node(1), world.node(2));
    world.ok(put(db, 0));
    for n in 0..20 {
        world.wait(1);
        world.ok(put(web, n));
    }
    assert_eq!(digests(&world, web), (12..20).map(digest).collect::<Vec<_>>());
    assert_eq!(digests(&world, db), [digest(0)]);
    world.ok(Command::PutAcmeChallenge { node: db, digest: digest(1), lifetime: Duration::MAX });
    let last = world.state.acme_challenges(db).last().expect("the response should exist").expires;
    assert_eq!(last, world.now + Duration::from_secs(24 * 3600), "the lifetime should be capped at one day");
}

#[test]
fn rejects_malformed_digests() {
    assert!("LPJNul-wow4m6DsqxbninhsWHlwfp0JecwQzYpOLmCQ".parse::<AcmeDigest>().is_ok());
    for text in ["", "v=spf1 -all", &"a".repeat(42), &"a".repeat(44), &format!("{}=", "a".repeat(42)), &"ü".repeat(43)]
    {
        let error = text.parse::<AcmeDigest>().expect_err(text).to_string();
        assert!(error.contains("is not the digest of an ACME challenge"), "{error}");
        assert!(serde_json::from_value::<AcmeDigest>(text.into()).is_err());
    }
}
