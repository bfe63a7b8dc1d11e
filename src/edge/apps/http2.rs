//! Serves HTTP/2. This uses h2 directly, because hyper can't read an upload without reopening the visitor's window.

use crate::body::{Chunk, ResponseBody, VisitorBody};
use crate::entrance::{BUFFER, MAX_HEAD};
use crate::headers;
use crate::service::{ConnectionService, Responding};
use crate::upload::Uploads;
use crate::visitor_stream::VisitorStream;
use futures::FutureExt;
use h2::server::{Builder, SendResponse};
use h2::{Reason, RecvStream, SendStream};
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode, header};
use hyper::body::Body;
use quorumscale_http2::LiteralHeaders;
use quorumscale_state::Time;
use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll, ready};
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;

const MAX_STREAMS: u32 = 128;
/// Includes the streams that were reset, which stay in h2's send queues for as long as the visitor blocks those.
pub const MAX_STORED_STREAMS: usize = 4 * MAX_STREAMS as usize;
/// The upload data in flight on a connection. One blocked upload can only take half of it.
const UPLOAD_WINDOW: u32 = 1 << 20;

/// Runs a connection. Once `drain` is canceled, it only finishes its open requests.
pub async fn serve(
    stream: TlsStream<VisitorStream>,
    service: ConnectionService,
    drain: &CancellationToken,
) -> Result<(), h2::Error> {
    // h2's defaults limit floods of resets and of small frames.
    let handshake = Builder::new()
        .max_concurrent_streams(MAX_STREAMS)
        .max_header_list_size(MAX_HEAD as u32)
        .max_send_buffer_size(BUFFER)
        .initial_connection_window_size(UPLOAD_WINDOW)
        .initial_window_size(UPLOAD_WINDOW / 2)
        .handshake(LiteralHeaders::new(stream, MAX_HEAD));
    let (mut connection, mut uploads) = (handshake.await?, Uploads::default());
    let mut drained = pin!(drain.cancelled().fuse());
    poll_fn(move |cx| {
        if drained.poll_unpin(cx).is_ready() {
            connection.graceful_shutdown();
        }
        while let Poll::Ready(accepted) = connection.poll_accept(cx) {
            let Some((request, mut reply)) = accepted.transpose()? else { return Poll::Ready(Ok(())) };
            if connection.num_wired_streams() > MAX_STORED_STREAMS {
                return Poll::Ready(Err(h2::Error::from(Reason::ENHANCE_YOUR_CALM)));
            }
            invite_body(&request, &mut reply);
            tokio::spawn(respond(service.respond(with_body(request, &mut uploads)), reply));
        }
        // tokio's budget for a task limits how much the connection has read since the last call.
        uploads.receive();
        Poll::Pending
    })
    .await
}

/// Responds to `Expect: 100-continue`. The window limits what a visitor sends before it is admitted.
fn invite_body(request: &Request<RecvStream>, reply: &mut SendResponse<Chunk>) {
    let expectation = request.headers().get(header::EXPECT).map(HeaderValue::as_bytes);
    if expectation.is_some_and(|value| value.eq_ignore_ascii_case(b"100-continue")) && !request.body().is_end_stream() {
        let mut interim = Response::new(());
        *interim.status_mut() = StatusCode::CONTINUE;
        // The final response fails too if this does.
        let _ = reply.send_informational(interim);
    }
}

fn with_body(request: Request<RecvStream>, uploads: &mut Uploads) -> Request<VisitorBody> {
    if request.body().is_end_stream() {
        return request.map(|_| VisitorBody::Empty);
    }
    let length = request.headers().get(header::CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse().ok());
    request.map(|stream| VisitorBody::Http2(uploads.add(stream, length)))
}

/// Sends a response, or drops the request as soon as the visitor resets its stream.
async fn respond(mut responding: Responding, mut reply: SendResponse<Chunk>) -> Option<()> {
    let response = poll_fn(|cx| match responding.poll_unpin(cx) {
        Poll::Ready(response) => Poll::Ready(response.ok()),
        Poll::Pending => reply.poll_reset(cx).map(|_| None),
    });
    let (mut head, mut body) = response.await?.into_parts();
    drop(responding);
    complete_head(&mut head.headers, body.size_hint().exact());
    let Ok(mut stream) = reply.send_response(Response::from_parts(head, ()), false) else {
        reply.send_reset(Reason::INTERNAL_ERROR);
        return None;
    };
    let mut waiting = None;
    if let Err(error) = poll_fn(|cx| poll_send(cx, &mut body, &mut waiting, &mut stream)).await {
        tracing::debug!(%error, "a response to a visitor was interrupted");
        stream.send_reset(Reason::INTERNAL_ERROR);
    }
    Some(())
}

fn complete_head(fields: &mut HeaderMap, length: Option<u64>) {
    headers::unshare(fields);
    // The response to `HEAD` and a 304 are empty, whatever the length of the resource.
    if let Some(length) = length.filter(|length| *length > 0) {
        fields.entry(header::CONTENT_LENGTH).or_insert_with(|| length.into());
    }
    fields.entry(header::DATE).or_insert_with(|| {
        let date = Time::cluster_now().to_jiff().strftime("%a, %d %b %Y %H:%M:%S GMT").to_string();
        HeaderValue::try_from(date).expect("a date should be ASCII")
    });
}

/// Sends a body as fast as the visitor's window allows.
///
/// Even an empty body sends a chunk. h2 queues the heads of all streams, and only a chunk behind one keeps its response
/// counted until the head has left that queue.
fn poll_send(
    cx: &mut Context<'_>,
    body: &mut ResponseBody,
    waiting: &mut Option<Chunk>,
    stream: &mut SendStream<Chunk>,
) -> Poll<Result<(), crate::BoxError>> {
    loop {
        if let Poll::Ready(reason) = stream.poll_reset(cx)? {
            return Poll::Ready(Err(h2::Error::from(reason).into()));
        }
        let chunk = match waiting.take() {
            Some(chunk) => chunk,
            None => ready!(body.poll_chunk(cx))?,
        };
        if !chunk.is_empty() && stream.capacity() == 0 {
            // Reserving before there is a chunk, or more than a byte, would take the window from other streams.
            stream.reserve_capacity(1);
            if stream.capacity() == 0 {
                *waiting = Some(chunk);
                ready!(stream.poll_capacity(cx)).ok_or("the stream is closed")??;
                continue;
            }
        }
        let is_last = body.is_end_stream();
        stream.send_data(chunk, is_last)?;
        if is_last {
            return Poll::Ready(Ok(()));
        }
    }
}
