//! Tests how much the console downloads.

use super::{PAGE_TIMEOUT, open_page, signed_in};
use crate::support::{Chromium, Cluster};

/// Returns a policy of about 130 kB, in which `group:dev` can reach this port. Most of it is hosts and indentation.
fn policy(port: u16) -> String {
    let grant = |source: &str, port: u16| format!(r#"{{"src": ["{source}"], "dst": ["10.0.0.1"], "ip": ["{port}"]}},"#);
    let mut lines = vec![r#"{"groups": {"group:dev": ["alice@"]}, "hosts": {"#.to_owned()];
    lines.extend((1..=400).map(|n| format!(r#""host{n}": "10.0.0.2", // {}"#, "x".repeat(150))));
    lines.push(r#"}, "grants": ["#.to_owned());
    lines.extend((1..=400).map(|port| format!("{:100}{}", "", grant("bob@", port))));
    lines.extend([grant("group:dev", port), "]}".to_owned()]);
    lines.join("\n")
}

/// Returns the size of the responses about the policy since the previous call.
async fn policy_bytes(browser: &Chromium) -> usize {
    let script = "const all = performance.getEntriesByType('resource');
        performance.clearResourceTimings();
        return all.filter(({name}) => name.includes('/api/v1/policy')).reduce((sum, it) => sum + it.decodedBodySize, 0)";
    browser.run(script).await.as_u64().expect("a number") as usize
}

#[tokio::test(flavor = "multi_thread")]
async fn person_and_group_pages_download_the_policy_once() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    cluster.create_user(1, "bob");
    for port in 1..=22 {
        cluster.set_policy(1, &policy(port));
    }
    let (browser, size) = (signed_in(&cluster, 1, "admin").await, policy(1).len());
    for (port, page) in [(22, "#/users/1"), (23, "#/groups/group:dev")] {
        policy_bytes(&browser).await;
        open_page(&browser, page).await;
        browser.shows("Show access history", PAGE_TIMEOUT).await;
        let bytes = policy_bytes(&browser).await;
        assert!((1..size / 3).contains(&bytes), "{page} loaded {bytes} bytes for a policy of {size}");

        cluster.create_user(1, &format!("unrelated{port}"));
        let checks = "performance.getEntriesByType('resource').filter(({name}) => name.endsWith('/api/v1/policy'))";
        browser.until(&format!("{checks}.length >= 2"), PAGE_TIMEOUT).await;
        let bytes = policy_bytes(&browser).await;
        assert!(bytes < size / 10, "{page} loaded {bytes} bytes for two reloads");

        browser.press("Show access history").await;
        browser.shows(&format!("Lost group:dev → 10.0.0.1 ({})", port - 1), PAGE_TIMEOUT).await;
        let bytes = policy_bytes(&browser).await;
        assert!((size..size * 3 / 2).contains(&bytes), "{page} loaded {bytes} bytes for the history");

        cluster.set_policy(1, &policy(port + 1));
        browser.shows(&format!("Gained group:dev → 10.0.0.1 ({})", port + 1), PAGE_TIMEOUT).await;
        let bytes = policy_bytes(&browser).await;
        assert!(bytes < size / 2, "{page} loaded {bytes} bytes for a new version");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_download_summaries_of_audit_entries() {
    let cluster = Cluster::start(1).await;
    let names: Vec<String> = (1..=30).map(|n| format!("user{n}")).collect();
    for name in &names {
        cluster.create_user(1, name);
    }
    let members: Vec<String> = names.iter().map(|name| format!("{name}@")).collect();
    for version in 1..=10 {
        cluster.set_policy(1, &format!(r#"{{"groups": {{"group:v{version}": {members:?}}}}}"#));
    }
    let browser = signed_in(&cluster, 1, "admin").await;
    let sizes = "performance.getEntriesByType('resource')
        .filter(({name}) => name.includes('/api/v1/audit')).map((it) => it.decodedBodySize)";
    for page in ["#/users/1", "#/audit?resource=user:1"] {
        browser.run("performance.clearResourceTimings(); return true").await;
        open_page(&browser, page).await;
        browser.shows("added group:v10", PAGE_TIMEOUT).await;
        let bytes = browser.run(&format!("return Math.max(0, ...{sizes})")).await.as_u64().expect("a number");
        assert!((1..15_000).contains(&bytes), "{page} loaded {bytes} bytes of entries");
    }
    browser.press("Details of entry").await;
    browser.shows("user30 · Policy groups", PAGE_TIMEOUT).await;
}
