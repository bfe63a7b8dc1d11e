//! Applies changes to federated identities.

use super::super::table::FederatedIdentities;
use super::super::*;
use super::audit::{AuditEvent, Subject, event};
use super::oauth::describe_access;
use super::transaction::Transaction;
use crate::refusal::Limit;

pub(crate) fn edit(txn: &mut Transaction, id: &str, edit: &FederationEdit) -> Outcome {
    let existing = txn.federated_identity(id).cloned();
    let identity = match (edit.clone(), existing) {
        (FederationEdit::Create { .. }, Some(_)) => return Err(Refused::KeyPrefixTaken),
        (FederationEdit::Create { trust, settings, creator }, None) => {
            check_room(txn)?;
            let (created, updated) = (txn.now(), txn.now());
            FederatedIdentity { id: id.into(), trust, trust_version: 1, settings, creator, created, updated }
        }
        (FederationEdit::Update { trust, settings }, Some(old)) => {
            let trust_version = old.trust_version + u64::from(trust != old.trust);
            let updated = if trust == old.trust && settings == old.settings { old.updated } else { txn.now() };
            FederatedIdentity { trust, trust_version, settings, updated, ..FederatedIdentity::clone(&old) }
        }
        (FederationEdit::Delete, Some(_)) => {
            txn.delete::<FederatedIdentities>(&id.to_owned());
            return Ok(Done::Nothing);
        }
        (FederationEdit::Update { .. } | FederationEdit::Delete, None) => {
            return Err(Refused::Missing("federated identity not found".into()));
        }
    };
    txn.put::<FederatedIdentities>(id.into(), identity.clone());
    Ok(Done::FederatedIdentity(Box::new(identity)))
}

fn check_room(txn: &Transaction) -> Result<(), Refused> {
    const MAX: usize = FederatedIdentity::MAX_COUNT;
    if txn.tables.federated_identities.len() < MAX {
        return Ok(());
    }
    Err(Limit::FederatedIdentities(MAX).into())
}

/// Describes a change for the audit log, unless it changed nothing.
pub(super) fn describe(txn: &Transaction, id: &str) -> Option<AuditEvent> {
    let (old, new) = (txn.before().federated_identity(id), txn.federated_identity(id));
    let Some(new) = new else { return event("federatedidentity.delete", Subject::client(id, old?), "") };
    let Some(old) = old else {
        return event("federatedidentity.create", Subject::client(id, new), fields(new).join("; "));
    };
    // Entries are short, so list only the changed fields.
    let changed = fields(new).into_iter().zip(fields(old)).filter(|(new, old)| new != old);
    let detail = changed.map(|(new, _)| new).collect::<Vec<_>>().join("; ");
    event("federatedidentity.update", Subject::client(id, new), detail).filter(|_| old != new)
}

/// Formats the fields that affect access, starting with the most important ones because entries are truncated.
fn fields(identity: &FederatedIdentity) -> [String; 5] {
    let TrustRules { issuer, subject, audience, claims } = &identity.trust;
    let rules: Vec<_> = claims.iter().map(|(name, pattern)| format!("{name}={pattern}")).collect();
    [
        describe_access(&identity.settings.scopes, &identity.settings.tags),
        format!("issuer {issuer}"),
        format!("subject {subject}"),
        if rules.is_empty() { "no claim rules".into() } else { format!("claims {}", rules.join(", ")) },
        format!("audience {audience}"),
    ]
}
