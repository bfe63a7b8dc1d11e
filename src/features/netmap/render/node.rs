//! Renders a node as JSON, for its peers and for its own client (docs/contributing/protocol.md, "Node").

use super::profile::{own_user, owner};
use super::sent_state::fingerprint;
use super::shared_list::{Object, SharedList, unclosed};
use super::{Json, to_json};
use crate::MAP_CACHING;
use ipnet::IpNet;
use quorumscale_policy::{Attributes, PeerVisibility};
use quorumscale_state::tka::NodeKeySignature;
use quorumscale_state::{Node, NodeAccess, Owner, Service, Settings, State, Tag, TailnetId, Time};
use quorumscale_tailcfg::tka::Base64;
use quorumscale_tailcfg::{CapVer, ShownHostinfo};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The maximum length of a DNS name, including the trailing dot.
const NAME_LIMIT: usize = 254;

/// The first `tailcfg.CapabilityVersion` with `StableTailnetID`.
const TAILNET_ID: CapVer = CapVer(148);

/// The capabilities that a Funnel ingress must not have, because it runs on a replica's host.
const NOT_FOR_INGRESS: [&str; 4] =
    ["default-auto-update", "https", "https://tailscale.com/cap/file-sharing", "https://tailscale.com/cap/ssh"];

/// How far to backdate an expiry that must take effect immediately. Clients don't correct for clock skew of up to a
/// minute.
const EXPIRY_BACKDATE: std::time::Duration = std::time::Duration::from_secs(120);

/// The viewer-independent inputs to a node's JSON.
#[derive(Clone, Debug)]
pub struct NodeFields {
    pub node: Arc<Node>,
    settings: Option<Arc<Settings>>,
    pub online: bool,
    pub access: NodeAccess,
    pub signature: Option<NodeKeySignature>,
}

impl NodeFields {
    /// Captures the node's fields from `state`.
    pub fn new(state: &State, node: &Arc<Node>) -> Self {
        // Apps don't offer offline exit nodes, and a WireGuard peer never has a session.
        let online = state.is_shown_online(node) || node.wireguard.is_some() && !node.expired;
        Self {
            node: node.clone(),
            settings: state.settings().cloned(),
            online,
            access: state.applied_node_access(node),
            signature: state.node_signature(node.id).cloned(),
        }
    }

    /// Returns true if these fields still match `node` in `state`. A record's version changes whenever a field visible
    /// to peers does.
    pub fn is_current_for(&self, state: &State, node: &Node) -> bool {
        let same_settings = match (&self.settings, state.settings()) {
            (Some(a), Some(b)) => Arc::ptr_eq(a, b),
            (None, None) => true,
            _ => false,
        };
        self.node.version == node.version && same_settings
    }

    /// Returns the fully qualified name, with a trailing dot.
    pub fn name(&self) -> String {
        let base_domain = self.settings.as_ref().map_or("", |s| s.base_domain.as_str());
        if base_domain.is_empty() {
            return format!("{}.", self.node.given_name);
        }
        format!("{}.{base_domain}.", self.node.given_name)
    }

    /// Returns the addresses as single-host prefixes, IPv4 first.
    fn addresses(&self) -> Vec<IpNet> {
        let v4 = self.node.ipv4.map(|ip| IpNet::from(std::net::IpAddr::from(ip)));
        let v6 = self.node.ipv6.map(|ip| IpNet::from(std::net::IpAddr::from(ip)));
        v4.into_iter().chain(v6).collect()
    }
}

/// Features that are enabled for all clients.
#[derive(Clone, Copy, Debug)]
pub struct Features {
    pub taildrop: bool,
    pub auto_update: bool,
    /// Whether nodes can get certificates for their names.
    pub certificates: bool,
    /// Whether a relay serves captive portal checks. Without one, clients would contact Tailscale's servers.
    pub portal_detection: bool,
}

/// The services in a client's own node.
#[derive(Debug, Default)]
pub struct OwnServices {
    /// The services that the node is approved to host.
    pub hosted: Vec<Arc<Service>>,
    /// The `services/` attributes, which describe the services that the node may use.
    pub usable: Option<Arc<SharedList>>,
}

impl OwnServices {
    fn hosted_addresses(&self) -> Vec<IpNet> {
        self.hosted.iter().flat_map(|service| service.addresses()).map(IpNet::from).collect()
    }

    /// Returns the value of the `service-host` attribute, or `None` if the node hosts no services.
    fn host_attribute(&self) -> Option<serde_json::Value> {
        let addresses =
            |service: &Service| -> serde_json::Value { service.addresses().map(|ip| ip.to_string()).collect() };
        let by_name = self.hosted.iter().map(|service| (service.name.as_str(), addresses(service)));
        (!self.hosted.is_empty()).then(|| by_name.collect())
    }
}

/// Renders a node for a peer that reaches the addresses in `services` through it. Returns `None` if its name is
/// invalid, because clients would reject any map containing it.
pub fn peer(fields: &NodeFields, visibility: &PeerVisibility, services: &[IpNet]) -> Option<Json> {
    let name = valid_name(fields)?;
    let mut node = complete(fields, visibility, services, &name);
    node.hostinfo = fields.node.hostinfo.for_peers().map(ShownHostinfo::OfPeer);
    if fields.node.ingress {
        // `UnsignedPeerAPIOnly` would exempt the ingress from tailnet lock, so it is jailed instead, unless the viewer
        // serves an application.
        let is_jailed = !visibility.may_connect;
        node.wireguard = Some(quorumscale_tailcfg::WireguardFields { is_jailed, ..Default::default() });
        node.hostinfo = Some(ShownHostinfo::OfPeer(quorumscale_tailcfg::PeerHostinfo::sharee()));
    }
    // As with Tailscale, every usable exit node is suggested unless the policy selects specific ones.
    if !visibility.exits.is_empty() && !visibility.unsuggested && !fields.node.expired {
        node.cap_map.insert("suggest-exit-node", Vec::new());
    }
    node.cap_map.extend(visibility.attributes.iter().map(|name| (*name, Vec::new())));
    Some(to_json(&node))
}

/// Renders a node for its own client, including the attributes granted by the policy. Returns `None` in the same case
/// as [`peer`].
pub fn own(
    fields: &NodeFields,
    visibility: &PeerVisibility,
    features: Features,
    attributes: &Attributes,
    services: &OwnServices,
) -> Option<Object> {
    let name = valid_name(fields)?;
    let (user, hostinfo) = (own_user(&fields.node).0, own_hostinfo(&fields.node).map(ShownHostinfo::Own));
    let node = quorumscale_tailcfg::Node {
        user,
        hostinfo,
        tailnet: (fields.node.cap_ver >= TAILNET_ID).then(|| TailnetId::of_node(fields.node.id).to_string()),
        ..complete(fields, visibility, &services.hosted_addresses(), &name)
    };
    let cap_map = own_cap_map(&fields.node, features, attributes, services);
    let Some(usable) = &services.usable else {
        return Some(Object::Whole(to_json(&quorumscale_tailcfg::Node { cap_map, ..node })));
    };
    let head = format!(r#"{},"CapMap":{},"#, unclosed(&to_json(&node)), unclosed(&to_json(&cap_map)));
    Some(Object::around(head, usable, "}}".into()))
}

/// Hashes the parts of [`own`] that the client didn't report itself. Sending changes to the other parts would make the
/// client rebuild its map needlessly.
pub fn own_fingerprint(
    fields: &NodeFields,
    visibility: &PeerVisibility,
    features: Features,
    attributes: &Attributes,
    services: &OwnServices,
) -> u64 {
    let name = fields.name();
    let relevant = quorumscale_tailcfg::Node {
        disco_key: None,
        endpoints: Vec::new(),
        home_derp: 0,
        cap: CapVer(0),
        last_seen: None,
        online: None,
        cap_map: own_cap_map(&fields.node, features, attributes, services),
        ..complete(fields, visibility, &services.hosted_addresses(), &name)
    };
    fingerprint((relevant, services.usable.as_ref().map(|list| list.fingerprint)))
}

fn own_cap_map<'a>(
    node: &Node,
    features: Features,
    attributes: &'a Attributes,
    services: &OwnServices,
) -> BTreeMap<&'a str, Vec<serde_json::Value>> {
    let mut capabilities = own_capabilities(features);
    if node.ingress {
        capabilities.retain(|name, _| !NOT_FOR_INGRESS.contains(name));
    }
    // An ephemeral node gets a new identity when it restarts.
    if node.cap_ver >= MAP_CACHING && !node.ephemeral && !attributes.contains_key("disable-cache-network-maps") {
        capabilities.insert("cache-network-maps", Vec::new());
    }
    capabilities.extend(attributes.iter().map(|(name, values)| (name.as_str(), values.clone())));
    // A client that receives more than one value hosts no services at all.
    capabilities.extend(services.host_attribute().map(|value| ("service-host", vec![value])));
    capabilities
}

/// Renders a deleted node for its own client. The key is marked as expired, so that the client prompts for a login
/// instead of keeping its last map.
pub fn deleted(last: &NodeFields, features: Features) -> Option<Object> {
    let mut node = Node::clone(&last.node);
    node.expiry = Some(Time::cluster_now() - EXPIRY_BACKDATE);
    node.expired = true;
    let fields = NodeFields { node: Arc::new(node), online: false, access: NodeAccess::Expired, ..last.clone() };
    own(&fields, &PeerVisibility::default(), features, &Attributes::new(), &OwnServices::default())
}

fn valid_name(fields: &NodeFields) -> Option<String> {
    let name = fields.name();
    if fields.node.given_name.is_empty() || name.len() > NAME_LIMIT {
        tracing::warn!(
            node = %fields.node.id,
            name,
            "node omitted from network maps because its name is empty or too long; rename it"
        );
        return None;
    }
    Some(name)
}

fn complete<'a>(
    fields: &'a NodeFields,
    visibility: &PeerVisibility,
    services: &[IpNet],
    name: &'a str,
) -> quorumscale_tailcfg::Node<'a> {
    let node = &*fields.node;
    let mut addresses = fields.addresses();
    addresses.retain(|address| !(visibility.no_ipv4 && address.addr().is_ipv4()));
    let has_routes = !visibility.routes.is_empty() || !visibility.exits.is_empty() || !services.is_empty();
    let allowed_ips =
        || addresses.iter().chain(services).chain(&visibility.routes).chain(&visibility.exits).copied().collect();
    let allowed_ips = has_routes.then(allowed_ips);
    // Peers cannot reach a node whose key is no longer valid.
    let reachable = !node.expired;
    // A disabled user's node is shown as expired, so that its client offers a login.
    let is_disabled = fields.access == NodeAccess::UserDisabled;
    let expiry = if is_disabled { Some(node.created - EXPIRY_BACKDATE) } else { node.expiry };
    quorumscale_tailcfg::Node {
        id: node.id.0,
        stable_id: node.id.to_string(),
        name,
        user: owner(node).0,
        key: node.node_key,
        key_signature: fields.signature.as_ref().map(|signature| Base64(signature.as_bytes())),
        key_expiry: expiry.map(Time::to_jiff),
        machine: node.machine_key,
        disco_key: node.disco_key,
        addresses,
        allowed_ips,
        endpoints: if reachable { node.endpoints.iter().map(|e| e.addr).collect() } else { Vec::new() },
        home_derp: if reachable { home_derp(node) } else { 0 },
        hostinfo: None,
        created: node.created.to_jiff(),
        cap: node.cap_ver,
        tags: tags(node),
        primary_routes: visibility.routes.clone(),
        last_seen: if fields.online { None } else { node.last_seen.map(Time::to_jiff) },
        online: Some(fields.online),
        machine_authorized: fields.access.is_granted(),
        cap_map: BTreeMap::new(),
        tailnet: None,
        expired: node.expired || is_disabled,
        wireguard: node.wireguard.as_ref().map(|peer| {
            let masquerade = visibility.masquerade.unwrap_or(peer.masquerade);
            quorumscale_tailcfg::WireguardFields {
                is_wireguard_only: true,
                is_jailed: peer.jailed,
                masquerade_v4: masquerade.ipv4,
                masquerade_v6: masquerade.ipv6,
                resolvers: peer.dns.iter().map(|&addr| quorumscale_tailcfg::ExitNodeResolver { addr }).collect(),
            }
        }),
    }
}

/// Returns the home DERP region, or 0 if it is unknown.
pub fn home_derp(node: &Node) -> u32 {
    node.hostinfo.preferred_derp.and_then(|region| u32::try_from(region).ok()).unwrap_or(0)
}

/// Returns the node's `Hostinfo` without `NetInfo`, whose latencies change constantly.
fn own_hostinfo(node: &Node) -> Option<&RawValue> {
    serde_json::from_str(&node.hostinfo.json).ok()
}

fn tags(node: &Node) -> Vec<&str> {
    match &node.owner {
        Owner::User(_) => Vec::new(),
        Owner::Tags(tags) => tags.iter().map(Tag::as_str).collect(),
    }
}

fn own_capabilities(features: Features) -> BTreeMap<&'static str, Vec<serde_json::Value>> {
    let mut capabilities = BTreeMap::from([
        ("https://tailscale.com/cap/is-admin", vec![]),
        ("https://tailscale.com/cap/ssh", vec![]),
        // Without this, a client can neither enable tailnet lock nor start to enforce it.
        ("https://tailscale.com/cap/tailnet-lock", vec![]),
        // Without this, an SSH server ignores `acceptEnv`.
        ("ssh-env-vars", vec![]),
        // Without this, an app connector keeps advertising the routes of a domain that was removed.
        ("store-appc-routes", vec![]),
        ("default-auto-update", vec![features.auto_update.into()]),
    ]);
    if features.taildrop {
        capabilities.insert("https://tailscale.com/cap/file-sharing", vec![]);
    }
    if features.certificates {
        capabilities.insert("https", vec![]);
    }
    if !features.portal_detection {
        capabilities.insert("disable-captive-portal-detection", vec![]);
    }
    capabilities
}
