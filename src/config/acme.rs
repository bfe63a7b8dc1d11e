//! `tls_letsencrypt_*` and `acme_*`: a certificate that the cluster gets by itself.

use quorumscale_util::sensitive::Sensitive;
use std::net::SocketAddr;
use std::path::PathBuf;

/// A certificate from a CA that speaks ACME (RFC 8555), such as Let's Encrypt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acme {
    /// The one name that it is for, in lower case.
    pub host_name: String,
    /// The URL of the CA's directory.
    pub directory: String,
    /// Whom the CA may write to.
    pub email: Option<String>,
    /// For a CA that only knows its customers; `None`: anybody may have an account.
    pub external_account: Option<ExternalAccount>,
    pub challenge: AcmeChallenge,
    /// Where Headscale kept its certificate.
    pub cache_dir: PathBuf,
}

/// `acme_eab_kid` and `acme_eab_hmac_key`: what binds the account at the CA to one that its customer has there
/// (RFC 8555, section 7.3.4).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExternalAccount {
    pub key_id: String,
    pub hmac_key: Sensitive<Vec<u8>>,
}

/// How the CA sees that the name is ours.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcmeChallenge {
    /// HTTP-01: it asks port 80, which is this listener, or is led to it.
    Http(SocketAddr),
    /// TLS-ALPN-01: it asks port 443, which is the main listener, or is led to it.
    TlsAlpn,
}
