//! Reuses the certificate that Headscale had, so that an import from Headscale needs no new one.

use super::CertificateId;
use quorumscale_config::Acme;
use quorumscale_state::Time;
use quorumscale_util::sensitive::Sensitive;

/// A certificate with its key.
pub struct CachedCertificate {
    pub chain: String,
    /// The private key in PEM.
    pub key: Sensitive<String>,
    pub not_after: Time,
}

/// Reads the certificate that Go's `autocert` stored for this name in `tls_letsencrypt_cache_dir`:
/// a file with the same name, which has the key and then the chain. Returns `None` if there is no
/// usable one.
pub async fn find(rules: &Acme, id: &CertificateId, now: Time) -> Option<CachedCertificate> {
    let path = rules.cache_dir.join(&id.host_name);
    let text = Sensitive::new(tokio::fs::read_to_string(&path).await.ok()?);
    let begin = text.find("-----BEGIN CERTIFICATE")?;
    let (key, chain) = text.split_at(begin);
    match super::open(id, chain, key.as_bytes()) {
        Ok((_, not_after)) if not_after > now => {
            tracing::info!(path = %path.display(), until = %not_after, "taking over Headscale's certificate");
            Some(CachedCertificate { chain: chain.into(), key: Sensitive::new(key.into()), not_after })
        }
        Ok(_) => None,
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "Headscale's certificate is of no use");
            None
        }
    }
}
