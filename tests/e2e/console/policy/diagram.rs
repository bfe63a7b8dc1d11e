//! The Diagram tab.

use super::{becomes, has_selection, shows};
use crate::console::{inspect, open_page};
use crate::support::{Chromium, Cluster};
use serde_json::json;

/// Has crossing lines, long labels, legacy field names, and more destinations than one rule can show.
const CROWDED: &str = r#"{
  "groups": {"group:site-reliability-engineering-europe-and-africa": ["alice@"]},
  "tagOwners": {"tag:a": [], "tag:b": []},
  "ACLs": [{"Action": "accept", "Users": ["tag:a", "tag:b"], "Ports": ["tag:b:80", "tag:a:*"]}],
  "grants": [
    {"src": ["group:site-reliability-engineering-europe-and-africa"], "dst": ["tag:a", "svc:wiki"],
     "ip": ["tcp:8000-8100", "udp:8000-8100", "tcp:9000-9100", "udp:9000-9100"]},
    {"src": ["alice@"], "via": ["tag:a"], "ip": ["53"], "dst": ["10.1.0.0/16", "10.2.0.0/16", "10.3.0.0/16",
     "10.4.0.0/16", "10.5.0.0/16", "10.6.0.0/16", "10.7.0.0/16", "10.8.0.0/16", "10.9.0.0/16", "10.10.0.0/16"]},
  ],
  "ssh": [
    {"action": "check", "src": ["alice@"], "dst": ["tag:a", "tag:b"], "users": ["root"]},
  ],
}"#;

const RULES: &str = "[...document.querySelectorAll('.policy-rule')].map((rule) => rule.title).join('; ')";

/// Asserts that each text stays inside its box, and that no box overlaps another box or the lines.
async fn assert_no_overlap(browser: &Chromium, labels: usize) {
    let script = "
        const all = (selector) => [...document.querySelectorAll(`.policy-graph ${selector}`)];
        const shared = (...pair) => {
          const [a, b] = pair.map((element) => element.getBoundingClientRect());
          return [Math.min(a.right, b.right) - Math.max(a.left, b.left), Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top)];
        };
        const boxes = [...all('button'), ...all('h2'), ...all('> svg')];
        const overlapping = boxes.filter((a) => boxes.some((b) => a !== b && shared(a, b).every((size) => size > 0.5)));
        const clipped = all('button > span').filter((text) =>
          shared(text, text).some((size, axis) => !size || size - shared(text, text.parentNode)[axis] > 0.5));
        return [all('button').length, [...overlapping, ...clipped].map((element) => element.textContent)]";
    for width in [390, 800, 1280] {
        browser.resize(width, 800).await;
        assert_eq!(browser.run(script).await, json!([labels, []]), "at {width} pixels");
    }
}

pub async fn labels_never_overlap(cluster: &Cluster, browser: &Chromium) {
    open_page(browser, "#/diagnose").await;
    cluster.set_policy(1, r#"{"grants": []}"#);
    shows(browser, "All traffic is denied").await;
    cluster.set_policy(1, CROWDED);
    shows(browser, "4 rules between 15 names").await;
    shows(browser, "2 more").await;
    assert_no_overlap(browser, 21).await;
    inspect(browser, "diagram-crowded", "light").await;

    browser.click(".policy-name[title='tag:b']").await;
    let ssh = "SSH as root, check mode from alice@ to tag:b";
    becomes(browser, RULES, &format!("80 from tag:a, tag:b to tag:b; All ports from tag:b to tag:a; {ssh}")).await;
    browser.press("SSH").await;
    browser.reload().await;
    becomes(browser, RULES, ssh).await;
    browser.click(".policy-rule").await;
    shows(browser, "SSH rule on line 12").await;
    browser.press("Show in the editor").await;
    has_selection(browser, CROWDED.lines().nth(11).expect("the SSH rule").trim()).await;
}

pub async fn large_policy_is_paged(cluster: &Cluster, browser: &Chromium) {
    let tags: Vec<_> = (0..500).map(|n| format!(r#""tag:t{n:03}": []"#)).collect();
    let grant =
        |n| format!(r#"{{"src": ["tag:t{:03}"], "dst": ["tag:t{:03}"], "ip": ["443"]}}"#, n / 4, (n / 4 + n % 4) % 500);
    let grants: Vec<_> = (0..2000).map(grant).collect();
    open_page(browser, "#/diagnose").await;
    cluster.set_policy(1, &format!(r#"{{"tagOwners": {{{}}}, "grants": [{}]}}"#, tags.join(","), grants.join(",\n")));
    shows(browser, "2,000 rules between 500 names").await;
    assert_no_overlap(browser, 41).await;
    browser.press("Next").await;
    shows(browser, "tag:t012").await;
    browser.fill("main input[type=search]", "t490").await;
    shows(browser, "7 rules between 7 names").await;
}
