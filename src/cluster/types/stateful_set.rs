//! The configuration of a StatefulSet's pods.

use quorumscale_state::Time;
use std::net::SocketAddr;
use std::path::PathBuf;

/// The maximum number of replicas. More voters would only slow down writes.
pub const MAX_REPLICAS: u64 = 9;

const PLACEHOLDER: &str = "{ordinal}";

/// The configuration section `cluster.stateful_set`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatefulSet {
    /// This pod's ordinal, below [`MAX_REPLICAS`].
    pub ordinal: u64,
    pub peer_address: PeerAddress,
    /// The file with the number of replicas, which may change at any time.
    pub replicas_path: PathBuf,
    /// The time until which empty pods may create a new cluster.
    pub bootstrap_until: Option<Time>,
}

/// The peer address of every pod, as `HOST:PORT` with a placeholder for the ordinal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerAddress(String);

/// An error from parsing a [`PeerAddress`].
#[derive(Debug, thiserror::Error)]
#[error("must be HOST:PORT and contain {PLACEHOLDER}, such as quorumscale-{PLACEHOLDER}.quorumscale-peers:7946")]
pub struct InvalidPeerAddress;

impl PeerAddress {
    /// Returns the address of one pod.
    pub fn of(&self, ordinal: u64) -> String {
        self.0.replace(PLACEHOLDER, &ordinal.to_string())
    }
}

impl std::str::FromStr for PeerAddress {
    type Err = InvalidPeerAddress;

    fn from_str(text: &str) -> Result<Self, InvalidPeerAddress> {
        let template = Self(text.to_owned());
        let is_valid = text.contains(PLACEHOLDER) && (0..MAX_REPLICAS).all(|n| is_host_port(&template.of(n)));
        if is_valid { Ok(template) } else { Err(InvalidPeerAddress) }
    }
}

/// Returns true if the text is an IP address or a host name, followed by a port.
pub fn is_host_port(text: &str) -> bool {
    text.parse::<SocketAddr>().is_ok()
        || text.split_once(':').is_some_and(|(host, port)| {
            quorumscale_util::address::is_host(host) && port.parse::<u16>().is_ok_and(|port| port != 0)
        })
}
