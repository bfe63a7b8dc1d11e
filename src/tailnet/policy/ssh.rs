//! SSH rules in the clients' wire format (docs/contributing/protocol.md, "SSH policy").

use super::alias::domain_of;
use super::document_rules::{CheckPeriod, SshRule};
use super::recording::{NO_RECORDER_MESSAGE, SessionRecording};
use super::tailnet::{Device, PolicyUser};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

/// The URL that a client requests over its control connection to check whether a session may start.
pub(super) const ACTION: &str = "https://unused/machine/ssh/action/$SRC_NODE_ID/to/$DST_NODE_ID?local_user=$LOCAL_USER";
/// The URL for a session that needs a recorder while there is none. It always rejects the session. Unlike a `reject`
/// action, it lets the server add the attempt to the audit log.
pub const NO_RECORDER_URL: &str = "https://unused/machine/ssh/unrecorded/$SRC_NODE_ID?local_user=$LOCAL_USER";

/// One rule of an `SSHPolicy`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SshEntry {
    pub principals: Vec<IpAddr>,
    /// Maps each requested user name to the local user that the session runs as.
    pub users: BTreeMap<String, String>,
    /// If set, sessions require approval, which remains valid for this period.
    pub check: Option<CheckPeriod>,
    pub accept_env: Vec<String>,
    pub recording: SessionRecording,
    /// The rule's `forwarding`.
    pub forwarding: Option<bool>,
    /// Whether port forwarding is off unless the rule asks for it.
    pub is_withheld: bool,
    /// Whether the server decides on the accounts that the rule doesn't name.
    pub delegates_wildcard: bool,
}

impl SshEntry {
    pub fn new(rule: &SshRule, principals: Vec<IpAddr>, users: BTreeMap<String, String>) -> Self {
        let (check, accept_env) = (rule.check, rule.accept_env.clone());
        let (recording, forwarding) = (SessionRecording::Off, rule.forwarding);
        Self {
            principals,
            users,
            check,
            accept_env,
            recording,
            forwarding,
            is_withheld: false,
            delegates_wildcard: false,
        }
    }

    /// Returns the entry's rules in the clients' format.
    pub fn wire(mut self) -> Vec<Value> {
        let mut rules = Vec::new();
        // A user ID has too many spellings to list, but the client asks the server with the account's real name.
        if self.delegates_wildcard && self.check.is_none() {
            let mut named = self.clone();
            named.users.remove("*");
            rules.extend(named.users.values().any(|local| !local.is_empty()).then(|| named.single_rule()));
            self.check = Some(CheckPeriod::Always);
        }
        rules.push(self.single_rule());
        rules
    }

    /// Returns the entry as one rule, without regard to `delegates_wildcard`.
    pub fn single_rule(&self) -> Value {
        let principals: Vec<Value> = self.principals.iter().map(|ip| json!({ "nodeIP": ip })).collect();
        let mut action = if self.check.is_some() {
            json!({ "holdAndDelegate": ACTION })
        } else if self.recording == SessionRecording::Impossible {
            json!({ "holdAndDelegate": NO_RECORDER_URL, "message": NO_RECORDER_MESSAGE })
        } else {
            let allowed = self.allowed_forwarding();
            json!({
                "accept": true,
                "allowAgentForwarding": allowed.agent,
                "allowLocalPortForwarding": allowed.ports,
                "allowRemotePortForwarding": allowed.ports,
            })
        };
        if let SessionRecording::To(recording) = &self.recording {
            action["recorders"] = json!(recording.recorders);
            action["onRecordingFailure"] = json!(recording.on_recording_failure);
        }
        let mut rule = json!({ "principals": principals, "sshUsers": self.users, "action": action });
        if !self.accept_env.is_empty() {
            rule["acceptEnv"] = json!(self.accept_env);
        }
        rule
    }

    /// Returns whether the entry allows any session to run as `local`.
    pub fn allows_local_user(&self, local: &str) -> bool {
        let is_passthrough = |requested: &str| requested == "*" && !self.users.contains_key(local);
        let mut users = self.users.iter();
        !local.is_empty()
            && users.any(|(requested, mapped)| mapped == local || (mapped == "=" && is_passthrough(requested)))
    }
}

/// The policy's decision about an SSH session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SshAnswer {
    Denied,
    Accepted,
    /// The session requires approval, which also covers later sessions for this duration. Zero means that every session
    /// requires its own approval.
    Checked(Duration),
}

/// Returns the entry that decides a session from `source` as `local_user`. As in the client, the first match wins.
pub(super) fn deciding<'e>(entries: &'e [SshEntry], source: &Device, local_user: &str) -> Option<&'e SshEntry> {
    let from = |entry: &SshEntry| source.ips.iter().any(|ip| entry.principals.contains(ip));
    entries.iter().find(|entry| from(entry) && entry.allows_local_user(local_user))
}

/// Evaluates a session against the destination's entries.
pub(super) fn evaluate(entries: &[SshEntry], source: &Device, local_user: &str) -> SshAnswer {
    match deciding(entries, source, local_user).map(|entry| entry.check) {
        None => SshAnswer::Denied,
        Some(None) => SshAnswer::Accepted,
        Some(Some(CheckPeriod::Always)) => SshAnswer::Checked(Duration::ZERO),
        Some(Some(CheckPeriod::For(period))) => SshAnswer::Checked(period),
    }
}

pub(super) fn local_part(user: &PolicyUser, domain: &str) -> Option<String> {
    // An SSH server may take a number for a UID, such as root's.
    let (local, _) = user.email.rsplit_once('@').filter(|(local, _)| !local.bytes().all(|b| b.is_ascii_digit()))?;
    (domain_of(&user.email).as_deref() == Some(domain)).then(|| local.to_owned())
}
