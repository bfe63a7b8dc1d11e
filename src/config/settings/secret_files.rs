//! Reads the secrets that a replica's file or environment gives as `file:PATH`.
//!
//! This happens before stored settings are applied, so a caller of the API can never make a replica read a file.

use super::declaration::SecretFile;
use super::{Kind, Setting};
use crate::reader::Reader;
use crate::tree::Value as Tree;
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::{redact, secret_file};
use serde_json::Value;

impl Reader {
    /// Replaces the path of every declared secret with the content of its file.
    pub(crate) fn read_secret_files(&mut self) {
        Setting::declared().for_each(|setting| self.read_secret_file(setting));
    }

    pub(crate) fn read_secret_file(&mut self, setting: &'static Setting) {
        let key = setting.key;
        match (setting.kind, self.any(key)) {
            (Kind::Secret, Some(Tree::Text(text))) if setting.secret_file != SecretFile::ReadOnUse => {
                match secret_file::path(&text).map(|path| self.secret_in(path)) {
                    None => {}
                    Some(Ok(secret)) => self.replace(key, Tree::Text(secret.as_str().into())),
                    Some(Err(reason)) if setting.secret_file == SecretFile::Optional => {
                        self.warn(format!("{key}: {reason}"));
                        self.remove(key);
                    }
                    Some(Err(reason)) => self.unreadable_secrets.push((key, reason)),
                }
            }
            // The provider's client reads its files for each request.
            (Kind::DnsProvider, Some(fields)) => {
                if let Err(reason) = self.with_secrets(fields.to_json()) {
                    self.warn(format!("{key}: {reason}"));
                }
            }
            _ => {}
        }
    }

    /// Returns a structure in which each `file:PATH` is replaced with the content of the file.
    pub(super) fn with_secrets(&self, mut value: Value) -> Result<Value, String> {
        let mut failure = None;
        redact::for_each_string(&mut value, &mut |text| match secret_file::path(text.trim())
            .map(|path| self.secret_in(path))
        {
            Some(Ok(secret)) => *text = secret.as_str().into(),
            Some(Err(reason)) => failure = Some(reason),
            None => {}
        });
        failure.map_or(Ok(value), Err)
    }

    fn secret_in(&self, path: &str) -> Result<Sensitive<String>, String> {
        let unset = || format!("{path} refers to an environment variable that is not set");
        let path = self.secret_path(path).ok_or_else(unset)?;
        secret_file::read(&path).map_err(|error| format!("{}: {error}", path.display()))
    }
}
