//! Creates, changes and deletes services.

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, Subject};
use crate::node::{fixed_addresses, former_names, names};
use crate::table::{ServiceApprovals, ServiceRoutings, Services};
use crate::{
    AuditTarget, Done, HostApproval, HostDecision, MAX_SERVICES, Outcome, Refused, Service, ServiceConflict,
    ServiceEdit, ServiceName, ServicePrecondition, ServiceSpec, State, Tag, acme_challenge, dns, node, policy_names,
    service, trash,
};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

pub(crate) fn edit(txn: &mut Transaction, edit: &ServiceEdit) -> Outcome {
    match edit {
        ServiceEdit::Put { name, rename_to, addresses, spec, expect } => {
            check_precondition(txn, name, *expect)?;
            let service = put(txn, name, rename_to.as_ref().unwrap_or(name), addresses, spec)?;
            return Ok(Done::Service(Box::new(service)));
        }
        ServiceEdit::Delete { name, expect } => {
            check_precondition(txn, name, *expect)?;
            existing(txn, name)?;
            remove(txn, name);
        }
        ServiceEdit::DecideHost { name, node, decision } => {
            existing(txn, name)?;
            service::approvals::decide(txn, name, *node, *decision)?;
        }
        ServiceEdit::Rebalance { name } => {
            existing(txn, name)?;
            if let Some(routing) = txn.service_routing(name).map(|routing| routing.rebalanced(name)) {
                txn.put::<ServiceRoutings>(name.clone(), routing);
            }
        }
        ServiceEdit::Advertise { node, advertisement } => service::approvals::advertise(txn, *node, advertisement)?,
        ServiceEdit::AutoApprove(approvals) => service::approvals::auto_approve(txn, approvals)?,
        ServiceEdit::PutAcmeChallenge { name, node, digest, lifetime } => {
            let service = existing(txn, name)?;
            acme_challenge::put_for_service(txn, &service, *node, digest, *lifetime)?;
        }
    }
    Ok(Done::Nothing)
}

fn existing(state: &State, name: &ServiceName) -> Result<Arc<Service>, ServiceConflict> {
    state.service(name).cloned().ok_or_else(|| ServiceConflict::NotFound(name.clone()))
}

fn check_precondition(state: &State, name: &ServiceName, expect: ServicePrecondition) -> Result<(), Refused> {
    let current = state.service(name).map(|service| service.version);
    match expect {
        ServicePrecondition::Absent if current.is_some() => Err(ServiceConflict::Exists(name.clone()).into()),
        ServicePrecondition::Version(version) if version != current.unwrap_or(0) => Err(Refused::Stale),
        _ => Ok(()),
    }
}

fn put(
    txn: &mut Transaction,
    name: &ServiceName,
    new_name: &ServiceName,
    addresses: &[IpAddr],
    spec: &ServiceSpec,
) -> Result<Service, Refused> {
    spec.validate().map_err(ServiceConflict::from)?;
    let is_rename = new_name != name;
    let old = if is_rename { Some(existing(txn, name)?) } else { txn.service(name).cloned() };
    if old.is_none() && txn.service_count() >= MAX_SERVICES {
        return Err(ServiceConflict::TooMany.into());
    }
    if old.is_none() || is_rename {
        check_name(txn, new_name)?;
    }
    let (ipv4, ipv6) = choose_addresses(txn, old.as_deref(), addresses)?;
    let created = old.as_ref().map_or_else(|| policy_names::follow::creation_time(txn, name), |old| old.created);
    let service = Service { name: new_name.clone(), ipv4, ipv6, spec: spec.clone(), created, version: txn.serial() };
    // The Kubernetes operator repeats its requests, which must not wake any stream or fill the audit log.
    if let Some(old) = old.as_deref().filter(|old| Service { version: old.version, ..service.clone() } == **old) {
        return Ok(old.clone());
    }
    if let Some(old) = old.filter(|_| is_rename) {
        policy_names::follow::follow_service(txn, &old, &service);
        crate::apps::edit::follow_service(txn, &old, &service);
        let mut approvals = service::approvals::approvals_of(txn, name);
        approvals.retain(|_, approval| *approval != HostApproval::Auto);
        trash::decisions::follow_service(txn, name, Some(new_name));
        remove(txn, name);
        service::approvals::store_approvals(txn, new_name, approvals);
    }
    txn.put::<Services>(new_name.clone(), service.clone());
    Ok(service)
}

/// Deletes a service. Advertisements are kept, because they describe the nodes' own configuration.
fn remove(txn: &mut Transaction, name: &ServiceName) {
    if let Some(service) = txn.service(name).cloned() {
        former_names::remember_service(txn, &service);
    }
    txn.delete::<Services>(name);
    txn.delete::<ServiceApprovals>(name);
    txn.delete::<ServiceRoutings>(name);
    trash::decisions::follow_service(txn, name, None);
}

/// Checks that a name is available. Services share their DNS namespace with nodes and records.
pub(crate) fn check_name(state: &State, name: &ServiceName) -> Result<(), ServiceConflict> {
    let (label, name) = (name.label(), name.clone());
    if state.service(&name).is_some() {
        Err(ServiceConflict::Exists(name))
    } else if names::validate(label, state.base_domain()).is_err() {
        Err(ServiceConflict::NameTooLong(name))
    } else if names::is_reserved(label) {
        Err(ServiceConflict::NameReserved(name))
    } else if let Some(node) = state.node_by_name(label) {
        Err(ServiceConflict::NameOfNode { name, node: node.id })
    } else if let Some((_, record)) = dns::apply::claim_on_label(state, label) {
        Err(ServiceConflict::NameOfRecord { name, record: record.into() })
    } else {
        Ok(())
    }
}

/// Returns the requested address of each family, or else the current one, or else a newly allocated one.
fn choose_addresses(
    txn: &mut Transaction,
    old: Option<&Service>,
    requested: &[IpAddr],
) -> Result<(Option<Ipv4Addr>, Option<Ipv6Addr>), Refused> {
    let (mut ipv4, mut ipv6) = old.map_or((None, None), |old| (old.ipv4, old.ipv6));
    for (position, &address) in requested.iter().enumerate() {
        if let Some(other) = requested[..position].iter().find(|other| other.is_ipv4() == address.is_ipv4()) {
            return Err(ServiceConflict::SameFamily(*other, address).into());
        }
        if !old.into_iter().flat_map(Service::addresses).any(|own| own == address) {
            fixed_addresses::check_available(txn, address, None)?;
        }
        match address {
            IpAddr::V4(address) => ipv4 = Some(address),
            IpAddr::V6(address) => ipv6 = Some(address),
        }
    }
    let seed = txn.index() ^ txn.now().0.unsigned_abs();
    if ipv4.is_none() {
        ipv4 = node::apply::allocate_v4(txn, seed, &[])?;
    }
    if ipv6.is_none() {
        ipv6 = node::apply::allocate_v6(txn, seed)?;
    }
    Ok((ipv4, ipv6))
}

/// Describes an applied edit for the audit log, unless it changed nothing or was not made by an admin.
pub(crate) fn describe(txn: &Transaction, edit: &ServiceEdit) -> Option<AuditEvent> {
    let event = |action: &str, name: &ServiceName, detail: &str| {
        let target = AuditTarget::Service(name.clone());
        AuditEvent::new(action, Subject::new(format!("service {name}"), target, Some(&name.to_string())), detail)
    };
    Some(match edit {
        ServiceEdit::Put { name, rename_to, .. } => {
            let (old, new) = (txn.record_before::<Services>(name), txn.service(rename_to.as_ref().unwrap_or(name))?);
            let action = match &old {
                None => "service.create",
                Some(old) if old == new => return None,
                Some(old) if old.name != new.name => "service.rename",
                Some(_) => "service.update",
            };
            event(action, name, &describe_differences(old.as_deref(), new))
                .with("name", rename_to.as_ref().map(ToString::to_string))
        }
        ServiceEdit::Delete { name, .. } => event("service.delete", name, ""),
        ServiceEdit::DecideHost { name, node, decision } => {
            let before = txn.record_before::<ServiceApprovals>(name).unwrap_or_default();
            if before.get(node).copied() == txn.host_approval(name, *node) {
                return None;
            }
            let action = match decision {
                HostDecision::Approve => "service.approve",
                HostDecision::Reject => "service.reject",
                HostDecision::Reset => "service.reset",
            };
            let host = Subject::node(txn, txn.node(*node)?.id);
            match before.keys().find(|id| *id != node && txn.host_approval(name, **id).is_none()) {
                Some(replaced) => {
                    let replaced = Subject::node(txn, *replaced);
                    let detail = format!("{}, instead of {}", host.text, replaced.text);
                    event(action, name, &detail).with("node", host).with("replaced", replaced)
                }
                None => event(action, name, &host.text).with("node", host),
            }
        }
        ServiceEdit::Rebalance { name } => {
            txn.service_routing(name).filter(|now| txn.record_before::<ServiceRoutings>(name).as_ref() != Some(now))?;
            event("service.rebalance", name, "")
        }
        ServiceEdit::Advertise { .. } | ServiceEdit::AutoApprove(_) | ServiceEdit::PutAcmeChallenge { .. } => {
            return None;
        }
    })
}

/// Lists the fields that differ from `old`, with the new values of those that affect access.
fn describe_differences(old: Option<&Service>, new: &Service) -> String {
    let list = |items: Vec<String>| if items.is_empty() { "none".into() } else { items.join(", ") };
    let empty = ServiceSpec::default();
    let (before, after) = (old.map_or(&empty, |old| &old.spec), &new.spec);
    let parts = [
        old.is_some_and(|old| old.name != new.name).then(|| format!("now {}", new.name)),
        old.is_none_or(|old| !old.addresses().eq(new.addresses()))
            .then(|| format!("addresses {}", list(new.addresses().map(|address| address.to_string()).collect()))),
        (before.ports != after.ports).then(|| format!("ports {}", list(after.ports.to_strings()))),
        (before.tags != after.tags).then(|| format!("tags {}", list(after.tags.iter().map(Tag::to_string).collect()))),
        (before.display_name != after.display_name).then(|| "display name".into()),
        (before.comment != after.comment).then(|| "comment".into()),
        (before.annotations != after.annotations).then(|| "annotations".into()),
    ];
    parts.into_iter().flatten().collect::<Vec<String>>().join("; ")
}
