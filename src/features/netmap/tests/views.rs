//! Tests that applying all of a stream's messages gives the same result as a fresh full map.

use super::*;
use proptest::prelude::*;
use serde_json::json;
use std::collections::BTreeMap;

const POLICIES: [&str; 7] = [
    "",
    r#"{"acls": []}"#,
    r#"{"acls": [{"action": "accept", "src": ["alice@"], "dst": ["tag:web:80"]}]}"#,
    r#"{"acls": [{"action": "accept", "src": ["bob@"], "dst": ["alice@:22", "10.0.0.0/8:*"]},
                 {"action": "accept", "src": ["tag:web"], "dst": ["tag:db:5432"]}],
        "nodeAttrs": [{"target": ["tag:web"], "attr": ["drive:share", "dns-subdomain-resolve"]}]}"#,
    r#"{"acls": [{"action": "accept", "src": ["autogroup:member"], "dst": ["autogroup:self:*"]}],
        "ssh": [{"action": "accept", "src": ["autogroup:member"], "dst": ["autogroup:self"], "users": ["root"]}]}"#,
    r#"{"acls": [{"action": "accept", "src": ["group:ops"], "dst": ["*:*"]}]}"#,
    r#"{"acls": [{"action": "accept", "src": ["100.64.0.2"], "dst": ["100.64.0.1:22"]},
                 {"action": "accept", "src": ["*"], "dst": ["tag:web:443"]}]}"#,
];
/// Definitions that the test policies refer to.
const NAMES: &str = r#""tagOwners": {"tag:web": [], "tag:db": []}, "groups": {"group:ops": ["bob@", "carol@"]}"#;

fn policy(n: u8) -> String {
    let text = POLICIES[usize::from(n) % POLICIES.len()];
    text.strip_prefix('{').map_or(String::new(), |rest| format!("{{{NAMES}, {rest}"))
}

fn tags(n: u8) -> std::collections::BTreeSet<Tag> {
    let all = [&["tag:web"][..], &["tag:db"], &["tag:web", "tag:db"]];
    all[usize::from(n) % 3].iter().map(|tag| tag.parse().unwrap()).collect()
}

/// One client's view of the tailnet.
#[derive(Debug, Default, PartialEq)]
pub(super) struct ClientView {
    pub own: Value,
    pub peers: BTreeMap<u64, Value>,
    pub dns: Value,
    pub filters: BTreeMap<String, Value>,
    ssh: Value,
}

impl ClientView {
    /// Applies a message as a client would (docs/contributing/protocol.md, "Map response").
    pub fn apply(&mut self, message: &Value) {
        let list = |name: &str| message[name].as_array().cloned().unwrap_or_default();
        if message.get("Node").is_some() {
            self.own = stable(&message["Node"]);
        }
        if message.get("Peers").is_some() {
            self.peers.clear();
        }
        for id in list("PeersRemoved") {
            self.peers.remove(&id.as_u64().unwrap());
        }
        for peer in list("Peers").iter().chain(&list("PeersChanged")) {
            self.peers.insert(peer["ID"].as_u64().unwrap(), stable(peer));
        }
        for (name, rules) in message["PacketFilters"].as_object().into_iter().flatten() {
            match (name.as_str(), rules) {
                ("*", Value::Null) => self.filters.clear(),
                (_, Value::Null) => drop(self.filters.remove(name)),
                _ => drop(self.filters.insert(name.clone(), rules.clone())),
            }
        }
        if let Some(dns) = message.get("DNSConfig") {
            self.dns = dns.clone();
        }
        if let Some(ssh) = message.get("SSHPolicy") {
            self.ssh = ssh.clone();
        }
    }
}

/// Returns the fields that are neither patched nor reported by the client.
fn stable(node: &Value) -> Value {
    ["ID", "Name", "User", "Tags", "Addresses", "AllowedIPs", "CapMap"]
        .iter()
        .map(|name| (*name, &node[*name]))
        .collect::<BTreeMap<_, _>>()
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value.clone()))
        .collect()
}

pub(super) fn fresh_view(tailnet: &Tailnet, id: NodeId) -> ClientView {
    let options = StreamOptions { zstd: false, keep_alive: false, ..StreamOptions::new(CapVer(142)) };
    let map = tailnet.hub.snapshot(id, options).expect("the node exists");
    let mut known = ClientView::default();
    known.apply(&serde_json::from_slice(&decode(&map, false)).unwrap());
    known
}

/// Reads messages until the client's view matches a fresh full map.
async fn catch_up(tailnet: &Tailnet, id: NodeId, client: &mut Client, known: &mut ClientView, context: &str) {
    while *known != fresh_view(tailnet, id) {
        let message = tokio::time::timeout(TIMEOUT, client.next()).await;
        match message {
            Ok(message) => known.apply(&message),
            Err(_) => {
                panic!("{context}: node {id} has {known:#?}, but a full map contains {:#?}", fresh_view(tailnet, id))
            }
        }
    }
}

async fn apply_change(tailnet: &Tailnet, kind: u8, a: u8, b: u8) {
    let nodes: Vec<NodeId> = tailnet.cluster.view().nodes().map(|node| node.id).collect();
    let id = nodes[usize::from(a) % nodes.len()];
    let policy_version = tailnet.cluster.view().policy_version();
    match kind {
        0..=2 => {
            let text = policy(a);
            drop(
                tailnet
                    .write(Command::PutPolicy { text, author: String::new(), expected_version: None, restores: None })
                    .await,
            );
        }
        3 | 4 => drop(tailnet.write(Command::SetTags { id, tags: tags(b), policy_version }).await),
        5 => {
            let owner =
                if b.is_multiple_of(2) { Owner::User(UserId(1 + u64::from(b) % 3)) } else { Owner::Tags(tags(b)) };
            tailnet.node_of(owner, "new").await;
        }
        6 => {
            let route: ipnet::IpNet =
                ["10.1.0.0/16", "192.168.0.0/24", "0.0.0.0/0"][usize::from(b) % 3].parse().unwrap();
            let announced = Hostinfo { routable_ips: vec![route], ..hostinfo("r") };
            tailnet.hub.update(NodeUpdate { hostinfo: Some(announced), ..tailnet.update(id) }).await.unwrap();
            tailnet.write(Command::SetApprovedRoutes { id, routes: [route].into() }).await;
        }
        9 => drop(tailnet.write(Command::SetNodeApproval { id, approved: b.is_multiple_of(2) }).await),
        10 => {
            drop(tailnet.cluster.write(Command::SetNodeAddresses { id, addresses: vec![[100, 64, 9, b].into()] }).await)
        }
        7 => {
            let name = format!("{}-{a}-{b}", ["bob", "carol"][usize::from(b) % 2]);
            let user = UserId(2 + u64::from(a) % 2);
            // The policy refers to the second name but not the first.
            tailnet.write(Command::RenameUser { id: user, name }).await;
            let name = if user.0 == 2 { "bob" } else { "carol" };
            tailnet.write(Command::RenameUser { id: user, name: name.into() }).await;
        }
        _ => {
            let name = format!("other-{a}-{b}");
            drop(tailnet.cluster.write(Command::RenameUser { id: UserId(2 + u64::from(a) % 2), name }).await);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn deltas_add_up_to_full_map(
        draws in proptest::collection::vec((0u8..11, 0u8..42, 0u8..6), 1..16),
        is_sparse in proptest::bool::ANY,
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let tailnet = Tailnet::new(LONG).await;
            let users = [UserId(1), tailnet.user("bob").await, tailnet.user("carol").await];
            let mut clients = Vec::new();

            for (n, user) in users.iter().chain(&users).enumerate() {
                let id = tailnet.node_of(Owner::User(*user), &format!("n{n}")).await;
                // Every other client connects during a reconnect storm, and gets its full map after further changes.
                if n % 2 == 1 {
                    tailnet.hub.inner.full_maps.storm.simulate(Duration::ZERO);
                    clients.push((id, tailnet.open(id).await, ClientView::default()));
                    continue;
                }
                let (client, first) = tailnet.join(id).await;
                let mut known = ClientView::default();
                known.apply(&first);
                clients.push((id, client, known));
            }
            // Most of these nodes are hidden from everyone, which makes new maps sparse.
            for n in 0..if is_sparse { 160 } else { 0 } {
                let id = tailnet.node_of(Owner::User(users[n % 3]), "bystander").await;
                tailnet.write(Command::SetNodeApproval { id, approved: n % 8 == 0 }).await;
            }
            for (kind, a, b) in draws {
                apply_change(&tailnet, kind, a, b).await;
                for (id, client, known) in &mut clients {
                    catch_up(&tailnet, *id, client, known, &format!("{kind} {a} {b}")).await;
                }
            }
            let (deleted, ..) = clients.pop().expect("there are six clients");
            tailnet.write(Command::DeleteNode { id: deleted }).await;
            for (id, client, known) in &mut clients {
                catch_up(&tailnet, *id, client, known, "after deleting a node").await;
            }
        });
    }
}

#[tokio::test]
async fn backlog_is_distributed_without_full_maps() {
    let tailnet = Tailnet::new(LONG).await;
    tailnet
        .write(Command::PutPolicy { text: policy(2), author: String::new(), expected_version: None, restores: None })
        .await;
    let (viewer, renamed) = (tailnet.node("viewer").await, tailnet.node_of(Owner::Tags(tags(0)), "web").await);
    let database = async || tailnet.node_of(Owner::Tags(tags(1)), "db").await;
    let (shown_briefly, shown_at_last) = (database().await, database().await);
    let (mut early, first) = tailnet.join(viewer).await;
    let mut known = ClientView::default();
    known.apply(&first);

    // No other task runs during these writes, so the hub finds them all waiting.
    let policy_version = tailnet.cluster.view().policy_version();
    let retag = |id, n| tailnet.cluster.write_now(Command::SetTags { id, tags: tags(n), policy_version }).unwrap();
    retag(shown_briefly, 0);
    let options = StreamOptions { zstd: false, ..StreamOptions::new(CapVer(142)) };
    let inner = &tailnet.hub.inner;
    let (_, mut sent) = inner.renderer.full_map(&tailnet.cluster.view(), viewer, options).unwrap();
    assert!(sent.peers.contains(shown_briefly.0));
    retag(shown_briefly, 1);
    retag(shown_at_last, 0);
    for n in 0..500 {
        tailnet.cluster.write_now(Command::RenameNode { id: renamed, given_name: format!("name-{n}") }).unwrap();
    }

    let message = early.next().await;
    assert!(message.get("Peers").is_none(), "{message}");
    known.apply(&message);
    assert_eq!(known.peers.keys().copied().collect::<Vec<_>>(), [renamed.0, shown_at_last.0]);
    assert_eq!(known, fresh_view(&tailnet, viewer));
    early.assert_no_pending_message(&tailnet).await;

    // A stream that rendered a skipped state loses the peer that no comparison of the other states would show.
    let changes = crate::mailbox::PendingChanges { visibility: true, ..Default::default() };
    inner.renderer.delta(&tailnet.cluster.view(), options, &changes, &mut sent);
    assert!(sent.peers.iter().eq([renamed.0, shown_at_last.0]));
}

#[tokio::test]
async fn shared_sparse_block_tracks_peer_changes() {
    let tailnet = Tailnet::new(LONG).await;
    let bob = tailnet.user("bob").await;
    tailnet
        .write(Command::PutPolicy { text: policy(4), author: String::new(), expected_version: None, restores: None })
        .await;
    // Alice's 20 nodes span two blocks, with the peer in the first and the viewer in the second.
    let mut own = Vec::new();
    for n in 0..100 {
        match n % 5 {
            0 => own.push(tailnet.node("own").await),
            _ => drop(tailnet.node_of(Owner::User(bob), "other").await),
        }
    }
    let (peer, viewer) = (own[3], own[19]);
    assert!(tailnet.hub.inner.renderer.is_sparse(&tailnet.cluster.view(), viewer));
    let shown = async || {
        let (_, first) = tailnet.join(viewer).await;
        let (_, second) = tailnet.join(viewer).await;
        assert_eq!((&first["Peers"], &first["UserProfiles"]), (&second["Peers"], &second["UserProfiles"]));
        second["Peers"].as_array().unwrap().iter().find(|node| node["ID"] == peer.0).cloned()
    };
    assert_eq!(shown().await.unwrap()["Online"], false);
    let _stream = tailnet.join(peer).await;
    assert_eq!(shown().await.unwrap()["Online"], true);
    tailnet.rename(peer, "renamed").await;
    assert_eq!(shown().await.unwrap()["Name"], "renamed.example.net.");

    // A stream that started from the shared block still records the peer as sent.
    let (mut client, _) = tailnet.join(viewer).await;
    tailnet.write(Command::DeleteNode { id: peer }).await;
    assert_eq!(client.next().await["PeersRemoved"], json!([peer.0]));
    assert_eq!(shown().await, None);
}

#[tokio::test]
async fn cached_sparse_block_omits_the_viewer() {
    let tailnet = Tailnet::new(LONG).await;
    let bob = tailnet.user("bob").await;
    tailnet
        .write(Command::PutPolicy { text: policy(4), author: String::new(), expected_version: None, restores: None })
        .await;
    // The last of Alice's 17 nodes is alone in its block.
    let mut own = Vec::new();
    for n in 0..85 {
        match n % 5 {
            0 => own.push(tailnet.node("own").await),
            _ => drop(tailnet.node_of(Owner::User(bob), "other").await),
        }
    }
    let (renderer, state) = (&tailnet.hub.inner.renderer, tailnet.cluster.view());
    let options = StreamOptions { zstd: false, ..StreamOptions::new(CapVer(142)) };
    // The first pass fills the cache.
    for &viewer in own.iter().chain(&own) {
        assert!(renderer.is_sparse(&state, viewer));
        let (draft, sent) = renderer.full_map(&state, viewer, options).unwrap();
        let map: Value = serde_json::from_slice(&renderer.frame(draft, false).concat()[4..]).unwrap();
        let peers: Vec<u64> =
            map["Peers"].as_array().unwrap().iter().map(|peer| peer["ID"].as_u64().unwrap()).collect();
        assert_eq!(peers, own.iter().filter(|id| **id != viewer).map(|id| id.0).collect::<Vec<_>>());
        assert!(sent.peers.iter().eq(peers));
    }
}

#[tokio::test]
async fn long_source_lists_are_spliced_correctly() {
    let tailnet = Tailnet::new(LONG).await;
    let bob = tailnet.user("bob").await;
    let rules = |port: u16| {
        let rule = |src: &str| json!({"action": "accept", "src": [src], "dst": [format!("alice@:{port}")]});
        let text = json!({"acls": [rule("bob@"), rule("100.64.0.1"), rule("autogroup:member")]}).to_string();
        Command::PutPolicy { text, author: String::new(), expected_version: None, restores: None }
    };
    tailnet.write(rules(22)).await;
    for _ in 0..80 {
        tailnet.node_of(Owner::User(bob), "source").await;
    }
    for (zstd, port) in [(true, 80), (false, 443)] {
        let viewer = tailnet.node("viewer").await;
        let expected = || {
            let filter = tailnet.hub.inner.policies.in_force(&tailnet.cluster.view()).filter_parts(viewer);
            assert_eq!(filter.lists.len(), 2);
            serde_json::from_str::<Value>(&filter.to_json()).unwrap()
        };
        let mut client = tailnet.open_with(viewer, StreamOptions { zstd, ..StreamOptions::new(CapVer(142)) }).await;
        let first = client.next().await;
        assert_eq!(first["PacketFilters"]["base"], expected());
        assert_eq!(first["Peers"].as_array().unwrap().len(), tailnet.cluster.view().node_count() - 1);
        tailnet.node_of(Owner::User(bob), "late").await;
        let joined = client.next().await;
        assert_eq!(joined["PacketFilters"]["base"], expected());
        let bobs = tailnet.cluster.view().nodes_of_user(bob).count();
        assert_eq!(joined["PacketFilters"]["base"][0]["SrcIPs"].as_array().unwrap().len(), 2 * bobs);
        tailnet.write(rules(port)).await;
        assert_eq!(client.next().await["PacketFilters"]["base"], expected());
    }
}

#[tokio::test]
async fn policy_change_skips_unaffected_clients() {
    let tailnet = Tailnet::new(LONG).await;
    let (bob, carol) = (tailnet.user("bob").await, tailnet.user("carol").await);
    let rules = |rest: &str| Command::PutPolicy {
        text: format!(r#"{{"acls": [{{"action": "accept", "src": ["alice@"], "dst": ["bob@:22"]}}{rest}]}}"#),
        author: String::new(),
        expected_version: None,
        restores: None,
    };
    tailnet.write(rules("")).await;
    let (a, b) = (tailnet.node("a").await, tailnet.node_of(Owner::User(bob), "b").await);
    let c = tailnet.node_of(Owner::User(carol), "c").await;
    let (mut of_a, _) = tailnet.join(a).await;
    let (mut of_b, _) = tailnet.join(b).await;
    assert_eq!(of_a.next().await["PeersChangedPatch"][0]["NodeID"], b.0);
    let (mut of_c, first) = tailnet.join(c).await;
    assert!(first.get("Peers").is_none(), "no rule applies to carol's node");

    tailnet.write(rules(r#", {"action": "accept", "src": ["carol@"], "dst": ["bob@:80"]}"#)).await;
    let message = of_c.next().await;
    assert_eq!(
        (message["PeersChanged"].as_array().map(Vec::len), &message["PeersChanged"][0]["ID"]),
        (Some(1), &json!(b.0))
    );
    let message = of_b.next().await;
    assert_eq!(message["PeersChanged"][0]["ID"], c.0);
    assert_eq!(message["PacketFilters"]["base"].as_array().map(Vec::len), Some(2), "{message}");
    of_a.assert_no_pending_message(&tailnet).await;
    // The DERP map that `assert_no_pending_message` changed.
    of_b.next().await;
    of_c.next().await;

    tailnet.write(rules("")).await;
    assert_eq!(of_c.next().await["PeersRemoved"], json!([b.0]));
    let message = of_b.next().await;
    assert_eq!(message["PeersRemoved"], json!([c.0]));
    assert_eq!(message["PacketFilters"]["base"].as_array().map(Vec::len), Some(1), "{message}");
    of_a.assert_no_pending_message(&tailnet).await;
}
