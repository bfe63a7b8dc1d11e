//! Validates a request that configures the log stream.

use crate::Options;
use axum::http::Uri;
use quorumscale_admin::error::{ErrorKind, OperationError};
use quorumscale_log_stream::SEALED_FOR;
use quorumscale_state::{LogBucket, LogCompression, LogDestination, LogStreamConfig};
use quorumscale_util::sensitive::Sensitive;
use schemars::JsonSchema;
use serde::Deserialize;

/// The only type of log that can be streamed.
pub const LOG_TYPE: &str = "configuration";
/// The only type of authentication for S3.
pub const ACCESS_KEY: &str = "accesskey";

/// Tailscale's Terraform provider sends this user name for every destination unless another is set.
const PROVIDER_DEFAULT_USER: &str = "user";
/// One day.
const MAX_PERIOD_MINUTES: u32 = 1440;
/// The maximum length of a user name or an access key ID, in bytes.
const MAX_NAME: usize = 256;
/// The maximum length of a token or a secret access key, in bytes.
const MAX_SECRET: usize = 4096;

/// The new configuration. An empty string is the same as an absent field.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct StreamRequest {
    #[schemars(extend("enum" = ["", LOG_TYPE]))]
    log_type: String,
    #[schemars(length(min = 1), extend("enum" = ["splunk", "s3"]))]
    destination_type: String,
    /// The collector's URL, or the endpoint of S3-compatible storage. Omit it for Amazon S3.
    url: String,
    /// The user name for the collector's Basic authentication. The default is `user`.
    user: String,
    /// The collector's token.
    token: String,
    /// How long to collect entries before sending them. With 0, they are sent after about a second.
    #[schemars(range(max = MAX_PERIOD_MINUTES))]
    upload_period_minutes: u32,
    #[schemars(extend("enum" = ["", "none", "gzip", "zstd"]))]
    compression_format: String,
    s3_bucket: String,
    s3_region: String,
    s3_key_prefix: String,
    #[schemars(extend("enum" = ["", ACCESS_KEY]))]
    s3_authentication_type: String,
    s3_access_key_id: String,
    s3_secret_access_key: String,
    /// Not supported.
    s3_role_arn: String,
    /// Not supported.
    s3_external_id: String,
    /// Not supported.
    gcs_bucket: String,
    /// Not supported.
    gcs_key_prefix: String,
    /// Not supported.
    gcs_scopes: Vec<String>,
    /// Not supported.
    gcs_credentials: String,
}

impl StreamRequest {
    /// Validates the request, and encrypts its secret.
    pub fn into_config(self, options: &Options) -> Result<LogStreamConfig, OperationError> {
        self.reject_unsupported()?;
        let (destination, secret) = match self.destination_type.as_str() {
            "splunk" => (self.collector(options)?, &self.token),
            "s3" => (self.bucket(options)?, &self.s3_secret_access_key),
            other => {
                return Err(OperationError::bad_request(format!(
                    "destinationType {other:?} is not supported: use \"s3\", or \"splunk\" for any collector that \
                     accepts Splunk's event format"
                )));
            }
        };
        let (compression, minutes) = (compression(&self.compression_format)?, self.upload_period_minutes);
        if minutes > MAX_PERIOD_MINUTES {
            let text = format!("uploadPeriodMinutes must be between 0 and {MAX_PERIOD_MINUTES}, got {minutes}");
            return Err(OperationError::bad_request(text));
        }
        let sealed_secret = options.cluster.seal(SEALED_FOR, secret.as_bytes()).ok_or_else(|| {
            OperationError::new(ErrorKind::Unavailable, "this replica cannot decrypt the cluster's keys yet")
        })?;
        Ok(LogStreamConfig {
            destination,
            user: self.user,
            sealed_secret,
            sealed_url: String::new(),
            upload_period_minutes: minutes,
            compression,
        })
    }

    fn reject_unsupported(&self) -> Result<(), OperationError> {
        let is_given = |fields: &[&String]| fields.iter().any(|field| !field.is_empty());
        let problem = if !["", LOG_TYPE].contains(&self.log_type.as_str()) {
            format!("logType {:?} is not supported: only the {LOG_TYPE} log can be streamed", self.log_type)
        } else if self.s3_authentication_type == "rolearn" || is_given(&[&self.s3_role_arn, &self.s3_external_id]) {
            format!(
                "AWS role assumption is not supported: set s3AuthenticationType to {ACCESS_KEY:?}, and omit s3RoleArn \
                 and s3ExternalId"
            )
        } else if is_given(&[&self.gcs_bucket, &self.gcs_key_prefix, &self.gcs_credentials])
            || !self.gcs_scopes.is_empty()
        {
            "Google Cloud Storage is not supported: omit the gcs fields, and use a collector or S3".into()
        } else {
            return Ok(());
        };
        Err(OperationError::bad_request(problem))
    }

    fn collector(&self, options: &Options) -> Result<LogDestination, OperationError> {
        self.reject_unused(&[
            ("s3Bucket", &self.s3_bucket),
            ("s3Region", &self.s3_region),
            ("s3KeyPrefix", &self.s3_key_prefix),
            ("s3AuthenticationType", &self.s3_authentication_type),
            ("s3AccessKeyId", &self.s3_access_key_id),
            ("s3SecretAccessKey", &self.s3_secret_access_key),
        ])?;
        self.require(&[("url", &self.url), ("token", &self.token)])?;
        let url = self.checked_url(options)?;
        if form_urlencoded::parse(url.query().unwrap_or_default().as_bytes()).any(|(name, _)| name == "token") {
            return Err(OperationError::bad_request(
                "url must not contain the token, which is sent in a header: remove that parameter",
            ));
        }
        check_text("token", &self.token, MAX_SECRET)?;
        check_text("user", &self.user, MAX_NAME)?;
        if self.user.contains(':') {
            return Err(OperationError::bad_request("user must not contain a colon: set the token separately"));
        }
        Ok(LogDestination::Splunk { url: self.url.clone() })
    }

    fn bucket(&self, options: &Options) -> Result<LogDestination, OperationError> {
        let user = if self.user == PROVIDER_DEFAULT_USER { "" } else { &self.user };
        self.reject_unused(&[("token", &self.token), ("user", user)])?;
        self.require(&[
            ("s3Bucket", &self.s3_bucket),
            ("s3Region", &self.s3_region),
            ("s3AccessKeyId", &self.s3_access_key_id),
            ("s3SecretAccessKey", &self.s3_secret_access_key),
        ])?;
        if self.s3_authentication_type != ACCESS_KEY {
            let text = format!("s3AuthenticationType must be {ACCESS_KEY:?}, got {:?}", self.s3_authentication_type);
            return Err(OperationError::bad_request(text));
        }
        check_text("s3AccessKeyId", &self.s3_access_key_id, MAX_NAME)?;
        check_text("s3SecretAccessKey", &self.s3_secret_access_key, MAX_SECRET)?;
        if !self.url.is_empty() {
            self.checked_url(options)?;
        }
        let bucket = LogBucket {
            endpoint: self.url.clone(),
            name: self.s3_bucket.clone(),
            region: self.s3_region.clone(),
            key_prefix: self.s3_key_prefix.clone(),
            access_key_id: self.s3_access_key_id.clone(),
        };
        match quorumscale_log_stream::location(&bucket, Sensitive::default()) {
            Ok(_) => Ok(LogDestination::S3(bucket)),
            Err(error) => Err(OperationError::bad_request(error.to_string())),
        }
    }

    fn checked_url(&self, options: &Options) -> Result<Uri, OperationError> {
        let field = if self.destination_type == "s3" { "url (the S3 endpoint)" } else { "url" };
        options.outbound.check_url(&self.url).map_err(|error| OperationError::bad_request(format!("{field}: {error}")))
    }

    fn require(&self, fields: &[(&str, &str)]) -> Result<(), OperationError> {
        let Some((name, _)) = fields.iter().find(|(_, value)| value.is_empty()) else { return Ok(()) };
        Err(OperationError::bad_request(format!("{name} is required for destinationType {:?}", self.destination_type)))
    }

    fn reject_unused(&self, fields: &[(&str, &str)]) -> Result<(), OperationError> {
        let Some((name, _)) = fields.iter().find(|(_, value)| !value.is_empty()) else { return Ok(()) };
        let text = format!("{name} has no effect for destinationType {:?}: omit it", self.destination_type);
        Err(OperationError::bad_request(text))
    }
}

/// Checks the length and the characters of a value, without quoting it.
fn check_text(name: &str, text: &str, max: usize) -> Result<(), OperationError> {
    if text.len() > max {
        Err(OperationError::bad_request(format!("{name} is {} bytes long, but the maximum is {max}", text.len())))
    } else if text.contains(char::is_control) {
        Err(OperationError::bad_request(format!("{name} must not contain line breaks or other control characters")))
    } else {
        Ok(())
    }
}

fn compression(name: &str) -> Result<LogCompression, OperationError> {
    match name {
        "" | "none" => Ok(LogCompression::None),
        "gzip" => Ok(LogCompression::Gzip),
        "zstd" => Ok(LogCompression::Zstd),
        other => {
            Err(OperationError::bad_request(format!("compressionFormat must be none, gzip or zstd, got {other:?}")))
        }
    }
}

/// Returns the value of `compressionFormat`.
pub fn compression_name(compression: LogCompression) -> &'static str {
    match compression {
        LogCompression::None => "none",
        LogCompression::Gzip => "gzip",
        LogCompression::Zstd => "zstd",
    }
}
