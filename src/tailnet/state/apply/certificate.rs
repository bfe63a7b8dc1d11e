//! Applies changes to the cluster's ACME certificates.

use super::super::table::Certificates;
use super::super::*;
use super::transaction::Transaction;

pub(super) fn advance(txn: &mut Transaction, id: &CertificateId, step: &CertificateStep) -> Outcome {
    let mut certificate = txn.certificate(id).map(|existing| Certificate::clone(existing)).unwrap_or_default();
    match step {
        CertificateStep::Account(key) => certificate.account_key = Some(key.clone()),
        CertificateStep::Ordered(order) => certificate.order = Some(order.clone()),
        CertificateStep::Issued(issued) => {
            certificate = Certificate {
                issued: Some(issued.clone()),
                account_key: certificate.account_key,
                ..Default::default()
            };
            prune_unusable(txn, id);
        }
        CertificateStep::Failed { reason, next, ends_order } => {
            let failures = certificate.trouble.map_or(0, |failure| failure.failures).saturating_add(1);
            certificate.trouble = Some(CertificateFailure { failures, reason: reason.clone(), next: *next });
            certificate.order = certificate.order.filter(|_| !ends_order);
        }
        CertificateStep::TryNow => {
            let now = txn.now();
            if let Some(failure) = &mut certificate.trouble {
                failure.next = failure.next.min(now);
            }
        }
    }
    if certificate != Certificate::default() {
        txn.put::<Certificates>(id.clone(), certificate);
    }
    Ok(Done::Nothing)
}

/// Deletes all certificates that have expired or were never issued, except `id`.
fn prune_unusable(txn: &mut Transaction, id: &CertificateId) {
    let now = txn.now();
    let is_unusable = |existing: &Certificate| existing.issued.as_ref().is_none_or(|issued| issued.not_after <= now);
    let others = txn.tables.certificates.iter().filter(|(other, existing)| *other != id && is_unusable(existing));
    let others: Vec<_> = others.map(|(other, _)| other.clone()).collect();
    others.iter().for_each(|other| txn.delete::<Certificates>(other));
}
