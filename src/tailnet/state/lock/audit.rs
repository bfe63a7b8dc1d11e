//! Describes changes to tailnet lock for the audit log.

use super::nodes::has_new_signature;
use crate::LockEdit;
use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, Subject, event};
use quorumscale_tka::Log;

const SUBJECT: &str = "tailnet lock";

pub(crate) fn describe(txn: &Transaction, edit: &LockEdit) -> Option<AuditEvent> {
    match edit {
        LockEdit::AllowInit { node, .. } => {
            let (node, expires) = (node.map(|id| Subject::node(txn, id)), txn.lock_consent(txn.now())?.expires);
            let detail = format!("for {}, until {expires}", node.as_ref().map_or("any node", |node| &node.text));
            Some(AuditEvent::new("lock.allow", SUBJECT, detail).with("node", node).with("time", expires))
        }
        LockEdit::RevokeInit => event("lock.disallow", SUBJECT, ""),
        LockEdit::FinishInit { genesis, .. } => {
            let (keys, nodes) = (txn.lock_log()?.keys().count(), txn.node_count());
            let signed = nodes - txn.locked_out_count();
            event(
                "lock.init",
                SUBJECT,
                format!("trusted keys: {keys}, signed nodes: {signed} of {nodes}, head {genesis}"),
            )
        }
        LockEdit::Append { .. } if txn.touched().lock => {
            event("lock.update", SUBJECT, describe_update(txn.before().lock_log()?, txn.lock_log()?))
        }
        LockEdit::Sign { signature, .. } => {
            let node = txn.node_by_key(&signature.node_key()).filter(|node| has_new_signature(txn, node.id))?;
            event("node.sign", Subject::node(txn, node.id), format!("with {}", signature.signer()))
        }
        LockEdit::Disable { .. } => event("lock.disable", SUBJECT, ""),
        LockEdit::Append { .. }
        | LockEdit::BeginInit { .. }
        | LockEdit::StageSignatures { .. }
        | LockEdit::Present { .. } => None,
    }
}

/// Describes the net effect of new entries, because a checkpoint or a fork can change any number of keys.
fn describe_update(old: &Log, new: &Log) -> String {
    if old.head() == new.head() {
        return "stored a losing branch, which has no effect".into();
    }
    let mut parts = Vec::new();
    parts.extend((!new.is_active(&old.head())).then(|| "switched to another branch".into()));
    parts.extend(new.keys().filter(|key| !old.trusts(&key.public)).map(|key| format!("added {}", key.public)));
    parts.extend(old.keys().filter(|key| !new.trusts(&key.public)).map(|key| format!("removed {}", key.public)));
    parts.push(format!("head {}", new.head()));
    parts.join(", ")
}
