//! Renders each class's SSH rules in the clients' wire format (docs/contributing/protocol.md, "SSH policy").

use super::alias::Alias;
use super::classes::{ClassId, Classes, ClassifiedDevice};
use super::document_rules::SshUser;
use super::program::CompiledSshRule;
use super::ssh::{SshEntry, local_part};
use super::tailnet::Device;
use quorumscale_state::Owner;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Renders a node's `SSHPolicy`. It is the same for the whole class, unless a rule lists each node's own addresses.
pub(super) fn policy(classes: &Classes, placed: &ClassifiedDevice) -> String {
    let entries = entries(classes, placed);
    serde_json::json!({ "rules": entries.iter().map(SshEntry::wire).collect::<Vec<_>>() }).to_string()
}

/// Returns whether a rule gives each tagged node in the class an entry for only its own addresses. With `localpart:`,
/// every source may also log in to itself.
pub(super) fn applies_to_itself(classes: &Classes, class: ClassId) -> bool {
    classes.program.ssh.iter().any(|line| is_alone(classes, class, line))
}

fn is_alone(classes: &Classes, class: ClassId, line: &CompiledSshRule) -> bool {
    let shape = &classes.class(class).shape;
    let is_source = !line.domains.is_empty() && line.is_for_own(&classes.program, &shape.bits);
    is_source && shape.own.is_none() && !line.destinations.meets(&shape.bits)
}

/// Returns a node's SSH entries in evaluation order.
pub(super) fn entries(classes: &Classes, placed: &ClassifiedDevice) -> Vec<SshEntry> {
    let mut entries = Vec::new();
    classes.program.ssh.iter().for_each(|line| add(classes, placed, line, &mut entries));
    entries.retain(|entry: &SshEntry| !entry.principals.is_empty());
    entries
}

fn add(classes: &Classes, placed: &ClassifiedDevice, line: &CompiledSshRule, entries: &mut Vec<SshEntry>) {
    let shape = &classes.class(placed.class).shape;
    let here = line.destinations.meets(&shape.bits);
    let own = shape.own.filter(|_| line.is_for_own(&classes.program, &shape.bits));
    let alone = is_alone(classes, placed.class, line);
    if !here && own.is_none() && !alone {
        return;
    }
    let mut common = BTreeMap::from([("root".to_owned(), String::new())]);
    for user in &line.rule.users {
        match user {
            SshUser::Literal(name) => drop(common.insert(name.clone(), name.clone())),
            SshUser::NonRoot => drop(common.insert("*".into(), "=".into())),
            SshUser::LocalPart(_) => {}
        }
    }
    let mut add = |principals: Vec<IpAddr>, users: BTreeMap<String, String>| {
        entries.push(SshEntry::new(&line.rule, principals, users));
    };
    let ips = |device: &Device| device.ips.clone();
    if alone {
        return add(ips(&placed.device), common);
    }
    if line.domains.is_empty() {
        if let Some(user) = own.filter(|_| line.to_self) {
            add(classes.devices_of(user).flat_map(ips).collect(), common.clone());
        }
        if here && line.to_others {
            add(principals(classes, line, |_| true), common);
        }
        return;
    }
    // With `localpart:`, each user has a different login name and may also log in to their own nodes.
    let owners = &classes.program.sources[line.source].owners;
    for person in classes.people.iter().filter(|person| here || own == Some(person.id)) {
        let is_source = |device: &&Device| {
            let placed = classes.placed(device.id);
            placed.is_some_and(|placed| owners.meets(&classes.class(placed.class).shape.bits))
        };
        let from: Vec<IpAddr> = classes.devices_of(person.id).filter(is_source).flat_map(ips).collect();
        let local = line.domains.iter().filter_map(|domain| local_part(person, domain));
        let local: BTreeMap<String, String> = local.map(|name| (name.clone(), name)).collect();
        add(from.clone(), common.clone());
        if !local.is_empty() {
            add(from, local);
        }
    }
    if here {
        add(principals(classes, line, |device| device.user().is_none()), common);
    }
}

/// Returns the source addresses. With `autogroup:tagged`, a node is listed once per tag, to match Tailscale's service.
fn principals(classes: &Classes, line: &CompiledSshRule, which: impl Fn(&Device) -> bool) -> Vec<IpAddr> {
    let by_tag = line.rule.sources.contains(&Alias::Tagged);
    let times = |device: &Device| match &device.owner {
        Owner::Tags(tags) if by_tag => tags.len(),
        _ => 1,
    };
    let mut nodes: Vec<_> = classes.nodes_of(&classes.source(line.source).fed_by).collect();
    nodes.sort_unstable();
    let placed = nodes.into_iter().filter_map(|node| classes.placed(node));
    placed
        .map(|placed| &placed.device)
        .filter(|device| which(device))
        .flat_map(|device| device.ips.repeat(times(device)))
        .collect()
}
