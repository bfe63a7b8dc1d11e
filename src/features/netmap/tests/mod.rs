//! Tests map streams from the client's side, against an in-memory cluster.

mod access;
mod apps;
mod arrivals;
mod c2n;
mod funnel;
mod handover;
mod pings;
mod policy_options;
mod posture;
mod profiles;
mod recorders;
mod routers;
mod services;
mod sessions;
mod shapes;
mod streams;
mod strict;
mod views;

use super::{ClientActivity, Environment, Hub, MapStream, StreamOptions};
use futures::StreamExt;
use quorumscale_cluster::Cluster;
use quorumscale_dns::{Certificates, DnsSettings};
use quorumscale_state::*;
use quorumscale_tailcfg::{CapVer, DerpMap, DiscoKey, Hostinfo, MachineKey, NodeKey};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Longer than any step should take. A test that waits this long has failed.
const TIMEOUT: Duration = Duration::from_secs(20);
/// Longer than any test.
const LONG: Duration = Duration::from_secs(3600);

/// A tailnet with one replica, whose hub is under test.
struct Tailnet {
    cluster: Cluster,
    hub: Hub,
    derp_map: watch::Sender<Arc<DerpMap>>,
    dns: watch::Sender<Arc<DnsSettings>>,
}

impl Tailnet {
    /// Creates a tailnet with the user `alice` and the given offline grace period.
    async fn new(offline_grace: Duration) -> Self {
        Self::with_keep_alive(offline_grace, LONG).await
    }

    async fn with_keep_alive(offline_grace: Duration, keep_alive: Duration) -> Self {
        Self::on(cluster(), offline_grace, keep_alive).await
    }

    async fn on(cluster: Cluster, offline_grace: Duration, keep_alive: Duration) -> Self {
        let derp_map = watch::Sender::new(Arc::default());
        let dns = watch::Sender::new(Arc::new(DnsSettings { magic_dns: true, ..DnsSettings::default() }));
        let environment = Environment {
            cluster: cluster.clone(),
            policies: Arc::default(),
            derp_map: derp_map.subscribe(),
            dns: dns.subscribe(),
            domain: "login.example.net".into(),
            taildrop: true,
            logtail: false,
            auto_update: false,
            offline_grace,
            messages: Default::default(),
        };
        let hub = Hub::start_with(environment, keep_alive);
        let tailnet = Self { cluster, hub, derp_map, dns };
        tailnet.user("alice").await;
        tailnet
    }

    async fn write(&self, command: Command) -> Done {
        self.cluster.write(command).await.expect("valid command")
    }

    async fn user(&self, name: &str) -> UserId {
        let (name, empty) = (name.to_owned(), String::new);
        let command = Command::CreateUser { name, display_name: empty(), email: empty(), profile_pic_url: empty() };
        let Done::User(user) = self.write(command).await else { panic!("expected a new user") };
        user.id
    }

    /// Registers a node owned by alice.
    async fn node(&self, name: &str) -> NodeId {
        self.node_of(Owner::User(UserId(1)), name).await
    }

    async fn node_of(&self, owner: Owner, name: &str) -> NodeId {
        self.register(owner, name, false).await
    }

    async fn register(&self, owner: Owner, name: &str, ephemeral: bool) -> NodeId {
        let number = self.cluster.view().pre_auth_keys().count() as u64 + 1;
        let prefix = format!("{number:012x}");
        let hash = SecretHash::of(&prefix);
        let key = Command::CreatePreAuthKey {
            prefix: prefix.clone(),
            hash,
            owner,
            reusable: false,
            ephemeral,
            expiration: None,
            note: Default::default(),
            preapproved: false,
        };
        self.write(key).await;
        let registration = Registration {
            seed: number,
            ..Registration::new(MachineKey(bytes(1, number)), NodeKey(bytes(2, number)), hostinfo(name), CapVer(142))
        };
        let Done::Node(id) = self.write(Command::RegisterWithKey { prefix, hash, registration }).await else {
            panic!("expected a new node")
        };
        id
    }

    /// Returns the update that a client sends when nothing has changed.
    fn update(&self, id: NodeId) -> NodeUpdate {
        let node_key = self.cluster.view().node(id).expect("the node exists").node_key;
        NodeUpdate { node: id, node_key, cap_ver: CapVer(142), disco_key: None, endpoints: None, hostinfo: None }
    }

    /// Opens a stream without reading its first message.
    async fn open(&self, id: NodeId) -> Client {
        let options = StreamOptions::new(CapVer(142));
        self.open_with(id, options).await
    }

    async fn open_with(&self, id: NodeId, options: StreamOptions) -> Client {
        let stream =
            self.hub.open(self.update(id), options, ClientActivity::default(), None).await.expect("the stream opens");
        Client { stream, zstd: options.zstd }
    }

    /// Opens a stream and reads its first message.
    async fn join(&self, id: NodeId) -> (Client, Value) {
        let mut client = self.open(id).await;
        let first = client.next().await;
        (client, first)
    }

    async fn rename(&self, id: NodeId, given_name: &str) {
        self.write(Command::RenameNode { id, given_name: given_name.into() }).await;
    }

    /// Deletes one node and renames another until the hub's subscription overflows. No other task on this runtime runs
    /// in the meantime.
    fn overflow_subscription(&self, deleted: NodeId, renamed: NodeId) {
        self.cluster.write_now(Command::DeleteNode { id: deleted }).unwrap();
        for n in 0..2000 {
            self.cluster.write_now(Command::RenameNode { id: renamed, given_name: format!("name-{n}") }).unwrap();
        }
    }

    /// Waits until the open sessions of a node meet a condition.
    async fn wait_for_sessions(&self, id: NodeId, wanted: impl Fn(&[SessionId]) -> bool) -> Vec<SessionId> {
        let wait = async {
            loop {
                let sessions: Vec<_> = self.cluster.view().sessions_of(id).collect();
                if wanted(&sessions) {
                    return sessions;
                }
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(TIMEOUT, wait).await.expect("timed out waiting for the sessions")
    }
}

/// Reads a stream, and checks that the Rust client would accept each message.
struct Client {
    stream: MapStream,
    zstd: bool,
}

impl Client {
    /// Returns the next message other than a keep-alive, or `None` if the stream ended.
    async fn try_next(&mut self) -> Option<Value> {
        loop {
            let json = self.read().await?;
            if json == br#"{"KeepAlive":true}"# {
                continue;
            }
            strict::check(&json);
            let mut message: Value = serde_json::from_slice(&json).unwrap();
            let time = message.as_object_mut().unwrap().remove("ControlTime");
            // The head of tailnet lock is a message of its own.
            assert!(time.is_some() || keys(&message) == ["TKAInfo"], "message has no ControlTime: {message}");
            return Some(message);
        }
    }

    async fn read(&mut self) -> Option<Vec<u8>> {
        let mut frame = Vec::new();
        while !is_complete_frame(&frame) {
            let part =
                tokio::time::timeout(TIMEOUT, self.stream.next()).await.expect("timed out waiting for a message");
            match part {
                Some(part) => frame.extend_from_slice(&part),
                None => {
                    assert!(frame.is_empty(), "the stream ended in the middle of a message");
                    return None;
                }
            }
        }
        Some(decode(&frame, self.zstd))
    }

    async fn next(&mut self) -> Value {
        self.try_next().await.expect("the stream is open")
    }

    /// Asserts that no message is pending, by changing the DERP map and expecting that change next. The client must
    /// have read all earlier DERP maps.
    async fn assert_no_pending_message(&mut self, tailnet: &Tailnet) {
        tailnet.derp_map.send_modify(|map| {
            let mut new = DerpMap::clone(map);
            new.regions.insert(new.regions.len() as u32 + 1, Default::default());
            *map = Arc::new(new);
        });
        let message = self.next().await;
        assert_eq!(keys(&message), ["DERPMap"], "{message}");
    }
}

/// Starts a cluster with the test settings.
fn cluster() -> Cluster {
    Cluster::in_memory(Settings {
        prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
        prefix_v6: Some("fd7a:115c:a1e0::/48".parse().unwrap()),
        allocation: Allocation::Sequential,
        base_domain: "example.net".into(),
        node_expiry: Duration::ZERO,
        ephemeral_timeout: Duration::from_secs(120),
    })
}

/// Returns true if `frame` holds a complete message.
fn is_complete_frame(frame: &[u8]) -> bool {
    frame.first_chunk::<4>().is_some_and(|length| frame.len() >= 4 + u32::from_le_bytes(*length) as usize)
}

/// Decodes a frame to JSON.
fn decode(frame: &[u8], zstd: bool) -> Vec<u8> {
    let (length, body) = frame.split_at(4);
    assert_eq!(u32::from_le_bytes(length.try_into().unwrap()) as usize, body.len());
    if zstd { zstd::decode_all(body).expect("valid zstd frame") } else { body.to_vec() }
}

/// Returns a message's field names.
fn keys(message: &Value) -> Vec<&str> {
    message.as_object().unwrap().keys().map(String::as_str).collect()
}

fn bytes(kind: u8, number: u64) -> [u8; 32] {
    let mut bytes = [kind; 32];
    bytes[24..].copy_from_slice(&number.to_be_bytes());
    bytes
}

fn disco(number: u64) -> DiscoKey {
    DiscoKey(bytes(3, number))
}

fn hostinfo(name: &str) -> Hostinfo {
    Hostinfo {
        hostname: name.into(),
        os: "linux".into(),
        json: format!(r#"{{"Hostname":"{name}","OS":"linux"}}"#),
        ..Hostinfo::default()
    }
}

fn endpoint(port: u16) -> Endpoint {
    Endpoint { addr: ([192, 0, 2, 1], port).into(), kind: 1 }
}

/// Returns a replica's record, with an address and a relay.
fn replica(id: u64, cluster: &Cluster) -> Replica {
    let ip = std::net::Ipv4Addr::new(127, 0, 0, id as u8);
    let incarnation = if id == cluster.id().0 { cluster.incarnation() } else { id };
    Replica {
        client_addresses: vec![ip.into()],
        relay: Some(Relay {
            region_id: 900 + id as u32,
            region_code: format!("r{id}"),
            region_name: format!("Replica {id}"),
            host_name: ip.to_string(),
            ipv4: Some(ip),
            ipv6: None,
            derp_port: 8443,
            stun_port: 3478,
            cert_sha256: None,
            insecure_for_tests: false,
        }),
        ..testing::replica(id, incarnation)
    }
}
