//! Sends one probe. Each uses a new connection, because firewalls often let established ones continue.

use futures::future::{BoxFuture, select_ok};
use http::{HeaderMap, HeaderValue, Request, StatusCode, header};
use quorumscale_config::{Config, ServerUrl, key};
use quorumscale_state::{Relay, State, Time};
use quorumscale_util::certificate_verifier::CertificateVerifier;
use quorumscale_util::http_client::{Stream, exchange};
use quorumscale_util::tls::check_validity;
use serde::{Deserialize, Serialize};
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

/// The timeout for connecting, and again for the response.
const TIMEOUT: Duration = Duration::from_secs(2);
const MAX_ADDRESSES: usize = 16;
/// Makes a request longer than one packet, so that a path that drops full-size packets fails the probe.
const PADDING: usize = 1600;
const RELAY_PATH: &str = "/derp";

/// Accepts any certificate, so that callers can examine it. Probes carry no secrets, and clients may trust a CA that this
/// host doesn't.
pub static PROBE_TLS: LazyLock<TlsConnector> = LazyLock::new(|| {
    let provider = quorumscale_util::tls::provider();
    let verifier = Arc::new(CertificateVerifier::new(&provider, |_, _| Ok(())));
    let builder = rustls::ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.expect("ring supports the default protocol versions");
    Arc::new(builder.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth()).into()
});

/// Completes a Noise handshake with the cluster in the view, given a connection and the `Host` header. The server
/// provides this, because the protocol belongs to a higher layer.
pub type Handshake = fn(Box<dyn Stream>, String, &State) -> BoxFuture<'static, io::Result<()>>;

/// A request that a working service responds to with status 200, or with an upgrade if it is a relay.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Endpoint {
    /// The name or IP address to connect to.
    address: String,
    port: u16,
    /// The name that clients use in the TLS handshake and the request.
    host: String,
    tls: bool,
    path: String,
}

pub struct ProbeError {
    pub kind: FailureKind,
    pub text: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    Refused,
    /// The connection was accepted, but the response timed out.
    Late,
    Other,
}

impl Endpoint {
    /// Returns the addresses in this replica's dial plan entry. Without any, clients connect through a load balancer,
    /// and the listener is probed on the network between the replicas if it is open to that network.
    pub fn of_client_port(file: &Config, url: &ServerUrl) -> Vec<Self> {
        if file.get(key::CLUSTER_WITNESS) {
            return Vec::new();
        }
        let endpoint =
            |address, port, tls| Self { address, port, host: unbracketed(url.host()), tls, path: "/key?v=130".into() };
        let addresses = &file.cluster.client_addresses;
        if !addresses.is_empty() {
            return addresses.iter().map(|ip| endpoint(ip.to_string(), url.port(), url.is_https())).collect();
        }
        let peer_host = file.cluster.advertise_addr.rsplit_once(':').map(|(host, _)| unbracketed(host));
        let peer_host = peer_host.filter(|_| file.listen_addr.ip().is_unspecified());
        peer_host.map(|host| endpoint(host, file.listen_addr.port(), file.tls.is_some())).into_iter().collect()
    }

    /// Returns the address that clients log in at.
    pub fn of_url(url: &ServerUrl) -> Self {
        let host = unbracketed(url.host());
        Self { address: host.clone(), port: url.port(), host, tls: url.is_https(), path: "/key?v=130".into() }
    }

    /// Sends the request with more headers, and returns those of the response.
    pub async fn swap_headers(&self, headers: HeaderMap) -> io::Result<HeaderMap> {
        timeout(TIMEOUT, async {
            let stream = quorumscale_util::connect::to((self.address.as_str(), self.port)).await?;
            self.request(self.secure(stream).await?, headers).await
        })
        .await?
    }

    /// Returns the addresses in the relay map. There is at least one.
    pub fn of_relay(relay: &Relay) -> Vec<Self> {
        let host = unbracketed(&relay.host_name);
        let endpoint =
            |address| Self { address, port: relay.derp_port, host: host.clone(), tls: true, path: RELAY_PATH.into() };
        relay_hosts(relay).into_iter().map(endpoint).collect()
    }

    /// Returns the same request for another address.
    pub fn at(&self, ip: IpAddr) -> Self {
        Self { address: ip.to_string(), ..self.clone() }
    }

    /// Returns the same request for each address that the name resolves to.
    pub async fn at_each_address(&self) -> Vec<Self> {
        let found = timeout(TIMEOUT, tokio::net::lookup_host((self.address.as_str(), self.port))).await;
        found.into_iter().flatten().flatten().take(MAX_ADDRESSES).map(|address| self.at(address.ip())).collect()
    }

    /// Succeeds if any of the endpoints passes, because this host may lack an address family. There must be one.
    pub async fn probe_any(endpoints: &[Self]) -> Result<(), ProbeError> {
        select_ok(endpoints.iter().map(|endpoint| Box::pin(endpoint.probe()))).await.map(drop)
    }

    /// Succeeds like [`Self::probe_any`], if a client could also complete its handshake.
    pub async fn shake_hands_with_any(
        endpoints: &[Self],
        handshake: Handshake,
        view: &State,
    ) -> Result<(), ProbeError> {
        let attempts: Vec<_> = endpoints.iter().map(|it| Box::pin(it.shake_hands(handshake, view))).collect();
        select_ok(attempts).await.map(drop)
    }

    pub async fn probe(&self) -> Result<(), ProbeError> {
        let stream = self.connect().await?;
        self.within_timeout(async { self.request(self.secure(stream).await?, self.probe_headers()).await.map(drop) })
            .await
    }

    async fn shake_hands(&self, handshake: Handshake, view: &State) -> Result<(), ProbeError> {
        let (stream, host) = (self.connect().await?, authority(&self.host, self.port));
        self.within_timeout(async { handshake(self.secure(stream).await?, host, view).await }).await
    }

    async fn connect(&self) -> Result<TcpStream, ProbeError> {
        match timeout(TIMEOUT, quorumscale_util::connect::to((self.address.as_str(), self.port))).await {
            Ok(Ok(stream)) => Ok(stream),
            Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
                Err(self.failure(FailureKind::Refused, error.kind()))
            }
            Ok(Err(error)) => Err(self.failure(FailureKind::Other, error)),
            Err(_) => Err(self.failure(FailureKind::Other, "connection timed out")),
        }
    }

    async fn within_timeout(&self, response: impl Future<Output = io::Result<()>>) -> Result<(), ProbeError> {
        match timeout(TIMEOUT, response).await {
            Ok(result) => result.map_err(|error| self.failure(FailureKind::Other, error)),
            Err(_) => Err(self.failure(FailureKind::Late, "no response")),
        }
    }

    fn failure(&self, kind: FailureKind, reason: impl std::fmt::Display) -> ProbeError {
        ProbeError { kind, text: format!("{}: {reason}", authority(&self.address, self.port)) }
    }

    fn probe_headers(&self) -> HeaderMap {
        let mut headers = HeaderMap::new();
        headers.insert("x-padding", HeaderValue::from_bytes(&[b'x'; PADDING]).expect("letters are a valid header"));
        if self.path == RELAY_PATH {
            headers.insert(header::UPGRADE, HeaderValue::from_static("DERP"));
            headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
        }
        headers
    }

    /// Starts TLS if the service uses it.
    async fn secure(&self, stream: TcpStream) -> io::Result<Box<dyn Stream>> {
        if !self.tls {
            return Ok(Box::new(stream));
        }
        let stream = PROBE_TLS.connect(self.host.clone().try_into().map_err(io::Error::other)?, stream).await?;
        if let Some([certificate, ..]) = stream.get_ref().1.peer_certificates() {
            check_validity(certificate, Time::cluster_now())
                .map_err(|reason| io::Error::other(format!("the certificate {reason}")))?;
        }
        Ok(Box::new(stream))
    }

    async fn request(&self, stream: Box<dyn Stream>, headers: HeaderMap) -> io::Result<HeaderMap> {
        let request = Request::get(&self.path).header(header::HOST, authority(&self.host, self.port));
        let mut request =
            request.header(header::USER_AGENT, "quorumscale-probe").body(String::new()).map_err(io::Error::other)?;
        request.headers_mut().extend(headers);
        let (head, _) = exchange(stream, request).await.map_err(io::Error::other)?.0.into_parts();
        match head.status {
            StatusCode::SWITCHING_PROTOCOLS if self.path == RELAY_PATH => Ok(head.headers),
            status if status.is_success() && self.path != RELAY_PATH => Ok(head.headers),
            status => Err(io::Error::other(format!("status {status}"))),
        }
    }
}

/// Returns a relay's addresses, or else its name. There is at least one.
pub fn relay_hosts(relay: &Relay) -> Vec<String> {
    let addresses = relay.ipv4.map(IpAddr::from).into_iter().chain(relay.ipv6.map(IpAddr::from));
    let hosts: Vec<_> = addresses.map(|ip| ip.to_string()).collect();
    if hosts.is_empty() { vec![unbracketed(&relay.host_name)] } else { hosts }
}

fn unbracketed(host: &str) -> String {
    host.trim_matches(['[', ']']).into()
}

fn authority(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}
