//! Enables, updates and disables tailnet lock.

use crate::apply::Transaction;
use crate::table::{FormerLockEntries, FormerLocks, LockActivationTable, LockConsentTable, LockEntries};
use crate::{
    Done, FormerLock, LOCK_CONSENT_LIFETIME, LockActivation, LockConsent, LockEdit, LockRefusal, NodeId, Outcome,
    PendingGenesis, Refused, State, Time, lock,
};
use quorumscale_tka::{Aum, AumHash, Disablement};

pub(crate) fn edit(txn: &mut Transaction, edit: &LockEdit) -> Outcome {
    txn.check_lock_edit(edit, txn.now())?;
    match edit {
        LockEdit::AllowInit { node, by } => {
            cancel_init(txn);
            let expires = txn.now() + LOCK_CONSENT_LIFETIME;
            txn.put::<LockConsentTable>((), LockConsent { node: *node, by: by.clone(), expires, pending: None });
        }
        LockEdit::RevokeInit => cancel_init(txn),
        LockEdit::BeginInit { node, genesis } => begin_init(txn, *node, genesis)?,
        LockEdit::StageSignatures { signatures, .. } => {
            signatures.iter().for_each(|signature| lock::nodes::put_signature(txn, signature));
        }
        LockEdit::FinishInit { node, genesis } => finish_init(txn, *node, *genesis)?,
        LockEdit::Append { entries, .. } => append(txn, entries),
        LockEdit::Sign { signature, .. } => lock::nodes::put_signature(txn, signature),
        LockEdit::Disable { disablement, .. } => disable(txn, disablement)?,
        LockEdit::Present { node_key, credentials, .. } => {
            let id = txn.node_by_key(node_key).ok_or(Refused::NodeNotFound)?.id;
            lock::nodes::put_credentials(txn, id, credentials);
        }
    }
    Ok(Done::Nothing)
}

/// Returns the time at which the consent expires.
pub(crate) fn next_due(state: &State) -> Option<Time> {
    state.tables.lock_consent.get(&()).map(|consent| consent.expires)
}

pub(crate) fn expire_consent(txn: &mut Transaction) {
    if next_due(txn).is_some_and(|due| due <= txn.now()) {
        cancel_init(txn);
    }
}

fn cancel_init(txn: &mut Transaction) {
    txn.delete::<LockConsentTable>(&());
    lock::nodes::delete_signatures(txn);
}

fn begin_init(txn: &mut Transaction, node: NodeId, genesis: &Aum) -> Result<(), Refused> {
    let consent = txn.check_lock_init(node, txn.now())?.clone();
    let pending = Some(PendingGenesis { node, genesis: genesis.clone() });
    if consent.pending != pending {
        txn.put::<LockConsentTable>((), LockConsent { pending, ..consent });
        lock::nodes::delete_signatures(txn);
    }
    Ok(())
}

fn finish_init(txn: &mut Transaction, node: NodeId, genesis: AumHash) -> Result<(), Refused> {
    let time = txn.now();
    let genesis = txn.pending_lock_log(node, genesis, time)?.genesis().clone();
    let allowed_by = txn.check_lock_init(node, time)?.by.clone();
    let node_name = txn.node(node).ok_or(Refused::NodeNotFound)?.given_name.clone();
    txn.delete::<LockConsentTable>(&());
    txn.put::<LockActivationTable>((), LockActivation { time, node, node_name, allowed_by });
    txn.put::<LockEntries>(0, genesis);
    touch_locked_out(txn);
    Ok(())
}

fn append(txn: &mut Transaction, entries: &[Aum]) {
    for entry in entries {
        if txn.lock_log().is_some_and(|log| !log.contains(&entry.hash())) {
            let number = txn.tables.lock_entries.len() as u64;
            txn.put::<LockEntries>(number, entry.clone());
        }
    }
    for (signer, nodes) in &txn.indexes.lock.signed_by.clone() {
        let is_trusted = |state: &State| state.lock_log().is_some_and(|log| log.trusts(signer));
        if is_trusted(txn.before()) != is_trusted(txn) {
            nodes.iter().for_each(|node| txn.touch_node(*node));
        }
    }
}

fn disable(txn: &mut Transaction, disablement: &Disablement) -> Result<(), Refused> {
    let head = txn.lock_log().ok_or(LockRefusal::NotEnabled)?.head();
    let (former, disabled) = (txn.tables.former_locks.len() as u64, txn.now());
    touch_locked_out(txn);
    txn.put::<FormerLocks>(former, FormerLock { head, disabled, disablement: disablement.clone() });
    txn.delete::<LockActivationTable>(&());
    for (number, entry) in &txn.tables.lock_entries.clone() {
        txn.put::<FormerLockEntries>(entry.hash(), former);
        txn.delete::<LockEntries>(number);
    }
    lock::nodes::delete_signatures(txn);
    Ok(())
}

/// Includes the locked-out nodes in this command's webhook events and its choice of routers and service hosts.
fn touch_locked_out(txn: &mut Transaction) {
    let nodes: Vec<NodeId> = txn.locked_out_nodes().map(|node| node.id).collect();
    nodes.into_iter().for_each(|node| txn.touch_node(node));
}
