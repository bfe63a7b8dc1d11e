//! S3-compatible storage. `rusty-s3` signs the requests, and our HTTP client sends them.
//!
//! Credentials are always given explicitly. They are never fetched from instance metadata.

mod client;
mod error;
mod location;
mod payload;

pub use client::S3Client;
pub use error::S3Error;
pub use location::{InvalidS3Location, S3Credentials, S3Endpoint, S3Location, S3Region, S3Url};
