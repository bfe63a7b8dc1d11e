//! Derives a node's statuses and properties. Filters, counts and responses all use these definitions.

use super::types::{Machine, MachineProperty, MachineStatus};
use crate::Options;
use crate::rest::render;
use quorumscale_state::{Node, NodeId, Owner, State as View, Time, UserId};
use quorumscale_tailcfg::ClientRelease;
use serde::Deserialize;
use std::cell::OnceCell;
use std::sync::Arc;
use std::time::Duration;

const EXPIRING_WITHIN: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// The nodes that a caller may view, at one point in time.
pub struct Inventory<'v> {
    pub view: &'v View,
    member: Option<UserId>,
    now: Time,
    latest_version: Option<ClientRelease>,
    /// The sorted IDs of the nodes with a session. One pass over the sessions replaces a range query for each node.
    connected: OnceCell<Vec<NodeId>>,
}

impl<'v> Inventory<'v> {
    pub fn new(options: &Options, view: &'v View, member: Option<UserId>) -> Self {
        let latest_version = options.settings.value(view, "devices.latest_version");
        Self {
            view,
            member,
            now: Time::now(),
            latest_version: latest_version.and_then(|version| version.as_str()?.parse().ok()),
            connected: OnceCell::new(),
        }
    }

    /// Returns the nodes, sorted by ID.
    pub fn nodes(&self) -> Box<dyn Iterator<Item = &'v Node> + 'v> {
        match self.member {
            Some(user) => Box::new(self.view.nodes_of_user(user).map(Arc::as_ref)),
            None => Box::new(self.view.nodes().map(Arc::as_ref)),
        }
    }

    pub fn count(&self) -> usize {
        self.member.map_or(self.view.node_count(), |user| self.view.nodes_of_user(user).count())
    }

    /// Looks up a node by its name, MagicDNS name or address.
    pub fn find(&self, name: &str) -> Option<&'v Node> {
        let name = name.trim_end_matches('.').to_ascii_lowercase();
        let node = match (name.parse(), name.split_once('.')) {
            (Ok(address), _) => self.view.node_by_ip(address),
            (_, Some((label, domain))) if domain.eq_ignore_ascii_case(self.view.base_domain()) => {
                self.view.node_by_name(label)
            }
            _ => self.view.node_by_name(&name),
        };
        node.map(Arc::as_ref).filter(|node| self.member.is_none_or(|user| node.owner == Owner::User(user)))
    }

    pub fn is_online(&self, node: &Node) -> bool {
        let connected = self.connected.get_or_init(|| self.view.sessions().map(|session| session.node).collect());
        !node.expired && connected.binary_search(&node.id).is_ok()
    }

    pub fn has_status(&self, node: &Node, status: MachineStatus) -> bool {
        match status {
            MachineStatus::Online => self.is_online(node),
            MachineStatus::Offline => !self.is_online(node),
            MachineStatus::Expired => self.view.needs_login(node, self.now),
            MachineStatus::Expiring => {
                node.is_expired(self.now + EXPIRING_WITHIN) && !self.view.needs_login(node, self.now)
            }
            MachineStatus::NeedsApproval => node.awaits_approval && !node.rejected,
            MachineStatus::PendingRoutes => node.pending_routes().next().is_some(),
        }
    }

    pub fn has_property(&self, node: &Node, property: MachineProperty) -> bool {
        let host = &node.hostinfo;
        match property {
            MachineProperty::ExitNode => host.routable_ips.iter().any(|route| route.prefix_len() == 0),
            MachineProperty::Subnets => host.routable_ips.iter().any(|route| route.prefix_len() > 0),
            // Parsing would be too slow for a scan. The stored JSON has no whitespace.
            MachineProperty::Ssh => host.json.contains(r#""sshHostKeys":[""#),
            MachineProperty::Ephemeral => node.ephemeral,
            MachineProperty::UpdateAvailable => self
                .latest_version
                .is_some_and(|latest| host.ipn_version.parse::<ClientRelease>().is_ok_and(|own| own < latest)),
            MachineProperty::ExpiryDisabled => self.view.is_expiry_disabled(node),
            MachineProperty::Wireguard => node.wireguard.is_some(),
        }
    }

    pub fn render(&self, node: &Node) -> Machine {
        Machine {
            node: render::node(self.view, node),
            client_version: node.hostinfo.ipn_version.clone(),
            dns_name: self.view.domain_name(node).unwrap_or_default(),
            ephemeral: node.ephemeral,
            expired: self.has_status(node, MachineStatus::Expired),
            expiring: self.has_status(node, MachineStatus::Expiring),
            expiry_disabled: self.has_property(node, MachineProperty::ExpiryDisabled),
            os: node.hostinfo.os.clone(),
            os_version: os_version(node),
            pending_routes: node.pending_routes().map(|route| route.to_string()).collect(),
            rejected: node.rejected,
            ssh: self.has_property(node, MachineProperty::Ssh),
            update_available: self.has_property(node, MachineProperty::UpdateAvailable),
            updating: self.view.is_updating_client(node, self.now),
        }
    }
}

fn os_version(node: &Node) -> String {
    #[derive(Default, Deserialize)]
    #[serde(default, rename_all = "PascalCase")]
    struct Reported {
        distro: String,
        distro_version: String,
        #[serde(rename = "OSVersion")]
        os_version: String,
    }
    let host: Reported = serde_json::from_str(&node.hostinfo.json).unwrap_or_default();
    match host.distro.as_str() {
        "" => host.os_version,
        distro => format!("{distro} {}", host.distro_version).trim_end().to_owned(),
    }
}
