//! Connects to other services, with the same trusted CAs and address checks for every protocol.
//!
//! A webhook's URL must not give its author access to services that only the replica can reach: its own listeners, and its
//! cloud's metadata service. Private networks are allowed, because that is where most receivers run.

pub mod failures;
pub mod gate;
pub(crate) mod probe;
#[cfg(test)]
mod tests;

use crate::http_client::{ClientTls, HttpClient, RequestError, RequestLimits, Stream};
use crate::live::Live;
use failures::{Attempt, Destination, Protocol};
use http::Uri;
use ipnet::IpNet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The maximum length of a URL, in bytes.
pub const MAX_URL_LENGTH: usize = 2048;

/// Enough for all of a hosted tailnet's webhooks and identity providers at once. Further requests wait.
const HOSTED_CONNECTIONS: usize = 128;

/// Leaves time for the request on networks that drop DNS queries.
const PROXIED_LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// The metadata services of the major clouds.
const METADATA_SERVICES: [IpAddr; 6] = [
    IpAddr::V4(Ipv4Addr::new(169, 254, 169, 254)),
    IpAddr::V4(Ipv4Addr::new(169, 254, 170, 2)),
    IpAddr::V4(Ipv4Addr::new(169, 254, 170, 23)),
    IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254)),
    IpAddr::V6(Ipv6Addr::new(0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254)),
];

/// Validates URLs, and creates HTTP clients that refuse restricted addresses. Cloning is cheap.
///
/// The default allows no restricted address.
#[derive(Clone, Default)]
pub struct Outbound {
    allowed: Live<Vec<IpNet>>,
    reach: Reach,
    tls: ClientTls,
    /// Shared by all clients of a hosted tailnet.
    connections: Option<std::sync::Arc<Semaphore>>,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Reach {
    /// Includes the replica's own host.
    Local,
    #[default]
    Private,
    Public,
}

/// Why a URL was rejected. The message never includes the path or the query, which may contain a token.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum UrlError {
    #[error("the URL is {0} bytes long, but the maximum is {MAX_URL_LENGTH}")]
    TooLong(usize),
    #[error("the URL is not valid: use the form https://HOST/PATH")]
    Malformed,
    #[error("the URL must start with https:// or http://")]
    UnsupportedScheme,
    #[error("the URL must not contain a user name or password")]
    Credentials,
    #[error("the URL must not contain a fragment (#), because fragments are not sent to the server")]
    Fragment,
    #[error("the URL's port must be between 1 and 65535")]
    InvalidPort,
    #[error(transparent)]
    Restricted(#[from] RestrictedAddress),
}

/// An address that may only be contacted if `outbound.allowed_networks` includes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestrictedAddress {
    #[error("{address} is {kind} address: to allow requests to it, add it to the outbound.allowed_networks setting")]
    Shown { address: IpAddr, kind: &'static str },
    /// The address would reveal the replicas' internal DNS records to a hosted tailnet.
    #[error(
        "the host has a private address: use a public one, or ask a cluster operator to set outbound.allowed_networks"
    )]
    Hidden,
    #[error("{0} is a cloud metadata address: use the address of the service")]
    Metadata(IpAddr),
}

impl Outbound {
    /// Creates a guard that allows the restricted addresses in `allowed`, which is read for each connection.
    pub fn new(allowed: Live<Vec<IpNet>>) -> Self {
        Self { allowed, ..Self::default() }
    }

    /// Returns the guard for services that only a cluster's operators configure, such as mail and DNS servers. These
    /// often run on the replica's host, so only metadata services are refused.
    pub fn for_operators() -> &'static Self {
        static SHARED: std::sync::OnceLock<Outbound> = std::sync::OnceLock::new();
        SHARED.get_or_init(|| Self { reach: Reach::Local, ..Self::default() })
    }

    /// Returns a guard for the admins of a hosted tailnet, who must not reach the replicas' private networks.
    pub fn public_only(&self, allowed: Live<Vec<IpNet>>) -> Self {
        let connections = Some(Semaphore::new(HOSTED_CONNECTIONS).into());
        Self { allowed, reach: Reach::Public, tls: self.tls.clone(), connections }
    }

    /// Returns a value that differs between guards that permit different addresses, and between hosted tailnets.
    pub(crate) fn scope(&self) -> (u8, Option<usize>) {
        (self.reach as u8, self.connections.as_ref().map(|shared| std::sync::Arc::as_ptr(shared).addr()))
    }

    /// Waits until another connection may be opened. Keep the result for as long as it is open.
    pub(crate) async fn reserve(&self) -> Option<OwnedSemaphorePermit> {
        self.connections.clone()?.acquire_owned().await.ok()
    }

    /// Creates a guard that allows loopback addresses, for tests that start their own servers.
    pub fn allowing_loopback() -> Self {
        let networks = [IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()].map(IpNet::from);
        Self::new(networks.to_vec().into())
    }

    /// Returns a client that checks the addresses of every connection.
    pub fn client(&self, limits: RequestLimits) -> HttpClient {
        HttpClient::guarded(self.tls.clone(), limits, self.clone())
    }

    /// Validates a URL before it is stored, so that mistakes are reported early. Host names are not resolved: only the
    /// check at the time of each connection is conclusive.
    pub fn check_url(&self, text: &str) -> Result<Uri, UrlError> {
        let url = parse_url(text)?;
        let authority = url.authority().ok_or(UrlError::Malformed)?;
        let host = authority.host().trim_start_matches('[').trim_end_matches(']');
        if let Ok(address) = host.parse() {
            self.check_address(address)?;
        } else if host.trim_end_matches('.').eq_ignore_ascii_case("localhost") {
            self.check_address(Ipv6Addr::LOCALHOST.into())
                .or_else(|_| self.check_address(Ipv4Addr::LOCALHOST.into()))?;
        }
        Ok(url)
    }

    /// Resolves `host` once and connects to one of its permitted addresses, so that a second DNS response can't
    /// substitute an address after the check. Fails while the [`gate`] is closed.
    pub async fn connect(&self, host: &str, port: u16) -> Result<TcpStream, RequestError> {
        gate::check()?;
        let attempt = Attempt::begin(self.destination(host, port, Protocol::Tcp));
        attempt.connect(Box::pin(self.connect_permitted(host, port))).await
    }

    /// Connects like [`Self::connect`]. Finish the attempt when the service responds, so that a replica whose
    /// connections stall can leave the work to another.
    pub async fn open(&self, host: &str, port: u16, protocol: Protocol) -> Result<(TcpStream, Attempt), RequestError> {
        let stream = self.connect(host, port).await?;
        Ok((stream, Attempt::begin(self.destination(host, port, protocol))))
    }

    /// Returns `None` for the service of a hosted tailnet, whose failures are not recorded.
    pub(crate) fn destination(&self, host: &str, port: u16, protocol: Protocol) -> Option<Destination> {
        let may_be_local = self.reach == Reach::Local;
        (self.reach != Reach::Public).then(|| Destination { host: host.into(), port, may_be_local, protocol })
    }

    pub(crate) async fn connect_permitted(&self, host: &str, port: u16) -> Result<TcpStream, RequestError> {
        let resolved = tokio::net::lookup_host((host, port)).await.map_err(RequestError::Connect)?;
        let permitted = self.permitted(resolved).map_err(RequestError::Restricted)?;
        crate::connect::to_any(permitted).await.map_err(RequestError::Connect)
    }

    /// Starts TLS for a protocol other than HTTP.
    pub async fn start_tls(&self, host: &str, stream: Box<dyn Stream>) -> Result<Box<dyn Stream>, RequestError> {
        self.tls.start(host, stream, &[]).await
    }

    /// Checks a host that a proxy will resolve. The proxy may choose any address, so all of them must be permitted. A
    /// name that doesn't resolve here is left to the proxy, because such networks often have no public DNS.
    pub(crate) async fn check_proxied(&self, host: &str) -> Result<(), RequestError> {
        let lookup = tokio::net::lookup_host((host.trim_end_matches('.'), 0));
        match tokio::time::timeout(PROXIED_LOOKUP_TIMEOUT, lookup).await {
            Ok(Ok(mut resolved)) => {
                resolved.try_for_each(|address| self.check_address(address.ip())).map_err(RequestError::Restricted)
            }
            // The proxy could resolve the name to a private address.
            _ if self.reach == Reach::Public => {
                Err(RequestError::Connect(std::io::Error::other("the name does not resolve")))
            }
            _ => Ok(()),
        }
    }

    /// Removes the restricted addresses. Fails if that leaves none.
    fn permitted(&self, resolved: impl Iterator<Item = SocketAddr>) -> Result<Vec<SocketAddr>, RestrictedAddress> {
        let (mut permitted, mut refusal) = (Vec::new(), None);
        for address in resolved {
            match self.check_address(address.ip()) {
                Ok(()) => permitted.push(address),
                Err(error) => refusal = refusal.or(Some(error)),
            }
        }
        match refusal {
            Some(error) if permitted.is_empty() => Err(error),
            _ => Ok(permitted),
        }
    }

    fn check_address(&self, address: IpAddr) -> Result<(), RestrictedAddress> {
        let address = embedded_ipv4(address).map_or(address, IpAddr::V4);
        if self.reach == Reach::Local {
            return if METADATA_SERVICES.contains(&address) {
                Err(RestrictedAddress::Metadata(address))
            } else {
                Ok(())
            };
        }
        match restriction(address).or((self.reach == Reach::Public && is_private(address)).then_some("a private")) {
            Some(kind) if !self.allowed.get().iter().any(|network| network.contains(&address)) => {
                Err(if self.reach == Reach::Public {
                    RestrictedAddress::Hidden
                } else {
                    RestrictedAddress::Shown { address, kind }
                })
            }
            _ => Ok(()),
        }
    }
}

/// Applies the rules of [`Outbound::check_url`] that don't depend on the destination's address.
pub fn parse_url(text: &str) -> Result<Uri, UrlError> {
    if text.len() > MAX_URL_LENGTH {
        return Err(UrlError::TooLong(text.len()));
    }
    if text.contains('#') {
        return Err(UrlError::Fragment);
    }
    let url = crate::address::url(text)?;
    let authority = url.authority().ok_or(UrlError::Malformed)?;
    if authority.as_str().contains('@') {
        return Err(UrlError::Credentials);
    }
    Ok(url)
}

/// Returns the kind of a restricted address, or `None` if the address is not restricted.
fn restriction(address: IpAddr) -> Option<&'static str> {
    match address {
        _ if address.is_loopback() => Some("a loopback"),
        // Linux treats a connection to the unspecified address as one to the local host.
        IpAddr::V4(v4) if v4.octets()[0] == 0 => Some("an unspecified"),
        IpAddr::V6(v6) if v6.is_unspecified() => Some("an unspecified"),
        IpAddr::V4(v4) if v4.is_link_local() => Some("a link-local"),
        IpAddr::V6(v6) if v6.is_unicast_link_local() => Some("a link-local"),
        _ if METADATA_SERVICES.contains(&address) => Some("a cloud metadata"),
        _ => None,
    }
}

/// Returns true for an address that is not routed on the internet.
pub fn is_private(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(v4) => {
            v4.is_private()
                || matches!(v4.octets(), [100, 64..=127, ..] | [198, 18 | 19, ..] | [192, 0, 0, _] | [224..=255, ..])
        }
        IpAddr::V6(v6) => v6.segments()[0] & 0xe000 != 0x2000,
    }
}

/// Returns the IPv4 address inside an IPv4-mapped, IPv4-compatible or NAT64 address.
fn embedded_ipv4(address: IpAddr) -> Option<Ipv4Addr> {
    let IpAddr::V6(address) = address else { return None };
    match address.segments() {
        _ if address.is_loopback() || address.is_unspecified() => None,
        [0, 0, 0, 0, 0, 0 | 0xffff, ..] | [0x64, 0xff9b, 0, 0, 0, 0, ..] => {
            let [.., a, b, c, d] = address.octets();
            Some(Ipv4Addr::new(a, b, c, d))
        }
        _ => None,
    }
}
