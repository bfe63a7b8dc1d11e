//! The cluster's ACME certificates and pending orders.
//!
//! Everything here is replicated, so any replica can answer the CA's challenges, and a new leader can resume its
//! predecessor's order and respect earlier failures. *Sealed* values are encrypted under the cluster's data key.

use crate::apply::Transaction;
use crate::table::Certificates;
use crate::{Done, Outcome, State, Time, apps};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// How long after a missed retry a failed order counts as abandoned.
const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 3600);

/// Identifies a certificate by CA and host name. Changing either leaves the old certificate in place, so replicas can
/// be reconfigured one at a time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CertificateId {
    /// The URL of the CA's directory.
    pub directory: String,
    /// The host name, in lowercase.
    pub host_name: String,
}

/// The state of a configured certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// The ACME account key, as sealed PKCS#8.
    pub account_key: Option<String>,
    /// The certificate to serve, once one has been issued.
    pub issued: Option<IssuedCertificate>,
    /// The pending order.
    pub order: Option<CertificateOrder>,
    /// The failures since the last success.
    pub trouble: Option<CertificateFailure>,
}

impl Certificate {
    /// Describes the last failure, and when the next attempt is.
    pub fn failure(&self, id: &CertificateId) -> Option<String> {
        let (trouble, name) = (self.trouble.as_ref()?, &id.host_name);
        let summary = match &self.issued {
            None => format!("there is no certificate for {name}"),
            Some(issued) => {
                format!("the certificate for {name}, which expires at {}, could not be renewed", issued.not_after)
            }
        };
        let next = trouble.next.to_jiff().strftime("%Y-%m-%dT%H:%M:%SZ");
        Some(format!("{summary}: {}. The next attempt is at {next}", trouble.reason))
    }
}

/// A certificate issued by the CA.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuedCertificate {
    /// The PEM-encoded certificate chain.
    pub chain: String,
    /// The certificate's private key, PEM-encoded and sealed.
    pub key: String,
    pub not_after: Time,
    /// When to start renewal, unless the CA suggests another time.
    pub renew_at: Time,
}

/// An order placed with the CA.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateOrder {
    /// The order's URL at the CA.
    pub url: String,
    /// The private key for the requested certificate, PEM-encoded and sealed.
    pub key: String,
    /// The challenge that proves control of the host name, once the CA has sent it.
    pub challenge: Option<CertificateChallenge>,
}

/// An ACME challenge and its response (RFC 8555, section 8). Neither is secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateChallenge {
    pub token: String,
    /// The key authorization.
    pub answer: String,
}

/// Failed attempts to obtain a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateFailure {
    /// The number of consecutive failures.
    pub failures: u32,
    /// The cause of the last failure, and how to fix it.
    pub reason: String,
    /// The earliest time for the next attempt.
    pub next: Time,
}

/// A state transition of a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CertificateStep {
    /// Stores the [`Certificate::account_key`], unless there is one, which the CA may already know.
    Account(String),
    /// Stores a new order, or adds its challenge.
    Ordered(CertificateOrder),
    /// Stores the issued certificate and clears the order and failures. Also deletes expired or never-issued
    /// certificates for other names and CAs.
    Issued(IssuedCertificate),
    /// Records a failed attempt.
    Failed {
        reason: String,
        next: Time,
        /// Whether to abandon the order.
        ends_order: bool,
    },
    /// Cancels the backoff so that the next attempt starts immediately.
    TryNow,
}

impl State {
    /// Returns the state of a certificate, or `None` if it has not been requested yet.
    pub fn certificate(&self, id: &CertificateId) -> Option<&Arc<Certificate>> {
        self.tables.certificates.get(id)
    }

    /// Returns the certificate to serve for `id`. While the CA is being changed, that is the previous CA's.
    pub fn issued_certificate(&self, id: &CertificateId) -> Option<&IssuedCertificate> {
        self.certificate(id).and_then(|own| own.issued.as_ref()).or_else(|| {
            let others = self.certificates().filter(|(other, _)| other.host_name == id.host_name);
            others.filter_map(|(_, other)| other.issued.as_ref()).max_by_key(|issued| issued.not_after)
        })
    }

    /// Returns all certificates that have been requested and not yet pruned.
    pub fn certificates(&self) -> impl Iterator<Item = (&CertificateId, &Arc<Certificate>)> + '_ {
        self.tables.certificates.iter()
    }
}

pub(crate) fn advance(txn: &mut Transaction, id: &CertificateId, step: &CertificateStep) -> Outcome {
    let mut certificate = txn.certificate(id).map(|existing| Certificate::clone(existing)).unwrap_or_default();
    match step {
        CertificateStep::Account(_) if certificate.account_key.is_some() && txn.has_current_rules() => {}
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

/// Deletes all certificates that have expired or were never issued, except `id` and those of applications.
fn prune_unusable(txn: &mut Transaction, id: &CertificateId) {
    let now = txn.now();
    let is_for_app = |id: &CertificateId| apps::by_domain(txn, &id.host_name).is_some();
    let is_unusable = |existing: &Certificate| existing.issued.as_ref().is_none_or(|issued| issued.not_after <= now);
    // The main listener may be waiting for its certificate while an application gets one.
    let is_awaited = |existing: &Certificate| match &existing.trouble {
        Some(failure) => now < failure.next + ABANDONED_AFTER,
        None => existing.issued.is_none() || existing.order.is_some(),
    };
    let others = txn.tables.certificates.iter().filter(|(other, existing)| {
        *other != id && is_unusable(existing) && !is_for_app(other) && !(is_for_app(id) && is_awaited(existing))
    });
    let others: Vec<_> = others.map(|(other, _)| other.clone()).collect();
    others.iter().for_each(|other| txn.delete::<Certificates>(other));
}
