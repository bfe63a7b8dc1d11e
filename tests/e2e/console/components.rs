//! Checks the shared components in isolation. The shell's test runs these, which saves starting a browser.

use super::{PAGE_TIMEOUT, open_page};
use crate::support::Chromium;
use serde_json::json;

pub async fn check(browser: &Chromium) {
    open_page(browser, "#/users").await;
    csv_neutralizes_formulas(browser).await;
    menu_follows_the_keyboard(browser).await;
    selection_drops_removed_rows(browser).await;
    copy_works_without_https(browser).await;
    phone_shows_errors_and_latest_toast(browser).await;
    leaving_a_page_cancels_its_dialogs(browser).await;
}

/// Runs a script with the exports of a component as `ui`.
async fn with_component(browser: &Chromium, name: &str, script: &str) {
    browser.run(&format!("return import('/console/ui/{name}.js').then((ui) => {{ {script} }})")).await;
}

async fn csv_neutralizes_formulas(browser: &Chromium) {
    let row = json!(["=1+1", " @a", "-b", -1, "a;+1", "say \"é\", ok", null]);
    with_component(browser, "csv", &format!("ui.downloadCsv('test.csv', ['Name'], [{row}])")).await;
    let expected = r#""'=1+1","' @a","'-b","-1","a;'+1","say ""é"", ok","""#;
    let file = String::from_utf8(browser.downloaded(".csv").await).expect("text");
    assert_eq!(file, format!("\u{feff}\"Name\"\r\n{expected}\r\n"));
}

async fn menu_follows_the_keyboard(browser: &Chromium) {
    let script = "const items = ['a', 'b', 'c'].map((label) => ({label, action: () => window.chosen = label}));
        document.querySelector('main').appendChild(ui.menu('Letters', items)).focus()";
    with_component(browser, "menu", script).await;
    for key in ["Enter", "Escape", "Enter", "ArrowUp", "ArrowUp", "Enter"] {
        browser.key(key).await;
    }
    assert_eq!(browser.run("return [chosen, document.activeElement.ariaLabel]").await, json!(["b", "Letters"]));
}

async fn selection_drops_removed_rows(browser: &Chromium) {
    let script = "const columns = [{header: 'Name', cell: String}];
        window.list = ui.dataTable({label: 'Letters', columns, key: String, bulk: () => null});
        document.querySelector('main').append(list.element);
        list.setRows(['a', 'b', 'c', 'd']);
        const boxes = list.element.querySelectorAll('tbody input');
        boxes[0].click();
        boxes[2].dispatchEvent(new MouseEvent('click', {shiftKey: true}))";
    with_component(browser, "table", script).await;
    browser.shows("3 selected", PAGE_TIMEOUT).await;
    assert_eq!(browser.run("list.setRows(['d', 'b', 'e']); return list.selected()").await, json!(["b"]));
}

async fn copy_works_without_https(browser: &Chromium) {
    let script = "navigator.clipboard.writeText = undefined; ui.reveal('Key', 'example')";
    with_component(browser, "dialog", script).await;
    for key in ["Tab", "Enter"] {
        browser.key(key).await;
    }
    assert_eq!(browser.clipboard().await, "example");
    browser.press("Done").await;
}

async fn phone_shows_errors_and_latest_toast(browser: &Chromium) {
    let visible = "return [...document.querySelectorAll('.notice')]
        .filter((toast) => toast.checkVisibility()).map((toast) => toast.textContent)";
    browser.resize(390, 844).await;
    with_component(browser, "toast", "ui.notify('Upload failed', true); ui.notify('First'); ui.notify('Second')").await;
    assert_eq!(browser.run(visible).await, json!(["Upload failed", "Second"]));
    browser.click(".notice.bad [aria-label=Dismiss]").await;
    browser.hides("Upload failed", PAGE_TIMEOUT).await;
}

async fn leaving_a_page_cancels_its_dialogs(browser: &Chromium) {
    let script = "ui.reveal('Key', 'example');
        ui.confirm({title: 'Delete it?', text: '', action: 'Delete'}).then((answer) => window.answer = answer);
        location.hash = '#/machines'";
    with_component(browser, "dialog", script).await;
    browser.hides("Delete it?", PAGE_TIMEOUT).await;
    assert_eq!(browser.run("return answer").await, json!(false));
    browser.press("Done").await;
}
