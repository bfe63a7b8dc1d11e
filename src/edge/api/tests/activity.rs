//! The history of the cluster's activity.

use super::*;

#[tokio::test]
async fn activity_is_recorded_without_writes() {
    let world = World::new();
    world.options.history.activity.sample(&world.cluster).await;
    world.ok("POST", "/user", json!({"name": "activity"})).await;
    let index = world.cluster.view().index();
    world.options.history.activity.sample(&world.cluster).await;
    assert_eq!(world.cluster.view().index(), index);

    world.cluster.set_quorum(false);
    for (query, seconds) in [("", 3600), ("?range=24h", 24 * 3600), ("?range=7d", 7 * 24 * 3600)] {
        let activity = world.ok("GET", &format!("/cluster/activity{query}"), Value::Null).await;
        let points = activity["points"].as_array().unwrap();
        assert_eq!(points.len() as u64 * activity["step_seconds"].as_u64().unwrap(), seconds);
        assert_eq!(points.iter().filter(|point| point["write_latency_ms"].is_number()).count(), 1);
    }
    let (status, text) = world.error("GET", "/cluster/activity?range=2h", Value::Null).await;
    assert!(status == 422 && text.contains("1h, 24h, 7d"), "{status}: {text}");
}
