//! Applies changes to Funnel, and protects ingress nodes from other commands.

use super::super::table::{FunnelTable, IngressNodes, IngressReports, Logins, Nodes};
use super::super::*;
use super::audit::{AuditEvent, event, node_name};
use super::register::{self, AddressSeed, JoiningMachine, Registrant, RegistrationOptions};
use super::transaction::Transaction;
use super::{lock_nodes, login, nodes};
use crate::refusal::NodeConflict;

/// The owner of ingress nodes. The tag is only a label: [`Node::ingress`] determines how a node is treated.
const INGRESS_TAG: &str = "tag:funnel-ingress";

pub(super) fn edit(txn: &mut Transaction, edit: &FunnelEdit) -> Outcome {
    match edit {
        FunnelEdit::Enable { by } => enable(txn, by)?,
        FunnelEdit::Disable => {
            txn.delete::<FunnelTable>(&());
            let replicas: Vec<ReplicaId> = txn.tables.ingress_reports.keys().copied().collect();
            replicas.iter().for_each(|replica| txn.delete::<IngressReports>(replica));
        }
        FunnelEdit::Join { replica, login, seed } => return join(txn, *replica, login, *seed),
        FunnelEdit::Report { replica, report } => {
            let is_current = txn.replica(*replica).is_some_and(|stored| stored.incarnation == report.incarnation);
            if is_current && txn.is_funnel_enabled() {
                txn.put::<IngressReports>(*replica, report.clone());
            }
        }
    }
    Ok(Done::Nothing)
}

fn enable(txn: &mut Transaction, by: &str) -> Result<(), Refused> {
    if txn.settings().is_none_or(|settings| settings.base_domain.is_empty()) {
        return Err(NodeConflict::FunnelWithoutDomain.into());
    }
    if !txn.is_funnel_enabled() {
        let time = txn.now();
        txn.put::<FunnelTable>((), FunnelActivation { time, by: by.into() });
    }
    Ok(())
}

fn join(txn: &mut Transaction, replica: ReplicaId, auth_id: &AuthId, seed: u64) -> Outcome {
    if !txn.is_funnel_enabled() {
        return Err(NodeConflict::FunnelDisabled.into());
    }
    txn.replica(replica).ok_or(Refused::ReplicaGone)?;
    let login = login::waiting(txn, auth_id)?;
    remove_node_of(txn, replica);
    register::check_node_key(txn, login.node_key, login.machine_key, None)?;
    // Naming the node after this host name avoids conflicts in the usual way.
    let hostinfo =
        quorumscale_tailcfg::Hostinfo { hostname: format!("funnel-ingress-{replica}"), ..login.hostinfo.clone() };
    let machine = JoiningMachine {
        node_key: login.node_key,
        hostinfo: &hostinfo,
        cap_ver: login.cap_ver,
        expiry: None,
        provider_expiry: None,
    };
    let owner = Owner::Tags([INGRESS_TAG.parse().expect("the tag should be valid")].into());
    let options = RegistrationOptions {
        owner,
        method: RegisterMethod::Cli,
        registrant: Registrant::Admin,
        auth_key: None,
        ephemeral: false,
    };
    let id = register::create(txn, login.machine_key, &machine, options, AddressSeed { seed, v4_pools: &[] })?;
    txn.edit_node(id, |node| (node.ingress, node.renamed) = (true, true))?;
    txn.put::<IngressNodes>(replica, id);
    lock_nodes::put_credentials(txn, id, &login.lock);
    let verdict = LoginDecision::Registered(id);
    txn.put::<Logins>(auth_id.clone(), PendingLogin { verdict, ..PendingLogin::clone(&login) });
    Ok(Done::Node(id))
}

fn remove_node_of(txn: &mut Transaction, replica: ReplicaId) {
    if let Some(id) = txn.ingress_node(replica).map(|node| node.id) {
        nodes::remove(txn, id);
    }
}

/// Unlinks a node that is being deleted from its replica, if it is an ingress.
pub(super) fn forget_node(txn: &mut Transaction, id: NodeId) {
    if let Some(replica) = txn.ingress_replica(id) {
        txn.delete::<IngressNodes>(&replica);
    }
}

/// Deletes the ingresses of replicas that were removed, or that were left behind by a restore or a recovery.
pub(super) fn remove_orphans(txn: &mut Transaction) {
    let replicas = txn.tables.ingress_nodes.keys().chain(txn.tables.ingress_reports.keys()).copied();
    let gone: Vec<ReplicaId> = replicas.filter(|id| txn.replica(*id).is_none()).collect();
    for replica in gone {
        remove_node_of(txn, replica);
        txn.delete::<IngressReports>(&replica);
    }
}

/// Rejects a command that changed a fixed property of an ingress node. Checking the result covers every command.
pub(super) fn protect_ingresses(txn: &Transaction) -> Result<(), Refused> {
    for (replica, id) in txn.tables.ingress_nodes.iter().map(|(replica, id)| (*replica, **id)) {
        if txn.touched().nodes.contains(&id)
            && let (Some(old), Some(new)) = (txn.record_before::<Nodes>(&id), txn.node(id))
            && let Some(property) = changed_property(&old, new)
        {
            return Err(NodeConflict::IngressIsManaged {
                node: old.given_name.to_string(),
                replica,
                property: property.into(),
            }
            .into());
        }
    }
    Ok(())
}

fn changed_property(old: &Node, new: &Node) -> Option<&'static str> {
    let properties = [
        ("owner and tags", old.owner != new.owner),
        ("login", (old.node_key, old.auth_key, old.ephemeral) != (new.node_key, new.auth_key, new.ephemeral)),
        ("key expiry", (old.expiry, old.expiry_switch) != (new.expiry, new.expiry_switch)),
        ("approval", old.awaits_approval != new.awaits_approval),
        ("routes", old.approved_routes != new.approved_routes),
    ];
    properties.into_iter().find_map(|(name, changed)| changed.then_some(name))
}

/// Describes an edit for the audit log, unless it changed nothing or is a report.
pub(super) fn describe(txn: &Transaction, edit: &FunnelEdit) -> Option<AuditEvent> {
    match edit {
        _ if !txn.touched().funnel => None,
        FunnelEdit::Enable { .. } => event("funnel.enable", "Funnel", ""),
        FunnelEdit::Disable => event("funnel.disable", "Funnel", ""),
        FunnelEdit::Join { replica, .. } => {
            let subject = node_name(txn, txn.ingress_node(*replica)?.id);
            event("funnel.join", subject, format!("as the ingress of replica {replica}"))
        }
        FunnelEdit::Report { .. } => None,
    }
}
