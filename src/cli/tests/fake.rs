//! A fake server that returns canned responses and records requests.

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, UnixListener};

/// A request that was received.
#[derive(Clone, Debug)]
pub(super) struct ReceivedRequest {
    /// The method and path, such as `GET /api/v1/node?user=alice`.
    pub(super) line: String,
    pub(super) body: String,
    pub(super) idempotency_key: Option<String>,
    pub(super) authorization: Option<String>,
}

type Handler = Arc<dyn Fn(&ReceivedRequest) -> Response<Full<Bytes>> + Send + Sync>;

pub(super) struct Fake {
    dir: tempfile::TempDir,
    requests: Arc<Mutex<Vec<ReceivedRequest>>>,
    /// The URL, such as `http://127.0.0.1:PORT`.
    pub(super) url: String,
    // Dropping the runtime at the end of the test closes its listeners and connections.
    _runtime: tokio::runtime::Runtime,
}

impl Fake {
    /// Starts a server on a Unix socket and a TCP port that responds using this function.
    pub(super) fn new(handler: impl Fn(&ReceivedRequest) -> (u16, String) + Send + Sync + 'static) -> Self {
        Self::with_headers(&[], handler)
    }

    /// Like [`Fake::new`], and adds these headers to every response.
    pub(super) fn with_headers(
        headers: &'static [(&str, &str)],
        handler: impl Fn(&ReceivedRequest) -> (u16, String) + Send + Sync + 'static,
    ) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let requests = Arc::new(Mutex::new(Vec::new()));
        let handler: Handler = Arc::new(move |request| {
            let (status, body) = handler(request);
            let response =
                headers.iter().fold(Response::builder(), |response, (name, value)| response.header(*name, *value));
            response.status(status).body(Full::new(Bytes::from(body))).expect("the response should be valid")
        });
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let url = {
            let _guard = runtime.enter();
            let unix = UnixListener::bind(dir.path().join("s")).unwrap();
            let std_tcp = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
            std_tcp.set_nonblocking(true).unwrap();
            let tcp = TcpListener::from_std(std_tcp).unwrap();
            let url = format!("http://{}", tcp.local_addr().unwrap());
            let (a, b) = (handler.clone(), requests.clone());
            runtime.spawn(async move {
                while let Ok((stream, _)) = unix.accept().await {
                    tokio::spawn(serve(stream, a.clone(), b.clone()));
                }
            });
            let (a, b) = (handler, requests.clone());
            runtime.spawn(async move {
                while let Ok((stream, _)) = tcp.accept().await {
                    tokio::spawn(serve(stream, a.clone(), b.clone()));
                }
            });
            url
        };
        Self { dir, requests, url, _runtime: runtime }
    }

    /// Starts a server that always returns this response.
    pub(super) fn responding(status: u16, body: impl Into<String>) -> Self {
        let body = body.into();
        Self::new(move |_| (status, body.clone()))
    }

    /// Starts a server that rejects every request with this detail.
    pub(super) fn rejecting(status: u16, detail: &str) -> Self {
        let body = serde_json::json!({ "title": "no", "status": status, "detail": detail });
        Self::responding(status, body.to_string())
    }

    pub(super) fn socket(&self) -> PathBuf {
        self.path().join("s")
    }

    pub(super) fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Returns all requests so far.
    pub(super) fn requests(&self) -> Vec<ReceivedRequest> {
        self.requests.lock().unwrap().clone()
    }

    /// Returns the method and path of all requests so far.
    pub(super) fn lines(&self) -> Vec<String> {
        self.requests().into_iter().map(|request| request.line).collect()
    }

    /// Returns the request, if there was exactly one.
    pub(super) fn only_request(&self) -> ReceivedRequest {
        let [request] = self.requests().try_into().expect("there should be exactly one request");
        request
    }
}

async fn serve<S>(stream: S, handler: Handler, requests: Arc<Mutex<Vec<ReceivedRequest>>>)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let service = service_fn(move |request: Request<Incoming>| {
        let (handler, requests) = (handler.clone(), requests.clone());
        async move {
            let header = |name: &str| request.headers().get(name).map(|value| value.to_str().unwrap().to_owned());
            let mut received = ReceivedRequest {
                line: format!("{} {}", request.method(), request.uri()),
                body: String::new(),
                idempotency_key: header("idempotency-key"),
                authorization: header("authorization"),
            };
            let body = request.into_body().collect().await?.to_bytes();
            received.body = String::from_utf8_lossy(&body).into_owned();
            requests.lock().unwrap().push(received.clone());
            Ok::<_, hyper::Error>(handler(&received))
        }
    });
    // An error means that the client closed the connection.
    let _ = hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
}
