//! The address of backups in S3-compatible storage, and the credentials for it.

use quorumscale_util::sensitive::Sensitive;
use rusty_s3::{Bucket, UrlStyle};
use std::fmt;
use std::str::FromStr;

/// S3 limits keys to 1,024 bytes. The rest is for the name of a backup.
const MAX_PATH: usize = 900;

/// A bucket and a path in it, with everything that is needed to access them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Target {
    pub url: S3Url,
    /// `None` means Amazon S3 in `region`.
    pub endpoint: Option<S3Endpoint>,
    pub region: S3Region,
    pub addressing: AddressingStyle,
    pub identity: S3Identity,
}

/// The identity that signs requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum S3Identity {
    AccessKey(S3Credentials),
    /// The role of this pod, container or instance.
    Role,
}

/// An access key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Credentials {
    pub access_key_id: String,
    pub secret_access_key: Sensitive<String>,
    /// Only temporary credentials have a token.
    pub session_token: Option<Sensitive<String>>,
}

/// A URL of the form `s3://BUCKET/PATH`. The path is a prefix or the key of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Url {
    bucket: String,
    /// Has no leading or trailing slash, and may be empty.
    path: String,
}

/// Where a request names the bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AddressingStyle {
    #[default]
    Auto,
    Path,
    /// In the host name.
    Virtual,
}

impl FromStr for AddressingStyle {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "auto" => Ok(Self::Auto),
            "path" => Ok(Self::Path),
            "virtual" => Ok(Self::Virtual),
            _ => Err("must be auto, path or virtual"),
        }
    }
}

/// The HTTP or HTTPS URL of a storage service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Endpoint(String);

/// The region that requests are signed for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Region(pub(super) String);

/// Why a part of a location is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidS3Location {
    #[error("must be a URL such as s3://BUCKET/PREFIX")]
    Scheme,
    #[error("the bucket name must have 3 to 63 lowercase letters, digits, dots or hyphens, as in s3://my-backups")]
    Bucket,
    #[error("the path must be at most {MAX_PATH} bytes long, without control characters or empty, . or .. segments")]
    Path,
    #[error("must be an http:// or https:// URL without a query, such as https://minio.example.com:9000")]
    Endpoint,
    /// The caller must not print the value.
    #[error("must not contain credentials: set the access key separately")]
    HasCredentials,
    #[error("must be a region name such as us-east-1")]
    Region,
    #[error("needs an endpoint with a host name: use path for an IP address")]
    Addressing,
}

impl S3Target {
    /// Fails if the bucket would have to be a subdomain of an IP address.
    pub fn validated(self) -> Result<Self, InvalidS3Location> {
        let service = self.service().parse::<http::Uri>().unwrap_or_default();
        let is_address =
            service.host().is_some_and(|host| host.trim_matches(['[', ']']).parse::<std::net::IpAddr>().is_ok());
        if is_address && self.addressing == AddressingStyle::Virtual {
            return Err(InvalidS3Location::Addressing);
        }
        Ok(self)
    }

    /// Returns the URL of the storage service.
    pub(super) fn service(&self) -> String {
        let region = &self.region.0;
        match &self.endpoint {
            Some(endpoint) => endpoint.0.clone(),
            None if region.starts_with("cn-") => format!("https://s3.{region}.amazonaws.com.cn"),
            None => format!("https://s3.{region}.amazonaws.com"),
        }
    }

    pub(super) fn bucket(&self) -> Result<Bucket, InvalidS3Location> {
        // Self-hosted services rarely have a DNS name for each bucket, and Amazon's wildcard
        // certificate does not cover bucket names with dots.
        let has_own_host = self
            .endpoint
            .as_ref()
            .map_or(!self.url.bucket.contains('.'), |endpoint| endpoint.needs_bucket_in_host(&self.url.bucket));
        let style = match (self.addressing, has_own_host) {
            (AddressingStyle::Virtual, _) | (AddressingStyle::Auto, true) => UrlStyle::VirtualHost,
            (AddressingStyle::Path, _) | (AddressingStyle::Auto, false) => UrlStyle::Path,
        };
        bucket(&self.service(), style, &self.url.bucket, &self.region.0)
    }
}

fn bucket(service: &str, style: UrlStyle, name: &str, region: &str) -> Result<Bucket, InvalidS3Location> {
    let service = service.parse().map_err(|_| InvalidS3Location::Endpoint)?;
    Bucket::new(service, style, name.to_owned(), region.to_owned()).map_err(|_| InvalidS3Location::Endpoint)
}

impl S3Url {
    /// Returns the path as a key, without a trailing slash.
    pub fn key(&self) -> &str {
        &self.path
    }

    /// Returns the URL of the object `name` under this prefix.
    pub fn join(&self, name: &str) -> Self {
        let path = if self.path.is_empty() { name.to_owned() } else { format!("{}/{name}", self.path) };
        Self { bucket: self.bucket.clone(), path }
    }
}

impl FromStr for S3Url {
    type Err = InvalidS3Location;

    fn from_str(text: &str) -> Result<Self, InvalidS3Location> {
        let rest = text.strip_prefix("s3://").ok_or_else(|| match text.contains('@') {
            true => InvalidS3Location::HasCredentials,
            false => InvalidS3Location::Scheme,
        })?;
        let (bucket, path) = rest.split_once('/').unwrap_or((rest, ""));
        let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-');
        if !(3..=63).contains(&bucket.len()) || !bucket.bytes().all(is_allowed) || bucket.starts_with(['.', '-']) {
            // A secret key may contain a slash, so the @ can be anywhere.
            return Err(if rest.contains('@') { InvalidS3Location::HasCredentials } else { InvalidS3Location::Bucket });
        }
        let path = path.strip_suffix('/').unwrap_or(path);
        // URL parsers remove such segments, so the request would name another object.
        let has_bad_segment = !path.is_empty() && path.split('/').any(|segment| matches!(segment, "" | "." | ".."));
        if has_bad_segment || path.len() > MAX_PATH || path.contains(char::is_control) {
            return Err(InvalidS3Location::Path);
        }
        Ok(Self { bucket: bucket.into(), path: path.into() })
    }
}

impl fmt::Display for S3Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.path.is_empty() { "" } else { "/" };
        write!(f, "s3://{}{slash}{}", self.bucket, self.path)
    }
}

impl S3Endpoint {
    /// Alibaba, Tencent and Huawei reject requests with the bucket in the path. An endpoint that already names the
    /// bucket keeps that style, so that the keys of its existing objects don't change.
    fn needs_bucket_in_host(&self, bucket: &str) -> bool {
        let url = self.0.parse::<http::Uri>().unwrap_or_default();
        let host = url.host().unwrap_or_default().to_ascii_lowercase();
        let domains = [".aliyuncs.com", ".myqcloud.com", ".myhuaweicloud.com"];
        domains.iter().any(|domain| host.ends_with(domain)) && host.split('.').next() != Some(bucket)
    }
}

impl FromStr for S3Endpoint {
    type Err = InvalidS3Location;

    fn from_str(text: &str) -> Result<Self, InvalidS3Location> {
        if text.contains('@') {
            return Err(InvalidS3Location::HasCredentials);
        }
        if text.contains(['?', '#']) || text.parse::<http::Uri>().is_err() {
            return Err(InvalidS3Location::Endpoint);
        }
        bucket(text, UrlStyle::Path, "bucket", "region")?;
        Ok(Self(text.trim_end_matches('/').into()))
    }
}

impl Default for S3Region {
    /// Returns the region that MinIO and most other services accept.
    fn default() -> Self {
        Self("us-east-1".into())
    }
}

impl FromStr for S3Region {
    type Err = InvalidS3Location;

    fn from_str(text: &str) -> Result<Self, InvalidS3Location> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        let is_valid = (1..=63).contains(&text.len()) && text.bytes().all(is_allowed);
        is_valid.then(|| Self(text.into())).ok_or(InvalidS3Location::Region)
    }
}

#[cfg(test)]
mod tests {
    use super::InvalidS3Location::{Bucket, Endpoint, HasCredentials, Path, Region, Scheme};
    use super::*;

    #[test]
    fn parses_bucket_and_prefix() {
        let key = |url: &str| url.parse::<S3Url>().map(|url| url.join("a").key().to_owned());
        assert_eq!(key("s3://backups").unwrap(), "a");
        assert_eq!(key("s3://backups/").unwrap(), "a");
        assert_eq!(key("s3://backups/vpn/prod/").unwrap(), "vpn/prod/a");
        let invalid = [
            ("backups/vpn", Scheme),
            ("s3://", Bucket),
            ("s3://Backups", Bucket),
            ("s3://id:sec/ret@backups", HasCredentials),
            ("s3://backups/a/../b", Path),
            ("s3://backups//a", Path),
            ("s3://backups/a\n", Path),
        ];
        for (url, error) in invalid {
            assert_eq!(key(url), Err(error), "{url:?}");
        }
    }

    #[test]
    fn rejects_invalid_endpoints_and_regions() {
        for endpoint in ["minio:9000", "ftp://minio", "http://", "http://minio?x", "http://minio:port"] {
            assert_eq!(endpoint.parse::<S3Endpoint>(), Err(Endpoint), "{endpoint}");
        }
        assert_eq!("http://id:secret@minio".parse::<S3Endpoint>(), Err(HasCredentials));
        assert_eq!("example.com/".parse::<S3Region>(), Err(Region));
    }

    #[test]
    fn url_style_depends_on_the_service() {
        let styled = |url: &str, endpoint: Option<&str>, addressing| {
            let target = S3Target {
                url: url.parse().unwrap(),
                endpoint: endpoint.map(|endpoint| endpoint.parse().unwrap()),
                region: "eu-west-1".parse().unwrap(),
                addressing,
                identity: S3Identity::Role,
            };
            Some(target.validated().ok()?.bucket().unwrap().base_url().to_string())
        };
        let base = |url: &str, endpoint: Option<&str>| styled(url, endpoint, AddressingStyle::Auto).unwrap();
        assert_eq!(
            styled("s3://vpn", Some("https://s3.test"), AddressingStyle::Virtual).unwrap(),
            "https://vpn.s3.test/"
        );
        assert_eq!(styled("s3://vpn", Some("http://[::1]"), AddressingStyle::Virtual), None);
        assert!(styled("s3://vpn", None, AddressingStyle::Path).unwrap().ends_with(".com/vpn/"));
        assert_eq!(base("s3://vpn", None), "https://vpn.s3.eu-west-1.amazonaws.com/");
        for host in ["oss-cn-hangzhou.aliyuncs.com", "cos.ap-guangzhou.myqcloud.com"] {
            assert_eq!(base("s3://vpn", Some(&format!("https://{host}"))), format!("https://vpn.{host}/"));
        }
        assert_eq!(base("s3://my.vpn", None), "https://s3.eu-west-1.amazonaws.com/my.vpn/");
        assert_eq!(base("s3://vpn", Some("http://[::1]:9000/")), "http://[::1]:9000/vpn/");
    }
}
