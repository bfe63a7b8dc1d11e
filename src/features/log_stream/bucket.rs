//! Names the objects that batches are uploaded to.

use quorumscale_s3::{AddressingStyle, InvalidS3Location, S3Credentials, S3Identity, S3Target, S3Url};
use quorumscale_state::{LogBucket, LogCompression, Time};
use quorumscale_util::sensitive::Sensitive;

/// An invalid part of a [`LogBucket`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidBucket {
    #[error("invalid bucket name {0:?}: use 3 to 63 lowercase letters, digits, dots or hyphens")]
    Name(String),
    #[error("invalid key prefix {0:?}: {reason}", reason = InvalidS3Location::Path)]
    KeyPrefix(String),
    #[error("invalid region {0:?}: use a region name such as us-east-1")]
    Region(String),
    #[error("invalid S3 endpoint: it {0}")]
    Endpoint(InvalidS3Location),
}

/// Validates a bucket, and returns its location for the S3 client.
pub fn location(bucket: &LogBucket, secret_access_key: Sensitive<String>) -> Result<S3Target, InvalidBucket> {
    let LogBucket { endpoint, name, region, key_prefix, access_key_id } = bucket;
    if name.contains('/') || format!("s3://{name}").parse::<S3Url>().is_err() {
        return Err(InvalidBucket::Name(name.clone()));
    }
    let endpoint = (!endpoint.is_empty()).then(|| endpoint.parse());
    Ok(S3Target {
        url: format!("s3://{name}/{key_prefix}").parse().map_err(|_| InvalidBucket::KeyPrefix(key_prefix.clone()))?,
        endpoint: endpoint.transpose().map_err(InvalidBucket::Endpoint)?,
        region: region.parse().map_err(|_| InvalidBucket::Region(region.clone()))?,
        addressing: AddressingStyle::Auto,
        identity: S3Identity::AccessKey(S3Credentials {
            access_key_id: access_key_id.clone(),
            secret_access_key,
            session_token: None,
        }),
    })
}

/// Returns the timestamp for the next object: the current second, or the first one after `last`.
pub fn next_object_time(now: Time, last: Time) -> Time {
    Time((now.0 / 1000).max(last.0 / 1000 + 1) * 1000)
}

/// Returns an object's name relative to the key prefix, in Tailscale's layout.
pub fn object_name(time: Time, compression: LogCompression) -> String {
    let extension = match compression {
        LogCompression::None => "",
        LogCompression::Gzip => ".gz",
        LogCompression::Zstd => ".zst",
    };
    format!("{}.ndjson{extension}", time.to_jiff().strftime("%Y/%m/%d/%Y-%m-%d-%H-%M-%S"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_in_one_second_have_distinct_names() {
        let now = Time(1_700_000_000_250);
        let first = next_object_time(now, Time::default());
        assert_eq!(object_name(first, LogCompression::None), "2023/11/14/2023-11-14-22-13-20.ndjson");
        let second = next_object_time(now, first);
        assert_eq!(object_name(second, LogCompression::Zstd), "2023/11/14/2023-11-14-22-13-21.ndjson.zst");
    }
}
