//! Converts a node to a device, which is its name in Tailscale's API.

use super::timestamp;
use crate::Options;
use quorumscale_admin::LocalSettings;
use quorumscale_config::key;
use quorumscale_state::{Node, Owner, State as View, User, tagged_devices};
use quorumscale_tailcfg::{ClientRelease, DerpMap};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A node in Tailscale's format.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Device {
    addresses: Vec<String>,
    /// The full MagicDNS name, without a trailing dot.
    name: String,
    id: String,
    node_id: String,
    authorized: bool,
    user: String,
    tags: Vec<String>,
    key_expiry_disabled: bool,
    created: String,
    /// When the key expires, or would expire if key expiry were enabled.
    #[serde(skip_serializing_if = "Option::is_none")]
    expires: Option<String>,
    hostname: String,
    is_ephemeral: bool,
    /// Always false, because the list omits devices that other tailnets share with this one.
    is_external: bool,
    connected_to_control: bool,
    /// True if several running clients have the device's node key, as after a VM was cloned. Omitted otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    multiple_connections: bool,
    /// Present only for offline devices.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_seen: Option<String>,
    blocks_incoming_connections: bool,
    machine_key: String,
    node_key: String,
    os: String,
    client_version: String,
    /// Whether the client is older than the setting `devices.latest_version`.
    update_available: bool,
    /// The device's own tailnet lock key, even if the lock is disabled. Empty if the client has not reported one.
    tailnet_lock_key: String,
    /// The reason that tailnet lock keeps the device from reaching its peers. Empty if it is not locked out.
    tailnet_lock_error: String,
    #[serde(flatten)]
    details: Option<Details>,
}

/// The fields that are present only with `fields=all`.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct Details {
    #[serde(flatten)]
    routes: Routes,
    ssh_enabled: bool,
    distro: Distro,
    client_connectivity: Connectivity,
    posture_identity: PostureIdentity,
}

/// The subnet and exit routes of a device.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Routes {
    advertised_routes: Vec<String>,
    enabled_routes: Vec<String>,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct Distro {
    name: String,
    version: String,
    code_name: String,
}

/// The network conditions that the client last reported.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct Connectivity {
    endpoints: Vec<String>,
    #[serde(rename = "mappingVariesByDestIP")]
    mapping_varies_by_dest_ip: bool,
    /// The latency to each relay region, by region name.
    latency: BTreeMap<String, Latency>,
    client_supports: ClientSupports,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct Latency {
    /// Whether this is the device's home region.
    preferred: bool,
    latency_ms: f64,
}

/// A feature is null if the client has not tested it.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct ClientSupports {
    hair_pinning: Option<bool>,
    ipv6: Option<bool>,
    pcp: Option<bool>,
    pmp: Option<bool>,
    udp: Option<bool>,
    upnp: Option<bool>,
}

#[derive(JsonSchema, Serialize)]
struct PostureIdentity {
    /// Always true, because serial numbers are not collected.
    disabled: bool,
}

/// Converts the nodes of one state.
pub struct Renderer<'v> {
    view: &'v View,
    latest_version: Option<ClientRelease>,
    relays: Option<Arc<DerpMap>>,
}

impl<'v> Renderer<'v> {
    pub fn new(options: &Options, view: &'v View, local: Option<&LocalSettings>) -> Self {
        let latest_version = options.settings.get(view, key::DEVICES_LATEST_VERSION);
        Self {
            view,
            latest_version: latest_version.parse().ok(),
            relays: local.map(|local| local.derp_map.borrow().clone()),
        }
    }

    pub fn device(&self, node: &Node, with_details: bool) -> Device {
        let login = |user: &User| if user.email.is_empty() { user.name.clone() } else { user.email.clone() };
        let (user, tags) = match &node.owner {
            Owner::User(id) => (self.view.user(*id).map(|user| login(user)).unwrap_or_default(), Vec::new()),
            Owner::Tags(tags) => (login(&tagged_devices()), tags.iter().map(ToString::to_string).collect()),
        };
        let is_online = self.view.is_shown_online(node);
        let host = node.hostinfo.fields(match with_details {
            true => &["ShieldsUp", "sshHostKeys", "Distro", "DistroVersion", "DistroCodeName"],
            false => &["ShieldsUp"],
        });
        let version = node.hostinfo.ipn_version.parse::<ClientRelease>().ok();
        Device {
            addresses: node.addresses().map(|address| address.to_string()).collect(),
            name: self.view.domain_name(node).unwrap_or_else(|| node.given_name.clone()),
            node_id: node.id.to_string(),
            id: node.id.to_string(),
            authorized: !node.awaits_approval,
            user,
            tags,
            key_expiry_disabled: self.view.is_expiry_disabled(node),
            created: timestamp(node.created),
            expires: node.nominal_expiry().map(timestamp),
            hostname: node.hostinfo.hostname.clone(),
            is_ephemeral: node.ephemeral,
            is_external: false,
            connected_to_control: is_online,
            multiple_connections: self.view.has_multiple_connections(node.id),
            last_seen: self.view.last_seen(node).filter(|_| !is_online).map(timestamp),
            blocks_incoming_connections: host["ShieldsUp"] == true,
            machine_key: node.machine_key.to_string(),
            node_key: node.node_key.to_string(),
            os: node.hostinfo.os.clone(),
            client_version: node.hostinfo.ipn_version.clone(),
            update_available: version.zip(self.latest_version).is_some_and(|(own, latest)| own < latest),
            tailnet_lock_key: self.view.lock_key(node.id).map(|key| key.to_string()).unwrap_or_default(),
            tailnet_lock_error: quorumscale_admin::lock::lock_error(self.view, node).unwrap_or_default(),
            details: with_details.then(|| self.details(node, &host)),
        }
    }

    fn details(&self, node: &Node, host: &Value) -> Details {
        let text = |field: &str| host[field].as_str().unwrap_or_default().to_owned();
        let net: Value =
            node.hostinfo.net_info.as_ref().and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default();
        Details {
            routes: Routes::of(self.view, node),
            ssh_enabled: host["sshHostKeys"][0].is_string(),
            distro: Distro { name: text("Distro"), version: text("DistroVersion"), code_name: text("DistroCodeName") },
            client_connectivity: Connectivity {
                endpoints: node.endpoints.iter().map(|endpoint| endpoint.addr.to_string()).collect(),
                mapping_varies_by_dest_ip: net["MappingVariesByDestIP"] == true,
                latency: self.latencies(&net),
                client_supports: ClientSupports {
                    hair_pinning: net["HairPinning"].as_bool(),
                    ipv6: net["WorkingIPv6"].as_bool(),
                    pcp: net["PCP"].as_bool(),
                    pmp: net["PMP"].as_bool(),
                    udp: net["WorkingUDP"].as_bool(),
                    upnp: net["UPnP"].as_bool(),
                },
            },
            posture_identity: PostureIdentity { disabled: true },
        }
    }

    /// Returns the lowest latency to each region. Clients report seconds, with keys such as `7-v4` and `7-v6`.
    fn latencies(&self, net: &Value) -> BTreeMap<String, Latency> {
        let mut regions = BTreeMap::<String, Latency>::new();
        for (key, seconds) in net["DERPLatency"].as_object().into_iter().flatten() {
            let id = key.split('-').next().and_then(|id| id.parse::<u32>().ok());
            let milliseconds = seconds.as_f64().map(|seconds| seconds * 1000.0).filter(|value| value.is_finite());
            let Some((id, latency_ms)) = id.zip(milliseconds) else { continue };
            let region = self.relays.as_ref().and_then(|map| map.regions.get(&id));
            let name = region.map_or_else(|| id.to_string(), |region| region.region_name.clone());
            let known = regions.entry(name).or_insert(Latency { preferred: false, latency_ms });
            known.preferred |= net["PreferredDERP"] == id;
            known.latency_ms = known.latency_ms.min(latency_ms);
        }
        regions
    }
}

impl Device {
    /// Removes the fields that need `fields=all`.
    pub fn without_details(self) -> Self {
        Self { details: None, ..self }
    }
}

impl Routes {
    pub fn of(view: &quorumscale_state::State, node: &Node) -> Self {
        // Terraform compares this list with the one that it sent.
        let listed = node.approved_routes.iter().filter(|route| view.implied_route(node.id) != Some(**route));
        Self {
            advertised_routes: node.hostinfo.routable_ips.iter().map(ToString::to_string).collect(),
            enabled_routes: listed.map(ToString::to_string).collect(),
        }
    }
}
