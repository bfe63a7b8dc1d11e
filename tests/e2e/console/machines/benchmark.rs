//! Measures the machine list in a large tailnet. See docs/concepts/performance.md.

use super::tailnet::Tailnet;
use crate::console::{open_page, signed_in};
use crate::support::Chromium;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

const DEFAULT_NODES: u32 = 100_000;
const RUNS: usize = 7;
const READ_TIMEOUT: Duration = Duration::from_secs(120);
const SEARCHES: [&str; 6] = ["linux", "1.102", "10.0.7.0/24", "machine-77.tail.example.com", "fd7a:115c:b", "nothing"];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "benchmark"]
async fn machine_list_latency() {
    let nodes = std::env::var("NODES").map_or(DEFAULT_NODES, |text| text.parse().expect("NODES is a number"));
    assert!((100..=200_000).contains(&nodes), "NODES is {nodes}, but must be from 100 to 200000");
    let started = Instant::now();
    let tailnet = Tailnet::start(nodes).await;
    println!("Loaded {nodes} nodes in {:.1?}. Each row has {RUNS} runs.\n", started.elapsed());
    println!("| Operation | Median | Slowest |\n|---|--:|--:|");

    let middle = format!("&offset={}", nodes / 2);
    let queries = ["", &middle, "&sort=last-seen", "&sort=version", "&property=ssh"].map(String::from);
    let queries = queries.into_iter().chain(SEARCHES.map(|text| format!("&search={text}")));
    let others = ["/machines/summary", "/node/10/peers?limit=10", "/node"].map(String::from);
    for path in queries.map(|query| format!("/machines?limit=50{query}")).chain(others) {
        let label = format!("`GET {path}` ({} bytes)", download(&tailnet, &path).1);
        report(&label, async || download(&tailnet, &path).0).await;
    }
    measure_console(&signed_in(&tailnet.cluster, 1, "admin").await).await;
}

async fn measure_console(browser: &Chromium) {
    report("Console: open the list", async || {
        open_page(browser, "#/webhooks").await;
        until_painted(browser, "location.hash = '#/machines'").await
    })
    .await;
    let search = async |text: &str| {
        let field = "document.querySelector('.machines [type=search]')";
        until_painted(browser, &format!("{field}.value = {text:?}; {field}.dispatchEvent(new Event('input'))")).await
    };
    for text in SEARCHES {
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
