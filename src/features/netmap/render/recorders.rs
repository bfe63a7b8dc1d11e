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
        // Rules come and go with their sources, so the position is only the first guess.
        let mut candidates = earlier.get(position).into_iter().chain(earlier);
        let held = candidates.find_map(|old| list(old).filter(|_| old["sshUsers"] == rule["sshUsers"]));
        if let Some(held) = held.and_then(|held| reorder(state, held, &current)).filter(|held| *held != current) {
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
