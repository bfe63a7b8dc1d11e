//! SSH rules, as clients read them (docs/contributing/protocol.md, "SSH policy").

use super::alias::domain_of;
use super::document_rules::{CheckPeriod, SshRule};
use super::tailnet::{Device, Person};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

/// Where the client asks whether a session may start, on its connection to this server.
const ACTION: &str = "https://unused/machine/ssh/action/$SRC_NODE_ID/to/$DST_NODE_ID?local_user=$LOCAL_USER";

/// One rule of an `SSHPolicy`.
#[derive(Debug)]
pub(super) struct SshEntry {
    pub principals: Vec<IpAddr>,
    /// Whom a session may log in as: the name that was asked for, and the one it becomes.
    pub users: BTreeMap<String, String>,
    /// Whether somebody has to let each session through, and how long that holds.
    pub check: Option<CheckPeriod>,
    pub accept_env: Vec<String>,
}

impl SshEntry {
    pub fn new(rule: &SshRule, principals: Vec<IpAddr>, users: BTreeMap<String, String>) -> Self {
        let (check, accept_env) = (rule.check, rule.accept_env.clone());
        Self { principals, users, check, accept_env }
    }

    pub fn wire(&self) -> Value {
        let principals: Vec<Value> = self.principals.iter().map(|ip| json!({ "nodeIP": ip })).collect();
        let action = if self.check.is_some() {
            json!({ "holdAndDelegate": ACTION })
        } else {
            json!({
                "accept": true,
                "allowAgentForwarding": true,
                "allowLocalPortForwarding": true,
                "allowRemotePortForwarding": true,
            })
        };
        let mut rule = json!({ "principals": principals, "sshUsers": self.users, "action": action });
        if !self.accept_env.is_empty() {
            rule["acceptEnv"] = json!(self.accept_env);
        }
        rule
    }

    /// Whether some session that it lets in becomes `local`.
    fn becomes(&self, local: &str) -> bool {
        let as_asked = |asked: &str| asked == "*" && !self.users.contains_key(local);
        let mut users = self.users.iter();
        !local.is_empty() && users.any(|(asked, becomes)| becomes == local || (becomes == "=" && as_asked(asked)))
    }
}

/// What the policy says about a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SshAnswer {
    Denied,
    Accepted,
    /// Somebody has to let it through; this holds so long for later ones (zero: not at all).
    Checked(Duration),
}

/// About a session from a device that becomes `local_user`, by the entries of its
/// destination: the first entry that fits decides, as at the client.
pub(super) fn answer(entries: &[SshEntry], source: &Device, local_user: &str) -> SshAnswer {
    let from = |entry: &SshEntry| source.ips.iter().any(|ip| entry.principals.contains(ip));
    let fits = |entry: &&SshEntry| from(entry) && entry.becomes(local_user);
    match entries.iter().find(fits).map(|entry| entry.check) {
        None => SshAnswer::Denied,
        Some(None) => SshAnswer::Accepted,
        Some(Some(CheckPeriod::Always)) => SshAnswer::Checked(Duration::ZERO),
        Some(Some(CheckPeriod::For(period))) => SshAnswer::Checked(period),
    }
}

pub(super) fn local_part(person: &Person, domain: &str) -> Option<String> {
    let (local, _) = person.email.rsplit_once('@')?;
    (domain_of(&person.email).as_deref() == Some(domain)).then(|| local.to_owned())
}
