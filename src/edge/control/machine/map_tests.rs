use super::maps;
use super::testing::{TestResponse, post, request};
use crate::testing::cluster;
use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use http::StatusCode;
use http_body_util::BodyExt;
use quorumscale_cluster::Cluster;
use quorumscale_dns::DnsSettings;
use quorumscale_netmap::{Environment, Hub};
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::{Command, Done, Node, Owner, Registration, SecretHash, Time};
use quorumscale_tailcfg::{CapVer, DerpMap, DiscoKey, Hostinfo, MachineKey, NodeKey};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const MACHINE: MachineKey = MachineKey([1; 32]);
const OTHER_MACHINE: MachineKey = MachineKey([2; 32]);
const KEY: NodeKey = NodeKey([1; 32]);
const DISCO: DiscoKey = DiscoKey([5; 32]);
/// A generous timeout that passing tests never reach.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A replica with one node, `web1`.
struct World {
    cluster: Cluster,
    hub: Hub,
    router: Router,
}

impl World {
    async fn new() -> Self {
        let cluster = cluster();
        let hub = Hub::start(Environment {
            cluster: cluster.clone(),
            policies: Arc::new(CompiledPolicies::default()),
            derp_map: watch::channel(Arc::new(DerpMap::default())).1,
            dns: watch::channel(Arc::new(DnsSettings::default())).1,
            domain: "127.0.0.1".into(),
            taildrop: true,
            logtail: false,
            auto_update: false,
            offline_grace: Duration::ZERO,
            messages: Default::default(),
        });
        let world = Self {
            router: maps(&cluster, &hub, Default::default(), Default::default(), "https://login.example.com".into()),
            cluster,
            hub,
        };
        world.join().await;
        world
    }

    async fn join(&self) {
        let user = Command::CreateUser {
            name: "alice".into(),
            display_name: String::new(),
            email: String::new(),
            profile_pic_url: String::new(),
        };
        let Ok(Done::User(user)) = self.cluster.write(user).await else { panic!("a user") };
        let (prefix, hash) = ("0123456789ab".to_owned(), SecretHash::of("secret"));
        let expiration = Some(Time::now() + Duration::from_secs(3600));
        let owner = Owner::User(user.id);
        let (reusable, ephemeral) = (false, false);
        let key = Command::CreatePreAuthKey {
            prefix: prefix.clone(),
            hash,
            owner,
            reusable,
            ephemeral,
            expiration,
            note: Default::default(),
            preapproved: false,
        };
        self.cluster.write(key).await.unwrap();
        let hostinfo =
            Hostinfo { hostname: "web1".into(), json: r#"{"Hostname":"web1"}"#.into(), ..Hostinfo::default() };
        let (machine_key, node_key, cap_ver) = (MACHINE, KEY, CapVer(142));
        let registration = Registration { seed: 1, ..Registration::new(machine_key, node_key, hostinfo, cap_ver) };
        self.cluster.write(Command::RegisterWithKey { prefix, hash, registration }).await.unwrap();
    }

    fn node(&self) -> Arc<Node> {
        self.cluster.view().node_by_key(&KEY).unwrap().clone()
    }

    async fn map(&self, machine: MachineKey, overrides: Value) -> TestResponse {
        post(&self.router, machine, "/machine/map", map_request(overrides)).await
    }

    /// Opens a map stream and returns its frames.
    async fn stream(&self, overrides: Value) -> Frames {
        let mut all = json!({"Stream": true, "KeepAlive": true});
        all.as_object_mut().unwrap().extend(overrides.as_object().unwrap().clone());
        let response = request(&self.router, MACHINE, "/machine/map", map_request(all)).await;
        assert_eq!(response.status(), StatusCode::OK);
        Frames { body: response.into_body(), read: Vec::new() }
    }

    /// Waits until the hub has `count` streams.
    async fn until_streams(&self, count: usize) {
        let wait = async {
            while self.hub.streams() != count {
                sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(TIMEOUT, wait)
            .await
            .unwrap_or_else(|_| panic!("found {} streams, expected {count}", self.hub.streams()));
    }
}

fn map_request(overrides: Value) -> String {
    let mut request = json!({"Version": 142, "NodeKey": KEY, "DiscoKey": DISCO, "Hostinfo": {"Hostname": "web1"}});
    request.as_object_mut().unwrap().extend(overrides.as_object().unwrap().clone());
    request.to_string()
}

/// Splits a response body into map messages, as a client does.
struct Frames {
    body: Body,
    read: Vec<u8>,
}

impl Frames {
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            if let Some((length, rest)) = self.read.split_first_chunk::<4>() {
                let length = u32::from_le_bytes(*length) as usize;
                if rest.len() >= length {
                    let frame = Bytes::copy_from_slice(&rest[..length]);
                    self.read.drain(..4 + length);
                    return Some(frame);
                }
            }
            let next = timeout(TIMEOUT, self.body.frame()).await.unwrap()?;
            self.read.extend_from_slice(&next.unwrap().into_data().unwrap());
        }
    }
}

fn only_frame(response: &TestResponse) -> Value {
    let (length, json) = response.bytes.split_first_chunk::<4>().unwrap();
    assert_eq!(u32::from_le_bytes(*length) as usize, json.len(), "expected exactly one message");
    serde_json::from_slice(json).unwrap()
}

#[tokio::test]
async fn stream_sends_self_and_closes_on_drop() {
    let world = World::new().await;
    let mut frames = world.stream(json!({})).await;
    let first: Value = serde_json::from_slice(&frames.next().await.unwrap()).unwrap();
    assert_eq!(first["Node"]["Key"], KEY.to_string());
    assert_eq!(first["Node"]["DiscoKey"], DISCO.to_string());
    assert_eq!(world.hub.streams(), 1);
    assert!(world.cluster.view().is_online(world.node().id));
    drop(frames);
    world.until_streams(0).await;
}

#[tokio::test]
async fn stream_is_compressed_on_request() {
    let world = World::new().await;
    let mut frames = world.stream(json!({"Compress": "zstd"})).await;
    let json = zstd::decode_all(&*frames.next().await.unwrap()).unwrap();
    let first: Value = serde_json::from_slice(&json).unwrap();
    assert_eq!(first["Node"]["Key"], KEY.to_string());
}

#[tokio::test]
async fn lite_update_applies_and_keeps_stream() {
    let world = World::new().await;
    let _frames = world.stream(json!({})).await;
    let lite = json!({
        "OmitPeers": true, "Endpoints": ["192.0.2.7:41641"], "EndpointTypes": [2],
        "Hostinfo": {"Hostname": "web1", "OS": "linux", "NetInfo": {"PreferredDERP": 901}}
    });
    let response = world.map(MACHINE, lite).await;
    assert_eq!((response.status, response.text.as_str()), (StatusCode::OK, ""));
    let node = world.node();
    assert_eq!(node.endpoints.len(), 1);
    assert_eq!((node.endpoints[0].addr, node.endpoints[0].kind), ("192.0.2.7:41641".parse().unwrap(), 2));
    assert_eq!(node.hostinfo.os, "linux");
    assert_eq!(node.hostinfo.preferred_derp, Some(901));
    assert_eq!(world.hub.streams(), 1);
}

#[tokio::test]
async fn stream_request_keeps_omitted_fields() {
    let world = World::new().await;
    let lite = json!({"OmitPeers": true, "Endpoints": ["192.0.2.7:41641"],
        "Hostinfo": {"Hostname": "web1", "NetInfo": {"PreferredDERP": 901}}});
    world.map(MACHINE, lite).await;
    let _frames = world.stream(json!({"DiscoKey": DiscoKey([0; 32])})).await;
    let node = world.node();
    assert_eq!(node.disco_key, Some(DISCO));
    assert_eq!(node.endpoints.len(), 1);
    assert_eq!(node.hostinfo.preferred_derp, Some(901));
}

#[tokio::test]
async fn deleted_node_keeps_its_id_in_every_map() {
    let world = World::new().await;
    let (id, mut open) = (world.node().id, world.stream(json!({})).await);
    open.next().await.unwrap();
    world.cluster.write(Command::DeleteNode { id }).await.unwrap();
    let mut last = None;
    while let Some(frame) = open.next().await {
        last = Some(frame);
    }
    for frame in [last, world.stream(json!({})).await.next().await] {
        let map: Value = serde_json::from_slice(&frame.unwrap()).unwrap();
        assert_eq!(map["Node"]["StableID"], id.to_string());
    }
}

/// A client builds its stream request before it connects, so newer updates can arrive first.
#[tokio::test]
async fn stale_stream_request_keeps_newer_update() {
    let report = |port: u16, relay: u32, version: &str| {
        json!({"Endpoints": [format!("192.0.2.7:{port}")], "EndpointTypes": [2],
            "Hostinfo": {"Hostname": "web1", "IPNVersion": version, "NetInfo": {"PreferredDERP": relay}}})
    };
    let stored = |world: &World| {
        let node = world.node();
        (node.endpoints[0].addr.port(), node.hostinfo.preferred_derp, node.hostinfo.ipn_version.clone())
    };
    let world = World::new().await;
    let _first = world.stream(report(1, 901, "1.0")).await;
    assert_eq!(stored(&world), (1, Some(901), "1.0".into()), "the first report should be stored");
    let mut lite = report(2, 902, "2.0");
    lite["OmitPeers"] = json!(true);
    // Concurrent requests are applied in order of arrival.
    let (_, _second) = tokio::join!(world.map(MACHINE, lite), world.stream(report(1, 901, "1.0")));
    assert_eq!(stored(&world), (2, Some(902), "2.0".into()));
    // A request from a restarted client is always the newest.
    let mut restarted = report(3, 903, "3.0");
    restarted["DiscoKey"] = json!(DiscoKey([6; 32]));
    let _third = world.stream(restarted).await;
    assert_eq!(stored(&world), (3, Some(903), "3.0".into()));
}

#[tokio::test]
async fn stream_request_fills_missing_fields() {
    let world = World::new().await;
    world.map(MACHINE, json!({"OmitPeers": true})).await;
    let overrides =
        json!({"Endpoints": ["192.0.2.7:1"], "Hostinfo": {"Hostname": "web1", "NetInfo": {"PreferredDERP": 901}}});
    let _frames = world.stream(overrides).await;
    let node = world.node();
    assert_eq!((node.endpoints.len(), node.hostinfo.preferred_derp), (1, Some(901)));
}

#[tokio::test]
async fn relay_only_update_keeps_hostname() {
    let world = World::new().await;
    let lite = json!({"Version": 130, "OmitPeers": true, "Hostinfo": null,
        "HostInfo": {"Hostname": null, "NetInfo": {"PreferredDerp": 902}}});
    assert_eq!(world.map(MACHINE, lite).await.status, StatusCode::OK);
    let node = world.node();
    assert_eq!((node.hostinfo.hostname.as_str(), node.given_name.as_str()), ("web1", "web1"));
    assert_eq!(node.hostinfo.preferred_derp, Some(902));
}

#[tokio::test]
async fn non_streaming_request_returns_full_map() {
    let world = World::new().await;
    let response = world.map(MACHINE, json!({"Endpoints": ["192.0.2.7:41641"]})).await;
    assert_eq!(only_frame(&response)["Node"]["Key"], KEY.to_string());
    assert_eq!(world.node().endpoints.len(), 1);
    assert_eq!(world.hub.streams(), 0);
}

#[tokio::test]
async fn read_only_request_stores_nothing() {
    let world = World::new().await;
    let before = world.node();
    for omit_peers in [false, true] {
        let overrides = json!({"ReadOnly": true, "OmitPeers": omit_peers, "Endpoints": ["192.0.2.7:41641"],
            "Hostinfo": {"Hostname": "other"}});
        let response = world.map(MACHINE, overrides).await;
        assert_eq!(response.status, StatusCode::OK);
        assert_eq!(only_frame(&response)["Node"]["Key"], KEY.to_string());
    }
    assert_eq!(world.node(), before);
}

#[tokio::test]
async fn unknown_node_is_not_found_in_any_mode() {
    let world = World::new().await;
    for mode in [json!({"Stream": true}), json!({"OmitPeers": true}), json!({}), json!({"ReadOnly": true})] {
        let mut unknown = mode.clone();
        unknown["NodeKey"] = json!(NodeKey([9; 32]));
        for response in [world.map(MACHINE, unknown).await, world.map(OTHER_MACHINE, mode).await] {
            assert_eq!((response.status, response.text.as_str()), (StatusCode::NOT_FOUND, "node not found"));
        }
    }
    assert_eq!(world.hub.streams(), 0);
    assert_eq!(world.node().endpoints.len(), 0);
}

/// Clients with capability version 147 or later honor `Retry-After` even if another replica is available.
#[tokio::test]
async fn no_quorum_omits_retry_after() {
    let world = World::new().await;
    world.cluster.set_quorum(false);
    let response = world.map(MACHINE, json!({"Version": 152, "Stream": true, "NodeKey": NodeKey([9; 32])})).await;
    assert_eq!(response.status, StatusCode::SERVICE_UNAVAILABLE, "{}", response.text);
    assert!(!response.headers.contains_key("retry-after"));
}

#[tokio::test]
async fn malformed_map_requests_are_rejected() {
    let world = World::new().await;
    let response = world.map(MACHINE, json!({"Version": 112, "Stream": true})).await;
    assert_eq!(response.status, StatusCode::BAD_REQUEST);
    assert_eq!(response.text, "unsupported client version 112: Tailscale 1.80 or newer is needed");
    for body in ["", "{", "[]", "{\"Version\":142}"] {
        assert_eq!(post(&world.router, MACHINE, "/machine/map", body).await.status, StatusCode::BAD_REQUEST, "{body}");
    }
    let response = world.map(MACHINE, json!({"OmitPeers": true, "Hostinfo": {"OS": 5}})).await;
    assert_eq!(response.text, "field Hostinfo.OS: expected a string");
}

#[tokio::test]
async fn streams_are_limited_per_machine() {
    let world = World::new().await;
    let mut held = Vec::new();
    for _ in 0..super::stream_limiter::MAX_STREAMS {
        let response = request(&world.router, MACHINE, "/machine/map", map_request(json!({"Stream": true}))).await;
        assert_eq!(response.status(), StatusCode::OK);
        held.push(response);
    }
    let response = world.map(MACHINE, json!({"Stream": true})).await;
    assert_eq!(response.status, StatusCode::TOO_MANY_REQUESTS);
    held.pop();
    let response = request(&world.router, MACHINE, "/machine/map", map_request(json!({"Stream": true}))).await;
    assert_eq!(response.status(), StatusCode::OK);
}

#[tokio::test]
async fn unknown_node_maps_are_rate_limited() {
    let limits = quorumscale_limits::Limits { lookups_per_minute: 5, ..Default::default() };
    let mut world = World::new().await;
    world.router = maps(&world.cluster, &world.hub, Default::default(), limits, "https://login.example.com".into());
    let (unregistered, other_address) = (MachineKey([77; 32]), MachineKey([78; 32]));
    for _ in 0..5 {
        assert_eq!(world.map(unregistered, json!({})).await.status, StatusCode::NOT_FOUND);
    }
    let response = world.map(unregistered, json!({})).await;
    assert_eq!(response.status, StatusCode::TOO_MANY_REQUESTS, "{}", response.text);
    let seconds: u64 = response.headers["retry-after"].to_str().unwrap().parse().unwrap();
    assert!((1..=60).contains(&seconds), "{seconds}");
    assert_eq!(world.map(other_address, json!({})).await.status, StatusCode::NOT_FOUND);
    // Requests from a registered machine are not limited, even if they fail.
    for _ in 0..10 {
        assert_eq!(world.map(MACHINE, json!({})).await.status, StatusCode::OK);
        let other_key = json!({"NodeKey": NodeKey([99; 32])});
        assert_eq!(world.map(MACHINE, other_key).await.status, StatusCode::NOT_FOUND);
    }
}

#[tokio::test]
async fn every_kind_of_map_request_ends_login_retries() {
    for overrides in [json!({"Stream": true}), json!({"OmitPeers": true}), json!({"ReadOnly": true}), json!({})] {
        let world = World::new().await;
        let can_retry = || world.cluster.view().login_retry_deadline(world.node().id).is_some();
        assert_eq!(world.map(OTHER_MACHINE, json!({})).await.status, StatusCode::NOT_FOUND);
        assert!(can_retry(), "another machine's request should not count");
        let response = request(&world.router, MACHINE, "/machine/map", map_request(overrides.clone())).await;
        assert_eq!(response.status(), StatusCode::OK, "{overrides}");
        assert!(!can_retry(), "{overrides}");
    }
}
