//! Read-only console sessions for outages.

/// The outage sessions of this replica.
#[derive(Clone, Default)]
pub struct OutageSessions {}

impl OutageSessions {
    /// Creates an empty set for the replica that serves the console at `listen_addr`.
    pub fn new(_listen_addr: std::net::SocketAddr) -> Self {
        Self {}
    }
}
