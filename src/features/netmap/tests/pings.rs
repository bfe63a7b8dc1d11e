//! Tests pinging clients.

use super::*;

/// Reads a ping and returns the name in its URL.
async fn read_ping(client: &mut Client) -> String {
    let json = client.read().await.expect("the stream is open");
    strict::check(&json);
    let message: Value = serde_json::from_slice(&json).unwrap();
    assert_eq!((&message["KeepAlive"], &message["PingRequest"]["URLIsNoise"]), (&true.into(), &true.into()));
    let url = message["PingRequest"]["URL"].as_str().expect("the ping has a URL");
    url.strip_prefix("https://unused/machine/ping/").unwrap_or_else(|| panic!("{url}")).into()
}

#[tokio::test]
async fn ping_accepts_one_response_from_its_target() {
    let tailnet = Tailnet::new(LONG).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node("b").await);
    assert_eq!(tailnet.hub.ping(a, LONG).await, None, "the node has no stream");
    let (mut client, _) = tailnet.join(a).await;
    let ping_task = tokio::spawn({
        let hub = tailnet.hub.clone();
        async move { hub.ping(a, LONG).await }
    });
    let name = read_ping(&mut client).await;
    let machine = |node| tailnet.cluster.view().node(node).unwrap().machine_key;
    assert!(!tailnet.hub.answered(&name, &machine(b)));
    assert!(!tailnet.hub.answered("another", &machine(a)));
    assert!(tailnet.hub.answered(&name, &machine(a)));
    assert!(!tailnet.hub.answered(&name, &machine(a)));
    let pinged = ping_task.await.unwrap().expect("the stream is open");
    assert!(pinged.took.is_some());
    assert_eq!(tailnet.cluster.view().sessions_of(a).collect::<Vec<_>>(), [pinged.session]);
}

#[tokio::test]
async fn ping_times_out_and_only_latest_is_sent() {
    let tailnet = Tailnet::new(LONG).await;
    let a = tailnet.node("a").await;
    let (mut client, _) = tailnet.join(a).await;
    for _ in 0..3 {
        let pinged = tailnet.hub.ping(a, Duration::from_millis(1)).await.expect("the stream is open");
        assert_eq!(pinged.took, None);
    }
    let name = read_ping(&mut client).await;
    assert!(!tailnet.hub.answered(&name, &tailnet.cluster.view().node(a).unwrap().machine_key));
    client.assert_no_pending_message(&tailnet).await;
    drop(client);
    assert_eq!(tailnet.hub.ping(a, LONG).await, None, "the node's stream has ended");
}

#[tokio::test]
async fn probe_accepts_any_activity_until_the_first_response() {
    const BRIEF: Duration = Duration::from_millis(50);
    let (tailnet, activity) = (Tailnet::new(LONG).await, ClientActivity::default());
    let a = tailnet.node("a").await;
    let options = StreamOptions::new(CapVer(142));
    let stream = tailnet.hub.open(tailnet.update(a), options, activity.clone(), None).await.unwrap();
    let mut client = Client { stream, zstd: true };
    client.next().await;
    let is_alive = async |time_limit| tailnet.hub.probe(a, time_limit).await.unwrap().answered;
    let answer_connection = async || {
        if activity.take_ping_request() {
            activity.record();
        }
    };
    assert!(!is_alive(BRIEF).await, "the client hung before its first probe");
    assert!(futures::future::join(is_alive(BRIEF), answer_connection()).await.0);

    let machine = tailnet.cluster.view().node(a).unwrap().machine_key;
    let answer_request = async { tailnet.hub.answered(&read_ping(&mut client).await, &machine) };
    assert_eq!(futures::future::join(is_alive(LONG), answer_request).await, (true, true));
    assert!(!futures::future::join(is_alive(BRIEF), answer_connection()).await.0, "the client no longer reads maps");
}
