//! The tailnet's settings.

use super::*;

const SETTINGS: &str = "/tailnet/-/settings";

#[tokio::test]
async fn settings_read_back_as_written() {
    let client = Client::new().await;
    let initial = client.ok("GET", SETTINGS, Value::Null).await;
    let mut changed = initial.clone();
    changed["aclsExternallyManagedOn"] = true.into();
    changed["aclsExternalLink"] = "https://git.example.com/tailnet".into();
    changed["devicesApprovalOn"] = true.into();
    changed["devicesAutoUpdatesOn"] = true.into();
    changed["devicesKeyDurationDays"] = 90.into();
    (changed["regionalRoutingOn"], changed["routeSelection"]) = (true.into(), "regional-routing".into());
    for settings in [changed, initial] {
        assert_eq!(client.ok("PATCH", SETTINGS, settings.clone()).await, settings);
        client.ok("PATCH", SETTINGS, json!({"aclsExternallyManagedOn": null, "aclsExternalLink": null})).await;
        assert_eq!(client.ok("GET", SETTINGS, Value::Null).await, settings);
    }
    client.world.ok("PATCH", "/settings", json!({"values": {"node.expiry": "12h"}})).await;
    assert_eq!(client.ok("GET", SETTINGS, Value::Null).await["devicesKeyDurationDays"], 1, "0 would mean never");
}

#[tokio::test]
async fn rejected_field_changes_nothing() {
    let client = Client::new().await;
    for (name, value, status, text) in [
        ("usersRoleAllowedToJoinExternalTailnets", json!("admin"), 409, "must be \"none\""),
        ("networkFlowLoggingOn", json!(true), 409, "flow logs"),
        ("routeSelection", json!("magicroute"), 409, "active-passive-failover"),
        ("postureIdentityCollectionOn", json!(true), 409, "serial numbers"),
        ("httpsEnabled", json!(true), 409, "dns https enable"),
        ("aclsExternalLink", json!("git.example.com"), 400, "https://"),
        ("devicesKeyDurationDays", json!(1_000_000), 400, "node.expiry"),
        ("devicesKeyDurationDays", json!(-1), 422, "-1"),
        ("funnelOn", json!(true), 422, "funnelOn"),
    ] {
        let error = client.error("PATCH", SETTINGS, &json!({"devicesApprovalOn": true, name: value}).to_string()).await;
        assert!(error.0 == status && error.1.contains(text), "{name}: {error:?}");
    }
    assert_eq!(client.world.cluster.view().settings_version(), 0);
}

#[tokio::test]
async fn policy_file_is_always_managed_externally() {
    let world = World::with(PolicyMode::File);
    let client = Client { api: world.api.clone(), world, authorization: String::new() };
    assert_eq!(client.ok("GET", SETTINGS, Value::Null).await["aclsExternallyManagedOn"], true);
    client.ok("PATCH", SETTINGS, json!({"aclsExternallyManagedOn": true})).await;
    assert_eq!(client.error("PATCH", SETTINGS, r#"{"aclsExternallyManagedOn": false}"#).await.0, 409);
}
