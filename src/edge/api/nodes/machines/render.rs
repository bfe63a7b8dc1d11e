//! Renders a node with its details.

use super::types::Machine;
use crate::rest::render;
use quorumscale_inventory::{Inventory, MachineProperty, MachineStatus};
use quorumscale_state::Node;
use serde::Deserialize;

pub fn machine(inventory: &Inventory, node: &Node) -> Machine {
    Machine {
        node: render::node(inventory.view, node),
        client_version: node.hostinfo.ipn_version.clone(),
        dns_name: inventory.view.domain_name(node).unwrap_or_default(),
        ephemeral: node.ephemeral,
        expired: inventory.has_status(node, MachineStatus::Expired),
        expiring: inventory.has_status(node, MachineStatus::Expiring),
        expiry_disabled: inventory.has_property(node, MachineProperty::ExpiryDisabled),
        funnel: inventory.has_property(node, MachineProperty::Funnel),
        funnel_ingress: node.ingress,
        lock_key: inventory.view.lock_key(node.id).map(|key| key.to_string()),
        locked_out: inventory.has_status(node, MachineStatus::LockedOut),
        os: node.hostinfo.os.clone(),
        os_version: os_version(node),
        pending_routes: node.pending_routes().map(|route| route.to_string()).collect(),
        rejected: node.rejected,
        sign_command: crate::lock::sign_command(inventory.view, node),
        signed_by: crate::lock::signed_by(inventory.view, node),
        ssh: inventory.has_property(node, MachineProperty::Ssh),
        update_available: inventory.has_property(node, MachineProperty::UpdateAvailable),
        security_update: node.hostinfo.security_update().map(|update| update.fixed_in.to_string()),
        updating: inventory.view.is_updating_client(node, inventory.now),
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
