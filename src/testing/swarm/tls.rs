//! Opens TLS connections the way that Tailscale 1.106 does for its first attempt to reach a control server.

use super::dialer::Transport;
use quorumscale_util::tls::{TrustStore, provider};
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::ServerName;
use rustls::{CipherSuite, ClientConfig, NamedGroup};
use std::io;
use std::sync::{Arc, LazyLock};
use tokio_rustls::TlsConnector;

/// The key exchanges that both the client and rustls implement. The client excludes X25519 and P-256, so a server
/// without post-quantum support pays for a second round trip and for P-384.
const GROUPS: [NamedGroup; 2] = [NamedGroup::X25519MLKEM768, NamedGroup::secp384r1];

static CONNECTOR: LazyLock<TlsConnector> = LazyLock::new(|| Arc::new(config(TrustStore::system())).into());

/// Performs a full handshake on `transport`, and verifies that the server's certificate is valid for `name`.
pub(super) async fn connect(
    name: ServerName<'static>,
    transport: Box<dyn Transport>,
) -> io::Result<Box<dyn Transport>> {
    Ok(Box::new(CONNECTOR.connect(name, transport).await.map_err(explain)?))
}

fn config(trusted: TrustStore) -> ClientConfig {
    let mut provider = CryptoProvider::clone(&provider());
    provider.kx_groups.retain(|group| GROUPS.contains(&group.name()));
    // Go prefers this suite on CPUs with AES instructions.
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    let mut config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(&[&rustls::version::TLS13])
        .expect("ring should support TLS 1.3")
        .dangerous()
        .with_custom_certificate_verifier(trusted.verifier())
        .with_no_client_auth();
    // The client has no session cache, so every reconnect costs the server a key exchange and a signature.
    config.resumption = Resumption::disabled();
    config
}

fn explain(error: io::Error) -> io::Error {
    let advice = match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(_)) => {
            "check the host name, and add the certificate or its CA to SSL_CERT_FILE"
        }
        Some(_) => "check that the server uses HTTPS, with TLS 1.3 and X25519MLKEM768 or P-384",
        None => return error,
    };
    io::Error::new(error.kind(), format!("the TLS handshake failed: {error}: {advice}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_util::processor::IS_FAST;

    #[test]
    fn offers_post_quantum_exchange_first_and_no_256_bit_curves() {
        let config = config(TrustStore::default());
        let offered: Vec<_> = config.crypto_provider().kx_groups.iter().map(|group| group.name()).collect();
        assert_eq!(offered, if *IS_FAST { &GROUPS[..] } else { &GROUPS[1..] });
    }
}
