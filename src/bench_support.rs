//! Exposes individual hot paths to `benches/hot.rs`. This is not a public API.

use quorumscale_control::{Initiator, RecordEncryptor, respond};
use quorumscale_netmap::{RenderBench, StreamOptions, compressed_len};
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::{NodeId, State};
use quorumscale_tailcfg::{CapVer, PrivateKey};
use std::sync::Arc;

/// Renders map responses for one node's stream.
pub struct Rendering(RenderBench);

impl Rendering {
    /// Creates a zstd-compressed stream for the first node.
    pub fn new(state: &State) -> Self {
        let options = StreamOptions { cap_ver: CapVer(142), zstd: true, keep_alive: true, omit_peers: false };
        Self(RenderBench::new(Arc::<CompiledPolicies>::default(), state, NodeId(1), options))
    }

    /// Renders and frames the full map, and returns its size in bytes.
    pub fn whole(&self, state: &State) -> usize {
        self.0.full_map(state)
    }

    /// Renders the update for a change to `node`'s endpoints, and returns its size in bytes.
    pub fn change(&mut self, state: &State, node: NodeId) -> usize {
        self.0.endpoint_change(state, node)
    }
}

/// Compresses `json` like a map delta, and returns the compressed size in bytes.
pub fn compress(json: &[u8]) -> usize {
    compressed_len(json)
}

/// Encrypts records of one connection.
pub struct Records(RecordEncryptor);

impl Default for Records {
    fn default() -> Self {
        Self(RecordEncryptor::new(&[7; 32]))
    }
}

impl Records {
    /// The plaintext size of a full record in bytes.
    pub const BYTES: usize = RecordEncryptor::BYTES;

    /// Encrypts a full record.
    pub fn seal(&mut self) {
        self.0.seal_full();
    }
}

/// Runs both sides of a Noise handshake. The server accounts for half of the time.
pub fn handshake(server: &PrivateKey, machine: &PrivateKey) -> bool {
    let client = Initiator::new(machine, &server.public(), 142);
    let accepted = respond(server, &client.initiation);
    accepted.is_ok_and(|accepted| client.finish(&accepted.response).is_ok())
}
