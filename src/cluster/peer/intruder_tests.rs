//! Tests connections and calls of clients that do not have the secret, or that use a false
//! identity.

use super::identity::Checker;
use super::listen::PeerInfo;
use super::tls::{PeerTls, certificate};
use crate::feed::Feed;
use crate::keys::Keyring;
use crate::keys::secret::{Secret, Secrets};
use quorumscale_state::{Allocation, Command, Proposal, ReplicaId, RequestId, Settings, State, Time};
use quorumscale_util::certificate_verifier::CertificateVerifier;
use rcgen::{CertificateParams, KeyPair, PKCS_ED25519};
use rustls::ClientConfig;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_rustls::TlsConnector;
use tonic::service::Interceptor;

type Identity = (CertificateDer<'static>, PrivateKeyDer<'static>);

fn intruder(identity: Option<Identity>) -> TlsConnector {
    let provider = quorumscale_util::tls::provider();
    let verifier = CertificateVerifier::new(&provider, |_, _| Ok(()));
    let config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match identity {
        None => config.with_no_client_auth(),
        Some((certificate, key)) => config.with_client_auth_cert(vec![certificate], key).unwrap(),
    };
    config.alpn_protocols = vec![b"h2".to_vec()];
    Arc::new(config).into()
}

/// Returns a self-signed certificate with the name of a replica.
fn self_signed_identity() -> Identity {
    let key = KeyPair::generate_for(&PKCS_ED25519).unwrap();
    let certificate = CertificateParams::new(vec![super::tls::name(ReplicaId(1))]).unwrap().self_signed(&key).unwrap();
    (certificate.der().clone(), PrivatePkcs8KeyDer::from(key.serialize_der()).into())
}

/// Returns whether the server accepted the connection, and the data that the client received after the handshake.
async fn intrude(server: &PeerTls, connector: &TlsConnector) -> (bool, Vec<u8>) {
    let (near, far) = tokio::io::duplex(64 << 10);
    let serve = async {
        match server.acceptor().accept(far).await {
            // A real peer server starts by sending its HTTP/2 settings.
            Ok(mut stream) => stream.write_all(b"settings").await.is_ok(),
            Err(_) => false,
        }
    };
    let client = async {
        let mut received = Vec::new();
        if let Ok(mut stream) = connector.connect(super::tls::server_name(ReplicaId(2)), near).await {
            let _ = stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await;
            let _ = stream.read_to_end(&mut received).await;
        }
        received
    };
    tokio::time::timeout(Duration::from_secs(30), async { tokio::join!(serve, client) })
        .await
        .expect("the handshake finishes")
}

fn load(dir: &Path, current: &str, previous: Option<&str>) -> Secrets {
    Secrets::load(&dir.join(current), previous.map(|name| dir.join(name)).as_deref()).unwrap()
}

#[tokio::test]
async fn peer_port_sends_nothing_without_secret() {
    let secret = Secrets::from(Secret::random_for_tests());
    let server = PeerTls::new(&secret, ReplicaId(2)).unwrap();
    let other_cluster = PeerTls::new(&Secret::random_for_tests().into(), ReplicaId(1)).unwrap();
    let intruders = [
        ("no certificate", intruder(None)),
        ("a self-signed certificate", intruder(Some(self_signed_identity()))),
        ("another cluster's certificate", intruder(Some(other_cluster.identity()))),
    ];
    for (case, connector) in intruders {
        let (accepted, received) = intrude(&server, &connector).await;
        assert!(!accepted && received.is_empty(), "{case}: {received:?}");
    }
    let member = PeerTls::new(&secret, ReplicaId(1)).unwrap();
    let (accepted, received) = intrude(&server, &intruder(Some(member.identity()))).await;
    assert!(accepted && received == b"settings", "the same client is accepted once it has the secret");
}

#[tokio::test]
async fn old_secret_is_rejected_after_rotation() {
    let dir = tempfile::tempdir().unwrap();
    let old = PeerTls::new(&load(dir.path(), "old", None), ReplicaId(1)).unwrap();
    drop(load(dir.path(), "new", None));
    let during = PeerTls::new(&load(dir.path(), "new", Some("old")), ReplicaId(2)).unwrap();
    assert!(intrude(&during, &intruder(Some(old.identity()))).await.0, "both secrets are accepted during a rotation");
    let after = PeerTls::new(&load(dir.path(), "new", None), ReplicaId(2)).unwrap();
    let (accepted, received) = intrude(&after, &intruder(Some(old.identity()))).await;
    assert!(!accepted && received.is_empty(), "{received:?}");
}

/// Returns the checker of replica 2 in a running cluster, and the cluster ID.
fn checker(secret: &Secret) -> (Checker, String) {
    let (_, keys) = Keyring::generate(secret, None);
    let cluster_id = keys.cluster_id.clone();
    let settings = Settings {
        prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
        prefix_v6: None,
        allocation: Allocation::Sequential,
        base_domain: String::new(),
        node_expiry: Duration::ZERO,
        ephemeral_timeout: Duration::ZERO,
    };
    let proposal = Proposal {
        format: 1,
        request: RequestId { incarnation: 1, sequence: 1, acknowledged: 0 },
        deadline: Time(2),
        time: Time(1),
        idempotency_key: None,
        origin: None,
        envelope: Command::Bootstrap { settings, keys }.into(),
    };
    let mut state = State::default();
    state.apply(1, &proposal).outcome.unwrap();
    (Checker { own: ReplicaId(2), feed: Arc::new(Feed::new(state, 1, BTreeSet::new())) }, cluster_id)
}

#[test]
fn rejects_wrong_source_target_or_cluster() {
    let secret = Secret::random_for_tests();
    let (mut checker, cluster_id) = checker(&secret);
    let mut call = |certificate_of: u64, source: &str, target: &str, cluster: Option<&str>| {
        let mut request = tonic::Request::new(());
        let certificate = Arc::new(certificate(&secret, ReplicaId(certificate_of)));
        request.extensions_mut().insert(PeerInfo { certificate });
        let metadata = request.metadata_mut();
        metadata.insert("quorumscale-source", source.parse().unwrap());
        metadata.insert("quorumscale-target", target.parse().unwrap());
        if let Some(cluster) = cluster {
            metadata.insert("quorumscale-cluster", cluster.parse().unwrap());
        }
        checker.call(request).map(drop).map_err(|status| status.message().to_owned())
    };
    assert_eq!(call(1, "1", "2", Some(&cluster_id)), Ok(()));
    assert_eq!(call(1, "1", "2", None), Ok(()), "a new replica does not have the cluster ID yet");
    let refused = [
        (call(3, "1", "2", Some(&cluster_id)), "the certificate does not belong to replica 1"),
        (call(1, "1", "3", Some(&cluster_id)), "this is replica 2, not 3"),
        (call(1, "1", "2", Some("0123456789abcdef0123456789abcdef")), "belongs to cluster"),
        (call(1, "x", "2", Some(&cluster_id)), "is missing or not a number"),
    ];
    for (refused, expected) in refused {
        assert!(refused.clone().unwrap_err().contains(expected), "{refused:?}");
    }
}
