//! The checks that all operations share.

use super::*;

#[tokio::test]
async fn tailnet_has_a_name_and_an_id() {
    let client = Client::new().await;
    client.world.user("alice").await;
    let id = client.ok("GET", "/users/1", Value::Null).await["tailnetId"].clone();
    for tailnet in ["-", "example.com", "Example.COM", id.as_str().unwrap()] {
        client.ok("GET", &format!("/tailnet/{tailnet}/devices"), Value::Null).await;
    }
    for operation in
        quorumscale_api::declarations::v2_operations().iter().filter(|operation| operation.path.contains("{tailnet}"))
    {
        let path = operation.path.replace("{tailnet}", "example.org").replace("{id}", "1").replace(['{', '}'], "");
        let (status, text) = client.error(operation.method.as_str(), &path, "{}").await;
        assert!(status == 404 && text.starts_with("tailnet not found: \"example.org\""), "{path}: {status} {text}");
    }
}

#[tokio::test]
async fn no_operation_ignores_a_parameter() {
    let client = Client::new().await;
    for operation in quorumscale_api::declarations::v2_operations() {
        let path = operation.path.replace("{tailnet}", "-").replace("{id}", "1").replace(['{', '}'], "");
        let (status, text) = client.error(operation.method.as_str(), &format!("{path}?page=1"), "{}").await;
        assert!(status == 400 && text.contains("unknown query parameter \"page\""), "{path}: {status} {text}");
    }
    let (status, text) = client.error("GET", "/tailnet/-/users?role=admin&role=member", "").await;
    assert!(status == 400 && text.contains("\"role\" is repeated"), "{status} {text}");
    client.ok("GET", "/tailnet/-/users?stale=true", Value::Null).await;
}

#[tokio::test]
async fn unsupported_operations_return_501() {
    let client = Client::new().await;
    for (method, path) in [("GET", "/tailnet/-/contacts"), ("DELETE", "/posture/integrations/1")] {
        let (status, text) = client.error(method, path, "").await;
        assert!(status == 501 && text.starts_with(&format!("{method} /api/v2{path} is not")), "{status} {text}");
    }
    assert_eq!(client.error("PUT", "/device/1", "").await.0, 405);
}
