//! Classifies a request by the headers that browsers set and pages cannot change.

use http::header::{ACCEPT, ORIGIN, UPGRADE};
use http::request::Parts;
use quorumscale_operations::app_sign_in::url_at;
use quorumscale_state::apps::App;

const FETCH_MODE: &str = "sec-fetch-mode";

/// Returns true if the response will be shown as a page.
pub fn wants_page(request: &Parts) -> bool {
    match request.headers.get(FETCH_MODE) {
        _ if request.headers.contains_key(UPGRADE) => false,
        Some(mode) => mode == "navigate",
        None => request.headers.get(ACCEPT).and_then(|it| it.to_str().ok()).is_some_and(|it| it.contains("text/html")),
    }
}

/// Returns true for a request from a browser, even if it isn't for a page.
pub fn is_browser(request: &Parts) -> bool {
    request.headers.contains_key(FETCH_MODE) || request.headers.contains_key(ORIGIN) || wants_page(request)
}

/// Returns true if a page of another origin has started a request that can change something, or a WebSocket.
pub fn is_foreign_write(request: &Parts, app: &App) -> bool {
    if request.method.is_safe() && !request.headers.contains_key(UPGRADE) {
        return false;
    }
    // A page's referrer policy can turn its own `Origin` into `null`, so the newer header takes precedence.
    match (request.headers.get("sec-fetch-site"), request.headers.get(ORIGIN)) {
        (Some(site), _) => site != "same-origin" && site != "none",
        (None, Some(origin)) => !origin.as_bytes().eq_ignore_ascii_case(url_at(app, "").as_bytes()),
        (None, None) => false,
    }
}
