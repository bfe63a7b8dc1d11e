//! Sends every endpoint requests at its size limits and past them.

use super::request_limiter::{ENDPOINTS, max_values};
use super::testing::machine_router;
use crate::testing::{Server, cluster};
use quorumscale_tailcfg::PrivateKey;
use std::time::Duration;

#[tokio::test]
async fn oversized_requests_get_short_refusals() {
    let cluster = cluster();
    let server =
        Server::start(cluster.clone(), machine_router(&cluster, "https://hs.example.com", Duration::from_secs(5)))
            .await;
    let (client, index) = (server.connect(&PrivateKey::generate()).await, cluster.view().index());
    for (path, _) in ENDPOINTS.iter().flat_map(|(_, paths)| *paths) {
        let path = path.replace(['{', '}'], "");
        let list = |values: usize| format!("{{\"Endpoints\":[{}0]}}", "0,".repeat(values - 2));
        let (status, text) = client.send("POST", &path, list(max_values(&path) + 1)).await;
        assert!(status == 413 && text.contains("values"), "{path}: {status} {text}");
        let text = |field: &str| format!("{{\"{field}\":\"{}\"}}", "x".repeat(1_000_000));
        for body in [list(max_values(&path)), text("NodeKey"), text("Version")] {
            let (status, text) = client.send("POST", &path, body).await;
            assert!(status != 500 && text.len() < 4096, "{path}: {status} {text:.200}");
        }
    }
    assert_eq!(cluster.view().index(), index);
}
