//! What one visitor or one target can make the proxy hold or spend.

use super::*;
use crate::Dial;
use crate::backlog::GUARANTEED;
use crate::dial_queue::{DialQueue, MAX_ANONYMOUS_DIALS, MAX_DIALS, MAX_USER_DIALS};
use crate::health::MIN_BATCH;
use crate::upstream::Upstreams;
use futures::FutureExt;
use quorumscale_certificates::served_certificate;
use quorumscale_state::apps::{AppEdit, AppSpec, PutApp, TargetTls};
use quorumscale_state::{Command, UserId};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use tokio::io::AsyncWriteExt;
use tokio_util::sync::CancellationToken;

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
async fn request_with_too_many_list_items_is_refused() {
    let fixture = Fixture::new().await;
    for (count, status) in [(200, "200"), (crate::headers::MAX_LIST_ITEMS, "400")] {
        for head in [
            format!("GET / HTTP/1.1\nCookie: {}", "a=b;".repeat(count)),
            format!("GET / HTTP/1.1\nCookie: {0}\nCookie: {0}", "a=b;".repeat(count / 2)),
            format!("GET / HTTP/1.1\nConnection: {}a", "a,".repeat(count)),
            format!("GET {} HTTP/1.1", "/a".repeat(count)),
        ] {
            let response = fixture.fetch(&format!("{head}\nHost: {DOMAIN}")).await;
            assert_eq!(response.split(' ').nth(1), Some(status), "{head}: {response}");
        }
    }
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
async fn visitor_who_does_not_read_error_pages_loses_the_connection() {
    let fixture = Fixture::with(|env| env.limits.total = 4).await;
    let mut reader = fixture.http2().await;
    let _open = [reader.get("/public/stream").await, reader.get("/public/stream").await];
    let (mut client, mut unread) = (fixture.http2_with_window(1).await, Vec::new());
    while let Some(response) = client.try_get("/public").await {
        assert_eq!(response.status(), 429);
        unread.push(response);
        assert!(unread.len() < 100, "the connection should be closed");
    }
    assert!(unread.len() >= GUARANTEED, "{}", unread.len());
    for _ in 0..2 * GUARANTEED {
        assert!(text_of(reader.get("/public").await).await.contains("too many requests"));
    }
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
async fn connection_reports_its_first_admitted_user() {
    let fixture = Fixture::new().await;
    let mut client = fixture.http2().await;
    for (path, is_revoked, reports) in [("/public", false, 0), ("/", true, 0), ("/", false, 1), ("/", false, 1)] {
        fixture.ann.is_revoked.store(is_revoked, Ordering::Relaxed);
        body_of(client.get(path).await).await;
        assert_eq!(*crate::lock(&fixture.sign_ins), vec![UserId(1); reports]);
    }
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

#[test]
fn burst_of_dials_leaves_room_for_other_users() {
    let queue = DialQueue::default();
    let burst =
        |user: Option<u64>| (0..100).filter_map(|_| queue.wait(user.map(UserId)).now_or_never()).collect::<Vec<_>>();
    let mut turns = vec![burst(None), burst(Some(1)), burst(Some(2))];
    assert_eq!(turns.iter().map(Vec::len).collect::<Vec<_>>(), [MAX_ANONYMOUS_DIALS, MAX_USER_DIALS, MAX_USER_DIALS]);
    turns.extend((3..10).map(|user| burst(Some(user))));
    assert_eq!(turns.iter().map(Vec::len).sum::<usize>(), MAX_DIALS);
    drop(turns);
    assert_eq!(burst(Some(1)).len(), MAX_USER_DIALS);
}

#[tokio::test]
async fn queued_requests_fail_over_once_the_first_dials_time_out() {
    let fixture = Fixture::with(|env| env.limits.per_address = 50).await;
    fixture.targets.set_fault(PRIMARY, Some(target::Fault::Silent));
    let mut requests = Vec::new();
    for _ in 0..3 * MAX_USER_DIALS {
        let mut client = fixture.http2().await;
        requests.push(async move { number(&client.send("POST", "/", &[], Bytes::new()).await, "port") });
    }
    assert_eq!(futures::future::join_all(requests).await, [STANDBY; 3 * MAX_USER_DIALS]);
}

#[tokio::test]
async fn health_checks_start_in_batches() {
    let fixture = Fixture::new().await;
    // Each application has two targets.
    for index in 1..MIN_BATCH {
        let spec = AppSpec { domain: format!("app{index}.example.com").parse().unwrap(), ..fixture.app().spec.clone() };
        let put = PutApp { name: format!("app{index}").parse().unwrap(), spec, replaces: None, policy: None };
        fixture.cluster.write(Command::App(AppEdit::Put(Box::new(put)))).await.unwrap();
    }
    let dials = Arc::new(AtomicUsize::new(0));
    let (counter, inner) = (dials.clone(), fixture.targets.clone().dialer());
    let dial: Dial = Arc::new(move |address| {
        counter.fetch_add(1, Ordering::Relaxed);
        inner(address)
    });
    let upstreams = Upstreams::new(fixture.cluster.clone(), dial, 1, CancellationToken::new());
    for expected in [MIN_BATCH, 2 * MIN_BATCH] {
        upstreams.maintain();
        in_time(async {
            while dials.load(Ordering::Relaxed) < expected {
                tokio::task::yield_now().await;
            }
        })
        .await;
        tokio::time::sleep(Duration::from_millis(50)).await;
        assert_eq!(dials.load(Ordering::Relaxed), expected);
    }
}
