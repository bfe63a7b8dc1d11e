//! Serves Prometheus metrics and debug pages on `metrics_listen_addr`.
//!
//! Components record metrics with the `metrics` crate's macros, using names that start with `quorumscale_`, and provide
//! their own [`Page`]s.

use axum::Router;
use axum::http::header;
use axum::routing::{MethodRouter, get};
use metrics_exporter_prometheus::{BuildError, Matcher, PrometheusBuilder, PrometheusHandle};
use serde_json::Number;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

/// How often histogram samples are aggregated, so that they don't pile up between scrapes.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

/// Histogram buckets for durations, from a fast disk sync up to a timeout.
const SECONDS: [f64; 16] =
    [0.000_1, 0.000_2, 0.000_5, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0];
/// Histogram buckets for batch sizes.
const COUNTS: [f64; 11] = [1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0, 1024.0];

/// A handle for rendering the metrics. Cloning is cheap.
#[derive(Clone)]
pub struct Handle(PrometheusHandle);

impl Handle {
    /// Returns the current values, keyed by name and labels. For histograms, only `_count` and `_sum` are included.
    pub fn values(&self) -> BTreeMap<String, Number> {
        let text = self.0.render();
        let lines = text.lines().filter(|line| !line.starts_with('#') && !line.contains("_bucket{"));
        let named = lines.filter_map(|line| line.rsplit_once(' '));
        // Skip NaN, which JSON can't represent.
        named.filter_map(|(name, value)| Some((name.to_owned(), value.parse().ok()?))).collect()
    }
}

/// A recorder is already installed, or the upkeep thread could not be started.
#[derive(Debug, thiserror::Error)]
pub enum InstallError {
    #[error("cannot install the metrics recorder: {0}")]
    Recorder(#[from] BuildError),
    #[error("cannot start the metrics thread: {0}")]
    Thread(#[from] std::io::Error),
}

/// Installs the process-wide recorder. Call this once, before creating anything that records metrics.
pub fn install() -> Result<Handle, InstallError> {
    let handle = builder()?.install_recorder()?;
    crate::help::register();
    let upkeep = handle.clone();
    // Like the recorder, this thread lives as long as the process.
    let keep = move || loop {
        std::thread::sleep(UPKEEP_INTERVAL);
        upkeep.run_upkeep();
    };
    std::thread::Builder::new()
        .name("metrics".into())
        .spawn(|| quorumscale_util::supervisor::supervised_thread(keep))?;
    Ok(Handle(handle))
}

/// Returns a builder that picks histogram buckets by the metric's unit suffix. Unlike summaries, histograms can be
/// aggregated across replicas.
fn builder() -> Result<PrometheusBuilder, BuildError> {
    let mut builder = PrometheusBuilder::new().set_buckets_for_metric(Matcher::Suffix("_seconds".into()), &SECONDS)?;
    for counted in ["_entries", "_writes", "_reports"] {
        builder = builder.set_buckets_for_metric(Matcher::Suffix(counted.into()), &COUNTS)?;
    }
    Ok(builder)
}

/// A page under `/debug/`.
pub struct Page {
    /// The path relative to `/debug/`: lowercase letters, digits and dashes. A path with a trailing slash also matches
    /// its subpaths, which the handler receives as `Option<Path<String>>`.
    pub path: &'static str,
    /// The description shown in the index.
    pub title: &'static str,
    pub handler: MethodRouter,
}

/// Returns a router that serves `/metrics` in the Prometheus text format and, behind `guard`, the `pages` and their
/// index at `/debug/`. Page paths must be unique.
pub fn router(handle: Handle, mut pages: Vec<Page>, guard: impl FnOnce(Router) -> Router) -> Router {
    let text = get(async move || metrics(&handle));
    pages.push(Page { path: "varz", title: "Alias for /metrics", handler: text.clone() });
    let mut index = String::from("Quorumscale\n\n/metrics  Prometheus metrics\n");
    for page in &pages {
        // Writing to a string cannot fail.
        let _ = writeln!(index, "/debug/{}  {}", page.path, page.title);
    }
    let index = get(async move || index);
    let router = Router::new().route("/debug", index.clone()).route("/debug/", index);
    guard(pages.into_iter().fold(router, with_page)).route("/metrics", text)
}

fn with_page(router: Router, Page { path, handler, .. }: Page) -> Router {
    let path = format!("/debug/{path}");
    let Some(folder) = path.strip_suffix('/') else { return router.route(&path, handler) };
    router.route(folder, handler.clone()).route(&path, handler.clone()).route(&format!("{path}{{*below}}"), handler)
}

fn metrics(handle: &Handle) -> ([(header::HeaderName, &'static str); 1], String) {
    ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], handle.0.render())
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::{Body, to_bytes};
    use axum::extract::Path;
    use axum::http::{Request, StatusCode};
    use tower::ServiceExt;

    fn local_handle() -> (metrics_exporter_prometheus::PrometheusRecorder, Handle) {
        let recorder = PrometheusBuilder::new().build_recorder();
        let handle = Handle(recorder.handle());
        (recorder, handle)
    }

    async fn fetch(router: Router, path: &str) -> (StatusCode, String) {
        let response = router.oneshot(Request::get(path).body(Body::empty()).unwrap()).await.unwrap();
        let status = response.status();
        let body = to_bytes(response.into_body(), 100_000).await.unwrap();
        (status, String::from_utf8(body.to_vec()).unwrap())
    }

    #[tokio::test]
    async fn recorded_metrics_are_served() {
        let (recorder, handle) = local_handle();
        ::metrics::with_local_recorder(&recorder, || {
            ::metrics::counter!("quorumscale_test_total", "kind" => "a").increment(3);
        });
        let (status, text) = fetch(router(handle, vec![], |_| Router::new()), "/metrics").await;
        assert_eq!(status, StatusCode::OK);
        assert!(text.contains("quorumscale_test_total{kind=\"a\"} 3"), "{text}");
    }

    #[tokio::test]
    async fn varz_serves_metrics_behind_guard() {
        let (recorder, handle) = local_handle();
        ::metrics::with_local_recorder(&recorder, || ::metrics::counter!("quorumscale_test_total").increment(3));
        let open = router(handle.clone(), vec![], |pages| pages);
        assert_eq!(fetch(open.clone(), "/debug/varz").await, fetch(open, "/metrics").await);
        let closed = router(handle, vec![], |_| Router::new());
        assert_eq!(fetch(closed, "/debug/varz").await.0, StatusCode::NOT_FOUND);
    }

    #[test]
    fn values_omit_histogram_buckets() {
        let recorder = builder().unwrap().build_recorder();
        ::metrics::with_local_recorder(&recorder, || {
            ::metrics::counter!("quorumscale_test_total", "kind" => "a b").increment(3);
            ::metrics::histogram!("quorumscale_test_seconds").record(0.5);
            ::metrics::gauge!("quorumscale_test_nothing").set(f64::NAN);
        });
        let values = serde_json::to_value(Handle(recorder.handle()).values()).unwrap();
        let expected = serde_json::json!({
            "quorumscale_test_total{kind=\"a b\"}": 3, "quorumscale_test_seconds_sum": 0.5, "quorumscale_test_seconds_count": 1,
        });
        assert_eq!(values, expected);
    }

    #[test]
    fn durations_and_counts_are_histograms() {
        let recorder = builder().unwrap().build_recorder();
        ::metrics::with_local_recorder(&recorder, || {
            ::metrics::histogram!("quorumscale_test_seconds").record(0.03);
            ::metrics::histogram!("quorumscale_test_batch_entries").record(3.0);
        });
        let text = recorder.handle().render();
        for line in [
            "quorumscale_test_seconds_bucket{le=\"0.02\"} 0",
            "quorumscale_test_seconds_bucket{le=\"0.05\"} 1",
            "quorumscale_test_batch_entries_bucket{le=\"4\"} 1",
        ] {
            assert!(text.contains(line), "{line} in {text}");
        }
    }

    #[tokio::test]
    async fn index_lists_served_pages() {
        let (_recorder, handle) = local_handle();
        let page = || Page { path: "thing", title: "A thing", handler: get(async || "inside\n") };
        let router = router(handle, vec![page()], |pages| pages);
        let (_, index) = fetch(router.clone(), "/debug/").await;
        assert!(index.contains("/debug/thing  A thing"), "{index}");
        assert_eq!(fetch(router.clone(), "/debug/thing").await, (StatusCode::OK, "inside\n".into()));
        assert_eq!(fetch(router, "/debug/other").await.0, StatusCode::NOT_FOUND);
    }

    #[tokio::test]
    async fn trailing_slash_page_matches_subpaths() {
        let (_recorder, handle) = local_handle();
        let handler = get(async |below: Option<Path<String>>| below.map_or("itself".into(), |Path(below)| below));
        let router = router(handle, vec![Page { path: "folder/", title: "", handler }], |pages| pages);
        for (path, text) in [("folder", "itself"), ("folder/", "itself"), ("folder/a", "a"), ("folder/a/b", "a/b")] {
            assert_eq!(fetch(router.clone(), &format!("/debug/{path}")).await, (StatusCode::OK, text.into()), "{path}");
        }
    }
}
