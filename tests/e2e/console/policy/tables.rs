//! The tables change only what was asked for.

use super::{POLICY, shows, start};
use crate::console::{PAGE_TIMEOUT, capture, inspect, open_page};
use crate::support::{Chromium, Cluster};
use serde_json::json;

async fn save(cluster: &Cluster, browser: &Chromium) -> String {
    let before = cluster.cli(1, "policy get");
    shows(browser, "Who gains or loses access").await;
    browser.press("Save").await;
    crate::support::eventually("it is saved", PAGE_TIMEOUT, || cluster.cli(1, "policy get") != before).await;
    browser.until("!document.querySelector('dialog')", PAGE_TIMEOUT).await;
    cluster.cli(1, "policy get")
}

#[tokio::test(flavor = "multi_thread")]
async fn rule_is_added_edited_turned_off_and_deleted() {
    let (cluster, browser) = start("network-admin").await;
    let windows = |text: &str| text.trim().replace('\n', "\r\n").replace("  ", "\t");
    let with_rule = |rule: &str| {
        windows(&POLICY.replace("// The wiki", &format!("// The wiki\n    // <b>Reports */\n    {rule},")))
    };
    cluster.set_policy(1, &windows(POLICY));
    open_page(&browser, "#/policy").await;
    browser.press("Add a rule").await;
    browser.fill("#field-name", "<b>Reports */").await;
    browser.fill("#field-src", "dev").await;
    for (destination, ports, error) in [
        ("sever", "80", r#"Nothing is named "sever""#),
        ("tag:db", "ssh", "is not a port"),
        ("db", "5432", "Test failed"),
    ] {
        browser.fill("#field-dst", destination).await;
        browser.fill("#field-ip", ports).await;
        browser.press("Review").await;
        shows(&browser, error).await;
    }
    browser.fill("#field-ip", " 80,tcp:443 80,").await;
    capture(&browser, "policy-rule").await;
    browser.press("Review").await;
    let rule = r#"{"src": ["group:dev"], "dst": ["tag:db"], "ip": ["80", "tcp:443"]}"#;
    assert_eq!(save(&cluster, &browser).await, with_rule(rule));

    browser.click("[role=switch][aria-label*=Reports]").await;
    assert_eq!(save(&cluster, &browser).await, with_rule(&format!("// off: {rule}")));
    browser.until("document.querySelector('[role=switch]:not(:checked)')", PAGE_TIMEOUT).await;
    browser.choose("Actions for <b>Reports */", "Edit").await;
    browser.press("Remove 80").await;
    browser.press("Review").await;
    assert_eq!(save(&cluster, &browser).await, with_rule(&format!("// off: {}", rule.replace("\"80\", ", ""))));
    browser.hides("80, tcp:443", PAGE_TIMEOUT).await;
    browser.choose("Actions for <b>Reports */", "Delete").await;
    assert_eq!(save(&cluster, &browser).await, windows(POLICY));

    browser.press("Add a rule").await;
    browser.click("#field-kind [value=ssh]").await;
    for (name, value) in [("src", "alice"), ("hosts", "tag:new"), ("users", "root"), ("check", "true")] {
        browser.fill(&format!("#field-{name}"), value).await;
    }
    inspect(&browser, "policy-ssh-rule", "light").await;
    browser.press("Review").await;
    let policy = save(&cluster, &browser).await;
    for part in [r#""tag:new": ["autogroup:admin"]"#, r#"["tag:new"], "ip": ["tcp:22"]"#, r#""action": "check""#] {
        assert!(policy.contains(part), "{policy}");
    }
    switches_work_in_every_layout(&browser).await;
    long_comments_stay_with_their_rule(&browser).await;
}

async fn long_comments_stay_with_their_rule(browser: &Chromium) {
    let policy = |rules: &str| format!("{{\"acls\": [\n  // Servers\n\n{rules}]}}");
    for comment in ["  // One\n  // two\n", "  /* One\n   * two */\n"] {
        let text = json!(policy(&format!("{comment}  {{}},\n  // Later\n")));
        let script = format!(
            "const [{{entries, relabel, removeRow}}, {{insert}}] = await Promise.all(['entries', 'insert'].map({}));
             const [row] = entries({text}, 'acls');
             const added = insert({text}, [{{path: ['acls'], value: {{a: 1}}}}]).text;
             return [row.name, removeRow({text}, row), relabel({text}, row, 'New'), entries(added, 'acls')[1].name]",
            super::insertion::IMPORT
        );
        let relabeled = policy(&format!("{comment}  // New\n  {{}},\n  // Later\n"));
        assert_eq!(browser.run(&script).await, json!(["One two", policy("  // Later\n"), relabeled, ""]));
    }
}

async fn switches_work_in_every_layout(browser: &Chromium) {
    let layouts = json!([
        r#"{"acls":[{"a":1},{"b":"// off: {"},{"c":3}]}"#,
        "\u{feff}{\"ACLs\": [ // off: later\r\n\t{\r\n\t\t\"a\": 1 /* x\r\n y */\r\n\r\n\t}, {\"b\": [{}]} // z\r\n,{\"c\": 3},]}",
    ]);
    let script = format!("const [{{entries, setEnabled}}, {{parse}}] = await Promise.all(['entries', 'hujson'].map({}));
         const values = (rows) => JSON.stringify(rows.map((row) => row.value));
         for (let text of {layouts}) {{
           const all = entries(text, 'acls');
           for (const n of [2, 1, 0, 1, 2, 1, 0, 1]) {{
             text = setEnabled(text, all[n], all[n].isOn = !all[n].isOn);
             const active = JSON.stringify(Object.values(parse(text) ?? {{}})[0]);
             if (active !== values(all.filter((row) => row.isOn)) || values(entries(text, 'acls')) !== values(all)) return text;
           }}
         }}
         return 'ok'", super::insertion::IMPORT);
    assert_eq!(browser.run(&script).await, "ok");
}
