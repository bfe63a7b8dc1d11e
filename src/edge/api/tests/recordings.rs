//! Listing and playing stored recordings.

use crate::World;
use serde_json::{Value, json};

const RECORDINGS: &str = "/session-recording/recordings";
const WEB: &str = "20260102T150405Z-web-1a2b3c4d";
const CAST: &str = "{\"version\":2,\"localUser\":\"root\",\"srcNode\":\"laptop.example.com\",\"srcNodeUser\":\"alice\"}\n\
                    [0.1,\"o\",\"hello\"]\n";

async fn use_directory(world: &World, directory: &std::path::Path) {
    world.ok("PATCH", "/settings", json!({"values": {"recordings.directory": directory}})).await;
}

fn viewings(world: &World) -> usize {
    world.cluster.view().audit().filter(|record| record.action == "playback.start" && record.subject == WEB).count()
}

#[tokio::test]
async fn recordings_are_listed_and_each_viewing_is_audited() {
    let (world, directory) = (World::new(), tempfile::tempdir().unwrap());
    let list = async |query: &str| world.ok("GET", &format!("{RECORDINGS}?{query}"), Value::Null).await;
    assert_eq!(list("").await["hasStorage"], false);
    for (day, file) in
        [("2026-01-02", format!("{WEB}.cast")), ("2026-01-03", "20260103T000000Z-db-00000001.active.cast".into())]
    {
        std::fs::create_dir(directory.path().join(day)).unwrap();
        std::fs::write(directory.path().join(day).join(file), format!("{CAST}[0.2,\"o\",\"unfini")).unwrap();
    }
    use_directory(&world, directory.path()).await;

    let web = json!({
        "id": WEB, "node": "web", "source": "laptop", "user": "alice", "localUser": "root", "command": "",
        "startedAt": "2026-01-02T15:04:05Z", "state": "complete", "isDamaged": true,
    });
    assert_eq!(list("until=2026-01-08&offset=1").await, json!({"hasStorage": true, "recordings": [web], "total": 2}));
    assert_eq!(list("until=2026-01-08").await["recordings"][0]["isDamaged"], false, "it is still being written");
    for (query, total) in [("until=2026-01-09", 1), ("until=2026-01-03&node=WE", 1), ("until=2026-01-01", 0)] {
        assert_eq!(list(query).await["total"], total, "{query}");
    }
    assert_eq!(viewings(&world), 0);
    for count in 1..=2 {
        let text = world.call("GET", &format!("{RECORDINGS}/{WEB}"), Value::Null).await.text;
        assert_eq!(text, format!("{CAST}[0.2,\"o\",\"unfini"), "damage to a complete recording should be visible");
        assert_eq!(viewings(&world), count);
    }
    let active = format!("{RECORDINGS}/20260103T000000Z-db-00000001");
    assert_eq!(world.call("GET", &active, Value::Null).await.text, CAST);
}

#[tokio::test]
async fn errors_name_the_fix() {
    let (world, directory) = (World::new(), tempfile::tempdir().unwrap());
    let fails = async |suffix: &str, status, text| {
        let error = world.error("GET", &format!("{RECORDINGS}{suffix}"), Value::Null).await;
        assert!(error.0 == status && error.1.contains(text), "{suffix}: {error:?}");
    };
    fails(&format!("/{WEB}"), 409, "set recordings.s3.url or recordings.directory").await;
    use_directory(&world, directory.path()).await;
    fails(&format!("/{WEB}"), 404, "does not exist").await;
    fails("/..%2Fsecret", 400, "must be an ID").await;
    fails("?until=2026-02-30", 422, "a date such as").await;
    use_directory(&world, &directory.path().join("missing")).await;
    fails("", 409, "check recordings.directory").await;
    assert_eq!(viewings(&world), 0);
}
