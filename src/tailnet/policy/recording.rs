//! SSH session recording: the recorders of each rule, and the network access that recording needs
//! (docs/contributing/protocol.md, "SSH session recording").

use super::alias::Alias;
use super::attrs::DISABLE_IPV4;
use super::classes::Classes;
use super::document_rules::{Access, Ports, Rule, SshRule, SshUser};
use super::hujson::{Document, Reference};
use super::program::CompiledSshRule;
use super::tailnet::Device;
use super::{Policy, PolicyView, ssh, wire_ssh};
use quorumscale_state::{NodeId, Owner, State, Tag};
use serde::Serialize;
use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The TCP port of every recorder. The policy has no syntax for another one.
pub const RECORDER_PORT: u16 = 80;
/// The maximum number of recorders that a client receives for one rule. It gives up after 30 seconds in any case.
pub(super) const MAX_RECORDERS: usize = 16;
/// Stands in for a missing recorder if recording is not enforced. Nothing can listen on port 0, so the client fails at
/// once, reports the session and lets it continue.
pub const NO_RECORDER_ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
/// The banner for a session that must be recorded while no node is a recorder.
pub const NO_RECORDER_MESSAGE: &str =
    "# This session must be recorded, but the tailnet has no recorder. Contact an administrator.\r\n";

/// The `recorder` and `enforceRecorder` fields of an SSH rule.
#[derive(Clone, Debug)]
pub(super) struct Recording {
    /// Never empty, and in order of preference.
    pub tags: Vec<Tag>,
    pub is_enforced: bool,
}

/// How a client must treat a session that the policy allows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SessionRecording {
    Off,
    To(RecorderAction),
    /// Recording is enforced, but there is no recorder. Clients treat an empty list of recorders as "don't record", so
    /// the server must reject the session.
    Impossible,
}

/// The recording fields of `tailcfg.SSHAction`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RecorderAction {
    pub(super) recorders: Vec<SocketAddr>,
    pub(super) on_recording_failure: FailureAction,
}

/// `tailcfg.SSHRecorderFailureAction`. A client enforces recording only if it receives the messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct FailureAction {
    #[serde(skip_serializing_if = "Option::is_none")]
    reject_session_with_message: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    terminate_session_with_message: Option<&'static str>,
    #[serde(rename = "NotifyURL")]
    notify_url: &'static str,
}

/// The recording settings of one SSH rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleRecording {
    /// Empty if the rule's sessions are not recorded.
    pub tags: Vec<Tag>,
    pub is_enforced: bool,
    /// The nodes that clients try, in order.
    pub recorders: Vec<NodeId>,
}

impl SessionRecording {
    /// Returns true if a session that had to be recorded, or was, may run unrecorded with `new`.
    pub(super) fn may_stop_with(&self, new: &Self) -> bool {
        match (self, new) {
            (Self::Off, _) => false,
            _ if new.is_enforced() => false,
            (Self::To(old), Self::To(new)) if !self.is_enforced() => {
                old.recorders.iter().any(|it| *it != NO_RECORDER_ADDRESS && !new.recorders.contains(it))
            }
            _ => true,
        }
    }

    pub(super) fn is_enforced(&self) -> bool {
        match self {
            Self::Off => false,
            Self::To(action) => action.on_recording_failure.reject_session_with_message.is_some(),
            Self::Impossible => true,
        }
    }

    pub(super) fn of(classes: &Classes, compiled: &CompiledSshRule) -> Self {
        let Some(Recording { is_enforced, .. }) = compiled.rule.recording else { return Self::Off };
        // A second address for the same recorder would double the time until the client tries the next one.
        let address = |device: &Device| {
            let preferred = device.ips.iter().find(|ip| ip.is_ipv6() == classes.program.records_over_ipv6);
            Some(SocketAddr::new(*preferred.or(device.ips.first())?, RECORDER_PORT))
        };
        let mut recorders: Vec<SocketAddr> = recorders(classes, compiled).into_iter().filter_map(address).collect();
        if recorders.is_empty() {
            if is_enforced {
                return Self::Impossible;
            }
            recorders.push(NO_RECORDER_ADDRESS);
        }
        let on_recording_failure = FailureAction {
            reject_session_with_message: is_enforced
                .then_some("This session must be recorded, but no recorder is available. Contact an administrator."),
            terminate_session_with_message: is_enforced
                .then_some("This session was closed because its recording failed. Reconnect to continue."),
            notify_url: "https://unused/machine/ssh/notify",
        };
        Self::To(RecorderAction { recorders, on_recording_failure })
    }
}

/// Returns a rule's recorders in the order of its tags. Within a tag, newer nodes come first, so that a replaced
/// recorder does not delay sessions until it is deleted.
fn recorders<'c>(classes: &'c Classes, compiled: &CompiledSshRule) -> Vec<&'c Device> {
    let newest = |class| {
        let nodes = classes.class(class).nodes.iter().rev().filter_map(|node| classes.classified(*node));
        nodes.map(|classified| &classified.device).filter(|device| !device.expired).take(MAX_RECORDERS)
    };
    let mut all: Vec<&Device> = Vec::new();
    for source in &compiled.recorders {
        let mut tagged: Vec<&Device> = classes.source(*source).listed_classes.iter().flat_map(newest).collect();
        tagged.retain(|device| all.iter().all(|known| known.id != device.id));
        tagged.sort_unstable_by_key(|device| Reverse(device.id));
        all.extend(tagged);
        all.truncate(MAX_RECORDERS);
    }
    all
}

impl Recording {
    /// Describes the consequences if none of the rule's tags is in `active`.
    pub fn lacks_recorder(&self, active: &BTreeSet<&Tag>) -> Option<String> {
        if self.tags.iter().any(|tag| active.contains(tag)) {
            return None;
        }
        let tags = self.tags.iter().map(Tag::as_str).collect::<Vec<_>>().join(" or ");
        let outcome = if self.is_enforced { "refused" } else { "not recorded" };
        Some(format!("no active node has {tags}, so the rule's sessions are {outcome} until a recorder joins"))
    }
}

/// Returns the tags of the nodes that have access to the tailnet.
pub(super) fn active_tags(state: &State) -> BTreeSet<&Tag> {
    let mut active = BTreeSet::new();
    for node in state.nodes().filter(|node| state.authorize_applied(node).is_ok()) {
        if let Owner::Tags(tags) = &node.owner {
            active.extend(tags);
        }
    }
    active
}

/// Warns about rules without a recorder. They are not errors, because a recorder may join later.
pub(super) fn warn_about_recorders(document: &Document, state: &State) {
    let (findings, active) = (&mut *document.findings.borrow_mut(), LazyCell::new(|| active_tags(state)));
    for (offset, reference) in &findings.references {
        if let Reference::Recorders(recording) = reference
            && let Some(warning) = recording.lacks_recorder(&active)
        {
            findings.warnings.add(*offset, None, warning);
        }
    }
}

impl SshRule {
    /// Returns a packet rule that lets this rule's destinations connect to its recorders.
    fn recorder_access(&self) -> Option<Rule> {
        let tags = self.recording.as_ref()?.tags.iter();
        let ports = [Ports { first: RECORDER_PORT, last: RECORDER_PORT }];
        let destinations = tags.map(|tag| (Alias::Tag(tag.clone()), ports.into())).collect();
        // With `autogroup:self` or `localpart:`, the sources are also destinations.
        let to_sources = self.destinations.contains(&Alias::SelfOwned)
            || self.users.iter().any(|user| matches!(user, SshUser::LocalPart(_)));
        let servers = self.destinations.iter().filter(|alias| **alias != Alias::SelfOwned);
        Some(Rule {
            number: ("ssh", self.number),
            sources: servers.chain(self.sources.iter().filter(|_| to_sources)).cloned().collect(),
            access: vec![Access { protocol: Some(6), destinations }],
            ..Rule::default()
        })
    }

    /// Returns the words that describe the rule's conditions after "ssh as root".
    pub(super) fn conditions(&self) -> &'static str {
        match (self.check.is_some(), self.recording.as_ref().map(|recording| recording.is_enforced)) {
            (false, None) => "",
            (false, Some(false)) => " with recording",
            (false, Some(true)) => " with enforced recording",
            (true, None) => " after a check",
            (true, Some(false)) => " with recording after a check",
            (true, Some(true)) => " with enforced recording after a check",
        }
    }
}

impl Rule {
    /// Returns whether this rule is implied by the `recorder` of an SSH rule.
    pub(super) fn is_recorder_access(&self) -> bool {
        self.number.0 == "ssh"
    }
}

impl Policy {
    /// Adds the packet rules for recorders, unless the policy already allows all traffic.
    pub(super) fn add_recorder_access(&mut self) {
        if let Some(rules) = &mut self.rules {
            rules.extend(self.ssh.iter().filter_map(SshRule::recorder_access));
        }
    }

    /// Returns whether some nodes may be unable to use IPv4.
    pub(super) fn restricts_ipv4(&self) -> bool {
        self.disable_ipv4 || self.attrs.iter().flat_map(|entry| &entry.attributes).any(|name| name == DISABLE_IPV4)
    }
}

impl PolicyView {
    /// Returns how a session is recorded, according to the rule that decides [`Self::ssh_answer`].
    pub fn ssh_recording(&self, source: NodeId, destination: NodeId, local_user: &str) -> SessionRecording {
        let ends = self.classes.classified(source).zip(self.classes.classified(destination));
        let Some((from, to)) = ends.filter(|_| self.records_sessions_to(destination)) else {
            return SessionRecording::Off;
        };
        let entries = wire_ssh::entries(&self.classes, to);
        ssh::deciding(&entries, &from.device, local_user).map_or(SessionRecording::Off, |entry| entry.recording.clone())
    }

    /// Returns whether the node is a destination of a rule with a `recorder`.
    pub fn records_sessions_to(&self, node: NodeId) -> bool {
        let Some(traits) = self.classes.traits_of(node) else { return false };
        let mut recorded = self.classes.program.ssh.iter().filter(|compiled| compiled.rule.recording.is_some());
        recorded.any(|compiled| compiled.destinations.intersects(&traits.bits) || compiled.is_for_own(&traits.bits))
    }

    /// Returns the tags that SSH rules name as recorders, possibly with duplicates.
    pub fn recorder_tags(&self) -> impl Iterator<Item = &Tag> {
        let recordings = self.classes.program.ssh.iter().filter_map(|compiled| compiled.rule.recording.as_ref());
        recordings.flat_map(|recording| &recording.tags)
    }

    /// Returns the recording settings of every SSH rule, in the order of the text.
    pub fn rule_recordings(&self) -> Vec<RuleRecording> {
        let mut rules: Vec<&CompiledSshRule> = self.classes.program.ssh.iter().collect();
        rules.sort_unstable_by_key(|compiled| compiled.rule.number);
        let describe = |compiled: &CompiledSshRule| {
            let recording = compiled.rule.recording.as_ref();
            RuleRecording {
                tags: recording.map(|recording| recording.tags.clone()).unwrap_or_default(),
                is_enforced: recording.is_some_and(|recording| recording.is_enforced),
                recorders: recorders(&self.classes, compiled).iter().map(|device| device.id).collect(),
            }
        };
        rules.into_iter().map(describe).collect()
    }
}

#[cfg(test)]
mod tests;
