use super::*;

fn grant(world: &mut World, group: &str, seconds: u64) -> u64 {
    let (group, duration) = (group.to_owned(), Duration::from_secs(seconds));
    edit(world, PeopleEdit::Access(AccessEdit::Request { user: BOB, group, reason: "outage".into(), duration }))
        .unwrap();
    let id = world.state.index();
    edit(world, PeopleEdit::Access(AccessEdit::Approve { id, by: Some(ALICE) })).unwrap();
    id
}

fn groups(world: &World) -> Vec<&str> {
    world.state.user(BOB).unwrap().access.groups.iter().map(String::as_str).collect()
}

#[test]
fn membership_outlasts_a_refresh_and_expires_on_time() {
    let mut world = World::new();
    grant(&mut world, "group:oncall", 60);
    set_role(&mut world, BOB, Role::Auditor);
    advance(&mut world, 59);
    assert_eq!(groups(&world), ["group:oncall"]);
    advance(&mut world, 1);
    assert!(groups(&world).is_empty());
    assert_eq!(world.state.audit().next().unwrap().subject, "bob in group:oncall");
}

#[test]
fn revoking_a_request_keeps_an_overlapping_one() {
    let mut world = World::new();
    let id = grant(&mut world, "group:oncall", HOUR);
    grant(&mut world, "group:oncall", 60);
    edit(&mut world, PeopleEdit::Access(AccessEdit::Close { id, by: None })).unwrap();
    assert_eq!(groups(&world), ["group:oncall"]);
    advance(&mut world, 60);
    assert!(groups(&world).is_empty());
}

#[test]
fn clock_correction_restores_only_memberships_that_the_jump_cut_short() {
    let mut world = World::new();
    grant(&mut world, "group:before", 1);
    grant(&mut world, "group:skipped", HOUR);
    let id = grant(&mut world, "group:revoked", HOUR);
    edit(&mut world, PeopleEdit::Access(AccessEdit::Close { id, by: None })).unwrap();
    advance(&mut world, 1);
    advance(&mut world, YEAR);
    grant(&mut world, "group:brief", 1);
    grant(&mut world, "group:during", 60);
    advance(&mut world, 1);
    set_back(&mut world, YEAR);
    assert_eq!(groups(&world), ["group:during", "group:skipped"]);
    advance(&mut world, 59);
    assert_eq!(groups(&world), ["group:skipped"]);
    advance(&mut world, HOUR - 61);
    assert!(groups(&world).is_empty());
}

#[test]
fn clock_correction_restores_end_dates_but_keeps_an_admins_decision() {
    let mut world = World::new();
    set_end_date(&mut world, ALICE, HOUR);
    set_end_date(&mut world, BOB, HOUR);
    advance(&mut world, YEAR);
    assert!(is_disabled(&world, ALICE) && is_disabled(&world, BOB));
    world.ok(Command::SetUserDisabled { user: BOB, disabled: true });
    set_back(&mut world, YEAR);
    assert!(!is_disabled(&world, ALICE) && is_disabled(&world, BOB));
    world.ok(Command::SetUserDisabled { user: BOB, disabled: false });
    advance(&mut world, HOUR);
    assert!(is_disabled(&world, ALICE) && is_disabled(&world, BOB));
}
