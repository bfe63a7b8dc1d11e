//! `/debug/pprof/`: CPU profiles for `go tool pprof` and compatible tools.
//!
//! The paths match Go's `net/http/pprof`. For profiles that exist only in Go, the response suggests an alternative.

mod file;
mod format;
mod sampling;

use super::vars::command_line;
use axum::extract::{Path, Query};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE, HOST};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use quorumscale_web::Page;
use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

/// The default profile duration in seconds, which matches Go's default.
const SECONDS: u64 = 30;
/// The range of allowed profile durations, in seconds.
const SECONDS_ALLOWED: RangeInclusive<u64> = 1..=120;

/// Go's pprof pages that are not supported, each with a suggested alternative.
const UNSUPPORTED: [(&str, &str); 8] = [
    ("allocs", "allocation profiles are not supported: see /debug/vars or /debug/statsviz for memory usage"),
    ("block", "block profiles are not supported: see /metrics for write, disk sync and propagation latencies"),
    ("goroutine", "this server has no goroutines: see /debug/vars for thread and task counts"),
    ("heap", "heap profiles are not supported: see /debug/vars or /debug/statsviz for memory usage"),
    ("mutex", "mutex profiles are not supported: use /debug/pprof/profile for a CPU profile"),
    ("symbol", "symbol lookup is not needed: profiles already include function names"),
    ("threadcreate", "thread creation profiles are not supported: see /debug/vars for the thread count"),
    ("trace", "execution traces are not supported: set log.level to trace for detailed logs"),
];

#[derive(Debug, thiserror::Error)]
enum ProfileError {
    #[error("seconds={0}: must be an integer from {from} to {to}", from = SECONDS_ALLOWED.start(), to = SECONDS_ALLOWED.end())]
    Seconds(String),
    #[error("a profile is already in progress: try again when it finishes, in at most {to} s", to = SECONDS_ALLOWED.end())]
    Busy,
    #[error("cannot write temporary files to {0:?}: {1}; make it writable, or set TMPDIR to another directory")]
    Directory(PathBuf, rustix::io::Errno),
    #[error("profiling failed: {0}")]
    Failed(String),
}

impl IntoResponse for ProfileError {
    fn into_response(self) -> Response {
        let status = match self {
            Self::Seconds(_) => StatusCode::BAD_REQUEST,
            Self::Busy => StatusCode::CONFLICT,
            Self::Directory(..) | Self::Failed(_) => StatusCode::INTERNAL_SERVER_ERROR,
        };
        refused(status, &self.to_string())
    }
}

/// Serves the index page or the profile named by `subpath`.
pub async fn page(
    subpath: Option<Path<String>>,
    Query(query): Query<HashMap<String, String>>,
    headers: HeaderMap,
) -> Response {
    match subpath.as_ref().map_or("", |Path(subpath)| subpath.as_str()) {
        "" => index(&headers).into_response(),
        "cmdline" => command_line().join("\0").into_response(),
        "profile" => match profile(query.get("seconds")).await {
            Ok(file) => {
                let kind = (CONTENT_TYPE, "application/octet-stream");
                ([kind, (CONTENT_DISPOSITION, "attachment; filename=\"profile.pb.gz\"")], file).into_response()
            }
            Err(error) => error.into_response(),
        },
        other => match UNSUPPORTED.iter().find(|(name, _)| *name == other) {
            Some((_, instead)) => refused(StatusCode::NOT_IMPLEMENTED, instead),
            None => refused(StatusCode::NOT_FOUND, "unknown profile: see /debug/pprof/ for the available profiles"),
        },
    }
}

async fn profile(seconds: Option<&String>) -> Result<Vec<u8>, ProfileError> {
    let seconds = match seconds {
        None => SECONDS,
        Some(text) => {
            let number = text.parse().ok().filter(|number| SECONDS_ALLOWED.contains(number));
            number.ok_or_else(|| ProfileError::Seconds(text.clone()))?
        }
    };
    sampling::profile(Duration::from_secs(seconds)).await
}

/// Builds an error response. `go tool pprof` displays the message only if the `X-Go-Pprof` header is set.
fn refused(status: StatusCode, text: &str) -> Response {
    (status, [("x-go-pprof", "1")], format!("{text}\n")).into_response()
}

fn index(headers: &HeaderMap) -> Page {
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or("127.0.0.1:9090");
    let page = Page::new("Profiles", "CPU profiling")
        .text("With Go installed, run this command to collect a 30-second profile and open it in a browser:")
        .command(&format!("go tool pprof -http=: http://{host}/debug/pprof/profile"))
        .link("/debug/pprof/profile", "profile: download a CPU profile (?seconds=1 to 120)")
        .link("/debug/pprof/cmdline", "cmdline: the server's command line")
        .note("Profiles exclude time spent in the C library, which is mostly system calls.")
        .section("Unsupported Go profiles");
    UNSUPPORTED.iter().fold(page, |page, (name, instead)| page.note(&format!("{name}: {instead}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::to_bytes;

    async fn get_page(subpath: &str, seconds: Option<&str>) -> (StatusCode, String) {
        let query = seconds.map(|seconds| ("seconds".to_owned(), seconds.to_owned())).into_iter().collect();
        let response = page(Some(Path(subpath.to_owned())), Query(query), HeaderMap::new()).await;
        let status = response.status();
        let text = to_bytes(response.into_body(), 10_000).await.unwrap();
        (status, String::from_utf8(text.to_vec()).unwrap())
    }

    #[tokio::test]
    async fn profile_duration_is_bounded() {
        for seconds in ["0", "121", "-1", "1.5", "long", ""] {
            let (status, text) = get_page("profile", Some(seconds)).await;
            assert_eq!(status, StatusCode::BAD_REQUEST, "{seconds}");
            assert!(text.starts_with(&format!("seconds={seconds}: ")) && text.contains("from 1 to 120"), "{text}");
        }
    }

    #[tokio::test]
    async fn unsupported_profiles_suggest_alternatives() {
        for (name, instead) in
            [("heap", "/debug/vars"), ("goroutine", "/debug/vars"), ("mutex", "/debug/pprof/profile")]
        {
            let (status, text) = get_page(name, None).await;
            assert_eq!(status, StatusCode::NOT_IMPLEMENTED, "{name}");
            assert!(text.contains(instead), "{name}: {text}");
        }
        assert_eq!(get_page("nonsense", None).await.0, StatusCode::NOT_FOUND);
    }
}
