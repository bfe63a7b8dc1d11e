//! Fuzz tests for untrusted input to the relay and the STUN server.

use super::{frame, handshake, stun};
use quorumscale_tailcfg::{NodeKey, PrivateKey};
use quorumscale_testing::fuzzing::{Mutation, mutate};
use std::io::Cursor;

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

#[test]
fn fuzz_derp_frames() {
    let client = NodeKey([7; 32]);
    let valid = [
        [
            frame::frame(frame::kind::SEND_PACKET, &[&[8; 32], b"a packet"]).to_vec(),
            frame::frame(frame::kind::PING, &[&[1; 8]]).to_vec(),
        ]
        .concat(),
        [
            frame::frame(frame::kind::NOTE_PREFERRED, &[&[1]]).to_vec(),
            frame::frame(frame::kind::PONG, &[&[1; 8]]).to_vec(),
            frame::frame(0x77, &[&[0; 100]]).to_vec(),
        ]
        .concat(),
    ];
    let runtime = runtime();
    bolero::check!().with_type::<Mutation>().for_each(|input| {
        let bytes = mutate(&valid, input);
        let frames = bytes.len();
        let mut reader = Cursor::new(bytes);
        runtime.block_on(async {
            // Every frame has at least a header.
            for _ in 0..=frames {
                if !matches!(frame::read(&mut reader, &client).await, Ok(Some(_))) {
                    return;
                }
            }
            panic!("more frames than bytes");
        });
    });
}

#[test]
fn fuzz_derp_handshakes() {
    let (relay, client) = (PrivateKey::generate(), PrivateKey::generate());
    let sealed = handshake::seal(&client, &NodeKey(relay.public()), br#"{"version":2,"CanAckPings":true}"#);
    let valid = [frame::frame(frame::kind::CLIENT_INFO, &[&client.public(), &sealed]).to_vec()];
    let runtime = runtime();
    bolero::check!().with_type::<Mutation>().for_each(|input| {
        let bytes = mutate(&valid, input);
        let is_valid = bytes.starts_with(&valid[0]);
        let known = runtime.block_on(handshake::identify(&relay, &mut Cursor::new(bytes), &mut tokio::io::sink()));
        assert_eq!(known.is_ok(), is_valid, "only the unmodified handshake should be accepted");
    });
}

#[test]
fn fuzz_stun() {
    let valid = [stun::tests::client_request(&[9; 12]), vec![0; 40]];
    bolero::check!().with_type::<Mutation>().for_each(|input| {
        let _ = stun::parse_request(&mutate(&valid, input));
    });
}
