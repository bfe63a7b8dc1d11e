//! Reads the passphrase or key file for a backup. The secret is never passed as an argument, where other users could
//! see it.

use crate::cli::context::Context;
use crate::cli::error::Error;
use clap::Args;
use quorumscale_cluster::backup::EncryptionKey;
use quorumscale_util::sensitive::Sensitive;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};

/// The environment variable with the passphrase.
const PASSPHRASE_VARIABLE: &str = "QUORUMSCALE_SNAPSHOT_PASSPHRASE";

/// The minimum passphrase length for a new file. Shorter ones can be brute-forced even though each guess is expensive.
const MIN_PASSPHRASE_CHARS: usize = 8;

#[derive(Debug, Args)]
pub(in crate::cli) struct EncryptionArgs {
    /// File whose first line is the passphrase (default: $QUORUMSCALE_SNAPSHOT_PASSPHRASE, or prompt for it)
    #[arg(long, value_name = "file", conflicts_with = "key_file")]
    passphrase_file: Option<PathBuf>,
    /// Key file created by "generate secret", to use instead of a passphrase
    #[arg(long, value_name = "file")]
    key_file: Option<PathBuf>,
}

impl EncryptionArgs {
    /// Returns true if one of the flags was given.
    pub(in crate::cli) fn is_given(&self) -> bool {
        self.passphrase_file.is_some() || self.key_file.is_some()
    }

    /// Returns the key for a new file. A passphrase has to be entered twice.
    pub(in crate::cli) fn new_key(&self, context: &Context<'_>) -> Result<EncryptionKey, Error> {
        let key = self.read(context, true)?;
        match &key {
            EncryptionKey::Passphrase(passphrase) if passphrase.chars().count() < MIN_PASSPHRASE_CHARS => {
                Err(Error::message(format!(
                    "the passphrase must be at least {MIN_PASSPHRASE_CHARS} characters long, but has {}",
                    passphrase.chars().count()
                )))
            }
            _ => Ok(key),
        }
    }

    /// Returns the key for an existing file.
    pub(in crate::cli) fn key(&self, context: &Context<'_>) -> Result<EncryptionKey, Error> {
        self.read(context, false)
    }

    fn read(&self, context: &Context<'_>, confirm: bool) -> Result<EncryptionKey, Error> {
        if let Some(path) = &self.key_file {
            return EncryptionKey::from_file(path).map_err(|error| Error::message(error.to_string()));
        }
        let variable = context.environment.env.get(PASSPHRASE_VARIABLE).filter(|text| !text.is_empty());
        let named = variable.and_then(|text| quorumscale_util::secret_file::path(text)).map(Path::new);
        if let Some(path) = self.passphrase_file.as_deref().or(named) {
            let text = text(path)?;
            let line = text.lines().next().unwrap_or_default();
            return Ok(EncryptionKey::Passphrase(Sensitive::new(line.to_owned())));
        }
        if let Some(passphrase) = variable {
            return Ok(EncryptionKey::Passphrase(Sensitive::new(passphrase.clone())));
        }
        if !std::io::stdin().is_terminal() {
            return Err(Error::message(format!(
                "a passphrase is required: use --passphrase-file or --key-file, or set {PASSPHRASE_VARIABLE}. Until a \
                 backup key is set, the key file of scheduled backups is the cluster secret"
            )));
        }
        let passphrase = prompt_secret("Backup passphrase: ")?;
        if confirm && prompt_secret("Confirm passphrase: ")? != passphrase {
            return Err(Error::message("the passphrases do not match; nothing was saved"));
        }
        Ok(EncryptionKey::Passphrase(passphrase))
    }
}

fn prompt_secret(prompt: &str) -> Result<Sensitive<String>, Error> {
    let input = rpassword::prompt_password(prompt);
    input.map(Sensitive::new).map_err(|error| Error::message(format!("cannot read the passphrase: {error}")))
}

fn text(path: &Path) -> Result<Sensitive<String>, Error> {
    let text = quorumscale_util::text_file::read(path);
    text.map(Sensitive::new).map_err(|error| Error::message(format!("reading {}: {error}", path.display())))
}
