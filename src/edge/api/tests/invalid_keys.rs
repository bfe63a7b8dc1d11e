//! The limit on invalid credentials.

use super::*;
use axum::http::header;
use axum::response::Response;
use quorumscale_api::apikeys::KEY_START;
use quorumscale_api::limited;
use quorumscale_limits::Limits;
use quorumscale_web::ClientIp;

async fn list_users(api: &Router, from: &str, key: &str) -> Response {
    let request = Request::get("/api/v1/user").header(header::AUTHORIZATION, format!("Bearer {key}"));
    let mut request = request.body(Body::empty()).unwrap();
    request.extensions_mut().insert(ClientIp(from.parse().unwrap()));
    api.clone().oneshot(request).await.unwrap()
}

#[tokio::test]
async fn invalid_keys_are_limited_by_address() {
    let world = World::new();
    let limits = Limits { failed_keys_per_minute: 5, ..Limits::default() };
    let api = limited(world.network(), world.cluster.clone(), limits);
    let valid = world.ok("POST", "/apikey", json!({})).await["apiKey"].as_str().unwrap().to_owned();
    let wrong_secret = format!("{}-{}", valid.rsplit_once('-').unwrap().0, "0".repeat(64));
    let unknown = format!("{KEY_START}0123456789ab-{}", "0".repeat(64));
    for key in [&unknown, &wrong_secret, "nonsense", &unknown, &wrong_secret] {
        assert_eq!(list_users(&api, "2001:db8::1", key).await.status(), StatusCode::UNAUTHORIZED);
    }
    for (from, key) in [("2001:db8::1", &unknown), ("2001:db8::2", &wrong_secret)] {
        let response = list_users(&api, from, key).await;
        assert_eq!(response.status(), StatusCode::TOO_MANY_REQUESTS);
        let seconds: u64 = response.headers()["retry-after"].to_str().unwrap().parse().unwrap();
        assert!((1..=60).contains(&seconds), "{seconds}");
    }
    assert_eq!(list_users(&api, "2001:db8:0:1::1", &unknown).await.status(), StatusCode::UNAUTHORIZED);
    assert_eq!(list_users(&api, "2001:db8::1", &valid).await.status(), StatusCode::OK);
}
