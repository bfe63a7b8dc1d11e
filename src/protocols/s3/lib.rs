//! S3-compatible storage. `rusty-s3` signs the requests, and our HTTP client sends them.
//!
//! The machine's role is used only if the caller chooses it, and never as a fallback.
//!
//! # Addressing
//!
//! Uploads include a checksum, which buckets with Object Lock require. The bucket is part of the host name for Amazon,
//! Alibaba, Tencent and Huawei, and part of the path otherwise. To override that, set
//! `cluster.backup.s3.addressing_style` to `path` or `virtual`. This feature is tested with MinIO.

mod client;
mod error;
mod location;
mod payload;
mod role;

pub use client::S3Client;
pub use error::S3Error;
pub use location::{
    AddressingStyle, InvalidS3Location, S3Credentials, S3Endpoint, S3Identity, S3Region, S3Target, S3Url,
};
