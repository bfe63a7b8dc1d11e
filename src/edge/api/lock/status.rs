//! Renders the state of tailnet lock. The size of the result doesn't depend on the number of nodes.

use super::node::lacks_rotation_key;
use crate::types::{LockActivation, LockConsent, LockStatus, NamedNode, NodeSample, TrustedLockKey};
use quorumscale_state::tka::{Log, TrustedKey};
use quorumscale_state::{NodeId, State as View, Time};
use std::collections::BTreeMap;

const SAMPLE_SIZE: usize = 10;

/// Scans all nodes, so it must not run on an async worker.
pub fn render(view: &View, now: Time) -> LockStatus {
    let mut status = view.lock_log().map(|log| enabled(view, log)).unwrap_or_default();
    status.consent = consent(view, now);
    status.disabled_at = view.last_former_lock().map(|former| former.disabled.to_string());
    for node in view.nodes().filter(|node| lacks_rotation_key(view, node)) {
        add_to_sample(&mut status.without_rotation_key, view, node.id);
    }
    status
}

fn enabled(view: &View, log: &Log) -> LockStatus {
    let locked_out = view.locked_out_count();
    LockStatus {
        activation: view.lock_activation().map(|activation| LockActivation {
            allowed_by: activation.allowed_by.clone(),
            node: NamedNode { id: activation.node.to_string(), name: activation.node_name.clone() },
            time: activation.time.to_string(),
        }),
        disablement_secrets: log.disablement_count(),
        enabled: true,
        head: log.head().to_string(),
        keys: trusted_keys(view, log),
        locked_out,
        log_entries: log.entry_count(),
        signed: view.node_count() - locked_out,
        ..LockStatus::default()
    }
}

fn consent(view: &View, now: Time) -> Option<LockConsent> {
    let consent = view.lock_consent(now)?;
    let started_by = consent.pending.as_ref().map(|pending| pending.node);
    Some(LockConsent {
        allowed_by: consent.by.clone(),
        expiration: consent.expires.to_string(),
        node: consent.node.or(started_by).map(|id| named(view, id)),
        started: started_by.is_some(),
    })
}

/// Lists the keys of signing nodes before those of auth keys.
fn trusted_keys(view: &View, log: &Log) -> Vec<TrustedLockKey> {
    let mut keys: BTreeMap<_, _> = log.keys().map(|key| (key.public, trusted_key(view, key))).collect();
    for node in view.nodes() {
        if let Some(key) = view.lock_key(node.id).and_then(|key| keys.get_mut(&key)) {
            add_to_sample(&mut key.holders, view, node.id);
        }
    }
    let mut keys: Vec<_> = keys.into_values().collect();
    keys.sort_by_cached_key(|key| (key.for_auth_key, key.holders.nodes.first().map(|node| node.name.clone())));
    keys
}

fn trusted_key(view: &View, key: &TrustedKey) -> TrustedLockKey {
    // `tailscale lock sign` adds this metadata when it signs an auth key.
    let auth_key = key.meta.get("authkey_stableid").and_then(|prefix| view.pre_auth_key_by_prefix(prefix));
    TrustedLockKey {
        auth_key_id: auth_key.map(|auth_key| auth_key.id.to_string()),
        for_auth_key: key.meta.get("purpose").is_some_and(|purpose| purpose == "pre-auth key"),
        holders: NodeSample::default(),
        key: key.public.to_string(),
        signed_nodes: view.signature_count(&key.public),
        votes: key.votes,
    }
}

fn add_to_sample(sample: &mut NodeSample, view: &View, id: NodeId) {
    sample.total += 1;
    if sample.nodes.len() < SAMPLE_SIZE {
        sample.nodes.push(named(view, id));
    }
}

fn named(view: &View, id: NodeId) -> NamedNode {
    let name = view.node(id).map_or_else(|| format!("deleted node {id}"), |node| node.given_name.clone());
    NamedNode { id: id.to_string(), name }
}
