//! Keys from files work without a person, and stay revoked.

use crate::support::{Cluster, Settings, eventually};
use std::time::Duration;

/// Returns true if replica 1 accepts the API key in a file.
fn accepts(cluster: &Cluster, file: &str) -> bool {
    let arguments = ["--server", &cluster.url(1), "--api-key", &format!("file:{file}"), "users", "list"];
    cluster.run_without_config(&[], &arguments).status.success()
}

#[tokio::test(flavor = "multi_thread")]
async fn initial_api_key_is_added_once() {
    let generate = || quorumscale_api::apikeys::NewKey::generate(quorumscale_api::apikeys::KEY_START);
    let (file, key) = (tempfile::NamedTempFile::new().unwrap(), generate());
    std::fs::write(&file, &key).unwrap();
    let path = file.path().display().to_string();
    let environment = vec![("QUORUMSCALE_INITIAL_API_KEY".into(), format!("file:{path}"))];
    let mut cluster = Cluster::start_with(3, Settings { environment, ..Settings::default() }).await;
    let count = |cluster: &Cluster| cluster.json(1, &["apikeys", "list"]).as_array().map_or(0, Vec::len);
    eventually("the key is added", Duration::from_secs(30), || count(&cluster) == 1).await;
    assert!(accepts(&cluster, &path));
    let secret = key.rsplit('-').next().unwrap();
    assert!((1..=3).all(|id| !cluster.log(id).contains(secret)));

    cluster.cli(1, "apikeys delete --id 1 --force");
    cluster.refuses(1, &format!("apikeys create --secret-file {path}"), "was added before");
    cluster.upgrade(1).await;
    assert!(!accepts(&cluster, &path));

    // Another key in an old image has no effect either.
    std::fs::write(&file, generate()).unwrap();
    cluster.upgrade(2).await;
    let is_ignored = || cluster.log(2).contains("initial_api_key has no effect");
    eventually("the key is ignored", Duration::from_secs(30), is_ignored).await;
    assert_eq!(count(&cluster), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn apply_does_not_bring_back_a_revoked_key() {
    let cluster = Cluster::start(1).await;
    let generate = |kind: &str| cluster.file(kind, &cluster.ok(1, &["generate", kind]));
    let (api_key, _) = (generate("api-key"), generate("auth-key"));
    let file = cluster.file(
        "tailnet.yaml",
        "users: [{name: alice}]\n\
         auth_keys: [{name: a, user: alice, expires: '2099-01-01T00:00:00Z', secret_file: auth-key}]\n\
         api_keys: [{name: b, role: admin, expires: '2099-01-01T00:00:00Z', secret_file: api-key}]\n",
    );
    let apply = || cluster.ok(1, &["apply", "--force", "-f", &file]);
    apply();
    assert!(accepts(&cluster, &api_key) && apply().contains("No changes"));

    cluster.cli(1, "apikeys delete --id 1 --force");
    cluster.cli(1, "preauthkeys delete --id 1 --force");
    assert!(apply().contains("No changes") && !accepts(&cluster, &api_key));

    generate("api-key");
    apply();
    assert!(accepts(&cluster, &api_key));
}
