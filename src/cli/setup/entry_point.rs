//! Chooses the single address at which clients reach all replicas.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::machine::{InitialSettings, parse_url};
use quorumscale_config::{NewReplica, ServerUrl};
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::Duration;

pub(super) const SERVER_URL: &str = "server_url";
pub(super) const VIRTUAL_IP: &str = "cluster.virtual_ip";
pub(super) const LOAD_BALANCER: &str = "cluster.load_balancer";

/// How long another host on the subnet has to respond at the virtual IP.
pub(super) const PROBE_TIMEOUT: Duration = Duration::from_millis(700);

const MENU: &str = "\
How will clients reach this server? They keep the URL that they log in with.

  1. Virtual IP     an unused address on this subnet, which further servers can share
  2. DNS name       a name with HTTPS, which further servers can share
  3. Load balancer  your own
  4. This address   the quickest start on a private network
";

/// The URL that clients log in to, and how it is routed to the replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct EntryPoint {
    pub(super) url: ServerUrl,
    pub(super) route: Route,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    /// The URL has a DNS name or the address of a machine.
    Direct,
    VirtualIp(IpAddr),
    LoadBalancer,
}

impl EntryPoint {
    /// Completes and validates a choice for the machine at `address`.
    pub(super) fn new(url: Option<ServerUrl>, route: Route, address: IpAddr) -> Result<Self, Error> {
        let url = match (url, route) {
            (Some(url), _) => url,
            (None, Route::Direct) => plain_url(address)?,
            (None, Route::VirtualIp(ip)) => plain_url(ip)?,
            (None, Route::LoadBalancer) => {
                return Err(Error::message("--load-balancer needs --server-url with the URL of the load balancer"));
            }
        };
        if route != Route::Direct && url.ip() == Some(address) {
            return Err(Error::message(format!(
                "{url} is this machine's own address, so clients would depend on this machine: use an address that all \
                 replicas can share"
            )));
        }
        Ok(Self { url, route })
    }

    /// Asks the user. Returns `None` if the command is not interactive or the choice is postponed.
    pub(super) fn ask(context: &mut Context<'_>, address: IpAddr) -> Result<Option<Self>, Error> {
        let mut ask = |question: &str| context.terminal.ask(question).unwrap_or_default();
        let (url, route) = match ask(&format!("{MENU}\nChoice [4]: ")).as_str() {
            "" | "4" => return Ok(None),
            "1" => (None, Route::VirtualIp(parse_virtual_ip(&ask("Unused IP address on this subnet: "), address)?)),
            "2" => {
                let name = ask("DNS name, such as vpn.example.com: ");
                let url = if name.contains("://") { name } else { format!("https://{name}") };
                (Some(parse_url(&url)?), Route::Direct)
            }
            "3" => (Some(parse_url(&ask("URL of the load balancer: "))?), Route::LoadBalancer),
            url if url.contains("://") => (Some(parse_url(url)?), Route::Direct),
            other => return Err(Error::message(format!("{other:?} is not a choice: enter a number from 1 to 4"))),
        };
        Self::new(url, route, address).map(Some)
    }

    pub(super) fn virtual_ip(&self) -> Option<IpAddr> {
        match self.route {
            Route::VirtualIp(ip) => Some(ip),
            Route::Direct | Route::LoadBalancer => None,
        }
    }

    /// Returns false if the URL leads only to the machine at `address`. Other replicas must not
    /// hand out such a URL, because their login links would fail with that machine.
    pub(super) fn is_shared(&self, address: IpAddr) -> bool {
        self.url.ip() != Some(address)
    }

    /// Returns the settings that all replicas need.
    pub(super) fn settings(&self, address: IpAddr) -> InitialSettings {
        let mut settings = InitialSettings::default();
        if self.is_shared(address) {
            settings.set(SERVER_URL, self.url.as_str());
        }
        match self.route {
            Route::Direct => {}
            Route::VirtualIp(ip) => settings.set(VIRTUAL_IP, ip.to_string()),
            Route::LoadBalancer => settings.set(LOAD_BALANCER, true),
        }
        settings
    }

    /// Explains the consequences of the choice and the remaining steps.
    pub(super) fn explain(&self, address: IpAddr) -> String {
        let Self { url, route } = self;
        match route {
            Route::VirtualIp(ip) => format!(
                "All replicas share {url}. One healthy replica at a time holds the virtual IP {ip}, so every replica has to \
                 be on its subnet."
            ),
            Route::LoadBalancer => format!(
                "All replicas share {url}. Add {} and each further replica to the load balancer, with /readyz as the health \
                 check.",
                SocketAddr::new(address, url.port())
            ),
            Route::Direct if !self.is_shared(address) => format!("Clients will use this machine's address, {url}."),
            Route::Direct if url.ip().is_some() => {
                format!("All replicas share {url}. That is not this machine's address, so forward it to {address}.")
            }
            Route::Direct => format!("Clients will use {url}. Give {} an address record for this machine.", url.host()),
        }
    }

    /// Fails if another host responds at the virtual IP. After a restore, that may be the old cluster.
    pub(super) fn check_unused(&self) -> Result<(), Error> {
        let Some(ip) = self.virtual_ip() else { return Ok(()) };
        match TcpStream::connect_timeout(&SocketAddr::new(ip, self.url.port()), PROBE_TIMEOUT) {
            Err(error) if error.kind() != ErrorKind::ConnectionRefused => Ok(()),
            _ => Err(Error::message(format!(
                "another host already uses {ip}: stop it, choose an unused address with --virtual-ip, or add --force to skip \
                 this check"
            ))),
        }
    }
}

/// Parses the value of `--virtual-ip`, and checks that this machine can hold the address.
pub(super) fn parse_virtual_ip(text: &str, own: IpAddr) -> Result<IpAddr, Error> {
    let invalid = |reason: &dyn std::fmt::Display| Error::message(format!("--virtual-ip {text:?}: {reason}"));
    let ip: IpAddr =
        text.parse().map_err(|_| invalid(&"must be an IP address without a prefix length, such as 192.168.1.100"))?;
    if ip == own {
        return Err(invalid(&"this is the machine's own address: choose an unused one on the same subnet"));
    }
    if ip.is_loopback() {
        return Err(invalid(&"a loopback address cannot move between replicas: choose one on this machine's subnet"));
    }
    quorumscale_client_access::check_virtual_ip(ip)
        .map_err(|error| invalid(&format_args!("this replica cannot hold it: {error}")))?;
    Ok(ip)
}

/// Returns the plain HTTP URL of an address, if stock clients can reconnect to it.
fn plain_url(ip: IpAddr) -> Result<ServerUrl, Error> {
    let url = parse_url(&NewReplica::plain_url(ip))?;
    if !url.reconnects() {
        return Err(Error::message(format!(
            "{ip} is a public address, and clients do not reconnect to those without TLS: point a DNS name at it, and add \
             --server-url https://NAME. Without a name, use the address in that URL"
        )));
    }
    Ok(url)
}
