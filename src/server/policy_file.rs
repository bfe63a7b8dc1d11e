//! Implements `policy.mode: file` by writing the policy file to the cluster.
//!
//! A replica reads its file at startup, on SIGHUP and when the file changes, and proposes it if it is newer than the
//! active policy. An invalid file changes nothing. It prevents startup only if there is no active policy yet, because all
//! nodes can reach each other without a policy. `cluster status` reports when the file differs from the active policy.

mod recency;

use super::StartError;
use quorumscale_cluster::{Cluster, Concern, Unavailable, WriteError};
use quorumscale_policy::{Policy, PolicyError};
use quorumscale_state::{Command, Origin, Refused, State, Time};
use quorumscale_util::boxed;
use quorumscale_util::text_file;
use recency::{LocalFile, hash};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// How often the policy file is checked for changes.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The file in the data directory with the hash of the last text that this replica applied or declined.
const HASH_FILE: &str = "policy-proposed";
/// The file with the same hash if the text was declined. It is separate, because release 0.5.0 reads the other one.
const DECLINED_FILE: &str = "policy-declined";

/// The maximum size of a policy. The largest ones in use are about 100 KiB.
pub const MAX_POLICY_BYTES: u64 = 4 << 20;

/// Validates the policy file at startup. The check is skipped if the cluster already has a policy.
pub async fn check_first(path: &Path, state: &State) -> Result<(), StartError> {
    if state.policy().is_some() {
        return Ok(());
    }
    let wrong = |reason: &dyn std::fmt::Display| {
        let reason = format!("{reason}; fix the file first, because all nodes can reach each other without a policy");
        StartError::new(format!("policy.path {:?}", path.display().to_string()), reason)
    };
    let text = read(path).await.map_err(|error| wrong(&error))?;
    Policy::check_first(&text, state).map(drop).map_err(|error| wrong(&error))
}

/// Records that this replica has run without a policy file, so that a later switch to one counts as a change.
pub async fn record_database_mode(data_dir: &Path) {
    let path = data_dir.join(HASH_FILE);
    if !path.exists() {
        remember(&path, "").await;
    }
}

/// Watches the file until `stop` is canceled. `reload` is notified on SIGHUP.
pub async fn follow(cluster: Cluster, path: PathBuf, data_dir: PathBuf, reload: Arc<Notify>, stop: CancellationToken) {
    let mut watcher = PolicyFileWatcher::new(cluster, path, &data_dir);
    let mut reported = None;
    loop {
        let fault = watcher.poll().await;
        if fault != reported
            && let Some(fault) = &fault
        {
            tracing::error!(path = %watcher.path.display(), %fault, "keeping the current policy");
        }
        reported = fault;
        tokio::select! {
            () = tokio::time::sleep(POLL_INTERVAL) => {}
            () = reload.notified() => reported = None,
            () = stop.cancelled() => return,
        }
    }
}

struct PolicyFileWatcher {
    cluster: Cluster,
    path: PathBuf,
    hash_path: PathBuf,
    declined_path: PathBuf,
    /// The text at the previous poll.
    last_text: Option<String>,
    /// See [`LocalFile::edited_at`].
    edited_at: Option<u64>,
}

/// An error that occurred while reading the policy file.
#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("the file is too large ({size} bytes, the limit is {})", MAX_POLICY_BYTES)]
    TooLarge { size: u64 },
}

/// An error that prevented the policy file from being applied.
#[derive(Debug, thiserror::Error)]
enum ProposeError {
    /// The policy is invalid. It may become valid later, for example when a user that it refers to is created.
    #[error(transparent)]
    Invalid(#[from] PolicyError),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error("the cluster is not set up yet")]
    NotInitialized,
    #[error(transparent)]
    ValidationTask(#[from] tokio::task::JoinError),
    #[error(transparent)]
    Refused(Refused),
    #[error(transparent)]
    Write(WriteError),
}

impl ProposeError {
    /// Returns true if the failure is unrelated to the file's content.
    fn is_temporary(&self) -> bool {
        match self {
            Self::Invalid(_) => false,
            Self::Refused(refused) => refused.is_temporary(),
            Self::Unavailable(_) | Self::NotInitialized | Self::ValidationTask(_) | Self::Write(_) => true,
        }
    }
}

impl PolicyFileWatcher {
    fn new(cluster: Cluster, path: PathBuf, data_dir: &Path) -> Self {
        let (hash_path, declined_path) = (data_dir.join(HASH_FILE), data_dir.join(DECLINED_FILE));
        Self { cluster, path, hash_path, declined_path, last_text: None, edited_at: None }
    }

    /// Applies the policy file to the cluster if it has changed. Returns a description of the problem if the file is
    /// unreadable or invalid.
    async fn poll(&mut self) -> Option<String> {
        let file = match self.observe().await {
            Ok(file) => file,
            Err(reason) => return self.note(Some(format!("the policy file cannot be read: {reason}"))),
        };
        if file.is_unchanged() && !file.is_newer(&self.cluster.view(), self.cluster.id()) {
            return self.note_difference(&file.text);
        }
        match self.propose(&file).await {
            Ok(is_active) => {
                let hash = hash(&file.text);
                // In this order, a crash cannot make a declined text look applied.
                remember(&self.declined_path, if is_active { "" } else { hash.as_str() }).await;
                remember(&self.hash_path, &hash).await;
                self.note_difference(&file.text)
            }
            Err(reason) if reason.is_temporary() => {
                tracing::debug!(%reason, "the policy file will be proposed again");
                self.note(None)
            }
            Err(reason) => self.note(Some(format!("the policy file is not valid: {reason}"))),
        }
    }

    async fn observe(&mut self) -> Result<LocalFile, ReadError> {
        let text = read(&self.path).await?;
        let modified = tokio::fs::metadata(&self.path).await?.modified()?;
        let modified = Time(0) + modified.duration_since(UNIX_EPOCH).unwrap_or_default();
        if self.last_text.replace(text.clone()).is_some_and(|last| last != text) {
            // Without a quorum, the edit must not replace a policy that the other replicas commit in the meantime.
            let view = self.cluster.linearizable().await.unwrap_or_else(|_| self.cluster.view());
            self.edited_at = Some(view.policy_version());
        }
        let previous = recall(&self.hash_path).await;
        let was_declined = recall(&self.declined_path).await == Some(hash(&text));
        Ok(LocalFile { text, modified, previous, was_declined, edited_at: self.edited_at })
    }

    /// Sets or clears the policy file warning in `cluster status`.
    fn note(&self, fault: Option<String>) -> Option<String> {
        self.cluster
            .report(Concern::PolicyFile, fault.as_ref().map(|fault| format!("{}: {fault}", self.path.display())));
        fault
    }

    /// Adds a warning to `cluster status` if the file differs from the active policy, which may come from another
    /// replica's file or from a replica with a different `policy.mode`.
    fn note_difference(&self, text: &str) -> Option<String> {
        let view = self.cluster.view();
        let warning = view.policy().filter(|policy| policy.text != text).map(|other| {
            format!(
                "the policy file {} differs from the active policy (version {}, set by {}), and is not applied because it \
                 may be older. Replace it with the output of \"quorumscale policy get\". To apply it instead, edit it \
                 while the server is running",
                self.path.display(),
                other.version,
                other.author
            )
        });
        let is_new = self.cluster.reported(Concern::PolicyFile) != warning;
        warning.iter().filter(|_| is_new).for_each(|warning| tracing::info!("{warning}"));
        self.cluster.report(Concern::PolicyFile, warning);
        None
    }

    /// Validates the file, and writes it to the cluster if it is newer than the active policy. Returns true if its text
    /// is now active.
    async fn propose(&self, file: &LocalFile) -> Result<bool, ProposeError> {
        let view = self.cluster.linearizable().await?;
        if view.settings().is_none() {
            return Err(ProposeError::NotInitialized);
        }
        let (is_newer, expected_version) = (file.is_newer(&view, self.cluster.id()), Some(view.policy_version()));
        let is_active = view.policy().is_some_and(|policy| policy.text == file.text);
        let (path, checked) = (self.path.clone(), file.text.clone());
        // Running the policy's tests can take seconds.
        boxed::spawn_blocking(move || validate(&path, &checked, &view)).await??;
        if !is_newer {
            return Ok(is_active);
        }
        let author = format!("file {} on replica {}", self.path.display(), self.cluster.id());
        let origin = Origin::new(author.clone(), format!("replica {}", self.cluster.id()));
        let command = Command::PutPolicy { text: file.text.clone(), author, expected_version, restores: None };
        match self.cluster.submit(origin.into(), command).await {
            Ok(_) => {
                tracing::info!(path = %self.path.display(), "applied the policy file to the cluster");
                Ok(true)
            }
            Err(WriteError::Refused(refused)) => Err(ProposeError::Refused(refused)),
            Err(error) => Err(ProposeError::Write(error)),
        }
    }
}

async fn recall(hash_path: &Path) -> Option<String> {
    tokio::fs::read_to_string(hash_path).await.ok().map(|hash| hash.trim().to_owned())
}

async fn remember(hash_path: &Path, hash: &str) {
    if let Err(error) = tokio::fs::write(hash_path, hash).await {
        tracing::warn!(path = %hash_path.display(), %error, "failed to save the hash of the policy file");
    }
}

/// Checks that a file's text can replace the current policy.
fn validate(path: &Path, text: &str, state: &State) -> Result<(), PolicyError> {
    // Editors and full disks can leave an empty file, which must not remove existing rules.
    if state.policy().is_some_and(|policy| Policy::refuse_empty(&policy.text).is_ok()) {
        Policy::refuse_empty(text)?;
    }
    let policy = Policy::check(text, state).or_else(|error| {
        let first = state.policy().is_none().then(|| Policy::check_first(text, state).ok()).flatten();
        let Some(first) = first else { return Err(error) };
        tracing::warn!(path = %path.display(), %error, "applying the first policy despite this error");
        Ok(first)
    })?;
    for warning in policy.warnings() {
        tracing::warn!(path = %path.display(), %warning, "the policy file has a warning");
    }
    Ok(())
}

async fn read(path: &Path) -> Result<String, ReadError> {
    let size = tokio::fs::metadata(path).await?.len();
    if size > MAX_POLICY_BYTES {
        return Err(ReadError::TooLarge { size });
    }
    let bytes = tokio::fs::read(path).await?;
    Ok(text_file::decode(bytes)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::{Allocation, Settings};

    pub(super) fn cluster() -> Cluster {
        Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().expect("the prefix is valid")),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: String::new(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::from_secs(120),
        })
    }

    pub(super) fn put(text: &str) -> Command {
        let author = "file p on replica 2".into();
        Command::PutPolicy { text: text.into(), author, expected_version: None, restores: None }
    }

    fn watcher(dir: &Path) -> PolicyFileWatcher {
        PolicyFileWatcher::new(cluster(), dir.join("policy"), dir)
    }

    fn active_policy(watcher: &PolicyFileWatcher) -> (u64, String) {
        let view = watcher.cluster.view();
        view.policy().map(|policy| (policy.version, policy.text.clone())).unwrap_or_default()
    }

    async fn status(watcher: &PolicyFileWatcher) -> String {
        watcher.cluster.status().await.warnings.join("\n")
    }

    #[tokio::test]
    async fn file_is_proposed_only_when_changed() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut watcher = watcher(dir.path());
        assert!(watcher.poll().await.expect("a fault").contains("cannot be read"));
        assert!(status(&watcher).await.contains("cannot be read"));
        std::fs::write(&watcher.path, "{}").expect("a file");
        assert_eq!(watcher.poll().await, None);
        assert_eq!(active_policy(&watcher), (1, "{}".into()));
        assert_eq!(status(&watcher).await, "");

        // Another replica's file is committed later and stays active.
        watcher.cluster.write(put("{ }")).await.expect("a policy");
        assert_eq!(watcher.poll().await, None);
        assert_eq!(active_policy(&watcher), (2, "{ }".into()));
        let reported = status(&watcher).await;
        assert!(
            reported.contains("differs from the active policy (version 2, set by file p on replica 2)"),
            "{reported}"
        );

        std::fs::write(&watcher.path, "{  }").expect("a file");
        assert_eq!(watcher.poll().await, None);
        assert_eq!(active_policy(&watcher), (3, "{  }".into()));
        assert_eq!(status(&watcher).await, "");
    }

    #[tokio::test]
    async fn new_replica_keeps_the_active_policy_until_its_file_is_edited() {
        let (dir, cluster) = (tempfile::tempdir().expect("a directory"), cluster());
        cluster.write(put("{} // current")).await.expect("a policy");
        let start = || PolicyFileWatcher::new(cluster.clone(), dir.path().join("policy"), dir.path());
        std::fs::write(dir.path().join("policy"), "{} // from an old image").expect("a file");
        let mut watchers = [start(), start()];
        for watcher in &mut watchers {
            assert_eq!(watcher.poll().await, None);
            assert_eq!(active_policy(watcher), (1, "{} // current".into()));
            assert!(status(watcher).await.contains("is not applied because it may be older"));
        }
        std::fs::write(dir.path().join("policy"), "{} // edited").expect("a file");
        assert_eq!(watchers[1].poll().await, None);
        assert_eq!(active_policy(&watchers[1]), (2, "{} // edited".into()));
    }

    #[tokio::test]
    async fn declined_file_stays_declined_after_a_restore() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut watcher = watcher(dir.path());
        watcher.cluster.write(put("{} // current")).await.expect("a policy");
        let (mut restored, id) = (State::clone(&watcher.cluster.view()), watcher.cluster.id());
        let later = restored.clock() + Duration::from_secs(60);
        quorumscale_state::restoration::prepare(&mut restored, id, "backup".into(), later).expect("a restore");

        for (text, is_applied) in [("{} // from an old image", false), ("{} // edited", true)] {
            std::fs::write(&watcher.path, text).expect("a file");
            assert_eq!(watcher.poll().await, None);
            assert_eq!(active_policy(&watcher).1 == text, is_applied);
            let mut restarted = PolicyFileWatcher::new(watcher.cluster.clone(), watcher.path.clone(), dir.path());
            let file = LocalFile { modified: later, ..restarted.observe().await.expect("a readable file") };
            assert_eq!(file.is_newer(&restored, id), is_applied, "{text}");
        }
    }

    #[tokio::test]
    async fn switch_from_database_mode_applies_a_later_file() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut watcher = watcher(dir.path());
        record_database_mode(dir.path()).await;
        watcher.cluster.write(put("{} // stored")).await.expect("a policy");
        std::fs::write(&watcher.path, "{} // file").expect("a file");
        let later = watcher.cluster.view().clock().since(Time(0)) + Duration::from_secs(60);
        std::fs::File::open(&watcher.path).and_then(|file| file.set_modified(UNIX_EPOCH + later)).expect("a time");
        assert_eq!(watcher.poll().await, None);
        assert_eq!(active_policy(&watcher), (2, "{} // file".into()));
    }

    #[tokio::test]
    async fn invalid_file_blocks_only_first_start() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut watcher = watcher(dir.path());
        let (path, cluster) = (watcher.path.clone(), watcher.cluster.clone());
        let check = async || check_first(&path, &cluster.view()).await.map_err(|e| e.to_string());
        let missing = check().await.expect_err("a missing file should be rejected");
        assert!(missing.starts_with("policy.path ") && missing.contains("No such file"), "{missing}");
        std::fs::write(&watcher.path, "{\"acl\": []}").expect("a file");
        let wrong = check().await.expect_err("an invalid policy should be rejected");
        assert!(wrong.contains("unknown field: \"acl\"") && wrong.contains("fix the file first"), "{wrong}");

        // A policy that refers to users that don't exist yet is still applied.
        let text = r#"{
            "grants": [{"src": ["user:*@example.com"], "dst": ["alice@"], "ip": ["tcp:22"]}],
            "tests": [{"src": "alice@", "accept": ["bob@:22"]}],
        }"#;
        std::fs::write(&watcher.path, text).expect("a file");
        assert_eq!(check().await, Ok(()));
        assert_eq!(watcher.poll().await, None);
        assert_eq!(active_policy(&watcher), (1, text.into()));
        std::fs::write(&watcher.path, "{\"acl\": []}").expect("a file");
        assert_eq!(check().await, Ok(()), "keeping the current policy");
    }

    #[tokio::test]
    async fn invalid_file_keeps_policy_and_is_reported() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut watcher = watcher(dir.path());
        std::fs::write(&watcher.path, "{}").expect("a file");
        assert_eq!(watcher.poll().await, None);
        for empty in ["", " \n", "// nothing yet\n"] {
            std::fs::write(&watcher.path, empty).expect("a file");
            let fault = watcher.poll().await.expect("a fault");
            assert!(fault.ends_with("the policy is empty; to allow all traffic, add a rule for \"*\""), "{fault}");
        }
        std::fs::write(&watcher.path, "{\"acl\": []}").expect("a file");
        let fault = watcher.poll().await.expect("a fault");
        assert!(fault.contains("is not valid") && fault.contains("unknown field: \"acl\""), "{fault}");
        assert_eq!(active_policy(&watcher), (1, "{}".into()));
        assert!(status(&watcher).await.contains("unknown field"), "{}", status(&watcher).await);
    }
}
