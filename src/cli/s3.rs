//! The flags and environment variables for S3-compatible storage.

use super::context::Context;
use super::error::Error;
use quorumscale_s3::{AddressingStyle, InvalidS3Location, S3Credentials, S3Identity, S3Target};
use std::str::FromStr;

#[derive(Debug, Default, PartialEq, clap::Args)]
pub(super) struct S3Args {
    /// URL of the S3-compatible storage (default: $AWS_ENDPOINT_URL_S3, $AWS_ENDPOINT_URL, or Amazon S3)
    #[arg(long, value_name = "url")]
    s3_endpoint: Option<String>,
    /// Region of the bucket (default: $AWS_REGION, $AWS_DEFAULT_REGION, or us-east-1)
    #[arg(long, value_name = "string")]
    s3_region: Option<String>,
    /// Where requests name the bucket: auto, path or virtual (default: auto)
    #[arg(long, value_name = "string")]
    s3_addressing_style: Option<AddressingStyle>,
    /// Use this machine's IAM role instead of $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY
    #[arg(long)]
    s3_use_role: bool,
}

impl S3Args {
    /// Returns the location at `url`, if there is one. `name` is the argument that provides the URL.
    pub(super) fn location(
        &self,
        context: &Context<'_>,
        name: &str,
        url: Option<&str>,
    ) -> Result<Option<S3Target>, Error> {
        let Some(url) = url else {
            return match *self == Self::default() {
                true => Ok(None),
                false => {
                    Err(Error::message(format!("--s3-endpoint and the other S3 flags need {name} s3://BUCKET/PREFIX")))
                }
            };
        };
        let variable = |name: &str| context.environment.env.get(name).filter(|value| !value.is_empty()).cloned();
        let first = |flag: &'static str, given: &Option<String>, names: [&'static str; 2]| {
            let given = given.clone().map(|value| (flag, value));
            given.or_else(|| names.into_iter().find_map(|name| Some((name, variable(name)?))))
        };
        let endpoint = first("--s3-endpoint", &self.s3_endpoint, ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);
        let region = first("--s3-region", &self.s3_region, ["AWS_REGION", "AWS_DEFAULT_REGION"]);
        let url = parse(name, url)?;
        let endpoint = endpoint.map(|(name, value)| parse(name, &value)).transpose()?;
        let region = region.map(|(name, value)| parse(name, &value)).transpose()?.unwrap_or_default();
        let credential = |name: &str| {
            let value = variable(name).map(|text| super::secret::parse(&text)).transpose();
            value.map_err(|reason| Error::message(format!("{name}: {reason}")))
        };
        let access_key = credential("AWS_ACCESS_KEY_ID")?.zip(credential("AWS_SECRET_ACCESS_KEY")?);
        if access_key.is_none() && !self.s3_use_role {
            return Err(Error::message(format!(
                "using {url} needs an access key: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (with sudo, add -E \
                 to keep them), or add --s3-use-role"
            )));
        }
        let (id, secret_access_key) = access_key.unwrap_or_default();
        let session_token = credential("AWS_SESSION_TOKEN")?;
        let credentials = S3Credentials { access_key_id: id.as_str().into(), secret_access_key, session_token };
        let identity = if self.s3_use_role { S3Identity::Role } else { S3Identity::AccessKey(credentials) };
        let addressing = self.s3_addressing_style.unwrap_or_default();
        let target = S3Target { url, endpoint, region, addressing, identity }.validated();
        target.map(Some).map_err(|reason| Error::message(format!("--s3-addressing-style virtual {reason}")))
    }
}

fn parse<T: FromStr<Err = InvalidS3Location>>(name: &str, value: &str) -> Result<T, Error> {
    value.parse().map_err(|error| match error {
        InvalidS3Location::HasCredentials => Error::message(format!("{name} {error}")),
        error => Error::message(format!("{name} {value:?}: {error}")),
    })
}
