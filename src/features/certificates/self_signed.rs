//! The cluster's own certificate, which protects the console on a listener that has no other.
//!
//! No CA vouches for it, so a browser asks once whether to accept it. It is replicated, so that the browser doesn't ask
//! again after a failover.

use crate::served_certificate::acceptor;
use arc_swap::ArcSwap;
use quorumscale_cluster::Cluster;
use quorumscale_derp::Certificate;
use quorumscale_state::{CertificateId, CertificateStep, Command, IssuedCertificate, Time};
use quorumscale_util::sensitive::Sensitive;
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use sha2::{Digest, Sha256};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio_rustls::TlsAcceptor;

const SEALED_FOR: &str = "self-signed certificate key";
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Browsers remember the certificate itself, so a renewal would only make them ask again.
const LAST_YEAR: i32 = 2049;

/// Serves the cluster's certificate, or this replica's proposal until the cluster has stored one.
#[derive(Debug)]
pub struct SelfSigned {
    served: ArcSwap<CertifiedKey>,
    proposed_chain: String,
    proposed_key: Sensitive<String>,
}

/// An error from generating or loading the certificate.
#[derive(Debug, thiserror::Error)]
pub enum SelfSignedError {
    #[error(transparent)]
    Generate(#[from] rcgen::Error),
    #[error(transparent)]
    Load(#[from] quorumscale_derp::CertificateError),
}

fn id() -> CertificateId {
    CertificateId { directory: "self-signed".into(), host_name: "console.invalid".into() }
}

fn open(chain: &str, key: &[u8]) -> Result<Arc<CertifiedKey>, SelfSignedError> {
    let certificate = Certificate::from_pem(Path::new("the cluster's certificate"), chain.as_bytes(), key)?;
    Ok(Arc::new(certificate.certified_key()?))
}

impl SelfSigned {
    /// Generates a proposal for these names and addresses.
    pub fn new(hosts: Vec<String>) -> Result<Arc<Self>, SelfSignedError> {
        let mut params = CertificateParams::new(hosts)?;
        params.distinguished_name.push(DnType::CommonName, "Quorumscale console");
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        params.not_before = rcgen::date_time_ymd(2020, 1, 1);
        params.not_after = rcgen::date_time_ymd(LAST_YEAR, 12, 31);
        let key = quorumscale_util::tls::generate_key()?;
        let (proposed_chain, proposed_key) = (params.self_signed(&key)?.pem(), Sensitive::new(key.serialize_pem()));
        let served = ArcSwap::new(open(&proposed_chain, proposed_key.as_bytes())?);
        Ok(Arc::new(Self { served, proposed_chain, proposed_key }))
    }

    pub fn acceptor(self: &Arc<Self>) -> TlsAcceptor {
        acceptor(self.clone(), &[])
    }

    /// Returns the SHA-256 hash of the served certificate in hexadecimal, as browsers show it.
    pub fn fingerprint(&self) -> String {
        let hash = Sha256::digest(&self.served.load().cert[0]);
        hash.iter().map(|byte| format!("{byte:02X}")).collect::<Vec<_>>().join(":")
    }

    /// Stores the proposal unless the cluster has a certificate, and serves the stored one. Never returns, because the
    /// proposal of a replica that started at the same time can replace it.
    pub async fn follow(self: Arc<Self>, cluster: Cluster) {
        let mut installed = None;
        loop {
            match cluster.view().certificate(&id()).and_then(|record| record.issued.clone()) {
                None => self.propose(&cluster).await,
                Some(stored) if installed.as_ref() == Some(&stored) => {}
                Some(stored) => {
                    match cluster.unseal(SEALED_FOR, &stored.key).map(|key| open(&stored.chain, &key)) {
                        Some(Ok(certificate)) => self.served.store(certificate),
                        Some(Err(error)) => tracing::error!("{error}"),
                        // `unseal` has logged the reason.
                        None => {}
                    }
                    installed = Some(stored);
                }
            }
            cluster.metronome().tick(CHECK_INTERVAL).await;
        }
    }

    async fn propose(&self, cluster: &Cluster) {
        // A replica that has just joined may not have received the certificate yet.
        if !cluster.linearizable().await.is_ok_and(|view| view.certificate(&id()).is_none()) {
            return;
        }
        let Some(key) = cluster.seal(SEALED_FOR, self.proposed_key.as_bytes()) else { return };
        let not_after = Time(rcgen::date_time_ymd(LAST_YEAR, 12, 31).unix_timestamp() * 1000);
        let issued = IssuedCertificate { chain: self.proposed_chain.clone(), key, not_after, renew_at: not_after };
        let command = Command::AdvanceCertificate { id: id(), step: CertificateStep::Issued(issued) };
        if let Err(error) = cluster.write(command).await {
            tracing::debug!(%error, "failed to store the cluster's certificate, will retry");
        }
    }
}

impl ResolvesServerCert for SelfSigned {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.served.load_full())
    }
}
