//! JSON Web Tokens, as used by logins through an identity provider, federated identities and nodes' ID tokens.
//!
//! | Module | Contents |
//! |---|---|
//! | `jws`, `claims` | validation of a token's signature, and of the claims that every token has |
//! | [`discovery`] | fetches an issuer's metadata and public keys |
//! | `key_cache` | caches those keys through rotations and outages |
//! | `signing` | private keys, which sign tokens |
//! | `excerpt` | makes text from an issuer safe to log |

#![forbid(unsafe_code)]

mod claims;
pub mod discovery;
mod excerpt;
#[cfg(test)]
mod fuzz_tests;
mod jws;
mod key_cache;
mod signing;
#[cfg(test)]
mod vector_tests;

pub use claims::{ClaimError, RegisteredClaims};
pub use excerpt::excerpt;
pub use jws::{KeySet, TokenError};
pub use key_cache::{FetchKeys, KeyCache, OutagePolicy, VerifyError};
pub use signing::{SigningError, SigningKey};
