//! The rule form and the examples.

use super::{POLICY, set_text, shows, text};
use crate::console::PAGE_TIMEOUT;
use crate::support::{Chromium, Cluster};
use serde_json::json;

/// A JavaScript function that imports one of the page's modules.
pub const IMPORT: &str =
    "((name) => import(new URL(`pages/policy/${name}.js`, document.querySelector('script[type=module]').src)))";

/// Policies before and after adding a grant, which `@` stands for.
const LAYOUTS: &[(&str, &str)] = &[
    ("", "{\n  \"grants\": [\n    @\n  ]\n}\n"),
    ("// a", "// a\n{\n  \"grants\": [\n    @\n  ]\n}\n"),
    ("\u{feff}{}", "\u{feff}{\n  \"grants\": [\n    @\n  ]\n}"),
    ("{\"hosts\": {}}", "{\"hosts\": {}, \"grants\": [\n  @\n]}"),
    ("{\r\n\t\"Grants\": [\r\n\t\t{},\r\n\t],\r\n}", "{\r\n\t\"Grants\": [\r\n\t\t{},\r\n\t\t@,\r\n\t],\r\n}"),
    ("{\n    \"GRANTS\": null,\n}", "{\n    \"GRANTS\": [\n        @,\n    ],\n}"),
    ("{\"gr\\u0061nts\":[{}]}", "{\"gr\\u0061nts\":[{},\n  @\n]}"),
    ("{\"grants\": [\n  {} // a, ]  \n\n]}", "{\"grants\": [\n  {}, // a, ]  \n  @\n\n]}"),
    ("{\"grants\": [\n  {} /* a */ ,\n  // {},\n]}", "{\"grants\": [\n  {} /* a */ ,\n  // {},\n  @,\n]}"),
    ("{\"grants\": [/* ]\n */]} // }", "{\"grants\": [/* ]\n */\n  @\n]} // }"),
    (
        "{\n  \"hosts\": {\"grants\": \"//\"} // \"grants\": []\n}",
        "{\n  \"hosts\": {\"grants\": \"//\"}, // \"grants\": []\n  \"grants\": [\n    @\n  ]\n}",
    ),
    ("{\"grants\": [\n  {\n  },\n]}", "{\"grants\": [\n  {\n  },\n  {\n    \"ip\": [\"*\"],\n  },\n]}"),
    ("{\"grants\": [{} {}]}", "The policy has a syntax error. Fix it in the editor first."),
    ("{} /* a", "The policy has a syntax error. Fix it in the editor first."),
    ("{\"grants\": {}}", "\"grants\" must be a list. Fix it in the editor first."),
    ("{\"grants\": [{\"ip\":[\"*\",]}]}", "The policy already contains this rule."),
];

pub async fn keeps_formatting(browser: &Chromium) {
    for (before, after) in LAYOUTS {
        let script = format!(
            "return {IMPORT}('insert')
               .then(({{insert}}) => insert({}, [{{path: ['grants'], value: {{ip: ['*']}}}}]).text)
               .catch((error) => error.message)",
            json!(before)
        );
        assert_eq!(browser.run(&script).await, after.replace('@', r#"{"ip": ["*"]}"#), "{before:?}");
    }
}

pub async fn distant_changes_have_a_short_diff(browser: &Chromium) {
    let script = format!(
        r"const lines = Array.from({{length: 9000}}, (_, n) => n).join('\n');
          return {IMPORT}('diff').then(({{lineDiff}}) => lineDiff(`a\n${{lines}}`, `b\n${{lines}}\nc`))
            .then((diff) => diff.map(({{kind, text}}) => kind + text))"
    );
    assert_eq!(browser.run(&script).await, json!(["-a", "+b", " 0", " 1", "@", " 8998", " 8999", "+c"]));
}

pub async fn examples_are_valid(cluster: &Cluster, browser: &Chromium) {
    let script = format!(
        "return Promise.all(['insert', 'examples'].map({IMPORT}))
           .then(([{{insert}}, {{EXAMPLES}}]) => EXAMPLES.map(({{additions}}) => insert('', additions).text))"
    );
    let examples: Vec<String> = serde_json::from_value(browser.run(&script).await).expect("policies");
    set_text(browser, POLICY).await;
    // Each example must be valid on its own, and together with the others.
    for (n, example) in examples.iter().enumerate() {
        // An example without rules cannot replace a policy that has some.
        let has_rules = example.contains("\"grants\"") || example.contains("\"acls\"");
        let example = if has_rules { example.clone() } else { example.replacen('{', "{\"grants\": [],", 1) };
        cluster.ok(1, &["policy", "check", "-f", &cluster.file("example.hujson", &example)]);
        browser.press("Insert example").await;
        browser.click(&format!("[name=example][value='{n}']")).await;
        browser.click("dialog[open] button.main").await;
        browser.hides("Insert an example", PAGE_TIMEOUT).await;
    }
    shows(browser, "This policy can be saved, but").await;
    shows(browser, "no active node has tag:recorder").await;
    let policy = text(browser).await;
    for expected in ["// The wiki", r#""tag:server": [],"#, r#""exitNode": ["tag:exit"]"#, "// CI runners can deploy."]
    {
        assert!(policy.contains(expected), "{expected} is missing from {policy}");
    }
    browser.press("Insert example").await;
    shows(browser, "The policy already contains this rule").await;
    browser.press("Cancel").await;
}
