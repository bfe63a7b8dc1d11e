//! Invitations for new replicas.

use super::*;

const HOUR: u64 = 3600;

fn step(id: &str, step: InvitationStep) -> Command {
    Command::AdvanceInvitation { id: id.into(), step }
}

fn issue(world: &World, id: &str) -> Command {
    let expires = world.now + Duration::from_secs(HOUR);
    step(id, InvitationStep::Issue { hash: SecretHash::of(id), expires, replaces: Some(ReplicaId(3)) })
}

/// Returns a command in which `machine` accepts an invitation with `key`, and is proposed as replica 4.
fn accept(id: &str, key: &str, machine: &str) -> Command {
    step(
        id,
        InvitationStep::Accept {
            hash: SecretHash::of(key),
            replica: ReplicaId(4),
            address: format!("{machine}:7946"),
            applicant: SecretHash::of(machine),
            replaces: None,
        },
    )
}

fn admission(world: &World, id: &str) -> Admission {
    world
        .state
        .invitation(id)
        .and_then(|invitation| invitation.admission.clone())
        .expect("the invitation should have been accepted")
}

#[test]
fn invitation_is_single_use_with_retries() {
    let mut world = World::new();
    world.ok(issue(&world, "a"));
    assert_eq!(world.refused(accept("a", "wrong", "one")), Refused::InvitationNotFound);
    assert_eq!(world.refused(accept("b", "a", "one")), Refused::InvitationNotFound);
    world.ok(accept("a", "a", "one"));
    assert_eq!(admission(&world, "a").replica, ReplicaId(4));
    world.ok(accept("a", "a", "one"));
    let spent = Refused::InvitationSpent { replica: ReplicaId(4), address: "one:7946".into() };
    assert_eq!(world.refused(accept("a", "a", "two")), spent);
    assert_eq!(world.state.invitation("a").expect("a used invitation should be kept").replaces, Some(ReplicaId(3)));

    assert!(!admission(&world, "a").settled);
    world.ok(step("a", InvitationStep::Settle));
    assert!(admission(&world, "a").settled);
}

#[test]
fn concurrent_joins_get_distinct_ids() {
    let mut world = World::new();
    for id in ["a", "b", "c"] {
        world.ok(issue(&world, id));
        world.ok(accept(id, id, id));
    }
    assert_eq!(["a", "b", "c"].map(|id| admission(&world, id).replica.0), [4, 5, 6]);
}

#[test]
fn invitation_expires_or_is_revoked() {
    let mut world = World::new();
    world.ok(issue(&world, "a"));
    world.ok(issue(&world, "b"));
    world.ok(step("b", InvitationStep::Revoke));
    assert_eq!(world.refused(accept("b", "b", "one")), Refused::InvitationNotFound);
    let end = world.now + Duration::from_secs(HOUR);
    world.wait(HOUR);
    assert_eq!(world.refused(accept("a", "a", "one")), Refused::InvitationExpired(end));

    assert!(
        world.state.next_due().is_some_and(|due| due <= end + INVITATION_KEPT),
        "the invitation's deletion should be scheduled"
    );
    world.now = end + INVITATION_KEPT;
    world.ok(Command::Tick);
    assert_eq!(world.state.invitations().count(), 0);
}

#[test]
fn invitation_count_is_limited() {
    let mut world = World::new();
    for n in 0..50 {
        world.ok(issue(&world, &n.to_string()));
    }
    assert_eq!(world.refused(issue(&world, "one more")), Refused::TooManyInvitations(50));
}

#[test]
fn expired_invitation_makes_room() {
    for format in [PREVIOUS_FORMAT, COMMAND_FORMAT] {
        let mut world = World::with_format(super::settings(), format);
        for n in 0..50 {
            world.ok(issue(&world, &n.to_string()));
        }
        world.ok(accept("0", "0", "one"));
        world.wait(HOUR);
        assert_eq!(world.run(issue(&world, "one more")).is_ok(), format == COMMAND_FORMAT);
        assert!(world.state.invitations().count() == 50 && world.state.invitation("0").is_some());
    }
}

#[test]
fn acceptance_repeats_only_during_the_join() {
    let ends: [fn(&mut World); 3] = [
        |world| drop(world.ok(step("a", InvitationStep::Settle))),
        |world| drop(world.ok(Command::ReplicaUp(replica(4, 1)))),
        |world| world.wait(1),
    ];
    for end in ends {
        let mut world = World::new();
        world.ok(issue(&world, "a"));
        world.ok(accept("a", "a", "one"));
        world.wait(5 * 60 - 1);
        world.ok(accept("a", "a", "one"));
        end(&mut world);
        assert!(matches!(world.refused(accept("a", "a", "one")), Refused::InvitationSpent { .. }));
    }
}
