//! Error responses carry the ID of their request.

use super::*;
use quorumscale_util::request_id::TraceId;

#[tokio::test]
async fn errors_include_the_request_id() {
    let world = World::new();
    let (socket, network) = (&world.api, &world.network());
    for (api, method, path, status) in [
        (socket, "POST", "/api/v1/user", 400),
        (socket, "GET", "/api/v1/node/7", 404),
        (socket, "GET", "/api/v1/unknown", 404),
        (socket, "PATCH", "/api/v1/user", 405),
        (socket, "GET", "/api/v1/audit?limit=0", 422),
        (socket, "GET", "/api/v2/device/7", 404),
        (network, "GET", "/api/v1/user", 401),
        (network, "GET", "/api/v2/device/7", 401),
        (network, "POST", "/api/v1/console/signin", 400),
        (network, "POST", "/api/v2/oauth/token", 401),
    ] {
        let call = || send(api, Request::builder().method(method).uri(path).body(Body::empty()).unwrap());
        let id = TraceId::random();
        let response = id.scope(call()).await;
        assert_eq!(response.status, status, "{method} {path}");
        let mut body = response.json();
        assert_eq!(body.as_object_mut().unwrap().remove("requestId"), Some(id.to_string().into()), "{method} {path}");
        assert_eq!(call().await.json(), body, "{method} {path} has no requestId without an ID");
    }
}

#[test]
fn request_id_is_documented_as_optional() {
    let document = quorumscale_api::VERSION.document();
    let problem = &document["components"]["schemas"]["Problem"];
    assert_eq!(problem["properties"]["requestId"]["type"], "string");
    assert_eq!(problem["required"], json!(["title", "status", "detail", "code", "message"]));
}
