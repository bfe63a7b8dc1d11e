//! Renders each class's SSH rules in the clients' wire format (docs/contributing/protocol.md, "SSH policy").

use super::alias::Alias;
use super::classes::{ClassId, Classes, ClassifiedDevice};
use super::document_rules::SshUser;
use super::program::CompiledSshRule;
use super::recording::SessionRecording;
use super::ssh::{SshEntry, local_part};
use super::ssh_forwarding::Precautions;
use super::tailnet::Device;
use quorumscale_state::Owner;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Renders a node's `SSHPolicy`. It is the same for the whole class, unless a rule lists each node's own addresses.
pub(super) fn policy(classes: &Classes, classified: &ClassifiedDevice, precautions: Precautions) -> String {
    let mut entries = entries(classes, classified);
    precautions.mark(&mut entries);
    serde_json::json!({ "rules": entries.into_iter().flat_map(SshEntry::wire).collect::<Vec<_>>() }).to_string()
}

/// Returns whether a rule gives each tagged node in the class an entry for only its own addresses. With `localpart:`,
/// every source may also log in to itself.
pub(super) fn applies_to_itself(classes: &Classes, class: ClassId) -> bool {
    let mut rules = classes.program.enforced_ssh_rules(&classes.class(class).traits.bits);
    rules.any(|compiled| is_self_only(classes, class, compiled))
}

fn is_self_only(classes: &Classes, class: ClassId, compiled: &CompiledSshRule) -> bool {
    let traits = &classes.class(class).traits;
    let is_source = !compiled.domains.is_empty() && compiled.is_from(traits);
    is_source && traits.own.is_none() && !compiled.destinations.intersects(&traits.bits)
}

/// Returns a node's SSH entries in evaluation order.
pub(super) fn entries(classes: &Classes, classified: &ClassifiedDevice) -> Vec<SshEntry> {
    let mut entries = Vec::new();
    let rules = classes.program.enforced_ssh_rules(&classes.class(classified.class).traits.bits);
    rules.for_each(|compiled| add(classes, classified, compiled, &mut entries));
    entries.retain(|entry: &SshEntry| !entry.principals.is_empty());
    entries
}

fn add(classes: &Classes, classified: &ClassifiedDevice, compiled: &CompiledSshRule, entries: &mut Vec<SshEntry>) {
    let traits = &classes.class(classified.class).traits;
    let is_destination = compiled.destinations.intersects(&traits.bits);
    let own = traits.own.filter(|_| compiled.is_for_own(&traits.bits));
    let self_only = is_self_only(classes, classified.class, compiled);
    if !is_destination && own.is_none() && !self_only {
        return;
    }
    let mut common = BTreeMap::from([("root".to_owned(), String::new())]);
    for user in &compiled.rule.users {
        match user {
            SshUser::Literal(name) => drop(common.insert(name.clone(), name.clone())),
            SshUser::NonRoot => drop(common.insert("*".into(), "=".into())),
            SshUser::LocalPart(_) => {}
        }
    }
    let recording = SessionRecording::of(classes, compiled);
    let mut add = |principals: Vec<IpAddr>, users: BTreeMap<String, String>| {
        entries.push(SshEntry { recording: recording.clone(), ..SshEntry::new(&compiled.rule, principals, users) });
    };
    let ips = |device: &Device| device.ips.clone();
    if self_only {
        return add(ips(&classified.device), common);
    }
    let is_source = |device: &&Device| {
        let class = classes.classified(device.id).map(|classified| classes.class(classified.class));
        class.is_some_and(|class| compiled.is_from(&class.traits))
    };
    if compiled.domains.is_empty() {
        if let Some(user) = own.filter(|_| compiled.to_self) {
            add(classes.devices_of(user).filter(is_source).flat_map(ips).collect(), common.clone());
        }
        if is_destination && compiled.to_others {
            let cached = &classes.source(compiled.source).principals[usize::from(lists_each_tag(compiled))];
            add(cached.get_or_init(|| principals(classes, compiled, |_| true).into()).to_vec(), common);
        }
        return;
    }
    // With `localpart:`, each user has a different login name and may also log in to their own nodes.
    for policy_user in classes.users.iter().filter(|policy_user| is_destination || own == Some(policy_user.id)) {
        let from: Vec<IpAddr> = classes.devices_of(policy_user.id).filter(is_source).flat_map(ips).collect();
        let local = compiled.domains.iter().filter_map(|domain| local_part(policy_user, domain));
        let local: BTreeMap<String, String> = local.map(|name| (name.clone(), name)).collect();
        add(from.clone(), common.clone());
        if !local.is_empty() {
            add(from, local);
        }
    }
    if is_destination {
        add(principals(classes, compiled, |device| device.user().is_none()), common);
    }
}

/// With `autogroup:tagged`, a node is listed once per tag, to match Tailscale.
fn lists_each_tag(compiled: &CompiledSshRule) -> bool {
    compiled.rule.sources.contains(&Alias::Tagged)
}

/// Returns the source addresses.
fn principals(classes: &Classes, compiled: &CompiledSshRule, include: impl Fn(&Device) -> bool) -> Vec<IpAddr> {
    let by_tag = lists_each_tag(compiled);
    let times = |device: &Device| match &device.owner {
        Owner::Tags(tags) if by_tag => tags.len(),
        _ => 1,
    };
    let mut nodes: Vec<_> = classes.nodes_of(&classes.source(compiled.source).listed_classes).collect();
    nodes.sort_unstable();
    let classified = nodes.into_iter().filter_map(|node| classes.classified(node));
    classified
        .map(|classified| &classified.device)
        .filter(|device| include(device))
        .flat_map(|device| device.ips.repeat(times(device)))
        .collect()
}
