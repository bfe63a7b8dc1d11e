//! Mutual TLS based on the shared secret.
//!
//! The key of the cluster's certificate authority is derived from the secret. So every replica can
//! issue its own certificate when it starts, and verifies the others' certificates with the same
//! authority. Nothing is stored, and nothing expires.
//!
//! While the secret is being changed, there are two authorities, and both are accepted. A replica uses the certificate
//! derived from the secret that encrypts the cluster's data key, so that all replicas switch to the new secret at the
//! same log index.

use crate::invite;
use crate::keys::secret::{Secret, SecretSlot, Secrets};
use arc_swap::ArcSwap;
use quorumscale_state::ReplicaId;
use quorumscale_util::sensitive::Sensitive;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ED25519,
};
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use sha2::Digest;
use std::sync::Arc;
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The bytes that precede the 32 bytes of an Ed25519 private key in PKCS #8 (RFC 8410, section 7).
const ED25519_PKCS8: [u8; 16] =
    [0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20];

/// An ID that no replica has. Every certificate is also valid for it, so that a pod of a StatefulSet can call and serve
/// other pods before it has an ID or knows theirs.
pub const ANY_REPLICA: ReplicaId = ReplicaId(0);

/// HTTP/2, for gRPC.
const ALPN: &[u8] = b"h2";

/// The TLS configuration of one replica, for incoming and outgoing connections. All clones use the
/// same secret.
#[derive(Clone)]
pub struct PeerTls {
    by_current: TlsConfigs,
    by_previous: Option<TlsConfigs>,
    in_use: Arc<ArcSwap<(SecretSlot, TlsConfigs)>>,
}

/// The TLS configuration for one authority's certificate.
#[derive(Clone)]
struct TlsConfigs {
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    /// The configuration for applicants, which have no certificate yet.
    applicant_config: Arc<ServerConfig>,
    /// The pin of the authority.
    pin: [u8; 32],
    #[cfg(test)]
    identity: Arc<(CertificateDer<'static>, PrivateKeyDer<'static>)>,
}

impl PeerTls {
    /// Issues this replica's certificates, one for each secret.
    pub fn new(secrets: &Secrets, id: ReplicaId) -> Result<Self, TlsError> {
        let mut roots = RootCertStore::empty();
        for (_, secret) in secrets.all() {
            roots.add(authority(secret)?.0)?;
        }
        let roots = Arc::new(roots);
        let by_current = TlsConfigs::new(secrets.current(), roots.clone(), id)?;
        let by_previous = secrets.previous().map(|secret| TlsConfigs::new(secret, roots, id)).transpose()?;
        let in_use = Arc::new(ArcSwap::from_pointee((SecretSlot::Current, by_current.clone())));
        Ok(Self { by_current, by_previous, in_use })
    }

    /// Returns this replica's certificate and key, for tests that use them elsewhere.
    #[cfg(test)]
    pub fn identity(&self) -> (CertificateDer<'static>, PrivateKeyDer<'static>) {
        let configs = &self.by_current;
        (configs.identity.0.clone(), configs.identity.1.clone_key())
    }

    /// Uses the certificate of this secret for new connections from now on.
    pub fn present(&self, slot: SecretSlot) {
        let configs = match slot {
            SecretSlot::Current => &self.by_current,
            SecretSlot::Previous => self.by_previous.as_ref().unwrap_or(&self.by_current),
        };
        self.in_use.store(Arc::new((slot, configs.clone())));
    }

    /// Returns the secret whose certificate is in use.
    pub fn presented(&self) -> SecretSlot {
        self.in_use.load().0
    }

    /// Returns the acceptor for connections from replicas.
    pub fn acceptor(&self) -> TlsAcceptor {
        self.in_use.load().1.acceptor.clone()
    }

    /// Returns the configuration for connections from applicants.
    pub fn applicant_config(&self) -> Arc<ServerConfig> {
        self.in_use.load().1.applicant_config.clone()
    }

    /// Returns the pin by which applicants recognize this cluster. See [`authority_pin`].
    pub fn pin(&self) -> [u8; 32] {
        self.in_use.load().1.pin
    }

    /// Returns the connector for links to other relays.
    pub fn relay_connector(&self) -> TlsConnector {
        let mut config = ClientConfig::clone(self.connector().config());
        config.alpn_protocols = vec![super::relay_link::ALPN.to_vec()];
        Arc::new(config).into()
    }

    /// Returns the connector for outgoing connections.
    pub fn connector(&self) -> TlsConnector {
        self.in_use.load().1.connector.clone()
    }
}

impl TlsConfigs {
    fn new(secret: &Secret, roots: Arc<RootCertStore>, id: ReplicaId) -> Result<Self, TlsError> {
        let (authority, issuer) = authority(secret)?;
        let provider = quorumscale_util::tls::provider();
        let (certificate, key) = issue(&issuer, id)?;
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone()).build()?;
        let mut server = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_client_cert_verifier(verifier)
            .with_single_cert(vec![certificate.clone()], key.clone_key())?;
        server.alpn_protocols = vec![ALPN.to_vec(), super::relay_link::ALPN.to_vec()];
        // A resumed session would skip the verification of the certificate.
        server.send_tls13_tickets = 0;

        // The chain includes the authority's certificate, because an applicant has only its pin.
        let pin = authority_pin(&authority).ok_or(rustls::Error::General("the authority has no public key".into()))?;
        let mut applicant_config = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_no_client_auth()
            .with_single_cert(vec![certificate.clone(), authority], key.clone_key())?;
        applicant_config.alpn_protocols = vec![invite::ALPN.to_vec()];
        applicant_config.send_tls13_tickets = 0;

        #[cfg(test)]
        let identity = Arc::new((certificate.clone(), key.clone_key()));
        let mut client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_root_certificates(roots)
            .with_client_auth_cert(vec![certificate], key)?;
        client.alpn_protocols = vec![ALPN.to_vec()];
        client.resumption = rustls::client::Resumption::disabled();
        Ok(Self {
            acceptor: Arc::new(server).into(),
            connector: Arc::new(client).into(),
            applicant_config: Arc::new(applicant_config),
            pin,
            #[cfg(test)]
            identity,
        })
    }
}

/// The certificates could not be created. This never happens with a valid secret.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("cannot create the peer certificate: {0}")]
    Certificate(#[from] rcgen::Error),
    #[error("cannot set up TLS for peers: {0}")]
    Tls(#[from] rustls::Error),
    #[error("cannot set up TLS for peers: {0}")]
    Verifier(#[from] rustls::server::VerifierBuilderError),
}

/// Returns the name in a replica's certificate.
pub fn name(id: ReplicaId) -> String {
    format!("replica-{id}.quorumscale.internal")
}

/// Returns the server name that a client expects from the replica it connects to.
pub fn server_name(id: ReplicaId) -> ServerName<'static> {
    ServerName::try_from(name(id)).expect("a replica's name is a valid DNS name")
}

/// Returns the SHA-256 hash of the public key in an authority's certificate, or `None` if the
/// certificate is malformed.
pub fn authority_pin(certificate: &CertificateDer<'_>) -> Option<[u8; 32]> {
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone().into_owned()).ok()?;
    Some(sha2::Sha256::digest(&roots.roots.first()?.subject_public_key_info).into())
}

/// Returns whether a certificate belongs to that replica. Its signature must have been verified
/// before.
pub fn is_of(certificate: &CertificateDer<'_>, id: ReplicaId) -> bool {
    ParsedCertificate::try_from(certificate).is_ok_and(|cert| verify_server_name(&cert, &server_name(id)).is_ok())
}

fn authority(secret: &Secret) -> Result<(CertificateDer<'static>, Issuer<'static, KeyPair>), TlsError> {
    let seed = secret.authority_seed();
    let pkcs8 = Sensitive::new([&ED25519_PKCS8[..], &seed[..]].concat());
    let key = KeyPair::from_pkcs8_der_and_sign_algo(&PrivatePkcs8KeyDer::from(pkcs8.as_slice()), &PKCS_ED25519)?;
    let mut params = CertificateParams::default();
    params.distinguished_name = common_name("Quorumscale cluster");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let certificate = params.self_signed(&key)?.der().clone();
    Ok((certificate, Issuer::new(params, key)))
}

fn issue(
    issuer: &Issuer<'static, KeyPair>,
    id: ReplicaId,
) -> Result<(CertificateDer<'static>, PrivateKeyDer<'static>), TlsError> {
    let key = KeyPair::generate_for(&PKCS_ED25519)?;
    let mut params = CertificateParams::new(vec![name(id), name(ANY_REPLICA)])?;
    params.distinguished_name = common_name(&name(id));
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let certificate = params.signed_by(&key, issuer)?.der().clone();
    Ok((certificate, PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(key.serialize_der()))))
}

/// Issues a certificate like the one that this replica uses.
#[cfg(any(test, feature = "testing"))]
pub fn certificate(secret: &Secret, id: ReplicaId) -> CertificateDer<'static> {
    let (_, issuer) = authority(secret).unwrap();
    issue(&issuer, id).unwrap().0
}

fn common_name(text: &str) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, text);
    name
}

/// Returns whether a handshake failed because the two replicas have different secrets. The other
/// replica reports this with the alerts for an unknown authority or a wrong signature. For a wrong
/// name, rustls sends "bad certificate".
pub fn is_other_secret(error: &std::io::Error) -> bool {
    use rustls::{AlertDescription, CertificateError, Error};
    match error.get_ref().and_then(|e| e.downcast_ref::<Error>()) {
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature)) => true,
        Some(Error::AlertReceived(alert)) => matches!(
            alert,
            AlertDescription::UnknownCA | AlertDescription::DecryptError | AlertDescription::CertificateUnknown
        ),
        _ => false,
    }
}

/// Returns whether a handshake failed because the other end is a different replica.
pub fn is_other_replica(error: &std::io::Error) -> bool {
    use rustls::{CertificateError, Error};
    matches!(
        error.get_ref().and_then(|e| e.downcast_ref::<Error>()),
        Some(Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. }
        ))
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io;

    async fn handshake(server: &PeerTls, client: &PeerTls, name: ReplicaId) -> (io::Result<bool>, io::Result<()>) {
        let (near, far) = tokio::io::duplex(16 << 10);
        let accept = async {
            let mut stream = server.acceptor().accept(far).await?;
            let certificate = stream.get_ref().1.peer_certificates().and_then(|c| c.first()).cloned();
            tokio::io::AsyncWriteExt::flush(&mut stream).await?;
            Ok(certificate.is_some_and(|c| is_of(&c, ReplicaId(1)) && !is_of(&c, ReplicaId(2))))
        };
        let connect = async { client.connector().connect(server_name(name), near).await.map(drop) };
        tokio::join!(accept, connect)
    }

    #[tokio::test]
    async fn shared_secret_authenticates_replica_ids() {
        let secret = Secrets::from(Secret::random_for_tests());
        let (one, two) = (PeerTls::new(&secret, ReplicaId(1)).unwrap(), PeerTls::new(&secret, ReplicaId(2)).unwrap());
        let (accepted, connected) = handshake(&two, &one, ReplicaId(2)).await;
        assert!(connected.is_ok());
        assert!(accepted.unwrap(), "the server sees replica 1's certificate");

        let (accepted, connected) = handshake(&two, &one, ReplicaId(3)).await;
        assert!(is_other_replica(&connected.unwrap_err()));
        assert!(!is_other_secret(&accepted.unwrap_err()), "the secrets match");
    }

    #[tokio::test]
    async fn pod_without_id_cannot_pose_as_replica() {
        let secret = Secrets::from(Secret::random_for_tests());
        let (pod, two) = (PeerTls::new(&secret, ANY_REPLICA).unwrap(), PeerTls::new(&secret, ReplicaId(2)).unwrap());
        assert!(handshake(&two, &pod, ANY_REPLICA).await.1.is_ok());
        assert!(is_other_replica(&handshake(&pod, &two, ReplicaId(1)).await.1.unwrap_err()));
    }

    #[tokio::test]
    async fn detects_secret_mismatch() {
        let one = PeerTls::new(&Secret::random_for_tests().into(), ReplicaId(1)).unwrap();
        let two = PeerTls::new(&Secret::random_for_tests().into(), ReplicaId(2)).unwrap();
        let (accepted, connected) = handshake(&two, &one, ReplicaId(2)).await;
        assert!(is_other_secret(&connected.unwrap_err()));
        assert!(is_other_secret(&accepted.unwrap_err()));
    }

    #[tokio::test]
    async fn replicas_connect_throughout_rotation() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        let tls = |current: &str, previous: Option<&str>, id| {
            let secrets = Secrets::load(&path(current), previous.map(path).as_deref()).unwrap();
            PeerTls::new(&secrets, ReplicaId(id)).unwrap()
        };
        let (old, new) = (tls("old", None, 2), tls("new", None, 2));
        let both = tls("new", Some("old"), 1);
        let meet = async |one: &PeerTls, two: &PeerTls| handshake(two, one, ReplicaId(2)).await.0.is_ok();

        both.present(SecretSlot::Previous);
        assert!(meet(&both, &old).await, "replicas that have not restarted yet accept the old secret");
        let other = tls("new", Some("old"), 2);
        assert!(meet(&both, &other).await, "replicas connect before and after the data key is re-encrypted");
        both.present(SecretSlot::Current);
        assert!(meet(&both, &other).await && meet(&both, &new).await, "replicas with only the new secret connect");
        assert!(!meet(&both, &old).await, "the old secret is no longer sufficient");
        assert!(!meet(&tls("new", None, 1), &old).await);
    }
}
