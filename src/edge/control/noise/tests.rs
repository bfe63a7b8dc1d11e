use super::Initiator;
use super::record::{DirectionKeys, MAX_FRAME, MAX_PLAINTEXT};
use super::*;
use chacha20poly1305::aead::{Aead, KeyInit};
use chacha20poly1305::{ChaCha20Poly1305, Nonce};
use quorumscale_tailcfg::{CapVer, MachineKey, PrivateKey};
use std::io::ErrorKind;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

const LOCAL_KEYS: DirectionKeys = DirectionKeys { receive: [1; 32], send: [2; 32] };
const REMOTE_KEYS: DirectionKeys = DirectionKeys { receive: [2; 32], send: [1; 32] };

fn pair(buffer: usize) -> (NoiseStream<DuplexStream>, NoiseStream<DuplexStream>) {
    let (a, b) = duplex(buffer);
    (NoiseStream::new(a, &LOCAL_KEYS, &[]), NoiseStream::new(b, &REMOTE_KEYS, &[]))
}

/// Builds a record independently of the code under test.
fn record(key: u8, counter: u64, plaintext: &[u8]) -> Vec<u8> {
    let mut nonce = [0; 12];
    nonce[4..].copy_from_slice(&counter.to_be_bytes());
    let cipher = ChaCha20Poly1305::new(&[key; 32].into());
    let ciphertext = cipher.encrypt(&Nonce::from(nonce), plaintext).unwrap();
    let mut frame = vec![4];
    frame.extend_from_slice(&(ciphertext.len() as u16).to_be_bytes());
    frame.extend(ciphertext);
    frame
}

fn bytes(count: usize) -> Vec<u8> {
    (0..count).map(|i| (i % 251) as u8).collect()
}

#[test]
fn handshake_authenticates_machine_key() {
    let (server, machine) = (PrivateKey::generate(), PrivateKey::generate());
    let client = Initiator::new(&machine, &server.public(), 142);
    let accepted = respond(&server, &client.initiation).unwrap();
    assert_eq!(accepted.machine_key, MachineKey(machine.public()));
    assert_eq!(accepted.version, CapVer(142));
    let keys = client.finish(&accepted.response).unwrap();
    assert_eq!((keys.receive, keys.send), (accepted.keys.send, accepted.keys.receive));
}

#[test]
fn wrong_server_key_is_reported() {
    let (server, machine) = (PrivateKey::generate(), PrivateKey::generate());
    let client = Initiator::new(&machine, &PrivateKey::generate().public(), 142);
    let error = respond(&server, &client.initiation).unwrap_err();
    assert!(matches!(error, HandshakeError::Crypto(_)));
    let frame = error.frame();
    assert_eq!(frame[0], 3);
    assert_eq!(usize::from(u16::from_be_bytes([frame[1], frame[2]])), frame.len() - 3);
    assert!(frame[3..].starts_with(b"handshake failed: "));
}

#[test]
fn version_is_authenticated() {
    let server = PrivateKey::generate();
    let mut client = Initiator::new(&PrivateKey::generate(), &server.public(), 142);
    client.initiation[1] += 1;
    assert!(matches!(respond(&server, &client.initiation), Err(HandshakeError::Crypto(_))));
}

#[test]
fn old_client_gets_version_error() {
    let server = PrivateKey::generate();
    let client = Initiator::new(&PrivateKey::generate(), &server.public(), 112);
    let error = respond(&server, &client.initiation).unwrap_err();
    assert_eq!(error.to_string(), "unsupported client version 112: Tailscale 1.80 or newer is needed");
}

#[test]
fn malformed_initiations_are_rejected() {
    let server = PrivateKey::generate();
    let valid = Initiator::new(&PrivateKey::generate(), &server.public(), 142).initiation;
    for length in 0..valid.len() {
        assert!(respond(&server, &valid[..length]).is_err(), "{length} bytes");
    }
    let mut long = valid.clone();
    long.push(0);
    assert!(matches!(respond(&server, &long), Err(HandshakeError::Length(102))));
    for position in 0..valid.len() {
        let mut changed = valid.clone();
        changed[position] ^= 0x20;
        assert!(respond(&server, &changed).is_err(), "byte {position}");
    }
}

#[tokio::test]
async fn nonces_are_big_endian() {
    let (mut raw, io) = duplex(1 << 20);
    let mut stream = NoiseStream::new(io, &LOCAL_KEYS, &[]);
    for counter in 0..300_u64 {
        raw.write_all(&record(1, counter, &counter.to_be_bytes())).await.unwrap();
        assert_eq!(stream.read_u64().await.unwrap(), counter);
        stream.write_u64(counter).await.unwrap();
        stream.flush().await.unwrap();
        let expected = record(2, counter, &counter.to_be_bytes());
        let mut got = vec![0; expected.len()];
        raw.read_exact(&mut got).await.unwrap();
        assert_eq!(got, expected, "record {counter}");
    }
}

#[tokio::test]
async fn large_writes_survive_small_pipe() {
    let (mut a, mut b) = pair(777);
    let sent = bytes(1_000_000);
    let (request, reply) = (sent.clone(), sent.clone());
    let writer = tokio::spawn(async move {
        a.write_all(&request).await.unwrap();
        a.flush().await.unwrap();
        let mut got = vec![0; request.len()];
        a.read_exact(&mut got).await.unwrap();
        got
    });
    let mut got = vec![0; sent.len()];
    b.read_exact(&mut got).await.unwrap();
    assert!(got == sent);
    b.write_all(&reply).await.unwrap();
    b.shutdown().await.unwrap();
    assert!(writer.await.unwrap() == reply);
}

#[tokio::test]
async fn writes_are_packed_into_records() {
    let (mut raw, io) = duplex(1 << 20);
    let mut stream = NoiseStream::new(io, &LOCAL_KEYS, b"first");
    for _ in 0..10 {
        stream.write_all(b"0123456789").await.unwrap();
    }
    stream.flush().await.unwrap();
    stream.write_all(&bytes(2 * MAX_PLAINTEXT + 1)).await.unwrap();
    stream.shutdown().await.unwrap();
    let mut sent = Vec::new();
    raw.read_to_end(&mut sent).await.unwrap();
    assert_eq!(&sent[..5], b"first");
    let mut lengths = Vec::new();
    let mut rest = &sent[5..];
    while let [4, high, low, tail @ ..] = rest {
        let length = usize::from(u16::from_be_bytes([*high, *low]));
        lengths.push(length + 3);
        rest = &tail[length..];
    }
    assert!(rest.is_empty());
    assert_eq!(lengths, [100 + 19, MAX_FRAME, MAX_FRAME, 1 + 19]);
}

#[tokio::test]
async fn write_buffer_is_bounded() {
    let (mut a, _b) = pair(64);
    let mut written = 0;
    let data = bytes(10_000);
    let stuck = tokio::time::timeout(std::time::Duration::from_millis(50), async {
        loop {
            written += a.write(&data).await.unwrap();
        }
    });
    assert!(stuck.await.is_err());
    assert!(written < 80_000, "buffered {written} bytes");
}

#[tokio::test]
async fn empty_records_are_legal() {
    let (mut raw, io) = duplex(1 << 16);
    let mut stream = NoiseStream::new(io, &LOCAL_KEYS, &[]);
    for (counter, text) in [&b""[..], b"", b"x", b"", b"y"].into_iter().enumerate() {
        raw.write_all(&record(1, counter as u64, text)).await.unwrap();
    }
    drop(raw);
    let mut got = Vec::new();
    stream.read_to_end(&mut got).await.unwrap();
    assert_eq!(got, b"xy");
}

#[tokio::test]
async fn tampered_record_breaks_both_directions() {
    for position in 3..3 + 5 + 16 {
        let (mut raw, io) = duplex(1 << 16);
        let mut stream = NoiseStream::new(io, &LOCAL_KEYS, &[]);
        let mut frame = record(1, 0, b"hello");
        frame[position] ^= 1;
        raw.write_all(&frame).await.unwrap();
        raw.write_all(&record(1, 1, b"more")).await.unwrap();
        let mut got = [0; 1];
        assert_eq!(stream.read(&mut got).await.unwrap_err().kind(), ErrorKind::InvalidData);
        assert_eq!(stream.read(&mut got).await.unwrap_err().kind(), ErrorKind::InvalidData);
        assert_eq!(stream.write(b"x").await.unwrap_err().kind(), ErrorKind::InvalidData);
    }
}

#[tokio::test]
async fn replayed_or_dropped_record_is_detected() {
    for frames in [[0, 0], [0, 2]] {
        let (mut raw, io) = duplex(1 << 16);
        let mut stream = NoiseStream::new(io, &LOCAL_KEYS, &[]);
        for counter in frames {
            raw.write_all(&record(1, counter, b"hello")).await.unwrap();
        }
        let mut got = [0; 10];
        assert_eq!(stream.read_exact(&mut got).await.unwrap_err().kind(), ErrorKind::InvalidData);
    }
}

#[tokio::test]
async fn invalid_frame_headers_are_fatal() {
    for header in [[4, 0x0f, 0xfe], [4, 0xff, 0xff], [4, 0, 15], [4, 0, 0], [1, 0, 96], [3, 0, 20]] {
        let (mut raw, io) = duplex(1 << 16);
        let mut stream = NoiseStream::new(io, &LOCAL_KEYS, &[]);
        raw.write_all(&header).await.unwrap();
        assert_eq!(stream.read_u8().await.unwrap_err().kind(), ErrorKind::InvalidData, "{header:?}");
    }
    let (mut raw, io) = duplex(1 << 16);
    let mut stream = NoiseStream::new(io, &LOCAL_KEYS, &[]);
    raw.write_all(&record(1, 0, &bytes(MAX_PLAINTEXT))).await.unwrap();
    let mut got = vec![0; MAX_PLAINTEXT];
    stream.read_exact(&mut got).await.unwrap();
    assert_eq!(got, bytes(MAX_PLAINTEXT));
}

#[tokio::test]
async fn eof_is_error_only_inside_frame() {
    let frame = record(1, 0, b"hello");
    for cut in 0..frame.len() {
        let (mut raw, io) = duplex(1 << 16);
        let mut stream = NoiseStream::new(io, &LOCAL_KEYS, &[]);
        raw.write_all(&frame[..cut]).await.unwrap();
        drop(raw);
        let end = stream.read(&mut [0; 8]).await;
        if cut == 0 {
            assert_eq!(end.unwrap(), 0);
        } else {
            assert_eq!(end.unwrap_err().kind(), ErrorKind::UnexpectedEof, "{cut} bytes");
        }
    }
}
