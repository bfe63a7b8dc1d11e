//! Serves one connection. Clients open a connection for each session, so a connection carries at most one recording.

use crate::Recorder;
use crate::listen::log_refusal;
use crate::session::{self, SessionError};
use crate::tailscaled::Caller;
use bytes::Bytes;
use futures::{StreamExt, stream};
use http::{Method, Request, StatusCode};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto::Builder;
use serde_json::json;
use std::convert::Infallible;
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, block_in_place};
use tokio_util::sync::CancellationToken;

/// How long a connection may stay open without starting a recording.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a caller has to read the last response.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum amount of unprocessed data per connection.
const BUFFER: u32 = 256 << 10;

type Response = http::Response<UnsyncBoxBody<Bytes, Infallible>>;
type Session = JoinHandle<Result<(), SessionError>>;

struct Connection {
    recorder: Arc<Recorder>,
    caller: Caller,
    has_started: AtomicBool,
    /// Canceled when the recording ends or the recorder stops.
    finished: CancellationToken,
}

pub(crate) async fn serve(recorder: Arc<Recorder>, stream: TcpStream, caller: Caller) {
    let finished = recorder.stop.child_token();
    let state = Arc::new(Connection { recorder, caller, has_started: false.into(), finished });
    let service = service_fn(|request| {
        let state = state.clone();
        async move { Ok::<_, Infallible>(state.respond(request).await) }
    });
    let mut builder = Builder::new(TokioExecutor::new());
    builder.http1().max_buf_size(BUFFER as usize);
    builder.http2().max_concurrent_streams(4).initial_connection_window_size(BUFFER);
    let mut connection = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
    let is_unused = async {
        tokio::time::sleep(START_TIMEOUT).await;
        !state.has_started.load(Ordering::Relaxed)
    };
    tokio::select! {
        _ = &mut connection => {}
        true = is_unused => {}
        () = state.finished.cancelled() => {
            connection.as_mut().graceful_shutdown();
            let _ = tokio::time::timeout(CLOSE_TIMEOUT, connection).await;
        }
    }
}

impl Connection {
    async fn respond(&self, request: Request<Incoming>) -> Response {
        let has_acks = match (request.method(), request.uri().path()) {
            (&Method::HEAD, "/v2/record") => return Response::default(),
            (&Method::POST, "/v2/record") => true,
            (&Method::POST, "/record") => false,
            _ => return text(StatusCode::NOT_FOUND, "this server only receives SSH session recordings"),
        };
        if self.has_started.swap(true, Ordering::Relaxed) {
            return text(StatusCode::TOO_MANY_REQUESTS, "open a new connection for each recording");
        }
        let finished = self.finished.clone().drop_guard();
        // The client starts the session when it receives 100 or 200, so storage problems must be found before that.
        let file = match block_in_place(|| self.recorder.store.create(&self.caller.name)) {
            Ok(file) => file,
            Err(error) => {
                log_refusal(&self.caller.name, &error);
                return text(StatusCode::INSUFFICIENT_STORAGE, error);
            }
        };
        let (sender, acks) = mpsc::channel(4);
        let recording =
            session::record(request.into_body(), file, self.caller.clone(), sender, self.recorder.stop.clone());
        // A separate task finishes the file even if the connection is dropped.
        let session = self.recorder.tasks.spawn(async move {
            let _finished = finished;
            recording.await
        });
        if has_acks { acknowledge(acks, session) } else { confirm(session).await }
    }
}

/// Returns the response of version 1, which follows the end of the upload.
async fn confirm(session: Session) -> Response {
    match outcome(session).await {
        Ok(()) => Response::default(),
        Err(error @ SessionError::Store(_)) => text(StatusCode::INSUFFICIENT_STORAGE, error),
        Err(error @ SessionError::Stopped) => text(StatusCode::SERVICE_UNAVAILABLE, error),
        Err(error) => text(StatusCode::BAD_REQUEST, error),
    }
}

/// Returns the response of version 2: a stream of acknowledgments that may end with an error.
fn acknowledge(mut acks: mpsc::Receiver<u64>, session: Session) -> Response {
    let acks = stream::poll_fn(move |cx| acks.poll_recv(cx)).map(|bytes| json!({ "ack": bytes }));
    let error = stream::once(outcome(session)).flat_map(|outcome| stream::iter(outcome.err()));
    let frames = acks.chain(error.map(|error| json!({ "error": error.to_string() })));
    Response::new(
        StreamBody::new(frames.map(|frame| Ok(Frame::data(Bytes::from(format!("{frame}\n")))))).boxed_unsync(),
    )
}

async fn outcome(session: Session) -> Result<(), SessionError> {
    session.await.unwrap_or(Err(SessionError::Stopped))
}

fn text(status: StatusCode, text: impl Display) -> Response {
    let mut response = Response::new(Full::from(format!("{text}\n")).boxed_unsync());
    *response.status_mut() = status;
    response
}
