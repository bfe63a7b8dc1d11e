use crate::files::{ASSET_PREFIX, FILES, File, find};
use crate::manual::MANUAL;
use crate::router;
use axum::body::{Body, to_bytes};
use axum::http::{HeaderMap, Request, StatusCode, header};
use std::collections::BTreeSet;
use tower::ServiceExt;

async fn fetch(path: &str, etag: &str) -> (StatusCode, HeaderMap, String) {
    let request = Request::get(path).header(header::IF_NONE_MATCH, etag).body(Body::empty()).expect("a request");
    let (head, body) = router().oneshot(request).await.expect("a response").into_parts();
    let body = to_bytes(body, usize::MAX).await.expect("a body");
    (head.status, head.headers, String::from_utf8_lossy(&body).into_owned())
}

fn text(file: &File) -> &'static str {
    str::from_utf8(file.bytes).expect("text")
}

fn modules() -> impl Iterator<Item = &'static File> {
    FILES.iter().filter(|file| file.name.ends_with(".js") && !file.name.starts_with("vendor/"))
}

/// Returns the text between each occurrence of `start` and the next double quote.
fn quoted_after(file: &File, start: &str) -> Vec<&'static str> {
    text(file).split(start).skip(1).filter_map(|rest| rest.split('"').next()).collect()
}

/// Returns the modules that are loaded with `name`, including itself.
fn static_imports(name: &str) -> BTreeSet<String> {
    let (mut found, mut queue) = (BTreeSet::new(), vec![name.to_owned()]);
    while let Some(next) = queue.pop() {
        let file = find(&format!("{ASSET_PREFIX}{next}"))
            .unwrap_or_else(|| panic!("{name} needs {next}, which does not exist"));
        if !found.insert(next) {
            continue;
        }
        for import in quoted_after(file, " from \"").into_iter().filter(|import| import.ends_with(".js")) {
            let mut path: Vec<_> = file.name.split('/').collect();
            path.truncate(path.len() - 1 - import.matches("../").count());
            path.push(import.trim_start_matches(['.', '/']));
            queue.push(path.join("/"));
        }
    }
    found
}

/// Returns true if a link relative to `/console/` names a file and, optionally, an anchor in it.
fn resolves(link: &str) -> bool {
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    find(path).is_some_and(|file| anchor.is_empty() || text(file).contains(&format!(" id=\"{anchor}\"")))
}

#[test]
fn editor_and_pages_load_on_demand() {
    let shell = static_imports("app.js");
    let bytes: usize = shell.iter().filter_map(|name| find(name)).map(|file| file.bytes.len()).sum();
    assert!(bytes < 100_000, "{bytes} bytes in {shell:?}");
    for module in modules() {
        assert!(!static_imports(module.name).contains("vendor/editor.js"), "{} needs the npm bundle", module.name);
    }
}

#[test]
fn console_links_to_the_manual_resolve() {
    let mut links = Vec::new();
    for module in modules() {
        for start in ["guides/", "concepts/", "reference/", "getting-started"] {
            let found = quoted_after(module, &format!("\"{start}"));
            links.extend(found.iter().map(|rest| (module.name, format!("manual/{start}{rest}"))));
        }
    }
    assert!(links.len() > 20, "{links:?}");
    links.retain(|(_, link)| !resolves(link));
    assert_eq!(links, []);
}

#[test]
fn links_in_pages_resolve() {
    let mut links = BTreeSet::new();
    for page in FILES.iter().chain(MANUAL.iter()).filter(|file| file.content_type().starts_with("text/html")) {
        assert!(!text(page).contains(" style=\""), "{} violates the content security policy", page.name);
        links.extend(quoted_after(page, "=\"/console/").into_iter().map(String::from));
        links.extend(quoted_after(page, "href=\"#").iter().map(|anchor| format!("{}#{anchor}", page.name)));
    }
    assert!(links.contains("manual/guides/console#sign-in"));
    links.retain(|link| !link.is_empty() && !resolves(link));
    assert_eq!(links, BTreeSet::new());
}

#[tokio::test]
async fn pages_are_restricted_and_revalidated() {
    for path in ["/console/", "/console/manual/", "/console/manual/guides/console"] {
        let (status, headers, _) = fetch(path, "").await;
        assert_eq!(status, StatusCode::OK, "{path}");
        let policy = headers[header::CONTENT_SECURITY_POLICY].to_str().expect("text");
        assert!(policy.contains("script-src 'self'; style-src 'self';"), "{policy}");
        assert_eq!(headers[header::CACHE_CONTROL], "no-cache");
        assert_eq!(fetch(path, headers[header::ETAG].to_str().expect("text")).await.0, StatusCode::NOT_MODIFIED);
    }
}

#[tokio::test]
async fn only_current_assets_are_served() {
    let path = format!("/console/{ASSET_PREFIX}app.js");
    assert!(fetch("/console/", "").await.2.contains(&path));
    assert_eq!(fetch(&path, "").await.1[header::CACHE_CONTROL], "max-age=31536000, immutable");
    for path in ["assets/0123456789abcdef/app.js", "nothing.js", "types.d.ts", "manual/nothing"] {
        assert_eq!(fetch(&format!("/console/{path}"), "").await.0, StatusCode::NOT_FOUND, "{path}");
    }
}

#[tokio::test]
async fn qr_code_renders_and_limits_length() {
    let (status, _, svg) = fetch("/console/qr.svg?text=https://hs.example.com", "").await;
    assert!(status == StatusCode::OK && svg.starts_with("<svg") && svg.contains("h1v1"));
    assert_eq!(fetch(&format!("/console/qr.svg?text={}", "a".repeat(513)), "").await.0, StatusCode::BAD_REQUEST);
}
