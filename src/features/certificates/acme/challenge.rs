//! Responds to the challenges that a CA uses to verify control of the hostname. Challenges are stored in the replicated
//! state, so it doesn't matter which replica the CA reaches.

use super::super::served_certificate::ServedCertificate;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use quorumscale_cluster::Cluster;
use quorumscale_state::{CertificateChallenge, CertificateId};
use rcgen::{CertificateParams, CustomExtension};
use rustls::pki_types::PrivateKeyDer;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use sha2::{Digest, Sha256};
use std::sync::Arc;

/// The ALPN protocol that a CA negotiates for a TLS-ALPN-01 challenge (RFC 8737, section 6.2).
pub const ACME_TLS: &[u8] = b"acme-tls/1";

/// Returns the routes for `tls_letsencrypt_listen`, which respond to HTTP-01 challenges (RFC 8555, section 8.3). All
/// other requests are redirected to `server_url`, as in Headscale.
pub fn router(cluster: Cluster, server_url: String) -> Router {
    Router::new()
        .route("/.well-known/acme-challenge/{token}", get(answer))
        .with_state(cluster)
        .fallback(move |uri: Uri| async move { redirect(&server_url, &uri) })
}

async fn answer(State(cluster): State<Cluster>, Path(token): Path<String>) -> Response {
    match find(&cluster, |_, challenge| challenge.token == token) {
        Some(challenge) => challenge.answer.into_response(),
        None => (StatusCode::NOT_FOUND, "unknown ACME challenge token\n").into_response(),
    }
}

fn redirect(server_url: &str, uri: &Uri) -> Response {
    // Request targets such as "*" are not paths, and would become part of the host name.
    let path = uri.path_and_query().map(|path| path.as_str()).filter(|path| path.starts_with('/'));
    (StatusCode::FOUND, [(header::LOCATION, format!("{server_url}{}", path.unwrap_or("/")))]).into_response()
}

/// Selects the current certificate for clients, or the challenge certificate for a CA that uses TLS-ALPN-01.
pub struct CertificateResolver {
    pub served: Arc<ServedCertificate>,
    pub cluster: Cluster,
}

impl std::fmt::Debug for CertificateResolver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CertificateResolver").field("served", &self.served).finish_non_exhaustive()
    }
}

impl ResolvesServerCert for CertificateResolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if is_from_ca(&hello) { respond(&self.cluster, &hello) } else { self.served.get() }
    }
}

/// Returns true if the hello starts a TLS-ALPN-01 validation.
pub fn is_from_ca(hello: &ClientHello<'_>) -> bool {
    hello.alpn().is_some_and(|mut protocols| protocols.any(|protocol| protocol == ACME_TLS))
}

/// Returns the certificate that answers the pending TLS-ALPN-01 challenge of the hello's name.
pub fn respond(cluster: &Cluster, hello: &ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
    let name = hello.server_name()?.to_lowercase();
    let name = reversed_address(&name).map_or(name, |address| address.to_string());
    let challenge = find(cluster, |id, _| id.host_name == name)?;
    let proof = proof(&name, &challenge.answer);
    proof
        .inspect_err(|error| tracing::error!(name, %error, "failed to create the TLS-ALPN-01 challenge certificate"))
        .ok()
        .map(Arc::new)
}

/// Parses the server name with which a CA validates an IP address (RFC 8738, section 6).
fn reversed_address(name: &str) -> Option<std::net::IpAddr> {
    let reversed = |zone, separator| {
        Some(Vec::from_iter(name.trim_end_matches('.').strip_suffix(zone)?.rsplit('.')).join(separator))
    };
    let ipv6 = || Some(u128::from_str_radix(&reversed(".ip6.arpa", "")?, 16).ok()?.to_be_bytes().into());
    reversed(".in-addr.arpa", ".").and_then(|text| text.parse().ok()).or_else(ipv6)
}

fn find(
    cluster: &Cluster,
    predicate: impl Fn(&CertificateId, &CertificateChallenge) -> bool,
) -> Option<CertificateChallenge> {
    let view = cluster.view();
    let challenges =
        view.certificates().filter_map(|(id, known)| Some((id, known.order.as_ref()?.challenge.as_ref()?)));
    challenges.into_iter().find(|(id, challenge)| predicate(id, challenge)).map(|(_, challenge)| challenge.clone())
}

/// An error that occurred while creating the certificate for a TLS-ALPN-01 challenge.
#[derive(Debug, thiserror::Error)]
enum ProofError {
    #[error(transparent)]
    Generate(#[from] rcgen::Error),
    #[error(transparent)]
    LoadKey(#[from] rustls::Error),
}

/// Creates the challenge certificate, which is presented only to the CA (RFC 8737, section 3).
fn proof(name: &str, answer: &str) -> Result<CertifiedKey, ProofError> {
    let mut params = CertificateParams::new([name.to_owned()])?;
    params.custom_extensions.push(CustomExtension::new_acme_identifier(&Sha256::digest(answer.as_bytes())));
    let key = quorumscale_util::tls::generate_key()?;
    let certificate = params.self_signed(&key)?;
    let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    let key = rustls::crypto::ring::sign::any_supported_type(&key)?;
    // `from_der` cannot be used, because it rejects certificates with an unknown critical extension.
    Ok(CertifiedKey::new(vec![certificate.der().clone()], key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tls_alpn_certificate_contains_response() {
        let proof = proof("vpn.example.com", "token.thumbprint").unwrap();
        let digest = Sha256::digest(b"token.thumbprint");
        assert!(proof.cert[0].windows(digest.len()).any(|bytes| bytes == digest.as_slice()));
    }
}
