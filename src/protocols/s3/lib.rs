//! S3-compatible storage. `rusty-s3` signs the requests, and our HTTP client sends them.
//!
//! The machine's role is used only if the caller chooses it, and never as a fallback.

mod client;
mod error;
mod location;
mod payload;
mod role;

pub use client::S3Client;
pub use error::S3Error;
pub use location::{
    AddressingStyle, InvalidS3Location, S3Credentials, S3Endpoint, S3Location, S3Options, S3Region, S3Url,
};
