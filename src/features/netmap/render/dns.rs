//! Renders the DNS configuration.

use super::service_routes::ServiceRoutes;
use super::shared_list::{Object, unclosed};
use super::{Json, RenderContext, checked_json, to_json};
use crate::lock;
use quorumscale_dns::{Certificates, DnsSettings, ExtraRecord, Resolver, ResolverProfiles};
use quorumscale_policy::NetworkOptions;
use quorumscale_state::{ManagedDns, Settings, State};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, OnceLock};
use tokio::sync::watch;

/// Renders `DNSConfig`, and caches the latest result if it is the same for all nodes.
pub struct DnsConfigCache {
    configured: watch::Receiver<Arc<DnsSettings>>,
    last: Mutex<Option<Arc<CachedDns>>>,
}

struct CachedDns {
    configured: Arc<DnsSettings>,
    /// The base domain and address prefixes.
    settings: Option<Arc<Settings>>,
    managed: Arc<ManagedDns>,
    options: Arc<NetworkOptions>,
    /// The addresses of each CNAME record, which change with the target nodes.
    aliases: Vec<Vec<IpAddr>>,
    /// The configured settings merged with the managed ones and the policy's records.
    merged: DnsSettings,
    json: OnceLock<Json>,
}

impl DnsConfigCache {
    /// Creates a cache. `configured` provides the `dns` section of the configuration.
    pub fn new(configured: watch::Receiver<Arc<DnsSettings>>) -> Self {
        Self { configured, last: Mutex::default() }
    }

    /// Returns how nodes get certificates for their names.
    pub fn certificates(&self) -> Certificates {
        self.configured.borrow().certificates.clone()
    }

    /// Returns the viewer's DNS configuration, with records for the services that it may use.
    pub(super) fn get(&self, context: &RenderContext, services: Option<&ServiceRoutes>) -> Object {
        let (state, node) = (context.state, context.viewer);
        if !context.has_access || node.ingress {
            return Object::Whole(to_json(&quorumscale_dns::DnsConfig::default()));
        }
        let cached = self.cached(state, context.policy.options());
        let connectors = context.policy.connector_resolvers(state, node);
        let profile = context.policy.dns_profile(node.id);
        let render = || {
            let profiles = ResolverProfiles::of(context.attributes().keys().map(String::as_str));
            let mut config = match profile {
                Some(own) => own.overrides.config(&cached.merged, state, node, &profiles),
                None => quorumscale_dns::config(&cached.merged, state, node, &profiles),
            };
            let resolver = |address| Resolver { addr: format!("http://{address}/dns-query"), use_with_exit_node: true };
            for (domain, addresses) in &connectors {
                config.routes.insert(domain.to_string(), addresses.iter().map(resolver).collect());
            }
            // The operating system only sends these names to the client's resolver if they have a route.
            for guest in context.guests().iter().filter(|guest| cached.merged.magic_dns && !guest.outbound.is_empty()) {
                config.routes.entry(guest.peer.name.clone()).or_default();
            }
            to_json(&config)
        };
        let is_common =
            profile.is_none() && connectors.is_empty() && context.guests.is_none() && !cached.merged.differs_by_node();
        let config = if is_common { cached.json.get_or_init(render).clone() } else { render() };
        let domains = (cached.merged.certificates != Certificates::Nowhere).then(|| certificate_domains(context));
        // Append the viewer-specific fields without rendering the shared part again.
        let filtered = cached.merged.magic_dns.then(|| exit_node_filter(context));
        let (start, own) = (unclosed(&config), [domains, filtered].into_iter().flatten().flatten().collect::<String>());
        let Some(records) = services.and_then(ServiceRoutes::records) else {
            let extended = (!own.is_empty()).then(|| checked_json(&format!("{start}{own}}}"), "{}"));
            return Object::Whole(extended.unwrap_or(config));
        };
        // If the configuration has records, they are its last field.
        let head = match start.strip_suffix(']').filter(|_| !cached.merged.extra_records.is_empty()) {
            Some(with_records) => format!("{with_records},"),
            None => format!(r#"{start},"ExtraRecords":["#),
        };
        Object::around(head, records, format!("]{own}}}"))
    }

    fn cached(&self, state: &State, options: &Arc<NetworkOptions>) -> Arc<CachedDns> {
        let configured = self.configured.borrow().clone();
        let (settings, managed) = (state.settings().cloned(), state.dns().clone());
        let aliases = managed.records.iter().filter(|record| record.data.target().is_some());
        let aliases: Vec<_> = aliases.map(|record| configured.addresses_of(state, record)).collect();
        let mut last = lock(&self.last);
        if let Some(cached) = &*last
            && Arc::ptr_eq(&cached.configured, &configured)
            && Arc::ptr_eq(&cached.managed, &managed)
            && (Arc::ptr_eq(&cached.options, options) || cached.options == *options)
            && (&cached.settings, &cached.aliases) == (&settings, &aliases)
        {
            return cached.clone();
        }
        let mut merged = configured.with_managed(state);
        merged.extra_records.extend(options.dns_records().iter().map(|(name, address)| ExtraRecord {
            name: name.to_string(),
            // For their own connections, clients only use records that have no type.
            kind: String::new(),
            value: address.to_string(),
        }));
        let (options, json) = (options.clone(), OnceLock::new());
        last.insert(Arc::new(CachedDns { configured, settings, managed, options, aliases, merged, json })).clone()
    }
}

/// Renders `CertDomains`, the names for which the viewer can get certificates, as a field to append to an object. The
/// viewer's own name is first, because Tailscale's container image and `tsnet` use the first entry.
fn certificate_domains(context: &RenderContext) -> Option<String> {
    let mut names = vec![context.state.domain_name(context.viewer)?];
    names.extend(context.hosted_services().filter_map(|service| context.state.service_domain_name(&service.name)));
    Some(format!(r#","CertDomains":{}"#, to_json(&names)))
}

/// Renders `ExitNodeFilteredSet`, the names that an exit node refuses to resolve for its peers, as a field to append to
/// an object. Peers resolve the tailnet's names themselves, and must not look up nodes that only the exit node can see.
/// App connectors are exempt, because clients apply the same filter to the queries for a connector's domains.
fn exit_node_filter(context: &RenderContext) -> Option<String> {
    let (state, viewer) = (context.state, context.viewer);
    let is_exit_node = state.effective_routes(viewer).iter().any(|route| route.prefix_len() == 0);
    if !is_exit_node || state.app_connectors().any(|connector| connector.id == viewer.id) {
        return None;
    }
    let domain = state.settings()?.base_domain.trim_end_matches('.').to_ascii_lowercase();
    (!domain.is_empty()).then(|| format!(r#","ExitNodeFilteredSet":{}"#, to_json(&[format!(".{domain}")])))
}
