//! The main listener's TLS certificate, and its renewal through ACME.

#![forbid(unsafe_code)]

pub mod acme;
pub mod certificate_expiry;
pub mod self_signed;
pub mod served_certificate;
