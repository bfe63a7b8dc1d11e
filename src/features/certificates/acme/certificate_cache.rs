//! Reuses Headscale's cached certificate, so that an import doesn't have to order a new one.

use super::CertificateId;
use quorumscale_config::Acme;
use quorumscale_state::Time;
use quorumscale_util::sensitive::Sensitive;

/// A certificate chain and its private key, read from Headscale's cache.
pub struct CachedCertificate {
    pub chain: String,
    /// The PEM-encoded private key.
    pub key: Sensitive<String>,
    pub not_after: Time,
}

/// Reads the certificate that Go's `autocert` cached in `tls_letsencrypt_cache_dir`. The file is named after the host
/// and contains the key followed by the chain. Returns `None` if there is no usable certificate.
pub async fn find(config: &Acme, id: &CertificateId, now: Time) -> Option<CachedCertificate> {
    let path = config.cache_dir.join(&id.host_name);
    let text = Sensitive::new(tokio::fs::read_to_string(&path).await.ok()?);
    let begin = text.find("-----BEGIN CERTIFICATE")?;
    let (key, chain) = text.split_at(begin);
    match super::open(id, chain, key.as_bytes()) {
        Ok((_, not_after)) if not_after > now => {
            tracing::info!(path = %path.display(), until = %not_after, "importing Headscale's certificate");
            Some(CachedCertificate { chain: chain.into(), key: Sensitive::new(key.into()), not_after })
        }
        Ok(_) => None,
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "ignoring Headscale's invalid certificate");
            None
        }
    }
}
