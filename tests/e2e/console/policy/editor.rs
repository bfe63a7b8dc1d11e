//! Typing in CodeMirror and in the plain text area.

use super::{EDITOR, POLICY, becomes, has_selection, has_text, set_text, shows, text};
use crate::console::{PAGE_TIMEOUT, capture, open_page};
use crate::support::{Chromium, Cluster};
use serde_json::json;

/// Returns an expression for the elements inside CodeMirror that match a selector.
fn parts(selector: &str) -> String {
    format!("[...{EDITOR}.shadowRoot.querySelectorAll({selector:?})]")
}

async fn has_parts(browser: &Chromium, selector: &str, expected: &str) {
    becomes(browser, &format!("{}.map((part) => part.textContent).join(' ')", parts(selector)), expected).await;
}

async fn put_cursor(browser: &Chromium, offset: usize) {
    browser.run(&format!("{EDITOR}.select({{from: {offset}, to: {offset}}})")).await;
}

pub async fn highlights_in_both_schemes(browser: &Chromium) {
    let spans = parts(".cm-line span");
    let colors = format!("new Set({spans}.map((span) => getComputedStyle(span).color))");
    let mut palettes = Vec::new();
    for scheme in ["dark", "light"] {
        browser.color_scheme(scheme).await;
        // Comments, keys and strings.
        browser.until(&format!("{colors}.size >= 3"), PAGE_TIMEOUT).await;
        palettes.push(browser.run(&format!("return [...{colors}]")).await);
    }
    assert_ne!(palettes[0], palettes[1]);
}

pub async fn underlines_problems(browser: &Chromium) {
    // The server's columns count code points and skip the byte order mark, unlike JavaScript's offsets.
    let rule = r#"{"src": ["tag:none"], "dst": ["group:none"], "ip": ["*"]}"#;
    set_text(browser, &format!("\u{feff}{{/* 🙂é */\t\"grants\": [{rule}]}}")).await;
    has_parts(browser, ".cm-lintRange-error", r#""tag:none" "group:none""#).await;
    shows(browser, "This policy has 2 errors").await;
    capture(browser, "policy-errors").await;
    browser.press("Review and save").await;
    shows(browser, "Fix the errors").await;
    has_selection(browser, r#""tag:none""#).await;

    set_text(browser, "{\r\n  \"grants\": [\r\n    oops\r\n  ]\r\n}").await;
    has_parts(browser, ".cm-lintRange-error", "oops").await;
    browser.press("Go to line 3").await;
    has_selection(browser, "oops").await;

    set_text(browser, &POLICY.replace(r#"["alice@"]"#, r#"["alcie@"]"#)).await;
    has_parts(browser, ".cm-lintRange-warning", r#""alcie@""#).await;
    shows(browser, "can be saved, but has 1 warning").await;
    shows(browser, r#"did you mean "alice@"?"#).await;
}

pub async fn completes_names(browser: &Chromium) {
    let list = r#""dst": ["#;
    let policy = |names: &str| POLICY.replace(r#""dst": ["tag:server""#, &format!("{list}{names}"));
    for (typed, name) in [
        ("\"ali", "alice@"),
        ("\"group:d", "group:dev"),
        ("tag:d", "tag:db"),
        ("\"autogroup:int", "autogroup:internet"),
        ("pri", "printer"),
        ("\"svc", "svc:wiki"),
    ] {
        set_text(browser, &policy("")).await;
        put_cursor(browser, POLICY.find(list).expect("a rule") + list.len()).await;
        browser.type_text(typed).await;
        let selected = ".cm-tooltip:not(.cm-tooltip-autocomplete-disabled) [aria-selected] .cm-completionLabel";
        has_parts(browser, selected, name).await;
        browser.key("Enter").await;
        has_text(browser, &policy(&format!("{name:?}"))).await;
    }

    // Only users can be members of a group.
    put_cursor(browser, POLICY.find("alice@").expect("a member")).await;
    browser.key("Control+Space").await;
    has_parts(browser, ".cm-completionLabel", "alice@").await;
    browser.key("Escape").await;
}

pub async fn finds_comments_and_folds(browser: &Chromium) {
    set_text(browser, POLICY).await;
    put_cursor(browser, 0).await;
    browser.key("Control+f").await;
    browser.type_text("printer").await;
    for key in ["Enter", "Escape", "Control+/"] {
        browser.key(key).await;
    }
    has_text(browser, &POLICY.replace(r#""hosts""#, r#"// "hosts""#)).await;
    browser.run(&format!("{}[0].click()", parts(".cm-fold-open"))).await;
    has_parts(browser, ".cm-line:first-child", "{…}").await;
}

pub async fn releases_the_keyboard(browser: &Chromium) {
    set_text(browser, "{}").await;
    put_cursor(browser, 0).await;
    browser.key("Home").await;
    browser.key("Tab").await;
    has_text(browser, "  {}").await;
    browser.key("Escape").await;
    browser.key("Tab").await;
    assert_eq!(browser.run(&format!("return {EDITOR}.contains(document.activeElement)")).await, false);
    assert_eq!(text(browser).await, "  {}");
}

pub async fn follows_links(browser: &Chromium) {
    set_text(browser, POLICY).await;
    open_page(browser, "#/diagnose?from=alice").await;
    browser.press("Line 7").await;
    has_selection(browser, POLICY.lines().nth(6).expect("the grant").trim()).await;
}

pub async fn keeps_crlf(cluster: &Cluster, browser: &Chromium) {
    let policy = POLICY.replace('\n', "\r\n");
    cluster.set_policy(1, &policy);
    set_text(browser, &policy).await;
    shows(browser, "No unsaved changes").await;
    put_cursor(browser, policy.find(" team").expect("a comment")).await;
    browser.type_text("/ops").await;
    let edited = policy.replace("security", "security/ops");
    has_text(browser, &edited).await;
    browser.key("Control+s").await;
    shows(browser, "No changes in access").await;
    browser.press("Save").await;
    shows(browser, "No unsaved changes").await;
    assert_eq!(cluster.cli(1, "policy get").trim(), edited.trim());
}

pub async fn respects_the_csp(browser: &Chromium) {
    assert_eq!(browser.run("return violations").await, json!([]));
}

pub async fn text_area_marks_lines(browser: &Chromium) {
    browser.fill("#policy-editor textarea", &POLICY.replace(r#"["tag:server"]"#, r#"["tag:sever"]"#)).await;
    becomes(browser, "document.querySelector('.policy-gutter .policy-error')?.textContent", "7").await;
    browser.press("Go to line 7").await;
    has_selection(browser, r#""tag:sever""#).await;
    capture(browser, "policy-plain").await;
}

pub async fn auditor_cannot_edit(cluster: &Cluster, browser: &Chromium) {
    cluster.set_policy(1, POLICY);
    let link = cluster.cli(1, "console --role auditor --owner alice");
    browser.visit("about:blank").await;
    browser.visit(link.lines().next().expect("a link")).await;
    browser.press("Access policy").await;
    browser.until("document.querySelector('[role=switch]:disabled')", PAGE_TIMEOUT).await;
    browser.press("Text editor").await;
    shows(browser, "This policy is valid").await;
    put_cursor(browser, 0).await;
    browser.type_text("x").await;
    assert_eq!(text(browser).await, POLICY);
    let page = browser.text().await;
    assert!(!page.contains("Add rule") && !page.contains("Review and save"), "{page}");
}
