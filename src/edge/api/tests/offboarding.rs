//! Credentials stop working when their owner, identity provider or tag is removed.

use super::callers::{Secret, sign_in, text};
use super::*;
use quorumscale_cluster::WriteError;
use quorumscale_state::{ApiKeyId, Command, Credential, Origin, ProviderReport, ProviderUser, Refused, Role};

async fn works(world: &World, secret: &Secret) -> bool {
    secret.call(&world.network(), "GET", "/node", Value::Null).await.status == 200
}

async fn auth_key(world: &World, body: Value) -> String {
    text(&world.ok("POST", "/preauthkey", body).await, "/preAuthKey/key")
}

#[tokio::test]
async fn api_key_ends_with_its_owner() {
    for (owner, method, path) in [
        ("carol", "POST", "/user/1/disable"),
        ("carol", "DELETE", "/user/1"),
        ("C@example.com", "POST", "/user/1/disable"),
    ] {
        let world = World::new();
        let older = world.api_key(json!({"owner": owner})).await;
        world.ok("POST", "/user", json!({"name": "carol", "email": "c@example.com"})).await;
        let (key, unrelated) =
            (world.api_key(json!({"owner": "carol"})).await, world.api_key(json!({"owner": "ci"})).await);
        let derived = text(&key.ok(&world.network(), "POST", "/apikey", json!({})).await, "/apiKey");
        let session = sign_in(&world.network(), &derived).await.unwrap();
        key.ok(&world.network(), "POST", "/user/1/rename/caroline", Value::Null).await;
        world.user("carol").await;

        world.ok(method, path, Value::Null).await;
        for secret in [older, key, Secret::Bearer(derived), session] {
            assert!(!works(&world, &secret).await, "{owner}, {method} {path}: {secret:?}");
        }
        assert!(works(&world, &unrelated).await);
    }
}

#[tokio::test]
async fn leavers_secrets_stop_until_they_are_adopted() {
    let world = World::new();
    world.user("carol").await;
    let (network, key) = (world.network(), world.api_key(json!({"owner": "carol"})).await);
    let ci = Secret::Bearer(text(&key.ok(&network, "POST", "/apikey", json!({"owner": "ci"})).await, "/apiKey"));
    let tagged = json!({"aclTags": ["tag:db"], "reusable": true});
    let tagged = text(&key.ok(&network, "POST", "/preauthkey", tagged).await, "/preAuthKey/key");
    let preview = world.ok("POST", "/impact", json!({"targets": ["access:1"]})).await.to_string();
    assert!(preview.contains("Suspends auth-key:1") && preview.contains("Suspends api-key:2"), "{preview}");

    world.ok("POST", "/user/1/disable", Value::Null).await;
    assert!(world.log_in(1, &tagged).await.unwrap_err().to_string().contains("users adopt auth-key:1"));
    let orphans = world.ok("GET", "/orphans", Value::Null).await;
    let ids: Vec<_> = orphans["orphans"].as_array().unwrap().iter().map(|it| text(it, "/id")).collect();
    assert_eq!(ids, ["auth-key:1", "api-key:2"]);

    let adopt = async |id: &str| text(&world.ok("POST", "/orphans/adopt", json!({"id": id})).await, "/secret");
    world.log_in(2, &adopt("auth-key:1").await).await.unwrap();
    assert!(works(&world, &Secret::Bearer(adopt("api-key:2").await)).await);
    assert!(world.log_in(3, &tagged).await.is_err() && !works(&world, &ci).await);
    assert_eq!(world.ok("GET", "/orphans", Value::Null).await["orphans"], json!([]));
}

#[tokio::test]
async fn key_under_notice_gives_no_lasting_access() {
    let world = World::new();
    world.user("carol").await;
    world.ok("PUT", "/roles/1", json!({"role": "admin"})).await;
    let (network, key) = (world.network(), world.api_key(json!({})).await);
    world.ok("POST", "/user/1/disable", Value::Null).await;
    for (method, path, body) in [
        ("POST", "/invites", json!({"name": "eve", "role": "admin"})),
        ("POST", "/invites", json!({"name": "dana"})),
        ("PUT", "/policy", json!({"policy": "{}"})),
        ("GET", "/cluster/snapshot", Value::Null),
        ("GET", "/cluster/snapshot?stale=true", Value::Null),
    ] {
        let response = key.call(&network, method, path, body).await;
        assert!(response.status == 409 && response.text.contains("users orphans"), "{path}: {}", response.text);
    }
    let created = key.ok(&network, "POST", "/preauthkey", json!({"aclTags": ["tag:db"]})).await;
    world.log_in(1, &text(&created, "/preAuthKey/key")).await.unwrap();

    let listed = world.ok("GET", "/orphans", Value::Null).await;
    let orphan =
        listed["orphans"].as_array().unwrap().iter().find(|it| text(it, "/id").starts_with("api-key:")).unwrap();
    assert!(orphan["nodes"]["1"].is_string(), "{listed}");
    let unchecked = world.call("POST", "/orphans/adopt", json!({"id": orphan["id"]})).await;
    assert!(unchecked.status == 409 && unchecked.text.contains("nodeIds"), "{}", unchecked.text);
    world.ok("POST", "/orphans/adopt", json!({"id": orphan["id"], "nodeIds": ["1"]})).await;
    assert!(world.cluster.view().nodes().all(|node| node.expiry.is_none()));
}

#[tokio::test]
async fn preview_of_an_admins_departure_names_the_credentials_without_a_creator() {
    let world = World::new();
    world.user("carol").await;
    world.api_key(json!({})).await;
    world.ok("POST", "/invites", json!({"name": "dana", "role": "admin"})).await;
    for role in ["member", "admin"] {
        world.ok("PUT", "/roles/1", json!({ "role": role })).await;
        for target in ["access:1", "user:1"] {
            let preview = world.ok("POST", "/impact", json!({"targets": [target]})).await.to_string();
            let named = ["unless adopted: api-key:1", "(dana)"].map(|text| preview.contains(text));
            assert_eq!(named, [role == "admin"; 2], "{preview}");
        }
    }
    world.ok("POST", "/impact", json!({"targets": ["offboard:1"]})).await;
}

#[tokio::test]
async fn invitation_link_is_shown_only_to_its_creator() {
    let world = World::new();
    let created = world.ok("POST", "/invites", json!({"name": "carol"})).await;
    assert!(text(&created, "/url").contains("hskey-invite-"));
    let listed = world.ok("GET", "/invites", Value::Null).await;
    assert!(listed["invites"][0]["id"] == created["id"] && !listed.to_string().contains("hskey-invite-"), "{listed}");
}

#[tokio::test]
async fn write_is_rejected_if_its_credential_was_revoked_in_the_meantime() {
    let world = World::new();
    world.api_key(json!({})).await;
    let id = world.user("alice").await;
    let by_key = world.cluster.acting_as(Credential::ApiKey(ApiKeyId(1), Role::Admin));
    let rename = |name: &str| {
        let command = Command::RenameUser { id, name: name.into() };
        by_key.submit(Origin::new("key", "192.0.2.1").into(), command)
    };
    rename("early").await.unwrap();
    world.ok("POST", "/apikey/expire", json!({"id": "1"})).await;
    assert!(matches!(rename("late").await, Err(WriteError::Refused(Refused::CredentialRevoked))));
    assert_eq!(world.cluster.view().user(id).unwrap().name, "early");
    let command = Command::RenameUser { id, name: "spawned".into() };
    let spawned = tokio::spawn(async move { by_key.submit(Origin::new("key", "192.0.2.1").into(), command).await });
    assert!(matches!(
        spawned.await.unwrap(),
        Err(quorumscale_cluster::WriteError::Refused(quorumscale_state::Refused::CredentialRevoked))
    ));
}

#[tokio::test]
async fn removing_a_provider_ends_its_sessions_and_keys() {
    const PROVIDER: &str = "https://id.example.com/";
    let world = World::new();
    let report = async |id, providers: &[&str], removed: &[&str]| {
        let [providers, removed_everywhere] =
            [providers, removed].map(|all| all.iter().map(ToString::to_string).collect());
        let report = ProviderReport { replica: ReplicaId(id), providers, removed_everywhere };
        world.cluster.submit(Default::default(), Command::ReportProviders(report)).await.unwrap();
    };
    for id in [1, 2] {
        world.cluster.write(Command::ReplicaUp(replica(id, 7))).await.unwrap();
        report(id, &[PROVIDER], &[]).await;
    }
    let (name, email, display_name, profile_pic_url, shares_name) = Default::default();
    let user = ProviderUser {
        provider_id: format!("{PROVIDER}dana"),
        name,
        email,
        display_name,
        profile_pic_url,
        shares_name,
    };
    world.cluster.write(Command::PutProviderUser(user)).await.unwrap();
    let (session, key) =
        (world.session_of(UserId(1)).await.unwrap(), auth_key(&world, json!({"user": "1", "reusable": true})).await);

    report(1, &[], &[]).await;
    assert!(works(&world, &session).await && world.log_in(1, &key).await.is_ok(), "another replica still uses it");
    report(1, &[], &[PROVIDER]).await;
    assert!(!works(&world, &session).await);
    assert!(world.log_in(2, &key).await.unwrap_err().to_string().contains("disabled"));
    let view = world.cluster.view();
    assert!(view.authorize_applied(view.node(NodeId(1)).unwrap()).is_err());

    world.cluster.write(Command::SetUserDisabled { user: UserId(1), disabled: false }).await.unwrap();
    assert!(world.log_in(2, &key).await.unwrap_err().to_string().contains("identity provider"));
    world.log_in(3, &auth_key(&world, json!({"user": "1"})).await).await.unwrap();

    report(1, &[PROVIDER], &[]).await;
    assert!(world.log_in(2, &key).await.is_ok() && !works(&world, &session).await);
}

#[tokio::test]
async fn removing_a_tag_suspends_its_keys() {
    let world = World::new();
    let undefined = auth_key(&world, json!({"aclTags": ["tag:never"]})).await;
    let with_tag =
        json!({"policy": "\u{feff}// tagOwners\n{\"TagOwners\": {\"tag:a\": [], \"tag:ci\" /**/ : [\"tag:a\"],},}"});
    world.ok("PUT", "/policy", with_tag.clone()).await;
    let key = auth_key(&world, json!({"aclTags": ["tag:a", "tag:ci"]})).await;
    world.set_policy(json!({"tagOwners": {"tag:a": []}})).await;
    world.set_policy(json!({"tagOwners": {"tag:a": [], "tag:b": []}})).await;
    assert!(world.log_in(1, &key).await.unwrap_err().to_string().contains("tag:ci, which was removed"));
    world.log_in(2, &undefined).await.unwrap();
    world.ok("PUT", "/policy", with_tag).await;
    world.log_in(1, &key).await.unwrap();
}

#[tokio::test]
async fn admin_cannot_remove_the_provider_that_they_depend_on() {
    const ISSUER: &str = "http://127.0.0.1:1";
    let world = World::new();
    let values = json!({"oidc.issuer": ISSUER, "oidc.client_id": "id", "oidc.client_secret": "secret"});
    world.ok("PATCH", "/settings", json!({"values": values})).await;
    let (email, display_name, profile_pic_url, shares_name) = Default::default();
    let (provider_id, name) = (format!("{ISSUER}/dana"), Some("dana".into()));
    let user = ProviderUser { provider_id, name, email, display_name, profile_pic_url, shares_name };
    world.cluster.write(Command::PutProviderUser(user)).await.unwrap();
    let key = world.api_key(json!({"owner": "dana"})).await;
    let removal = json!({"values": {"oidc.issuer": null, "oidc.client_id": null, "oidc.client_secret": null}});
    let response = key.call(&world.network(), "PATCH", "/settings", removal.clone()).await;
    assert!(response.status == 409 && response.text.contains("your own access"), "{}", response.text);
    world.ok("PATCH", "/settings", removal).await;
}

#[tokio::test]
async fn last_admin_cannot_remove_their_group_from_the_roles() {
    const ISSUER: &str = "http://127.0.0.1:1";
    let world = World::new();
    let values = json!({"oidc.issuer": ISSUER, "oidc.client_id": "id", "oidc.client_secret": "secret", "oidc.roles.admin": ["ops"]});
    world.ok("PATCH", "/settings", json!({"values": values})).await;
    let sign_in_as_admin = async |name: &str, group: &str| {
        let (email, display_name, profile_pic_url, shares_name) = Default::default();
        let provider_id = format!("{ISSUER}/{name}");
        let user =
            ProviderUser { provider_id, name: Some(name.into()), email, display_name, profile_pic_url, shares_name };
        world.cluster.write(Command::PutProviderUser(user)).await.unwrap();
        let user = world.cluster.view().user_by_name(name).unwrap().id;
        let groups = [format!("group:{group}@oidc")].into();
        let access = quorumscale_state::UserAccess { groups, role: Role::Admin, disabled: false };
        world.cluster.write(Command::SetUserAccess { user, access, token: None, used_token: None }).await.unwrap();
    };
    sign_in_as_admin("dana", "ops").await;
    let (key, api) = (world.api_key(json!({"owner": "dana"})).await, world.network());
    let admins = |groups: &[&str]| json!({"values": {"oidc.roles.admin": groups}});
    let response = key.call(&api, "PATCH", "/settings", admins(&["it"])).await;
    assert!(response.status == 409 && response.text.contains("last admin"), "{}", response.text);
    key.ok(&api, "PATCH", "/settings", admins(&["it", "ops"])).await;
    sign_in_as_admin("erin", "it").await;
    let erin = world.api_key(json!({"owner": "erin"})).await;
    key.ok(&api, "PATCH", "/settings", admins(&["it"])).await;
    // Dana's demotion may still be pending, so she doesn't count as the remaining admin.
    let response = erin.call(&api, "PATCH", "/settings", admins(&["ops"])).await;
    assert!(response.status == 409 && response.text.contains("last admin"), "{}", response.text);
    // Nor can she disable the remaining admin in the meantime.
    let disable = format!("/user/{}/disable", world.cluster.view().user_by_name("erin").unwrap().id.0);
    let response = key.call(&api, "POST", &disable, Value::Null).await;
    assert!(response.status == 409 && response.text.contains("dana would be the last admin"), "{}", response.text);
    // Her demotion could also follow a change that lists her again, so that change must keep the other admin.
    let response = key.call(&api, "PATCH", "/settings", admins(&["ops"])).await;
    assert!(response.status == 409 && response.text.contains("dana would be the last admin"), "{}", response.text);
    key.ok(&api, "PATCH", "/settings", admins(&["it", "ops"])).await;
}

#[tokio::test]
async fn previews_and_results_of_offboarding_match_its_effects() {
    let world = World::new();
    world.user("carol").await;
    let (network, key) = (world.network(), world.api_key(json!({"owner": "carol"})).await);
    let values = json!({"smtp.host": "127.0.0.1", "smtp.from": "vpn@example.com"});
    key.ok(&network, "PATCH", "/settings", json!({"values": values})).await;
    world.log_in(1, &auth_key(&world, json!({"user": "1", "reusable": true})).await).await.unwrap();

    let invite = text(&key.ok(&network, "POST", "/invites", json!({"name": "dana"})).await, "/id");
    let assets = world.ok("GET", "/user/1/assets", Value::Null).await;
    assert_eq!(assets["alwaysRevoked"], json!([format!("invitation:{invite}")]));
    for (targets, warns) in [(&["node:1"][..], true), (&["node:1", "auth-key:1"], false)] {
        let preview = world.ok("POST", "/impact", json!({"targets": targets})).await.to_string();
        assert_eq!(preview.contains("A stolen node"), warns, "{preview}");
    }
    let results = world.ok("POST", "/user/1/offboard", json!({})).await.to_string();
    assert!(results.contains("Suspended mail-server:smtp"), "{results}");
    let (_, error) = world.error("POST", "/emails/test", json!({"to": "erin@example.com"})).await;
    assert!(error.contains("users adopt mail-server:smtp"), "{error}");
}

#[tokio::test]
async fn preview_of_disabling_names_the_applications_that_stop() {
    let (world, alice, bob) = World::with_web_server().await;
    world.publish_app("wiki", &[]).await;
    for (user, stops) in [(alice, true), (bob, false)] {
        let impact = world.ok("POST", "/impact", json!({"targets": [format!("access:{user}")]})).await.to_string();
        assert_eq!(impact.contains("These applications lose their last target: wiki."), stops, "{impact}");
    }
}
