//! An OAuth token cannot gain or remove access beyond its scopes and tags.

use super::callers::{Secret, text, token};
use super::*;

const KEYS: &str = "/api/v2/tailnet/-/keys";

/// Creates an OAuth client, and returns its path and a token.
async fn client(world: &World, scope: &str, tags: &[&str]) -> (String, Secret) {
    let body = json!({"keyType": "client", "scopes": [scope], "tags": tags});
    let client = world.api_key(json!({})).await.ok(&world.network(), "POST", KEYS, body).await;
    (format!("{KEYS}/{}", text(&client, "/id")), token(&world.network(), &text(&client, "/key")).await.unwrap())
}

#[tokio::test]
async fn token_cannot_take_an_address_that_the_policy_names() {
    let world = World::new();
    let policy = json!({
        "tagOwners": {"tag:ci": []}, "hosts": {"db": "100.64.1.1"}, "ipsets": {"ipset:prod": ["100.64.2.0/24"]},
        "grants": [{"src": ["100.64.3.1", "100.64.0.0/16"], "dst": ["100.64.4.0/24"], "ip": ["*"]}],
    });
    world.set_policy(policy).await;
    world.join("runner", Owner::Tags(["tag:ci".parse().unwrap()].into())).await;
    let (limited, unlimited) =
        (client(&world, "devices:core", &["tag:ci"]).await.1, client(&world, "all", &[]).await.1);
    for (token, subnet, expected) in
        (1..=4).map(|n| (&limited, n, 403)).chain([(&limited, 5, 200), (&unlimited, 1, 200)])
    {
        let body = json!({"ipv4": format!("100.64.{subnet}.1")});
        assert_eq!(
            token.call(&world.network(), "POST", "/api/v2/device/1/ip", body).await.status,
            expected,
            "{subnet}"
        );
    }
}

#[tokio::test]
async fn token_cannot_change_a_client_with_more_access() {
    let world = World::new();
    world.set_policy(json!({"tagOwners": {"tag:prod": []}})).await;
    let (_, token) = client(&world, "oauth_keys", &[]).await;
    for (scope, tags, expected) in [("all", &[][..], 403), ("oauth_keys", &["tag:prod"], 403), ("oauth_keys", &[], 200)]
    {
        let (path, _) = client(&world, scope, tags).await;
        for (method, body) in
            [("PUT", json!({"keyType": "client", "scopes": ["oauth_keys:read"]})), ("DELETE", Value::Null)]
        {
            assert_eq!(
                token.call(&world.network(), method, &path, body).await.status,
                expected,
                "{method} {scope} {tags:?}"
            );
        }
    }
}
