//! Stores advertisements and approvals, and keeps each service's routing in line with the health of its hosts.

use super::Approvals;
use crate::apply::Transaction;
use crate::table::{Advertisements, OnlineSince, ServiceApprovals, ServiceRoutings, Services};
use crate::{
    Advertisement, AutoApprovals, Change, HostApproval, HostDecision, MAX_SERVICE_HOSTS, NodeConflict, NodeId, Refused,
    ServiceChange, ServiceConflict, ServiceName, ServiceRouting, State,
};
use std::collections::{BTreeMap, BTreeSet};

/// Records an admin's decision about a host.
pub(crate) fn decide(
    txn: &mut Transaction,
    name: &ServiceName,
    node: NodeId,
    decision: HostDecision,
) -> Result<(), Refused> {
    if decision != HostDecision::Reset || txn.host_approval(name, node).is_none() {
        check_host(txn, node)?;
    }
    let approval = match decision {
        HostDecision::Approve => {
            make_room_for(txn, name, node)?;
            Some(HostApproval::Manual)
        }
        HostDecision::Reject => Some(HostApproval::Rejected),
        HostDecision::Reset => txn.host_approval(name, node).filter(|approval| *approval == HostApproval::Auto),
    };
    set_approval(txn, name, node, approval);
    Ok(())
}

/// Applies automatic approvals and revocations. An admin's decision is never overwritten.
pub(crate) fn auto_approve(txn: &mut Transaction, approvals: &AutoApprovals) -> Result<(), Refused> {
    let is_current = |(name, node): &(ServiceName, NodeId)| {
        txn.service(name).is_some_and(|service| approvals.service_versions.get(name) == Some(&service.version))
            && txn.node(*node).is_some_and(|record| approvals.owners.get(node) == Some(&record.owner))
    };
    if approvals.policy_version != txn.policy_version()
        || !approvals.approve.iter().chain(&approvals.revoke).all(is_current)
    {
        return Err(Refused::Stale);
    }
    for (name, node) in &approvals.revoke {
        revoke_automatic(txn, name, *node);
    }
    for (name, node) in &approvals.approve {
        let is_waiting = txn.host_approval(name, *node).is_none() && txn.advertised_service(*node, name).is_some();
        if is_waiting && has_room_for(txn, name, *node) {
            set_approval(txn, name, *node, Some(HostApproval::Auto));
        }
    }
    Ok(())
}

/// Replaces a node's advertisement, and revokes the automatic approvals for services that it no longer lists.
pub(crate) fn advertise(txn: &mut Transaction, node: NodeId, advertisement: &Advertisement) -> Result<(), Refused> {
    check_host(txn, node)?;
    if !advertisement.is_within_limits() {
        return Err(ServiceConflict::AdvertisementTooLarge(node).into());
    }
    if *advertisement == Advertisement::default() {
        txn.delete::<Advertisements>(&node);
    } else {
        txn.put::<Advertisements>(node, advertisement.clone());
    }
    let dropped = txn.services_deciding_on(node).filter(|name| !advertisement.services.contains_key(*name));
    for name in dropped.cloned().collect::<Vec<_>>() {
        revoke_automatic(txn, &name, node);
    }
    Ok(())
}

/// Revokes all of a node's approvals. Rejections are kept.
pub(crate) fn revoke_approvals(txn: &mut Transaction, node: NodeId) {
    let is_approved = |name: &&ServiceName| txn.host_approval(name, node).is_some_and(HostApproval::is_approved);
    for name in txn.services_deciding_on(node).filter(is_approved).cloned().collect::<Vec<_>>() {
        set_approval(txn, &name, node, None);
    }
}

fn check_host(state: &State, id: NodeId) -> Result<(), Refused> {
    match state.node(id).ok_or(Refused::NodeNotFound)? {
        node if node.can_host_services() => Ok(()),
        node if node.ingress => Err(NodeConflict::IngressAsHost(id).into()),
        node if node.wireguard.is_some() => Err(ServiceConflict::HostIsWireguardPeer(id).into()),
        _ => Err(ServiceConflict::HostNotTagged(id).into()),
    }
}

/// Makes room for a host that an admin approved. In a full service, the least available automatic host gives way.
pub(crate) fn make_room_for(txn: &mut Transaction, name: &ServiceName, node: NodeId) -> Result<(), ServiceConflict> {
    if has_room_for(txn, name, node) {
        return Ok(());
    }
    let service = txn.service(name).filter(|_| txn.has_current_rules());
    let replaced = service.and_then(|service| txn.automatic_hosts(service).first().copied());
    revoke_automatic(txn, name, replaced.ok_or_else(|| ServiceConflict::TooManyHosts(name.clone()))?);
    Ok(())
}

fn has_room_for(state: &State, name: &ServiceName, node: NodeId) -> bool {
    state.approved_hosts(name).filter(|other| *other != node).count() < MAX_SERVICE_HOSTS
}

fn revoke_automatic(txn: &mut Transaction, name: &ServiceName, node: NodeId) {
    if txn.host_approval(name, node) == Some(HostApproval::Auto) {
        set_approval(txn, name, node, None);
    }
}

pub(crate) fn set_approval(txn: &mut Transaction, name: &ServiceName, node: NodeId, approval: Option<HostApproval>) {
    let mut approvals = approvals_of(txn, name);
    match approval {
        Some(approval) => approvals.insert(node, approval),
        None => approvals.remove(&node),
    };
    store_approvals(txn, name, approvals);
}

pub(crate) fn approvals_of(state: &State, name: &ServiceName) -> Approvals {
    state.tables.service_approvals.get(name).map(|approvals| Approvals::clone(approvals)).unwrap_or_default()
}

pub(crate) fn store_approvals(txn: &mut Transaction, name: &ServiceName, approvals: Approvals) {
    if approvals.is_empty() {
        txn.delete::<ServiceApprovals>(name);
    } else {
        txn.put::<ServiceApprovals>(name.clone(), approvals);
    }
}

/// Updates the records that depend on the nodes and services that this command touched.
pub(crate) fn reconcile(txn: &mut Transaction) {
    let tables = &txn.tables;
    if tables.services.is_empty() && tables.advertisements.is_empty() && tables.online_since.is_empty() {
        return;
    }
    let mut names = BTreeSet::new();
    for node in txn.touched_nodes() {
        track_online_status(txn, node);
        names.extend(txn.services_deciding_on(node).cloned());
        if !txn.node(node).is_some_and(|node| node.can_host_services()) {
            remove_host(txn, node);
        }
    }
    let touched = txn.touched();
    names.extend(touched.services.iter().chain(&touched.service_approvals).cloned());
    names.extend(touched.advertisements.iter().flat_map(|node| txn.services_deciding_on(*node)).cloned());
    names.into_iter().for_each(|name| update_routing(txn, name));
}

/// Records when a node came online. Nothing is recorded while there are no services, which also keeps the table empty
/// until all replicas support it.
fn track_online_status(txn: &mut Transaction, node: NodeId) {
    if !txn.is_online(node) {
        txn.delete::<OnlineSince>(&node);
    } else if txn.has_services() && !txn.was_online(node) {
        txn.put::<OnlineSince>(node, txn.index());
    }
}

/// Deletes the records of a node that was deleted or is no longer tagged.
fn remove_host(txn: &mut Transaction, node: NodeId) {
    txn.delete::<Advertisements>(&node);
    // Otherwise, a rejected node could get the policy's approval by losing its tag for a moment.
    if txn.node(node).is_some() {
        return revoke_approvals(txn, node);
    }
    for name in txn.services_deciding_on(node).cloned().collect::<Vec<_>>() {
        set_approval(txn, &name, node, None);
    }
}

fn update_routing(txn: &mut Transaction, name: ServiceName) {
    let Some(service) = txn.service(&name) else { return };
    let empty = ServiceRouting::default();
    match txn.service_routing(&name).map_or(&empty, |routing| routing).updated(txn, service) {
        Some(routing) if routing == empty => txn.delete::<ServiceRoutings>(&name),
        Some(routing) => txn.put::<ServiceRoutings>(name, routing),
        None => {}
    }
}

/// Returns this command's changes to services, and the nodes whose advertisements must be requested again.
pub(crate) fn changes(txn: &Transaction) -> Vec<Change> {
    let touched = txn.touched();
    let mut services: BTreeMap<ServiceName, ServiceChange> = BTreeMap::new();
    for name in &touched.services {
        services.entry(name.clone()).or_default().record =
            txn.record_before::<Services>(name).as_ref() != txn.service(name);
    }
    for name in &touched.service_routings {
        let old = txn.record_before::<ServiceRoutings>(name).unwrap_or_default();
        let new = txn.service_routing(name).cloned().unwrap_or_default();
        let what = services.entry(name.clone()).or_default();
        (what.hosts, what.routing) = (!old.hosts().eq(new.hosts()), !old.routes_like(&new));
    }
    for name in &touched.service_approvals {
        services.entry(name.clone()).or_default().status = true;
    }
    for node in &touched.advertisements {
        let old = txn.record_before::<Advertisements>(node).unwrap_or_default();
        let new = txn.advertisement(*node).cloned().unwrap_or_default();
        let names = old.services.keys().chain(new.services.keys());
        for name in names.filter(|name| old.services.get(*name) != new.services.get(*name)) {
            services.entry(name.clone()).or_default().status = true;
        }
    }
    let changed = services.into_iter().filter(|(_, what)| *what != ServiceChange::default());
    let is_outdated = |id: &&NodeId| txn.node(**id).is_some_and(|node| txn.has_outdated_advertisement(node));
    let outdated = touched.nodes.union(&touched.advertisements).filter(is_outdated);
    let changed = changed.map(|(service, what)| Change::ServiceChanged { service, what });
    changed.chain(outdated.map(|node| Change::ServicesHashChanged(*node))).collect()
}
