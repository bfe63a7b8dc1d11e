//! Tests requests to nodes.

use super::*;
use base64::prelude::{BASE64_STANDARD, Engine};
use quorumscale_cluster::{C2nError, C2nRequest};
use tokio::task::JoinHandle;

/// Reads a request, and returns the name in its URL and its request line.
async fn read_request(client: &mut Client) -> (String, String) {
    let json = client.read().await.expect("the stream is open");
    strict::check(&json);
    let ping = &serde_json::from_slice::<Value>(&json).unwrap()["PingRequest"];
    assert_eq!(ping["Types"], "c2n");
    let name = ping["URL"].as_str().unwrap().strip_prefix("https://unused/machine/c2n/").unwrap();
    let payload = String::from_utf8(BASE64_STANDARD.decode(ping["Payload"].as_str().unwrap()).unwrap()).unwrap();
    (name.into(), payload.lines().next().unwrap().into())
}

/// Starts a request, and returns once it is queued.
async fn ask(tailnet: &Tailnet, node: NodeId, request: C2nRequest) -> JoinHandle<Result<bytes::Bytes, C2nError>> {
    let cluster = tailnet.cluster.clone();
    let mut response = Box::pin(async move { Ok(cluster.ask_node(node, request, LONG).await?.body) });
    assert!(futures::poll!(&mut response).is_pending());
    tokio::spawn(response)
}

#[tokio::test]
async fn only_the_target_machine_may_respond() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    assert_eq!(tailnet.hub.vip_services(a, LONG).await, Err(C2nError::NotConnected));
    let (mut client, _) = tailnet.join(a).await;
    let health = ask(&tailnet, a, C2nRequest::Health).await;
    let update = ask(&tailnet, a, C2nRequest::StartUpdate { force: true }).await;
    let ((first, first_line), (second, second_line)) =
        (read_request(&mut client).await, read_request(&mut client).await);
    assert_eq!([first_line, second_line], ["GET /debug/health HTTP/1.1", "POST /update?force=true HTTP/1.1"]);

    let respond = |name: &str, node, body: &str| {
        let machine = tailnet.cluster.view().node(node).unwrap().machine_key;
        tailnet.hub.c2n_response(name, &machine, format!("HTTP/1.1 200 OK\r\n\r\n{body}").into())
    };
    assert!(!respond(&first, b, "forged"));
    assert!(!respond("another", a, "unknown"));
    assert!(respond(&second, a, "2") && respond(&first, a, "1"));
    assert!(!respond(&first, a, "repeated"));
    assert_eq!((health.await.unwrap(), update.await.unwrap()), (Ok("1".into()), Ok("2".into())));
}

#[tokio::test]
async fn expired_request_is_never_sent() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (mut client, _) = tailnet.join(a).await;
    let time_limit = Duration::from_millis(1);
    for _ in 0..10 {
        let result = tailnet.cluster.ask_node(a, C2nRequest::StartUpdate { force: false }, time_limit).await;
        assert_eq!(result, Err(C2nError::TimedOut(time_limit)));
    }
    client.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn queued_request_fails_when_the_stream_ends() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (client, _) = tailnet.join(a).await;
    let health = ask(&tailnet, a, C2nRequest::Health).await;
    drop(client);
    assert_eq!(tokio::time::timeout(TIMEOUT, health).await.unwrap().unwrap(), Err(C2nError::Disconnected));
    // The session stays open during the offline grace period.
    assert_eq!(tailnet.cluster.ask_node(a, C2nRequest::Health, LONG).await, Err(C2nError::NotConnected));
}
