//! What one visitor or one target can make the proxy hold or spend.

use super::*;
use quorumscale_certificates::served_certificate;
use quorumscale_state::apps::TargetTls;
use tokio::io::AsyncWriteExt;

#[tokio::test]
async fn open_requests_are_limited_for_each_visitor() {
    let fixture = Fixture::new().await;
    let (mut client, mut open) = (fixture.http2().await, Vec::new());
    for (path, limit) in [("/public/stream", 2), ("/stream", 4)] {
        for _ in 0..limit {
            let response = client.get(path).await;
            assert_eq!(response.status(), 200, "{path}");
            open.push(response);
        }
        assert_eq!(fixture.http2().await.get(path).await.status(), 429, "{path}");
    }
    open.pop();
    client.until_served("/").await;
}

#[tokio::test]
async fn unread_response_counts_as_an_open_request() {
    let fixture = Fixture::new().await;
    let mut client = fixture.http2_with_window(1).await;
    let unread = [client.get("/public").await, client.get("/public").await];
    assert!(unread.iter().all(|response| response.status() == 200));
    assert_eq!(client.get("/public").await.status(), 429);
    drop(unread);
    client.until_served("/public").await;
}

#[tokio::test]
async fn busiest_visitor_makes_room_for_a_newcomer() {
    // Anonymous requests get half of this.
    let mut fixture = Fixture::with(|env| env.limits.per_node = 4).await;
    let mut busiest = fixture.http2().await;
    let displaced = [busiest.get("/public/stream").await, busiest.get("/public/stream").await];
    let mut open = Vec::new();
    for (host, status) in [(1, 200), (2, 200), (3, 429)] {
        fixture.address = [192, 0, 2, host].into();
        let mut client = fixture.http2().await;
        let response = client.get("/public/stream").await;
        assert_eq!(response.status().as_u16(), status, "host {host}");
        open.push((client, response));
    }
    for response in displaced {
        assert!(in_time(response.into_body().collect()).await.is_err());
    }
}

#[tokio::test]
async fn anonymous_request_does_not_displace_a_user() {
    let fixture = Fixture::with(|env| env.limits.per_node = 2).await;
    let mut user = fixture.http2().await;
    let _open = [user.get("/stream").await, user.get("/stream").await];
    assert_eq!(fixture.http2().await.get("/public").await.status(), 429);
}

#[tokio::test]
async fn address_that_ignores_its_rate_limit_loses_its_connections() {
    let mut fixture = Fixture::with(|env| env.anonymous_per_minute = 3).await;
    let (mut user, mut stream) = (fixture.http2().await, fixture.connect("http/1.1").await.unwrap());
    let request = format!("HEAD /public HTTP/1.1\r\nHost: {DOMAIN}\r\n\r\n");
    for status in ["200", "200", "200", "429"] {
        write(&mut stream, &request).await;
        let head = read_until(&mut stream, "\r\n\r\n").await;
        assert_eq!(head.split(' ').nth(1), Some(status), "{head}");
    }
    // Two connections and one rejection have used up the address's allowance.
    write(&mut stream, &request).await;
    rest(stream).await;
    assert!(fixture.connect("h2").await.is_err());

    assert_eq!(user.get("/").await.status(), 200);
    fixture.address = [192, 0, 2, 8].into();
    assert_eq!(fixture.http2().await.get("/public").await.status(), 200);
}

#[tokio::test]
async fn target_that_stops_reading_does_not_keep_closed_uploads() {
    let fixture = Fixture::new().await;
    assert!(fixture.targets.tls.set(served_certificate::acceptor(fixture.certificate.0.clone(), &[])).is_ok());
    fixture.edit(|spec| spec.tls = Some(TargetTls { skip_verify: true, ..TargetTls::default() })).await;
    let head = format!("PUT /stall HTTP/1.1\nHost: {DOMAIN}\nContent-Length: {}\n\n", u32::MAX);
    let (data, mut uploads) = (vec![0; 1 << 16], Vec::new());
    for _ in 0..4 {
        let mut stream = fixture.send(&head).await;
        while let Ok(written) = tokio::time::timeout(Duration::from_millis(200), stream.write_all(&data)).await {
            written.unwrap();
        }
        uploads.push(stream);
    }
    let mut client = fixture.http2().await;
    assert_eq!(client.get("/").await.status(), 429);

    fixture.ann.is_revoked.store(true, Ordering::Relaxed);
    for stream in uploads {
        rest(stream).await;
    }
    fixture.ann.is_revoked.store(false, Ordering::Relaxed);
    client.until_served("/").await;
}
