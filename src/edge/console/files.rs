//! Serves the files that the build script embeds.

use crate::manual::MANUAL;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};

pub struct File {
    pub name: &'static str,
    pub bytes: &'static [u8],
    pub etag: &'static str,
}

pub static FILES: &[File] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

/// The directory that pages load their assets from. Its name is a hash of all assets, so a tab that stays open during
/// an upgrade never mixes modules of two releases: its next import fails, and it reloads.
pub const ASSET_PREFIX: &str = env!("ASSET_PREFIX");

/// Returns the file at a path relative to `/console/`.
pub fn find(path: &str) -> Option<&'static File> {
    let name = path.strip_prefix(ASSET_PREFIX).unwrap_or(path);
    let files = if path.starts_with("manual/") { MANUAL.as_slice() } else { FILES };
    files.iter().find(|file| file.name == name)
}

pub fn serve(path: &str, request: &HeaderMap) -> Response {
    let Some(file) = find(path) else {
        return quorumscale_web::error_page(StatusCode::NOT_FOUND, "Page not found. The console is at /console/.");
    };
    let caching = if path.starts_with(ASSET_PREFIX) { "max-age=31536000, immutable" } else { "no-cache" };
    let headers = [
        (header::CONTENT_TYPE, file.content_type()),
        (header::CONTENT_SECURITY_POLICY, crate::POLICY),
        (header::CACHE_CONTROL, caching),
        (header::ETAG, file.etag),
        // Otherwise the browser would omit the page's origin from write requests.
        (header::REFERRER_POLICY, "same-origin"),
    ];
    if request.get(header::IF_NONE_MATCH).is_some_and(|etag| etag == file.etag) {
        (StatusCode::NOT_MODIFIED, headers).into_response()
    } else {
        (headers, file.bytes).into_response()
    }
}

impl File {
    pub fn content_type(&self) -> &'static str {
        match self.name.rsplit_once('.').map(|(_, extension)| extension) {
            // The pages of the manual have no extension.
            Some("html") | None => "text/html; charset=utf-8",
            Some("js") => "text/javascript; charset=utf-8",
            Some("css") => "text/css; charset=utf-8",
            Some("svg") => "image/svg+xml",
            Some("png") => "image/png",
            Some("woff2") => "font/woff2",
            Some(_) => "text/plain; charset=utf-8",
        }
    }
}
