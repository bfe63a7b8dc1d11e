//! Reads the backup for `setup --restore`.

use crate::cli::backup_source::SourceArgs;
use crate::cli::cluster::encryption::EncryptionArgs;
use crate::cli::context::Context;
use crate::cli::error::Error;
use quorumscale_cluster::backup::{Backup, EncryptionKey};

#[derive(Debug, clap::Args)]
pub(super) struct RestoreArgs {
    /// Restore the latest state in a backup directory or under s3://BUCKET/PREFIX, or a single backup file or object
    #[arg(long, value_name = "string")]
    restore: Option<String>,
    #[command(flatten)]
    encryption: EncryptionArgs,
    #[command(flatten)]
    source: SourceArgs,
}

/// A verified backup, and the key that decrypted it.
pub(super) struct OpenedBackup {
    pub(super) backup: Backup,
    pub(super) key: EncryptionKey,
}

impl RestoreArgs {
    /// Reads and verifies the backup, if there is one to restore. Writes nothing.
    pub(super) async fn open(&self, context: &mut Context<'_>) -> Result<Option<OpenedBackup>, Error> {
        let Some(source) = self.source.resolve(context, "--restore", self.restore.as_deref())? else {
            return match self.encryption.is_given() {
                true => {
                    Err(Error::message("--key-file and --passphrase-file need --restore with the backup to decrypt"))
                }
                false => Ok(None),
            };
        };
        let key = self.encryption.key(context)?;
        let backup = source.read(context, &key).await?;
        let (contents, (users, nodes)) = (backup.contents(), backup.users_and_nodes());
        context.eprintln(&format!(
            "Verified the backup of {} from release {} (users: {users}, nodes: {nodes}). Later changes are not in it.",
            contents.time, contents.release
        ));
        Ok(Some(OpenedBackup { backup, key }))
    }
}
