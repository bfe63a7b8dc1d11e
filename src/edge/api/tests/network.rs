//! The DNS and relay settings that clients receive.

use super::*;
use axum::Extension;
use quorumscale_api::types::LocalSettings;
use quorumscale_dns::DnsSettings;
use quorumscale_tailcfg::{DerpMap, DerpNode, DerpRegion};
use tokio::sync::watch;

#[tokio::test]
async fn settings_report_their_source() {
    let world = World::new();
    let value = |response: &Value, key: &str| {
        let all = response["settings"].as_array().unwrap();
        all.iter().find(|setting| setting["key"] == key).map(|found| (found["from"].clone(), found["values"].clone()))
    };
    let cluster_settings = world.ok("GET", "/network", Value::Null).await;
    assert_eq!(
        value(&cluster_settings, "dns.base_domain"),
        Some(("cluster".into(), ["example.com"].as_slice().into()))
    );
    assert_eq!(
        value(&cluster_settings, "dns.magic_dns"),
        None,
        "file settings should be absent without `LocalSettings`"
    );

    let dns = DnsSettings { nameservers: vec!["9.9.9.9".into()], ..DnsSettings::default() };
    let region = DerpRegion {
        region_id: 900,
        nodes: vec![DerpNode { host_name: "relay.example.com".into(), ..DerpNode::default() }],
        ..DerpRegion::default()
    };
    let map = DerpMap { regions: [(900, region)].into(), ..DerpMap::default() };
    let local = LocalSettings {
        dns: watch::channel(Arc::new(dns)).1,
        derp_map: watch::channel(Arc::new(map)).1,
        certificate_end: Arc::new(|| Some(Time(0))),
        delegation_problem: tokio::sync::watch::channel(None).1,
        messages: Default::default(),
    };
    let api = world.api.clone().layer(Extension(local));
    let response = send(&api, request("GET", "/network").body(Body::empty()).unwrap()).await.json();
    assert_eq!(value(&response, "dns.nameservers.global"), Some(("file".into(), ["9.9.9.9"].as_slice().into())));
    let relay = &response["relays"][0];
    assert_eq!((&relay["from"], &relay["relays"][0]), (&"file".into(), &"relay.example.com:443".into()));
    let status = send(&api, request("GET", "/cluster").body(Body::empty()).unwrap()).await.json();
    assert_eq!(status["certificate_end"], "1970-01-01T00:00:00Z");
    assert_eq!(status["certificate_overdue"], true);
    assert_eq!(status["server_url"], "http://127.0.0.1:8080");
    assert!(status["members"].is_array(), "older clients expect `members` at the top level");
}
