//! Reads the server name from a TLS ClientHello without responding to it.

use rustls::server::Acceptor;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt};

/// The time that a client has to send its hello.
pub const TIMEOUT: Duration = Duration::from_secs(10);
/// The largest hello that rustls and Go accept. One with a post-quantum key share has about 2 KiB.
const MAX_BYTES: usize = 64 * 1024;
const READ_SIZE: usize = 4096;

/// The start of a connection.
pub struct Hello {
    /// The name in lowercase, or `None` if the hello has none or is malformed, too large or too slow.
    pub server_name: Option<String>,
    /// Everything that was read, which the TLS server must receive first.
    pub bytes: Vec<u8>,
}

/// Reads a hello, which may span any number of TLS records and TCP segments.
pub async fn read(stream: &mut (impl AsyncRead + Unpin)) -> Hello {
    let mut bytes = Vec::new();
    let server_name = tokio::time::timeout(TIMEOUT, read_name(stream, &mut bytes)).await.ok().flatten();
    Hello { server_name, bytes }
}

async fn read_name(stream: &mut (impl AsyncRead + Unpin), bytes: &mut Vec<u8>) -> Option<String> {
    let mut acceptor = Box::<Acceptor>::default();
    let mut stream = stream.take(MAX_BYTES as u64);
    loop {
        bytes.reserve(READ_SIZE);
        let count = stream.read_buf(bytes).await.ok().filter(|count| *count > 0)?;
        let mut unparsed = &bytes[bytes.len() - count..];
        while !unparsed.is_empty() {
            acceptor.read_tls(&mut unparsed).ok().filter(|count| *count > 0)?;
            if let Some(accepted) = acceptor.accept().ok()? {
                return accepted.client_hello().server_name().map(str::to_ascii_lowercase);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use quorumscale_testing::fuzzing::{Mutation, mutate};
    use tokio::io::AsyncWriteExt;

    /// Returns a hello that is padded with 200 bytes for each of `protocols`, in records of `record_size` bytes.
    fn hello(name: &'static str, protocols: usize, record_size: usize) -> Vec<u8> {
        let mut config = rustls::ClientConfig::builder_with_provider(quorumscale_util::tls::provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(rustls::RootCertStore::empty())
            .with_no_client_auth();
        config.alpn_protocols = vec![vec![b'x'; 200]; protocols];
        let mut client = rustls::ClientConnection::new(config.into(), name.try_into().unwrap()).unwrap();
        let mut records = Vec::new();
        while client.wants_write() {
            client.write_tls(&mut records).unwrap();
        }
        let message: Vec<u8> = records.chunks(5 + 16384).flat_map(|record| &record[5..]).copied().collect();
        let record = |part: &[u8]| [&[22, 3, 1][..], &(part.len() as u16).to_be_bytes(), part].concat();
        message.chunks(record_size).flat_map(record).collect()
    }

    #[tokio::test]
    async fn reads_fragmented_and_large_hellos() {
        let shapes = [(0, 16384, 1), (0, 1, 3), (10, 100, 1460), (300, 16384, 1460), (300, 16384, MAX_BYTES)];
        for (protocols, record_size, segment_size) in shapes {
            let sent = hello("Web.Example.com", protocols, record_size);
            let (mut client, mut server) = tokio::io::duplex(segment_size);
            let (_, received) = tokio::join!(client.write_all(&sent), async move { read(&mut server).await });
            assert_eq!(received.server_name.as_deref(), Some("web.example.com"), "{protocols} {record_size}");
            assert_eq!(received.bytes, sent);
        }
    }

    #[tokio::test]
    async fn keeps_bytes_without_a_name() {
        let truncated = hello("web.example.com", 0, 16384)[..100].to_vec();
        for sent in [hello("192.0.2.1", 0, 16384), truncated, b"GET / HTTP/1.1\r\n\r\n".to_vec(), Vec::new()] {
            let received = read(&mut &sent[..]).await;
            assert_eq!((received.server_name, received.bytes), (None, sent));
        }
    }

    #[tokio::test]
    async fn stops_at_the_size_limit() {
        let received = read(&mut &hello("web.example.com", 300, 10)[..]).await;
        assert!(received.server_name.is_none() && received.bytes.len() <= MAX_BYTES);
    }

    #[test]
    fn fuzz_hellos() {
        let seeds = [hello("web.example.com", 0, 16384), hello("web.example.com", 1, 7)];
        bolero::check!().with_type::<Mutation>().for_each(|input| {
            let (sent, mut bytes) = (mutate(&seeds, input), Vec::new());
            assert!(read_name(&mut &sent[..], &mut bytes).now_or_never().is_some());
            assert!(sent.starts_with(&bytes));
        });
    }
}
