//! `cluster.backup`: scheduled backups.

use crate::key;
use crate::reader::Reader;
use quorumscale_cluster_types::backup::{BackupSchedule, EncryptionKey, KeySource};
use quorumscale_s3::{AddressingStyle, InvalidS3Location, S3Credentials, S3Identity, S3Target};
use quorumscale_util::sensitive::Sensitive;
use std::path::Path;
use std::str::FromStr;

const DIRECTORY: &str = "cluster.backup.directory";
const KEY: &str = "cluster.backup.key";
const KEY_PATH: &str = "cluster.backup.key_path";
const URL: &str = "cluster.backup.s3.url";
const ENDPOINT: &str = "cluster.backup.s3.endpoint";
const REGION: &str = "cluster.backup.s3.region";
const ADDRESSING_STYLE: &str = "cluster.backup.s3.addressing_style";
const USE_ROLE: &str = "cluster.backup.s3.use_role";
const ACCESS_KEY_ID: &str = "cluster.backup.s3.access_key_id";
const SECRET_ACCESS_KEY: &str = "cluster.backup.s3.secret_access_key";

/// Returns `None` if scheduled backups are off. The other keys are validated even then.
pub(super) fn backup(reader: &mut Reader, data_dir: &Path, secret_path: &Path) -> Option<BackupSchedule> {
    let (directory, s3, key) = (reader.path(DIRECTORY), s3(reader), key(reader));
    let (interval, keep) = (reader.get(key::CLUSTER_BACKUP_INTERVAL), reader.number(key::CLUSTER_BACKUP_KEEP));
    if !reader.get(key::CLUSTER_BACKUP_ENABLED) {
        return None;
    }
    // Backups elsewhere are meant to outlive the replicas and their secret, so they need a key that an admin has.
    let destination = directory.as_ref().map(|_| DIRECTORY).or(s3.as_ref().map(|_| URL));
    if let Some(cause) = destination.filter(|_| key.is_none() && reader.non_empty(KEY).is_none()) {
        let reason = format!(
            "must be set when {cause} is set, unless the file sets {KEY_PATH}. Create a key with \"generate \
             secret\", and store a copy separately from the replicas and their backups"
        );
        reader.problem(KEY, "", reason);
    }
    if let Some(KeySource::File(path)) = &key
        && !path.exists()
    {
        reader.warn(format!(
            "{KEY_PATH} {:?} does not exist, so backups cannot be saved: create it with \"generate secret\"",
            path.display().to_string()
        ));
    }
    let directory = directory.or_else(|| s3.is_none().then(|| data_dir.join("backups")));
    let key = key.or_else(|| destination.is_none().then(|| KeySource::ClusterSecret(secret_path.to_owned())))?;
    Some(BackupSchedule { interval, keep, key, directory, s3 })
}

fn key(reader: &mut Reader) -> Option<KeySource> {
    let path = reader.path(KEY_PATH);
    let Some(text) = reader.non_empty(KEY).map(Sensitive::new) else { return path.map(KeySource::File) };
    if path.is_some() {
        reader.warn(format!("{KEY_PATH} has no effect because {KEY} is set: remove one of them"));
    }
    let key = EncryptionKey::from_hex(&text);
    if key.is_none() {
        reader.problem(KEY, "", "must be 64 hexadecimal digits: create a key with \"generate secret\"");
    }
    key.map(KeySource::Value)
}

fn s3(reader: &mut Reader) -> Option<S3Target> {
    let (url, endpoint, region) = (s3_part(reader, URL), s3_part(reader, ENDPOINT), s3_part(reader, REGION));
    let access_key_id = reader.non_empty(ACCESS_KEY_ID);
    let secret_access_key = reader.non_empty(SECRET_ACCESS_KEY).map(|text| Sensitive::new(text.trim().to_owned()));
    let addressing: AddressingStyle = reader.get(key::CLUSTER_BACKUP_S3_ADDRESSING_STYLE).parse().unwrap_or_default();
    let uses_role = reader.get(key::CLUSTER_BACKUP_S3_USE_ROLE);
    let Some(url) = url else {
        let has_others =
            endpoint.is_some() || region.is_some() || access_key_id.is_some() || secret_access_key.is_some();
        if (has_others || uses_role || addressing != AddressingStyle::Auto) && reader.non_empty(URL).is_none() {
            reader.warn(format!("cluster.backup.s3 has no effect: {URL} is not set"));
        }
        return None;
    };
    for (key, is_set) in [(ACCESS_KEY_ID, access_key_id.is_some()), (SECRET_ACCESS_KEY, secret_access_key.is_some())] {
        if is_set && uses_role {
            reader.problem(key, "", format!("cannot be combined with {USE_ROLE}: remove one of them"));
        } else if !is_set && !uses_role {
            reader.problem(key, "", format!("must be set when {URL} is set, unless {USE_ROLE} is true"));
        }
    }
    let credentials = S3Credentials {
        access_key_id: access_key_id.unwrap_or_default(),
        secret_access_key: secret_access_key.unwrap_or_default(),
        session_token: None,
    };
    let identity = if uses_role { S3Identity::Role } else { S3Identity::AccessKey(credentials) };
    let target = S3Target { url, endpoint, region: region.unwrap_or_default(), addressing, identity };
    target.validated().map_err(|reason| reader.problem(ADDRESSING_STYLE, "virtual", reason)).ok()
}

pub(super) fn s3_part<T: FromStr<Err = InvalidS3Location>>(reader: &mut Reader, key: &str) -> Option<T> {
    let text = reader.non_empty(key)?;
    let report = |error| {
        let shown = if error == InvalidS3Location::HasCredentials { "" } else { text.as_str() };
        reader.problem(key, shown, error);
    };
    text.parse().map_err(report).ok()
}

#[cfg(test)]
mod tests {
    use crate::{Environment, LoadError, load};
    use quorumscale_cluster_types::backup::{BackupSchedule, KeySource};
    use quorumscale_s3::{AddressingStyle, S3Identity};

    const S3: &str = "url: 's3://backups/vpn', access_key_id: id, secret_access_key: hunter2";

    fn schedule(section: &str) -> Result<Option<BackupSchedule>, LoadError> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("config.yaml");
        std::fs::write(&path, format!("cluster: {{backup: {{{section}}}}}")).unwrap();
        let environment = Environment { env: Default::default(), directories: Vec::new(), root: false, package: None };
        load(Some(&path), &environment).map(|loaded| loaded.config.cluster.backup)
    }

    #[test]
    fn target_has_the_role_and_addressing_style() {
        let target = |s3: &str| {
            let schedule = schedule(&format!("key_path: /k, s3: {{{s3}}}")).unwrap().unwrap();
            schedule.s3.unwrap()
        };
        let (key, role) = (target(S3), target("url: 's3://backups/vpn', use_role: true, addressing_style: path"));
        assert!(matches!(key.identity, S3Identity::AccessKey(key) if key.access_key_id == "id"));
        assert_eq!(key.addressing, AddressingStyle::Auto);
        assert_eq!((role.url, role.addressing, role.identity), (key.url, AddressingStyle::Path, S3Identity::Role));
    }

    #[test]
    fn s3_backups_need_no_directory() {
        let key = "ab".repeat(32);
        let schedule = schedule(&format!("key: {key}, key_path: /ignored, s3: {{{S3}}}")).unwrap().unwrap();
        assert!(matches!(schedule.key, KeySource::Value(_)) && schedule.directory.is_none());
        assert_eq!(schedule.s3.as_ref().unwrap().url.to_string(), "s3://backups/vpn");
        let printed = format!("{schedule:?}");
        assert!(!printed.contains("hunter2") && !printed.contains(&key), "{printed}");
    }

    #[test]
    fn switch_overrides_the_destinations() {
        let with_key = |section: &str| schedule(&format!("key_path: /k, {section}")).unwrap();
        assert!(with_key("enabled: true").unwrap().directory.unwrap().ends_with("quorumscale-data/backups"));
        assert_eq!(with_key(&format!("enabled: true, s3: {{{S3}}}")).unwrap().directory, None);
        assert_eq!(with_key(&format!("enabled: false, directory: /b, s3: {{{S3}}}")), None);
    }

    #[test]
    fn invalid_settings_do_not_leak_secrets() {
        let cases = [
            (format!("s3: {{{S3}}}"), "cluster.backup.key: must be set when cluster.backup.s3.url is"),
            ("key: hunter2".into(), "cluster.backup.key: must be 64 hexadecimal digits"),
            ("key_path: /k, s3: {url: 's3://backups'}".into(), "cluster.backup.s3.secret_access_key: must be set"),
            (format!("key_path: /k, s3: {{{S3}, use_role: true}}"), "cannot be combined with cluster.backup.s3.use"),
            ("s3: {addressing_style: host}".into(), "must be auto, path or virtual"),
            ("s3: {url: backups}".into(), "cluster.backup.s3.url \"backups\": must be a URL such as s3://"),
            ("s3: {endpoint: 'minio:9000'}".into(), "endpoint \"minio:9000\": must be an http:// or https:// URL"),
            ("s3: {endpoint: 'https://id:hunter2@minio'}".into(), "endpoint: must not contain credentials"),
            ("s3: {region: 'eu west'}".into(), "region \"eu west\": must be a region name"),
        ];
        for (section, expected) in cases {
            let error = schedule(&section).unwrap_err().to_string();
            assert!(error.contains(expected) && !error.contains("hunter2"), "{section}: {error}");
        }
    }
}
