//! The cryptography of TLS connections, and the certificates that outgoing connections trust.

use crate::certificate::CertificateFields;
use crate::certificate_verifier::CertificateVerifier;
use crate::processor::IS_FAST;
use crate::time::Time;
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, ring};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, Error, RootCertStore};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Once, PoisonError};

/// The CA bundles of Debian, Red Hat (two), SUSE and Alpine.
const SYSTEM_BUNDLES: [&str; 5] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// Returns the cryptography for every TLS connection. It prefers a post-quantum key exchange, which keeps recorded
/// traffic secret. Recent clients offer that key share first, and declining it would also cost them a round trip.
pub fn provider() -> Arc<CryptoProvider> {
    #[expect(deprecated, reason = "ring lacks a post-quantum key exchange, which is added here")]
    let mut provider = ring::default_provider();
    if *IS_FAST {
        provider.kx_groups.insert(0, rustls_graviola::kx::X25519MLKEM768);
    }
    Arc::new(provider)
}

/// Generates the key of a certificate. Every client supports P-256, and a handshake with P-384 costs many times more.
pub fn generate_key() -> Result<rcgen::KeyPair, rcgen::Error> {
    rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}

/// Returns a configuration that accepts the servers that `verifier` accepts.
pub fn client_config(verifier: Arc<CertificateVerifier>) -> ClientConfig {
    ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect("ring should support the default TLS versions")
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth()
}

/// A set of trusted certificates. The default has Mozilla's CAs.
#[derive(Debug)]
pub struct TrustStore {
    roots: RootCertStore,
    /// The certificates from files, which a server may also present as its own.
    local: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

/// A file or directory of CAs that could not be loaded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TrustError {
    #[error("cannot use {variable} {}: {error}: correct or unset the variable", path.display())]
    Variable { variable: &'static str, path: PathBuf, error: io::Error },
    #[error("cannot read the CAs in {}: {error}: repair the file, or set SSL_CERT_FILE to another", path.display())]
    SystemBundle { path: PathBuf, error: io::Error },
}

impl Default for TrustStore {
    fn default() -> Self {
        Self {
            roots: webpki_roots::TLS_SERVER_ROOTS.iter().cloned().collect(),
            local: Vec::new(),
            algorithms: provider().signature_verification_algorithms,
        }
    }
}

impl TrustStore {
    /// Adds `SSL_CERT_DIR`, and `SSL_CERT_FILE` or else the system bundle, to Mozilla's CAs. Logs any errors.
    pub fn system() -> Self {
        let (store, problems) = Self::load_system();
        log(&problems);
        store
    }

    /// Like [`TrustStore::system`], but returns the errors instead of logging them.
    pub(crate) fn load_system() -> (Self, Vec<TrustError>) {
        Self::with_local(variable("SSL_CERT_FILE"), variable("SSL_CERT_DIR"))
    }

    pub(crate) fn with_local(file: Option<OsString>, directories: Option<OsString>) -> (Self, Vec<TrustError>) {
        let (mut store, mut problems, mut loaded) = (Self::default(), Vec::new(), BTreeSet::new());
        // OpenSSL's directories have two links to each certificate.
        let mut add = |file: &Path| if loaded.insert(file.canonicalize()?) { store.add(file) } else { Ok(()) };
        let unusable = |variable, path, error| TrustError::Variable { variable, path, error };
        if let Some(path) = file.map(PathBuf::from) {
            problems.extend(add(&path).err().map(|error| unusable("SSL_CERT_FILE", path, error)));
        } else {
            // A minimal container has no bundle.
            for path in SYSTEM_BUNDLES.into_iter().map(PathBuf::from).filter(|bundle| bundle.exists()) {
                let Err(error) = add(&path) else { break };
                problems.push(TrustError::SystemBundle { path, error });
            }
        }
        for directory in directories.iter().flat_map(std::env::split_paths) {
            let errors = match directory.read_dir() {
                Ok(entries) => entries.filter_map(|entry| add(&entry.ok()?.path()).err()).filter(is_outage).collect(),
                Err(error) => vec![error],
            };
            problems.extend(errors.into_iter().next().map(|error| unusable("SSL_CERT_DIR", directory, error)));
        }
        (store, problems)
    }

    /// Returns Mozilla's CAs plus the certificates in `file`.
    pub fn with_file(file: &Path) -> io::Result<Self> {
        let mut store = Self::default();
        store.add(file).map(|()| store)
    }

    /// Returns a store that trusts nothing but the certificates in this PEM text.
    pub fn only(pem: &str) -> io::Result<Self> {
        let mut store = Self { roots: RootCertStore::empty(), ..Self::default() };
        store.add_pem(pem).map(|()| store)
    }

    fn add(&mut self, file: &Path) -> io::Result<()> {
        self.add_pem(&crate::text_file::read_pem(file)?)
    }

    fn add_pem(&mut self, text: &str) -> io::Result<()> {
        check_bundle(text)?;
        let certificates: Vec<_> = CertificateDer::pem_slice_iter(text.as_bytes()).flatten().collect();
        self.roots.add_parsable_certificates(certificates.iter().cloned());
        self.local.extend(certificates);
        Ok(())
    }

    /// Returns a configuration that verifies servers against this store.
    pub fn client_config(self) -> ClientConfig {
        client_config(self.verifier())
    }

    pub fn verifier(self) -> Arc<CertificateVerifier> {
        Arc::new(CertificateVerifier::with_name(
            &provider(),
            Box::new(move |certificate, chain, name, now| self.verify(certificate, chain, name, now)),
        ))
    }

    /// Checks that a server's certificate is trusted, and valid for a name at a time.
    pub fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        if self.local.contains(certificate) {
            return verify_local(certificate, name, now);
        }
        let parsed = ParsedCertificate::try_from(certificate)?;
        verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, chain, now, self.algorithms.all)?;
        verify_server_name(&parsed, name)
    }
}

/// Returns the problems with `SSL_CERT_FILE` and `SSL_CERT_DIR`, without loading their certificates.
pub(crate) fn problems() -> Vec<TrustError> {
    problems_with(variable("SSL_CERT_FILE"), variable("SSL_CERT_DIR"))
}

fn problems_with(file: Option<OsString>, directories: Option<OsString>) -> Vec<TrustError> {
    let file = file.map(PathBuf::from).map(|path| ("SSL_CERT_FILE", check_file(&path), path));
    let directories = directories.iter().flat_map(std::env::split_paths);
    let results = file.into_iter().chain(directories.map(|path| ("SSL_CERT_DIR", path.read_dir().map(drop), path)));
    let problem = |(variable, result, path): (_, io::Result<()>, _)| {
        result.err().map(|error| TrustError::Variable { variable, path, error })
    };
    results.filter_map(problem).collect()
}

/// Logs [`problems`] once for each process.
pub(crate) fn log_problems() {
    static CHECKED: Once = Once::new();
    CHECKED.call_once(|| log(&problems()));
}

/// Logs the problems that are new, because they are found again for every connection until they are fixed.
pub(crate) fn log(problems: &[TrustError]) {
    static LOGGED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let mut logged = LOGGED.lock().unwrap_or_else(PoisonError::into_inner);
    for problem in problems.iter().filter(|problem| logged.insert(problem.to_string())) {
        tracing::warn!("{problem}");
    }
}

/// Returns true for a system error, such as running out of file descriptors. Other errors are expected, because
/// OpenSSL's directories also contain keys, subdirectories and broken links.
fn is_outage(error: &io::Error) -> bool {
    use io::ErrorKind::{IsADirectory, NotFound, PermissionDenied};
    error.raw_os_error().is_some() && !matches!(error.kind(), IsADirectory | NotFound | PermissionDenied)
}

fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

fn check_file(file: &Path) -> io::Result<()> {
    check_bundle(&crate::text_file::read_pem(file)?)
}

/// Accepts a bundle that is empty or has at least one root. Bundles often contain a few that cannot be parsed.
fn check_bundle(text: &str) -> io::Result<()> {
    let is_root = |certificate| RootCertStore::empty().add(certificate).is_ok();
    if text.is_empty() || CertificateDer::pem_slice_iter(text.as_bytes()).flatten().any(is_root) {
        return Ok(());
    }
    Err(io::Error::other("the file contains no PEM certificate"))
}

/// Describes a failed handshake.
pub(crate) fn explain(error: &io::Error) -> String {
    match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        // A self-signed CA certificate is reported as `Other`.
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::Other(_))) => {
            "the certificate is not trusted: add it or its CA to SSL_CERT_FILE or the system bundle".into()
        }
        _ => error.to_string(),
    }
}

/// Why a certificate is not valid now. The message completes the phrase "the certificate".
#[derive(Debug, thiserror::Error)]
pub enum ValidityError {
    #[error("is malformed")]
    Malformed,
    #[error("is not valid until {0}")]
    NotYet(Time),
    #[error("expired at {0}")]
    Expired(Time),
}

/// Checks that a certificate is valid at this time.
pub fn check_validity(certificate: &CertificateDer<'_>, now: Time) -> Result<(), ValidityError> {
    let parsed = CertificateFields::parse(certificate).ok_or(ValidityError::Malformed)?;
    match [parsed.not_before, parsed.not_after] {
        [start, _] if now < start => Err(ValidityError::NotYet(start)),
        [_, end] if now > end => Err(ValidityError::Expired(end)),
        _ => Ok(()),
    }
}

/// Checks the validity period and name of a certificate that is itself trusted. `openssl req -x509` marks its output as
/// a CA and puts the host only in the common name, and the Web PKI rules allow neither.
pub fn verify_local(certificate: &CertificateDer<'_>, name: &ServerName<'_>, now: UnixTime) -> Result<(), Error> {
    let parsed = CertificateFields::parse(certificate).ok_or(CertificateError::BadEncoding)?;
    let now = Time(1000 * now.as_secs().cast_signed());
    if now < parsed.not_before {
        return Err(CertificateError::NotValidYet.into());
    }
    if now > parsed.not_after {
        return Err(CertificateError::Expired.into());
    }
    if !parsed.has_alternative_names
        && parsed.common_names.iter().any(|common| common.eq_ignore_ascii_case(&name.to_str()))
    {
        return Ok(());
    }
    verify_server_name(&ParsedCertificate::try_from(certificate)?, name)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use rustls::{NamedGroup, ServerConfig};
    use std::time::Duration;
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    /// A server with a certificate like those from `openssl req -x509 -subj /CN=hooks.test`.
    pub struct SelfSigned {
        certificate: CertificateDer<'static>,
        pub pem: String,
        pub trust: TrustStore,
        pub acceptor: TlsAcceptor,
    }

    pub fn self_signed(alternative_names: Vec<String>) -> SelfSigned {
        let mut params = rcgen::CertificateParams::new(alternative_names).unwrap();
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        params.distinguished_name.push(rcgen::DnType::CommonName, "hooks.test");
        let key = generate_key().unwrap();
        let certificate = params.self_signed(&key).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, certificate.pem()).unwrap();
        let config = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions().unwrap();
        let config = config
            .with_no_client_auth()
            .with_single_cert(vec![certificate.der().clone()], key.serialize_der().try_into().unwrap());
        SelfSigned {
            certificate: certificate.der().clone(),
            pem: certificate.pem(),
            trust: TrustStore::with_file(file.path()).unwrap(),
            acceptor: Arc::new(config.unwrap()).into(),
        }
    }

    #[test]
    fn trusted_certificate_needs_the_right_name_and_time() {
        let (plain, named) = (self_signed(vec![]), self_signed(vec!["other.test".into()]));
        let accepts = |store: &SelfSigned, server: &SelfSigned, name: &str, now| {
            store.trust.verify(&server.certificate, &[], &name.try_into().unwrap(), now).is_ok()
        };
        let now = UnixTime::now();
        assert!(accepts(&plain, &plain, "hooks.test", now) && accepts(&named, &named, "other.test", now));
        assert!(!accepts(&plain, &plain, "other.test", now));
        assert!(!accepts(&named, &named, "hooks.test", now), "alternative names override the common name");
        assert!(!accepts(&plain, &named, "other.test", now), "another certificate");
        for seconds in [0, 1 << 40] {
            assert!(!accepts(&plain, &plain, "hooks.test", UnixTime::since_unix_epoch(Duration::from_secs(seconds))));
        }
    }

    #[test]
    fn local_certificates_are_loaded_once_and_problems_are_named() {
        let dir = tempfile::tempdir().unwrap();
        let [root, link, notes, missing] =
            ["root.pem", "1a2b3c4d.0", "notes", "missing"].map(|name| dir.path().join(name));
        let certificate = rcgen::generate_simple_self_signed(["ca.test".into()]).unwrap().cert;
        std::fs::write(&root, certificate.pem()).unwrap();
        std::os::unix::fs::symlink(&root, link).unwrap();
        std::fs::write(&notes, "not a certificate").unwrap();
        let directories = std::env::join_paths([missing.as_path(), dir.path()]).ok();

        for file in [&root, &notes, &missing] {
            let (store, _) = TrustStore::with_local(Some(file.into()), directories.clone());
            assert_eq!(store.local, [certificate.der().clone()], "{file:?}");
        }
        assert_eq!(TrustStore::with_local(Some(root.clone().into()), None).0.local, [certificate.der().clone()]);
        let while_loading = |file, directories| TrustStore::with_local(file, directories).1;
        for find_problems in [problems_with, while_loading] {
            assert!(find_problems(Some(root.clone().into()), Some(dir.path().into())).is_empty());
            let problems = find_problems(Some(notes.clone().into()), directories.clone());
            let named: Vec<_> = problems.iter().map(|problem| problem.to_string()).collect();
            assert_eq!(named.len(), 2, "{named:?}");
            assert!(named[0].starts_with(&format!("cannot use SSL_CERT_FILE {}: ", notes.display())), "{named:?}");
            assert!(named[1].starts_with(&format!("cannot use SSL_CERT_DIR {}: ", missing.display())), "{named:?}");
        }
    }

    #[tokio::test]
    async fn connections_use_a_post_quantum_key_exchange() {
        let SelfSigned { trust, acceptor, .. } = self_signed(vec![]);
        let config = trust.client_config();
        let (near, far) = tokio::io::duplex(1 << 16);
        let connecting = TlsConnector::from(Arc::new(config)).connect("hooks.test".try_into().unwrap(), near);
        let (client, _server) = tokio::try_join!(connecting, acceptor.accept(far)).unwrap();
        let group = client.get_ref().1.negotiated_key_exchange_group().unwrap().name();
        assert_eq!(group, if *IS_FAST { NamedGroup::X25519MLKEM768 } else { NamedGroup::X25519 });
    }
}
