//! Tests the tokens of scripts and mobile apps.

use super::*;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use quorumscale_state::SecretHash;
use quorumscale_state::apps::tokens::NewToken;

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
