//! The tailnet key authority (TKA): the signed data behind tailnet lock. This crate has no I/O.
//!
//! Clients share a [`Log`] of authority update messages ([`Aum`]) that defines the trusted keys. They ignore every peer
//! that lacks a [`NodeKeySignature`] from one of those keys. The server stores both, and has no private key.
//!
//! A signature names its public key, so verification has two independent steps:
//!
//! 1. [`Aum::verify`] and [`NodeKeySignature::verify`] check the encoding and the cryptography. They run once, on the
//!    replica that receives the request.
//! 2. [`Log`] checks that the signers are trusted. This is cheap, and runs on every replica when a command is applied.
//!
//! The `Deserialize` implementations are for replicated data and skip the cryptography. Never use them for requests.
//!
//! Everything that this crate accepts is also valid for clients. It rejects a few things that clients tolerate but
//! never create: non-canonical encodings, fields without a meaning, more than [`MAX_KEYS`] keys, copies of an entry
//! with rearranged signatures, and signatures by the all-zero key.

#![forbid(unsafe_code)]

mod action;
mod aum;
mod cbor;
mod disablement;
mod error;
mod key;
mod log;
mod signature;
mod sync;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;
mod text;
mod trust;

pub use action::{Action, Checkpoint, MAX_KEYS};
pub use aum::{Aum, AumHash};
pub use disablement::Disablement;
pub use error::{Invalid, LogError};
pub use key::{LockKey, TrustedKey};
pub use log::{Log, MAX_LOG_BYTES, MAX_LOG_ENTRIES};
pub use signature::{MAX_SIGNATURE_BYTES, NodeKeySignature};
pub use sync::Offer;
pub use text::ParseError;
