//! Tests for flow control, stream states and the HPACK table's size.

use super::*;

fn data_length(frames: &[(u8, u32, Vec<u8>)]) -> usize {
    frames.iter().filter(|(kind, ..)| *kind == DATA).map(|(_, _, data)| data.len()).sum()
}

fn trailers(stream: u32, name: &str) -> Vec<u8> {
    bytes(HEADERS, END_HEADERS | END_STREAM, stream, &block(&[(name, "1")]))
}

/// Returns a protocol that has processed `input`.
fn after(input: &[u8]) -> Raw {
    let mut raw = Raw::new(&Echo::default());
    raw.send(input).unwrap();
    raw
}

/// Returns the ways in which a client can close stream 1.
fn closings() -> [Vec<u8>; 2] {
    [open(1, "/echo", END_STREAM), [open(1, "/echo", 0), bytes(RST_STREAM, 0, 1, &[0, 0, 0, 8])].concat()]
}

#[test]
fn last_data_frame_uses_connection_window() {
    let mut raw = Raw::new(&Echo::default());
    let request = |n: u32| [open(2 * n + 1, "/echo", 0), bytes(DATA, END_STREAM, 2 * n + 1, &[0; 10_000])].concat();
    let sent: usize = (0..8).map(|n| data_length(&raw.send(&request(n)).unwrap())).sum();
    assert_eq!(sent, 65_535);
    let rest = raw.send(&bytes(WINDOW_UPDATE, 0, 0, &65_535_u32.to_be_bytes())).unwrap();
    assert_eq!((data_length(&rest), raw.0.has_streams()), (80_000 - 65_535, false));
}

#[test]
fn data_on_closed_stream_is_reset_once() {
    for closing in closings() {
        let frames = after(&closing).send(&bytes(DATA, 0, 1, b"x").repeat(2));
        assert_eq!(frames, Ok(vec![reset(1, ErrorCode::StreamClosed)]));
    }
}

#[test]
fn headers_on_closed_stream_close_connection() {
    for closing in closings() {
        assert_eq!(after(&closing).send(&open(1, "/echo", END_STREAM)), Err(ErrorCode::StreamClosed));
    }
}

#[test]
fn half_closed_stream_accepts_no_more_input() {
    for input in [open(1, "/echo", 0), trailers(1, "x-trailer"), bytes(DATA, 0, 1, b"x")] {
        let frames = after(&open(1, "/never", END_STREAM)).send(&input);
        assert_eq!(frames, Ok(vec![reset(1, ErrorCode::StreamClosed)]));
    }
}

#[test]
fn closed_stream_accepts_control_frames() {
    let input =
        [bytes(WINDOW_UPDATE, 0, 1, &[0, 0, 0, 1]), bytes(PRIORITY, 0, 1, &[0; 5]), bytes(RST_STREAM, 0, 1, &[0; 4])];
    assert_eq!(after(&open(1, "/echo", END_STREAM)).send(&input.concat()), Ok(vec![]));
}

#[test]
fn frames_in_flight_after_reset_are_discarded() {
    let mut timed_out = after(&open(1, "/echo", 0));
    timed_out.0.expire(Instant::now() + LONG);
    timed_out.send(&[]).unwrap();
    let malformed = after(&bytes(HEADERS, END_HEADERS, 1, &block(&[(":method", "POST")])));
    for mut raw in [timed_out, malformed] {
        assert_eq!(raw.send(&[bytes(DATA, 0, 1, b"x"), trailers(1, "x-trailer")].concat()), Ok(vec![]));
        assert_eq!(status(&raw.send(&open(3, "/echo", END_STREAM)).unwrap()), ":status=200");
    }
}

#[test]
fn stream_ids_must_increase() {
    assert_eq!(after(&open(5, "/echo", END_STREAM)).send(&open(3, "/echo", END_STREAM)), Err(ErrorCode::Protocol));
}

#[test]
fn stream_cannot_depend_on_itself() {
    // The high bit marks an exclusive dependency.
    let priority = [0x80, 0, 0, 1, 255];
    let headers = bytes(HEADERS, END_HEADERS | HAS_PRIORITY, 1, &[&priority[..], &head("/echo")].concat());
    for input in [headers, bytes(PRIORITY, 0, 1, &priority)] {
        assert_eq!(Raw::new(&Echo::default()).send(&input), Err(ErrorCode::Protocol));
    }
}

#[test]
fn malformed_trailers_reset_stream() {
    for input in [trailers(1, ":method"), bytes(HEADERS, END_HEADERS, 1, &block(&[("x-trailer", "1")]))] {
        assert_eq!(after(&open(1, "/echo", 0)).send(&input), Ok(vec![reset(1, ErrorCode::Protocol)]));
    }
}

#[test]
fn error_during_shutdown_is_reported() {
    let mut raw = after(&open(1, "/never", END_STREAM));
    raw.0.go_away(ErrorCode::NoError, "");
    raw.send(&open(3, "/echo", END_STREAM)).unwrap();
    raw.0.go_away(ErrorCode::Protocol, "");
    // The last stream ID must not increase.
    assert_eq!(raw.send(&[]), Ok(vec![(GOAWAY, 0, vec![0, 0, 0, 1, 0, 0, 0, 1])]));
}

#[test]
fn table_is_disabled_once_client_acknowledges() {
    let request = |id, start: &[u8], end: &[u8]| {
        bytes(HEADERS, END_HEADERS | END_STREAM, id, &[start, &head("/echo"), end].concat())
    };
    let (add_entry, use_entry, ack) = (b"\x40\x01x\x01y", [0xbe], bytes(SETTINGS, ACK, 0, &[]));
    for (input, is_valid) in [
        (request(5, &[hpack::NO_TABLE], &[]), true),
        (request(5, &[hpack::NO_TABLE | 1], &[]), false),
        (request(5, &[], &use_entry), false),
    ] {
        let mut raw = after(&request(1, &[], add_entry));
        raw.0.ping();
        raw.0.ping();
        let ping = (PING, 0, vec![0; 8]);
        assert_eq!(raw.send(&[]), Ok(vec![(SETTINGS, 0, vec![0, 1, 0, 0, 0, 0]), ping.clone(), ping]));
        // The first acknowledgment is for the initial settings.
        assert_eq!(status(&raw.send(&[ack.clone(), request(3, &[], &use_entry)].concat()).unwrap()), ":status=200");
        let result = raw.send(&[ack.clone(), input].concat()).map(|frames| status(&frames));
        assert_eq!(result, if is_valid { Ok(":status=200".into()) } else { Err(ErrorCode::Compression) });
    }
}

#[tokio::test]
async fn client_keeps_working_without_table() {
    let echo = Echo { wants_ping: true, ..Echo::default() };
    let mut sender = hyper_client(serve(&echo, &LONG_TIMEOUTS).0, 1000).await;
    for _ in 0..4 {
        let mut request = post("/echo", "");
        request.headers_mut().insert("x-value", "indexed".try_into().unwrap());
        assert_eq!(sender.send_request(request).await.unwrap().headers()["x-value"], "indexed");
    }
}
