//! Tests the tokens of scripts and mobile apps.

use super::*;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use quorumscale_state::SecretHash;
use quorumscale_state::apps::tokens::NewToken;
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::people::invites::{InviteEdit, NewInvite};
use quorumscale_state::people::offboarding::Offboarding;
use quorumscale_state::trash::TrashEdit;

const ID: &str = "0123456789ab";
const TOKEN: &str = "hskey-app-0123456789ab-secret";
const OWN_HEADER: [(&str, &str); 1] = [("quorumscale-token", TOKEN)];
const LIFETIME: Duration = Duration::from_secs(3600);

/// Gives Ann a token for the wiki.
fn with_token(world: World) -> World {
    world.write(Command::App(AppEdit::CreateToken(NewToken {
        id: ID.into(),
        hash: SecretHash::of("secret"),
        app: world.app("wiki").id,
        user: world.ann,
        description: String::new(),
        expires: world.now() + LIFETIME,
    })));
    world
}

#[tokio::test]
async fn token_identifies_its_user_and_is_not_forwarded() {
    let mut world = with_token(World::new());
    let basic = |text: String| format!("Basic {}", BASE64.encode(text));
    for value in [format!("bearer {TOKEN}"), basic(format!("ann:{TOKEN}")), basic(format!("{TOKEN}:"))] {
        let headers = [("authorization", value.as_str()), ("origin", "capacitor://localhost")];
        let reply = world.send("wiki", "POST /", &headers).await;
        assert_eq!(reply.forwarded()["remote-user"], "ann");
        assert!(!reply.forwarded().contains_key("authorization"));
    }
    let reply = world.send("wiki", "GET /", &[OWN_HEADER[0], ("authorization", "Bearer own")]).await;
    assert_eq!(reply.forwarded()["authorization"], "Bearer own");
    assert!(!reply.forwarded().contains_key("quorumscale-token"));
}

/// CVE-2026-72001
#[tokio::test]
async fn token_opens_only_its_application() {
    let mut world = with_token(World::new());
    assert_eq!(world.send("wiki", "GET /", &OWN_HEADER).await.status(), 200);
    assert_eq!(world.send("photos", "GET /", &[OWN_HEADER[0], NAVIGATION]).await.status(), 401);
    assert_eq!(world.send("photos", "GET /api/hooks", &OWN_HEADER).await.forwarded(), &HeaderMap::new());
}

#[tokio::test]
async fn every_way_of_ending_a_token_refuses_requests_and_closes_streams() {
    type End = fn(&mut World);
    let ways: [(&str, u16, End); 4] = [
        ("grant", 403, |world| world.grant(&[], &["group:staff"])),
        ("revocation", 401, |world| {
            world.write(Command::App(AppEdit::RevokeToken(ID.into())));
        }),
        ("expiry", 401, |world| world.cluster.set_clock(world.cluster.now() + LIFETIME * 2)),
        ("admin", 401, |world| {
            world.write(Command::SetUserDisabled { user: world.ann, disabled: true });
        }),
    ];
    for (way, status, end) in ways {
        let mut world = with_token(World::new());
        let visitor = world.send("wiki", "GET /", &OWN_HEADER).await.visitor();
        end(&mut world);
        let reply = world.send("wiki", "GET /", &OWN_HEADER).await;
        assert_eq!((reply.status(), world.admits(&visitor)), (status, false), "{way}");
    }
}

#[tokio::test]
async fn credentials_do_not_return_with_their_user_or_pass_to_a_namesake() {
    type Steps = fn(&World) -> Vec<Command>;
    fn disable(user: UserId, disabled: bool) -> Command {
        Command::SetUserDisabled { user, disabled }
    }
    fn restore(target: String) -> Command {
        Command::Trash(TrashEdit::Restore(vec![target]))
    }
    fn offboard(user: UserId) -> Command {
        Command::People(PeopleEdit::Offboard(Offboarding { user, transfer: None, revoke: Default::default() }))
    }
    fn reset(name: &str) -> Command {
        let (id, secret, name, email) = (ID.into(), "secret".into(), name.into(), String::new());
        let invite = NewInvite { id, secret, name, email, role: None, resets: true, is_guest: false };
        Command::People(PeopleEdit::Invite(InviteEdit::Create { inviter: None, invites: vec![invite] }))
    }
    // The statuses are those of the token and of the cookie.
    let ways: [(&str, [u16; 2], Steps); 7] = [
        ("enabled again", [401, 401], |it| vec![disable(it.ann, true), disable(it.ann, false)]),
        ("offboarded and enabled", [401, 401], |it| vec![offboard(it.ann), disable(it.ann, false)]),
        ("restored", [401, 401], |it| vec![Command::DeleteUser { id: it.ann }, restore(format!("user:{}", it.ann))]),
        ("reset", [401, 401], |_| vec![reset("ann")]),
        ("replaced", [401, 401], |it| {
            vec![Command::DeleteUser { id: it.ann }, Command::RenameUser { id: it.bob, name: "ann".into() }]
        }),
        ("made a guest", [403, 403], |it| vec![Command::People(PeopleEdit::SetGuest { user: it.ann, is_guest: true })]),
        ("application restored", [401, 200], |it| {
            vec![Command::App(AppEdit::Delete(it.app("wiki").id)), restore("app:wiki".into())]
        }),
    ];
    for (way, expected, steps) in ways {
        let mut world = with_token(World::new());
        world.grant(&[], &["*"]);
        let cookie = world.sign_in("wiki", world.ann).await;
        steps(&world).into_iter().for_each(|command| _ = world.write(command));
        let token = world.send("wiki", "GET /", &OWN_HEADER).await.status();
        assert_eq!([token, world.get("wiki", &cookie).await.status()], expected, "{way}");
    }
}

#[tokio::test]
async fn token_ends_when_its_application_changes_its_domain() {
    let mut world = with_token(World::new());
    world.publish("photos", "pictures.example.org");
    world.publish("wiki", "wiki.example.org");
    assert_eq!(world.send("wiki", "GET /", &OWN_HEADER).await.status(), 200);
    for domain in ["docs.example.org", "wiki.example.org"] {
        world.publish("wiki", domain);
    }
    assert_eq!(world.send("wiki", "GET /", &OWN_HEADER).await.status(), 401);
}

#[tokio::test]
async fn token_follows_a_merge_and_ends_with_the_merged_user() {
    let mut world = with_token(World::new());
    world.grant(&[], &["*"]);
    let before = world.send("wiki", "GET /", &OWN_HEADER).await.visitor();
    world.write(Command::People(PeopleEdit::Merge { from: world.ann, into: world.bob }));
    assert!(!world.admits(&before));
    assert_eq!(world.send("wiki", "GET /", &OWN_HEADER).await.visitor().user(), world.bob);
    for disabled in [true, false] {
        world.write(Command::SetUserDisabled { user: world.bob, disabled });
        assert_eq!(world.send("wiki", "GET /", &OWN_HEADER).await.status(), 401);
    }
}

#[tokio::test]
async fn token_from_another_replica_is_not_refused() {
    let mut world = World::new();
    world.stale = Some(world.cluster.view());
    assert_eq!(with_token(world).send("wiki", "GET /", &OWN_HEADER).await.status(), 307);
}

#[tokio::test]
async fn invalid_tokens_are_limited_without_affecting_valid_ones() {
    let (mut world, wrong) = (with_token(World::new()), format!("{TOKEN}x"));
    for attempt in 0..=FAILURES {
        let reply = world.send("wiki", "GET /", &[("quorumscale-token", wrong.as_str())]).await;
        assert_eq!(reply.status(), if attempt < FAILURES { 401 } else { 429 });
    }
    assert_eq!(world.send("wiki", "GET /", &OWN_HEADER).await.status(), 200);
}
