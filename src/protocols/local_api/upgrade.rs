//! Upgrades connections to `tailscaled` and the peer API. Unlike an HTTP client, this leaves the stream with the caller,
//! so that one upgrade can follow another.

use std::io;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The maximum size of a response head, which a node controls.
const MAX_HEAD: u64 = 4096;
const SWITCHING_PROTOCOLS: u16 = 101;

#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("unexpected HTTP status {0}")]
    Status(u16),
    #[error("the response is incomplete or malformed")]
    Malformed,
    #[error("the request timed out")]
    Timeout,
}

/// Sends a request that must switch protocols.
pub async fn upgrade(stream: &mut (impl AsyncBufRead + AsyncWrite + Unpin), request: &str) -> Result<(), HttpError> {
    match send(stream, request).await? {
        SWITCHING_PROTOCOLS => Ok(()),
        status => Err(HttpError::Status(status)),
    }
}

/// Sends a request, consumes the head of the response and returns its status.
async fn send(stream: &mut (impl AsyncBufRead + AsyncWrite + Unpin), request: &str) -> Result<u16, HttpError> {
    stream.write_all(request.as_bytes()).await?;
    let (mut stream, mut head) = (stream.take(MAX_HEAD), String::new());
    while !head.ends_with("\r\n\r\n") {
        if stream.read_line(&mut head).await? == 0 {
            return Err(HttpError::Malformed);
        }
    }
    let status = head.strip_prefix("HTTP/1.").and_then(|rest| rest.split_whitespace().nth(1)?.parse().ok());
    status.ok_or(HttpError::Malformed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn upgrade_keeps_the_bytes_after_the_head() {
        let mut stream = tokio::io::join(&b"HTTP/1.1 101 Switching Protocols\r\nA: b\r\n\r\nnext"[..], Vec::new());
        upgrade(&mut stream, "request").await.unwrap();
        assert_eq!(stream.into_inner(), (&b"next"[..], b"request".to_vec()));
    }

    #[tokio::test]
    async fn upgrade_rejects_other_responses() {
        let oversized = format!("HTTP/1.1 101 {}\r\n\r\n", "x".repeat(5000));
        let dial_self = "HTTP/1.1 200 OK\r\nDial-Self: true\r\n\r\n";
        for response in [dial_self, &oversized, "HTTP/1.1 101 OK\r\n", "SSH-2.0 101\r\n\r\n", ""] {
            assert!(upgrade(&mut tokio::io::join(response.as_bytes(), Vec::new()), "").await.is_err(), "{response}");
        }
    }
}
