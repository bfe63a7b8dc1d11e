//! Tests the complete login flow and the requests that it must reject.

use super::*;

#[tokio::test]
async fn login_spans_three_replicas() {
    let world = World::with(|rules| config::Oidc { pkce: Some(Pkce::S256), ..rules }).await;
    let id = world.start_login("laptop", &[]).await;
    let mut browser = Browser::default();
    let redirect = browser.get(world.site(1), &format!("/register/{id}")).await;
    assert!(redirect.location().contains("&domain_hint=a+b") && redirect.location().contains("scope=openid+email"));
    assert!(redirect.location().contains("redirect_uri=https%3A%2F%2Fvpn1.example.com%2Foidc%2Fcallback"));
    assert!(!redirect.location().contains(id.as_str()), "the auth ID must not leak to the provider");
    let query = world.fake.login(redirect.location(), world.fake.person("carol"));
    let page = browser.callback(world.site(2), &query).await;
    assert_eq!(page.status, 200, "{}", page.text);
    for expected in ["Is this your machine?", "laptop", "linux", "The carol (carol@example.com)", "Add this machine"] {
        assert!(page.text.contains(expected), "{expected}: {}", page.text);
    }
    assert!(page.headers["content-security-policy"].to_str().unwrap().contains("form-action 'self'"));
    assert_eq!(page.headers["referrer-policy"], "same-origin");
    assert!(world.node(&id).is_none(), "the node must not be registered before confirmation");
    let done = browser.submit(world.site(3), &page).await;
    assert!(done.status == 200 && done.text.contains("<h1>Node registered</h1>"), "{}", done.text);
    let (node, carol) = (world.node(&id).unwrap(), world.user("carol").unwrap());
    assert_eq!((node.owner.clone(), node.register_method), (Owner::User(carol.id), RegisterMethod::Oidc));
    assert_eq!((&*carol.name, &*carol.email, &*carol.provider), ("carol", "carol@example.com", "oidc"));
    assert_eq!(carol.profile_pic_url, "https://example.com/carol.png");
    let again = browser.submit(world.site(1), &page).await;
    assert_eq!(again.status, 400, "the form's cookie is gone: {}", again.text);
    let page = browser.get(world.site(2), &format!("/register/{id}")).await;
    assert!(page.text.contains("has joined the network"), "{}", page.text);
    let view = world.cluster.view();
    let record = view.audit().find(|record| record.action == "login.approve").unwrap();
    assert_eq!(record.by, format!("oidc {}/carol", world.fake.issuer));
}

#[tokio::test]
async fn confirmation_shows_pending_approval() {
    use quorumscale_state::{Command, Replica, testing::replica};
    let world = World::new().await;
    world.cluster.write(Command::ReplicaUp(Replica { device_approval: true, ..replica(2, 1) })).await.unwrap();
    let id = world.start_login("laptop", &[]).await;
    let mut browser = Browser::default();
    let redirect = browser.get(world.site(1), &format!("/register/{id}")).await;
    let query = world.fake.login(redirect.location(), world.fake.person("carol"));
    let page = browser.callback(world.site(2), &query).await;
    let done = browser.submit(world.site(3), &page).await;
    assert!(done.status == 200 && done.text.contains("<h1>Waiting for approval</h1>"), "{}", done.text);
    assert!(!done.text.contains("has joined"), "{}", done.text);
}

#[tokio::test]
async fn invalid_id_token_is_rejected() {
    let world = World::new().await;
    let profile = |change: Value| {
        let mut profile = world.fake.person("carol");
        profile.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
        profile
    };
    for change in [
        json!({ "nonce": "another" }),
        json!({ "nonce": "" }),
        json!({ "nonce": null }),
        json!({ "aud": "another" }),
        json!({ "aud": [] }),
        json!({ "aud": ["another", CLIENT], "azp": "another" }),
        json!({ "iss": "https://id.example.com" }),
        json!({ "exp": now() - 1 }),
        json!({ "exp": "tomorrow" }),
        json!({ "exp": null }),
        json!({ "nbf": now() + 3600 }),
        json!({ "nbf": "tomorrow" }),
        json!({ "sub": "" }),
        json!({ "sub": " / /" }),
        json!({ "sub": "x".repeat(300) }),
        json!({ "sub": null }),
    ] {
        let page = world.callback_with(profile(change.clone()), |token| token).await;
        assert_eq!(page.status, 403, "{change}: {}", page.text);
        assert!(page.text.contains("could not be verified"), "{}", page.text);
    }
    let none = |token: String| {
        let payload = token.split('.').nth(1).unwrap();
        format!("{}.{payload}.", BASE64.encode(br#"{"alg":"none"}"#))
    };
    let broken = |token: String| format!("{}AAAA", &token[..token.len() - 4]);
    let alters: [&dyn Fn(String) -> String; 4] = [&none, &broken, &|_| "garbage".into(), &|_| String::new()];
    for alter in alters {
        assert_eq!(world.callback_with(world.fake.person("carol"), alter).await.status, 403);
    }
    assert_eq!(world.cluster.view().users().count(), 0);
    let several = profile(json!({ "aud": ["another", CLIENT], "azp": CLIENT }));
    assert_eq!(world.callback_with(several, |token| token).await.status, 200);
    assert_eq!(world.callback_with(profile(json!({ "azp": "" })), |token| token).await.status, 200);
}

#[tokio::test]
async fn unknown_signing_key_triggers_refetch() {
    let world = World::new().await;
    let login = async || world.callback_with(world.fake.person("carol"), |token| token).await.status;
    assert_eq!(login().await, 200);
    world.fake.rotate("second");
    assert_eq!(login().await, 200, "the provider has a new key");
    for (before, after) in [("", ""), ("first", "first")] {
        let world = World::new().await;
        let login = async || world.callback_with(world.fake.person("carol"), |token| token).await.status;
        world.fake.rotate(before);
        assert_eq!(login().await, 200);
        world.fake.rotate(after);
        assert_eq!(login().await, 200, "the new key reuses the ID {after:?}");
        world.fake.rotate(after);
        assert_eq!(login().await, 403, "key fetches are rate-limited");
    }
    let unknown_key = |token: String| {
        let (_, rest) = token.split_once('.').unwrap();
        format!("{}.{rest}", BASE64.encode(br#"{"alg":"ES256","kid":"third"}"#))
    };
    let page = world.callback_with(world.fake.person("carol"), unknown_key).await;
    assert_eq!(page.status, 403, "unknown key ID");
}

#[tokio::test]
async fn callback_is_single_use_and_browser_bound() {
    let world = World::new().await;
    world.fake.forgets_codes();
    let id = world.start_login("laptop", &[]).await;
    let mut browser = Browser::default();
    let redirect = browser.get(world.site(1), &format!("/register/{id}")).await;
    let query = world.fake.login(redirect.location(), world.fake.person("carol"));
    let other_browser = Browser::default().callback(world.site(1), &query).await;
    assert!(other_browser.status == 400 && other_browser.text.contains("No cookie"), "{}", other_browser.text);
    let mut other = browser.clone();
    other.cookies[0].1 = "x".repeat(43);
    assert_eq!(other.callback(world.site(1), &query).await.status, 403);
    assert_eq!(world.fake.redeemed(), 0, "the code must not be redeemed for another browser");
    assert_eq!(browser.callback(world.site(1), &query).await.status, 200);
    let mut forged = browser.clone();
    forged.cookies.last_mut().unwrap().1.push('x');
    let again = forged.callback(world.site(1), &query).await;
    assert!(again.status == 400 && again.text.contains("already been used"), "{}", again.text);
    let reloaded = browser.callback(world.site(2), &query).await;
    assert!(browser.submit(world.site(3), &reloaded).await.text.contains("Node registered"));
    assert_eq!(world.fake.redeemed(), 1);

    for (query, status) in [
        ("", 400),
        ("code=x", 400),
        ("code=&state=x", 400),
        ("code=x&state=forged", 400),
        (&format!("code={}&state=x", "x".repeat(5000)), 400),
        (&format!("code=x&state={}", "x".repeat(5000)), 400),
    ] {
        assert_eq!(browser.callback(world.site(1), query).await.status, status, "{query}");
    }
    assert_eq!(browser.callback(world.site(1), "").await.status, 400);
}

#[tokio::test]
async fn provider_error_is_shown_escaped() {
    let world = World::new().await;
    let id = world.start_login("laptop", &[]).await;
    let mut browser = Browser::default();
    let redirect = browser.get(world.site(1), &format!("/register/{id}")).await;
    let query = world.fake.login(redirect.location(), world.fake.person("carol"));
    let (_, state) = query.split_once("state=").unwrap();
    let page = browser.callback(world.site(2), &format!("error=%3Cb%3Edenied&state={state}")).await;
    assert!(page.status == 403 && page.text.contains("&lt;b&gt;denied"), "{}", page.text);
    assert_eq!(browser.callback(world.site(2), &format!("{query}&iss=https://evil.example")).await.status, 403);
    assert_eq!(browser.callback(world.site(2), &query).await.status, 200, "the login should still be valid");
}

#[tokio::test]
async fn parallel_logins_in_one_browser() {
    let world = World::new().await;
    let mut browser = Browser::default();
    let ids = [world.start_login("one", &[]).await, world.start_login("two", &[]).await];
    let mut queries = Vec::new();
    for id in [&ids[0], &ids[1], &ids[0]] {
        let redirect = browser.get(world.site(1), &format!("/register/{id}")).await;
        queries.push(world.fake.login(redirect.location(), world.fake.person("carol")));
    }
    let mut pages = Vec::new();
    for query in queries.iter().rev() {
        pages.push(browser.callback(world.site(2), query).await);
    }
    for (page, expected) in pages.iter().zip(["Node registered", "Node registered"]) {
        let done = browser.submit(world.site(3), page).await;
        assert!(done.text.contains(expected), "{}", done.text);
    }
    assert!(ids.iter().all(|id| world.node(id).is_some()));
    let done = browser.submit(world.site(3), &pages[2]).await;
    assert!(done.text.contains("Node registered"), "a second tab should also show success: {}", done.text);
}

#[tokio::test]
async fn form_is_bound_to_browser_and_login() {
    let world = World::new().await;
    let (id, other) = (world.start_login("laptop", &[]).await, world.start_login("other", &[]).await);
    let mut browser = Browser::default();
    let redirect = browser.get(world.site(1), &format!("/register/{id}")).await;
    let query = world.fake.login(redirect.location(), world.fake.person("carol"));
    let page = browser.callback(world.site(1), &query).await;
    let (action, body) = page.form();
    assert_eq!(action, format!("/register/confirm/{id}"));
    assert_eq!(Browser::default().send(world.site(1), "POST", &action, &body).await.status, 400, "No cookie");
    let mut attacker = browser.clone();
    attacker.cookies.iter_mut().for_each(|cookie| cookie.1 = "x".repeat(43));
    assert_eq!(attacker.send(world.site(1), "POST", &action, &body).await.status, 403);
    let elsewhere = format!("/register/confirm/{other}");
    assert_eq!(browser.send(world.site(1), "POST", &elsewhere, &body).await.status, 400);
    let state = redirect.location().split_once("state=").unwrap().1.split_once('&').unwrap().0.to_owned();
    assert_eq!(browser.send(world.site(1), "POST", &action, &format!("{FIELD}={state}")).await.status, 400);
    for body in ["", "headscale_register_confirm=", "headscale_register_confirm=x", "token=x"] {
        assert_eq!(browser.send(world.site(1), "POST", &action, body).await.status, 400, "{body}");
    }
    assert_eq!(browser.send(world.site(1), "POST", &action, &"x".repeat(100_000)).await.status, 413);
    assert_eq!(browser.send(world.site(1), "GET", &action, "").await.status, 405);
    assert_eq!(browser.send(world.site(1), "POST", "/register/confirm/bogus", &body).await.status, 400);
    for (origin, status) in [("https://evil.example", 403), ("null", 403), ("https://vpn2.example.com", 200)] {
        let cookies: Vec<String> = browser.cookies.iter().map(|(n, v, _)| format!("{n}={v}")).collect();
        let request = Request::builder()
            .method("POST")
            .uri(&action)
            .header("host", "vpn2.example.com")
            .header("origin", origin)
            .header("cookie", cookies.join("; "));
        let request = request.body(Body::from(body.clone())).unwrap();
        assert_eq!(world.site(2).clone().oneshot(request).await.unwrap().status(), status, "{origin}");
    }
    assert!(world.node(&id).is_some() && world.node(&other).is_none());
}

#[tokio::test]
async fn callbacks_are_rate_limited_per_address() {
    let limits = Limits { pending_logins_per_address: 3, ..Limits::default() };
    let world = World::with_provider(Fake::start(0).await, |rules| rules, limits).await;
    world.wait_for_discovery().await;
    let id = world.start_login("laptop", &[]).await;
    let mut last = 0;
    for _ in 0..4 {
        let mut browser = Browser::default();
        let redirect = browser.get(world.site(1), &format!("/register/{id}")).await;
        let query = world.fake.login(redirect.location(), world.fake.person("carol"));
        last = browser.callback(world.site(1), &query).await.status;
    }
    assert_eq!((last, world.fake.redeemed()), (429, 3));
}

#[tokio::test]
async fn only_source_owner_approves_ssh_check() {
    let world = World::new().await;
    let laptop = world.start_login("laptop", &[]).await;
    world.log_in(&laptop, world.fake.person("carol")).await;
    let node = world.node(&laptop).unwrap().id;
    let check = |id: &AuthId| SshCheck {
        id: id.clone(),
        source: node,
        destination: node,
        local_user: "root".into(),
        period: Duration::from_secs(60),
        policy_version: 0,
        created: Time::now(),
        deadline: Time::now() + LOGIN_LIFETIME,
        verdict: SshVerdict::Waiting,
    };
    let id = AuthId::generate();
    world.cluster.write(Command::StartSshCheck(check(&id))).await.unwrap();
    let visit = async |profile: &str| {
        let mut browser = Browser::default();
        let redirect = browser.get(world.site(1), &format!("/auth/{id}")).await;
        let query = world.fake.login(redirect.location(), world.fake.person(profile));
        let page = browser.callback(world.site(2), &query).await;
        (browser, page)
    };
    let (_, other) = visit("dave").await;
    assert!(other.status == 403 && other.text.contains("cannot approve this SSH session"), "{}", other.text);
    assert_eq!(world.cluster.view().ssh_check(&id).unwrap().verdict, SshVerdict::Waiting);
    let (mut browser, form) = visit("carol").await;
    assert!(form.text.contains("Is this your SSH session?") && form.text.contains("laptop"), "{}", form.text);
    assert_eq!(Browser::default().submit(world.site(3), &form).await.status, 400);
    // Following the link is not enough to approve the session.
    assert_eq!(world.cluster.view().ssh_check(&id).unwrap().verdict, SshVerdict::Waiting);
    let owner = browser.submit(world.site(3), &form).await;
    assert!(owner.status == 200 && owner.text.contains("SSH session authorized"), "{}", owner.text);
    let again = browser.submit(world.site(1), &form).await;
    assert!(again.status == 200 && again.text.contains("continue automatically"), "{}", again.text);
    let view = world.cluster.view();
    assert_eq!(view.ssh_check(&id).unwrap().verdict, SshVerdict::Approved);
    let page = Browser::default().get(world.site(3), &format!("/auth/{id}")).await;
    assert!(page.text.contains("continue automatically"), "{}", page.text);

    let tags = std::collections::BTreeSet::from(["tag:server".parse().unwrap()]);
    let version = world.cluster.view().policy_version();
    world.cluster.write(Command::SetTags { id: node, tags, policy_version: version }).await.unwrap();
    let id = AuthId::generate();
    world.cluster.write(Command::StartSshCheck(check(&id))).await.unwrap();
    let mut browser = Browser::default();
    let redirect = browser.get(world.site(1), &format!("/auth/{id}")).await;
    let query = world.fake.login(redirect.location(), world.fake.person("carol"));
    assert_eq!(
        browser.callback(world.site(2), &query).await.status,
        403,
        "a tagged node has no owner who could approve"
    );
}

#[tokio::test]
async fn login_decided_mid_flow_shows_outcome() {
    let world = World::new().await;
    let id = world.start_login("laptop", &[]).await;
    let mut browser = Browser::default();
    let redirect = browser.get(world.site(1), &format!("/register/{id}")).await;
    let query = world.fake.login(redirect.location(), world.fake.person("carol"));
    let page = browser.callback(world.site(1), &query).await;
    world.cluster.write(Command::DecideLogin { auth_id: id.clone(), approve: false }).await.unwrap();
    let done = browser.submit(world.site(1), &page).await;
    assert!(done.status == 409 && done.text.contains("already decided"), "{}", done.text);
    let other = world.start_login("desk", &[]).await;
    let redirect = browser.get(world.site(1), &format!("/register/{other}")).await;
    let query = world.fake.login(redirect.location(), world.fake.person("carol"));
    let page = browser.callback(world.site(1), &query).await;
    let carol = world.user("carol").unwrap().id;
    world.cluster.write(Command::DeleteUser { id: carol }).await.unwrap();
    assert_eq!(browser.submit(world.site(1), &page).await.status, 410, "the user was deleted meanwhile");
    let redirect = browser.get(world.site(1), &format!("/register/{other}")).await;
    let query = world.fake.login(redirect.location(), world.fake.person("dave"));
    let id = world.cluster.view().login(&other).unwrap().id.clone();
    let approve = Command::CreateUser {
        name: "eve".into(),
        display_name: String::new(),
        email: String::new(),
        profile_pic_url: String::new(),
    };
    let Done::User(eve) = world.cluster.write(approve).await.unwrap() else { panic!("a user") };
    let approve = Command::ApproveLogin {
        auth_id: id,
        user: eve.id,
        owner: Owner::User(eve.id),
        method: RegisterMethod::Cli,
        policy_version: 0,
        seed: 0,
        v4_pools: Vec::new(),
        provider_expiry: None,
    };
    world.cluster.write(approve).await.unwrap();
    let page = browser.callback(world.site(1), &query).await;
    assert!(page.text.contains("has joined the network"), "the login was already approved: {}", page.text);
}
