//! Chooses the thread that handles a request, so that a slow handler cannot delay relays and maps.

use crate::Options;
use axum::body::{Body, Bytes, HttpBody};
use axum::extract::{MatchedPath, Request};
use axum::http::{Extensions, Method};
use axum::middleware::Next;
use axum::response::Response;
use futures::future::BoxFuture;
use futures::{FutureExt, Stream, StreamExt};
use hyper::body::{Frame, SizeHint};
use quorumscale_admin::auth::Principal;
use quorumscale_limits::workers::on_behalf_of;
use quorumscale_limits::{MinimumRate, RequestPermit};
use quorumscale_util::boxed;
use quorumscale_util::request_id::TraceId;
use quorumscale_util::work::{Account, inherit, steps};
use std::io;
use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, ready};
use tokio::sync::mpsc;
use tracing::Instrument;

/// Counts a request toward its limits. Also an extension of the request.
type Permits = Arc<Vec<RequestPermit>>;

const LARGE_BODY: u64 = 32 << 10;
/// A larger response is passed to its connection in parts of this size.
const RESPONSE_PART: usize = 64 << 10;
/// The number of nodes above which a list takes too long for an async worker.
const LARGE_TAILNET: usize = 500;

/// The lanes for the default tailnet's large requests.
static READS: LazyLock<Arc<Account>> = LazyLock::new(Arc::default);
static WRITES: LazyLock<Arc<Account>> = LazyLock::new(Arc::default);
static DOWNLOADS: LazyLock<Arc<Account>> = LazyLock::new(Arc::default);

/// Returns true for a body that is large, or of unknown size.
pub fn is_large(body: &Body) -> bool {
    body.size_hint().upper().is_none_or(|size| size > LARGE_BODY)
}

/// Handles a request whose tailnet has been selected. A delayed refusal holds none of its `permits`.
pub(crate) async fn run(principal: &str, permits: Vec<RequestPermit>, mut request: Request, next: Next) -> Response {
    let permits = Permits::new(permits);
    request.extensions_mut().insert(permits.clone());
    let Some(options) = request.extensions().get::<Arc<Options>>().cloned() else { return next.run(request).await };
    let matched = request.extensions().get::<MatchedPath>().cloned();
    let path = matched.as_ref().map_or("", MatchedPath::as_str);
    // An operator needs these most when the replica is busy.
    let is_status = ["/api/v1/health", "/api/v1/cluster"].iter().any(|prefix| path.starts_with(prefix));
    let lane = match options.cluster.account() {
        Some(account) => Some(account),
        None if is_status => None,
        // A search reads the whole log, which can be long in a small tailnet too.
        None if path == "/api/v1/audit" => Some(&*READS),
        None if request.method() == Method::GET => {
            let view = options.cluster.view();
            let has_large_policy = view.policy().is_some_and(|policy| policy.text.len() as u64 > LARGE_BODY);
            (has_large_policy || view.node_count() > LARGE_TAILNET).then_some(&*READS)
        }
        None => is_large(request.body()).then_some(&*WRITES),
    };
    let is_charged = request.body().size_hint().upper() > Some(LARGE_BODY);
    let response = on_behalf_of(&principal.to_owned(), next.run(request)).boxed();
    let response = match lane {
        Some(lane) => lane.serve(response).await,
        None => steps::measured(path, response).await,
    };
    if is_charged && !response.status().is_success() {
        drop(permits);
        tokio::time::sleep(options.cluster.charge_refusal(principal)).await;
        return response;
    }
    if permits.is_empty() { response } else { hold_until_sent(response, permits) }
}

/// Keeps a request's permits until its response has been sent, if that is large and held in memory. Otherwise, a client
/// could fill the memory with responses that it doesn't read.
pub(crate) fn hold_until_sent<P: Send + 'static>(response: Response, permits: P) -> Response {
    let Some(unsent) = response.body().size_hint().exact().filter(|size| *size > RESPONSE_PART as u64) else {
        return response;
    };
    response.map(|body| {
        let (sender, parts) = mpsc::channel(1);
        // A blocked connection doesn't poll its body, so only another task can give up on a slow reader.
        boxed::spawn(async move {
            send_in_parts(body, &sender).await;
            drop(permits);
        });
        Body::new(PartsBody { parts, unsent })
    })
}

async fn send_in_parts(body: Body, reader: &mpsc::Sender<Bytes>) {
    let (mut frames, mut rate) = (body.into_data_stream(), MinimumRate::default());
    while let Some(Ok(frame)) = frames.next().await {
        for part in frame.chunks(RESPONSE_PART) {
            // A slice in the connection's buffer would keep the whole response in memory.
            if !rate.send(reader, Bytes::copy_from_slice(part), part.len()).await {
                return;
            }
        }
    }
}

/// A body of a known size, which fails if its parts end early.
struct PartsBody {
    parts: mpsc::Receiver<Bytes>,
    unsent: u64,
}

impl HttpBody for PartsBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let this = self.get_mut();
        Poll::Ready(match ready!(this.parts.poll_recv(cx)) {
            Some(part) => {
                this.unsent = this.unsent.saturating_sub(part.len() as u64);
                Some(Ok(Frame::data(part)))
            }
            None => (this.unsent > 0).then(|| Err(io::ErrorKind::TimedOut.into())),
        })
    }

    fn is_end_stream(&self) -> bool {
        self.unsent == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.unsent)
    }
}

/// Computes the parts of a response's body in a lane. The body is polled after the request has left its lane, on the async
/// worker that serves the connection.
pub(crate) fn stream_in_lane<I>(parts: I) -> impl Stream<Item = I::Item> + Send + 'static
where
    I: Iterator + Send + 'static,
    I::Item: Send + 'static,
{
    let lane = Account::current().unwrap_or_else(|| Arc::clone(&DOWNLOADS));
    let next = move |mut parts: I| {
        let step = async move {
            let part = Iterator::next(&mut parts);
            part.map(|part| (part, parts))
        };
        lane.run(step.boxed())
    };
    StreamExt::fuse(futures::stream::unfold(parts, next))
}

/// Runs a part of a request that continues if the client disconnects. It keeps the request's lane, ID and permits. The
/// result is `None` if it panics.
pub(crate) fn detach<T: Send + 'static>(
    request: &Extensions,
    task: BoxFuture<'static, T>,
) -> BoxFuture<'static, Option<T>> {
    let permits = request.get::<Permits>().cloned();
    let principal = request.get::<Principal>().map(|principal| principal.actor.to_string()).unwrap_or_default();
    let task = on_behalf_of(&principal, task).in_current_span();
    let task = TraceId::current().unwrap_or_else(TraceId::random).scope(task).boxed();
    let (sender, receiver) = tokio::sync::oneshot::channel();
    boxed::spawn(inherit(async move {
        let result = task.await;
        drop(permits);
        _ = sender.send(result);
    }));
    receiver.map(Result::ok).boxed()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn large_response_holds_its_permits_until_it_is_sent() {
        let permits = Arc::new(());
        let respond = |text: String| hold_until_sent(Response::new(Body::from(text)), Arc::clone(&permits));
        let _small = respond("small".into());
        assert_eq!(Arc::strong_count(&permits), 1);

        let text = "large".repeat(RESPONSE_PART);
        let mut body = respond(text.clone()).into_body();
        let first = http_body_util::BodyExt::frame(&mut body).await.unwrap().unwrap().into_data().unwrap();
        assert_eq!((first.len(), Arc::strong_count(&permits)), (RESPONSE_PART, 2));
        assert_eq!(body.size_hint().exact(), Some(4 * RESPONSE_PART as u64));
        let rest = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        assert_eq!([&first[..], &rest[..]].concat(), text.as_bytes());
        assert_eq!(Arc::strong_count(&permits), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn unread_response_returns_its_permits_and_fails() {
        let permits = Arc::new(());
        let response = Response::new(Body::from("large".repeat(RESPONSE_PART)));
        let body = hold_until_sent(response, Arc::clone(&permits)).into_body();
        for (seconds, holders) in [(59, 2), (2, 1)] {
            tokio::time::sleep(std::time::Duration::from_secs(seconds)).await;
            assert_eq!(Arc::strong_count(&permits), holders);
        }
        assert!(axum::body::to_bytes(body, usize::MAX).await.is_err());
    }

    #[tokio::test]
    async fn streamed_parts_are_computed_in_their_tailnets_lane() {
        let worker = std::thread::current().id();
        let parts = move || {
            (0..2).map(move |number: u8| {
                (number, std::thread::current().id() == worker, Account::current().and_then(|it| it.tailnet()))
            })
        };
        let own: Vec<_> = stream_in_lane(parts()).collect().await;
        assert_eq!(own, [(0, false, None), (1, false, None)]);
        let hosted: Vec<_> = Account::hosted(7).charging(|| stream_in_lane(parts())).collect().await;
        assert_eq!(hosted, [(0, false, Some(7)), (1, false, Some(7))]);
    }
}
