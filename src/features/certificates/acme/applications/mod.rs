//! Serves the certificates of published applications, which the leader orders (`ordering`).
//!
//! Each domain has its own certificate and backoff, so one that fails delays no other. There is no wildcard, because a
//! browser would reuse an application's connection for the Funnel names that it also covers.

mod ordering;
#[cfg(test)]
mod tests;

use super::order::CERTIFICATE_KEY;
use super::{POLL_INTERVAL, challenge, open};
use ordering::Orders;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::LiveConfig;
use quorumscale_state::{CertificateId, State, apps};
use quorumscale_util::supervisor::spawn_cancellable;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio_util::sync::{CancellationToken, DropGuard};

/// Selects an application's certificate by server name, and answers the CA's TLS-ALPN-01 challenges.
pub struct AppCertificates {
    cluster: Cluster,
    /// The URL of the CA's directory.
    directory: String,
    loaded: Mutex<HashMap<String, Loaded>>,
}

struct Loaded {
    chain: String,
    /// `None` if the certificate is unusable, so that it is not decrypted again for each handshake.
    key: Option<Arc<CertifiedKey>>,
}

impl AppCertificates {
    /// Starts the task that orders and renews the certificates while this replica is the leader.
    pub fn start(cluster: &Cluster, config: &LiveConfig, stop: &CancellationToken) -> Arc<Self> {
        let certificates = Arc::new(Self::new(cluster, config.borrow().ca.directory.clone()));
        spawn_cancellable(stop, certificates.clone().follow(Orders::new(cluster, config), stop.clone()));
        certificates
    }

    fn new(cluster: &Cluster, directory: String) -> Self {
        Self { cluster: cluster.clone(), directory, loaded: Mutex::default() }
    }

    async fn follow(self: Arc<Self>, orders: Arc<Orders>, stop: CancellationToken) {
        let mut tasks = HashMap::<String, DropGuard>::new();
        loop {
            self.cluster.metronome().tick(POLL_INTERVAL).await;
            let view = self.cluster.view();
            let exists = |domain: &str| apps::by_domain(&view, domain).is_some();
            self.loaded().retain(|domain, _| exists(domain));
            let leads = self.cluster.is_leader() && self.cluster.is_production();
            tasks.retain(|domain, _| leads && exists(domain));
            for app in apps::all(&view).filter(|_| leads) {
                tasks.entry(app.spec.domain.to_string()).or_insert_with_key(|domain| {
                    let stop = stop.child_token();
                    spawn_cancellable(&stop, orders.clone().maintain(domain.clone()));
                    stop.drop_guard()
                });
            }
            self.cluster.report(Concern::AppCertificates, self.failure(&view).filter(|_| leads));
        }
    }

    fn failure(&self, view: &State) -> Option<String> {
        apps::all(view).find_map(|app| {
            let id = self.id(app.spec.domain.as_str());
            let (failure, name) = (view.certificate(&id)?.failure(&id)?, app.name.label());
            Some(format!("{failure}, or run \"quorumscale apps status {name} --retry\""))
        })
    }

    /// Reads the certificate from the current view, so that it is served as soon as the status shows it.
    fn find(&self, domain: &str) -> Option<Arc<CertifiedKey>> {
        let (view, id) = (self.cluster.view(), self.id(domain));
        apps::by_domain(&view, domain)?;
        let issued = view.issued_certificate(&id)?;
        if let Some(loaded) = self.loaded().get(domain).filter(|loaded| loaded.chain == issued.chain) {
            return loaded.key.clone();
        }
        let opened = open(&id, &issued.chain, &self.cluster.unseal(CERTIFICATE_KEY, &issued.key)?);
        let opened = opened.inspect_err(|error| tracing::error!("failed to load the certificate of {domain}: {error}"));
        let key = opened.ok().map(|(key, _)| Arc::new(key));
        self.loaded().insert(domain.into(), Loaded { chain: issued.chain.clone(), key: key.clone() });
        key
    }

    fn id(&self, domain: &str) -> CertificateId {
        CertificateId { directory: self.directory.clone(), host_name: domain.into() }
    }

    fn loaded(&self) -> MutexGuard<'_, HashMap<String, Loaded>> {
        self.loaded.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ResolvesServerCert for AppCertificates {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if challenge::is_from_ca(&hello) {
            return challenge::respond(&self.cluster, &hello);
        }
        self.find(&hello.server_name()?.to_ascii_lowercase())
    }
}

impl std::fmt::Debug for AppCertificates {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AppCertificates").field("directory", &self.directory).finish_non_exhaustive()
    }
}
