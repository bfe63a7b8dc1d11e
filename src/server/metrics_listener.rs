//! Serves the metrics port from the start of the process, so that probes get a response while the replica is still
//! opening its store or waiting to join a cluster.

use super::listen;
use super::listener_limiter::ListenerLimiter;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use quorumscale_config::Config;
use quorumscale_util::supervisor::spawn_until;
use quorumscale_web::TrustedProxies;
use std::sync::{Arc, OnceLock};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

/// The listener on `metrics_listen_addr`, whose routes are supplied once the replica has started.
#[derive(Clone, Default)]
pub struct MetricsListener {
    /// The reason that the replica is waiting to start, if any. It is the body of 503 responses.
    pub waiting: watch::Sender<Option<String>>,
    routes: Arc<OnceLock<Router>>,
}

impl MetricsListener {
    /// Serves `socket` until `stop` is canceled.
    pub fn listen(&self, socket: TcpListener, config: &Config, stop: &CancellationToken) {
        let router = Router::new().fallback(respond).with_state(self.clone());
        let proxies = Arc::new(TrustedProxies::new(config.trusted_proxies.clone()));
        let limiter = ListenerLimiter::new(config.limits, proxies).without_proxy_protocol();
        spawn_until(stop, listen::tcp(socket.into(), None, router, limiter, stop.clone()));
    }

    /// Passes all requests to `router` from now on.
    pub fn serve(self, router: Router) {
        self.routes.get_or_init(|| router);
    }
}

async fn respond(State(listener): State<MetricsListener>, request: Request) -> Response {
    match listener.routes.get().cloned() {
        Some(router) => router.oneshot(request).await.into_response(),
        None if request.uri().path() == "/livez" => "ok\n".into_response(),
        None => {
            let reason = listener.waiting.borrow().clone().unwrap_or_else(|| "starting".into());
            (StatusCode::SERVICE_UNAVAILABLE, reason + "\n").into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    #[tokio::test]
    async fn starting_replica_is_live_but_not_ready() {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        let fetch = async |path: &str| {
            let mut stream = TcpStream::connect(address).await.unwrap();
            stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).await.unwrap();
            let mut response = String::new();
            stream.read_to_string(&mut response).await.unwrap();
            let (head, body) = response.split_once("\r\n\r\n").unwrap();
            format!("{} {}", head.split(' ').nth(1).unwrap(), body.trim())
        };
        let listener = MetricsListener::default();
        listener.listen(socket, &Config::of_text(""), &CancellationToken::new());
        assert_eq!([fetch("/livez").await, fetch("/readyz").await], ["200 ok", "503 starting"]);
        listener.waiting.send_replace(Some("waiting for pod 1".into()));
        assert_eq!(fetch("/readyz").await, "503 waiting for pod 1");

        listener.serve(Router::new().route("/readyz", get(async || "ready")));
        assert_eq!(fetch("/readyz").await, "200 ready");
    }
}
