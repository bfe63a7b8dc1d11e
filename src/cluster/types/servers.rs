//! The configuration of servers that find each other through a list of addresses or a DNS name.

use std::net::SocketAddr;

/// The default port for peers.
pub const PEER_PORT: u16 = 7946;

/// The configuration key `cluster.servers`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Servers {
    /// The entries as `HOST:PORT`, sorted.
    pub entries: Vec<String>,
    /// How many servers must be empty to form a new cluster.
    pub expected: usize,
    /// Whether this server has to find its address among the entries, because the configuration doesn't name it.
    pub finds_own_address: bool,
}

impl Servers {
    /// Returns the only entry if it is a DNS name, which then has an address for each server.
    pub fn dns_name(&self) -> Option<&str> {
        match self.entries.as_slice() {
            [name] if name.parse::<SocketAddr>().is_err() => Some(name),
            _ => None,
        }
    }
}
