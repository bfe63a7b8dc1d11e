//! SSH rules, evaluated for each node separately.

use crate::alias::{Alias, Names};
use crate::document_rules::{SshRule, SshUser};
use crate::ssh::{SshEntry, local_part};
use crate::tailnet::{Device, Tailnet};
use quorumscale_state::{Owner, UserId};
use serde_json::json;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// A rule with its source and destination nodes, indexed by their position in the tailnet.
#[derive(Debug)]
pub(super) struct Entry {
    pub rule: SshEntry,
    pub sources: Vec<bool>,
    pub destinations: Vec<bool>,
}

impl Entry {
    /// Returns whether the entry allows logging in as `user`.
    pub fn allows(&self, user: &str) -> bool {
        match self.rule.users.get(user).or_else(|| self.rule.users.get("*")) {
            Some(local) => !local.is_empty(),
            None => false,
        }
    }
}

/// Expands all rules into entries, with `check` rules first.
pub(super) fn entries(rules: &[SshRule], names: &Names, tailnet: &Tailnet) -> Vec<Entry> {
    let mut entries = Vec::new();
    for check in [true, false] {
        for rule in rules.iter().filter(|rule| rule.check.is_some() == check) {
            of_rule(rule, names, tailnet, &mut entries);
        }
    }
    entries.retain(|entry| !entry.rule.principals.is_empty());
    entries
}

/// Renders the `SSHPolicy` of the node at index `index`.
pub(super) fn policy(entries: &[Entry], index: usize) -> String {
    let matching = entries.iter().filter(|entry| entry.destinations.get(index).copied().unwrap_or(false));
    json!({ "rules": matching.map(|entry| entry.rule.single_rule()).collect::<Vec<_>>() }).to_string()
}

fn of_rule(rule: &SshRule, names: &Names, tailnet: &Tailnet, entries: &mut Vec<Entry>) {
    let mut sources = devices_of(&rule.sources, names, tailnet);
    for (device, is_source) in tailnet.devices.iter().zip(&mut sources) {
        *is_source &= rule.postures.is_empty() || device.has_posture(&rule.postures);
    }
    let others: Vec<Alias> = rule.destinations.iter().filter(|alias| **alias != Alias::SelfOwned).cloned().collect();
    let destinations = devices_of(&others, names, tailnet);
    let mut common = BTreeMap::from([("root".to_owned(), String::new())]);
    let mut domains = Vec::new();
    for user in &rule.users {
        match user {
            SshUser::Literal(name) => drop(common.insert(name.clone(), name.clone())),
            SshUser::NonRoot => drop(common.insert("*".into(), "=".into())),
            SshUser::LocalPart(domain) => domains.push(domain),
        }
    }
    let entry = |sources: Vec<bool>, destinations: Vec<bool>, users: BTreeMap<String, String>| Entry {
        rule: SshEntry::new(rule, principals(rule, tailnet, &sources), users),
        sources,
        destinations,
    };
    let to_self = rule.destinations.contains(&Alias::SelfOwned);
    if !domains.is_empty() {
        // With `localpart:`, each user has a different login name and may also log in to their own nodes.
        for policy_user in &tailnet.users {
            let own = owned_by(tailnet, policy_user.id);
            let from: Vec<bool> = own.iter().zip(&sources).map(|(own, source)| *own && *source).collect();
            let to: Vec<bool> = own.iter().zip(&destinations).map(|(own, selected)| *own || *selected).collect();
            entries.push(entry(from.clone(), to.clone(), common.clone()));
            let local: BTreeMap<String, String> = domains
                .iter()
                .filter_map(|domain| local_part(policy_user, domain))
                .map(|name| (name.clone(), name))
                .collect();
            if !local.is_empty() {
                entries.push(entry(from, to, local));
            }
        }
        let tagged = |device: &Device| device.user().is_none();
        let devices = tailnet.devices.iter().zip(&sources);
        let from: Vec<bool> = devices.map(|(device, source)| *source && tagged(device)).collect();
        for source_index in (0..from.len()).filter(|index| from[*index] && !destinations[*index]) {
            let itself: Vec<bool> = (0..from.len()).map(|index| index == source_index).collect();
            let mut entry = entry(itself.clone(), itself, common.clone());
            entry.rule.principals = tailnet.devices[source_index].ips.clone();
            entries.push(entry);
        }
        entries.push(entry(from, destinations, common));
        return;
    }
    if to_self {
        for policy_user in &tailnet.users {
            let own = owned_by(tailnet, policy_user.id);
            let from: Vec<bool> = own.iter().zip(&sources).map(|(own, source)| *own && *source).collect();
            entries.push(entry(from, own, common.clone()));
        }
    }
    if !others.is_empty() {
        entries.push(entry(sources, destinations, common));
    }
}

/// Returns the source addresses. With `autogroup:tagged`, a node is listed once per tag, to match Tailscale.
fn principals(rule: &SshRule, tailnet: &Tailnet, sources: &[bool]) -> Vec<IpAddr> {
    let by_tag = rule.sources.contains(&Alias::Tagged);
    let times = |device: &Device| match &device.owner {
        Owner::Tags(tags) if by_tag => tags.len(),
        _ => 1,
    };
    let selected = tailnet.devices.iter().zip(sources).filter(|(_, is_source)| **is_source);
    selected.flat_map(|(device, _)| device.ips.repeat(times(device))).collect()
}

fn owned_by(tailnet: &Tailnet, user: UserId) -> Vec<bool> {
    tailnet.devices.iter().map(|device| device.user() == Some(user)).collect()
}

fn devices_of(aliases: &[Alias], names: &Names, tailnet: &Tailnet) -> Vec<bool> {
    let users: Vec<_> = aliases.iter().map(|alias| alias.users(names, tailnet)).collect();
    let is_match =
        |device: &Device| aliases.iter().zip(&users).any(|(alias, users)| alias.owns(users.as_ref(), device));
    tailnet.devices.iter().map(is_match).collect()
}
