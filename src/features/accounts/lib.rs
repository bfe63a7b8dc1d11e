//! The sign-in methods of built-in accounts, and email to their users. Nothing here reads or writes the state.

#![forbid(unsafe_code)]

pub mod mail;
pub mod passkey;
pub mod password;
pub mod totp;
