//! The content of an upload, with the checksum that buckets with Object Lock require.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use futures::TryStreamExt;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::Frame;
use md5::{Digest, Md5};
use std::io::{self, SeekFrom};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncSeekExt};
use tokio_util::io::ReaderStream;

/// The size of the parts in which a file is read.
const PART: usize = 64 << 10;

#[derive(Default)]
pub struct Payload {
    pub body: UnsyncBoxBody<Bytes, io::Error>,
    pub size: u64,
    /// In base64. Unlike Amazon's newer checksums, MD5 is understood by compatible services.
    pub md5: String,
}

impl Payload {
    pub fn bytes(content: Bytes) -> Self {
        let (size, md5) = (content.len() as u64, BASE64.encode(Md5::digest(&content)));
        Self { body: Full::new(content).map_err(|never| match never {}).boxed_unsync(), size, md5 }
    }

    /// Takes the next `size` bytes of a file. They are read twice, because the checksum is sent first.
    pub async fn file(mut file: File, size: u64) -> io::Result<Self> {
        let start = file.stream_position().await?;
        let mut md5 = Md5::new();
        let mut parts = ReaderStream::with_capacity((&mut file).take(size), PART);
        while let Some(part) = parts.try_next().await? {
            md5.update(part);
        }
        file.seek(SeekFrom::Start(start)).await?;
        let body = StreamBody::new(ReaderStream::with_capacity(file.take(size), PART).map_ok(Frame::data));
        Ok(Self { body: body.boxed_unsync(), size, md5: BASE64.encode(md5.finalize()) })
    }
}
