//! Operations that more than one entry point performs: the API, the login pages or the client protocol.

#![forbid(unsafe_code)]

pub mod app_sign_in;
pub mod audit;
pub mod first_use;
pub mod id_token;
pub mod login;
pub mod providers;
pub mod public_address;
pub mod seal;
pub mod secret;
pub mod session;
