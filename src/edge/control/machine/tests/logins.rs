//! Interactive logins.

use super::*;

#[tokio::test]
async fn followup_sees_approval_on_other_replica() {
    let world = World::new();
    let alice = world.user("alice").await;
    let pending = register(&world.one, MACHINE, node_key(1), json!({})).await;
    assert_eq!(pending["MachineAuthorized"], false);
    let id = login_id(&pending);
    assert_eq!(pending["AuthURL"], format!("http://127.0.0.1:8080/register/{id}"));
    assert_eq!(world.cluster.view().node_count(), 0);

    let followup = register(&world.two, MACHINE, node_key(1), json!({"Followup": pending["AuthURL"]}));
    let approval = async {
        yield_until_waiting().await;
        world.approve(&id, alice, Owner::User(alice)).await;
    };
    let (response, ()) = timeout(TIMEOUT / 2, async { tokio::join!(followup, approval) }).await.unwrap();
    assert_logged_in(&response, "alice");
    assert_eq!(world.only_node().register_method, RegisterMethod::Cli);
}

#[tokio::test]
async fn tagged_node_registers_interactively() {
    let world = World::new();
    let alice = world.user("alice").await;
    let hostinfo = json!({"Hostinfo": {"Hostname": "srv", "RequestTags": ["tag:server"]}});
    let pending = register(&world.one, MACHINE, node_key(1), hostinfo).await;
    let id = login_id(&pending);
    assert_eq!(world.cluster.view().login(&id).unwrap().hostinfo.request_tags, ["tag:server"]);
    world.approve(&id, alice, tags(&["tag:server"])).await;
    let response = register(&world.one, MACHINE, node_key(1), json!({"Followup": pending["AuthURL"]})).await;
    assert_logged_in(&response, &world.only_dns_name());
    assert_eq!(world.only_node().owner, tags(&["tag:server"]));
}

#[tokio::test]
async fn followup_after_approval_succeeds() {
    let world = World::new();
    let alice = world.user("alice").await;
    let pending = register(&world.one, MACHINE, node_key(1), json!({})).await;
    world.approve(&login_id(&pending), alice, Owner::User(alice)).await;
    for router in [&world.two, &world.one, &world.two] {
        let response = register(router, MACHINE, node_key(1), json!({"Followup": pending["AuthURL"]})).await;
        assert_logged_in(&response, "alice");
    }
    world.only_node();
}

#[tokio::test]
async fn undecided_followup_returns_same_login() {
    let time_limit = Duration::from_millis(200);
    let world = World::with_timeout(time_limit);
    let pending = register(&world.one, MACHINE, node_key(1), json!({})).await;
    let started = tokio::time::Instant::now();
    let again = register(&world.two, MACHINE, node_key(1), json!({"Followup": pending["AuthURL"]})).await;
    assert!(started.elapsed() >= time_limit, "the request should be held until the time limit");
    assert_eq!(login_id(&again), login_id(&pending));
    assert!(again["AuthURL"].as_str().unwrap().starts_with("http://127.0.0.2:8080/register/"), "{again}");
}

#[tokio::test]
async fn unknown_followup_starts_new_login() {
    let world = World::new();
    let unknown = AuthId::generate();
    for url in [format!("http://127.0.0.1:8080/register/{unknown}"), "nonsense".into(), "/".into()] {
        let response = register(&world.one, MACHINE, node_key(1), json!({"Followup": url})).await;
        assert_ne!(login_id(&response), unknown);
        assert!(world.cluster.view().login(&login_id(&response)).is_some());
    }
}

#[tokio::test]
async fn followup_from_other_machine_leaks_nothing() {
    let world = World::new();
    let alice = world.user("alice").await;
    let pending = register(&world.one, MACHINE, node_key(1), json!({})).await;
    let followup = json!({"Followup": pending["AuthURL"]});
    let other = register(&world.one, OTHER_MACHINE, node_key(2), followup.clone()).await;
    assert_ne!(login_id(&other), login_id(&pending));
    world.approve(&login_id(&pending), alice, Owner::User(alice)).await;
    let other = register(&world.one, OTHER_MACHINE, node_key(2), followup.clone()).await;
    assert_eq!(other["MachineAuthorized"], false);
    let other = register(&world.one, OTHER_MACHINE, node_key(1), followup).await;
    assert_eq!(other["Error"], "machine key does not match");
}

#[tokio::test]
async fn rejected_login_returns_error() {
    let world = World::new();
    let pending = register(&world.one, MACHINE, node_key(1), json!({})).await;
    let id = login_id(&pending);
    let followup = register(&world.two, MACHINE, node_key(1), json!({"Followup": pending["AuthURL"]}));
    let rejection = async {
        yield_until_waiting().await;
        world.write(Command::DecideLogin { auth_id: id.clone(), approve: false }).await;
    };
    let (response, ()) = timeout(TIMEOUT / 2, async { tokio::join!(followup, rejection) }).await.unwrap();
    assert_eq!(response["Error"], "this login was rejected by an administrator");
    assert_eq!(world.cluster.view().login(&id).unwrap().verdict, LoginDecision::Rejected);
}

#[tokio::test]
async fn login_approved_without_node_restarts() {
    let world = World::new();
    let pending = register(&world.one, MACHINE, node_key(1), json!({})).await;
    world.write(Command::DecideLogin { auth_id: login_id(&pending), approve: true }).await;
    let again = register(&world.one, MACHINE, node_key(1), json!({"Followup": pending["AuthURL"]})).await;
    assert_ne!(login_id(&again), login_id(&pending));
}

#[tokio::test]
async fn malformed_tag_is_rejected_before_login() {
    let world = World::new();
    for (tag, reason) in [
        ("server", "tag must start with the string 'tag:'"),
        ("tag:1st", "tag names must start with a letter, after 'tag:'"),
    ] {
        let overrides = json!({"Hostinfo": {"Hostname": "h", "RequestTags": ["tag:good", tag]}});
        let response = register(&world.one, MACHINE, node_key(1), overrides).await;
        assert_eq!(response["Error"], format!("requested tags [{tag}] are invalid or not permitted: {reason}"));
        assert_eq!(response["AuthURL"], "");
    }
}

#[tokio::test]
async fn logins_are_limited_per_address() {
    let world = World::new();
    let mut responses: Vec<TestResponse> = Vec::new();
    for i in 0..2000_u16 {
        let key = NodeKey([[i as u8; 16], [(i >> 8) as u8 + 1; 16]].concat().try_into().unwrap());
        let response = post(&world.one, MACHINE, "/machine/register", request(key, json!({}))).await;
        let refused = response.status != StatusCode::OK;
        responses.push(response);
        if refused {
            break;
        }
    }
    let last = responses.last().unwrap();
    assert_eq!(last.status, StatusCode::TOO_MANY_REQUESTS, "the limit should apply within 2000 logins");
    let seconds: u64 = last.headers["retry-after"].to_str().unwrap().parse().unwrap();
    assert!((1..=3600).contains(&seconds), "{seconds}");
    // Other addresses are unaffected, and older clients get an error message instead of a 429.
    assert_ne!(register(&world.one, OTHER_MACHINE, node_key(9), json!({})).await["AuthURL"], "");
    let response = register(&world.one, MACHINE, node_key(250), json!({"Version": 136})).await;
    assert!(response["Error"].as_str().unwrap().starts_with("too many logins"), "{response}");
}

#[tokio::test]
async fn disabled_users_node_is_offered_a_login() {
    let world = World::new();
    let alice = world.user("alice").await;
    let key = world.key(Owner::User(alice), false, false).await;
    register(&world.one, MACHINE, node_key(1), with_key(&key)).await;
    world.write(set_disabled(alice, true)).await;
    let response = register(&world.two, MACHINE, node_key(1), json!({})).await;
    assert_eq!((&response["NodeKeyExpired"], &response["MachineAuthorized"]), (&json!(true), &json!(false)));

    let pending = register(&world.two, MACHINE, node_key(2), json!({})).await;
    world.write(set_disabled(alice, false)).await;
    world.approve(&login_id(&pending), alice, Owner::User(alice)).await;
    let followup = json!({"Followup": pending["AuthURL"]});
    assert_logged_in(&register(&world.one, MACHINE, node_key(2), followup.clone()).await, "alice");

    world.write(set_disabled(alice, true)).await;
    let response = register(&world.one, MACHINE, node_key(2), followup).await;
    assert_eq!(response["NodeKeyExpired"], true, "{response}");
    let key = world.key(Owner::User(alice), false, false).await;
    let response = register(&world.one, OTHER_MACHINE, node_key(3), with_key(&key)).await;
    assert!(response["Error"].as_str().unwrap().contains("disabled"), "{response}");
}
