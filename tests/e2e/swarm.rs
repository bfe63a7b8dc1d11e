//! The load generator's HTTPS support and its optional phases.

use crate::support::Cluster;
use serde_json::Value;

#[tokio::test(flavor = "multi_thread")]
async fn swarm_runs_over_https_with_a_trusted_certificate() {
    let mut cluster = Cluster::start(1).await;
    let address = cluster.address(1);
    let (certificate, tls) = cluster.certificate(&[address.to_string()]);
    cluster.stop(1).await;
    cluster.reconfigure(1, "server_url: http:", &format!("{tls}server_url: https:"));
    cluster.start_replica(1);
    cluster.healthy().await;
    let key = cluster.cli(1, "preauthkeys create --tags tag:web --reusable");
    let line = format!(
        "debug swarm -n 10 --reconnects 25 --rounds 2 --flaps 1 --settle 0s --wait 1m -o json --auth-key {key} \
         --servers https://{address}:8080"
    );
    let arguments: Vec<_> = line.split(' ').collect();

    let refused = cluster.run_without_config(&[], &arguments);
    let message = String::from_utf8_lossy(&[refused.stdout, refused.stderr].concat()).into_owned();
    assert!(!refused.status.success() && message.contains("SSL_CERT_FILE"), "{message}");

    let output = cluster.run_without_config(&[("SSL_CERT_FILE", &certificate)], &arguments);
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(report["connect"]["nodes_with_all_peers"], 10, "{report}");
    assert_eq!(report["reconnect"]["count"], 25, "{report}");
    assert_eq!(report["fanout"]["deliveries"], 18, "{report}");
    assert_eq!(report["leave"]["failed"], 0, "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn swarm_dials_only_when_a_stock_client_would() {
    for (replicas, redials) in [(1, 0), (3, 4)] {
        let cluster = Cluster::start(replicas).await;
        let key = cluster.cli(1, "preauthkeys create --tags tag:web --reusable");
        // The pause between phases outlasts a connection on which no map request is expected. A node that only
        // registers keeps further nodes from joining during the fan-out.
        let line = format!(
            "debug swarm -n 6 --connected 5 --rounds 2 --until fanout --settle 2500ms --keep --auth-key {key} \
             --servers {}",
            cluster.url(1)
        );
        let report = cluster.json(1, &line.split(' ').collect::<Vec<_>>());
        assert_eq!(report["join"]["connections"], 6, "{report}");
        assert_eq!(report["connect"]["connections"], 0, "{report}");
        assert_eq!(report["fanout"]["connections"], redials, "{report}");
        assert_eq!(report["fanout"]["deliveries"], 8, "{report}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn swarm_workday_survives_the_loss_of_a_replica() {
    let mut cluster = Cluster::start(3).await;
    let key = cluster.cli(1, "preauthkeys create --tags tag:web --reusable");
    let servers = [1, 2, 3].map(|id| cluster.url(id)).join(",");
    let kill = format!("sleep 1; kill -KILL {}", cluster.pid(3));
    let line =
        format!("debug swarm -n 30 --workday 4s --until connect --settle 0s --auth-key {key} --servers {servers}");
    let flags = ["--keep", "--workday-redial", "--workday-command", &kill];
    let report = cluster.json(1, &line.split(' ').chain(flags).collect::<Vec<_>>());
    let day = &report["workday"];
    for operation in ["registration", "reconnect", "update", "change"] {
        assert!(day[operation]["count"].as_u64() > Some(0) && day[operation]["failed"] == 0, "{operation}: {report}");
    }
    assert!(day["recovery"]["count"].as_u64() > Some(0), "{report}");
    for group in ["always_connected", "sleeping"] {
        assert!(day[group]["p50_kib_per_hour"].as_f64() > Some(0.0), "{group}: {report}");
    }
    assert!(cluster.reap_if_exited(3));
}

#[tokio::test(flavor = "multi_thread")]
async fn swarm_workday_follows_its_pace() {
    let cluster = Cluster::start(1).await;
    let (key, url) = (cluster.cli(1, "preauthkeys create --tags tag:web --reusable"), cluster.url(1));
    for (flags, has_changes) in [("--prefix fast", true), ("--prefix slow --workday-pace 7d", false)] {
        let line =
            format!("debug swarm -n 10 --workday 2s --until connect --settle 0s --auth-key {key} --servers {url}");
        let report = cluster.json(1, &Vec::from_iter(line.split(' ').chain(flags.split(' '))));
        assert_eq!(report["workday"]["change"]["count"].as_u64() > Some(0), has_changes, "{report}");
    }
    // Ten nodes have two CI jobs a day.
    let line = format!("debug swarm -n 10 --workday 4s --workday-pace 1s --until connect --settle 0s --servers {url}");
    let report = cluster.json(1, &Vec::from_iter(line.split(' ').chain(["--auth-key", &key])));
    assert!(report["workday"]["registration"]["count"].as_u64() > Some(2), "{report}");
}
