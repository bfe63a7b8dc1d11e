//! The requests of third-party programs that Tailscale's specification doesn't describe.

use super::*;

#[tokio::test]
async fn harmless_extras_are_accepted() {
    let client = Client::new().await;
    client.ok("POST", "/tailnet/-/acl", json!({"tagOwners": {"tag:a": [], "tag:b": []}})).await;
    let tsbridge = |tag: &str| json!({"capabilities": {"devices": {"create": {"tags": ["tag:a"]}}}, "tags": [tag]});
    client.ok("POST", "/tailnet/-/keys", tsbridge("tag:a")).await;
    assert_eq!(client.error("POST", "/tailnet/-/keys", &tsbridge("tag:b").to_string()).await.0, 400);

    let tscli = json!({"endpointUrl": "https://hooks.example.com", "providerType": "generic", "subscriptions": ["nodeCreated"]});
    client.ok("POST", "/tailnet/-/webhooks", tscli).await;
    assert_eq!(client.ok("GET", "/tailnet/-/user-invites?state=pending", Value::Null).await, json!([]));
    assert_eq!(client.ok("GET", "/tailnet/-/posture/integrations", Value::Null).await, json!({"integrations": []}));
}

#[tokio::test]
async fn terraform_destroy_does_not_open_the_tailnet() {
    let world = World::new();
    let alice = world.user("alice").await;
    for name in ["laptop", "db"] {
        world.join(name, Owner::User(alice)).await;
    }
    world.set_policy(json!({"grants": [{"src": ["*"], "dst": ["*"], "ip": ["80"]}]})).await;
    assert!(world.call("PUT", "/policy", json!({"policy": null})).await.status.is_client_error());
    world.ok("PUT", "/policy", json!({})).await;
    let result = world.ok("POST", "/policy/explain/access", json!({"source": "laptop", "destination": "db:22"})).await;
    assert_eq!(result["access"]["verdict"], "denied");
}
