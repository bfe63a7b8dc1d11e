//! Reports the DNS and relay settings that clients receive, and the source of each.

use crate::Options;
use crate::openapi::{Describe, Draft};
use crate::rest::json::Json;
use crate::rest::request::ReadState;
use crate::types::{NetworkSetting, NetworkSettings, RelayRegion, SettingDifference};
use axum::Extension;
use axum::extract::State;
use quorumscale_admin::LocalSettings;
use quorumscale_dns::DnsSettings;
use quorumscale_state::{Relay, Settings, State as View};
use quorumscale_tailcfg::{DerpNode, DerpRegion};
use std::sync::Arc;

impl Describe for Option<Extension<LocalSettings>> {
    fn describe(_: &mut Draft) {}
}

pub(super) async fn show(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    local: Option<Extension<LocalSettings>>,
) -> Json<NetworkSettings> {
    let mut settings = view.settings().map(|settings| cluster_settings(settings)).unwrap_or_default();
    let mut relays: Vec<RelayRegion> = Vec::new();
    for replica in view.replicas() {
        let relay =
            replica.relay.as_ref().map(|relay| RelayRegion { replica: Some(replica.id.0), ..builtin_region(relay) });
        relays.extend(relay);
    }
    if let Some(Extension(local)) = local {
        settings.extend(dns_settings(&view, &local.dns.borrow()));
        let map = local.derp_map.borrow();
        let others = map.regions.values().filter(|region| relays.iter().all(|known| known.id != region.region_id));
        let others: Vec<_> =
            others.map(|region| external_region(region, source(&view, &["derp.urls", "derp.map"]))).collect();
        relays.extend(others);
    }
    let differences = view.replicas().filter(|_| view.tailnet().is_none()).flat_map(|replica| {
        let texts = replica.config_differs.iter();
        texts.map(|text| SettingDifference { replica: replica.id.0, text: text.clone() })
    });
    Json(NetworkSettings { answered_by: options.cluster.id().0, settings, relays, differences: differences.collect() })
}

fn setting(key: &str, from: &str, values: Vec<String>) -> NetworkSetting {
    NetworkSetting { key: key.into(), values, from: from.into() }
}

fn cluster_settings(settings: &Settings) -> Vec<NetworkSetting> {
    let entry = |key, values| setting(key, "cluster", values);
    vec![
        entry(
            "dns.base_domain",
            Some(settings.base_domain.clone()).into_iter().filter(|name| !name.is_empty()).collect(),
        ),
        entry("prefixes.v4", settings.prefix_v4.iter().map(ToString::to_string).collect()),
        entry("prefixes.v6", settings.prefix_v6.iter().map(ToString::to_string).collect()),
    ]
}

/// Returns `cluster` if one of these settings is stored in the cluster, which overrides the file.
fn source(view: &View, keys: &[&str]) -> &'static str {
    if keys.iter().any(|key| view.stored_setting(key).is_some()) { "cluster" } else { "file" }
}

fn dns_settings(view: &View, dns: &DnsSettings) -> Vec<NetworkSetting> {
    let entry = |key, values| setting(key, source(view, &[key]), values);
    let split = dns.split.iter().map(|(domain, servers)| format!("{domain}: {}", servers.join(", ")));
    let records = dns.extra_records.iter().map(|record| format!("{} {}", record.name, record.value));
    vec![
        entry("dns.magic_dns", vec![dns.magic_dns.to_string()]),
        entry("dns.override_local_dns", vec![dns.override_local_dns.to_string()]),
        entry("dns.nameservers.global", dns.nameservers.clone()),
        entry("dns.nameservers.split", split.collect()),
        entry("dns.search_domains", dns.search_domains.clone()),
        entry("dns.extra_records", records.collect()),
    ]
}

fn builtin_region(relay: &Relay) -> RelayRegion {
    RelayRegion {
        id: relay.region_id,
        code: relay.region_code.clone(),
        name: relay.region_name.clone(),
        from: "cluster".into(),
        replica: None,
        relays: vec![format!("{}:{}", relay.host_name, relay.derp_port)],
    }
}

fn external_region(region: &DerpRegion, from: &str) -> RelayRegion {
    let relay =
        |node: &DerpNode| format!("{}:{}", node.host_name, if node.derp_port == 0 { 443 } else { node.derp_port });
    RelayRegion {
        id: region.region_id,
        code: region.region_code.clone(),
        name: region.region_name.clone(),
        from: from.into(),
        replica: None,
        relays: region.nodes.iter().map(relay).collect(),
    }
}
