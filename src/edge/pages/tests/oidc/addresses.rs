//! Tests which user an address in the policy matches.

use super::*;
use quorumscale_policy::Policy;

const BOSS: &str = "boss@example.com";
const POLICY: &str = r#"{"tagOwners": {"tag:vault": ["boss@example.com"]}}"#;

/// Returns the subjects of the users that [`BOSS`] matches, after checking that the policy can be saved.
fn bosses(world: &World) -> Vec<String> {
    let view = world.cluster.view();
    Policy::check(POLICY, &view).expect("the policy can be saved");
    let (policy, tag) = (Policy::parse(POLICY).unwrap(), "tag:vault".parse().unwrap());
    let owners = view.users().filter(|user| policy.may_own(&view, user.id, &tag));
    owners.map(|user| user.provider_id.rsplit('/').next().unwrap().to_owned()).collect()
}

fn profile(issuer: &str, subject: &str, name: &str, email: Option<&str>) -> ProviderUser {
    ProviderUser {
        provider_id: format!("{issuer}/{subject}"),
        name: Some(name.into()),
        display_name: String::new(),
        email: email.map(Into::into),
        profile_pic_url: String::new(),
        shares_name: false,
    }
}

/// Returns a world in which an earlier release stored the user `old` with the name [`BOSS`] and no address.
async fn upgraded(usernames: Usernames) -> World {
    let world = World::with(|rules| config::Oidc { usernames, ..rules }).await;
    world.cluster.write(Command::PutProviderUser(profile(&world.fake.issuer, "old", BOSS, None))).await.unwrap();
    world
}

fn named_boss() -> Value {
    json!({ "preferred_username": BOSS, "email": null })
}

#[tokio::test]
async fn chosen_name_is_not_an_address() {
    let world = World::new().await;
    for changes in [json!({ "preferred_username": BOSS }), named_boss()] {
        assert_eq!(world.sign_in("eve", changes).await.status, 302);
        assert!(bosses(&world).is_empty());
    }
    world.sign_in("boss", json!({ "preferred_username": BOSS })).await;
    world.sign_in("eve", named_boss()).await;
    assert_eq!(bosses(&world), ["boss"]);
    assert_eq!(world.user("boss").unwrap().name, BOSS);
}

#[tokio::test]
async fn trusted_name_is_an_address() {
    let world = World::with(|rules| config::Oidc { usernames: Usernames::Trusted, ..rules }).await;
    world.sign_in("upn", named_boss()).await;
    world.sign_in("eve", json!({ "email": BOSS })).await;
    assert_eq!(bosses(&world), ["upn"]);
}

#[tokio::test]
async fn only_a_trusted_name_counts_for_allowed_domains() {
    for (usernames, status) in [(Usernames::Trusted, 302), (Usernames::KeepStored, 401)] {
        let world =
            World::with(|rules| config::Oidc { usernames, allowed_domains: vec!["example.com".into()], ..rules }).await;
        assert_eq!(world.sign_in("upn", named_boss()).await.status, status);
        let guest = json!({ "preferred_username": "eve@example.org", "email": BOSS, "email_verified": null });
        assert_eq!(world.sign_in("eve", guest).await.status, 401);
    }
}

#[tokio::test]
async fn stored_name_survives_upgrade() {
    let world = upgraded(Usernames::KeepStored).await;
    assert_eq!(bosses(&world), ["old"]);
    for changes in [named_boss(), json!({ "preferred_username": BOSS }), json!({ "preferred_username": null })] {
        world.sign_in("old", changes).await;
        assert_eq!(bosses(&world), ["old"]);
    }
    world.sign_in("old", json!({ "preferred_username": "other@example.com" })).await;
    assert!(bosses(&world).is_empty());
    assert_eq!(world.user("old").unwrap().name, "old@example.com");
}

#[tokio::test]
async fn owner_displaces_stored_name() {
    let world = upgraded(Usernames::KeepStored).await;
    world.sign_in("boss", json!({})).await;
    world.sign_in("old", named_boss()).await;
    assert_eq!(bosses(&world), ["boss"]);
    assert_eq!(world.user("old").unwrap().name, "user-1");
}

#[tokio::test]
async fn untrusted_stored_name_is_replaced() {
    let world = upgraded(Usernames::Untrusted).await;
    world.oidc.replace_unverified_names(&world.oidc.providers()[0]).await.unwrap();
    assert!(bosses(&world).is_empty());
}

#[tokio::test]
async fn former_address_is_released() {
    let world = World::new().await;
    for username in [json!(BOSS), Value::Null] {
        world.sign_in("eve", json!({ "preferred_username": username, "email": BOSS })).await;
        assert_eq!(bosses(&world), ["eve"]);
        world.sign_in("eve", json!({ "preferred_username": username })).await;
        assert!(bosses(&world).is_empty(), "{username}");
    }
}

#[tokio::test]
async fn first_holder_keeps_address() {
    let world = World::new().await;
    world.sign_in("eve", json!({})).await;
    world.sign_in("boss", json!({})).await;
    world.sign_in("eve", json!({ "email": "Boss@example.com" })).await;
    assert_eq!(bosses(&world), ["boss"]);
}

/// Stores a user of `provider` with [`BOSS`] as both the username and the verified email address.
async fn log_in_as_boss(world: &World, all: [&config::Oidc; 2], provider: &config::Oidc, subject: &str) {
    let command = Command::PutProviderUser(profile(&provider.issuer, subject, BOSS, Some(BOSS)));
    let providers = quorumscale_operations::providers::describe(all, &[BOSS]);
    let cluster = world.cluster.acting_as(quorumscale_state::Caller { providers, ..Default::default() });
    cluster.submit(Default::default(), command).await.unwrap();
}

#[tokio::test]
async fn second_provider_cannot_take_address() {
    let partner = config::Oidc { name: "partner".into(), ..rules("https://partner.example.org") };
    let open = rules("https://id.example.com");
    let restricted = config::Oidc { allowed_domains: vec!["example.com".into()], ..open.clone() };
    for (company, before_owner) in [(&restricted, vec![]), (&open, vec!["eve"])] {
        let (world, all) = (World::new().await, [company, &partner]);
        log_in_as_boss(&world, all, &partner, "eve").await;
        assert_eq!(bosses(&world), before_owner);
        log_in_as_boss(&world, all, company, "boss").await;
        assert_eq!(bosses(&world), ["boss"]);
        log_in_as_boss(&world, all, &partner, "eve").await;
        assert_eq!(bosses(&world), ["boss"]);
    }
}
