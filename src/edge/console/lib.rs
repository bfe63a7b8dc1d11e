//! Serves the web console at `/console/` from files embedded in the binary. The console does everything through the
//! REST API (`/api/v1`), and browsers sign in through `quorumscale_api::console`.
//!
//! It uses plain JavaScript modules and no framework. `tsc` checks the types, which are declared in comments and in
//! `types.d.ts` files. The build script (`build/main.rs`) adds the manual and, if npm is available, the policy editor.

#![forbid(unsafe_code)]

mod files;
mod manual;
mod markdown;
mod mixed_releases;
#[cfg(test)]
mod tests;

use axum::Router;
use axum::extract::{Extension, Path, Query};
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, Version, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use qrcodegen::{QrCode, QrCodeEcc};
use quorumscale_state::State;
use serde::Deserialize;
use std::fmt::Write;
use std::sync::Arc;
use std::sync::LazyLock;

/// Restricts the console to its own files and to requests to this server. [`policy`] extends the last directive.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'; connect-src 'self'";

/// The maximum length of the text in a QR code, which is a server URL.
const MAX_QR_TEXT: usize = 512;

/// Serves the console's files. If a request has the current [`State`] as an extension, the console can check which
/// replicas are running.
pub fn router() -> Router {
    Router::new()
        .route("/console", get(async || Redirect::permanent("/console/")))
        .route("/console/", get(index))
        .route("/console/qr.svg", get(qr_code))
        .route("/console/manual", get(async || Redirect::permanent("/console/manual/")))
        .route("/console/{*path}", get(file))
}

async fn index(view: Option<Extension<Arc<State>>>, headers: HeaderMap) -> Response {
    let mut response = files::serve("index.html", &headers);
    let policy = view.and_then(|view| HeaderValue::try_from(policy(&view)).ok());
    if let Some(policy) = policy {
        response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, policy);
    }
    response
}

async fn file(
    Path(path): Path<String>,
    view: Option<Extension<Arc<State>>>,
    uri: Uri,
    version: Version,
    headers: HeaderMap,
) -> Response {
    if let Some(redirect) = view.and_then(|view| mixed_releases::retry_elsewhere(&view, &uri, version)) {
        return redirect;
    }
    if path.starts_with("manual/") && LazyLock::get(&manual::MANUAL).is_none() {
        // Rendering the manual must not hold up a thread that also runs Raft.
        let _ = tokio::task::spawn_blocking(|| LazyLock::force(&manual::MANUAL)).await;
    }
    files::serve(&path, &headers)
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
