//! The embedded relay (DERP) with its STUN server, and the map of relays that clients receive.
//!
//! Clients that cannot reach each other directly send their packets, which are encrypted end to end, through a relay. A
//! client also needs a connection to a relay before it reports the state "Running". Each replica is its own region and a
//! fallback in the others, so the relays form a `mesh`. (docs/contributing/protocol.md, "DERP map" and "Relay".)
//!
//! A connection is handled by `listen` (TLS), `http` (the upgrade), `handshake` (identifies the client), `authorize`
//! (decides whether the client is admitted) and then `session`. That module reads frames, and puts packets into the
//! `send_queue` of their destination, which it finds in the `registry`. `revocation` closes the connection when the
//! node loses access.

mod authorize;
mod batch_reader;
mod bootstrap;
mod boundaries;
mod certificate;
mod fast_start;
mod files;
mod frame;
mod handshake;
mod http;
mod listen;
mod map;
mod mesh;
mod meters;
mod port_sharing;
mod precise_timer;
mod registry;
mod relay;
mod revocation;
mod send_queue;
mod session;
mod stun;

#[cfg(test)]
mod tests;

pub use authorize::{Authorizer, admit_all, verify_against, verify_router};
pub use batch_reader::BatchReader;
pub use bootstrap::Bootstrap;
pub use boundaries::separate_tailnets;
pub use certificate::{Certificate, CertificateError};
pub use files::{FileError, load_or_make_key};
pub use http::router;
pub use listen::serve_relay;
pub use map::{
    LoadedMap, MapError, MapLoader, MapSource, MapSources, Mistake, NodeError, ParseError, check_map, keep_current,
    load_and_publish,
};
pub use mesh::{RelayUser, relay_residents, relay_users, run_mesh};
pub use port_sharing::PortSharing;
pub use relay::{Options, Relay, debug_text};
pub use revocation::disconnect_revoked;
pub use stun::serve_stun;

#[cfg(test)]
mod fuzz_tests;
