//! Decides what an SSH session may forward, and works around the flaws of a destination's client.
//!
//! On some clients, port forwarding lets any login act as root. Rules allow it there only if they grant root anyway.

use super::PolicyView;
use super::hujson::{Document, Reference};
use super::recording::SessionRecording;
use super::ssh::{self, SshEntry};
use super::wire_ssh;
use quorumscale_state::{Node, NodeId, SshForwarding, State, Time};
use quorumscale_tailcfg::Vulnerability;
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

/// The restrictions that depend on the destination's release, or on the cluster's.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Precautions {
    /// Whether port forwarding lets any login act as root.
    forwards_as_root: bool,
    /// Whether the client accepts root's user ID for `autogroup:nonroot`.
    admits_root: bool,
    /// Whether enforced recording turns port forwarding off. It waits until a rule can set `forwarding`.
    protects_recording: bool,
}

impl Precautions {
    /// The number of different values.
    pub const VARIANTS: usize = 8;

    fn of(state: &State, node: &Node, now: Time) -> Self {
        Self {
            forwards_as_root: state.ssh_forwarding(node, now) == SshForwarding::Withheld,
            admits_root: Vulnerability::RootById.is_in(&node.hostinfo),
            protects_recording: state.has_current_rules(),
        }
    }

    /// Returns a number below [`Self::VARIANTS`] that identifies this value.
    pub fn variant(self) -> usize {
        usize::from(self.forwards_as_root)
            + 2 * usize::from(self.admits_root)
            + 4 * usize::from(self.protects_recording)
    }

    /// Marks the entries that need a precaution.
    pub fn mark(self, entries: &mut [SshEntry]) {
        // The first match wins, so these sources get root only after a check or with a recording.
        let mut restricted = BTreeSet::<IpAddr>::new();
        for entry in entries {
            let allows_root = entry.allows_local_user("root");
            let gains_from_root = !allows_root || entry.principals.iter().any(|ip| restricted.contains(ip));
            entry.is_withheld = (self.forwards_as_root && gains_from_root)
                || (self.protects_recording && entry.recording.is_enforced());
            entry.delegates_wildcard = self.admits_root && gains_from_root && entry.users.contains_key("*");
            if allows_root && (entry.check.is_some() || entry.recording != SessionRecording::Off) {
                restricted.extend(&entry.principals);
            }
        }
    }
}

impl PolicyView {
    /// Returns the node's `SSHPolicy` as JSON (docs/contributing/protocol.md, "SSH policy").
    pub fn ssh_policy(&self, state: &State, node: &Node, now: Time) -> std::sync::Arc<str> {
        let precautions = (!self.policy.ssh.is_empty()).then(|| Precautions::of(state, node, now));
        self.ssh_of(node.id, precautions.unwrap_or_default())
    }

    /// Returns what a session may forward, according to the rule that decides [`Self::ssh_answer`].
    pub fn ssh_forwarding(&self, state: &State, source: NodeId, to: &Node, local_user: &str, now: Time) -> Forwarding {
        let ends = self.classes.classified(source).zip(self.classes.classified(to.id));
        let allowed = ends.and_then(|(from, classified)| {
            let mut entries = wire_ssh::entries(&self.classes, classified);
            Precautions::of(state, to, now).mark(&mut entries);
            ssh::deciding(&entries, &from.device, local_user).map(SshEntry::allowed_forwarding)
        });
        allowed.unwrap_or(Forwarding { agent: false, ports: false })
    }
}

/// Rejects the fields and values that would make the policy invalid on a replica of the previous release.
pub(super) fn check_release(document: &Document, state: &State) {
    if state.index() == 0 || state.has_current_rules() {
        return;
    }
    let findings = &mut *document.findings.borrow_mut();
    for (offset, reference) in &findings.references {
        let name = match reference {
            Reference::NewField(name) => *name,
            Reference::NewValue(text) => text.as_str(),
            _ => continue,
        };
        let error = format!("{name:?} needs the new release on all replicas: finish the upgrade first");
        findings.errors.add(*offset, None, error);
    }
}

#[cfg(test)]
mod tests;
