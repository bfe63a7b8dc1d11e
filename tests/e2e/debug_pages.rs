//! Debug pages at the paths that Go programs use.

use crate::support::{Chromium, Cluster, Fleet, Up, program, request};
use std::process::Command;
use std::time::{Duration, Instant};

const PAGE_TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
async fn pages_need_the_key_of_a_cluster_operator() {
    let cluster = Cluster::start(1).await;
    cluster.cli(1, "tailnets create lab");
    let status = async |path: &str, authorization: &str| {
        let url = format!("http://{}:9090{path}", cluster.address(1));
        let header = [("authorization", authorization)];
        let headers: &[_] = if authorization.is_empty() { &[] } else { &header };
        request("GET", &url, headers, b"").await.expect("a response").status
    };
    let (page, bearer) = ("/debug/nodestore?tailnet=lab", |command| format!("Bearer {}", cluster.cli(1, command)));
    assert_eq!((status(page, "").await, status("/metrics", "").await), (401, 200));
    assert_eq!(status(page, &bearer("apikeys create")).await, 200);
    assert_eq!(status(page, &bearer("apikeys create --role auditor")).await, 403);
    assert_eq!(status(page, &bearer("--tailnet lab apikeys create")).await, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn serves_go_style_debug_pages() {
    let cluster = Cluster::start(1).await;
    let base = format!("http://{}:9090/debug/", cluster.address(1));
    let bearer = format!("Bearer {}", cluster.cli(1, "apikeys create"));
    let headers = [("authorization", bearer.as_str())];
    let get = async |page: &str| request("GET", &format!("{base}{page}"), &headers, b"").await.expect("a response");

    let index = get("").await.body;
    for page in ["vars", "varz", "gc", "pprof/", "statsviz/"] {
        assert!(index.contains(&format!("/debug/{page}  ")), "{page}: {index}");
        assert_eq!(get(page).await.status, 200, "{page}");
    }
    let vars = get("vars").await.json();
    assert!(vars["cmdline"].as_array().expect("a list").iter().any(|argument| argument == "serve"), "{vars}");
    assert!(vars["process"]["resident_bytes"].as_u64() > Some(1 << 20), "{vars}");
    assert_eq!(vars["metrics"]["quorumscale_cluster_members"], 1, "{vars}");
    let gc = get("gc").await.body;
    assert!(gc.starts_with("Resident memory: "), "{gc}");
    assert!(get("pprof/cmdline").await.body.contains("\0serve"));
}

/// Headscale's integration tests wait for this field.
#[tokio::test(flavor = "multi_thread")]
async fn nodestore_shows_preferred_relay() {
    let cluster = Cluster::start(1).await;
    let key = cluster.cli(1, "preauthkeys create --tags tag:web");
    let fleet = Fleet::start(&[]);
    fleet.up("web", Up::at(cluster.url(1)).key(&key)).await.running().await;
    let bearer = format!("Bearer {}", cluster.cli(1, "apikeys create"));
    let get = async |page: &str| {
        let url = format!("http://{}:9090/debug/{page}", cluster.address(1));
        request("GET", &url, &[("accept", "application/json"), ("authorization", bearer.as_str())], b"")
            .await
            .expect("a response")
            .json()
    };
    let regions = get("derp").await["regions"].clone();
    let started = Instant::now();
    loop {
        let hostinfo = get("nodestore").await["1"]["Hostinfo"].clone();
        assert_eq!(hostinfo["Hostname"], "web");
        if regions.get(hostinfo["NetInfo"]["PreferredDERP"].to_string()).is_some() {
            break;
        }
        assert!(started.elapsed() < PAGE_TIMEOUT, "expected one of the regions {regions} in {hostinfo}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn go_pprof_reads_cpu_profile() {
    let cluster = Cluster::start(1).await;
    let base = format!("http://{}:9090", cluster.address(1));
    let url = format!(
        "http://{}:@{}:9090/debug/pprof/profile?seconds=3",
        cluster.cli(1, "apikeys create"),
        cluster.address(1)
    );
    let tool = tokio::task::spawn_blocking(move || {
        let dir = tempfile::tempdir().expect("a directory");
        let mut tool = Command::new(program("pprof"));
        // By default, pprof allows only a few seconds for reading the symbols, which a busy machine exceeds.
        tool.args(["-top", "-timeout=60", &url]).current_dir(&dir).env("PPROF_TMPDIR", dir.path()).output()
    });
    while !tool.is_finished() {
        // Keep the server busy.
        request("GET", &format!("{base}/metrics"), &[], b"").await.expect("a response");
    }
    let output = tool.await.expect("the task does not panic").expect("pprof runs");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains("quorumscale_server::"), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_profile_is_rejected() {
    let cluster = Cluster::start(1).await;
    let url = format!("http://{}:9090/debug/pprof/profile?seconds=1", cluster.address(1));
    let bearer = format!("Bearer {}", cluster.cli(1, "apikeys create"));
    let take = async || request("GET", &url, &[("authorization", bearer.as_str())], b"").await.expect("a response");
    let (first, second) = tokio::join!(take(), take());
    let refused = if first.status == 409 { &first } else { &second };
    assert_eq!((first.status + second.status, refused.status), (200 + 409, 409), "{refused:?}");
    assert!(refused.body.starts_with("a profile is already in progress"), "{refused:?}");
    assert_eq!(take().await.status, 200, "a later profile should succeed");
}

#[tokio::test(flavor = "multi_thread")]
async fn statsviz_draws_charts() {
    let cluster = Cluster::start(1).await;
    let browser = Chromium::start().await;
    let key = cluster.cli(1, "apikeys create");
    browser.visit(&format!("http://{key}:@{}:9090/debug/statsviz", cluster.address(1))).await;
    browser.shows("Quorum available, leader", PAGE_TIMEOUT).await;
    let drawn =
        "return [...document.querySelectorAll('.plot path')].filter(path => /L/.test(path.getAttribute('d'))).length";
    // Drawing a line requires two samples.
    let started = Instant::now();
    while browser.run(drawn).await.as_u64() < Some(6) {
        assert!(started.elapsed() < PAGE_TIMEOUT, "fewer than six lines were drawn: {}", browser.text().await);
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    let fits = "return document.documentElement.scrollWidth <= document.documentElement.clientWidth";
    assert_eq!(browser.run(fits).await, true, "the page overflows a phone screen");
}
