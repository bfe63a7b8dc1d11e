//! The main listener's certificate, which is loaded from files or obtained from a CA.

use crate::certificate_expiry::not_after;
use arc_swap::ArcSwapOption;
use quorumscale_state::Time;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use std::sync::Arc;
use tokio_rustls::TlsAcceptor;

/// The certificate presented to new connections. Replacing it does not affect existing connections. TLS handshakes fail
/// until a certificate is set.
#[derive(Debug, Default)]
pub struct ServedCertificate(ArcSwapOption<CertifiedKey>);

impl ServedCertificate {
    /// Replaces the served certificate. Returns whether it differs from the previous one.
    pub fn set(&self, key: CertifiedKey) -> bool {
        if self.0.load().as_ref().is_some_and(|served| served.cert == key.cert) {
            return false;
        }
        measure(&key);
        self.0.store(Some(Arc::new(key)));
        true
    }

    /// Returns the certificate, or `None` if there is none yet.
    pub fn get(&self) -> Option<Arc<CertifiedKey>> {
        self.0.load_full()
    }

    /// Returns the certificate's expiry time.
    pub fn end(&self) -> Option<Time> {
        not_after(self.get()?.cert.first()?)
    }
}

impl ResolvesServerCert for ServedCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.get()
    }
}

/// Returns a TLS 1.2 and 1.3 acceptor that uses `certificates` and offers HTTP/1.1 and `protocols` through ALPN.
pub fn acceptor(certificates: Arc<dyn ResolvesServerCert>, protocols: &[&[u8]]) -> TlsAcceptor {
    let provider = quorumscale_util::tls::provider();
    let mut config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring supports the default TLS versions")
        .with_no_client_auth()
        .with_cert_resolver(certificates);
    config.alpn_protocols = [&b"http/1.1"[..]].iter().chain(protocols).map(|protocol| protocol.to_vec()).collect();
    TlsAcceptor::from(Arc::new(config))
}

/// Updates the certificate expiry metric, so that monitoring can detect a failed renewal.
fn measure(key: &CertifiedKey) {
    let name = "quorumscale_certificate_not_after_timestamp_seconds";
    metrics::describe_gauge!(name, "Unix time at which the main listener's certificate expires.");
    if let Some(end) = key.cert.first().and_then(|certificate| not_after(certificate)) {
        metrics::gauge!(name).set(end.0 as f64 / 1000.0);
    }
}
