//! Reads a tailnet file and the files that it names, and saves the secrets that the server generates.

use crate::cli::error::Error;
use crate::cli::go_format;
use crate::cli::input::read_text;
use quorumscale_api::apply::types::{FILE_SUFFIX, SECRET_OUTPUT};
use quorumscale_util::text_file;
use quorumscale_util::yaml;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// The beginning of the secrets that the server generates. No other content is overwritten.
const GENERATED: &str = "hskey-";

pub(super) struct Input {
    path: PathBuf,
    document: String,
    /// The contents of the files, by the path in the document.
    files: BTreeMap<String, String>,
    /// The paths in the document that receive secrets.
    outputs: BTreeSet<String>,
}

/// A file that receives a secret.
pub(super) struct SecretOutput(PathBuf);

impl Input {
    pub fn read(path: &Path) -> Result<Self, Error> {
        let document = read_text(path)?;
        // The server reports a syntax error.
        let tree: Value = yaml::parse(&document).map(yaml::Node::into_json).unwrap_or_default();
        let mut input = Self { path: path.into(), document, files: BTreeMap::new(), outputs: BTreeSet::new() };
        let (mut references, mut errors) = (Vec::new(), Vec::new());
        find_references(&tree, &mut references);
        // Inputs come first, so that the error for a file with two purposes is about the output.
        references.sort_by_key(|(key, _)| *key == SECRET_OUTPUT);
        let mut used = BTreeSet::new();
        for (key, name) in references {
            let is_used = !used.insert(identity(&input.resolve(name)));
            let added = match is_used && key == SECRET_OUTPUT {
                true => Err(format!("{name} is already used for something else: choose a different file")),
                false => input.add(key, name),
            };
            if let Err(reason) = added {
                let line = input.document.lines().position(|line| line.contains(key) && line.contains(name));
                errors.push(input.locate(line.map_or(0, |index| index as u64 + 1), &format!("{key}: {reason}")));
            }
        }
        if errors.is_empty() { Ok(input) } else { Err(Error::message(errors.join("\n"))) }
    }

    fn add(&mut self, key: &str, name: &str) -> Result<(), String> {
        let path = self.resolve(name);
        if key != SECRET_OUTPUT {
            let text = text_file::read(&path).map_err(|error| {
                format!("{}. A relative path starts at the tailnet file", go_format::open_error(&path, &error))
            })?;
            self.files.insert(name.into(), text);
            return Ok(());
        }
        self.outputs.insert(name.into());
        // "echo > FILE" and most editors leave a line break.
        if path.is_file() && text_file::read(&path).is_ok_and(|text| text.trim().is_empty()) {
            self.files.insert(name.into(), String::new());
        }
        Ok(())
    }

    fn resolve(&self, name: &str) -> PathBuf {
        self.path.parent().unwrap_or(Path::new("")).join(name)
    }

    /// Returns the body of the request for a plan.
    pub fn body(&self) -> Value {
        json!({ "document": self.document, "files": self.files })
    }

    /// Adds the file's name and a line, unless it is 0, to a message.
    pub fn locate(&self, line: u64, message: &str) -> String {
        match line {
            0 => format!("{}: {message}", self.path.display()),
            line => format!("{}:{line}: {message}", self.path.display()),
        }
    }

    /// Returns the file for a secret. The server cannot choose one that the document doesn't name.
    pub fn output(&self, name: &str) -> Result<SecretOutput, Error> {
        match self.outputs.contains(name) {
            true => Ok(SecretOutput(self.resolve(name))),
            false => Err(Error::message(format!("{name:?} is not a {SECRET_OUTPUT} of the file: put it in quotes"))),
        }
    }
}

/// Returns the same path for all spellings of a file, which need not exist yet.
fn identity(path: &Path) -> PathBuf {
    let in_directory = || {
        let path = std::path::absolute(path).ok()?;
        Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?))
    };
    path.canonicalize().ok().or_else(in_directory).unwrap_or_else(|| path.into())
}

/// Collects the keys that name a file, with their values.
fn find_references<'t>(tree: &'t Value, found: &mut Vec<(&'t str, &'t str)>) {
    tree.as_array().into_iter().flatten().for_each(|item| find_references(item, found));
    // The names of a token's claims are not keys of the format.
    for (key, value) in tree.as_object().into_iter().flatten().filter(|(key, _)| *key != "claims") {
        match value.as_str() {
            Some(name) if key.ends_with(FILE_SUFFIX) => found.push((key.as_str(), name)),
            _ => find_references(value, found),
        }
    }
}

impl SecretOutput {
    /// Checks that the file can be written without losing anything but an earlier secret. Returns its content.
    pub fn check(&self) -> Result<Option<String>, Error> {
        let content = match text_file::read(&self.0) {
            Ok(text) if text.trim().is_empty() || text.starts_with(GENERATED) => Some(text),
            Ok(_) => return Err(self.error("it has other content")),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => return Err(self.error(error)),
        };
        let directory = self.0.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let target = if content.is_some() { self.0.as_path() } else { directory };
        rustix::fs::access(target, rustix::fs::Access::WRITE_OK).map_err(|error| self.error(error))?;
        Ok(content)
    }

    pub fn write(&self, text: &str) -> Result<(), Error> {
        let write = || {
            let mut file =
                std::fs::File::options().write(true).create(true).truncate(true).mode(0o600).open(&self.0)?;
            // An empty file that an admin created can be readable by everyone.
            let mode = file.metadata()?.permissions().mode();
            if mode & 0o007 != 0 {
                file.set_permissions(std::fs::Permissions::from_mode(0o600))?;
            }
            file.write_all(text.as_bytes())?;
            file.sync_all()
        };
        write().map_err(|error| self.error(error))
    }

    /// Puts back the result of [`Self::check`], unless a concurrent run has saved its secret since.
    pub fn restore(&self, content: Option<String>) -> Result<(), Error> {
        if self.0.metadata().is_ok_and(|file| file.len() > 0) {
            return Ok(());
        }
        match content {
            Some(text) => self.write(&text),
            None => std::fs::remove_file(&self.0).map_err(|error| self.error(error)),
        }
    }

    fn error(&self, reason: impl std::fmt::Display) -> Error {
        Error::message(format!(
            "cannot save a secret to {}: {reason}. Choose another {SECRET_OUTPUT}",
            self.0.display()
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refused_run_keeps_the_secret_of_a_concurrent_one() {
        let dir = tempfile::tempdir().unwrap();
        let output = SecretOutput(dir.path().join("secret"));
        output.write("").unwrap();
        output.restore(None).unwrap();
        assert_eq!(output.check().unwrap(), None);

        output.write("hskey-client-other\n").unwrap();
        output.restore(None).unwrap();
        assert_eq!(output.check().unwrap().as_deref(), Some("hskey-client-other\n"));
    }
}
