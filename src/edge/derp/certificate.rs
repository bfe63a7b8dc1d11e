//! Generates the relay's self-signed TLS certificate, and loads certificates from files.

use super::files::{self, FileError};
use quorumscale_util::text_file;
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, KeyUsagePurpose};
use rustls::client::verify_server_name;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::ParsedCertificate;
use sha2::{Digest, Sha256};
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The object identifier of the curve P-521 in a private key (RFC 5480, section 2.1.1.1).
const P_521: [u8; 7] = [0x06, 0x05, 0x2b, 0x81, 0x04, 0x00, 0x23];

/// A certificate and its private key.
pub struct Certificate {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    pinned: bool,
}

/// An error from loading or generating a certificate.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("{path:?}: {reason}")]
    Content { path: PathBuf, reason: String },
    #[error("cannot generate a certificate for {host:?}: {reason}; use a DNS name or an IP address")]
    Make { host: String, reason: String },
    #[error("invalid certificate or private key: {0}")]
    Tls(#[from] rustls::Error),
}

impl Certificate {
    /// Loads the self-signed certificate from a file (PEM, mode 0600). Creates it if the file is missing or the
    /// certificate is for another host, so that its pin stays the same as long as `host` does.
    ///
    /// `host` is the `HostName` of the relay in the DERP map. A Go client that has the pin checks the certificate's
    /// hash, that it is the only one in the chain, that it is for `HostName`, and its dates, but nothing else.
    /// (docs/contributing/protocol.md, "DERP map".)
    pub fn load_or_make(path: &Path, host: &str) -> Result<Self, CertificateError> {
        if let Some(text) = files::read(path)? {
            let certificate = Self::parse(path, text.as_bytes(), text.as_bytes(), true)?;
            if certificate.is_valid_for(host) {
                return Ok(certificate);
            }
            tracing::info!("relay certificate {path:?} is not valid for {host:?}; generating a new one");
        }
        let text = generate_pem(host)
            .map_err(|error| CertificateError::Make { host: host.into(), reason: error.to_string() })?;
        files::write(path, &text)?;
        Self::parse(path, text.as_bytes(), text.as_bytes(), true)
    }

    /// Reads a CA-signed certificate and its chain from PEM files. Clients verify it without a pin.
    pub fn from_files(cert: &Path, key: &Path) -> Result<Self, CertificateError> {
        let read =
            |path: &Path| text_file::read_pem(path).map_err(|source| FileError::Read { path: path.into(), source });
        Self::from_pem(cert, read(cert)?.as_bytes(), read(key)?.as_bytes())
    }

    /// Parses a certificate chain and key from PEM. `origin` names their source in errors.
    pub fn from_pem(origin: &Path, chain: &[u8], key: &[u8]) -> Result<Self, CertificateError> {
        Self::parse(origin, chain, key, false)
    }

    fn parse(path: &Path, chain: &[u8], key: &[u8], pinned: bool) -> Result<Self, CertificateError> {
        let content = |reason: String| CertificateError::Content { path: path.into(), reason };
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain).collect();
        // The parser's errors quote the invalid line, which is the whole key if its line breaks were lost.
        let chain = chain.map_err(|_| content("not a PEM certificate: check its BEGIN and END lines".into()))?;
        let key = PrivateKeyDer::from_pem_slice(key)
            .map_err(|_| content("no valid PEM private key for this certificate: it must not be encrypted".into()))?;
        if key.secret_der().windows(P_521.len()).any(|part| part == P_521) {
            return Err(content(
                "P-521 private keys are not supported: use a certificate with a P-256, P-384 or RSA key".into(),
            ));
        }
        match chain.len() {
            0 => Err(content("no certificate found".into())),
            n if pinned && n > 1 => Err(content(format!("expected one certificate, found {n}"))),
            _ => Ok(Self { chain, key, pinned }),
        }
    }

    /// Returns the hex SHA-256 hash of the DER-encoded certificate, for `CertName: "sha256-raw:…"` in the DERP map.
    /// Returns `None` for a CA-signed certificate.
    pub fn cert_sha256(&self) -> Option<String> {
        self.pinned.then(|| hex::encode(Sha256::digest(&self.chain[0])))
    }

    /// Returns the TLS configuration for [`super::serve_relay`]: TLS 1.2 and 1.3, HTTP/1.1.
    pub fn server_config(&self) -> Result<Arc<rustls::ServerConfig>, CertificateError> {
        let provider = quorumscale_util::tls::provider();
        let mut config = rustls::ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(self.chain.clone(), self.key.clone_key())?;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Arc::new(config))
    }

    /// Returns the certificate with its key, for a listener that can replace both at once.
    pub fn certified_key(&self) -> Result<rustls::sign::CertifiedKey, CertificateError> {
        let provider = quorumscale_util::tls::provider();
        Ok(rustls::sign::CertifiedKey::from_der(self.chain.clone(), self.key.clone_key(), &provider)?)
    }

    fn is_valid_for(&self, host: &str) -> bool {
        let Ok(name) = ServerName::try_from(host) else { return false };
        ParsedCertificate::try_from(&self.chain[0]).is_ok_and(|cert| verify_server_name(&cert, &name).is_ok())
    }
}

impl fmt::Debug for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Certificate").field("pin", &self.cert_sha256()).finish_non_exhaustive()
    }
}

/// The cause of a [`CertificateError::Make`].
#[derive(Debug, thiserror::Error)]
enum GenerateError {
    #[error(transparent)]
    Host(#[from] rustls::pki_types::InvalidDnsNameError),
    #[error(transparent)]
    Generate(#[from] rcgen::Error),
}

/// Generates a certificate and its key as a single PEM document, so that both can be replaced atomically.
fn generate_pem(host: &str) -> Result<String, GenerateError> {
    ServerName::try_from(host)?;
    // `host` becomes an IP SAN if it is an IP address, and a DNS SAN otherwise.
    let mut params = CertificateParams::new([host.to_owned()])?;
    params.distinguished_name.push(DnType::CommonName, "Quorumscale relay");
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    // Clients rely on the pin, so a shorter validity period would add no security. It would only break clients whose
    // clock is behind and servers that run for years.
    params.not_before = rcgen::date_time_ymd(2020, 1, 1);
    params.not_after = rcgen::date_time_ymd(2049, 12, 31);
    let key = quorumscale_util::tls::generate_key()?;
    let certificate = params.self_signed(&key)?;
    Ok(certificate.pem() + &key.serialize_pem())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_key_is_p256() {
        let dir = tempfile::tempdir().unwrap();
        let certificate = Certificate::load_or_make(&dir.path().join("relay.pem"), "127.0.0.1").unwrap();
        let key = certificate.certified_key().unwrap().key;
        assert!(key.choose_scheme(&[rustls::SignatureScheme::ECDSA_NISTP256_SHA256]).is_some());
    }

    #[test]
    fn pin_survives_restart() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("relay.pem");
        let pin = Certificate::load_or_make(&path, "127.0.0.1").unwrap().cert_sha256().unwrap();
        assert_eq!(pin.len(), 64);
        assert_eq!(Certificate::load_or_make(&path, "127.0.0.1").unwrap().cert_sha256().unwrap(), pin);
    }

    #[test]
    fn certificate_for_other_host_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("relay.pem");
        let mut pins = Vec::new();
        for host in ["127.0.0.1", "relay.example.com", "2001:db8::1"] {
            let certificate = Certificate::load_or_make(&path, host).unwrap();
            assert!(certificate.is_valid_for(host) && !certificate.is_valid_for("other.example.com"));
            certificate.server_config().unwrap();
            pins.push(certificate.cert_sha256());
        }
        pins.dedup();
        assert_eq!(pins.len(), 3);
    }

    #[test]
    fn certificate_from_files_has_no_pin() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("both.pem");
        Certificate::load_or_make(&path, "relay.example.com").unwrap();
        let certificate = Certificate::from_files(&path, &path).unwrap();
        assert_eq!(certificate.cert_sha256(), None);
        assert!(Certificate::from_files(&path, &dir.path().join("none")).is_err());
    }

    #[test]
    fn errors_do_not_quote_the_key() {
        let generated = rcgen::generate_simple_self_signed(["hs.example.com".to_owned()]).unwrap();
        let (chain, key) = (generated.cert.pem(), "-----BEGIN PRIVATE KEY----- hunter2");
        for chain in [chain.as_str(), key] {
            let error = Certificate::parse(Path::new("f"), chain.as_bytes(), key.as_bytes(), false).err().unwrap();
            // The parser prints the line as a list of bytes.
            assert!(!error.to_string().contains(|c: char| c.is_ascii_digit()), "{error}");
        }
    }

    #[test]
    fn unsupported_curve_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let (cert, key) = (dir.path().join("cert.pem"), dir.path().join("key.pem"));
        Certificate::load_or_make(&cert, "hs.example.com").unwrap();
        // Only the part of a P-521 key that identifies the curve.
        std::fs::write(&key, "-----BEGIN PRIVATE KEY-----\nMBAGByqGSM49AgEGBSuBBAAj\n-----END PRIVATE KEY-----\n")
            .unwrap();
        let error = Certificate::from_files(&cert, &key).unwrap_err().to_string();
        assert!(error.contains("P-521") && error.contains("P-256"), "{error}");
    }

    #[test]
    fn corrupt_file_fails_and_is_preserved() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("relay.pem");
        std::fs::write(&path, "garbage").unwrap();
        assert!(Certificate::load_or_make(&path, "127.0.0.1").is_err());
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "garbage");
    }

    #[test]
    fn invalid_host_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let error = Certificate::load_or_make(&dir.path().join("relay.pem"), "not a host").unwrap_err();
        assert!(error.to_string().contains("not a host"), "{error}");
    }
}
