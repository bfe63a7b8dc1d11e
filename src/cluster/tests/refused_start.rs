//! A start that is refused leaves nothing behind that changes the next attempt.

use crate::store::Store;
use crate::tests::{TestReplicas, create};
use quorumscale_state::ReplicaId;
use std::fs;

#[tokio::test(flavor = "multi_thread")]
async fn only_an_unused_store_can_get_a_new_id() {
    let mut replicas = TestReplicas::new(2, 1);
    let (store, machine, _) = Store::open(&replicas.data_dir(1), ReplicaId(2)).unwrap();
    drop(machine);
    store.close();
    replicas.start_all(&[1]).await;
    create(replicas.at(1), "alice").await;
    replicas.stop(1).await;

    let other = crate::Options { data_dir: replicas.data_dir(1), ..replicas.options(2) };
    let error = replicas.try_start(other).await.err().expect("startup should fail").to_string();
    assert!(error.contains("belongs to replica 1, but cluster.id is 2"), "{error}");
    replicas.start_all(&[1]).await;
    assert!(replicas.at(1).linearizable().await.unwrap().user_by_name("alice").is_some());
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_generated_secret_is_removed_if_it_cannot_open_the_data() {
    let mut replicas = TestReplicas::new(3, 1);
    replicas.start_all(&[1]).await;
    create(replicas.at(1), "alice").await;
    replicas.stop(1).await;
    let (path, original) = (replicas.secret_path(), fs::read(replicas.secret_path()).unwrap());
    // A refused start releases its port in the background, so each attempt has its own.
    let on_port = |of: u64| crate::Options { listen_addr: replicas.options(of).listen_addr, ..replicas.options(1) };

    fs::remove_file(&path).unwrap();
    let missing = replicas.try_start(on_port(2)).await.err().expect("startup should fail");
    assert!(matches!(missing, crate::StartError::Keys(_)) && !path.exists(), "{missing}");
    fs::write(&path, "07".repeat(32)).unwrap();
    let wrong = replicas.try_start(on_port(3)).await.err().expect("startup should fail");
    assert!(matches!(wrong, crate::StartError::Keys(_)) && path.exists(), "{wrong}");

    fs::write(&path, original).unwrap();
    replicas.start_all(&[1]).await;
    assert!(replicas.at(1).linearizable().await.unwrap().user_by_name("alice").is_some());
    replicas.stop_all().await;
}
