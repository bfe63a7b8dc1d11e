//! Tests the limits on application tokens.

use super::*;
use quorumscale_state::apps::tokens::NewToken;
use quorumscale_state::apps::{self, AppEdit, AppSpec, PutApp, Target, TargetHost};

#[test]
fn only_an_admin_creates_a_token_for_more_than_a_year() {
    for role in Role::ALL {
        let mut world = World::new();
        set_role(&mut world, BOB, role);
        let target = Target { host: TargetHost::Address([192, 168, 1, 5].into()), port: 80 };
        let spec = AppSpec::new("wiki.example.org".parse().unwrap(), vec![target]);
        let put = PutApp { name: "wiki".parse().unwrap(), spec, replaces: None, policy: None };
        world.edit(Command::App(AppEdit::Put(Box::new(put)))).unwrap();
        let session = histories::session(&world, BOB, "session");
        world.ok(Command::StartConsoleSession { session, link: None });
        for years in [1, 2] {
            let token = NewToken {
                id: format!("{years:012}"),
                hash: SecretHash::of("secret"),
                app: apps::by_name(&world.state, "wiki").unwrap().id,
                user: BOB,
                description: String::new(),
                expires: world.now + Duration::from_secs(years * YEAR),
            };
            let caller = Credential::Session("session".into(), role).into();
            let outcome = world.run_as(caller, Command::App(AppEdit::CreateToken(token)));
            if years == 1 || role == Role::Admin {
                outcome.unwrap();
            } else {
                assert_refused(outcome, "more than a year away");
            }
        }
    }
}
