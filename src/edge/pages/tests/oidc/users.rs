//! Tests who may log in and how claims map to users.

use super::*;

#[tokio::test]
async fn disallowed_user_is_rejected_with_reason() {
    let list = |text: &str| vec![text.to_owned()];
    let world = World::with(|rules| config::Oidc {
        allowed_domains: list("Example.com"),
        allowed_groups: list("staff"),
        allowed_users: vec!["carol@example.com".into(), "dave@example.org".into()],
        ..rules
    })
    .await;
    for (change, expected) in [
        (json!({ "groups": ["guests"] }), "none of your groups"),
        (json!({ "groups": null }), "none of your groups"),
        (json!({ "groups": null, "_claim_names": { "groups": "src1" } }), "too many of them (entra id"),
        (json!({ "groups": null, "hasgroups": "true" }), "too many of them (entra id"),
        (json!({ "email_verified": false }), "is not verified"),
        (json!({ "email_verified": "false" }), "is not verified"),
        (json!({ "email_verified": null }), "is not verified"),
        (json!({ "email": "" }), "is not verified"),
        (json!({ "email": "evil\"@example.com" }), "is not verified"),
        (json!({ "email": "dave@example.org" }), "your email domain"),
        (json!({ "email": "carol@example.com.evil.example" }), "your email domain"),
        (json!({ "email": "eve@example.com" }), "your account is not"),
    ] {
        let mut profile = world.fake.person("carol");
        profile.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
        let page = world.callback_with(profile, |token| token).await;
        let text = page.text.to_lowercase();
        assert!(page.status == 401 && text.contains(expected), "{change}: {}", page.text);
        assert!(text.contains("ask an administrator"), "{}", page.text);
    }
    assert_eq!(world.cluster.view().users().count(), 0);
    let mut profile = world.fake.person("carol");
    profile["groups"] = json!("staff");
    for (email, verified) in
        [("carol@example.com", json!("true")), ("Carol@Example.COM", json!("True")), ("carol@example.com", json!(1))]
    {
        (profile["email"], profile["email_verified"]) = (json!(email), verified);
        assert_eq!(world.callback_with(profile.clone(), |token| token).await.status, 200, "{profile}");
    }
}

#[tokio::test]
async fn unverified_email_is_dropped_by_default() {
    let profile = |fake: &Fake| {
        let mut profile = fake.person("carol");
        profile["email_verified"] = json!(false);
        profile
    };
    let world = World::new().await;
    world.log_in(&world.start_login("laptop", &[]).await, profile(&world.fake)).await;
    assert_eq!(world.user("carol").unwrap().email, "");
    let trusting = World::with(|rules| config::Oidc { email_verified_required: false, ..rules }).await;
    trusting.log_in(&trusting.start_login("laptop", &[]).await, profile(&trusting.fake)).await;
    assert_eq!(trusting.user("carol").unwrap().email, "carol@example.com");
}

#[tokio::test]
async fn userinfo_overrides_id_token_claims() {
    let world = World::new().await;
    world.fake.says_of_users(json!({ "sub": "carol", "name": "Carol C.", "email": "c@example.org" }));
    world.log_in(&world.start_login("laptop", &[]).await, world.fake.person("carol")).await;
    let carol = world.user("carol").unwrap();
    assert_eq!((&*carol.display_name, &*carol.name), ("Carol C.", "carol"));
    assert_eq!(carol.email, "", "a new address must not inherit verification");
    world.fake.says_of_users(json!({ "sub": "carol", "email": "c@example.org", "email_verified": true }));
    world.log_in(&world.start_login("laptop", &[]).await, world.fake.person("carol")).await;
    assert_eq!(world.user("carol").unwrap().email, "c@example.org");
    world.fake.says_of_users(json!({ "sub": "mallory", "email": "m@example.org", "email_verified": true }));
    world.log_in(&world.start_login("laptop", &[]).await, world.fake.person("carol")).await;
    assert_eq!(world.user("carol").unwrap().email, "carol@example.com", "UserInfo for another subject must be ignored");
}

#[tokio::test]
async fn signed_userinfo_is_verified_and_used() {
    let world = World::new().await;
    let token = world.fake.workload_token(&json!({ "sub": "carol", "name": "Carol C." }));
    let unsigned = format!("{}.", token.rsplit_once('.').unwrap().0);
    for (info, expected) in [(unsigned, "The carol"), (token, "Carol C.")] {
        world.fake.says_of_users(json!(info));
        world.log_in(&world.start_login("laptop", &[]).await, world.fake.person("carol")).await;
        assert_eq!(&*world.user("carol").unwrap().display_name, expected);
    }
}

#[tokio::test]
async fn userinfo_failure_creates_no_partial_user() {
    let world = World::new().await;
    let mut nameless = world.fake.person("carol");
    nameless["email"] = json!(null);
    for (status, profile) in [(500, world.fake.person("carol")), (429, nameless.clone()), (403, nameless.clone())] {
        world.fake.says_nothing_of_users(status);
        let page = world.callback_with(profile, |token| token).await;
        let expected = if status == 403 { (403, "UserInfo request") } else { (503, "try again") };
        assert!(page.status == expected.0 && page.text.contains(expected.1), "{status}: {}", page.text);
        assert_eq!(world.cluster.view().users().count(), 0);
    }
    // The provider always denies userinfo requests, but the ID token has the required claims.
    world.fake.says_nothing_of_users(403);
    assert_eq!(world.callback_with(world.fake.person("carol"), |token| token).await.status, 200);
    world.fake.says_of_users(json!({ "sub": "carol", "email": "CAROL@example.com" }));
    world.log_in(&world.start_login("laptop", &[]).await, world.fake.person("carol")).await;
    assert_eq!(world.user("carol").unwrap().email, "carol@example.com", "the verified address should be kept");
}

#[tokio::test]
async fn oidc_user_can_share_local_username() {
    let world = World::new().await;
    let local = Command::CreateUser {
        name: "carol".into(),
        display_name: String::new(),
        email: String::new(),
        profile_pic_url: String::new(),
    };
    let Done::User(local) = world.cluster.write(local).await.unwrap() else { panic!("a user") };
    world.log_in(&world.start_login("laptop", &[]).await, world.fake.person("carol")).await;
    let carol = world.user("carol").unwrap();
    assert_eq!((&*carol.name, carol.id != local.id), ("carol", true));
}

#[tokio::test]
async fn relogin_reuses_node_only_for_same_user() {
    let world = World::with(|rules| config::Oidc { use_expiry_from_token: true, ..rules }).await;
    let machine = MachineKey(rand::random());
    let first = world.start_machine_login("laptop", machine, &[]).await;
    assert!(world.log_in(&first, world.fake.person("carol")).await.text.contains("Node registered"));
    let node = world.node(&first).unwrap();
    let ends = node.expiry.unwrap().0 / 1000;
    assert!((now() + 200..=now() + 300).contains(&ends), "the node should expire with the token");
    let second = world.start_machine_login("laptop", machine, &[]).await;
    assert!(world.log_in(&second, world.fake.person("carol")).await.text.contains("Node reauthenticated"));
    let again = world.node(&second).unwrap();
    assert_eq!((again.id, again.ipv4), (node.id, node.ipv4));
    let third = world.start_machine_login("laptop", machine, &[]).await;
    assert!(world.log_in(&third, world.fake.person("dave")).await.text.contains("Node registered"));
    let other = world.node(&third).unwrap();
    assert_ne!(other.id, node.id);
    assert_eq!(other.owner, Owner::User(world.user("dave").unwrap().id));
    let tagged = world.start_login("server", &["tag:server"]).await;
    let page = world.log_in(&tagged, world.fake.person("carol")).await;
    assert!(page.status == 403 && page.text.contains("tag:server"), "{}", page.text);
}

#[tokio::test]
async fn login_keeps_tags_and_shows_any_other_result_first() {
    let world = World::new().await;
    let machine = MachineKey([7; 32]);
    let first = world.start_machine_login("router", machine, &[]).await;
    world.log_in(&first, world.fake.person("carol")).await;
    let text = r#"{"tagOwners": {"tag:router": ["carol@example.com"]}}"#.into();
    let policy = Command::PutPolicy { text, author: String::new(), expected_version: None, restores: None };
    world.cluster.write(policy).await.unwrap();
    let (id, tags) =
        (world.node(&first).unwrap().id, std::collections::BTreeSet::from(["tag:router".parse().unwrap()]));
    let policy_version = world.cluster.view().policy_version();
    world.cluster.write(Command::SetTags { id, tags: tags.clone(), policy_version }).await.unwrap();

    for (person, shown, is_same) in [("carol", "keeps its tags", true), ("dave", "joins separately", false)] {
        let login = world.start_machine_login("router", machine, &[]).await;
        let mut browser = Browser::default();
        let redirect = browser.get(world.site(1), &format!("/register/{login}")).await;
        let query = world.fake.login(redirect.location(), world.fake.person(person));
        let page = browser.callback(world.site(1), &query).await;
        assert!(page.text.contains(shown), "{}", page.text);
        browser.submit(world.site(1), &page).await;
        assert_eq!(world.node(&login).unwrap().id == id, is_same);
        assert_eq!(world.cluster.view().node(id).unwrap().owner, Owner::Tags(tags.clone()));
    }
}
