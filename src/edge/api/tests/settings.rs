//! The operations on tailnet-wide settings.

use super::*;

fn entry<'a>(list: &'a Value, key: &str) -> &'a Value {
    list["settings"].as_array().unwrap().iter().find(|entry| entry["key"] == key).unwrap()
}

async fn change_as(world: &World, role: &str, values: Value) -> TestResponse {
    let key = world.ok("POST", "/apikey", json!({"role": role})).await;
    let request =
        request("PATCH", "/settings").header("authorization", format!("Bearer {}", key["apiKey"].as_str().unwrap()));
    send(&world.network(), request.body(json!({"values": values}).to_string().into()).unwrap()).await
}

#[tokio::test]
async fn entries_describe_their_form_field() {
    let world = World::new();
    let list = world.ok("PATCH", "/settings", json!({"values": {"prefixes.allocation": "Random"}})).await;
    let allocation = entry(&list, "prefixes.allocation");
    assert_eq!((&allocation["type"], &allocation["choices"]), (&json!("choice"), &json!(["sequential", "random"])));
    assert_eq!((&allocation["value"], &allocation["source"]), (&json!("random"), &json!("cluster")));
    let taildrop = entry(&list, "taildrop.enabled");
    assert_eq!(
        (&taildrop["section"], &taildrop["value"], &taildrop["source"]),
        (&json!("Nodes"), &json!(true), &json!("default"))
    );
    assert_eq!(
        ["label", "sectionLabel", "help", "manual"].map(|field| taildrop[field].as_str().unwrap()),
        ["Taildrop", "Machines", "Lets machines send files to each other.", "reference/configuration#nodes"]
    );
    assert_eq!(entry(&list, "funnel.addresses")["example"], "1=203.0.113.10\n2=203.0.113.20");
    assert_eq!(world.error("PATCH", "/settings", json!({"values": {"taildrop": 1}})).await.0, 409);
    assert_eq!(world.error("PATCH", "/settings", json!({"values": []})).await.0, 422);
}

#[tokio::test]
async fn network_admins_change_only_network_settings() {
    let world = World::new();
    let allowed = change_as(&world, "network-admin", json!({"dns.search_domains": "a.test"})).await.json();
    assert_eq!(
        (&entry(&allowed, "dns.magic_dns")["editable"], &entry(&allowed, "oidc.issuer")["editable"]),
        (&json!(true), &json!(false))
    );
    for key in ["oidc.roles.admin", "cluster.backup.s3.url", "derp.urls", "server_url", "devices.approval"] {
        let refused = change_as(&world, "network-admin", json!({"dns.search_domains": "b.test", key: null})).await;
        assert_eq!(refused.status, 403, "{key}");
    }
    assert_eq!(change_as(&world, "auditor", json!({"dns.search_domains": "b.test"})).await.status, 403);
    assert_eq!(world.cluster.view().settings_version(), 1);
}

#[tokio::test]
async fn changes_are_audited_without_secrets() {
    let world = World::new();
    for values in
        [json!({"devices.approval": true}), json!({"devices.approval": true}), json!({"oidc.client_secret": "hunter2"})]
    {
        let list = world.ok("PATCH", "/settings", json!({"values": values})).await;
        assert!(!list.to_string().contains("hunter2"));
    }
    let log = world.ok("GET", "/audit", Value::Null).await.to_string();
    assert_eq!(log.matches("settings.set").count(), 2, "a no-op change should not be audited: {log}");
    assert!(log.contains("now true") && !log.contains("hunter2"), "{log}");
}
