//! Keeps an admin's decisions about service hosts current while the service, the node or both are in the trash.
//!
//! A deleted service holds all of its decisions. A deleted node holds only those of existing services, so that a name
//! there never means a later service.

use super::{Deleted, TrashItem, items};
use crate::apply::Transaction;
use crate::table::{Nodes, TrashItems};
use crate::{HostApproval, NodeId, Refused, ServiceName, State, service};

/// Replaces the contents of the items for which `change` returns new ones.
pub(crate) fn rewrite(txn: &mut Transaction, change: &mut dyn FnMut(&Deleted) -> Option<Deleted>) {
    for (key, item) in &txn.tables.trash.clone() {
        if let Some(content) = change(&item.content) {
            txn.put::<TrashItems>(*key, TrashItem { content, ..TrashItem::clone(item) });
        }
    }
}

/// Returns the decisions about a service's deleted hosts.
pub(super) fn about_deleted_hosts(state: &State, service: &ServiceName) -> Vec<(NodeId, HostApproval)> {
    let decision = |(_, item): (_, &TrashItem)| match &item.content {
        Deleted::Node(it) => Some((it.node.id, it.approvals.iter().find(|(name, _)| name == service)?.1)),
        _ => None,
    };
    items(state).filter_map(decision).collect()
}

/// Follows a service's rename, or its deletion if there is no new name.
pub(crate) fn follow_service(txn: &mut Transaction, old: &ServiceName, new: Option<&ServiceName>) {
    rewrite(txn, &mut |content| {
        let Deleted::Node(deleted) = content else { return None };
        let position = deleted.approvals.iter().position(|(name, _)| name == old)?;
        let mut deleted = deleted.clone();
        let (_, approval) = deleted.approvals.remove(position);
        deleted.approvals.extend(new.map(|name| (name.clone(), approval)));
        Some(Deleted::Node(deleted))
    });
}

/// Revokes the approvals of a node that has another owner. Rejections are kept.
pub(crate) fn follow_owner(txn: &mut Transaction, node: NodeId) {
    if !txn.record_before::<Nodes>(&node).is_some_and(|node| node.can_host_services()) {
        return;
    }
    rewrite(txn, &mut |content| {
        let Deleted::Service(service, hosts) = content else { return None };
        hosts.iter().find(|(id, approval)| *id == node && approval.is_approved())?;
        Some(Deleted::Service(service.clone(), hosts.iter().copied().filter(|(id, _)| *id != node).collect()))
    });
}

pub(super) fn restore_all(
    txn: &mut Transaction,
    service: &ServiceName,
    hosts: &[(NodeId, HostApproval)],
) -> Result<(), Refused> {
    hosts.iter().try_for_each(|(node, approval)| restore(txn, service, *node, *approval))?;
    let hosts: service::Approvals = hosts.iter().copied().collect();
    rewrite(txn, &mut |content| {
        let Deleted::Node(deleted) = content else { return None };
        let (approval, mut deleted) = (*hosts.get(&deleted.node.id)?, deleted.clone());
        deleted.approvals.push((service.clone(), approval));
        Some(Deleted::Node(deleted))
    });
    Ok(())
}

/// Restores an admin's decision. The policy's approvals are evaluated again.
pub(super) fn restore(
    txn: &mut Transaction,
    name: &ServiceName,
    id: NodeId,
    approval: HostApproval,
) -> Result<(), Refused> {
    let Some(node) = txn.node(id).filter(|_| txn.service(name).is_some()) else { return Ok(()) };
    match approval {
        HostApproval::Rejected => {}
        HostApproval::Manual if node.can_host_services() => match service::approvals::make_room_for(txn, name, id) {
            Err(_) if !txn.has_current_rules() => return Ok(()),
            result => result?,
        },
        HostApproval::Manual | HostApproval::Auto => return Ok(()),
    }
    service::approvals::set_approval(txn, name, id, Some(approval));
    Ok(())
}
