//! Ending access, and the access log.

use super::*;
use quorumscale_state::apps::AppEdit;
use quorumscale_state::{Command, NodeId};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

async fn download(fixture: &Fixture, path: &str) -> TlsStream<TcpStream> {
    let mut stream = fixture.send(&format!("GET {path} HTTP/1.1\nHost: {DOMAIN}\n\n")).await;
    read_until(&mut stream, "tick\r\n").await;
    stream
}

async fn websocket(fixture: &Fixture) -> TlsStream<TcpStream> {
    let mut stream = fixture.send(WEBSOCKET).await;
    assert!(read_until(&mut stream, "\r\n\r\n").await.starts_with("HTTP/1.1 101"));
    stream
}

#[tokio::test]
async fn revocation_closes_only_the_users_open_requests() {
    let fixture = Fixture::new().await;
    let (mut client, mut idle) = (fixture.http2().await, fixture.http2().await);
    body_of(idle.get("/").await).await;
    let streams = [download(&fixture, "/stream").await, websocket(&fixture).await];
    let events = client.get("/stream").await;
    let mut anonymous = fixture.send(&WEBSOCKET.replace("/websocket", "/public/websocket")).await;
    read_until(&mut anonymous, "\r\n\r\n").await;

    fixture.ann.is_revoked.store(true, Ordering::Relaxed);
    for stream in streams {
        assert_eq!(rest(stream).await, "", "a download must not appear complete");
    }
    assert!(in_time(events.into_body().collect()).await.is_err());
    assert_eq!(idle.get("/").await.status(), 403);
    write(&mut anonymous, "ping").await;
    read_until(&mut anonymous, "ping").await;

    fixture.edit(|spec| spec.public_paths.clear()).await;
    assert_eq!(rest(anonymous).await, "");
}

#[tokio::test]
async fn streams_survive_other_edits_but_not_their_target_or_application() {
    for change in ["target", "node", "application"] {
        let fixture = Fixture::new().await;
        let (stream, mut socket) = (download(&fixture, "/stream").await, websocket(&fixture).await);
        fixture.edit(|spec| spec.title = "Wiki".into()).await;
        fixture.proxy.check_targets(&fixture.app()).await;
        write(&mut socket, "ping").await;
        read_until(&mut socket, "ping").await;

        let apply = |command| fixture.cluster.write(command);
        match change {
            "target" => fixture.edit(|spec| _ = spec.targets.remove(0)).await,
            "node" => _ = apply(Command::DeleteNode { id: NodeId(1) }).await.unwrap(),
            _ => _ = apply(Command::App(AppEdit::Delete(fixture.app().id))).await.unwrap(),
        }
        assert_eq!([rest(stream).await, rest(socket).await], ["", ""], "{change}");
    }
}

#[tokio::test]
async fn replica_without_a_quorum_stops_serving() {
    let fixture = Fixture::with(|env| env.max_staleness = Duration::from_secs(4)).await;
    let (socket, head) = (websocket(&fixture).await, format!("GET / HTTP/1.1\nHost: {DOMAIN}"));
    fixture.cluster.linearizable().await.unwrap();
    fixture.cluster.set_quorum(false);
    assert!(fixture.fetch(&head).await.starts_with("HTTP/1.1 200"));
    assert_eq!(rest(socket).await, "");
    assert!(fixture.fetch(&head).await.starts_with("HTTP/1.1 503"));

    fixture.cluster.set_quorum(true);
    in_time(async {
        while !fixture.fetch(&head).await.starts_with("HTTP/1.1 200") {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    })
    .await;
}

#[tokio::test]
async fn visits_and_refusals_are_logged_without_queries() {
    let fixture = Fixture::new().await;
    let mut client = fixture.http2().await;
    for path in ["/public", "/page?secret", "/style.css"] {
        body_of(client.get(path).await).await;
    }
    fixture.ann.is_revoked.store(true, Ordering::Relaxed);
    assert_eq!(fixture.http2().await.get("/admin").await.status(), 403);

    let entries = fixture.proxy.access_log().recent(fixture.app().id, 10);
    let visits: Vec<_> = entries.iter().map(|it| (it.user.as_str(), it.path.as_str(), it.allowed)).collect();
    assert_eq!(visits, [("ann", "/admin", false), ("ann", "/page", true)]);
    assert_eq!(entries[0].address.to_string(), "192.0.2.7");
}
