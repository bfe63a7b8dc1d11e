//! Read-only console sessions and cluster events while there is no quorum.

use super::*;
use crate::access::example;
use crate::callers::{Secret, sign_in, text};
use quorumscale_api::declarations::OUTAGE_COOKIE;
use quorumscale_state::{ClusterEvent, ClusterEventKind};

/// A browser with an outage session, on a replica that has no quorum.
struct Survivor {
    world: World,
    api: Router,
    cookie: String,
}

impl Survivor {
    async fn new() -> Self {
        let world = World::new();
        world.user("alice").await;
        world.cluster.set_quorum(false);
        let api = world.network();
        let Ok(Secret::Cookie(key)) = sign_in(&api, &link(&world).await).await else {
            panic!("expected a session cookie")
        };
        Self { world, api, cookie: format!("{}={key}", OUTAGE_COOKIE) }
    }

    async fn call(&self, method: &str, path: &str) -> TestResponse {
        let request = Request::builder().method(method).uri(path).header("origin", "https://hs.example.com");
        send(&self.api, request.header("cookie", &self.cookie).body(Body::empty()).unwrap()).await
    }
}

async fn link(world: &World) -> String {
    text(&world.ok("POST", "/console/links", json!({"owner": "carol"})).await, "/key")
}

#[tokio::test]
async fn stale_reads_carry_their_age() {
    let survivor = Survivor::new().await;
    survivor.world.options.journal.confirm(Time::now() - Duration::from_secs(600));
    let users = survivor.call("GET", "/api/v1/user").await;
    assert_eq!(users.json()["users"][0]["name"], "alice");
    let age: u64 = users.headers["x-quorumscale-stale-age"].to_str().unwrap().parse().unwrap();
    assert!((600..700).contains(&age), "{age}");

    survivor.world.cluster.set_quorum(true);
    let users = survivor.call("GET", "/api/v1/user").await;
    assert!(users.status == 200 && !users.headers.contains_key("x-quorumscale-stale-age"));
}

#[tokio::test]
async fn outage_session_never_writes_or_exports() {
    let survivor = Survivor::new().await;
    let before = survivor.world.cluster.view().index();
    for has_quorum in [false, true] {
        survivor.world.cluster.set_quorum(has_quorum);
        for (root, operations) in VERSIONS.map(|version| (version.root, (version.operations)())) {
            for Operation { method, path, id, permissions, .. } in operations {
                if id == "signOut" {
                    continue;
                }
                let path = format!("{root}{}?stale=true", example(path));
                let response = survivor.call(method.as_str(), &path).await;
                if path.starts_with("/api/v1/account") {
                    assert!(response.text.contains("have no account"), "{method} {path}: {}", response.text);
                    continue;
                }
                let is_read = permissions.iter().any(|permission| permission.least_role() == Role::Auditor);
                let is_refused = response.status == 403 && response.text.contains("read-only outage session");
                assert_eq!(is_refused, !is_read, "{method} {path}: {}", response.text);
                assert!(is_refused || !path.contains("snapshot"), "{method} {path}");
            }
        }
    }
    assert_eq!(survivor.world.cluster.view().index(), before);
}

#[tokio::test]
async fn only_socket_starts_outage_session() {
    let world = World::new();
    let (api, key) = (world.network(), text(&world.ok("POST", "/apikey", json!({})).await, "/apiKey"));
    let (session, unused) = (sign_in(&api, &key).await.unwrap(), link(&world).await);
    let sessions = async || world.ok("GET", "/console/sessions?stale=true", Value::Null).await;
    let before = sessions().await;
    world.cluster.set_quorum(false);
    for caller in [Secret::Bearer(key.clone()), session] {
        assert_eq!(caller.call(&api, "POST", "/console/links", json!({})).await.status, 503);
        assert_eq!(caller.call(&api, "GET", "/user?stale=true", Value::Null).await.status, 503);
    }
    for key in [key, unused] {
        assert_eq!(sign_in(&api, &key).await.unwrap_err(), 503);
    }
    assert_eq!(sessions().await, before);
}

#[tokio::test]
async fn link_works_once_on_one_replica() {
    let mut survivor = Survivor::new().await;
    let key = link(&survivor.world).await;
    survivor.cookie = format!("{}={key}", OUTAGE_COOKIE);
    assert_eq!(survivor.call("GET", "/api/v1/user").await.status, 401, "a link is not a session");
    let wrong_secret = format!("{}-{}", key.rsplit_once('-').unwrap().0, "0".repeat(64));
    assert_eq!(sign_in(&survivor.api, &wrong_secret).await.unwrap_err(), 401);
    assert_eq!(sign_in(&World::new().network(), &key).await.unwrap_err(), 401);
    let Ok(Secret::Cookie(session)) = sign_in(&survivor.api, &key).await else { panic!("expected a session cookie") };
    for used in [key, session] {
        assert_eq!(sign_in(&survivor.api, &used).await.unwrap_err(), 401);
    }
}

#[tokio::test]
async fn socket_sign_out_is_audited() {
    let survivor = Survivor::new().await;
    let listed = survivor.world.ok("GET", "/console/sessions?stale=true", Value::Null).await;
    assert_eq!(listed["sessions"][0]["isOutage"], true);
    survivor.world.ok("DELETE", &format!("/console/sessions/{}", text(&listed, "/sessions/0/id")), Value::Null).await;
    assert_eq!(survivor.call("GET", "/api/v1/user").await.status, 401);
    let audit = survivor.world.options.journal.backlog().audit;
    let actions: Vec<_> = audit.iter().map(|entry| entry.action.action.as_str()).collect();
    assert_eq!(actions, ["console.link", "console.signin", "console.signout"]);
    assert!(audit[1].origin.by.starts_with("carol (outage session"), "{audit:?}");
}

#[tokio::test]
async fn regular_session_takes_over_after_the_outage() {
    let mut survivor = Survivor::new().await;
    survivor.world.cluster.set_quorum(true);
    let Ok(Secret::Cookie(regular)) = sign_in(&survivor.api, &link(&survivor.world).await).await else { panic!() };
    survivor.cookie += &format!("; {COOKIE}={regular}");
    for (has_quorum, role) in [(false, "read-only"), (true, "admin")] {
        survivor.world.cluster.set_quorum(has_quorum);
        assert_eq!(survivor.call("GET", "/api/v1/console/session").await.json()["role"], role);
    }
    assert_eq!(survivor.call("DELETE", "/api/v1/console/session").await.status, 200);
    assert_eq!(
        survivor.call("GET", "/api/v1/console/session").await.status,
        401,
        "signing out should end both sessions"
    );
}

#[tokio::test]
async fn events_include_local_observations() {
    let world = World::new();
    let event = |time, kind| ClusterEvent { time: Time(time), observer: ReplicaId(1), kind };
    let down = |time| event(time, ClusterEventKind::ReplicaDown(ReplicaId(2)));
    let events = vec![down(1000), event(91_000, ClusterEventKind::ReplicaBack(ReplicaId(2)))];
    world.cluster.write(Command::RecordEvents { events }).await.unwrap();
    assert_eq!(world.ok("GET", "/cluster/events", Value::Null).await["stale_since"], Value::Null);

    world.cluster.set_quorum(false);
    world.options.journal.update(|backlog| backlog.events.extend([down(2000), down(100_000)]));
    let list = world.ok("GET", "/cluster/events?limit=2", Value::Null).await;
    let events = list["events"].as_array().unwrap();
    assert_eq!((events.len(), &events[0]), (2, &list["faults"][0]));
    assert_eq!((&events[0]["replicated"], &events[1]["replicated"]), (&json!(false), &json!(true)));
    assert_eq!(events[1]["text"], "Replica 2 came back after 1m30s");
    assert!(list["stale_since"].is_string());
    for limit in ["0", "1001", "many"] {
        let (status, text) = world.error("GET", &format!("/cluster/events?limit={limit}"), Value::Null).await;
        assert!(status == 422 && text.contains("from 1 to 1000"), "{text}");
    }
}
