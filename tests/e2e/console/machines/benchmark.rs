//! Measures the machine list in a large tailnet. See docs/contributing/benchmarks.md.

use super::tailnet::Tailnet;
use crate::console::{open_page, signed_in};
use crate::support::{Chromium, Cluster, Process, Settings};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::time::{Duration, Instant};

const RUNS: usize = 7;
const READ_TIMEOUT: Duration = Duration::from_secs(120);
const SEARCHES: [&str; 6] = ["linux", "1.102", "10.0.7.0/24", "machine-77.tail.example.com", "fd7a:115c:b", "nothing"];
const FLEET_SEARCHES: [&str; 6] = ["user", "site0-user1", "fleet-0001", "fleet-000077", "100.64.0.7", "nothing"];

/// Uses imported nodes, which are offline but have varied properties.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "benchmark"]
async fn machine_list_latency() {
    let nodes = node_count("NODES", 100_000);
    measure(&Tailnet::start(nodes).await, nodes, SEARCHES).await;
}

/// Uses three replicas and the fleet of `debug swarm`. `BINARY` selects another build.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "benchmark"]
async fn fleet_list_latency() {
    let nodes = node_count("NODES", 100_000);
    let connected = node_count("CONNECTED", 36_000).min(nodes);
    let binary = std::env::var("BINARY").unwrap_or_else(|_| crate::support::BINARY.into());
    let binary = std::fs::canonicalize(&binary).unwrap_or_else(|error| panic!("BINARY={binary}: {error}"));
    let settings = Settings { release: Some(binary.clone()), ..Settings::default() };
    let cluster = Cluster::start_with(3, settings).await;

    let mut swarm = Command::new(binary);
    swarm.arg("-c").arg(cluster.replica_dir(1).join("config.yaml"));
    swarm.args(
        "debug swarm --policy fleet --prefix fleet --concurrency 64 --until connect --idle 10m --keep".split(' '),
    );
    swarm.args(["--nodes", &nodes.to_string(), "--connected", &connected.to_string()]);
    swarm.args(["--servers", &[1, 2, 3].map(|id| cluster.url(id)).join(",")]);
    let mut swarm = Process::start(&mut swarm, &cluster.dir().join("swarm.log"));

    let tailnet = Tailnet { bearer: format!("Bearer {}", cluster.cli(1, "apikeys create")), cluster };
    let mut online = serde_json::Value::Null;
    while online != connected {
        assert!(swarm.exit_status().is_none(), "the load generator exited: {}", swarm.output());
        tokio::time::sleep(Duration::from_secs(5)).await;
        online = tailnet.count("status=online").await;
        println!("{} of {nodes} nodes registered, {online} of {connected} connected", tailnet.count("").await);
    }
    measure(&tailnet, nodes, FLEET_SEARCHES).await;
    assert_eq!(tailnet.count("status=online").await, connected);
}

fn node_count(variable: &str, default: u32) -> u32 {
    let Ok(text) = std::env::var(variable) else { return default };
    let count = text.parse().ok().filter(|count| (100..=200_000).contains(count));
    count.unwrap_or_else(|| panic!("{variable}={text}: must be a number from 100 to 200000"))
}

async fn measure(tailnet: &Tailnet, nodes: u32, searches: [&str; 6]) {
    println!("\n{nodes} nodes. Each row has {RUNS} runs.\n");
    println!("| Operation | Median | Slowest |\n|---|--:|--:|");

    let middle = format!("&offset={}", nodes / 2);
    let queries = ["", &middle, "&sort=last-seen", "&sort=version", "&property=ssh"].map(String::from);
    let queries = queries.into_iter().chain(searches.map(|text| format!("&search={text}")));
    let others = ["/machines/summary", "/node/10/peers?limit=10", "/node"].map(String::from);
    for path in queries.map(|query| format!("/machines?limit=50{query}")).chain(others) {
        let label = format!("`GET {path}` ({} bytes)", download(tailnet, &path).1);
        report(&label, async || download(tailnet, &path).0).await;
    }
    measure_console(&signed_in(&tailnet.cluster, 1, "admin").await, searches).await;
}

async fn measure_console(browser: &Chromium, searches: [&str; 6]) {
    report("Console: open the list", async || {
        open_page(browser, "#/webhooks").await;
        until_painted(browser, "location.hash = '#/machines'").await
    })
    .await;
    let search = async |text: &str| {
        let field = "document.querySelector('.machines [type=search]')";
        until_painted(browser, &format!("{field}.value = {text:?}; {field}.dispatchEvent(new Event('input'))")).await
    };
    for text in searches {
        report(&format!("Console: search for `{text}`, from the last keystroke"), async || {
            let time = search(text).await;
            search("").await;
            time
        })
        .await;
    }
    let unpaged = "const start = performance.now();
        return fetch('/api/v1/node').then((response) => response.json()).then(({nodes}) => nodes && performance.now() - start)";
    report("Console: only fetch and parse the unpaged list", async || {
        browser.run(unpaged).await.as_f64().expect("a time")
    })
    .await;
}

/// Prints a table row for an operation that returns its duration in milliseconds.
async fn report(label: &str, operation: impl AsyncFn() -> f64) {
    let mut times = Vec::new();
    for _ in 0..RUNS {
        times.push(operation().await);
    }
    times.sort_by(f64::total_cmp);
    println!("| {label} | {:.0} ms | {:.0} ms |", times[RUNS / 2], times[RUNS - 1]);
}

/// Returns the duration and size of a response. The unpaged list is too large for the tests' HTTP client.
fn download(tailnet: &Tailnet, path: &str) -> (f64, usize) {
    let host = tailnet.cluster.url(1).replace("http://", "");
    let bearer = &tailnet.bearer;
    let request =
        format!("GET /api/v1{path} HTTP/1.1\r\nHost: {host}\r\nAuthorization: {bearer}\r\nConnection: close\r\n\r\n");
    let started = Instant::now();
    let mut stream = TcpStream::connect(&host).expect("a connection");
    stream.set_read_timeout(Some(READ_TIMEOUT)).expect("a timeout");
    stream.write_all(request.as_bytes()).expect("the request is sent");
    let mut response = Vec::new();
    stream.read_to_end(&mut response).expect("a response");
    assert!(response.starts_with(b"HTTP/1.1 200"), "{path}: {}", String::from_utf8_lossy(&response));
    (started.elapsed().as_secs_f64() * 1000.0, response.len())
}

/// Returns the time from running a script until the list is painted with a different count.
async fn until_painted(browser: &Chromium, action: &str) -> f64 {
    let script = format!(
        "const count = () => document.querySelector('.machines-count')?.textContent;
         const [before, start] = [count(), performance.now()];
         {action};
         return new Promise((resolve) => {{
           const finish = () => resolve(performance.now() - start);
           const check = () => (count() === before ? requestAnimationFrame(check) : setTimeout(finish));
           requestAnimationFrame(check);
         }})"
    );
    browser.run(&script).await.as_f64().expect("a time")
}
