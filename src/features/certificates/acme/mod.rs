//! Obtains the main listener's certificate from an ACME CA such as Let's Encrypt.
//!
//! The leader orders the certificate (`order`), any replica responds to the CA's challenges (`challenge`), and all
//! replicas serve the same certificate. The order and its failures are stored in the replicated state, so the backoff
//! (`schedule`) survives leader changes and restarts. The certificate is renewed when the CA recommends it
//! (`renewal_info`). The domains of published applications get their certificates in the same way (`applications`).
//!
//! # Design
//!
//! The account key, the order, the challenge and the certificate are replicated, with private keys encrypted by the
//! data key. The leader stores the result of each step before it sends the next request to the CA, so a new leader
//! continues the same order. Failures and the time of the next attempt are stored too, because CAs rate-limit failed
//! attempts. The CA's suggested renewal time is not stored, so each new leader fetches it again. Every replica answers
//! challenges and serves the certificate from its own view. Certificates are stored per CA and host name, so replicas
//! that are reconfigured one at a time don't replace each other's orders.
//!
//! If an order fails, `cluster status` and the leader's log show the CA's error. CAs limit failed attempts, so the
//! cluster retries after 1, 10 and 100 minutes and then daily, or more often when the certificate is about to expire.
//! `systemctl reload quorumscale` retries immediately. Until the first certificate is issued, `listen_addr` accepts no
//! connections, but the admin socket works.

mod applications;
mod certificate_cache;
mod challenge;
mod order;
mod registration;
mod renewal_info;
mod schedule;
#[cfg(test)]
mod tests;
mod transport;

pub use applications::AppCertificates;
pub use challenge::ACME_TLS;

use super::certificate_expiry::not_after;
use super::served_certificate::{self, ServedCertificate};
use order::{CERTIFICATE_KEY, OrderAttempt, OrderError};
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::AcmeChallenge;
use quorumscale_config::https::Https;
use quorumscale_state::{Certificate, CertificateId, CertificateStep, Command, IssuedCertificate, Time};
use quorumscale_util::live::Live;
use renewal_info::RenewalInfo;
use rustls::sign::CertifiedKey;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use transport::AcmeHttp;

/// How often a replica checks for a new certificate, a problem to report, or an order that is due.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The retry delay after a local failure. Unlike CA failures, these aren't recorded in the state.
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// Obtains, renews and serves the certificate for `tls_letsencrypt_hostname`.
#[derive(Clone)]
pub struct Acme {
    cluster: Cluster,
    config: quorumscale_config::Acme,
    https: Live<Https>,
    id: CertificateId,
    served: Arc<ServedCertificate>,
}

impl Acme {
    pub fn new(config: &quorumscale_config::Acme, https: Live<Https>, cluster: &Cluster) -> Self {
        let id = CertificateId { directory: config.directory.clone(), host_name: config.host_name.clone() };
        Self { cluster: cluster.clone(), config: config.clone(), https, id, served: Arc::default() }
    }

    /// Returns the acceptor for the main listener. Handshakes fail until there is a certificate.
    pub fn acceptor(&self) -> TlsAcceptor {
        match self.config.challenge {
            AcmeChallenge::Http(_) | AcmeChallenge::Dns => served_certificate::acceptor(self.served.clone(), &[]),
            AcmeChallenge::TlsAlpn => {
                let resolver =
                    challenge::CertificateResolver { served: self.served.clone(), cluster: self.cluster.clone() };
                served_certificate::acceptor(Arc::new(resolver), &[challenge::ACME_TLS])
            }
        }
    }

    /// Returns the routes for `tls_letsencrypt_listen`.
    pub fn router(&self, server_url: &str) -> axum::Router {
        challenge::router(self.cluster.clone(), server_url.into())
    }

    /// Serves the current certificate, reports problems with it, and orders a new one while this replica is the leader.
    /// Runs until `stop` is canceled. Notifying `reload` triggers the next attempt immediately.
    pub async fn follow(self, reload: Arc<Notify>, stop: CancellationToken) {
        tokio::join!(self.serve_current(&reload, &stop), self.order_when_due(&stop));
    }

    async fn serve_current(&self, reload: &Notify, stop: &CancellationToken) {
        if self.record().issued.is_none() {
            tracing::info!(
                "no certificate for {} yet: the leader will order one from {}. Until it is issued, TLS handshakes on \
                 listen_addr fail",
                self.id.host_name,
                self.id.directory
            );
        }
        let help = "Number of consecutive failed attempts to obtain the main listener's certificate.";
        metrics::describe_gauge!("quorumscale_certificate_failures", help);
        let (mut seen, mut provider) = (None, self.https.get().provider);
        loop {
            if std::mem::replace(&mut provider, self.https.get().provider) != provider && self.cluster.is_leader() {
                self.try_now().await;
            }
            let record = self.record();
            if record.issued != seen {
                self.install(record.issued.as_ref());
                seen.clone_from(&record.issued);
            }
            let trouble = trouble(&self.id, &record);
            metrics::gauge!("quorumscale_certificate_failures")
                .set(record.trouble.as_ref().map_or(0, |trouble| trouble.failures));
            self.cluster.report(Concern::Certificate, trouble);
            tokio::select! {
                () = tokio::time::sleep(POLL_INTERVAL) => {}
                () = reload.notified() => self.try_now().await,
                () = stop.cancelled() => return,
            }
        }
    }

    fn record(&self) -> Certificate {
        self.cluster.view().certificate(&self.id).map(|record| Certificate::clone(record)).unwrap_or_default()
    }

    fn install(&self, issued: Option<&IssuedCertificate>) {
        let Some(issued) = issued else { return };
        let Some(key) = self.cluster.unseal(CERTIFICATE_KEY, &issued.key) else { return };
        match open(&self.id, &issued.chain, &key) {
            Ok((key, _)) => {
                self.served.set(key);
                tracing::info!(until = %issued.not_after, "serving the certificate for {}", self.id.host_name);
            }
            Err(error) => tracing::error!("failed to load the new certificate, keeping the current one: {error}"),
        }
    }

    /// Clears the backoff so that a failed order is retried now, because an administrator may have fixed the problem.
    async fn try_now(&self) {
        if self.record().trouble.is_some() {
            let command = Command::AdvanceCertificate { id: self.id.clone(), step: CertificateStep::TryNow };
            if let Err(error) = self.cluster.write(command).await {
                tracing::warn!("failed to schedule an immediate certificate retry: {error}");
            }
        }
    }

    async fn order_when_due(&self, stop: &CancellationToken) {
        let mut leads = self.cluster.leadership();
        let mut info = RenewalInfo::default();
        loop {
            tokio::select! {
                () = tokio::time::sleep(POLL_INTERVAL) => {}
                () = stop.cancelled() => return,
            }
            if !self.cluster.is_leader() || !self.cluster.is_production() {
                info = RenewalInfo::default();
                continue;
            }
            let (record, now) = (self.record(), self.cluster.now());
            let renewal = match &record.issued {
                None => now,
                Some(issued) => tokio::select! {
                    at = info.renewal(&self.id.directory, issued, now) => at,
                    () = stop.cancelled() => return,
                },
            };
            if !is_due(&record, renewal, now) {
                continue;
            }
            tokio::select! {
                () = self.attempt(&record) => {}
                _ = leads.wait_for(|leads| !leads) => {}
                () = stop.cancelled() => return,
            }
        }
    }

    async fn attempt(&self, record: &Certificate) {
        let attempt = OrderAttempt {
            cluster: self.cluster.clone(),
            config: self.config.clone(),
            https: self.https.get(),
            id: self.id.clone(),
            client: AcmeHttp::new(),
        };
        let step = match attempt.run(record).await {
            Ok(issued) => CertificateStep::Issued(issued),
            Err(OrderError::Local(reason)) => {
                tracing::warn!("failed to order a certificate for {}: {reason}", self.id.host_name);
                return tokio::time::sleep(RETRY_DELAY).await;
            }
            Err(OrderError::Ca { reason, ends_order, retry_delay }) => {
                let now = self.cluster.now();
                let failures = record.trouble.as_ref().map_or(0, |trouble| trouble.failures) + 1;
                let end = record.issued.as_ref().map(|issued| issued.not_after);
                // An admin may have corrected the settings while this attempt used the old ones.
                let is_outdated = attempt.https != self.https.get() && retry_delay.is_none();
                let next =
                    if is_outdated { now } else { schedule::retry(now, failures, end, retry_delay, rand::random()) };
                CertificateStep::Failed { reason, next, ends_order }
            }
        };
        if let Err(error) = self.cluster.write(Command::AdvanceCertificate { id: self.id.clone(), step }).await {
            tracing::warn!("failed to store the result of the certificate order for {}: {error}", self.id.host_name);
            return tokio::time::sleep(RETRY_DELAY).await;
        }
        if let Some(failure) = self.record().failure(&self.id) {
            tracing::error!("{failure}");
        }
    }
}

/// Returns whether a certificate should be ordered now. `renewal` is the time at which renewal becomes due.
fn is_due(record: &Certificate, renewal: Time, now: Time) -> bool {
    renewal <= now && record.trouble.as_ref().is_none_or(|trouble| trouble.next <= now)
}

/// Returns the problem to report to administrators, if any.
fn trouble(id: &CertificateId, record: &Certificate) -> Option<String> {
    Some(format!("{}, or send SIGHUP to retry now", record.failure(id)?))
}

/// An error that prevents a certificate from being served.
#[derive(Debug, thiserror::Error)]
enum UnusableCertificate {
    #[error(transparent)]
    Invalid(#[from] quorumscale_derp::CertificateError),
    #[error("cannot read the certificate's expiry time")]
    NoExpiry,
}

/// Returns the certificate to serve and its expiry time.
fn open(id: &CertificateId, chain: &str, key: &[u8]) -> Result<(CertifiedKey, Time), UnusableCertificate> {
    let origin = Path::new(&id.host_name);
    let certificate = quorumscale_derp::Certificate::from_pem(origin, chain.as_bytes(), key)?;
    let key = certificate.certified_key()?;
    let end = key.cert.first().and_then(|first| not_after(first)).ok_or(UnusableCertificate::NoExpiry)?;
    Ok((key, end))
}
