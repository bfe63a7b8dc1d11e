//! Decides what an SSH session may forward.
//!
//! On some clients, port forwarding lets any login act as root. Rules allow it there only if they grant root anyway.

use super::PolicyView;
use super::hujson::{Document, Reference};
use super::recording::SessionRecording;
use super::ssh::{self, SshEntry};
use super::wire_ssh;
use quorumscale_state::{Node, NodeId, SshForwarding, State, Time};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// What a session may forward.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Forwarding {
    pub agent: bool,
    /// Ports and Unix sockets, in both directions. Clients have no separate flag for sockets.
    pub ports: bool,
}

impl SshEntry {
    pub(super) fn allowed_forwarding(&self) -> Forwarding {
        Forwarding { agent: self.forwarding != Some(false), ports: self.forwarding.unwrap_or(!self.is_withheld) }
    }
}

/// Marks the entries whose sources would gain something from acting as root.
pub(super) fn withhold(entries: &mut [SshEntry]) {
    // The first match wins, so these sources get root only after a check or with a recording.
    let mut restricted = BTreeSet::<IpAddr>::new();
    for entry in entries {
        let allows_root = entry.allows_local_user("root");
        entry.is_withheld = !allows_root || entry.principals.iter().any(|ip| restricted.contains(ip));
        if allows_root && (entry.check.is_some() || entry.recording != SessionRecording::Off) {
            restricted.extend(&entry.principals);
        }
    }
}

impl PolicyView {
    /// Returns the node's `SSHPolicy` as JSON (docs/contributing/protocol.md, "SSH policy").
    pub fn ssh_policy(&self, state: &State, node: &Node, now: Time) -> std::sync::Arc<str> {
        self.ssh_of(node.id, !self.policy.ssh.is_empty() && is_withheld(state, node, now))
    }

    /// Returns what a session may forward, according to the rule that decides [`Self::ssh_answer`].
    pub fn ssh_forwarding(&self, state: &State, source: NodeId, to: &Node, local_user: &str, now: Time) -> Forwarding {
        let ends = self.classes.classified(source).zip(self.classes.classified(to.id));
        let allowed = ends.and_then(|(from, classified)| {
            let mut entries = wire_ssh::entries(&self.classes, classified);
            if is_withheld(state, to, now) {
                withhold(&mut entries);
            }
            ssh::deciding(&entries, &from.device, local_user).map(SshEntry::allowed_forwarding)
        });
        allowed.unwrap_or(Forwarding { agent: false, ports: false })
    }
}

fn is_withheld(state: &State, node: &Node, now: Time) -> bool {
    state.ssh_forwarding(node, now) == SshForwarding::Withheld
}

/// Rejects the fields that would make the policy invalid on a replica of the previous release.
pub(super) fn check_release(document: &Document, state: &State) {
    if state.index() == 0 || state.has_current_rules() {
        return;
    }
    let findings = &mut *document.findings.borrow_mut();
    for (offset, reference) in &findings.references {
        if let Reference::NewField(name) = reference {
            let error = format!("{name:?} needs the new release on all replicas: finish the upgrade first");
            findings.errors.add(*offset, None, error);
        }
    }
}

#[cfg(test)]
mod tests;
