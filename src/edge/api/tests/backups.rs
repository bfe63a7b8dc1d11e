//! Downloading backups.

use super::*;
use axum::body::to_bytes;

#[tokio::test]
async fn encrypted_backup_needs_long_passphrase() {
    let world = World::new();
    let (status, text) = world.error("POST", "/cluster/snapshot", json!({"passphrase": "short"})).await;
    assert_eq!(status, 400);
    assert!(text.contains("must be at least 8 characters long"), "{text}");
    let body = json!({"passphrase": "long enough"}).to_string();
    let req = request("POST", "/cluster/snapshot").body(Body::from(body)).unwrap();
    let response = world.api.clone().oneshot(req).await.unwrap();
    let file = to_bytes(response.into_body(), usize::MAX).await.unwrap();
    assert!(file.starts_with(b"QSbackup"));
}

#[tokio::test]
async fn backing_up_now_needs_a_schedule() {
    let (status, text) = World::new().error("POST", "/cluster/backups", Value::Null).await;
    assert!(status == 409 && text.contains("cluster.backup.enabled"), "{status} {text}");
}
