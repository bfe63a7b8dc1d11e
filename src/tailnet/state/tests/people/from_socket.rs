//! Tests the credentials that depend on no person.

use super::*;
use quorumscale_state::people::offboarding::Offboarding;

#[test]
fn offboarded_admin_keeps_nothing_from_the_socket() {
    let mut world = World::new();
    set_role(&mut world, BOB, Role::Admin);
    let [unowned, callers, alices] = ["", "", "alice"].map(|owner| api_key(&mut world, None, owner));
    let client = oauth_client_as(&mut world, Caller::default());
    world.ok(crate::access::key("servers", Owner::Tags(tags(&["tag:db"])), false, None));
    let server = world.register("servers", registration(1));
    let session = ConsoleSession {
        kind: ConsoleSessionKind::Browser,
        role: Role::Admin,
        issuer: Some(Issuer::Socket),
        ..super::histories::session(&world, BOB, "root")
    };
    world.ok(Command::StartConsoleSession { session, link: None });

    let offboarding = Offboarding { user: BOB, transfer: None, revoke: [].into() };
    world.run_as(through(Some(callers)), Command::People(PeopleEdit::Offboard(offboarding))).unwrap();
    assert_eq!([unowned, callers, alices].map(|key| works(&world, key)), [false, true, true]);
    assert!(world.state.console_session("root").is_none());
    assert_eq!(suspension::orphans(&world.state).len(), 4);
    let comeback = Command::SetUserDisabled { user: BOB, disabled: false };
    assert_refused(world.run_as(with_token(&world, &client), comeback), "rights back");
    world.register("servers", registration(2));

    adopt(&mut world, &format!("api-key:{unowned}")).unwrap();
    advance(&mut world, suspension::HANDOVER.as_secs());
    assert_eq!([unowned, callers, alices].map(|key| works(&world, key)), [true, false, true]);
    assert!(!client_works(&world, &client));
    assert_refused(world.run(with_key("servers", registration(3))), "users adopt auth-key:1");
    assert_eq!(world.state.node_access(world.get(server), world.now), NodeAccess::Granted);
}
