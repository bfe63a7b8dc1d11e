//! Tests for `debug bundle`.

use super::*;
use serde_json::{Value, json};

#[test]
fn bundle_names_missing_replicas_and_keeps_existing_files() {
    let replicas =
        json!([{"id": 1, "error": null, "report": {"nodes": 3}}, {"id": 2, "error": "down", "report": null}]);
    let bundle = json!({"createdAt": "2027-01-02T03:04:05Z", "collectedBy": 1, "replicas": replicas});
    let fake = Fake::responding(200, bundle.to_string());
    let file = fake.path().join("bundle.json");
    let save = |flags: &str| call(&format!("debug bundle {flags}")).arg(file.to_str().unwrap()).at(&fake);

    let output = save("");
    assert!(output.code == 0 && output.out.contains("1 of 2 replicas"), "{output:?}");
    assert_eq!(output.err, "Warning: replica 2 is missing: down\n");
    let saved = std::fs::read_to_string(&file).unwrap();
    assert_eq!(serde_json::from_str::<Value>(&saved).unwrap(), bundle);
    assert_eq!(call("debug bundle -").at(&fake).out, saved);

    let output = save("");
    assert!(output.code == 1 && output.err.contains("use --force"), "{output:?}");
    assert_eq!(save("--force").code, 0);
}
