//! Nodes: their records and queries.

pub(crate) mod access;
pub(crate) mod addresses;
pub(crate) mod apply;
pub(crate) mod approval;
pub(crate) mod audit;
pub(crate) mod client_update;
pub(crate) mod ephemeral;
pub(crate) mod fixed_addresses;
pub(crate) mod former_names;
pub(crate) mod names;
pub(crate) mod owner;
pub(crate) mod posture;
pub(crate) mod routes;
pub(crate) mod session;
pub(crate) mod ssh_forwarding;
pub(crate) mod warnings;
pub(crate) mod wireguard;

use crate::people::notice_expiry::NoticeExpiry;
use crate::view::{members, sides};
use crate::{AuthKeyId, NodeId, Owner, SessionId, State, Time, UserId, Wireguard};
use ipnet::IpNet;
use quorumscale_tailcfg::{CapVer, DiscoKey, Hostinfo, MachineKey, NodeKey};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::num::NonZeroU64;
use std::sync::Arc;

/// How a node was registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RegisterMethod {
    AuthKey,
    Cli,
    Oidc,
}

/// An address at which a node may be reachable, and how it was discovered (`tailcfg.EndpointType`, for example 1 for
/// local, 2 for STUN and 3 for port mapping).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub addr: SocketAddr,
    pub kind: i32,
}

/// A node of the tailnet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    pub id: NodeId,
    pub machine_key: MachineKey,
    /// Unique among nodes.
    pub node_key: NodeKey,
    /// `None` until the node's first map request.
    pub disco_key: Option<DiscoKey>,
    pub owner: Owner,
    /// The MagicDNS label, unique among nodes.
    pub given_name: String,
    /// Whether an admin chose `given_name`. Otherwise it follows the host name.
    pub renamed: bool,
    pub ipv4: Option<Ipv4Addr>,
    pub ipv6: Option<Ipv6Addr>,
    /// `net_info` and `preferred_derp` keep the last values that the node sent.
    pub hostinfo: Hostinfo,
    pub endpoints: Vec<Endpoint>,
    pub cap_ver: CapVer,
    pub created: Time,
    /// When the node key expires, if ever.
    pub expiry: Option<Time>,
    /// Whether the expiry has been applied.
    pub expired: bool,
    /// When the node was last online, or registered.
    pub last_seen: Option<Time>,
    pub register_method: RegisterMethod,
    /// The auth key that the node registered with, until that key is deleted.
    pub auth_key: Option<AuthKeyId>,
    /// Whether the node is deleted automatically after a period of inactivity.
    pub ephemeral: bool,
    /// When an ephemeral node without a session became inactive, on the leader clock, which pauses while there is no
    /// leader. This is in the future for a node that has registered but not polled yet.
    pub idle_since: Option<Time>,
    /// The routes approved by an admin or the policy, whether or not they are advertised.
    pub approved_routes: BTreeSet<IpNet>,
    /// The session in which a subnet router or service host failed its last probe. Ignored once it is closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_in: Option<SessionId>,
    /// The serial number of the last command that set `silent_in`. It keeps a router that recovers from taking
    /// back a `via` route.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<NonZeroU64>,
    /// The log index of the last command that changed how peers see this node, through its record, its sessions or its
    /// primary routes.
    pub version: u64,
    /// Whether the node has no access until an administrator approves it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_approval: bool,
    /// Set if the node is a plain WireGuard peer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wireguard: Option<Box<Wireguard>>,
    /// Whether the node is waiting for its first approval, which a pre-approved key can grant. Only an admin can
    /// restore a revoked approval.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub never_approved: bool,
    /// Whether an admin set `expiry`, so that a member's auth key cannot extend it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub expiry_set_by_admin: bool,
    /// Whether an admin turned key expiry off or on, if `expiry` does not show it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expiry_switch: Option<ExpirySwitch>,
    /// Set while `expiry` is the deadline of a credential under notice. Any other change to `expiry` clears it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notice_expiry: Option<Box<NoticeExpiry>>,
    /// Whether an admin rejected the node. Set only while `awaits_approval` is, which denies the access.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rejected: bool,
    /// The routes that an admin rejected, which the policy cannot approve. None of them is in `approved_routes`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub rejected_routes: BTreeSet<IpNet>,
    /// Whether the node is a replica's Funnel ingress. Only [`FunnelEdit::Join`](crate::FunnelEdit::Join) sets this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ingress: bool,
}

impl Node {
    /// Returns the node's addresses, IPv4 first.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> + use<> {
        self.ipv4.map(IpAddr::V4).into_iter().chain(self.ipv6.map(IpAddr::V6))
    }

    /// Returns true if the node offers to be an app connector. Personal nodes cannot, because any user could then
    /// intercept other users' queries.
    pub fn offers_app_connector(&self) -> bool {
        matches!(self.owner, Owner::Tags(_)) && !self.ingress && self.hostinfo.is_app_connector()
    }
}

/// An admin's choice that [`Node::expiry`] cannot represent. It applies only while the key has no expiry time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExpirySwitch {
    /// Expiry is disabled. Enabling it restores [`Node::expiry`] and [`Node::expiry_set_by_admin`] to these values.
    Disabled { expiry: Time, set_by_admin: bool },
    /// Expiry was enabled while `node.expiry` was 0, so there was no time to apply.
    Enabled,
}

impl Node {
    /// Returns the time at which the key expires, or would expire if an admin enabled key expiry again.
    pub fn nominal_expiry(&self) -> Option<Time> {
        match (self.expiry, self.expiry_switch) {
            (None, Some(ExpirySwitch::Disabled { expiry, .. })) => Some(expiry),
            (expiry, _) => expiry,
        }
    }
}

impl State {
    /// Returns true if the node's key never expires, unless an admin enabled expiry and `node.expiry` is still 0.
    pub fn is_expiry_disabled(&self, node: &Node) -> bool {
        let keys_expire = self.settings().is_some_and(|settings| !settings.node_expiry.is_zero());
        node.expiry.is_none() && (keys_expire || node.expiry_switch != Some(ExpirySwitch::Enabled))
    }
}

impl State {
    /// Returns the nodes that offer to be app connectors. The policy assigns their domains.
    pub fn app_connectors(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.indexes.app_connector.iter().filter_map(|id| self.node(*id))
    }

    /// Returns all nodes, sorted by ID.
    pub fn nodes(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.tables.nodes.values()
    }

    /// Returns the nodes that differ between two states, as pairs of the record in `self` and in `other`. The cost is
    /// proportional to the number of differences.
    pub fn differing_nodes<'s>(
        &'s self,
        other: &'s Self,
    ) -> impl Iterator<Item = (Option<&'s Node>, Option<&'s Node>)> + 's {
        self.tables.nodes.diff(&other.tables.nodes).into_iter().map(sides)
    }

    pub fn node_count(&self) -> usize {
        self.tables.nodes.len()
    }

    pub fn expired_count(&self) -> usize {
        self.indexes.expired_node.len()
    }

    pub fn ephemeral_count(&self) -> usize {
        self.indexes.ephemeral_nodes
    }

    pub fn node(&self, id: NodeId) -> Option<&Arc<Node>> {
        self.tables.nodes.get(&id)
    }

    pub fn node_by_key(&self, key: &NodeKey) -> Option<&Arc<Node>> {
        self.node(*self.indexes.node_by_key.get(key)?)
    }

    /// Returns the names of all nodes, without reading their records.
    pub fn node_names(&self) -> impl Iterator<Item = &str> + '_ {
        self.indexes.node_by_name.keys().map(|name| name.as_str())
    }

    pub fn node_by_name(&self, given_name: &str) -> Option<&Arc<Node>> {
        self.node(*self.indexes.node_by_name.get(given_name)?)
    }

    /// Returns the node's full name without a trailing dot, or `None` if the tailnet has no domain.
    pub fn domain_name(&self, node: &Node) -> Option<String> {
        let domain = &self.settings()?.base_domain;
        (!domain.is_empty()).then(|| format!("{}.{domain}", node.given_name))
    }

    pub fn node_by_ip(&self, ip: IpAddr) -> Option<&Arc<Node>> {
        let id = match ip {
            IpAddr::V4(v4) => self.indexes.node_by_v4.get(&v4),
            IpAddr::V6(v6) => self.indexes.node_by_v6.get(&v6),
        };
        self.node(*id?)
    }

    /// Returns true if this ID belonged to a node that has been deleted. IDs are never reused.
    pub fn is_deleted_node(&self, id: NodeId) -> bool {
        let last = self.tables.counters.get(&()).map_or(0, |counters| counters.nodes);
        (self.tailnet_id().id_base() + 1..=last).contains(&id.0) && self.node(id).is_none()
    }

    /// Returns a machine's nodes, one for each user who has logged in on it.
    pub fn nodes_of_machine(&self, key: &MachineKey) -> impl Iterator<Item = &Arc<Node>> + '_ {
        members(&self.indexes.node_of_machine, *key).filter_map(|id| self.node(id))
    }

    /// Returns a user's personal nodes.
    pub fn nodes_of_user(&self, user: UserId) -> impl Iterator<Item = &Arc<Node>> + '_ {
        members(&self.indexes.node_of_user, user).filter_map(|id| self.node(id))
    }
}
