//! Keeps the recorders of a client's SSH rules as they are, because a change would close its open sessions.
//!
//! A list is only kept while it is safe: one of its current recorders is online, and no other node with access has one
//! of its addresses. `held_recorders` replaces it when the sessions are over.

use super::sent_state::{SentState, same};
use quorumscale_state::{Node, State};
use quorumscale_tailcfg::CapVer;
use serde::Deserialize;
use serde_json::{Value, json};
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

/// Returns the SSH policy to send in place of `new`, and whether it has earlier recorders.
pub fn keep(state: &State, viewer: &Node, version: CapVer, sent: &SentState, new: Arc<str>) -> (Arc<str>, Recorders) {
    let is_affected = sent.recorders != Recorders::Released
        && version > LAST_WITHOUT_RECHECK
        && !same(&sent.ssh, &new)
        && new.contains(r#""recorders""#)
        && viewer.hostinfo.runs_ssh();
    match is_affected.then(|| with_earlier_lists(state, &sent.ssh, &new)).flatten() {
        Some(held) => (held.into(), Recorders::Held),
        None => (new, Recorders::Current),
    }
}

/// Returns `None` if no list is both different and safe to keep.
fn with_earlier_lists(state: &State, sent: &str, new: &str) -> Option<String> {
    let (sent, mut policy): (Value, Value) = (serde_json::from_str(sent).ok()?, serde_json::from_str(new).ok()?);
    let (earlier, mut is_held) = (sent["rules"].as_array()?, false);
    for (position, rule) in policy["rules"].as_array_mut()?.iter_mut().enumerate() {
        let Some(current) = list(rule) else { continue };
        let held = earlier_list(earlier, position, rule);
        if let Some(held) = held.and_then(|held| reorder(state, held, &current)).filter(|held| *held != current) {
            (rule["action"]["recorders"], is_held) = (json!(held), true);
        }
    }
    is_held.then(|| policy.to_string())
}

/// Returns the list that was sent for a rule. Rules come and go with their sources, so the position only breaks ties.
fn earlier_list(earlier: &[Value], position: usize, rule: &Value) -> Option<Vec<SocketAddr>> {
    let similar = earlier.iter().enumerate().filter(|(_, old)| old["sshUsers"] == rule["sshUsers"]);
    let ranked = similar
        .filter_map(|(index, old)| Some(((old["principals"] != rule["principals"], index != position), list(old)?)));
    ranked.min_by_key(|(rank, _)| *rank).map(|(_, held)| held)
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
        for position in 0..3 {
            assert_eq!(earlier_list(&earlier, position, &earlier[1]), list(&earlier[1]), "{position}");
        }
        assert_eq!(earlier_list(&earlier, 1, &rule("100.64.0.3", &[two])), list(&earlier[1]));
    }
}
