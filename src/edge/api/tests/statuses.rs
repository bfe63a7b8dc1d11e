//! Compares the statuses that the console and the CLI show with the real state.

use super::callers::{Secret, text};
use super::*;
use quorumscale_operations::session::sign_in_from_provider;
use quorumscale_state::{Origin, Role};

async fn get(world: &World, path: &str) -> Value {
    world.ok("GET", path, Value::Null).await
}

#[tokio::test]
async fn login_status_follows_the_nodes_access() {
    let world = World::new();
    world.user("alice").await;
    let login = world.login("laptop", &[]).await;
    world.ok("POST", "/auth/register", json!({"user": "alice", "authId": login.as_str()})).await;
    for (path, body, reason) in [
        ("/node/1/approve", json!({"revoke": true}), Some("needs-approval")),
        ("/node/1/reject", json!({}), Some("rejected")),
        ("/node/1/approve", json!({}), None),
        ("/node/1/expire", json!({}), Some("expired")),
        ("/user/1/disable", Value::Null, Some("user-disabled")),
    ] {
        world.ok("POST", path, body).await;
        let status = get(&world, &format!("/auth/status?authId={login}")).await;
        assert_eq!(status["node"]["noAccess"]["reason"].as_str(), reason, "{path}");
        assert_eq!(world.cluster.view().authorized(NodeId(1)).is_some(), reason.is_none(), "{path}");
    }
}

#[tokio::test]
async fn connected_node_was_last_seen_when_it_expired() {
    let world = World::new();
    let id = world.join("laptop", Owner::User(world.user("alice").await)).await;
    world.come_online(id, &[]).await;
    tokio::time::sleep(Duration::from_millis(20)).await;
    let node = world.ok("POST", "/node/1/expire", json!({})).await["node"].take();
    assert_eq!(json!([node["online"], node["lastSeen"]]), json!([false, node["expiry"]]));
    assert_ne!(node["lastSeen"], node["createdAt"]);
}

#[tokio::test]
async fn user_with_a_revoked_invitation_is_not_active() {
    let world = World::new();
    let status = async || text(&get(&world, "/user/search").await, "/users/0/status");
    let invite = world.ok("POST", "/invites", json!({"name": "bob@example.com", "email": "bob@example.com"})).await;
    assert_eq!(status().await, "invited");
    world.ok("DELETE", &format!("/invites/{}", text(&invite, "/id")), Value::Null).await;
    assert_eq!(status().await, "not-signed-up");
    world.join("laptop", Owner::User(UserId(1))).await;
    assert_eq!(status().await, "active");
}

#[tokio::test]
async fn policy_that_allows_everything_does_not_restrict_access() {
    let world = World::new();
    let alice = world.user("alice").await;
    let a = world.join("a", Owner::User(alice)).await;
    let b = world.join("b", Owner::User(world.user("bob").await)).await;
    let own = json!({"src": ["alice@"], "dst": ["alice@"], "ip": ["*"]});
    for (policy, is_restricted) in [
        (json!({"tagOwners": {"tag:web": []}}), false),
        (json!({"acls": [{"action": "accept", "src": ["*"], "dst": ["*:*"]}]}), false),
        (json!({"grants": [own, {"src": ["*"], "dst": ["*"], "ip": ["*"]}]}), false),
        (json!({"grants": [own]}), true),
    ] {
        world.ok("PUT", "/policy", json!({"policy": policy.to_string()})).await;
        assert_eq!(get(&world, "/cluster").await["restricts_access"], is_restricted, "{policy}");
        let view = world.cluster.view();
        let sees = world.options.policies.in_force(&view).sees(view.node(a).unwrap(), view.node(b).unwrap());
        assert_eq!(sees, !is_restricted, "{policy}");
    }
}

#[tokio::test]
async fn autogroups_that_cover_every_node_do_not_restrict_access() {
    let world = World::new();
    let (member, tagged) = ("autogroup:member", "autogroup:tagged");
    let grant = |src: &[&str], dst: &[&str]| json!({"src": src, "dst": dst, "ip": ["*"]});
    for (grants, is_restricted) in [
        (json!([grant(&[member, tagged], &["*"])]), false),
        (json!([grant(&["autogroup:danger-all"], &["*"])]), false),
        (json!([grant(&[member], &["*"]), grant(&[tagged], &["*"])]), false),
        (json!([grant(&["*"], &[member, tagged])]), false),
        (json!([grant(&[member], &["*"])]), true),
        (json!([grant(&[member, tagged], &[tagged])]), true),
    ] {
        world.ok("PUT", "/policy", json!({"policy": json!({"grants": grants}).to_string()})).await;
        assert_eq!(get(&world, "/cluster").await["restricts_access"], is_restricted, "{grants}");
    }
}

#[tokio::test]
async fn audit_log_follows_a_renamed_user() {
    let world = World::new();
    let dan = world.user("dan").await;
    world.set_access(dan, Role::Admin, false).await;
    let origin = Origin::new(format!("oidc id/{dan}"), "192.0.2.1");
    let cookie = sign_in_from_provider(&world.cluster, dan, "dan".to_owned(), origin.into()).await.ok();
    let (api, session) = (world.network(), Secret::Cookie(cookie.map(|text| text.to_string()).unwrap()));
    session.ok(&api, "POST", "/user", json!({"name": "before"})).await;
    world.ok("POST", "/user/1/rename/daniel", Value::Null).await;
    session.ok(&api, "POST", "/user", json!({"name": "after"})).await;

    for filter in ["by=daniel", "q=daniel"] {
        let records = get(&world, &format!("/audit?action=user.create&{filter}")).await["records"].take();
        assert!(text(&records, "/0/by").starts_with("daniel ") && records[0]["renamedActor"].is_null(), "{records}");
        assert_eq!([&records[1]["subject"], &records[1]["renamedActor"]], ["user 2 (before)", "daniel"]);
    }
    let about = get(&world, "/audit?action=user.create&subject=daniel").await;
    assert_eq!(about["records"][0]["subject"], "user 1 (dan)");
}
