//! Request deduplication.

use super::*;

fn keyed(mut proposal: Proposal, key: &str) -> Proposal {
    proposal.idempotency_key = Some(key.into());
    proposal
}

#[test]
fn retry_returns_original_outcome() {
    let mut world = World::new();
    let valid = world.proposal(create_user("carol"));
    let invalid = world.proposal(create_user("alice"));
    // Both requests are in flight at once, so neither acknowledges the other.
    let invalid =
        Proposal { request: RequestId { acknowledged: valid.request.acknowledged, ..invalid.request }, ..invalid };
    let first = [world.apply(&valid), world.apply(&invalid)];
    assert_eq!(first[1], Err(Refused::UserExists));
    world.wait(1);
    let again = [world.apply(&valid), world.apply(&invalid)];
    assert_eq!(again, first);
    assert_eq!(world.changes, []);
    assert_eq!(world.state.users().count(), 3);
}

#[test]
fn acknowledged_request_is_rejected() {
    let mut world = World::new();
    let first = world.proposal(create_user("carol"));
    world.apply(&first).expect("creating carol should succeed");
    world.ok(Command::Tick);
    assert_eq!(world.apply(&first), Err(Refused::TooLate));
    assert_eq!(keys_in(&world.state, "requests").len(), 1);
}

#[test]
fn late_request_is_rejected() {
    let mut world = World::new();
    let late = world.proposal(create_user("carol"));
    world.wait(31);
    let late = Proposal { time: world.now, ..late };
    assert_eq!(world.apply(&late), Err(Refused::TooLate));
    assert_eq!(world.state.users().count(), 2);
}

#[test]
fn idle_proposer_is_forgotten() {
    let mut world = World::new();
    let mut other = world.proposal(create_user("carol"));
    other.request = RequestId { incarnation: 9, sequence: 1, acknowledged: 0 };
    world.apply(&other).expect("creating carol should succeed");
    assert_eq!(world.state.next_due(), Some(world.now + Duration::from_secs(600)));
    world.wait(600);
    world.tick();
    let known = keys_in(&world.state, "incarnations");
    assert_eq!(known, [1u64.to_be_bytes()], "only the proposer of the tick should remain");
    assert_eq!(keys_in(&world.state, "requests").len(), 1);
}

#[test]
fn idempotency_key_spans_replicas() {
    let mut world = World::new();
    let first = keyed(world.proposal(create_user("carol")), "k");
    let outcome = world.apply(&first);
    let mut elsewhere = keyed(world.proposal(create_user("carol")), "k");
    elsewhere.request.incarnation = 7;
    assert_eq!(world.apply(&elsewhere), outcome);
    let other = keyed(world.proposal(create_user("dave")), "k");
    assert_eq!(world.apply(&other), Err(Refused::IdempotencyKeyReused("k".into())));
    world.wait(24 * 3600);
    let next_day = keyed(world.proposal(create_user("dave")), "k");
    world.apply(&next_day).expect("the idempotency key should have expired");
}

#[test]
fn request_key_identifies_the_request_instead_of_the_command() {
    let mut world = World::new();
    let mut attempt = |digest: &str, command: Command| {
        let proposal = keyed(world.proposal(command), &quorumscale_state::request_key("k", digest));
        world.apply(&proposal)
    };
    let (first, reused) = (attempt("a", create_user("carol")), Err(Refused::IdempotencyKeyReused("k".into())));
    assert!(first.is_ok());
    assert_eq!(attempt("a", create_user("dave")), first);
    assert_eq!(attempt("b", create_user("carol")), reused);
    assert_eq!(attempt("a", Command::DeleteUser { id: UserId(1) }), reused);
}

#[test]
fn first_response_is_kept_and_blocks_a_delayed_attempt() {
    let mut world = World::new();
    let key = quorumscale_state::request_key("k", "a");
    for sealed in ["first", "second"] {
        world.ok(Command::RememberResponse { key: key.clone(), sealed: sealed.into() });
    }
    assert_eq!(world.state.earlier_attempt(&key).unwrap().response, Some("first"));
    let delayed = keyed(world.proposal(create_user("carol")), &key);
    assert_eq!(world.apply(&delayed), Err(Refused::IdempotencyKeyReused("k".into())));
}

#[test]
fn large_responses_evict_the_oldest() {
    let mut world = World::new();
    for key in ["a", "b", "c"] {
        let key = quorumscale_state::request_key(key, "digest");
        let proposal = world.proposal(Command::RememberResponse { key, sealed: "x".repeat(6 << 20) });
        let index = world.state.index() + 1;
        assert_eq!(world.state.apply(index, &proposal).outcome, Ok(Done::Nothing));
    }
    assert_eq!(["a", "b", "c"].map(|key| world.state.remembered_outcome(key).is_some()), [false, true, true]);
}

#[test]
fn idempotency_key_ignores_rejections() {
    let mut world = World::new();
    let refused = keyed(world.proposal(create_user("alice")), "k");
    assert_eq!(world.apply(&refused), Err(Refused::UserExists));
    world.ok(Command::DeleteUser { id: UserId(1) });
    let again = keyed(world.proposal(create_user("alice")), "k");
    world.apply(&again).expect("the name should be available again");
}

#[test]
fn fingerprint_ignores_proposer_fields() {
    let mut world = World::new();
    let login = login(world.now, 1, "1");
    world.ok(Command::StartLogin(login.clone()));
    let approve = |seed| Command::ApproveLogin {
        auth_id: login.id.clone(),
        user: UserId(1),
        owner: Owner::User(UserId(1)),
        method: RegisterMethod::Cli,
        policy_version: 0,
        seed,
        v4_pools: Vec::new(),
        provider_expiry: None,
    };
    let first = keyed(world.proposal(approve(1)), "k");
    let outcome = world.apply(&first);
    let again = keyed(world.proposal(approve(2)), "k");
    assert_eq!(world.apply(&again), outcome);
    assert_eq!(outcome, Ok(Done::Node(NodeId(1))));
}

#[test]
fn key_creation_retry_survives_upgrade() {
    let mut world = World::new();
    let create = |creator| Command::CreatePreAuthKey {
        prefix: "ci".into(),
        hash: SecretHash::of("ci"),
        owner: Owner::Tags(tags(&["tag:ci"])),
        reusable: false,
        ephemeral: false,
        expiration: None,
        note: KeyNote { creator, ..KeyNote::default() },
        preapproved: false,
    };
    let before = keyed(world.proposal(create(None)), "k");
    let outcome = world.apply(&before);
    assert!(matches!(outcome, Ok(Done::PreAuthKey(_))), "{outcome:?}");
    let after = keyed(world.proposal(create(Some(UserId(1)))), "k");
    assert_eq!(world.apply(&after), outcome);
}

#[test]
fn idempotency_limit_evicts_oldest() {
    let mut world = World::new();
    // Skip the checks in `World::apply`, which are too slow to run 10,000 times.
    for n in 0..10_001 {
        let proposal =
            keyed(world.proposal(Command::WrapDataKey { wrapped_data_key: n.to_string() }), &format!("k{n}"));
        let time = world.now + Duration::from_millis(n);
        let index = world.state.index() + 1;
        let applied = world.state.apply(index, &Proposal { time, ..proposal });
        assert_eq!(applied.outcome, Ok(Done::Nothing));
    }
    let kept = keys_in(&world.state, "remembered_requests");
    assert_eq!((kept.len(), kept.contains(&"k0".into()), kept.contains(&"k1".into())), (10_000, false, true));
}

#[test]
fn idle_tick_changes_nothing() {
    let mut world = World::new();
    world.node(1);
    let before = world.rows.clone();
    world.tick();
    assert_eq!(world.changes, []);
    let differing: Vec<_> = world.rows.iter().filter(|(key, value)| before.get(*key) != Some(value)).collect();
    let tables: BTreeSet<u8> = differing.iter().map(|(key, _)| key[0]).collect();
    assert_eq!(tables, [1, 14, 15].into(), "only the clock and the deduplication records should change");
}
