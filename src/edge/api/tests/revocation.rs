//! Checks that revoking a credential revokes those derived from it, and that members cannot bypass an admin's decision.

use super::callers::{Secret, sign_in, text, token};
use super::*;
use axum::body::{BodyDataStream, Bytes};
use futures::StreamExt;
use quorumscale_state::Role;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// The maximum time that a test waits before failing.
const TIMEOUT: Duration = Duration::from_secs(20);

async fn status(api: &Router, secret: &Secret) -> StatusCode {
    secret.call(api, "GET", "/node", Value::Null).await.status
}

async fn link(api: &Router, creator: &Secret) -> String {
    text(&creator.ok(api, "POST", "/console/links", json!({})).await, "/key")
}

async fn events(api: &Router, secret: &Secret) -> BodyDataStream {
    let response = api.clone().oneshot(secret.request("GET", "/events").body(Body::empty()).unwrap()).await.unwrap();
    let mut events = response.into_body().into_data_stream();
    assert!(events.next().await.unwrap().unwrap().starts_with(b"data: "));
    events
}

async fn assert_ends(mut events: BodyDataStream) {
    let next = tokio::time::timeout(TIMEOUT, events.next()).await.expect("the stream should close");
    assert!(next.is_none(), "{next:?}");
}

/// Creates a world with the user alice, and signs her in.
async fn signed_in_as(role: Role) -> (World, Router, UserId, Secret) {
    let world = World::new();
    let alice = world.user("alice").await;
    world.set_access(alice, role, false).await;
    let (api, session) = (world.network(), world.session_of(alice).await.unwrap());
    (world, api, alice, session)
}

#[tokio::test]
async fn session_ends_with_its_api_key() {
    for (method, path, body) in
        [("POST", "/apikey/expire", json!({"id": "1"})), ("DELETE", "/apikey/?id=1", Value::Null)]
    {
        let world = World::new();
        let api = world.network();
        let key = text(&world.ok("POST", "/apikey", json!({"owner": "alice"})).await, "/apiKey");
        let session = sign_in(&api, &key).await.unwrap();
        let derived = sign_in(&api, &link(&api, &session).await).await.unwrap();
        derived.ok(&api, "POST", "/user", json!({"name": "mallory"})).await;
        let (unused, stream) = (link(&api, &derived).await, events(&api, &derived).await);

        world.ok(method, path, body).await;
        assert_eq!((status(&api, &session).await.as_u16(), status(&api, &derived).await.as_u16()), (401, 401));
        assert_eq!(sign_in(&api, &unused).await.unwrap_err(), 401);
        assert_ends(stream).await;
        assert_eq!(world.cluster.view().console_sessions().count(), 0);
        let by_key = world
            .ok("GET", &format!("/audit?by={}", key.rsplit_once('-').unwrap().0.to_owned() + "-***"), Value::Null)
            .await;
        let actions: Vec<_> =
            by_key["records"].as_array().unwrap().iter().map(|entry| text(entry, "/action")).collect();
        assert_eq!(actions, ["console.link", "user.create", "console.signin", "console.link", "console.signin"]);
    }
}

#[tokio::test]
async fn sign_in_counts_as_a_use_of_the_key() {
    let world = World::new();
    let key = text(&world.ok("POST", "/apikey", json!({})).await, "/apiKey");
    sign_in(&world.network(), &key).await.unwrap();
    let recorded = async {
        while world.cluster.view().api_keys().all(|key| key.last_used.is_none()) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, recorded).await.expect("the use should be recorded");
}

#[tokio::test]
async fn session_expires_with_its_api_key() {
    let world = World::new();
    let (api, end) = (world.network(), Time::now() + Duration::from_secs(600));
    let key = text(&world.ok("POST", "/apikey", json!({"expiration": end.to_string()})).await, "/apiKey");
    let session = sign_in(&api, &key).await.unwrap().ok(&api, "GET", "/console/session", Value::Null).await;
    assert_eq!(session["expiration"], end.to_string());
}

#[tokio::test]
async fn demoted_admin_loses_derived_credentials() {
    for (role, disabled) in [(Role::Member, false), (Role::Auditor, false), (Role::Admin, true)] {
        let (world, api, alice, session) = signed_in_as(Role::Admin).await;
        let derived = sign_in(&api, &link(&api, &session).await).await.unwrap();
        let key = Secret::Bearer(text(&derived.ok(&api, "POST", "/apikey", json!({})).await, "/apiKey"));
        let unused = link(&api, &session).await;
        let streams = [events(&api, &session).await, events(&api, &derived).await, events(&api, &key).await];

        world.set_access(alice, role, disabled).await;
        for stream in streams {
            assert_ends(stream).await;
        }
        for secret in [&session, &key] {
            let response = secret.call(&api, "POST", "/user", json!({"name": "mallory"})).await;
            assert!([401, 403].contains(&response.status.as_u16()), "{}", response.text);
        }
        world.set_access(alice, Role::Admin, false).await;
        assert_eq!(status(&api, &derived).await, 401, "a promotion should not restore a revoked session");
        assert_eq!(sign_in(&api, &unused).await.unwrap_err(), 401);
    }
}

#[tokio::test]
async fn disabled_user_has_no_access_until_enabled() {
    let (world, api, alice, session) = signed_in_as(Role::Admin).await;
    assert_eq!(
        session.call(&api, "POST", "/user/1/disable", Value::Null).await.status,
        409,
        "an admin should not be able to disable themselves"
    );
    let key = text(&world.ok("POST", "/preauthkey", json!({"user": "1", "reusable": true})).await, "/preAuthKey/key");
    world.log_in(1, &key).await.unwrap();
    let labeled = text(&world.ok("POST", "/console/links", json!({"owner": "alice"})).await, "/key");

    assert_eq!(world.ok("POST", "/user/1/disable", Value::Null).await["user"]["disabled"], true);
    assert_eq!(status(&api, &session).await, 401);
    assert_eq!(sign_in(&api, &labeled).await.unwrap_err(), 401);
    assert!(world.log_in(2, &key).await.unwrap_err().to_string().contains("users enable"));
    world.set_access(alice, Role::Admin, false).await;
    world.ok("PUT", "/roles/1", json!({"role": "admin"})).await;
    assert!(world.session_of(alice).await.is_none(), "a login or role change should not enable the user");

    world.set_access(alice, Role::Admin, true).await;
    world.ok("POST", "/user/1/enable", Value::Null).await;
    assert!(world.session_of(alice).await.is_some() && world.log_in(2, &key).await.is_ok());
    assert_eq!(
        world.ok("GET", "/audit?action=user.enable", Value::Null).await["records"][0]["subject"],
        "user 1 (alice)"
    );
    assert_eq!(world.error("POST", "/user/9/disable", Value::Null).await.0, 404);
}

#[tokio::test]
async fn slow_request_does_not_outlive_its_key() {
    let world = World::new();
    let api = world.network();
    let key = Secret::Bearer(text(&world.ok("POST", "/apikey", json!({})).await, "/apiKey"));
    let revoke = world.cluster.clone();
    let body = futures::stream::once(async move {
        revoke.write(Command::DeleteApiKey { id: quorumscale_state::ApiKeyId(1) }).await.unwrap();
        Ok::<_, std::io::Error>(Bytes::from("{}"))
    });
    let response = send(&api, key.request("POST", "/apikey").body(Body::from_stream(body)).unwrap()).await;
    assert_eq!((response.status.as_u16(), world.cluster.view().api_keys().count()), (401, 0));
}

#[tokio::test]
async fn backup_download_stops_at_revocation() {
    let world = World::new();
    let key = Secret::Bearer(text(&world.ok("POST", "/apikey", json!({})).await, "/apiKey"));
    let request = key.request("GET", "/cluster/snapshot").body(Body::empty()).unwrap();
    let response = world.network().oneshot(request).await.unwrap();
    assert_eq!(response.status(), 200);
    world.ok("DELETE", "/apikey/?id=1", Value::Null).await;
    assert!(response.into_body().into_data_stream().next().await.unwrap().is_err());
}

#[tokio::test]
async fn sessions_and_streams_of_one_key_are_bounded() {
    let world = World::new();
    let api = world.network();
    let key = text(&world.ok("POST", "/apikey", json!({})).await, "/apiKey");
    for _ in 0..105 {
        sign_in(&api, &key).await.unwrap();
    }
    assert_eq!(world.cluster.view().console_sessions().count(), 100);
    let mut session = sign_in(&api, &key).await.unwrap();
    for _ in 1..4 {
        session = sign_in(&api, &link(&api, &session).await).await.unwrap();
    }
    assert_eq!(session.call(&api, "POST", "/console/links", json!({})).await.status, 409);

    let mut open = Vec::new();
    for _ in 0..32 {
        open.push(events(&api, &session).await);
    }
    assert_eq!(Secret::Bearer(key).call(&api, "GET", "/events", Value::Null).await.status, 429);
    let other = Secret::Bearer(text(&world.ok("POST", "/apikey", json!({})).await, "/apiKey"));
    drop(events(&api, &other).await);
}

#[tokio::test]
async fn member_keys_are_limited_and_revocable() {
    let (world, api, _, member) = signed_in_as(Role::Member).await;
    let bob = world.user("bob").await;
    world.ok("POST", "/preauthkey", json!({"user": bob.to_string()})).await;
    let until = |end: String| json!({"reusable": true, "expiration": end});
    let (status, refusal) =
        member.call(&api, "POST", "/preauthkey", until("2999-01-01T00:00:00Z".into())).await.problem();
    assert!(status == 403 && refusal.contains("at most 90 days"), "{refusal}");
    let created = member.ok(&api, "POST", "/preauthkey", until((Time::now() + DAY * 90).to_string())).await;
    let key = text(&created, "/preAuthKey/key");

    world.log_in(1, &key).await.unwrap();
    member.ok(&api, "POST", "/node/1/expire", Value::Null).await;
    world.log_in(1, &key).await.expect("a member should be able to log in after their own logout");
    world.ok("POST", "/node/1/expire", Value::Null).await;
    member.ok(&api, "POST", "/node/1/expire", Value::Null).await;
    world.join("server", Owner::User(bob)).await;
    for node in [1, 2] {
        assert_eq!(world.ok("GET", &format!("/node/{node}/peers"), Value::Null).await["total"], 0);
    }
    let newer = text(&member.ok(&api, "POST", "/preauthkey", json!({})).await, "/preAuthKey/key");
    for key in [&key, &newer] {
        assert!(world.log_in(1, key).await.unwrap_err().to_string().contains("an admin has expired"));
    }

    let listed = member.ok(&api, "GET", "/preauthkey", Value::Null).await;
    let ids: Vec<_> = listed["preAuthKeys"].as_array().unwrap().iter().map(|key| text(key, "/id")).collect();
    assert_eq!(ids, ["2", "4"]);
    assert_eq!(member.call(&api, "GET", "/preauthkey?user=bob", Value::Null).await.status, 403);
    assert_eq!(member.call(&api, "POST", "/preauthkey/expire", json!({"id": "1"})).await.status, 404);
    member.ok(&api, "POST", "/preauthkey/expire", json!({"id": "2"})).await;
    assert_eq!(world.log_in(2, &key).await.unwrap_err().to_string(), "authkey expired");
}

#[tokio::test]
async fn member_writes_are_rate_limited() {
    let (world, api, alice, member) = signed_in_as(Role::Member).await;
    world.join("laptop", Owner::User(alice)).await;
    let mut accepted = 0;
    let refusal = loop {
        let response = member.call(&api, "POST", &format!("/node/1/rename/name-{accepted}"), Value::Null).await;
        if response.status != 200 || accepted == 1000 {
            break response;
        }
        accepted += 1;
    };
    assert!(accepted >= 60 && refusal.status == 429 && refusal.headers.contains_key("retry-after"), "{}", refusal.text);
    assert_eq!(status(&api, &member).await, 200, "reads are not limited");
    let bob = world.session_of(world.user("bob").await).await.unwrap();
    bob.ok(&api, "POST", "/preauthkey", json!({})).await;
    member.ok(&api, "DELETE", "/console/session", Value::Null).await;
}

#[tokio::test]
async fn forgotten_idempotency_key_gives_a_new_secret() {
    let world = World::new();
    let create = async |key: &str| {
        let request = request("POST", "/apikey").header("idempotency-key", key).body("{}".into()).unwrap();
        text(&send(&world.api, request).await.json(), "/apiKey")
    };
    let first = create("nightly").await;
    assert_eq!(create("nightly").await, first);
    world.ok("DELETE", "/apikey/?id=1", Value::Null).await;
    assert_eq!(create("nightly").await, first, "a retry within a day should return the same key");
    assert_eq!(world.cluster.view().api_keys().count(), 0);

    world.cluster.set_clock(Time::now() + DAY * 2);
    world.cluster.write(Command::Tick).await.unwrap();
    assert_ne!(create("nightly").await, first);
    assert_eq!(status(&world.network(), &Secret::Bearer(first)).await, 401);
}

#[tokio::test]
async fn replay_is_bound_to_its_principal() {
    const KEYS: &str = "/api/v2/tailnet/-/keys";
    let world = World::new();
    let api = world.network();
    let admin = Secret::Bearer(text(&world.ok("POST", "/apikey", json!({})).await, "/apiKey"));
    let create = async |caller: &Secret, scope: &str| {
        let body = json!({"keyType": "client", "scopes": [scope]}).to_string();
        send(&api, caller.request("POST", KEYS).header("idempotency-key", "setup").body(body.into()).unwrap()).await
    };
    let weak = admin.ok(&api, "POST", KEYS, json!({"keyType": "client", "scopes": ["oauth_keys"]})).await;
    let weak = token(&api, &text(&weak, "/key")).await.unwrap();
    let probe = create(&weak, "oauth_keys").await.json();
    weak.ok(&api, "DELETE", &format!("{KEYS}/{}", text(&probe, "/id")), Value::Null).await;
    let strong = text(&create(&admin, "all").await.json(), "/key");
    assert_ne!(strong, text(&probe, "/key"));
    assert_eq!(token(&api, &text(&probe, "/key")).await.unwrap_err(), 401);
    assert_eq!(text(&create(&admin, "all").await.json(), "/key"), strong);
    let (status, refusal) = create(&admin, "users").await.problem();
    assert!(status == 409 && refusal.contains("Idempotency-Key \"setup\" was used"), "{refusal}");
}

#[tokio::test]
async fn concurrent_retries_get_one_key() {
    let world = World::new();
    for path in ["/apikey", "/console/links"] {
        let create =
            || send(&world.api, request("POST", path).header("idempotency-key", path).body("{}".into()).unwrap());
        let responses = futures::future::join_all([create(), create(), create()]).await;
        assert!(
            responses.iter().all(|response| response.status == 200 && response.text == responses[0].text),
            "{path}"
        );
    }
    let view = world.cluster.view();
    assert_eq!((view.api_keys().count(), view.console_sessions().count()), (1, 1));
}
