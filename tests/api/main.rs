//! Checks the OpenAPI documents with third-party tools; run it with `tests/api/run`. `schemathesis` looks for
//! responses that violate a document, and a client generated from the v1 document registers nodes.
//!
//! `API_TOOLS` is the directory that contains the tools. `API_SECONDS` limits each `schemathesis` run, and
//! `API_SEED` selects other generated requests.

mod settled;
#[path = "../support/mod.rs"]
#[allow(dead_code, unused_imports)]
mod support;

use std::path::PathBuf;
use std::process::{Command, Stdio};
use support::{Cluster, Settings, program};

const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/api");

/// Returns a command for a tool that `tests/api/run` installed.
fn tool(name: &str) -> Command {
    let directory = std::env::var_os("API_TOOLS").expect("API_TOOLS is set: run tests/api/run");
    Command::new(PathBuf::from(directory).join(name))
}

/// Runs a command with inherited output, and asserts that it succeeds.
#[track_caller]
fn succeeds(command: &mut Command) {
    let status = command.stdin(Stdio::null()).status().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(status.success(), "{command:?}: {status}");
}

/// Starts a replica with a high failure limit, so that `schemathesis` gets 401 rather than 429 for invalid keys.
async fn replica() -> Cluster {
    let config = "limits:\n  failed_keys_per_minute: 60000\n".into();
    Cluster::start_with(1, Settings { config, ..Settings::default() }).await
}

/// Returns true if this network namespace has no route out. The kernel does not list loopback routes in this file.
fn is_isolated() -> bool {
    std::fs::read_to_string("/proc/net/route").is_ok_and(|routes| routes.lines().count() <= 1)
}

/// Runs `schemathesis` on a version of the API, with its default checks and a configuration file.
fn schemathesis(cluster: &Cluster, version: &str, config: &str) {
    assert!(is_isolated(), "the replica would send requests to generated URLs: run tests/api/run");
    let seconds = std::env::var("API_SECONDS").unwrap_or_else(|_| "90".into());
    let seed = std::env::var("API_SEED").unwrap_or_else(|_| "1".into());
    succeeds(
        tool("schemathesis")
            .arg(format!("--config-file={SOURCES}/{config}"))
            .args(["run", &format!("{}/api/{version}/openapi.json", cluster.url(1)), "--max-time", &seconds])
            .args(["--generation-database", "none", "--seed", &seed])
            // `schemathesis` writes files to its working directory.
            .current_dir(cluster.dir())
            .env("SCHEMATHESIS_HOOKS", format!("{SOURCES}/hooks.py"))
            .env("QUORUMSCALE", crate::support::BINARY)
            .env("QUORUMSCALE_CONFIG", cluster.replica_dir(1).join("config.yaml")),
    );
    assert!(!cluster.log(1).contains("panicked"), "{}", cluster.log(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn schemathesis_passes_on_empty_replica() {
    schemathesis(&replica().await, "v1", "empty.toml");
}

#[tokio::test(flavor = "multi_thread")]
async fn schemathesis_passes_on_populated_replica() {
    let cluster = replica().await;
    settled::fill(&cluster).await;
    schemathesis(&cluster, "v1", "settled.toml");
    let nodes = cluster.ok(1, &["nodes", "list", "--output", "json"]);
    assert!(nodes.contains("\"machine"), "some nodes should remain after the run: {nodes}");
}

#[tokio::test(flavor = "multi_thread")]
async fn schemathesis_passes_on_v2() {
    let cluster = replica().await;
    settled::fill(&cluster).await;
    schemathesis(&cluster, "v2", "settled-v2.toml");
    cluster.ok(1, &["cluster", "verify"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_client_registers_nodes() {
    let cluster = Cluster::start(3).await;
    let client = cluster.dir().join("client");
    succeeds(
        tool("openapi-python-client")
            .args(["generate", "--meta", "none", "--fail-on-warning"])
            .args(["--url", &format!("{}/api/v1/openapi.json", cluster.url(2)), "--output-path"])
            .arg(client.join("quorumscale_api")),
    );
    succeeds(
        tool("python")
            .arg(format!("{SOURCES}/stories.py"))
            .arg(program("tsclient"))
            .arg(cluster.ok(1, &["apikeys", "create"]))
            .args([1, 2, 3].map(|id| cluster.url(id)))
            .env("PYTHONPATH", &client),
    );
}
