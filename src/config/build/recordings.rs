//! Validates `recordings`, which the server reads through the settings.

use super::backup::s3_part;
use crate::key;
use crate::reader::Reader;
use quorumscale_s3::{S3Endpoint, S3Region, S3Url};

const DIRECTORY: &str = "recordings.directory";
const URL: &str = "recordings.s3.url";
const USE_ROLE: &str = "recordings.s3.use_role";

pub(super) fn check(reader: &mut Reader) {
    let directory = reader.non_empty(DIRECTORY);
    let has_bucket = s3_part::<S3Url>(reader, URL).is_some();
    match directory {
        Some(path) if !path.starts_with('/') => reader.problem(DIRECTORY, &path, "must be an absolute path"),
        Some(path) if has_bucket => {
            reader.problem(DIRECTORY, &path, format!("cannot be combined with {URL}: remove one"))
        }
        _ => {}
    }
    s3_part::<S3Endpoint>(reader, "recordings.s3.endpoint");
    s3_part::<S3Region>(reader, "recordings.s3.region");
    let uses_role = reader.get(key::RECORDINGS_S3_USE_ROLE);
    for key in ["recordings.s3.access_key_id", "recordings.s3.secret_access_key"] {
        match (reader.non_empty(key).is_some(), uses_role) {
            (true, true) => reader.problem(key, "", format!("cannot be combined with {USE_ROLE}: remove one of them")),
            (false, false) if has_bucket => {
                reader.problem(key, "", format!("must be set when {URL} is set, unless {USE_ROLE} is true"));
            }
            _ => {}
        }
    }
}
