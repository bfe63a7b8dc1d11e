//! Tests PKCE, client authentication, discovery and provider outages.

use super::*;

#[tokio::test]
async fn supports_pkce_and_client_auth_methods() {
    for pkce in [None, Some(Pkce::S256), Some(Pkce::Plain)] {
        let world = World::with(|rules| config::Oidc { pkce, ..rules }).await;
        let done = world.log_in(&world.start_login("laptop", &[]).await, world.fake.person("carol")).await;
        assert_eq!(done.status, 200, "{pkce:?}: {}", done.text);
    }
    for (is_advertised, refusal) in [
        (true, "invalid_client"),
        (false, "invalid_client"),
        (false, "invalid_request"),
        (false, "unauthorized_client"),
    ] {
        let fake = Fake::start(0).await;
        fake.takes_secrets_in_forms_alone(is_advertised, refusal);
        let world = World::with_provider(fake, |rules| rules, Limits::default()).await;
        world.wait_for_discovery().await;
        let done = world.log_in(&world.start_login("laptop", &[]).await, world.fake.person("carol")).await;
        assert_eq!(done.status, 200, "{is_advertised} {refusal}: {}", done.text);
    }
}

#[tokio::test]
async fn uses_pkce_where_offered_unless_it_is_turned_off() {
    for detects_pkce in [true, false] {
        let fake = Fake::start(0).await;
        fake.require_pkce();
        let world = World::with_provider(fake, |rules| config::Oidc { detects_pkce, ..rules }, Limits::default()).await;
        world.wait_for_discovery().await;
        let id = world.start_login("laptop", &[]).await;
        let mut browser = Browser::default();
        let redirect = browser.get(world.site(1), &format!("/register/{id}")).await;
        assert_eq!(redirect.location().contains("code_challenge_method=S256"), detects_pkce);
        let query = world.fake.login(redirect.location(), world.fake.person("carol"));
        let page = browser.callback(world.site(1), &query).await;
        assert_eq!(page.status == 200, detects_pkce, "{}", page.text);
    }
}

#[tokio::test]
async fn outage_falls_back_to_manual_approval() {
    let fake = Fake::start(0).await;
    let port = fake.port();
    fake.breaks(true);
    let world = World::with_provider(fake, |rules| rules, Limits::default()).await;
    let id = world.start_login("laptop", &[]).await;
    let page = Browser::default().get(world.site(1), &format!("/register/{id}")).await;
    assert!(page.status == 200 && page.text.contains("auth register --auth-id"), "{}", page.text);
    assert!(page.text.contains("cannot be reached at the moment"), "{}", page.text);
    world.fake.breaks(false);
    world.wait_for_discovery().await;
    let mut browser = Browser::default();
    let redirect = browser.get(world.site(1), &format!("/register/{id}")).await;
    let query = world.fake.login(redirect.location(), world.fake.person("carol"));
    world.fake.breaks(true);
    let page = browser.callback(world.site(1), &query).await;
    assert!(page.status == 503 && page.text.contains("provider is unavailable"), "{}", page.text);
    assert!(world.node(&id).is_none() && port > 0);
}

#[tokio::test]
async fn discovery_waits_as_asked_and_reports_the_reason() {
    let fake = Fake::start(0).await;
    fake.throttle(true);
    let provider = Provider::new(&fake.issuer);
    _ = tokio::time::timeout(Duration::from_secs(2), provider.follow()).await;
    let failure = provider.discovery_failure().unwrap();
    assert!(failure.contains("429 Too Many Requests with Retry-After (Quota exceeded)"), "{failure}");
    assert!(Provider::new(&fake.issuer).find_within(Duration::from_secs(30)).await.is_err());
    assert_eq!(fake.throttle(false), 1);
}

#[tokio::test]
async fn startup_errors_name_the_cause() {
    let mut rules = rules("http://127.0.0.1:1");
    rules.client_secret = ClientSecret::File("/nonexistent/secret".into());
    let error = DiscoveredProvider::look(&rules).await.err().unwrap().to_string();
    assert!(error.contains("oidc.client_secret_path: /nonexistent/secret"), "{error}");
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("secret"), " hunter2\n").unwrap();
    rules.client_secret = ClientSecret::File(dir.path().join("secret"));
    assert_eq!(DiscoveredProvider::look(&rules).await.unwrap().secret(), "hunter2");
    let provider = Provider::new(&rules.issuer);
    let error = provider.find_within(Duration::from_millis(3500)).await.unwrap_err().to_string();
    assert!(error.contains("127.0.0.1:1: connecting"), "{error}");
    let fake = Fake::start(0).await;
    let other = Provider::new(&format!("{}/", fake.issuer));
    let error = other.find_within(Duration::from_millis(3500)).await.unwrap_err().to_string();
    assert!(error.contains("set oidc.issuer to exactly that"), "{error}");
}

#[tokio::test]
async fn settings_check_names_the_wrong_setting() {
    let fake = Fake::start(0).await;
    let check = |rules| provider_problem(rules, "https://vpn.example.com".into(), TailnetId::DEFAULT, None);
    let valid = rules(&fake.issuer);
    assert_eq!(check(valid.clone()).await, None);
    for (wrong, expected) in [
        (config::Oidc { issuer: format!("{}/", fake.issuer), ..valid.clone() }, "set oidc.issuer to exactly"),
        (config::Oidc { client_id: "other".into(), ..valid.clone() }, "invalid_client: check the client ID"),
        (
            config::Oidc { client_secret: ClientSecret::Text("other".parse().unwrap()), ..valid.clone() },
            "invalid_client",
        ),
    ] {
        let problem = check(wrong).await.unwrap();
        assert!(problem.contains(expected), "{problem}");
    }
    fake.takes_secrets_in_forms_alone(false, "invalid_client");
    assert_eq!(check(valid).await, None);
}
