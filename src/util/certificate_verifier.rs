//! Server certificate verification by a function, so that each TLS client only has to state its rule.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{DigitallySignedStruct, Error, SignatureScheme};
use std::fmt;

/// Verifies server certificates with a caller-supplied function. The server must still prove possession of the
/// certificate's private key.
pub struct CertificateVerifier {
    verify: Box<Verify>,
    algorithms: WebPkiSupportedAlgorithms,
}

type Verify =
    dyn Fn(&CertificateDer<'_>, &[CertificateDer<'_>], &ServerName<'_>, UnixTime) -> Result<(), Error> + Send + Sync;

impl CertificateVerifier {
    /// Returns a verifier that calls `verify` with the server's certificate and the other
    /// certificates that the server sent.
    pub fn new(
        provider: &CryptoProvider,
        verify: impl Fn(&CertificateDer<'_>, &[CertificateDer<'_>]) -> Result<(), Error> + Send + Sync + 'static,
    ) -> Self {
        Self::with_name(provider, Box::new(move |certificate, chain, _, _| verify(certificate, chain)))
    }

    /// Like [`Self::new`], for a function that also checks the server's name and the time.
    pub(crate) fn with_name(provider: &CryptoProvider, verify: Box<Verify>) -> Self {
        Self { verify, algorithms: provider.signature_verification_algorithms }
    }
}

impl fmt::Debug for CertificateVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CertificateVerifier").finish_non_exhaustive()
    }
}

impl ServerCertVerifier for CertificateVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        (self.verify)(certificate, chain, name, now).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
