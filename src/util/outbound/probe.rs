//! Tests the path to a service without credentials, and without asking it to do anything.
//!
//! Any response counts as success. Each request is longer than one packet, so that a path that drops full-size packets
//! fails.

use super::failures::{Destination, Protocol};
use super::{Outbound, Reach};
use crate::http_client::{RequestLimits, Stream};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

pub(crate) const PADDING: u16 = 1600;

/// Returns `None` if the service doesn't respond. The caller must apply the time limit.
pub(super) async fn run(service: &Destination, time: Duration) -> Option<()> {
    let (host, port) = (service.host.as_str(), service.port);
    let reach = if service.may_be_local { Reach::Local } else { Reach::Private };
    // Sharing the TLS configuration avoids loading the CAs for each probe.
    let guard = Outbound { reach, ..Outbound::for_operators().clone() };
    if let Protocol::Http | Protocol::Https = service.protocol {
        let client = guard.client(RequestLimits { time, body: 0 });
        return client.responds(host, port, service.protocol == Protocol::Https).await.then_some(());
    }
    let mut stream: Box<dyn Stream> = Box::new(guard.connect_permitted(host, port).await.ok()?);
    match service.protocol {
        Protocol::Tcp | Protocol::Http | Protocol::Https => return Some(()),
        Protocol::Dns => {
            stream.write_all(&dns_query()).await.ok()?;
            return stream.read_u16().await.ok().map(drop);
        }
        Protocol::Smtp => smtp_reply(&mut stream).await?,
        Protocol::SmtpTls => {
            stream = guard.start_tls(host, stream).await.ok()?;
            smtp_reply(&mut stream).await?;
        }
        Protocol::SmtpStartTls => {
            smtp_reply(&mut stream).await?;
            smtp_command(&mut stream, "EHLO localhost").await?;
            smtp_command(&mut stream, "STARTTLS").await?;
            stream = guard.start_tls(host, stream).await.ok()?;
        }
    }
    let noop = format!("NOOP {}", "x".repeat(PADDING.into()));
    smtp_command(&mut stream, &noop).await?;
    _ = stream.write_all(b"QUIT\r\n").await;
    Some(())
}

/// Returns a query for the root's SOA record with the padding option of RFC 7830, framed for TCP.
fn dns_query() -> Vec<u8> {
    let header = [0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 1];
    let question = [0, 0, 6, 0, 1];
    let opt_record = [0, 0, 41, 4, 208, 0, 0, 0, 0];
    let option = [[0, 12], PADDING.to_be_bytes()].concat();
    let framed = |data: Vec<u8>| [(data.len() as u16).to_be_bytes().to_vec(), data].concat();
    let options = framed([option, vec![0; PADDING.into()]].concat());
    framed([&header[..], &question[..], &opt_record[..], &options[..]].concat())
}

async fn smtp_command(stream: &mut Box<dyn Stream>, command: &str) -> Option<()> {
    let line = format!("{command}\r\n");
    stream.write_all(line.as_bytes()).await.ok()?;
    stream.flush().await.ok()?;
    smtp_reply(stream).await
}

/// Skips a reply. Each of its lines except the last has a hyphen after the code.
async fn smtp_reply(stream: &mut Box<dyn Stream>) -> Option<()> {
    loop {
        let mut start = [0; 4];
        stream.read_exact(&mut start).await.ok()?;
        while stream.read_u8().await.ok()? != b'\n' {}
        if start[3] != b'-' {
            return Some(());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// Probes a server that sends `greeting`, and `response` once it has read more than one packet's worth.
    async fn passes(protocol: Protocol, greeting: &'static [u8], response: &'static [u8]) -> bool {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let service = Destination { host: "127.0.0.1".into(), port, may_be_local: true, protocol };
        let server = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.write_all(greeting).await.unwrap();
            if stream.read_exact(&mut [0; 1501]).await.is_ok() {
                stream.write_all(response).await.unwrap();
            }
            std::future::pending::<()>().await;
        });
        let is_silent = response.is_empty() && protocol != Protocol::Tcp;
        let passed = service.probe(Duration::from_millis(if is_silent { 200 } else { 30_000 })).await;
        server.abort();
        passed
    }

    #[tokio::test]
    async fn accepted_connection_is_not_a_response() {
        assert!(passes(Protocol::Tcp, b"", b"").await);
        for protocol in [Protocol::Http, Protocol::Https, Protocol::SmtpTls, Protocol::Dns] {
            assert!(!passes(protocol, b"", b"").await, "{protocol:?}");
        }
        for protocol in [Protocol::Smtp, Protocol::SmtpStartTls] {
            assert!(!passes(protocol, b"220-one\r\n220 two\r\n", b"").await, "{protocol:?}");
        }
    }

    #[tokio::test]
    async fn any_response_to_a_full_packet_passes() {
        assert!(passes(Protocol::Http, b"", b"HTTP/1.1 503 Unavailable\r\ncontent-length: 0\r\n\r\n").await);
        assert!(passes(Protocol::Smtp, b"220-one\r\n220 two\r\n", b"500 line too long\r\n").await);
        assert!(passes(Protocol::Dns, b"", &[0, 12]).await);
    }
}
