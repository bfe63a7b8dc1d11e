//! The joining side of an invitation, which runs on the server that holds the token.

use super::message::{self, Application, JoinResponse, Welcome};
use super::reception::proof;
use super::{ALPN, Token};
use crate::peer::authority_pin;
use quorumscale_state::{COMMAND_FORMAT, Time};
use quorumscale_util::boxed;
use quorumscale_util::certificate_verifier::CertificateVerifier;
use quorumscale_util::sensitive::Sensitive;
use rustls::pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{AlertDescription, CertificateError, ClientConfig, RootCertStore};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;
use tokio_rustls::TlsConnector;

/// The timeout for connecting to a member.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
/// The timeout for a member's response. The member first connects back to the applicant and writes to the log.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(25);

/// A server that is joining a cluster. It listens at its peer address until this is dropped.
pub struct Applicant {
    token: Token,
    /// The address at which peers will connect to the applicant.
    address: String,
    /// A random number as text.
    number: Sensitive<String>,
    tls: TlsConnector,
    proof_server: tokio::task::JoinHandle<()>,
    /// The member that will be asked to admit the applicant.
    member: Option<String>,
}

/// Why a server can't join. Each message includes the remedy.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The port is in use, or the address is not local.
    #[error("cannot listen on {address}: {source}{hint}")]
    Listen { address: SocketAddr, source: io::Error, hint: &'static str },
    /// No member responded.
    #[error("cannot reach any member of the cluster:{0}")]
    Unreachable(String),
    /// A member rejected the applicant. The message is the complete reason.
    #[error("{0}")]
    Refused(String),
    #[error("cannot set up TLS: {0}")]
    Tls(#[from] rustls::Error),
}

impl Drop for Applicant {
    fn drop(&mut self) {
        self.proof_server.abort();
    }
}

impl Applicant {
    /// Listens for peers, so that the members can verify that `address` is reachable.
    pub async fn new(token: Token, listen: SocketAddr, address: String) -> Result<Self, JoinError> {
        let socket = TcpListener::bind(listen).await.map_err(|source| {
            let hint = match source.kind() {
                io::ErrorKind::AddrInUse => {
                    "; the port is in use: if Quorumscale is using it, this server is already in a cluster; \
                     otherwise, stop the other program"
                }
                io::ErrorKind::AddrNotAvailable => {
                    "; the address does not belong to this server: specify a local address with --address"
                }
                _ => "",
            };
            JoinError::Listen { address: listen, source, hint }
        })?;
        let number = Sensitive::new(hex::encode(rand::random::<[u8; 16]>()));
        let proof = proof(&number);
        let proof_server = boxed::spawn(async move {
            while let Ok((mut stream, _)) = socket.accept().await {
                let proof = proof.clone();
                // An error means that the other end closed the connection and needs no response.
                boxed::spawn(async move {
                    let _ = stream.write_all(proof.as_bytes()).await;
                    let _ = stream.shutdown().await;
                });
            }
        });
        let tls = connector(token.pin)?;
        Ok(Self { token, address, number, tls, proof_server, member: None })
    }

    /// Asks every member whether the applicant could join. Returns a message for each member that doesn't respond.
    pub async fn look(&mut self) -> Result<Vec<String>, JoinError> {
        let mut silent = Vec::new();
        for member in self.others() {
            match self.send_request(&member, false).await {
                Ok(JoinResponse::Refused(reason)) => return Err(JoinError::Refused(reason)),
                Ok(_) => self.member = self.member.take().or(Some(member)),
                Err(reason) => silent.push(format!("{member} {reason}")),
            }
        }
        match self.member {
            Some(_) => Ok(silent),
            None => {
                let lines: String = silent.iter().map(|line| format!("\n  {line}")).collect();
                Err(JoinError::Unreachable(lines))
            }
        }
    }

    /// Requests admission from the member that responded earlier, and falls back to the others if the response is lost.
    pub async fn accept(self) -> Result<Welcome, JoinError> {
        let response = self.request_admission().await;
        self.withdraw().await;
        response
    }

    /// Closes the port, so that the replica can listen there.
    pub async fn withdraw(mut self) {
        self.proof_server.abort();
        // The socket closes when the task ends. The error only indicates that the task was aborted.
        let _ = (&mut self.proof_server).await;
    }

    /// Returns the members to contact. Skips the applicant's own address, which the dead replica it replaces may have
    /// used.
    fn others(&self) -> Vec<String> {
        self.token.members.iter().filter(|member| **member != self.address).cloned().collect()
    }

    async fn request_admission(&self) -> Result<Welcome, JoinError> {
        let others = self.others().into_iter().filter(|member| Some(member) != self.member.as_ref());
        let mut silent = String::new();
        for member in self.member.iter().cloned().chain(others) {
            match self.send_request(&member, true).await {
                Ok(JoinResponse::Welcome(welcome)) => return Ok(*welcome),
                Ok(JoinResponse::Refused(reason)) => return Err(JoinError::Refused(reason)),
                Ok(JoinResponse::Good) => silent += &format!("\n  {member} sent an unexpected response"),
                Err(reason) => silent += &format!("\n  {member} {reason}"),
            }
        }
        Err(JoinError::Unreachable(silent))
    }

    /// Returns a member's response, or why there is none. The caller prefixes the reason with the member's address.
    async fn send_request(&self, member: &str, accept: bool) -> Result<JoinResponse, RequestError> {
        let port = || super::port_of(member).to_owned();
        let connecting = tokio::time::timeout(CONNECT_TIMEOUT, quorumscale_util::connect::to(member)).await;
        let stream = match connecting {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
                return Err(RequestError::Refused { port: port() });
            }
            Ok(Err(error)) => return Err(RequestError::Unreachable(error)),
            Err(_) => return Err(RequestError::ConnectTimeout { port: port() }),
        };
        let exchange = async {
            let name = ServerName::try_from("member.quorumscale.internal").map_err(io::Error::other)?;
            let mut stream = self.tls.connect(name, stream).await?;
            message::send(&mut stream, &self.application(accept)).await?;
            message::receive::<JoinResponse>(&mut stream, message::MAX_MESSAGE).await
        };
        match tokio::time::timeout(RESPONSE_TIMEOUT, exchange).await {
            Ok(response) => response.map_err(RequestError::from_exchange),
            Err(_) => Err(RequestError::ResponseTimeout),
        }
    }

    #[allow(clippy::disallowed_methods, reason = "the members check this clock")]
    fn application(&self, accept: bool) -> Application {
        Application {
            invitation: self.token.invitation(),
            key: self.token.secret(),
            applicant: self.number.clone(),
            address: self.address.clone(),
            time_ms: Time::now().0,
            release: env!("CARGO_PKG_VERSION").into(),
            command_format: COMMAND_FORMAT,
            accept,
        }
    }
}

/// Why a member didn't respond. Each message continues a sentence that starts with the member's address.
#[derive(Debug, thiserror::Error)]
enum RequestError {
    #[error("refuses connections: start the server there, or open port {port}/tcp")]
    Refused { port: String },
    #[error("cannot be reached: {0}")]
    Unreachable(io::Error),
    #[error("is not responding: check that it is running and that no firewall blocks port {port}/tcp")]
    ConnectTimeout { port: String },
    #[error("did not respond within {} s", RESPONSE_TIMEOUT.as_secs())]
    ResponseTimeout,
    #[error(
        "has no open invitation: the invitation was revoked, or expired more than a day ago; run \"quorumscale \
         cluster invite\" on a member, and use the new token"
    )]
    NoInvitation,
    #[error(
        "does not match this token: either it belongs to another cluster, or the cluster secret has been rotated; run \
         \"quorumscale cluster invite\" on a member, and use the new token"
    )]
    OtherCluster,
    #[error("closed the connection unexpectedly: {0}")]
    Interrupted(io::Error),
}

impl RequestError {
    /// Classifies an error that occurred after connecting.
    fn from_exchange(error: io::Error) -> Self {
        match error.get_ref().and_then(|error| error.downcast_ref::<rustls::Error>()) {
            Some(rustls::Error::AlertReceived(AlertDescription::NoApplicationProtocol)) => Self::NoInvitation,
            Some(rustls::Error::InvalidCertificate(_)) => Self::OtherCluster,
            _ => Self::Interrupted(error),
        }
    }
}

/// Returns a TLS connector that accepts any server certificate signed by the pinned authority.
fn connector(pin: [u8; 32]) -> Result<TlsConnector, rustls::Error> {
    let provider = quorumscale_util::tls::provider();
    let algorithms = provider.signature_verification_algorithms.all;
    let verifier = CertificateVerifier::new(&provider, move |certificate, chain| {
        verify_authority(pin, algorithms, certificate, chain)
    });
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    config.alpn_protocols = vec![ALPN.to_vec()];
    config.resumption = rustls::client::Resumption::disabled();
    Ok(Arc::new(config).into())
}

/// Verifies that the authority with this pin signed a server's certificate. Does not verify the
/// server's name: the names of the replicas are not known yet.
fn verify_authority(
    pin: [u8; 32],
    algorithms: &[&dyn SignatureVerificationAlgorithm],
    certificate: &CertificateDer<'_>,
    chain: &[CertificateDer<'_>],
) -> Result<(), rustls::Error> {
    let unknown = || rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer);
    let authority = chain.first().filter(|authority| authority_pin(authority) == Some(pin)).ok_or_else(unknown)?;
    let mut roots = RootCertStore::empty();
    roots.add(authority.clone().into_owned())?;
    // The certificates never expire, and the local clock may be wrong. A member reports clock skew more clearly than a
    // failed verification would.
    let now = UnixTime::since_unix_epoch(Duration::from_secs(1 << 31));
    let certificate = ParsedCertificate::try_from(certificate)?;
    rustls::client::verify_server_cert_signed_by_trust_anchor(&certificate, &roots, &[], now, algorithms)
}
