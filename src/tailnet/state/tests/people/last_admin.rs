//! Tests that a change of `oidc.roles` and a concurrent user command cannot remove the last admin together.

use super::*;

/// Creates an admin from the identity provider, and an API key that they own.
fn admin(world: &mut World, name: &str) -> (UserId, Option<ApiKeyId>) {
    let user = log_in(world, name, name, &format!("{name}@example.com")).id;
    set_role(world, user, Role::Admin);
    (user, Some(api_key(world, None, name)))
}

fn omit(world: &mut World, key: Option<ApiKeyId>, admins: &[UserId]) -> Outcome {
    let Command::EditSettings { mut edit } = store_setting(world, "oidc.client_id", "id") else {
        panic!("not a settings edit")
    };
    edit.omitted_admins = Some(admins.to_vec());
    request(world, through(key), Command::EditSettings { edit })
}

/// Returns the commands that disable, demote and delete a user.
fn removals(user: UserId) -> [Command; 3] {
    [
        Command::SetUserDisabled { user, disabled: true },
        Command::SetUserAccess { user, access: UserAccess::default(), token: None, used_token: None },
        Command::DeleteUser { id: user },
    ]
}

#[test]
fn settings_edit_fails_if_the_other_admin_was_just_removed() {
    for index in 0..3 {
        let mut world = World::new();
        let ((dana, key), (erin, _)) = (admin(&mut world, "dana"), admin(&mut world, "erin"));
        request(&mut world, through(key), removals(erin)[index].clone()).unwrap();
        let version = world.state.settings_version();
        assert_refused(omit(&mut world, key, &[dana]), "dana would be the last admin");
        assert_eq!(world.state.settings_version(), version);
        assert!(!person(&world.state, dana).is_demotion_pending);
    }
}

#[test]
fn other_admin_cannot_be_removed_while_a_demotion_is_pending() {
    let mut world = World::new();
    let ((dana, danas_key), (erin, erins_key)) = (admin(&mut world, "dana"), admin(&mut world, "erin"));
    omit(&mut world, danas_key, &[dana]).unwrap();
    for key in [danas_key, erins_key] {
        for command in removals(erin) {
            assert_refused(request(&mut world, through(key), command), "last admin");
        }
    }
    set_role(&mut world, dana, Role::Member);
    assert!(!person(&world.state, dana).is_demotion_pending);
    assert!(world.state.can_administer(world.state.user(erin).unwrap()));
}

#[test]
fn admin_counts_again_after_the_roles_are_restored() {
    let mut world = World::new();
    let ((dana, key), (erin, _)) = (admin(&mut world, "dana"), admin(&mut world, "erin"));
    omit(&mut world, key, &[dana]).unwrap();
    omit(&mut world, key, &[]).unwrap();
    request(&mut world, through(key), Command::SetUserDisabled { user: erin, disabled: true }).unwrap();
    assert!(is_disabled(&world, erin));
}
