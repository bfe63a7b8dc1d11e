//! The cluster's ACME certificates and pending orders.
//!
//! Everything here is replicated, so any replica can answer the CA's challenges, and a new leader can resume its
//! predecessor's order and respect earlier failures. *Sealed* values are encrypted under the cluster's data key.

use super::Time;
use serde::{Deserialize, Serialize};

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
    /// Stores the [`Certificate::account_key`].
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
