//! Lets the console load through a load balancer while the replicas run different releases.
//!
//! A page needs dozens of files from its own release. A replica that receives a request for another release's file
//! redirects it to the same path, so that the balancer can pick another replica.

use crate::files::ASSET_PREFIX;
use axum::http::{HeaderValue, Uri, Version, header};
use axum::response::{IntoResponse, Redirect, Response};
use quorumscale_state::State;

/// Browsers give up after 20 redirects.
const MAX_RETRIES: u8 = 18;

/// Returns the redirect for a file that only another replica can serve.
pub fn retry_elsewhere(view: &State, uri: &Uri, version: Version) -> Option<Response> {
    let mut releases = view.replicas().map(|replica| (&replica.version, replica.command_format));
    let first = releases.next()?;
    let target = next_attempt(uri).filter(|_| releases.any(|release| release != first))?;
    let mut response = ([(header::CACHE_CONTROL, "no-store")], Redirect::temporary(&target)).into_response();
    if version < Version::HTTP_2 {
        // A TCP balancer picks a replica only for a new connection.
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    Some(response)
}

fn next_attempt(uri: &Uri) -> Option<String> {
    let path = uri.path().strip_prefix("/console/")?;
    let retries: u8 = uri.query().map_or(Some(0), |query| query.strip_prefix("retry=")?.parse().ok())?;
    let is_foreign = path.starts_with("assets/") && path.is_ascii() && !path.starts_with(ASSET_PREFIX);
    (is_foreign && retries < MAX_RETRIES).then(|| format!("/console/{path}?retry={}", retries + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_foreign_assets_are_retried() {
        let own = format!("{ASSET_PREFIX}app.js");
        for (path, retries) in [("assets/0/app.js", 18), (&own, 0), ("manual/", 0), ("assets/0/a.js?retry=x", 0)] {
            let next = |url: &String| next_attempt(&url.parse().expect("a URL"));
            assert_eq!(std::iter::successors(Some(format!("/console/{path}")), next).count() - 1, retries, "{path}");
        }
    }
}
