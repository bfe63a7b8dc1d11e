//! The Noise transport behind `/ts2021` (docs/contributing/protocol.md, "Noise").

mod aead;
mod handshake;
mod initiate;
mod record;
mod resolver;
mod stream;

pub use handshake::respond;
pub(super) use handshake::{Accepted, HandshakeError};
pub use initiate::{InitiateError, Initiator};
pub use record::RecordEncryptor;
pub(super) use stream::NoiseStream;

#[cfg(test)]
mod tests;
