//! Delivers a response that is sent before its request's body is complete, such as a 413 or a 403.
//!
//! A server that closes a socket with unread data resets the connection. The client's next write then fails, usually
//! before it has read the response. Servers avoid that with [`linger`], and clients with [`ReadFirst`].

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep, timeout};

/// The limits for discarding input, in total and without new data. These are nginx's defaults.
const LINGER_TIME: Duration = Duration::from_secs(30);
const LINGER_PAUSE: Duration = Duration::from_secs(5);
/// A response that preceded the reset has already arrived, so this only has to cover reading it.
const READ_TIME: Duration = Duration::from_secs(2);

/// Returns true if a server's connection ended after a response. hyper responds to a malformed head before it fails.
pub fn has_responded(result: &hyper::Result<()>) -> bool {
    result.as_ref().err().is_none_or(hyper::Error::is_parse)
}

/// Discards a client's remaining input until it closes its side. The server's side must already be shut down.
pub async fn linger(mut stream: impl AsyncRead + Unpin) {
    let mut buffer = vec![0; 16 * 1024];
    let discard = async { while let Ok(Ok(1..)) = timeout(LINGER_PAUSE, stream.read(&mut buffer)).await {} };
    let _ = timeout(LINGER_TIME, discard).await;
}

/// A client's connection that delays a write error. The reading side reports the response first, or its own error.
pub struct ReadFirst<S> {
    stream: S,
    failure: Option<(io::Error, Pin<Box<Sleep>>)>,
}

impl<S: Unpin> ReadFirst<S> {
    pub fn new(stream: S) -> Self {
        Self { stream, failure: None }
    }

    fn poll_output<T>(
        &mut self,
        cx: &mut Context<'_>,
        write: impl FnOnce(Pin<&mut S>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        let (error, mut delay) = match self.failure.take() {
            Some(failure) => failure,
            None => match ready!(write(Pin::new(&mut self.stream), cx)) {
                Ok(output) => return Poll::Ready(Ok(output)),
                Err(error) => (error, Box::pin(sleep(READ_TIME))),
            },
        };
        if delay.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Err(error));
        }
        self.failure = Some((error, delay));
        Poll::Pending
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ReadFirst<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ReadFirst<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.get_mut().poll_output(cx, |stream, cx| stream.poll_write(cx, bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.get_mut().poll_output(cx, |stream, cx| stream.poll_write_vectored(cx, slices))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().poll_output(cx, S::poll_flush)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http_client::exchange;
    use bytes::Bytes;
    use http_body_util::{BodyExt, Full};
    use tokio::io::{AsyncWriteExt, duplex, join};
    use tokio::time::Instant;

    #[tokio::test(start_paused = true)]
    async fn response_is_read_after_a_failed_write() {
        let ((input, mut responses), (output, requests)) = (duplex(100), duplex(100));
        drop(requests);
        tokio::spawn(async move {
            sleep(READ_TIME / 2).await;
            responses.write_all(b"HTTP/1.1 413 Too Large\r\ncontent-length: 2\r\n\r\nno").await
        });
        let request = http::Request::post("/").body(Full::new(Bytes::from(vec![0; 1 << 20]))).unwrap();
        let (response, _guard) = exchange(Box::new(join(input, output)), request).await.unwrap();
        assert_eq!(response.status(), 413);
        assert_eq!(response.into_body().collect().await.unwrap().to_bytes(), "no");
    }

    #[tokio::test(start_paused = true)]
    async fn write_error_is_only_delayed() {
        let (near, _) = duplex(1);
        assert_eq!(ReadFirst::new(near).write(b"x").await.unwrap_err().kind(), io::ErrorKind::BrokenPipe);
    }

    #[tokio::test(start_paused = true)]
    async fn lingering_is_bounded() {
        for (interval, expected) in [(LINGER_PAUSE * 2, LINGER_PAUSE), (LINGER_PAUSE / 2, LINGER_TIME)] {
            let ((near, mut far), start) = (duplex(1), Instant::now());
            tokio::spawn(async move {
                while far.write_all(b"x").await.is_ok() {
                    sleep(interval).await;
                }
            });
            linger(near).await;
            assert_eq!(start.elapsed().as_secs(), expected.as_secs());
        }
    }
}
