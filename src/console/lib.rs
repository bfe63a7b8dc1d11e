//! Serves the web console at `/console/` from files embedded in the binary. The console does everything through the
//! REST API (`/api/v1`), and browsers sign in through `quorumscale_api::console`.
//!
//! It uses plain JavaScript modules and no framework. The first page is about 55 KB, the others load on demand, and the
//! build needs neither npm nor a bundler. `tsc` checks the types, which are declared in comments and in
//! `assets/types.d.ts`.

#![forbid(unsafe_code)]

use axum::Router;
use axum::extract::{Extension, Path, Query};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use qrcodegen::{QrCode, QrCodeEcc};
use quorumscale_cluster::Cluster;
use quorumscale_state::State;
use serde::Deserialize;
use sha2::{Digest, Sha256};
use std::fmt::Write;

macro_rules! files {
    ($($name:literal)*) => {
        &[$(($name, include_str!(concat!("assets/", $name)))),*]
    };
}

const FILES: &[(&str, &str)] = files! {
    "index.html" "style.css" "app.js" "api.js" "dom.js" "dns.js" "wireguard.js" "diff.js" "hujson.js" "diagram.js"
    "replicas.js" "signin.js" "overview.js" "machines.js" "machine.js" "attributes.js" "client.js" "approve.js" "add.js" "policy.js" "users.js" "keys.js"
    "network.js" "cluster.js" "audit.js" "logstream.js" "connection.js" "status.js" "events.js" "distances.js" "settings.js"
    "webhooks.js" "services.js"
};

/// Restricts the console to its own files and to requests to this server. [`policy`] extends the last directive.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'; connect-src 'self'";

/// The maximum length of the text in a QR code, which is a server URL.
const MAX_QR_TEXT: usize = 512;

/// Serves the console's files. With a [`Cluster`] as an extension, the console can check which replicas are running.
pub fn router() -> Router {
    Router::new()
        .route("/console", get(async || Redirect::permanent("/console/")))
        .route("/console/", get(index))
        .route("/console/qr.svg", get(qr_code))
        .route("/console/{name}", get(async |Path(name): Path<String>, headers: HeaderMap| file(&name, &headers)))
}

async fn index(cluster: Option<Extension<Cluster>>, headers: HeaderMap) -> Response {
    let mut response = file("index.html", &headers);
    let policy = cluster.and_then(|cluster| HeaderValue::try_from(policy(&cluster.view())).ok());
    if let Some(policy) = policy {
        response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, policy);
    }
    response
}

/// Returns a content security policy that allows requests to each replica's `/livez`, so that the console links only to
/// replicas that respond. CSP syntax can't express IPv6 addresses.
fn policy(view: &State) -> String {
    let mut policy = POLICY.to_owned();
    for address in view.replicas().filter_map(|replica| replica.client_addresses.first()).filter(|ip| ip.is_ipv4()) {
        let _ = write!(policy, " http://{address}:*/livez https://{address}:*/livez");
    }
    policy
}

fn file(name: &str, headers: &HeaderMap) -> Response {
    let Some((_, text)) = FILES.iter().find(|(known, _)| *known == name) else {
        return quorumscale_web::error_page(StatusCode::NOT_FOUND, "Page not found. The console is at /console/.");
    };
    // The ETag is a content hash, so browsers never mix files from two releases.
    let tag = format!("\"{}\"", hex::encode(&Sha256::digest(text.as_bytes())[..12]));
    let is_known = headers.get(header::IF_NONE_MATCH).is_some_and(|known| known.as_bytes() == tag.as_bytes());
    let kind = match name.rsplit('.').next() {
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        _ => "text/html; charset=utf-8",
    };
    let mut response = if is_known { StatusCode::NOT_MODIFIED.into_response() } else { text.into_response() };
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    // Otherwise the browser would omit the page's origin from write requests.
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    if let Ok(tag) = HeaderValue::from_str(&tag) {
        headers.insert(header::ETAG, tag);
    }
    response
}

#[derive(Deserialize)]
struct QrText {
    text: String,
}

/// Renders text as a QR code for phones to scan.
async fn qr_code(Query(QrText { text }): Query<QrText>) -> Response {
    let code = (text.len() <= MAX_QR_TEXT).then(|| QrCode::encode_text(&text, QrCodeEcc::Medium).ok()).flatten();
    let Some(code) = code else {
        let reason = format!("the text for a QR code must be at most {MAX_QR_TEXT} bytes, got {}\n", text.len());
        return (StatusCode::BAD_REQUEST, reason).into_response();
    };
    let size = code.size();
    let mut dots = String::new();
    for (x, y) in (0..size).flat_map(|y| (0..size).map(move |x| (x, y))).filter(|(x, y)| code.get_module(*x, *y)) {
        let _ = write!(dots, "M{} {}h1v1h-1z", x + 4, y + 4);
    }
    let side = size + 8;
    let svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {side} {side}\" shape-rendering=\"crispEdges\">\
         <rect width=\"{side}\" height=\"{side}\" fill=\"#fff\"/><path d=\"{dots}\"/></svg>"
    );
    ([(header::CONTENT_TYPE, "image/svg+xml"), (header::CACHE_CONTROL, "public, max-age=86400")], svg).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::{Body, to_bytes};
    use axum::http::Request;
    use tower::ServiceExt;

    async fn fetch(path: &str, tag: &str) -> (StatusCode, HeaderMap, String) {
        let request = Request::get(path).header(header::IF_NONE_MATCH, tag).body(Body::empty()).expect("a request");
        let response = router().oneshot(request).await.expect("a response");
        let (head, body) = response.into_parts();
        let body = to_bytes(body, usize::MAX).await.expect("a body");
        (head.status, head.headers, String::from_utf8_lossy(&body).into_owned())
    }

    #[tokio::test]
    async fn all_referenced_assets_exist() {
        for (name, text) in FILES {
            let quoted = text.split(['"', '\'']);
            for loaded in quoted.filter(|part| part.ends_with(".js") && !part.contains(' ')) {
                let loaded = loaded.trim_start_matches("./");
                assert!(FILES.iter().any(|(known, _)| *known == loaded), "{name} loads {loaded}");
            }
        }
    }

    #[tokio::test]
    async fn first_page_is_small_and_self_contained() {
        let first = [
            "index.html",
            "style.css",
            "app.js",
            "api.js",
            "dom.js",
            "replicas.js",
            "signin.js",
            "overview.js",
            "connection.js",
            "status.js",
        ];
        let bytes: usize = FILES.iter().filter(|(name, _)| first.contains(name)).map(|(_, text)| text.len()).sum();
        assert!(bytes < 100_000, "{bytes} bytes");
        let (status, headers, _) = fetch("/console/", "").await;
        assert_eq!(status, StatusCode::OK);
        assert!(headers[header::CONTENT_SECURITY_POLICY].to_str().expect("text").contains("script-src 'self';"));
        let tag = headers[header::ETAG].to_str().expect("text").to_owned();
        assert_eq!(fetch("/console/", &tag).await.0, StatusCode::NOT_MODIFIED);
        assert_eq!(fetch("/console/nothing.js", "").await.0, StatusCode::NOT_FOUND);
    }

    #[tokio::test]
    async fn qr_code_renders_and_limits_length() {
        let (status, _, svg) = fetch("/console/qr.svg?text=https://hs.example.com", "").await;
        assert!(status == StatusCode::OK && svg.starts_with("<svg") && svg.contains("h1v1"));
        assert_eq!(fetch(&format!("/console/qr.svg?text={}", "a".repeat(513)), "").await.0, StatusCode::BAD_REQUEST);
    }
}
