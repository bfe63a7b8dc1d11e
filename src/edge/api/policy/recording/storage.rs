//! Opens the storage that the `recordings` settings name.

use crate::Options;
use crate::rest::problem::ApiError;
use quorumscale_recorder::{Archive, ArchiveError, Bucket};
use quorumscale_s3::{S3Credentials, S3Location, S3Options};
use quorumscale_state::State as View;
use quorumscale_util::sensitive::Sensitive;
use std::fmt::Display;
use std::str::FromStr;

/// Returns the storage, or `None` if none is configured.
pub fn open(options: &Options, view: &View) -> Result<Option<Archive>, ApiError> {
    let settings = Settings { options, view };
    let Some(url) = settings.parsed("s3.url")? else {
        return Ok(settings.text("directory").map(|directory| Archive::Directory(directory.into())));
    };
    let location = S3Location {
        url,
        endpoint: settings.parsed("s3.endpoint")?,
        region: settings.parsed("s3.region")?.unwrap_or_default(),
        credentials: S3Credentials {
            access_key_id: settings.text("s3.access_key_id").unwrap_or_default(),
            secret_access_key: Sensitive::new(settings.text("s3.secret_access_key").unwrap_or_default()),
            session_token: None,
        },
    };
    let access = S3Options {
        addressing: settings.parsed("s3.addressing_style")?.unwrap_or_default(),
        uses_role: options.settings.value(view, "recordings.s3.use_role").is_some_and(|value| value == true),
    };
    let location = location.with_options(access).map_err(|reason| invalid("s3.addressing_style", reason))?;
    let bucket = Bucket::new(&location).map_err(|error| invalid("s3.url", error))?;
    Ok(Some(Archive::Bucket(Box::new(bucket))))
}

/// Converts a failure of the storage. Its own messages refer to the CLI's flags instead of the settings.
pub fn error(options: &Options, error: ArchiveError) -> ApiError {
    let reason = match error {
        ArchiveError::NotFound(id) => {
            return ApiError::not_found(format!("recording {id} does not exist, or has not been uploaded yet"));
        }
        ArchiveError::Io(path, error) => format!("{}: {error}; check recordings.directory", path.display()),
        ArchiveError::S3(_) | ArchiveError::Name(_) => format!("{error}; check the recordings.s3 settings"),
    };
    // A status of 502 or 503 would make clients retry on other replicas and report an outage.
    ApiError::conflict(format!("replica {} cannot read the recordings: {reason}", options.cluster.id()))
}

struct Settings<'a> {
    options: &'a Options,
    view: &'a View,
}

impl Settings<'_> {
    fn text(&self, name: &str) -> Option<String> {
        let value = self.options.settings.value(self.view, &format!("recordings.{name}"))?;
        value.as_str().map(str::trim).filter(|text| !text.is_empty()).map(Into::into)
    }

    fn parsed<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>, ApiError> {
        self.text(name).map(|text| text.parse().map_err(|reason| invalid(name, reason))).transpose()
    }
}

fn invalid(name: &str, reason: impl Display) -> ApiError {
    ApiError::conflict(format!("recordings.{name}: {reason}"))
}
