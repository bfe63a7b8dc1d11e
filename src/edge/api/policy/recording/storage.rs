//! Opens the storage that the `recordings` settings name.

use crate::Options;
use quorumscale_admin::error::OperationError;
use quorumscale_config::{Key, key};
use quorumscale_recorder::{Archive, ArchiveError, Bucket};
use quorumscale_s3::{S3Credentials, S3Identity, S3Target};
use quorumscale_state::State as View;
use quorumscale_util::sensitive::Sensitive;
use std::fmt::Display;
use std::str::FromStr;

/// Returns the storage, or `None` if none is configured.
pub fn open(options: &Options, view: &View) -> Result<Option<Archive>, OperationError> {
    let settings = Settings { options, view };
    let Some(url) = settings.parsed(key::RECORDINGS_S3_URL)? else {
        return Ok(settings.text(key::RECORDINGS_DIRECTORY).map(|directory| Archive::Directory(directory.into())));
    };
    let target = S3Target {
        url,
        endpoint: settings.parsed(key::RECORDINGS_S3_ENDPOINT)?,
        region: settings.parsed(key::RECORDINGS_S3_REGION)?.unwrap_or_default(),
        addressing: settings.parsed(key::RECORDINGS_S3_ADDRESSING_STYLE)?.unwrap_or_default(),
        identity: match options.settings.get(view, key::RECORDINGS_S3_USE_ROLE) {
            true => S3Identity::Role,
            false => S3Identity::AccessKey(S3Credentials {
                access_key_id: settings.text(key::RECORDINGS_S3_ACCESS_KEY_ID).unwrap_or_default(),
                secret_access_key: Sensitive::new(
                    options.settings.get(view, key::RECORDINGS_S3_SECRET_ACCESS_KEY).trim().into(),
                ),
                session_token: None,
            }),
        },
    };
    let target = target.validated().map_err(|reason| invalid(key::RECORDINGS_S3_ADDRESSING_STYLE.name(), reason))?;
    let bucket = Bucket::new(&target).map_err(|error| invalid(key::RECORDINGS_S3_URL.name(), error))?;
    Ok(Some(Archive::Bucket(Box::new(bucket))))
}

/// Converts a failure of the storage. Its own messages refer to the CLI's flags instead of the settings.
pub fn error(options: &Options, error: ArchiveError) -> OperationError {
    let reason = match error {
        ArchiveError::NotFound(id) => {
            return OperationError::not_found(format!("recording {id} does not exist, or has not been uploaded yet"));
        }
        ArchiveError::Io(path, error) => format!("{}: {error}; check recordings.directory", path.display()),
        ArchiveError::S3(_) | ArchiveError::Name(_) => format!("{error}; check the recordings.s3 settings"),
    };
    // A status of 502 or 503 would make clients retry on other replicas and report an outage.
    OperationError::conflict(format!("replica {} cannot read the recordings: {reason}", options.cluster.id()))
}

struct Settings<'a> {
    options: &'a Options,
    view: &'a View,
}

impl Settings<'_> {
    fn text(&self, key: Key<String>) -> Option<String> {
        Some(self.options.settings.get(self.view, key).trim().to_owned()).filter(|text| !text.is_empty())
    }

    fn parsed<T: FromStr<Err: Display>>(&self, key: Key<String>) -> Result<Option<T>, OperationError> {
        let name = key.name();
        self.text(key).map(|text| text.parse().map_err(|reason| invalid(name, reason))).transpose()
    }
}

fn invalid(name: &str, reason: impl Display) -> OperationError {
    OperationError::conflict(format!("{name}: {reason}"))
}
