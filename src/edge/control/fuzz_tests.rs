//! Fuzz tests for input from unauthenticated clients.

use super::noise::Initiator;
use super::noise::{NoiseStream, respond};
use super::testing::{cluster, outer};
use axum::body::Body;
use base64::Engine;
use http::Request;
use quorumscale_tailcfg::PrivateKey;
use quorumscale_testing::fuzzing::{Mutation, mutate};
use std::io::Cursor;
use tokio::io::AsyncReadExt;
use tower::ServiceExt;

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

#[test]
fn fuzz_noise_handshakes() {
    let key = PrivateKey::generate();
    let valid = [Initiator::new(&PrivateKey::generate(), &key.public(), 142).initiation];
    bolero::check!().with_type::<Mutation>().for_each(|input| {
        let initiation = mutate(&valid, input);
        match respond(&key, &initiation) {
            Ok(_) => assert_eq!(initiation, valid[0], "a modified initiation was accepted"),
            Err(error) => assert!(error.frame().len() < 4096),
        }
    });
}

#[test]
fn fuzz_noise_records() {
    let key = PrivateKey::generate();
    let initiator = Initiator::new(&PrivateKey::generate(), &key.public(), 142);
    let server = respond(&key, &initiator.initiation).unwrap();
    let keys = initiator.finish(&server.response).unwrap();
    let runtime = runtime();
    let text = b"a record of the client's";
    let valid = runtime.block_on(async {
        use tokio::io::AsyncWriteExt;
        let mut sent = Vec::new();
        let mut stream = NoiseStream::new(tokio::io::join(tokio::io::empty(), &mut sent), &keys, &[]);
        for _ in 0..3 {
            stream.write_all(text).await.unwrap();
            stream.flush().await.unwrap();
        }
        drop(stream);
        [sent]
    });
    bolero::check!().with_type::<Mutation>().for_each(|input| {
        let bytes = mutate(&valid, input);
        let io = tokio::io::join(Cursor::new(bytes), tokio::io::sink());
        let mut read = Vec::new();
        let _ = runtime.block_on(NoiseStream::new(io, &server.keys, &[]).read_to_end(&mut read));
        assert!(text.repeat(3).starts_with(&read), "read data that was never sent: {read:?}");
    });
}

#[test]
fn fuzz_http_upgrades() {
    let runtime = runtime();
    let _inside = runtime.enter();
    let cluster = cluster();
    let key = cluster.noise_key().unwrap().public();
    let initiation = Initiator::new(&PrivateKey::generate(), &key, 142).initiation;
    let handshake = base64::engine::general_purpose::STANDARD.encode(initiation);
    let valid = [
        format!("tailscale-control-protocol|{handshake}|").into_bytes(),
        format!("websocket||X-Tailscale-Handshake={}", handshake.replace('+', "%2B")).into_bytes(),
        b"||v=142".to_vec(),
    ];
    // The router is cloned for each request and is not reused after a panic.
    let app = std::panic::AssertUnwindSafe(outer(cluster));
    bolero::check!().with_type::<Mutation>().for_each(|input| {
        let app = &app;
        let bytes = mutate(&valid, input);
        let mut parts = bytes.splitn(3, |byte| *byte == b'|');
        let mut part = || parts.next().unwrap_or_default();
        let (protocol, header, query) = (part(), part(), String::from_utf8_lossy(part()));
        for path in ["/ts2021", "/key"] {
            let request = Request::builder().method("GET").uri(format!("{path}?{query}"));
            let request = request.header("upgrade", protocol).header("connection", "upgrade");
            let request = request.header("x-tailscale-handshake", header);
            // Skip requests that hyper would reject before routing.
            let Ok(request) = request.body(Body::empty()) else { continue };
            let status = runtime.block_on(app.0.clone().oneshot(request)).unwrap().status();
            assert!(!status.is_server_error(), "{status}: {:?}", String::from_utf8_lossy(&bytes));
        }
    });
}
