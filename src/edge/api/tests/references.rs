//! Every route resolves users, nodes and login IDs in the same way.

use super::*;
use quorumscale_state::ProviderUser;

/// Creates the local user `dana` with ID 1, who has a node, and a policy with a group.
async fn world() -> World {
    let world = World::new();
    world.ok("POST", "/user", json!({"name": "dana", "email": "dana@example.com"})).await;
    world.join("laptop", Owner::User(UserId(1))).await;
    world.ok("PUT", "/policy", json!({"policy": r#"{"groups": {"group:dev": []}}"#})).await;
    world
}

async fn add_namesake(world: &World) {
    let user = ProviderUser {
        provider_id: "https://id.example.com/1".into(),
        name: Some("dana".into()),
        display_name: String::new(),
        email: Some("dana@example.org".into()),
        profile_pic_url: String::new(),
        shares_name: true,
    };
    world.cluster.write(Command::PutProviderUser(user)).await.unwrap();
}

/// Returns the result of each request that takes a reference to a user.
async fn responses(world: &World, user: &str) -> Vec<(String, TestResponse)> {
    let query: String = user.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let (first, second) = (world.login("first", &[]).await, world.login("second", &[]).await);
    let mut all = Vec::new();
    for (method, path, body) in [
        ("GET", format!("/node?user={query}"), Value::Null),
        ("GET", format!("/machines?user={query}"), Value::Null),
        ("GET", format!("/preauthkey?user={query}"), Value::Null),
        ("POST", format!("/node/register?user={query}&key={first}"), Value::Null),
        ("POST", "/auth/register".into(), json!({"user": user, "authId": second.as_str()})),
        ("POST", "/debug/node".into(), json!({"user": user, "key": AuthId::generate().as_str(), "name": "fake"})),
        ("POST", "/invites".into(), json!({"name": user, "reset": true})),
        ("POST", "/apikey".into(), json!({"owner": user})),
        ("PATCH", "/settings".into(), json!({"values": {"node.cleanup.owners": [user]}})),
    ] {
        all.push((path.clone(), world.call(method, &path, body).await));
    }
    all
}

#[tokio::test]
async fn every_route_accepts_every_spelling_of_a_user() {
    for user in ["dana", "dana@", "1", "#1", "Dana@Example.com", " dana@exam\u{200b}ple.com\u{a0}"] {
        let world = world().await;
        for (path, response) in responses(&world, user).await {
            assert_eq!(response.status, 200, "{user:?} in {path}: {}", response.text);
            assert!(!path.starts_with("/machines") || response.text.contains("laptop"), "{user:?}");
        }
        assert_eq!(world.cluster.view().nodes_of_user(UserId(1)).count(), 3, "{user:?}");
        assert_eq!(world.cluster.view().users().count(), 1, "{user:?}");
    }
}

#[tokio::test]
async fn shared_name_is_an_error_that_lists_the_users() {
    let world = world().await;
    add_namesake(&world).await;
    for (path, response) in responses(&world, "dana").await {
        let (status, text) = response.problem();
        let lists_both =
            text.contains("ID 1: dana <dana@example.com>") && text.contains("ID 2: dana <dana@example.org>");
        assert!(status == 409 && lists_both, "{path}: {status} {text}");
    }
    assert_eq!(world.cluster.view().node_count(), 1);
    let login = world.login("phone", &[]).await;
    let body = json!({"user": "dana@example.org", "authId": login.as_str()});
    assert_eq!(world.ok("POST", "/auth/register", body).await["node"]["user"]["id"], "2");
    assert_eq!(world.ok("POST", "/invites", json!({"name": "#1"})).await["email"], "dana@example.com");
}

#[tokio::test]
async fn numeric_name_is_not_taken_for_an_id() {
    let world = world().await;
    assert_eq!(world.ok("POST", "/invites", json!({"name": "1"})).await["user"], "1");
    assert_eq!(world.error("GET", "/node?user=1", Value::Null).await.0, 409);
    for (user, nodes) in [("%231", 1), ("1@", 0)] {
        let listed = world.ok("GET", &format!("/node?user={user}"), Value::Null).await;
        assert_eq!(listed["nodes"].as_array().unwrap().len(), nodes, "{user}");
    }
    assert_eq!(world.error("POST", "/invites", json!({"name": "#9"})).await.0, 404);
}

#[tokio::test]
async fn names_and_addresses_are_stored_as_they_look() {
    let world = World::new();
    let body = json!({"name": "rene\u{301}\u{200b}", "email": "\u{feff}rene@example.com "});
    let user = world.ok("POST", "/user", body).await["user"].clone();
    assert_eq!((&user["name"], &user["email"]), (&json!("rené"), &json!("rene@example.com")));
    assert_eq!(world.ok("POST", "/user/1/rename/re%C2%ADna", Value::Null).await["user"]["name"], "rena");
    let body = json!({"name": "ann@exam\u{200b}ple.com", "email": "Lee, Ann <ann@example.com\u{2060}>"});
    let invite = world.ok("POST", "/invites", body).await;
    assert_eq!((&invite["user"], &invite["email"]), (&json!("ann@example.com"), &json!("ann@example.com")));
}

#[tokio::test]
async fn node_is_found_by_any_name_or_address() {
    let world = world().await;
    let view = world.cluster.view();
    let address = world.ok("GET", "/node/1", Value::Null).await["node"]["ipAddresses"][1].as_str().unwrap().to_owned();
    let full = format!("Laptop.{}.", view.base_domain());
    for text in ["1", "laptop", " LAPTOP\u{200b}", &full, &address, &format!("[{address}]")] {
        assert_eq!(view.find_node(text).map(|node| node.id), Some(NodeId(1)), "{text:?}");
    }
    assert!(["", "2", "lap", "laptop.example.org"].iter().all(|text| view.find_node(text).is_none()));
}

#[tokio::test]
async fn login_id_is_accepted_as_people_and_tools_pass_it() {
    let world = world().await;
    for form in [
        "ID ",
        "\u{200b}ID\r\n",
        "DIGITS",
        "https://vpn.example.com/register/ID",
        "\thttps://vpn.example.com/register/ID/?from=mail#top",
        "https://vpn.example.com/register/DIGITS",
        "headscale auth register --auth-id ID --user USERNAME",
    ] {
        let pasted = |id: AuthId| form.replace("ID", id.as_str()).replace("DIGITS", &id.as_str()[14..]);
        let text = pasted(world.login("phone", &[]).await);
        let query: String = text.bytes().map(|byte| format!("%{byte:02X}")).collect();
        assert_eq!(world.ok("GET", &format!("/auth/status?authId={query}"), Value::Null).await["status"], "pending");
        world.ok("POST", &format!("/node/register?user=dana&key={query}"), Value::Null).await;
        world.ok("POST", "/auth/reject", json!({"authId": pasted(world.login("tv", &[]).await)})).await;
    }
    let two = format!("{} {}", AuthId::generate(), AuthId::generate());
    assert_eq!(world.error("POST", "/auth/reject", json!({"authId": two})).await.0, 400);
}
