//! Puts this replica's package where the installer expects it.

use super::own_version;
use quorumscale_admin::upgrade::calls::ReleasePart;
use quorumscale_admin::upgrade::source::{DownloadError, ReleaseUrl};
use quorumscale_release::{CHECKSUMS, Installer, MAX_PACKAGE_SIZE, Manifest, Package, SIGNATURE, STAGED_PACKAGE};
use quorumscale_state::upgrade::Plan;
use quorumscale_util::boxed;
use quorumscale_util::outbound::Outbound;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::sync::watch;

const DOWNLOAD_RETRIES: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(20)];
/// If the server asks for a longer delay, the admin gets the error instead of an upgrade that seems to hang.
const MAX_REQUESTED_DELAY: Duration = Duration::from_secs(120);

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) enum Stage {
    /// The replica has no package to stage, or is downloading or verifying one.
    #[default]
    Pending,
    /// The replica accepts parts of the file with this name.
    Receiving(String),
    Staged,
    Failed(String),
}

#[derive(Debug, thiserror::Error)]
enum StagingError {
    #[error(transparent)]
    Release(#[from] quorumscale_release::Error),
    #[error(transparent)]
    Download(#[from] DownloadError),
    #[error("cannot write to the staging directory: {0}")]
    Io(#[from] io::Error),
}

#[derive(Clone)]
pub(super) struct Staging {
    pub installer: Installer,
    pub stage: watch::Sender<Stage>,
}

impl Staging {
    /// Returns the version of a release and its package for this host, if the installer would accept them.
    pub fn check(&self, checksums: &str, signature: &str) -> Result<(String, Package), quorumscale_release::Error> {
        let manifest = Manifest::verify(&self.installer.keys()?, checksums.as_bytes(), signature.as_bytes())?;
        manifest.check_not_older(&own_version())?;
        Ok((manifest.version.to_string(), manifest.package(self.installer.platform())?))
    }

    /// Stages a release, and publishes the result.
    pub async fn run(self, plan: Plan, outbound: Outbound) {
        let result = self.fetch(plan, &outbound).await;
        self.stage.send_replace(result.map_or_else(|error| Stage::Failed(error.to_string()), |()| Stage::Staged));
    }

    async fn fetch(&self, plan: Plan, outbound: &Outbound) -> Result<(), StagingError> {
        let url = plan.url.clone();
        let Some(file) = self.blocking(move |this| this.prepare(&plan)).await? else { return Ok(()) };
        if let Some(url) = url {
            self.download_with_retries(&ReleaseUrl::new(outbound, &url)?, &file).await?;
        } else {
            self.stage.send_replace(Stage::Receiving(file));
            let mut stage = self.stage.subscribe();
            // This task has a sender, so the channel stays open.
            let _ = stage.wait_for(|stage| *stage == Stage::Pending).await.is_ok();
        }
        self.blocking(Self::verify).await
    }

    /// Writes the signed checksums. Returns the name of the package, unless it was staged before a restart.
    fn prepare(&self, plan: &Plan) -> Result<Option<String>, StagingError> {
        let (_, package) = self.check(&plan.checksums, &plan.signature)?;
        for (name, text) in [(CHECKSUMS, &plan.checksums), (SIGNATURE, &plan.signature)] {
            // The installer may be reading the files that an earlier run of the server wrote.
            if std::fs::read_to_string(self.path(name)).ok().as_ref() != Some(text) {
                std::fs::write(self.path(name), text)?;
            }
        }
        if self.verify().is_ok() {
            return Ok(None);
        }
        File::create(self.path(STAGED_PACKAGE))?;
        Ok(Some(package.name))
    }

    /// Verifies the staged files, and makes them survive a power failure.
    fn verify(&self) -> Result<(), StagingError> {
        self.installer.verify_staged()?;
        for name in [CHECKSUMS, SIGNATURE, STAGED_PACKAGE, "."] {
            File::open(self.path(name))?.sync_all()?;
        }
        Ok(())
    }

    async fn download_with_retries(&self, url: &ReleaseUrl, file: &str) -> Result<(), StagingError> {
        for delay in DOWNLOAD_RETRIES {
            let error = match self.download(url, file).await {
                Err(StagingError::Download(error)) => error,
                result => return result,
            };
            let Some(requested) = error.retry_after().filter(|requested| *requested <= MAX_REQUESTED_DELAY) else {
                return Err(error.into());
            };
            tracing::warn!(%error, "failed to download the release, will retry");
            tokio::time::sleep(delay.max(requested)).await;
        }
        self.download(url, file).await
    }

    async fn download(&self, url: &ReleaseUrl, file: &str) -> Result<(), StagingError> {
        let mut download = url.open(file, MAX_PACKAGE_SIZE).await?;
        let mut package = tokio::fs::File::create(self.path(STAGED_PACKAGE)).await?;
        while let Some(part) = download.next_part().await? {
            package.write_all(&part).await?;
        }
        Ok(package.flush().await?)
    }

    /// Stores an uploaded part. Ignores those of other packages, and those that arrive after the last one.
    pub fn receive(&self, part: &ReleasePart) -> Result<(), String> {
        let mut result = Ok(());
        // The channel's lock keeps a late part from changing a package that is being verified.
        self.stage.send_if_modified(|stage| {
            if !matches!(stage, Stage::Receiving(file) if *file == part.file) {
                return false;
            }
            result = self.write(part);
            let is_complete = result.is_ok() && part.data.is_empty();
            if is_complete {
                *stage = Stage::Pending;
            }
            is_complete
        });
        result
    }

    fn write(&self, part: &ReleasePart) -> Result<(), String> {
        let describe = |error: io::Error| StagingError::Io(error).to_string();
        let bytes = part.bytes().ok_or("a part's data must be at most 192 KiB in base64")?;
        let package = OpenOptions::new().write(true).open(self.path(STAGED_PACKAGE)).map_err(describe)?;
        let (offset, length) = (u64::from(part.offset), package.metadata().map_err(describe)?.len());
        if offset > length {
            return Err(format!("a part starts at byte {offset}, but only {length} have arrived: start again at 0"));
        }
        if offset + bytes.len() as u64 > MAX_PACKAGE_SIZE {
            return Err(format!("{} is larger than {MAX_PACKAGE_SIZE} bytes: use a published release", part.file));
        }
        package.write_all_at(&bytes, offset).map_err(describe)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.installer.staging_dir().join(name)
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<T, StagingError> + Send + 'static,
    ) -> Result<T, StagingError> {
        let this = self.clone();
        boxed::spawn_blocking(move || work(&this)).await.map_err(io::Error::other)?
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_release::Platform;
    use quorumscale_release::testing::Publisher;

    /// Returns the result of staging a release whose package is "abcdef" from these parts.
    async fn upload(signer: u8, parts: &[(u32, &str, bool)]) -> Stage {
        let (root, name) = (tempfile::tempdir().unwrap(), Platform::Archive.file_name("99.0.0"));
        let release = root.path().join("release");
        Publisher::new(1).pin(root.path());
        Publisher::new(signer).publish(&release, "99.0.0", &[(name.as_str(), b"abcdef".as_slice())]);
        let read = |name: &str| std::fs::read_to_string(release.join(name)).unwrap();
        let plan = Plan { checksums: read(CHECKSUMS), signature: read(SIGNATURE), ..Plan::default() };
        let staging = Staging { installer: Installer::under(root.path()), stage: watch::Sender::default() };
        let task = tokio::spawn(staging.clone().run(plan, Outbound::default()));
        drop(staging.stage.subscribe().wait_for(|stage| *stage != Stage::Pending).await);
        staging.receive(&ReleasePart::new("../other", 0, b"ignored")).unwrap();
        for (offset, text, is_accepted) in parts {
            assert_eq!(staging.receive(&ReleasePart::new(&name, *offset, text.as_bytes())).is_ok(), *is_accepted);
        }
        task.await.unwrap();
        Stage::clone(&staging.stage.borrow())
    }

    #[tokio::test]
    async fn only_the_signed_package_is_staged() {
        let repeated = [(3, "def", false), (0, "abc", true), (0, "abc", true), (3, "def", true), (6, "", true)];
        assert_eq!(upload(1, &repeated).await, Stage::Staged);
        assert_eq!(upload(1, &[(0, "abcdef", true), (6, "", true), (0, "late", true)]).await, Stage::Staged);
        let changed = upload(1, &[(0, "abcxyz", true), (6, "", true)]).await;
        assert!(matches!(&changed, Stage::Failed(text) if text.contains("signed checksum")), "{changed:?}");
        let untrusted = upload(2, &[]).await;
        assert!(matches!(&untrusted, Stage::Failed(text) if text.contains("pinned key")), "{untrusted:?}");
    }
}
