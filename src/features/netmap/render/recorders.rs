//! Keeps the recorders of a client's SSH rules as they are, because a change would close its open sessions.
//!
//! A list is only kept while it is safe: one of its current recorders is online, and no other node with access has one
//! of its addresses. `held_recorders` replaces it when the sessions are over.

use super::sent_state::{SentState, same};
use quorumscale_state::{Node, State};
use quorumscale_tailcfg::CapVer;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::hash::{DefaultHasher, Hasher};
use std::net::SocketAddr;
use std::sync::Arc;

/// Tailscale 1.102, whose sessions ignore changes to the recorders.
const LAST_WITHOUT_RECHECK: CapVer = CapVer(142);

/// Whether a client has the current recorders.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Recorders {
    #[default]
    Current,
    Held,
    /// The next message has to replace the held ones.
    Released,
}

/// The recorders that a client has for each rule, without the rules' long lists of sources.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecorderLists(Vec<RuleRecorders>);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct RuleRecorders {
    position: usize,
    /// The digests of the rule's fields.
    users: u64,
    principals: u64,
    recorders: Vec<SocketAddr>,
}

impl RecorderLists {
    pub fn of(ssh_policy: &str) -> Self {
        let policy: Value = serde_json::from_str(ssh_policy).unwrap_or_default();
        let rules = policy["rules"].as_array().into_iter().flatten().enumerate();
        Self(rules.filter_map(|(position, rule)| RuleRecorders::of(position, rule)).collect())
    }

    /// Returns the list that was sent for a rule. Rules come and go with their sources, so the position only breaks
    /// ties.
    fn earlier(&self, rule: &RuleRecorders) -> Option<Vec<SocketAddr>> {
        let similar = self.0.iter().filter(|old| old.users == rule.users);
        let closest = similar.min_by_key(|old| (old.principals != rule.principals, old.position != rule.position));
        closest.map(|old| old.recorders.clone())
    }
}

impl RuleRecorders {
    fn of(position: usize, rule: &Value) -> Option<Self> {
        // The hasher has fixed keys, because other replicas compare the results.
        let digest = |field: &str| {
            let mut hasher = DefaultHasher::new();
            hasher.write(rule[field].to_string().as_bytes());
            hasher.finish()
        };
        let recorders = list(rule)?;
        Some(Self { position, users: digest("sshUsers"), principals: digest("principals"), recorders })
    }
}

/// Returns the SSH policy to send in place of `new`, and whether it has earlier recorders.
pub fn keep(state: &State, viewer: &Node, version: CapVer, sent: &SentState, new: Arc<str>) -> (Arc<str>, Recorders) {
    if sent.recorders == Recorders::Released || same(&sent.ssh, &new) {
        return (new, Recorders::Current);
    }
    hold(state, viewer, version, || RecorderLists::of(&sent.ssh), new)
}

/// Like [`keep`], for a client that has the `earlier` lists.
pub fn hold(
    state: &State,
    viewer: &Node,
    version: CapVer,
    earlier: impl FnOnce() -> RecorderLists,
    new: Arc<str>,
) -> (Arc<str>, Recorders) {
    let is_affected = version > LAST_WITHOUT_RECHECK && new.contains(r#""recorders""#) && viewer.hostinfo.runs_ssh();
    match is_affected.then(|| with_earlier_lists(state, &earlier(), &new)).flatten() {
        Some(held) => (held.into(), Recorders::Held),
        None => (new, Recorders::Current),
    }
}

/// Returns `None` if no list is both different and safe to keep.
fn with_earlier_lists(state: &State, earlier: &RecorderLists, new: &str) -> Option<String> {
    let (mut policy, mut is_held) = (serde_json::from_str::<Value>(new).ok()?, false);
    for (position, rule) in policy["rules"].as_array_mut()?.iter_mut().enumerate() {
        let Some(current) = RuleRecorders::of(position, rule) else { continue };
        let held = earlier.earlier(&current).and_then(|held| reorder(state, held, &current.recorders));
        if let Some(held) = held.filter(|held| *held != current.recorders) {
            (rule["action"]["recorders"], is_held) = (json!(held), true);
        }
    }
    is_held.then(|| policy.to_string())
}

fn list(rule: &Value) -> Option<Vec<SocketAddr>> {
    Vec::deserialize(&rule["action"]["recorders"]).ok()
}

/// Puts the former recorders last, which the client doesn't count as a change. Returns `None` if the list is unsafe.
fn reorder(state: &State, mut held: Vec<SocketAddr>, current: &[SocketAddr]) -> Option<Vec<SocketAddr>> {
    let active = |address: &SocketAddr| state.node_by_ip(address.ip()).filter(|it| state.authorize_applied(it).is_ok());
    let can_record = |address| current.contains(address) && active(address).is_some_and(|it| state.is_online(it.id));
    let is_safe = held.iter().any(can_record) && held.iter().all(|it| current.contains(it) || active(it).is_none());
    held.sort_by_key(|address| current.iter().position(|other| other == address).unwrap_or(usize::MAX));
    is_safe.then_some(held)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moved_rule_keeps_its_own_recorders() {
        let rule = |source: &str, recorders: &[&str]| {
            let (principals, action) = (json!([{"nodeIP": source}]), json!({"recorders": recorders}));
            json!({"principals": principals, "sshUsers": {"root": "root"}, "action": action})
        };
        let (one, two) = ("100.64.0.8:80", "100.64.0.9:80");
        let earlier = [rule("100.64.0.1", &[one]), rule("100.64.0.2", &[one, two])];
        let lists = RecorderLists::of(&json!({"rules": earlier}).to_string());
        let earlier_list = |position, rule: &Value| lists.earlier(&RuleRecorders::of(position, rule).unwrap());
        for position in 0..3 {
            assert_eq!(earlier_list(position, &earlier[1]), list(&earlier[1]), "{position}");
        }
        assert_eq!(earlier_list(1, &rule("100.64.0.3", &[two])), list(&earlier[1]));
    }
}
