//! Applies changes to DNS records, name servers and the base domain.

use super::ClaimKind;
use crate::apply::{Rank, Transaction};
use crate::audit::event::{AuditEvent, event};
use crate::node::names;
use crate::setting_rules::MAX_NAMESERVERS;
use crate::table::{ConfiguredDnsNames, DnsRecords, DnsTable, SettingsTable};
use crate::{
    Change, DnsEdit, DnsName, DnsRecord, DnsValueError, Done, ManagedDns, Missing, Nameserver, Node, NodeConflict,
    NodeId, Outcome, RecordData, Refused, ReplicaId, ServiceName, Settings, State,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum number of records. Every full map includes all of them.
const MAX_RECORDS: usize = 2000;
/// The maximum number of records per name. This many maximum-size TXT records still fit in one DNS message.
const MAX_RECORDS_OF_NAME: usize = 30;

/// A conflict between an edit and the nodes, the other records or a limit.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, thiserror::Error)]
pub enum DnsConflict {
    #[error("{name} is outside of the zone {zone:?}, so it cannot be public: choose a name in the zone")]
    PublicOutsideZone { name: DnsName, zone: String },
    #[error("{0} is the zone itself: use A or AAAA instead of CNAME")]
    CnameAtApex(DnsName),
    #[error("{name} would hide the name of node {node} ({given_name}): choose another name, or rename the node")]
    HidesNode { name: DnsName, node: NodeId, given_name: String },
    #[error("{name} would hide the name of the service {service}: choose another name, or rename the service")]
    HidesService { name: DnsName, service: ServiceName },
    #[error(
        "{name} has the record {} {other}, and a CNAME has to be the only record of a name: remove it first",
        other.kind()
    )]
    CnameWithOtherRecord { name: DnsName, other: RecordData },
    #[error(
        "{0} has a record in dns.extra_records, and a CNAME has to be the only record of a name: remove it from each \
         replica's configuration first"
    )]
    CnameWithConfiguredRecord(DnsName),
    #[error(
        "{0} would lead to a loop, or to more than {max} CNAME records: point it to the final name",
        max = ManagedDns::MAX_CHAIN
    )]
    CnameChain(DnsName),
    #[error("there can be {MAX_RECORDS} records, and {MAX_RECORDS_OF_NAME} of one name: remove some first")]
    TooManyRecords,
    #[error("{0} is in the tailnet's domain, which clients answer by themselves: add records instead")]
    NameserverInZone(DnsName),
    #[error("there can be {MAX_NAMESERVERS} name servers: remove some first")]
    TooManyNameservers,
    #[error(
        "node {node} would be named {name}, but {}: rename the node, or remove the record",
        describe_claim(*kind, claimed)
    )]
    NodeNameClaimed { node: NodeId, name: String, kind: ClaimKind, claimed: String },
    #[error(
        "the service {service} would be named {name}, but {}: rename the service, or remove the record",
        describe_claim(*kind, claimed)
    )]
    ServiceNameClaimed { service: ServiceName, name: String, kind: ClaimKind, claimed: String },
    /// The name of a node or service is invalid in the new domain.
    #[error(transparent)]
    NodeName(#[from] names::NameError),
    /// A record's name or target is invalid in the new domain.
    #[error(transparent)]
    RecordName(#[from] DnsValueError),
    #[error("{}", Refused::NotBootstrapped)]
    NotBootstrapped,
}

pub(crate) fn edit(txn: &mut Transaction, edit: &DnsEdit) -> Outcome {
    let mut dns = ManagedDns::clone(txn.dns());
    match edit {
        DnsEdit::AddRecord(record) => {
            add_record(txn, &mut dns, record)?;
            if record.data.target().is_some() {
                // The new record also extends any chain that ended at its name. Chains that are already too long, which
                // older releases allowed, must not block unrelated records.
                let was_valid = |alias: &&DnsRecord| txn.dns().canonical(&alias.name).is_some();
                dns.aliases().filter(was_valid).try_for_each(|alias| check_chain(&dns, &alias.name))?;
            }
        }
        DnsEdit::RemoveRecords { name, kind, value } => {
            let has_value = |data: &RecordData, value: &str| {
                RecordData::parse(data.kind(), value).and_then(|data| data.qualified(txn.base_domain())).as_ref()
                    == Ok(data)
            };
            dns.records.retain(|record| {
                record.name != *name
                    || kind.as_ref().is_some_and(|kind| !kind.eq_ignore_ascii_case(record.data.kind()))
                    || value.as_ref().is_some_and(|value| !has_value(&record.data, value))
            });
            if dns == **txn.dns() {
                return Err(missing(&format!("such record of {name}"), "records"));
            }
        }
        DnsEdit::AddNameserver(server) => add_nameserver(txn, &mut dns, server)?,
        DnsEdit::RemoveNameservers { domain, address } => {
            dns.nameservers.retain(|existing| {
                existing.domain != *domain || address.as_ref().is_some_and(|a| *a != existing.address)
            });
            if dns == **txn.dns() {
                let address = address.as_ref().map(|address| format!(" {address:?}")).unwrap_or_default();
                let domain = domain.as_ref().map_or("all domains", DnsName::as_str);
                return Err(missing(&format!("name server{address} for {domain}"), "nameservers"));
            }
        }
        DnsEdit::SetDomain(domain) => dns = set_domain(txn, domain)?,
        DnsEdit::UpdateConfiguredNames { replica, added, removed } => {
            return update_configured_names(txn, *replica, added, removed);
        }
    }
    store(txn, dns);
    Ok(Done::Nothing)
}

/// Removes name servers, and skips those that were already removed.
pub(crate) fn remove_nameservers(txn: &mut Transaction, removed: &[Nameserver]) {
    let mut dns = ManagedDns::clone(txn.dns());
    dns.nameservers.retain(|server| !removed.contains(server));
    store(txn, dns);
}

/// Writes the rows that differ.
fn store(txn: &mut Transaction, mut dns: ManagedDns) {
    let records = std::mem::take(&mut dns.records);
    txn.put::<DnsTable>((), dns);
    let stored = txn.dns().clone();
    for record in stored.records.difference(&records) {
        txn.delete::<DnsRecords>(&record.row_key());
    }
    for record in records.difference(&stored.records) {
        txn.put::<DnsRecords>(record.row_key(), record.clone());
    }
}

fn update_configured_names(
    txn: &mut Transaction,
    replica: ReplicaId,
    added: &BTreeSet<DnsName>,
    removed: &BTreeSet<DnsName>,
) -> Outcome {
    if !added.is_empty() && txn.replica(replica).is_none() {
        return Err(Refused::ReplicaGone);
    }
    removed.iter().for_each(|name| txn.delete::<ConfiguredDnsNames>(&(replica, name.to_string())));
    added.iter().for_each(|name| txn.put::<ConfiguredDnsNames>((replica, name.to_string()), ()));
    // A node whose name has a record cannot use Funnel.
    txn.touch_funnel();
    Ok(Done::Nothing)
}

fn missing(item: &str, group: &str) -> Refused {
    Missing::Dns { item: item.into(), group: group.into() }.into()
}

fn add_record(state: &State, dns: &mut ManagedDns, record: &DnsRecord) -> Result<(), DnsConflict> {
    let (name, zone) = (&record.name, state.base_domain());
    let is_alias = |record: &DnsRecord| record.data.target().is_some();
    match name.within(zone) {
        None if record.public => {
            return Err(DnsConflict::PublicOutsideZone { name: name.clone(), zone: zone.into() });
        }
        Some("") if is_alias(record) => {
            return Err(DnsConflict::CnameAtApex(name.clone()));
        }
        Some(labels) => {
            let label = labels.strip_prefix("_acme-challenge.").unwrap_or(labels);
            if let Some(service) = state.service_by_label(label) {
                return Err(DnsConflict::HidesService { name: name.clone(), service: service.name.clone() });
            }
            if let Some(node) = state.node_by_name(label) {
                return Err(DnsConflict::HidesNode {
                    name: name.clone(),
                    node: node.id,
                    given_name: node.given_name.to_string(),
                });
            }
        }
        None => {}
    }
    dns.records.remove(&DnsRecord { public: !record.public, ..record.clone() });
    if let Some(other) = dns.records_of(name).find(|other| *other != record && (is_alias(other) || is_alias(record))) {
        return Err(DnsConflict::CnameWithOtherRecord { name: name.clone(), other: other.data.clone() });
    }
    if is_alias(record) && state.is_configured_dns_name(name) {
        return Err(DnsConflict::CnameWithConfiguredRecord(name.clone()));
    }
    dns.records.insert(record.clone());
    check_chain(dns, name)?;
    if dns.records.len() > MAX_RECORDS || dns.records_of(name).count() > MAX_RECORDS_OF_NAME {
        return Err(DnsConflict::TooManyRecords);
    }
    Ok(())
}

fn check_chain(dns: &ManagedDns, name: &DnsName) -> Result<(), DnsConflict> {
    match dns.canonical(name) {
        Some(_) => Ok(()),
        None => Err(DnsConflict::CnameChain(name.clone())),
    }
}

fn add_nameserver(state: &State, dns: &mut ManagedDns, server: &Nameserver) -> Result<(), DnsConflict> {
    if let Some(domain) = server.domain.as_ref().filter(|domain| domain.within(state.base_domain()).is_some()) {
        return Err(DnsConflict::NameserverInZone(domain.clone()));
    }
    match dns
        .nameservers
        .iter_mut()
        .find(|existing| existing.domain == server.domain && existing.address == server.address)
    {
        Some(existing) => existing.clone_from(server),
        None => dns.nameservers.push(server.clone()),
    }
    if dns.nameservers.len() > MAX_NAMESERVERS {
        return Err(DnsConflict::TooManyNameservers);
    }
    Ok(())
}

/// Returns the DNS settings after moving them to the new domain, and validates them as if they were newly added.
fn set_domain(txn: &mut Transaction, domain: &DnsName) -> Result<ManagedDns, DnsConflict> {
    txn.nodes().try_for_each(|node| names::validate(&node.given_name, domain.as_str()))?;
    let old = txn.settings().cloned().ok_or(DnsConflict::NotBootstrapped)?;
    txn.nodes().try_for_each(|node| check_moved_node(txn, node, domain))?;
    txn.services().try_for_each(|service| check_moved_service(txn, &service.name, domain))?;
    txn.put::<SettingsTable>((), Settings { base_domain: domain.to_string(), ..Settings::clone(&old) });
    let parse = if txn.has_current_rules() { DnsName::of_record } else { DnsName::new };
    let moved = |name: &DnsName| match name.within(&old.base_domain) {
        None => Ok(name.clone()),
        Some("") => Ok(domain.clone()),
        Some(labels) => parse(&format!("{labels}.{domain}")),
    };
    let mut dns = ManagedDns::default();
    for record in &txn.dns().records {
        let data =
            record.data.target().map_or(Ok(record.data.clone()), |target| moved(target).map(RecordData::Cname))?;
        add_record(txn, &mut dns, &DnsRecord { name: moved(&record.name)?, data, public: record.public })?;
    }
    // The move can join a chain in the old domain to one in the new domain.
    dns.aliases().try_for_each(|alias| check_chain(&dns, &alias.name))?;
    txn.dns().nameservers.iter().try_for_each(|server| add_nameserver(txn, &mut dns, server))?;
    Ok(dns)
}

/// Checks that a node does not take over a name that is already in use in the new domain.
fn check_moved_node(state: &State, node: &Node, domain: &DnsName) -> Result<(), DnsConflict> {
    let name = format!("{}.{domain}", node.given_name);
    match claim_after_move(state, &name, domain) {
        Some((kind, used)) => Err(DnsConflict::NodeNameClaimed { node: node.id, name, kind, claimed: used.into() }),
        None => Ok(()),
    }
}

/// Checks that a service's name is valid and not already in use in the new domain.
fn check_moved_service(state: &State, service: &ServiceName, domain: &DnsName) -> Result<(), DnsConflict> {
    names::validate(service.label(), domain.as_str())?;
    let name = format!("{}.{domain}", service.label());
    match claim_after_move(state, &name, domain) {
        Some((kind, used)) => {
            Err(DnsConflict::ServiceNameClaimed { service: service.clone(), name, kind, claimed: used.into() })
        }
        None => Ok(()),
    }
}

/// Returns a claim that a name would conflict with after the tailnet moves to a new domain.
fn claim_after_move<'a>(state: &'a State, name: &str, domain: &DnsName) -> Option<(ClaimKind, &'a str)> {
    if domain.as_str() == state.base_domain() {
        return None;
    }
    // Stored records and their targets move with the domain. Records from the configuration file never move.
    let stays = |(kind, used): &(ClaimKind, &str)| {
        *kind == ClaimKind::Configured || !used.ends_with(&format!(".{}", state.base_domain()))
    };
    state.indexes.dns.claims_on(name).find(stays)
}

/// Checks that a name is valid and available to `owner` (or to a new node). A node can always keep its current name.
pub(crate) fn check_name(txn: &Transaction, name: &str, owner: Option<NodeId>) -> Result<(), Refused> {
    let state: &State = txn;
    names::validate(name, state.base_domain()).map_err(|error| Refused::InvalidName(error.to_string()))?;
    let holder = state.node_by_name(name).map(|node| node.id);
    if holder.is_some() && holder != owner {
        return Err(Refused::NameTaken(name.into()));
    }
    if let Some(service) = state.service_by_label(name) {
        return Err(NodeConflict::ServiceHasName { service: service.name.clone(), name: name.into() }.into());
    }
    if is_record_name(state, name) {
        return Err(NodeConflict::RecordHasName(name.into()).into());
    }
    if holder.is_some() {
        return Ok(());
    }
    if names::is_reserved(name) {
        return Err(NodeConflict::ReservedName(name.into()).into());
    }
    let owner = owner.and_then(|id| state.node(id)).map(|node| &node.owner);
    let is_entitled = txn.rank == Rank::Admin || owner.is_some_and(|owner| state.is_former_holder(name, owner));
    if !is_entitled && owner.is_some_and(|owner| state.is_name_withheld(name, owner)) {
        return Err(state.withheld_name(name).into());
    }
    match claim_on_label(state, name) {
        Some(_) if is_entitled && is_only_target(state, name) => Ok(()),
        Some((kind, used)) => {
            Err(NodeConflict::ClaimedName { name: name.into(), claim: describe_claim(kind, used) }.into())
        }
        None => Ok(()),
    }
}

/// Returns true if this label is unavailable for a reason other than another node using it.
pub(crate) fn is_unavailable(state: &State, label: &str) -> bool {
    is_record_name(state, label)
        || state.service_by_label(label).is_some()
        || names::is_reserved(label)
        || claim_on_label(state, label).is_some()
}

/// Returns true if CNAME records point to this label, and nothing else makes it [unavailable](is_unavailable).
pub(crate) fn is_only_target(state: &State, label: &str) -> bool {
    let claims = || state.indexes.dns.claims_on(&format!("{label}.{}", state.base_domain()));
    claim_on_label(state, label).is_some()
        && claims().all(|(kind, _)| kind == ClaimKind::Target)
        && state.service_by_label(label).is_none()
        && !names::is_reserved(label)
}

/// Reserves the names in a new value of `dns.extra_records`, without waiting for the replicas to report them.
pub(crate) fn reserve_names(txn: &mut Transaction, json: &str) {
    let records: Vec<serde_json::Map<_, _>> = serde_json::from_str(json).unwrap_or_default();
    let names = records.iter().flatten().filter(|(field, _)| field.eq_ignore_ascii_case("name"));
    let replicas: Vec<_> = txn.replicas().map(|replica| replica.id).collect();
    for name in names.filter_map(|(_, name)| name.as_str()?.parse::<DnsName>().ok()) {
        replicas.iter().for_each(|replica| txn.put::<ConfiguredDnsNames>((*replica, name.to_string()), ()));
    }
    txn.touch_funnel();
}

/// Returns a record that uses or points to a name in the tailnet's domain.
pub(crate) fn claim_on_label<'a>(state: &'a State, label: &str) -> Option<(ClaimKind, &'a str)> {
    let index = &state.indexes.dns;
    if index.is_empty() { None } else { index.claims_on(&format!("{label}.{}", state.base_domain())).next() }
}

fn describe_claim(kind: ClaimKind, name: &str) -> String {
    match kind {
        ClaimKind::Record => format!("a DNS record has the name {name}"),
        ClaimKind::Configured => format!("a record in dns.extra_records has the name {name}"),
        ClaimKind::Target => format!("a CNAME record points to {name}"),
    }
}

/// Returns true if a DNS record already uses the full name for this node label.
fn is_record_name(state: &State, label: &str) -> bool {
    let dns = state.dns();
    let has_records = |name: DnsName| dns.records_of(&name).next().is_some();
    !dns.records.is_empty() && format!("{label}.{}", state.base_domain()).parse().is_ok_and(has_records)
}

/// Returns true if a change to a node or service can affect the DNS records of all nodes. `record` looks up the node.
pub(crate) fn depends_on(state: &State, change: &Change, record: impl Fn(NodeId) -> Option<Arc<Node>>) -> bool {
    let (id, affects_aliases) = match change {
        Change::NodeAdded(id) | Change::NodeRemoved(id) => (id, true),
        Change::NodeChanged { node, what } if what.record || what.online || what.key => (node, what.record || what.key),
        Change::ServiceChanged { service, what } if what.record => {
            let name = state.service_domain_name(service);
            return name.is_some_and(|name| state.indexes.dns.has(ClaimKind::Target, &name));
        }
        Change::LockChanged => return state.dns().aliases().next().is_some(),
        _ => return false,
    };
    let index = &state.indexes.dns;
    let Some(node) = record(*id) else { return false };
    let is_target = || state.domain_name(&node).is_some_and(|name| index.has(ClaimKind::Target, &name));
    node.offers_app_connector() || affects_aliases && !index.is_empty() && is_target()
}

/// Describes an edit for the audit log.
pub(crate) fn describe(before: &State, edit: &DnsEdit) -> Option<AuditEvent> {
    let scope = |domain: &Option<DnsName>| format!("for {}", domain.as_ref().map_or("all domains", DnsName::as_str));
    match edit {
        DnsEdit::AddRecord(DnsRecord { name, data, public }) => {
            let detail = format!("{}{} {data}", if *public { "public " } else { "" }, data.kind());
            let event = AuditEvent::new("dns.record.add", name.as_str(), detail)
                .with("type", data.kind().to_string())
                .with("value", data.to_string())
                .with("note", public.then_some("public"));
            Some(event)
        }
        DnsEdit::RemoveRecords { name, kind, value } => {
            let detail = kind.iter().chain(value).cloned().collect::<Vec<_>>().join(" ");
            let event = AuditEvent::new("dns.record.remove", name.as_str(), detail);
            Some(event.with("type", kind.clone()).with("value", value.clone()))
        }
        DnsEdit::AddNameserver(server) => event("dns.nameserver.add", &server.address, scope(&server.domain)),
        DnsEdit::RemoveNameservers { domain, address } => {
            event("dns.nameserver.remove", address.as_deref().unwrap_or("all name servers"), scope(domain))
        }
        DnsEdit::SetDomain(domain) => event("dns.domain", before.base_domain(), format!("now {domain}")),
        DnsEdit::UpdateConfiguredNames { .. } => None,
    }
}
