//! The parts of HTTP/2 that the proxy implements on top of h2.

use super::*;
use http::{HeaderMap, HeaderValue, header};

#[tokio::test]
async fn own_response_has_a_date_and_a_length() {
    let fixture = Fixture::with(|env| env.limits.per_address = 0).await;
    let response = fixture.http2().await.get("/public").await;
    assert_eq!(response.status(), 429);
    let headers = response.headers().clone();
    assert_eq!(headers[header::CONTENT_LENGTH], body_of(response).await.len().to_string());
    let date = headers[header::DATE].to_str().unwrap();
    assert!(date.len() == "Mon, 01 Jan 2001 00:00:00 GMT".len() && date.ends_with(" GMT"), "{date}");
}

#[tokio::test]
async fn uploads_larger_than_the_window_arrive_intact() {
    let fixture = Fixture::new().await;
    let mut client = fixture.http2().await;
    for length in [1, 16_385, 1_500_001] {
        let data: Bytes = (0..length).map(|index: u32| (index % 251) as u8).collect();
        let response = client.send("POST", "/echo", &[], data.clone()).await;
        assert!(body_of(response).await == data, "{length}");
    }
}

#[tokio::test]
async fn upload_that_waits_for_an_invitation_gets_one() {
    let fixture = Fixture::new().await;
    let (client, connection) = h2::client::handshake(fixture.connect("h2").await.unwrap()).await.unwrap();
    tokio::spawn(connection);
    let request = http::Request::post(format!("https://{DOMAIN}/echo")).header(header::EXPECT, "100-continue");
    let mut client = client.ready().await.unwrap();
    let (mut response, mut body) = client.send_request(request.body(()).unwrap(), false).unwrap();
    let interim = in_time(std::future::poll_fn(|cx| response.poll_informational(cx))).await;
    assert_eq!(interim.unwrap().unwrap().status(), 100);
    body.send_data(Bytes::from_static(b"x"), true).unwrap();
    assert_eq!(in_time(response).await.unwrap().status(), 200);
}

#[tokio::test]
async fn discarded_uploads_return_the_window() {
    let fixture = Fixture::new().await;
    let (mut client, data) = (fixture.http2().await, Bytes::from(vec![0; 400_000]));
    for _ in 0..8 {
        assert_eq!(client.send("POST", "/drop", &[], data.clone()).await.status(), 502);
    }
    assert!(body_of(client.send("POST", "/echo", &[], data.clone()).await).await == data);
}

#[test]
fn unshared_headers_do_not_keep_the_read_buffer() {
    let buffer = Bytes::from(vec![b'x'; 1 << 16]);
    let mut headers = HeaderMap::new();
    for length in [1, 2] {
        headers.append(header::SET_COOKIE, HeaderValue::from_maybe_shared(buffer.slice(..length)).unwrap());
    }
    assert!(!buffer.is_unique());
    crate::headers::unshare(&mut headers);
    assert!(buffer.is_unique());
    assert_eq!(headers.get_all(header::SET_COOKIE).iter().collect::<Vec<_>>(), ["x", "xx"]);
}
