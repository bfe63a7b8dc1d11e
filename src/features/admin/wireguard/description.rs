//! Validates the WireGuard peer definitions that administrators submit.

use crate::nodes::routes;
use base64::Engine;
use quorumscale_policy::PolicyView;
use quorumscale_state::{Owner, State, Tag, Wireguard, WireguardPeer};
use quorumscale_tailcfg::{Hostinfo, NodeKey};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

/// The maximum number of endpoints, and of resolvers. Each is sent to every client that can see the peer.
pub(super) const MAX_ADDRESSES: usize = 16;
/// The maximum length of a country or city name, in bytes.
const MAX_PLACE: usize = 64;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PeerDescription {
    /// The node's name.
    name: String,
    /// The public key in base64, as printed by `wg pubkey`.
    public_key: String,
    /// The addresses that the peer listens on, as IP:PORT.
    endpoints: Vec<String>,
    /// The ID, name or email address of the owner. Omit it for a tagged peer.
    user: String,
    /// The peer's tags. Omit them if `user` is set.
    tags: Vec<String>,
    /// The prefixes that the peer routes. 0.0.0.0/0 makes it an exit node.
    routes: Vec<String>,
    /// The source addresses that clients use with the peer: IP for all clients, or NODE=IP for one.
    masquerade_addresses: Vec<String>,
    /// The resolvers that clients use while the peer is their exit node.
    dns: Vec<String>,
    /// Whether clients refuse connections from the peer.
    jailed: bool,
    /// The country name that clients display.
    country: String,
    /// The two-letter ISO 3166-1 country code.
    country_code: String,
    /// The city name that clients display.
    city: String,
}

/// An invalid field of a [`PeerDescription`].
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    #[error("expected 1 to {MAX_ADDRESSES} endpoints (IP:PORT) and at most {MAX_ADDRESSES} resolvers")]
    AddressCount,
    #[error("{0:?} is not a public key: copy the 44 characters that \"wg pubkey\" prints")]
    PublicKey(String),
    #[error("{0:?} is not an endpoint: use IP:PORT, such as 192.0.2.1:51820 (host names are not supported)")]
    Endpoint(String),
    #[error("{0:?} is not an IP address, such as 10.64.0.1")]
    Address(String),
    #[error(transparent)]
    Route(#[from] routes::RouteError),
    #[error("specify either a user (--user NAME) or tags (--tags tag:NAME), but not both")]
    Owner,
    #[error("{text:?}: {source}")]
    Tag { text: String, source: <Tag as FromStr>::Err },
    #[error("the policy does not define {0}: add it to tagOwners")]
    UndefinedTag(Tag),
    #[error(transparent)]
    User(#[from] quorumscale_state::lookup::UserLookupError),
    #[error("there is no node {0:?}: see \"quorumscale nodes list\"")]
    UnknownNode(String),
    #[error("{0:?} conflicts with another masquerade address of the same IP family: use NODE=IP to set one per client")]
    SecondMasquerade(String),
    #[error("{0:?} is not a two-letter country code, such as SE")]
    CountryCode(String),
    #[error("{0:?} must be a single line of at most {MAX_PLACE} bytes")]
    Place(String),
}

impl PeerDescription {
    pub fn name(&self) -> String {
        self.name.trim().to_ascii_lowercase()
    }

    /// Validates the description and converts it to a peer.
    pub fn check(&self, view: &State, policy: &PolicyView) -> Result<WireguardPeer, PeerError> {
        if !(1..=MAX_ADDRESSES).contains(&self.endpoints.len()) || self.dns.len() > MAX_ADDRESSES {
            return Err(PeerError::AddressCount);
        }
        let owner = self.owner(view, policy)?;
        let mut reported = json!({ "Hostname": self.name() });
        if let Some(location) = self.location()? {
            reported["Location"] = location;
        }
        let routable_ips = routes::parse(&self.routes)?.into_iter().collect();
        Ok(WireguardPeer {
            name: self.name(),
            public_key: self.key()?,
            endpoints: self.endpoints.iter().map(|text| endpoint(text)).collect::<Result<_, _>>()?,
            hostinfo: Hostinfo {
                hostname: self.name(),
                routable_ips,
                json: reported.to_string(),
                ..Hostinfo::default()
            },
            settings: self.settings(view)?,
            v4_pools: policy.ip_pools(&owner),
            owner,
        })
    }

    fn key(&self) -> Result<NodeKey, PeerError> {
        let bytes = base64::engine::general_purpose::STANDARD.decode(self.public_key.trim()).unwrap_or_default();
        let key = <[u8; 32]>::try_from(bytes).ok().filter(|key| *key != [0; 32]);
        key.map(NodeKey).ok_or_else(|| PeerError::PublicKey(self.public_key.clone()))
    }

    fn owner(&self, view: &State, policy: &PolicyView) -> Result<Owner, PeerError> {
        let tag = |text: &String| match text.parse::<Tag>() {
            Ok(tag) if policy.defines_tag(&tag) => Ok(tag),
            Ok(tag) => Err(PeerError::UndefinedTag(tag)),
            Err(error) => Err(PeerError::Tag { text: text.clone(), source: error }),
        };
        match (self.user.as_str(), &self.tags[..]) {
            ("", [_, ..]) => self.tags.iter().map(tag).collect::<Result<_, _>>().map(Owner::Tags),
            ("", []) | (_, [_, ..]) => Err(PeerError::Owner),
            (name, []) => Ok(Owner::User(view.find_user(name)?.id)),
        }
    }

    fn settings(&self, view: &State) -> Result<Wireguard, PeerError> {
        let dns = self.dns.iter().map(|text| address(text)).collect::<Result<_, _>>()?;
        let mut settings = Wireguard { dns, jailed: self.jailed, ..Wireguard::default() };
        for text in &self.masquerade_addresses {
            let (masquerade, source) = match text.split_once('=') {
                None => (&mut settings.masquerade, text.as_str()),
                Some((name, source)) => {
                    let node = view.find_node(name).ok_or_else(|| PeerError::UnknownNode(name.into()))?;
                    (settings.masquerade_by_node.entry(node.id).or_default(), source)
                }
            };
            let is_second = match address(source)? {
                IpAddr::V4(source) => masquerade.ipv4.replace(source).is_some(),
                IpAddr::V6(source) => masquerade.ipv6.replace(source).is_some(),
            };
            if is_second {
                return Err(PeerError::SecondMasquerade(text.clone()));
            }
        }
        Ok(settings)
    }

    /// Returns the `tailcfg.Location`. Clients group exit nodes by country code and city code.
    fn location(&self) -> Result<Option<Value>, PeerError> {
        let (country, city, code) = (&self.country, &self.city, &self.country_code.to_ascii_uppercase());
        if [country, city, code].iter().all(|text| text.is_empty()) {
            return Ok(None);
        }
        if code.len() != 2 || !code.bytes().all(|letter| letter.is_ascii_uppercase()) {
            return Err(PeerError::CountryCode(code.clone()));
        }
        if let Some(place) =
            [country, city].iter().find(|text| text.len() > MAX_PLACE || text.contains(char::is_control))
        {
            return Err(PeerError::Place(String::clone(place)));
        }
        let country = if country.is_empty() { code } else { country };
        Ok(Some(json!({ "City": city, "CityCode": city.to_uppercase(), "Country": country, "CountryCode": code })))
    }
}

fn endpoint(text: &str) -> Result<SocketAddr, PeerError> {
    let endpoint = text.trim().parse().ok().filter(|at: &SocketAddr| at.port() != 0 && !at.ip().is_unspecified());
    endpoint.ok_or_else(|| PeerError::Endpoint(text.into()))
}

/// Parses an address. A prefix length, as in WireGuard configuration files, is ignored.
fn address(text: &str) -> Result<IpAddr, PeerError> {
    let address = text.trim().parse().or_else(|_| text.trim().parse().map(|prefix: ipnet::IpNet| prefix.addr()));
    address.map_err(|_| PeerError::Address(text.into()))
}
