//! Settings for obtaining a certificate automatically (`tls_letsencrypt_*` and `acme_*`).

use quorumscale_util::sensitive::Sensitive;
use std::net::SocketAddr;
use std::path::PathBuf;

/// Settings for an ACME (RFC 8555) CA, such as Let's Encrypt.
#[derive(Clone, PartialEq, Eq)]
pub struct Acme {
    /// The certificate's only host name, in lowercase.
    pub host_name: String,
    /// The URL of the CA's directory.
    pub directory: String,
    /// The contact address for the ACME account.
    pub email: Option<String>,
    /// Credentials for a CA that requires external account binding.
    pub external_account: Option<ExternalAccount>,
    pub challenge: AcmeChallenge,
    /// The CA's certificate profile.
    pub profile: Option<String>,
    /// Headscale's certificate cache directory.
    pub cache_dir: PathBuf,
}

quorumscale_util::redacted_debug!(Acme: host_name, directory, email, external_account, challenge, profile, cache_dir);

/// The CA and the account with it. Applications use them even if the main listener has another certificate, or none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateAuthority {
    pub directory: String,
    pub email: Option<String>,
    pub external_account: Option<ExternalAccount>,
    pub profile: Option<String>,
}

impl CertificateAuthority {
    /// Returns the settings for one name's certificate, without a cache to import it from.
    pub fn for_name(&self, host_name: String, challenge: AcmeChallenge) -> Acme {
        let Self { directory, email, external_account, profile } = self.clone();
        Acme { host_name, directory, email, external_account, challenge, profile, cache_dir: PathBuf::new() }
    }
}

/// Binds the ACME account to an existing account with the CA (RFC 8555, section 7.3.4). Set by `acme_eab_kid` and
/// `acme_eab_hmac_key`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExternalAccount {
    pub key_id: String,
    pub hmac_key: Sensitive<Vec<u8>>,
}

/// The challenge that proves control of the host name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcmeChallenge {
    /// HTTP-01. The CA connects to port 80, which must reach this listener.
    Http(SocketAddr),
    /// TLS-ALPN-01. The CA connects to port 443, which must reach the main listener.
    TlsAlpn,
    /// DNS-01, through `dns.challenge.provider`.
    Dns,
}
