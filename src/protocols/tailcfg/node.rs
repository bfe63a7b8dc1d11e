//! The representation of a node that clients receive (docs/contributing/protocol.md, "Node").

use super::tka::Base64;
use super::{CapVer, DiscoKey, MachineKey, NodeKey, PeerHostinfo};
use ipnet::IpNet;
use serde::Serialize;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// `tailcfg.Node`, for serialization only. Absent values are omitted, because Tailscale's Rust client rejects a message
/// that contains a `null` list or string.
#[derive(Clone, Debug, Hash, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Node<'a> {
    #[serde(rename = "ID")]
    pub id: u64,
    /// The ID in decimal.
    #[serde(rename = "StableID")]
    pub stable_id: String,
    /// The fully qualified name, with a trailing dot.
    pub name: &'a str,
    /// The owner's ID. Tagged nodes belong to a synthetic user.
    pub user: u64,
    pub key: NodeKey,
    /// The tailnet lock signature of `key`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_signature: Option<Base64<&'a [u8]>>,
    /// Absent if the key never expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_expiry: Option<jiff::Timestamp>,
    /// Also sent for peers, because `tailscale whois --json` prints it.
    pub machine: MachineKey,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disco_key: Option<DiscoKey>,
    /// The IPv4 address followed by the IPv6 address. The Rust client expects a pair in this order.
    pub addresses: Vec<IpNet>,
    /// The node's addresses and the routes that it serves. Since capability version 112, clients default to `addresses`
    /// if this is absent.
    #[serde(rename = "AllowedIPs", skip_serializing_if = "Option::is_none")]
    pub allowed_ips: Option<Vec<IpNet>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<SocketAddr>,
    /// The home relay's region, or 0 (omitted) if unknown.
    #[serde(rename = "HomeDERP", skip_serializing_if = "is_zero")]
    pub home_derp: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hostinfo: Option<ShownHostinfo<'a>>,
    pub created: jiff::Timestamp,
    /// The capability version of this node, not of the recipient.
    #[serde(skip_serializing_if = "is_zero_version")]
    pub cap: CapVer,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<&'a str>,
    /// The subnet routes for which this node is the primary router. They also appear in `allowed_ips`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub primary_routes: Vec<IpNet>,
    /// Set only for offline nodes. If it is present, some clients show the node as offline despite `Online: true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_seen: Option<jiff::Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub online: Option<bool>,
    pub machine_authorized: bool,
    /// The recipient's own feature flags, or the few that it may see of a peer.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub cap_map: BTreeMap<&'a str, Vec<serde_json::Value>>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub expired: bool,
    #[serde(flatten)]
    pub wireguard: Option<WireguardFields>,
    /// The ID of the recipient's own tailnet. Absent for peers.
    #[serde(rename = "StableTailnetID", skip_serializing_if = "Option::is_none")]
    pub tailnet: Option<String>,
}

/// The fields of `tailcfg.Node` for a plain WireGuard peer. A Funnel ingress uses only `is_jailed`.
#[derive(Clone, Debug, Default, Hash, Serialize)]
pub struct WireguardFields {
    #[serde(rename = "IsWireGuardOnly")]
    pub is_wireguard_only: bool,
    #[serde(rename = "IsJailed")]
    pub is_jailed: bool,
    #[serde(rename = "SelfNodeV4MasqAddrForThisPeer", skip_serializing_if = "Option::is_none")]
    pub masquerade_v4: Option<Ipv4Addr>,
    #[serde(rename = "SelfNodeV6MasqAddrForThisPeer", skip_serializing_if = "Option::is_none")]
    pub masquerade_v6: Option<Ipv6Addr>,
    #[serde(rename = "ExitNodeDNSResolvers", skip_serializing_if = "Vec::is_empty")]
    pub resolvers: Vec<ExitNodeResolver>,
}

#[derive(Clone, Debug, Hash, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ExitNodeResolver {
    pub addr: IpAddr,
}

/// The part of a node's `Hostinfo` that a client receives.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub enum ShownHostinfo<'a> {
    /// The client's own node: everything that it reported, except `NetInfo`.
    Own(&'a RawValue),
    OfPeer(PeerHostinfo<'a>),
}

impl Hash for ShownHostinfo<'_> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        serde_json::to_vec(self).ok().hash(hasher);
    }
}

fn is_zero(n: &u32) -> bool {
    *n == 0
}

fn is_zero_version(v: &CapVer) -> bool {
    v.0 == 0
}
