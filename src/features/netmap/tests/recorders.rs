//! A change of recorders waits for a client's SSH sessions, as long as no recording is lost or leaked.

use super::*;
use crate::stream_calls::StreamCall;

const POLICY: &str = r#"{
  "tagOwners": {"tag:server": [], "tag:recorder": [], "tag:other": []},
  "grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}],
  "ssh": [{"action": "accept", "src": ["alice@"], "dst": ["tag:server"], "users": ["root"], "recorder": ["tag:recorder"]}]
}"#;

/// An SSH server whose rule has two recorders, of which the first is online.
struct Server {
    tailnet: Tailnet,
    id: NodeId,
    client: Client,
    recorders: [NodeId; 2],
    _online: Client,
}

fn tags(tag: &str) -> Owner {
    Owner::Tags([tag.parse().unwrap()].into())
}

impl Server {
    async fn start(version: u32) -> Self {
        let tailnet = Tailnet::new(LONG).await;
        let (text, author) = (POLICY.into(), String::new());
        tailnet.write(Command::PutPolicy { text, author, expected_version: None, restores: None }).await;
        tailnet.node("laptop").await;
        let id = tailnet.node_of(tags("tag:server"), "server").await;
        let recorders =
            [tailnet.node_of(tags("tag:recorder"), "one").await, tailnet.node_of(tags("tag:recorder"), "two").await];
        let (_online, _) = tailnet.join(recorders[0]).await;
        let hostinfo = Hostinfo { json: r#"{"sshHostKeys":["ssh-ed25519 AAAA"]}"#.into(), ..hostinfo("server") };
        tailnet.hub.update(NodeUpdate { hostinfo: Some(hostinfo), ..tailnet.update(id) }).await.unwrap();
        let options = StreamOptions::new(CapVer(version));
        let client = tailnet.open_with(id, options).await;
        let mut server = Self { tailnet, id, client, recorders, _online };
        assert_eq!(server.next_event().await, Event::Recorders(server.addresses(&[recorders[1], recorders[0]])));
        server
    }

    fn addresses(&self, nodes: &[NodeId]) -> Vec<String> {
        nodes.iter().map(|id| format!("{}:80", self.tailnet.cluster.view().node(*id).unwrap().ipv4.unwrap())).collect()
    }

    fn machine(&self) -> MachineKey {
        self.tailnet.cluster.view().node(self.id).unwrap().machine_key
    }

    async fn next_event(&mut self) -> Event {
        loop {
            let message: Value = serde_json::from_slice(&self.client.read().await.unwrap()).unwrap();
            if let Some(url) = message["PingRequest"]["URL"].as_str() {
                return Event::Request(url.rsplit('/').next().unwrap().into());
            }
            if let Ok(list) = serde_json::from_value(message["SSHPolicy"]["rules"][0]["action"]["recorders"].clone()) {
                return Event::Recorders(list);
            }
        }
    }

    async fn report_sessions(&mut self, count: u32) {
        let Event::Request(name) = self.next_event().await else { panic!("the recorders changed without a check") };
        let response = format!("HTTP/1.1 200 OK\r\n\r\nssh_active_sessions {count}\n");
        assert!(self.tailnet.hub.c2n_response(&name, &self.machine(), response.into()));
    }
}

#[derive(Debug, PartialEq)]
enum Event {
    Recorders(Vec<String>),
    Request(String),
}

#[tokio::test]
async fn new_recorder_is_sent_when_no_session_is_open_or_a_recording_fails() {
    for sessions in [0, 2] {
        let mut server = Server::start(152).await;
        let ([first, second], third) = (server.recorders, server.tailnet.node_of(tags("tag:recorder"), "three").await);
        server.report_sessions(sessions).await;
        if sessions > 0 {
            server.client.assert_no_pending_message(&server.tailnet).await;
            server.tailnet.hub.recording_failed(&server.machine());
        }
        assert_eq!(server.next_event().await, Event::Recorders(server.addresses(&[third, second, first])));
    }
}

#[tokio::test]
async fn deleted_recorder_stays_in_the_list_but_is_tried_last() {
    let mut server = Server::start(152).await;
    let expected = server.addresses(&server.recorders);
    server.tailnet.write(Command::DeleteNode { id: server.recorders[1] }).await;
    assert_eq!(server.next_event().await, Event::Recorders(expected));
    server.report_sessions(0).await;
    assert_eq!(server.next_event().await, Event::Recorders(server.addresses(&server.recorders[..1])));
}

#[tokio::test]
async fn list_changes_at_once_if_keeping_it_would_lose_or_leak_recordings() {
    let mut server = Server::start(152).await;
    server.tailnet.write(Command::DeleteNode { id: server.recorders[0] }).await;
    assert_eq!(server.next_event().await, Event::Recorders(server.addresses(&server.recorders[1..])));

    let mut server = Server::start(152).await;
    server
        .tailnet
        .write(Command::SetTags {
            id: server.recorders[1],
            tags: ["tag:other".parse().unwrap()].into(),
            policy_version: 1,
        })
        .await;
    assert_eq!(server.next_event().await, Event::Recorders(server.addresses(&server.recorders[..1])));
}

#[tokio::test]
async fn older_client_gets_a_new_recorder_at_once() {
    let mut server = Server::start(142).await;
    let ([first, second], third) = (server.recorders, server.tailnet.node_of(tags("tag:recorder"), "three").await);
    assert_eq!(server.next_event().await, Event::Recorders(server.addresses(&[third, second, first])));
}

#[tokio::test]
async fn recorders_are_kept_across_a_reconnect_until_they_are_released() {
    for is_other_replica in [false, true] {
        let mut server = Server::start(152).await;
        let ([first, second], third) = (server.recorders, server.tailnet.node_of(tags("tag:recorder"), "three").await);
        assert!(matches!(server.next_event().await, Event::Request(_)));
        if is_other_replica {
            let (node, cluster, holds) = (server.id, &server.tailnet.cluster, &server.tailnet.hub.inner.recorder_holds);
            let call = StreamCall::HoldRecorders { node, lists: holds.get(node) };
            holds.set(node, None);
            assert_eq!(cluster.call(cluster.id(), &call).await, Ok(true));
        }
        let options = StreamOptions::new(CapVer(152));
        server.client = server.tailnet.open_with(server.id, options).await;
        assert_eq!(server.next_event().await, Event::Recorders(server.addresses(&[second, first])));

        let current = Event::Recorders(server.addresses(&[third, second, first]));
        server.report_sessions(0).await;
        assert_eq!(server.next_event().await, current);
        server.client = server.tailnet.open_with(server.id, options).await;
        assert_eq!(server.next_event().await, current);
    }
}
