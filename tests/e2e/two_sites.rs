//! One replica in each of two sites, and a witness elsewhere.

use crate::support::{Cluster, Machine, eventually, server_key};
use serde_json::json;
use std::net::TcpStream;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);
const WITNESS: u64 = 3;

async fn start() -> Cluster {
    let mut cluster = Cluster::start(3).await;
    cluster.stop(WITNESS).await;
    cluster.reconfigure(WITNESS, "cluster:\n", "cluster:\n  witness: true\n");
    cluster.start_replica(WITNESS);
    cluster.healthy().await;
    let is_known = |id| cluster.status(id).is_some_and(|status| status["witnesses"] == json!([WITNESS]));
    eventually("both sites report the witness", TIMEOUT, || is_known(1) && is_known(2)).await;
    cluster
}

async fn until_leading(cluster: &Cluster, id: u64) {
    let leads = || cluster.status(id).is_some_and(|status| status["leader"] == id);
    eventually(&format!("replica {id} leads"), TIMEOUT, leads).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn either_site_can_fail() {
    let mut cluster = start().await;
    for (lost, survivor) in [(1, 2), (2, 1)] {
        cluster.kill(lost);
        until_leading(&cluster, survivor).await;

        let user = cluster.create_user(survivor, &format!("user{lost}"));
        let auth_key = cluster.ok(survivor, &["preauthkeys", "create", "--user", &user]);
        let server_key = server_key(&cluster.url(survivor)).await;
        let registered = Machine::new("laptop").register(cluster.address(survivor), &server_key, &auth_key).await;
        assert!(registered.expect("a response").accepted());
        let node = cluster.nodes(survivor)[0]["id"].as_str().expect("an ID").to_owned();
        cluster.cli(survivor, &format!("nodes delete -i {node} --force"));

        cluster.start_replica(lost);
        cluster.healthy().await;
        assert!(cluster.nodes(lost).is_empty(), "the returning site should apply the revocation");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn witness_serves_no_clients_and_returns_the_leadership() {
    let cluster = start().await;
    for port in [8080, 8443] {
        assert!(TcpStream::connect((cluster.address(WITNESS), port)).is_err(), "port {port} should be closed");
    }

    cluster.cli(1, &format!("settings set cluster.preferred_leader {WITNESS}"));
    let has_returned_it = || {
        cluster.run(1, &["cluster", "transfer-leader", &WITNESS.to_string()]);
        cluster.log(WITNESS).contains("this replica is a witness; transferring leadership")
    };
    eventually("the witness transfers leadership", TIMEOUT, has_returned_it).await;
    let site_leads = || cluster.status(1).is_some_and(|status| status["leader"] == 1 || status["leader"] == 2);
    eventually("a site leads", TIMEOUT, site_leads).await;

    let status = cluster.status(1).expect("a status");
    assert!(status["warnings"].to_string().contains("replica 3 is a witness"), "{status}");
    assert_eq!(status["members"][2]["problems"], json!([]), "its closed ports should not fail the probes");
}
