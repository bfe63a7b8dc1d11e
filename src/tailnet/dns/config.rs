//! Builds the DNS configuration for a node.

use super::nameserver::{ResolverProfiles, for_node};
use super::reverse::{zones_v4, zones_v6};
use super::{DnsSettings, ExtraRecord};
use quorumscale_state::{Node, State};
use serde::Serialize;
use std::collections::BTreeMap;

/// `tailcfg.DNSConfig`. Empty fields are omitted because strict clients reject `null`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DnsConfig {
    /// Resolvers that replace the node's local ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub resolvers: Vec<Resolver>,
    /// Split DNS resolvers by domain. An empty list means that the client resolves the domain itself.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub routes: BTreeMap<String, Vec<Resolver>>,
    /// Resolvers for a node that has no usable local ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub fallback_resolvers: Vec<Resolver>,
    /// Search domains, starting with the base domain.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub domains: Vec<String>,
    /// Whether MagicDNS is enabled.
    pub proxied: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub extra_records: Vec<ExtraRecord>,
}

/// `dnstype.Resolver`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Resolver {
    pub addr: String,
    /// Whether clients keep this resolver while using an exit node. Otherwise the exit node resolves their queries.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub use_with_exit_node: bool,
}

/// Returns the DNS configuration for `node`. It is the same for all nodes unless [`DnsSettings::differs_by_node`]
/// returns true.
pub fn config(settings: &DnsSettings, state: &State, node: &Node, profiles: &ResolverProfiles) -> DnsConfig {
    let resolvers = |domain: Option<&str>, servers: &[String]| -> Vec<Resolver> {
        let resolver = |server: &String| Resolver {
            addr: for_node(server, node, profiles),
            use_with_exit_node: settings.is_used_with_exit_node(state, domain, server),
        };
        servers.iter().map(resolver).collect()
    };
    let global = resolvers(None, &settings.nameservers);
    // Managed name servers always override local DNS, because most systems would ignore them as fallbacks.
    let overrides = settings.override_local_dns || state.dns().nameservers.iter().any(|server| server.domain.is_none());
    let (primary, fallback) = if overrides { (global, Vec::new()) } else { (Vec::new(), global) };
    let mut routes = if settings.magic_dns { own_zones(state) } else { BTreeMap::new() };
    routes.extend(settings.split.iter().map(|(domain, servers)| (domain.clone(), resolvers(Some(domain), servers))));
    DnsConfig {
        resolvers: primary,
        routes,
        fallback_resolvers: fallback,
        domains: domains(settings, state),
        proxied: settings.magic_dns,
        extra_records: settings.extra_records.clone(),
    }
}

/// Returns the reverse zones that MagicDNS serves for the tailnet's addresses.
fn own_zones(state: &State) -> BTreeMap<String, Vec<Resolver>> {
    let (v4, v6) = state.settings().map_or((None, None), |settings| (settings.prefix_v4, settings.prefix_v6));
    let zones = v4.map(zones_v4).into_iter().flatten().chain(v6.map(zones_v6).into_iter().flatten());
    zones.map(|zone| (zone, Vec::new())).collect()
}

fn domains(settings: &DnsSettings, state: &State) -> Vec<String> {
    let base = state.settings().map(|settings| settings.base_domain.clone());
    let mut domains: Vec<String> = Vec::new();
    for domain in base.into_iter().chain(settings.search_domains.iter().cloned()) {
        let domain = domain.trim_end_matches('.').to_owned();
        if !domain.is_empty() && !domains.contains(&domain) {
            domains.push(domain);
        }
    }
    domains
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::*;
    use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
    use std::time::Duration;

    fn state() -> State {
        let settings = Settings {
            prefix_v4: Some("100.64.0.0/10".parse().expect("valid prefix")),
            prefix_v6: Some("fd7a:115c:a1e0::/48".parse().expect("valid prefix")),
            allocation: Allocation::Sequential,
            base_domain: "example.net".into(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::ZERO,
        };
        let keys = ServerKeys {
            cluster_id: String::new(),
            noise_public: MachineKey([1; 32]),
            legacy_public: MachineKey([2; 32]),
            sealed: String::new(),
            wrapped_data_key: String::new(),
            previous_cluster_ids: Vec::new(),
        };
        let hash = SecretHash::of("k");
        let commands = [
            Command::Bootstrap { settings, keys },
            Command::CreatePreAuthKey {
                prefix: "k".into(),
                hash,
                owner: Owner::Tags(["tag:a".parse().expect("valid tag")].into()),
                reusable: false,
                ephemeral: false,
                expiration: None,
                note: Default::default(),
                preapproved: false,
            },
            Command::RegisterWithKey {
                prefix: "k".into(),
                hash,
                registration: Registration::new(
                    MachineKey([1; 32]),
                    NodeKey([1; 32]),
                    Hostinfo { hostname: "my box".into(), os: "linux".into(), ..Default::default() },
                    CapVer(142),
                ),
            },
        ];
        let mut state = State::default();
        for (sequence, command) in (1..).zip(commands) {
            let request = RequestId { incarnation: 1, sequence, acknowledged: 0 };
            let (deadline, time) = (Time(9), Time(1));
            let proposal = Proposal {
                format: 1,
                request,
                deadline,
                time,
                idempotency_key: None,
                origin: None,
                envelope: command.into(),
            };
            state.apply(sequence, &proposal).outcome.expect("valid command");
        }
        state
    }

    fn of(settings: &DnsSettings) -> DnsConfig {
        let state = state();
        let node = state.nodes().next().expect("node exists");
        config(settings, &state, node, &ResolverProfiles::default())
    }

    fn texts(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).into()).collect()
    }

    #[test]
    fn magic_dns_routes_reverse_zones() {
        let search_domains = texts(&["corp.example", "example.net."]);
        let config = of(&DnsSettings { magic_dns: true, search_domains, ..Default::default() });
        assert_eq!(config.domains, ["example.net", "corp.example"]);
        assert_eq!(config.routes.len(), 65);
        assert_eq!(config.routes.get("100.100.in-addr.arpa"), Some(&Vec::new()));
        let json = serde_json::to_string(&config).expect("serializes to JSON");
        assert!(json.contains(r#""Proxied":true"#) && json.contains(r#""0.e.1.a.c.5.1.1.a.7.d.f.ip6.arpa":[]"#));
        assert!(!json.contains("null") && !json.contains("Resolvers"), "{json}");
    }

    #[test]
    fn no_local_routes_without_magic_dns() {
        let config = of(&DnsSettings::default());
        let json = serde_json::to_string(&config).expect("serializes to JSON");
        assert_eq!(json, r#"{"Domains":["example.net"],"Proxied":false}"#);
    }

    #[test]
    fn resolvers_override_or_act_as_fallback() {
        let settings = DnsSettings { nameservers: texts(&["1.1.1.1"]), ..Default::default() };
        let server = vec![Resolver { addr: "1.1.1.1".into(), use_with_exit_node: false }];
        let fallback = of(&settings);
        assert_eq!((&fallback.resolvers, &fallback.fallback_resolvers), (&Vec::new(), &server));
        let overriding = of(&DnsSettings { override_local_dns: true, ..settings });
        assert_eq!((overriding.resolvers, overriding.fallback_resolvers), (server, Vec::new()));
    }

    #[test]
    fn includes_split_dns_and_extra_records() {
        let record = ExtraRecord { name: "grafana.example.net".into(), kind: "A".into(), value: "100.64.0.3".into() };
        let settings = DnsSettings {
            split: vec![("corp.example".into(), texts(&["10.0.0.53"]))],
            extra_records: vec![record],
            ..Default::default()
        };
        let json = serde_json::to_value(of(&settings)).expect("serializes to JSON");
        assert_eq!(json["Routes"], serde_json::json!({"corp.example": [{"Addr": "10.0.0.53"}]}));
        let expected = serde_json::json!([{"Name": "grafana.example.net", "Type": "A", "Value": "100.64.0.3"}]);
        assert_eq!(json["ExtraRecords"], expected);
    }

    #[test]
    fn marks_resolvers_for_use_with_exit_node() {
        let settings = DnsSettings {
            split: vec![("corp.example".into(), texts(&["10.0.0.53", "10.0.0.54"]))],
            used_with_exit_node: texts(&["10.0.0.53"]),
            ..Default::default()
        };
        let json = serde_json::to_value(of(&settings)).expect("serializes to JSON");
        let expected = serde_json::json!([{"Addr": "10.0.0.53", "UseWithExitNode": true}, {"Addr": "10.0.0.54"}]);
        assert_eq!(json["Routes"]["corp.example"], expected);
    }

    #[test]
    fn next_dns_url_includes_node_metadata() {
        let settings = DnsSettings {
            override_local_dns: true,
            nameservers: texts(&["https://dns.nextdns.io/abc123", "9.9.9.9"]),
            ..Default::default()
        };
        assert!(settings.differs_by_node() && !DnsSettings::default().differs_by_node());
        let addresses: Vec<_> = of(&settings).resolvers.into_iter().map(|resolver| resolver.addr).collect();
        let expected =
            "https://dns.nextdns.io/abc123?device_ip=100.64.0.1&device_model=linux&device_name=my+box".to_owned();
        assert_eq!(addresses, [expected, "9.9.9.9".into()]);
    }

    #[test]
    fn node_attributes_select_profile() {
        let state = state();
        let node = state.nodes().next().expect("node exists");
        let settings = DnsSettings {
            override_local_dns: true,
            nameservers: texts(&["https://dns.nextdns.io/abc123", "https://dns.controld.com/x1", "9.9.9.9"]),
            ..Default::default()
        };
        let attributes = ["nextdns:low?priority=1", "nextdns:high?priority=2", "controld:x2", "nextdns:no-device-info"];
        let rendered = config(&settings, &state, node, &ResolverProfiles::of(attributes.into_iter()));
        let addresses: Vec<_> = rendered.resolvers.into_iter().map(|resolver| resolver.addr).collect();
        assert_eq!(addresses, ["https://dns.nextdns.io/high", "https://dns.controld.com/x2", "9.9.9.9"]);
    }
}
