//! Tests of the rules for accounts, temporary access, provisioning and offboarding.

mod guessing;
mod leaving;
mod provisioning;
mod signing_in;
mod temporary_access;

use super::*;
use quorumscale_state::people::access::AccessEdit;
use quorumscale_state::people::invites::{InviteEdit, NewInvite};
use quorumscale_state::people::*;

const ALICE: UserId = UserId(1);
const BOB: UserId = UserId(2);
const HOUR: u64 = 60 * 60;
const YEAR: u64 = 365 * 24 * HOUR;

fn edit(world: &mut World, edit: PeopleEdit) -> Outcome {
    world.edit(FeatureEdit::People(edit))
}

#[track_caller]
fn assert_refused(outcome: Outcome, reason: &str) {
    let error = outcome.unwrap_err().to_string();
    assert!(error.contains(reason), "{error}");
}

/// Creates an invitation whose ID is `name`.
fn invite(world: &mut World, inviter: Option<UserId>, name: &str) -> Outcome {
    let (id, secret, email) = (name.to_owned(), String::new(), String::new());
    let invites = vec![NewInvite { id, secret, name: name.into(), email, role: None, resets: false }];
    edit(world, PeopleEdit::Invite(InviteEdit::Create { inviter, invites }))
}

fn log_in(world: &mut World, subject: &str, name: &str, email: &str) -> User {
    let login = ProviderUser {
        provider_id: format!("https://id.example.com/{subject}"),
        name: Some(name.into()),
        display_name: String::new(),
        email: Some(email.into()),
        profile_pic_url: String::new(),
        shares_name: true,
    };
    let Done::User(user) = world.ok(Command::PutProviderUser(login)) else { panic!("not a user") };
    user
}

fn set_role(world: &mut World, user: UserId, role: Role) {
    let access = UserAccess { role, ..UserAccess::default() };
    world.ok(Command::SetUserAccess { user, access, token: None, used_token: None });
}

fn set_end_date(world: &mut World, user: UserId, seconds: u64) {
    let end = Some(world.now + Duration::from_secs(seconds));
    edit(world, PeopleEdit::Access(AccessEdit::SetEndDate { user, end })).unwrap();
}

fn is_disabled(world: &World, user: UserId) -> bool {
    world.state.user(user).unwrap().is_disabled()
}

fn advance(world: &mut World, seconds: u64) {
    world.wait(seconds);
    world.tick();
}

fn set_back(world: &mut World, seconds: u64) {
    world.now = world.now - Duration::from_secs(seconds);
    world.feature(InternalCommand::CorrectClock { observer: ReplicaId(1) });
}
