//! Connects to one address as a new client does, up to the end of the Noise handshake.

use base64::prelude::{BASE64_STANDARD, Engine};
use futures::future::BoxFuture;
use http::{Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use quorumscale_client_access::PROBE_TLS;
use quorumscale_cluster::succession::IDENTITY_HEADER;
use quorumscale_config::ServerUrl;
use quorumscale_control::Initiator;
use quorumscale_state::{State, Time};
use quorumscale_tailcfg::{MachineKey, PrivateKey};
use quorumscale_util::http_client::{ConnectionGuard, Stream, exchange};
use quorumscale_util::tls::{TrustStore, check_validity};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use std::fmt::Display;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::LazyLock;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// A client without a dial plan gives up after this long.
const TIMEOUT: Duration = Duration::from_secs(10);
const CAPABILITY_VERSION: u16 = 130;
const MAX_KEY_RESPONSE: usize = 4096;

static ROOTS: LazyLock<TrustStore> = LazyLock::new(TrustStore::system);

/// Whether this host trusts the certificate's issuer. Clients may trust other CAs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trust {
    Trusted,
    UnknownIssuer,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// This host lacks the address family.
    #[error("this server has no route to it")]
    NoRoute,
    /// This cluster did not respond. From outside of a NAT, it still might.
    #[error("{0}")]
    Unreachable(String),
    /// A cluster with the same server key responded, so clients accept it.
    #[error("another copy of this cluster responds there")]
    OtherCopy,
    #[error("the certificate {0}")]
    Certificate(String),
    #[error("a proxy returned {0}")]
    Gateway(StatusCode),
    #[error("the replica is not ready")]
    NotReady,
    #[error("{0}")]
    Upgrade(String),
}

pub struct Attempt<'a> {
    pub url: &'a ServerUrl,
    pub address: SocketAddr,
    pub uses_tls: bool,
    pub server_key: MachineKey,
    /// This cluster's value of [`IDENTITY_HEADER`].
    pub identity: &'a str,
}

type Certificates = Vec<CertificateDer<'static>>;

impl Attempt<'_> {
    pub async fn run(self) -> Result<Trust, Failure> {
        let steps = async {
            // The key comes first, because the certificate of another server is not this cluster's problem.
            let trust = self.verify(&self.fetch_key().await?)?;
            let (stream, _) = self.connect().await?;
            shake_hands(stream, self.authority(), self.server_key).await.map(|()| trust)
        };
        timeout(TIMEOUT, steps).await.map_err(|_| unreachable("no response"))?
    }

    /// Checks the server's key, and returns its certificates.
    async fn fetch_key(&self) -> Result<Certificates, Failure> {
        let (stream, certificates) = self.connect().await?;
        let request = Request::get(format!("/key?v={CAPABILITY_VERSION}"));
        let (response, _connection) = send(stream, self.authority(), request).await?;
        let (head, body) = response.into_parts();
        if [StatusCode::BAD_GATEWAY, StatusCode::GATEWAY_TIMEOUT].contains(&head.status) {
            return Err(Failure::Gateway(head.status));
        }
        if head.status == StatusCode::SERVICE_UNAVAILABLE {
            return Err(Failure::NotReady);
        }
        if !head.status.is_success() {
            return Err(unreachable(format_args!("/key returned {}", head.status)));
        }
        let body = Limited::new(body, MAX_KEY_RESPONSE).collect().await.unwrap_or_default().to_bytes();
        let keys: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
        // The previous release doesn't send the header.
        let is_this_copy = head.headers.get(IDENTITY_HEADER).map(|it| it.as_bytes() == self.identity.as_bytes());
        match keys["publicKey"].as_str() == Some(&self.server_key.to_string()) {
            true if is_this_copy == Some(false) => Err(Failure::OtherCopy),
            true => Ok(certificates),
            // Probes don't receive a key that is still unpublished. The handshake verifies it.
            false if is_this_copy == Some(true) && keys["publicKey"].is_null() => Ok(certificates),
            false => Err(unreachable("another server responds there")),
        }
    }

    fn verify(&self, certificates: &[CertificateDer<'_>]) -> Result<Trust, Failure> {
        let [own, chain @ ..] = certificates else { return Ok(Trust::Trusted) };
        let (name, now) = (self.name()?, Time::cluster_now());
        check_validity(own, now).map_err(|error| Failure::Certificate(error.to_string()))?;
        ParsedCertificate::try_from(own)
            .and_then(|parsed| rustls::client::verify_server_name(&parsed, &name))
            .map_err(|_| Failure::Certificate(format!("is not valid for {}", self.url.host())))?;
        let verified = ROOTS.verify(own, chain, &name, UnixTime::since_unix_epoch(now.since(Time(0))));
        Ok(verified.map_or(Trust::UnknownIssuer, |()| Trust::Trusted))
    }

    async fn connect(&self) -> Result<(Box<dyn Stream>, Certificates), Failure> {
        let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect(self.address)).await;
        let tcp = connected.map_err(|_| unreachable("connection timed out"))?.map_err(|error| match error.kind() {
            ErrorKind::ConnectionRefused | ErrorKind::HostUnreachable => unreachable(error.kind()),
            _ => Failure::NoRoute,
        })?;
        let (certificates, stream): (_, Box<dyn Stream>) = if self.uses_tls {
            let tls = PROBE_TLS.connect(self.name()?, tcp).await;
            let tls = tls.map_err(|error| unreachable(format_args!("the TLS handshake failed: {error}")))?;
            (tls.get_ref().1.peer_certificates().unwrap_or_default().to_vec(), Box::new(tls))
        } else {
            (Vec::new(), Box::new(tcp))
        };
        Ok((stream, certificates))
    }

    fn authority(&self) -> &str {
        self.url.as_str().split_once("://").map_or("", |(_, authority)| authority)
    }

    fn name(&self) -> Result<ServerName<'static>, Failure> {
        self.url.host().to_owned().try_into().map_err(unreachable)
    }
}

/// Completes a handshake for the probes between replicas. A replica that is not ready passes, because it already
/// steers clients to the others.
pub fn probe_handshake(stream: Box<dyn Stream>, authority: String, view: &State) -> BoxFuture<'static, io::Result<()>> {
    let server_key = view.server_keys().map(|keys| keys.noise_public);
    Box::pin(async move {
        let Some(server_key) = server_key else { return Ok(()) };
        match shake_hands(stream, &authority, server_key).await {
            Ok(()) | Err(Failure::NotReady) => Ok(()),
            Err(failure) => Err(io::Error::other(failure)),
        }
    })
}

async fn shake_hands(stream: Box<dyn Stream>, authority: &str, server_key: MachineKey) -> Result<(), Failure> {
    let initiator = Initiator::new(&PrivateKey::generate(), &server_key.0, CAPABILITY_VERSION);
    let request = Request::post("/ts2021")
        .header(header::UPGRADE, "tailscale-control-protocol")
        .header(header::CONNECTION, "upgrade")
        .header(header::CONTENT_LENGTH, 0)
        .header("X-Tailscale-Handshake", BASE64_STANDARD.encode(&initiator.initiation));
    let (response, _connection) = send(stream, authority, request).await?;
    match response.status() {
        StatusCode::SWITCHING_PROTOCOLS => {}
        StatusCode::SERVICE_UNAVAILABLE => return Err(Failure::NotReady),
        status => return Err(Failure::Upgrade(format!("the upgrade at /ts2021 returned {status}"))),
    }
    let failed = |error: &dyn Display| Failure::Upgrade(format!("the handshake failed: {error}"));
    let upgraded = hyper::upgrade::on(response).await.map_err(|error| failed(&error))?;
    initiator.connect(TokioIo::new(upgraded)).await.map(drop).map_err(|error| failed(&error))
}

async fn send(
    stream: Box<dyn Stream>,
    authority: &str,
    request: http::request::Builder,
) -> Result<(Response<Incoming>, ConnectionGuard), Failure> {
    let request = request.header(header::HOST, authority).header(header::USER_AGENT, "quorumscale-probe");
    let request = request.body(String::new()).map_err(unreachable)?;
    exchange(stream, request).await.map_err(unreachable)
}

pub fn unreachable(reason: impl Display) -> Failure {
    Failure::Unreachable(reason.to_string())
}
