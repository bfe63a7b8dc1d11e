//! Tests how long users keep access when their identity provider no longer confirms them.

use super::*;

const DAY: u64 = 24 * HOUR;

fn carol(world: &mut World) -> UserId {
    let id = log_in(world, "1", "carol", "carol@example.com").id;
    set_role(world, id, Role::Admin);
    id
}

fn report(world: &mut World, issuers: &[&str]) {
    world.ok(Command::ReplicaUp(replica(1, 1)));
    let providers = issuers.iter().flat_map(|issuer| provider_id::id_prefixes(issuer)).collect();
    let report = ProviderReport { replica: ReplicaId(1), providers, removed_everywhere: BTreeSet::new() };
    world.feature(Command::ReportProviders(report));
}

fn set_lists(world: &mut World, lists: AllowLists) {
    world.edit(Command::SetAllowLists(ProviderLists([(MAIN.into(), lists)].into()))).unwrap();
}

fn only(entry: &str) -> BTreeSet<String> {
    [entry.into()].into()
}

/// Stores a token as a login does, or as a refresh does if the user already has one.
fn refresh(world: &mut World, user: UserId, is_inconclusive: bool) {
    let (issuer, subject, sealed, client_id, grace) = Default::default();
    let token = RefreshToken { issuer, subject, sealed, refreshed: world.now, client_id, grace, is_inconclusive };
    let access = UserAccess { disabled: false, ..world.state.user(user).unwrap().access.clone() };
    let used_token = world.state.refresh_token(user).map(|token| token.sealed.clone());
    world.ok(Command::SetUserAccess { user, access, token: Some(token), used_token });
}

#[test]
fn unconfirmed_user_is_warned_and_then_loses_access_until_a_login() {
    let mut world = World::new();
    let id = carol(&mut world);
    let (key, deadline) = (api_key(&mut world, None, "carol@example.com"), world.now + Duration::from_secs(30 * DAY));
    advance(&mut world, 22 * DAY);
    assert_eq!((world.state.login_deadline(id), world.state.confirmation_warning()), (None, None));
    advance(&mut world, DAY);
    assert_eq!((world.state.login_deadline(id), works(&world, key)), (Some(deadline), true));
    assert!(world.state.confirmation_warning().unwrap().starts_with("1 user must log in"));
    advance(&mut world, 7 * DAY);
    assert_eq!((world.state.lapse(id), works(&world, key)), (Some(Lapse::Unconfirmed), false));
    assert!(is_disabled(&world, id) && !is_disabled(&world, ALICE));

    carol(&mut world);
    assert!(!is_disabled(&world, id) && works(&world, key));
}

#[test]
fn only_a_conclusive_refresh_confirms() {
    let mut world = World::new();
    let id = carol(&mut world);
    for (is_inconclusive, expected) in [(false, false), (false, false), (true, true), (true, true)] {
        refresh(&mut world, id, is_inconclusive);
        advance(&mut world, 20 * DAY);
        assert_eq!(is_disabled(&world, id), expected);
    }
    refresh(&mut world, id, true);
    assert!(is_disabled(&world, id));
    world.wait(1);
    refresh(&mut world, id, false);
    assert!(!is_disabled(&world, id), "the user should return with their provider");
}

#[test]
fn deadline_applies_on_a_copy_that_holds_back_refreshes() {
    use quorumscale_state::restoration::CopyStatus;
    // An old backup leaves seven days to log in, and a recent one leaves the rest of the period.
    for (status, age, left) in
        [(CopyStatus::Unconfirmed, 1, 29), (CopyStatus::Unconfirmed, 40, 7), (CopyStatus::Rehearsal, 28, 7)]
    {
        let mut world = World::new();
        let (id, without_token) = (carol(&mut world), log_in(&mut world, "2", "dave", "dave@example.com").id);
        refresh(&mut world, id, false);
        let source = world.state.clone();
        world.wait(age * DAY);
        world.become_copy(&source, status);
        let deadline = world.now + Duration::from_secs(left * DAY);
        advance(&mut world, (left - 1) * DAY);
        assert_eq!((is_disabled(&world, id), world.state.login_deadline(id)), (false, Some(deadline)), "{age}");
        assert_eq!(is_disabled(&world, without_token), age + left > 30, "{age}");
        advance(&mut world, DAY);
        assert_eq!(world.state.lapse(id), Some(Lapse::Unconfirmed), "{age}");

        carol(&mut world);
        assert!(!is_disabled(&world, id), "a login should restore access on a copy");
        advance(&mut world, 30 * DAY);
        assert_eq!(world.state.lapse(id), Some(Lapse::Unconfirmed), "{age}");
    }
}

#[test]
fn period_starts_at_the_upgrade() {
    let mut world = World::with_format(settings(), PREVIOUS_FORMAT);
    let id = carol(&mut world);
    api_key(&mut world, None, "carol@example.com");
    advance(&mut world, YEAR);
    world.format = COMMAND_FORMAT;
    advance(&mut world, 1);
    assert_eq!(world.state.confirmation_deadline(id), Some(world.now + Duration::from_secs(30 * DAY)));
    assert!(world.state.confirmation_warning().is_some());
    advance(&mut world, 30 * DAY);
    assert!(is_disabled(&world, id));
}

#[test]
fn admin_can_grant_one_more_period() {
    let mut world = World::new();
    let user = carol(&mut world);
    advance(&mut world, YEAR);
    world.ok(Command::SetUserDisabled { user, disabled: false });
    advance(&mut world, 29 * DAY);
    assert!(!is_disabled(&world, user));
    advance(&mut world, DAY);
    assert!(is_disabled(&world, user));
}

#[test]
fn clock_correction_undoes_a_lapse_but_not_a_rejection() {
    let mut world = World::new();
    let (id, user) = (carol(&mut world), log_in(&mut world, "2", "dave", "dave@example.com").id);
    let access = UserAccess { disabled: true, ..UserAccess::default() };
    world.ok(Command::SetUserAccess { user, access, token: None, used_token: None });
    advance(&mut world, YEAR);
    set_back(&mut world, YEAR - 1);
    world.tick();
    assert_eq!([is_disabled(&world, id), is_disabled(&world, user)], [false, true]);
}

#[test]
fn removed_provider_ends_access_until_it_returns() {
    let mut world = World::new();
    report(&mut world, &[MAIN, PARTNER]);
    let id = carol(&mut world);
    report(&mut world, &[PARTNER]);
    assert_eq!((is_disabled(&world, id), world.state.lapse(id)), (true, Some(Lapse::ProviderRemoved)));
    report(&mut world, &[MAIN, PARTNER]);
    assert!(!is_disabled(&world, id));
}

#[test]
fn users_of_a_replaced_provider_have_a_day_to_be_moved() {
    for (delay, same_subjects) in [(HOUR, false), (DAY, false), (HOUR, true), (DAY, true)] {
        let mut world = World::new();
        report(&mut world, &[MAIN]);
        let id = carol(&mut world);
        report(&mut world, &[PARTNER]);
        advance(&mut world, delay);
        assert_eq!(is_disabled(&world, id), delay == DAY);
        let change = moving::ProviderMove { from: MAIN.into(), to: PARTNER.into(), same_subjects };
        edit(&mut world, PeopleEdit::MoveProvider(change)).unwrap();
        advance(&mut world, 2 * DAY);
        assert!(!is_disabled(&world, id));
        advance(&mut world, 30 * DAY);
        assert!(is_disabled(&world, id), "a move should not count as a confirmation");
    }
}

#[test]
fn narrowed_list_excludes_users_who_satisfied_the_previous_one() {
    let mut world = World::new();
    let (id, unknown) = (carol(&mut world), log_in(&mut world, "2", "dave", "dave@example.com").id);
    let access = UserAccess { groups: ["group:staff@oidc".to_owned()].into(), ..UserAccess::default() };
    world.ok(Command::SetUserAccess { user: id, access, token: None, used_token: None });
    let disabled = |world: &World| [is_disabled(world, id), is_disabled(world, unknown)];
    for (group, expected) in [("staff", [false, false]), ("ops", [true, false]), ("staff", [false, false])] {
        set_lists(&mut world, AllowLists { groups: only(group), ..AllowLists::default() });
        assert_eq!(disabled(&world), expected, "{group}");
    }
    set_lists(&mut world, AllowLists { domains: only("example.org"), ..AllowLists::default() });
    carol(&mut world);
    assert_eq!(world.state.lapse(id), Some(Lapse::NotAllowed), "a replica with the old lists should not undo it");
    log_in(&mut world, "1", "carol", "carol@example.org");
    set_role(&mut world, id, Role::Member);
    assert!(!is_disabled(&world, id));
}

#[test]
fn user_whose_groups_are_unknown_is_asked_to_log_in() {
    let mut world = World::new();
    set_lists(&mut world, AllowLists::default());
    let id = carol(&mut world);
    set_lists(&mut world, AllowLists { groups: only("staff"), ..AllowLists::default() });
    assert_eq!(world.state.login_deadline(id), Some(world.now + Duration::from_secs(7 * DAY)));
}

#[test]
fn lists_follow_a_provider_to_a_longer_url() {
    let (mut world, to) = (World::new(), format!("{MAIN}/realms/staff"));
    set_lists(&mut world, AllowLists::default());
    let id = carol(&mut world);
    let set = |world: &mut World, users| {
        let lists = ProviderLists([(to.clone(), AllowLists { users, ..AllowLists::default() })].into());
        world.edit(Command::SetAllowLists(lists)).unwrap();
    };
    set(&mut world, only("carol@example.com"));
    let change = moving::ProviderMove { from: MAIN.into(), to: to.clone(), same_subjects: true };
    edit(&mut world, PeopleEdit::MoveProvider(change)).unwrap();
    set(&mut world, only("dave@example.com"));
    assert_eq!(world.state.lapse(id), Some(Lapse::NotAllowed));
}

#[test]
fn restored_user_is_checked_against_the_current_lists() {
    let mut world = World::new();
    let id = carol(&mut world);
    world.edit(Command::DeleteUser { id }).unwrap();
    set_lists(&mut world, AllowLists { users: only("dave@example.com"), ..AllowLists::default() });
    restore(&mut world, id).unwrap();
    assert_eq!(world.state.lapse(id), Some(Lapse::NotAllowed));
}

#[test]
fn only_new_users_of_a_public_provider_need_approval() {
    let mut world = World::new();
    let id = carol(&mut world);
    set_lists(&mut world, AllowLists { is_open_to_public: true, ..AllowLists::default() });
    let stranger = log_in(&mut world, "2", "eve", "eve@example.org").id;
    carol(&mut world);
    assert_eq!(admission::of(&world.state, stranger), Err(admission::Exclusion::AwaitingApproval));
    assert_eq!(admission::of(&world.state, id), Ok(Role::Admin));
}

#[test]
fn credentials_follow_the_role_that_the_next_provider_grants() {
    for role in [Role::Admin, Role::Auditor, Role::Member] {
        for is_moved in [true, false] {
            let mut world = World::new();
            report(&mut world, &[MAIN]);
            let id = carol(&mut world);
            let key = api_key(&mut world, None, "carol@example.com");
            let client = oauth_client(&mut world, key);
            report(&mut world, &[PARTNER]);
            set_role(&mut world, id, Role::Member);
            if is_moved {
                let change = moving::ProviderMove { from: MAIN.into(), to: PARTNER.into(), same_subjects: true };
                edit(&mut world, PeopleEdit::MoveProvider(change)).unwrap();
            } else {
                report(&mut world, &[MAIN]);
            }
            let working = |world: &World| [works(world, key), client_works(world, &client)];
            assert_eq!(working(&world), [true; 2], "{role:?} {is_moved}");
            set_role(&mut world, id, role);
            assert_eq!(working(&world), [role == Role::Admin; 2], "{role:?} {is_moved}");
        }
    }
}

#[test]
fn admin_who_leaves_after_their_provider_starts_the_notice_for_unknown_creators() {
    let mut world = World::with_format(settings(), PREVIOUS_FORMAT);
    api_key(&mut world, None, "");
    let id = carol(&mut world);
    world.format = COMMAND_FORMAT;
    world.tick();
    report(&mut world, &[MAIN]);
    report(&mut world, &[PARTNER]);
    set_role(&mut world, id, Role::Member);
    assert!(suspension::orphans(&world.state).is_empty());
    offboard(&mut world, id, &[]).unwrap();
    assert_eq!(suspension::orphans(&world.state).len(), 1);
}
