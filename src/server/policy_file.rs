//! Implements `policy.mode: file` by writing the policy file to the cluster.
//!
//! A replica proposes its file at startup, on SIGHUP and when the file changes, unless the text matches its previous
//! proposal. The most recently committed text is active on all replicas. An invalid file changes nothing. It prevents
//! startup only if there is no active policy yet, because all nodes can reach each other without a policy. `cluster
//! status` reports when the file differs from the active policy.

use super::StartError;
use quorumscale_cluster::{Cluster, Concern, Unavailable, WriteError};
use quorumscale_policy::{Policy, PolicyError};
use quorumscale_state::{Command, Origin, Refused, SecretHash, State};
use quorumscale_util::boxed;
use quorumscale_util::text_file;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// How often the policy file is checked for changes.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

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

/// Watches the file until `stop` is canceled. `reload` is notified on SIGHUP. `hash_path` is a file in the data
/// directory that stores the hash of the last proposed text.
pub async fn follow(cluster: Cluster, path: PathBuf, hash_path: PathBuf, reload: Arc<Notify>, stop: CancellationToken) {
    let watcher = PolicyFileWatcher { cluster, path, hash_path };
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
    /// Applies the policy file to the cluster if it has changed. Returns a description of the problem if the file is
    /// unreadable or invalid.
    async fn poll(&self) -> Option<String> {
        let text = match read(&self.path).await {
            Ok(text) => text,
            Err(reason) => return self.note(Some(format!("the policy file cannot be read: {reason}"))),
        };
        let hash = hex::encode(SecretHash::of(&text).0);
        let proposed = tokio::fs::read_to_string(&self.hash_path).await.unwrap_or_default();
        if hash == proposed.trim() {
            return self.note(None).or_else(|| self.note_difference(&text));
        }
        match self.propose(text).await {
            Ok(()) => {
                self.remember(&hash).await;
                self.note(None)
            }
            Err(reason) if reason.is_temporary() => {
                tracing::debug!(%reason, "the policy file will be proposed again");
                self.note(None)
            }
            Err(reason) => self.note(Some(format!("the policy file is not valid: {reason}"))),
        }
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
        let other = view.policy().filter(|policy| policy.text != text)?;
        self.cluster.report(
            Concern::PolicyFile,
            Some(format!(
                "the policy file {} differs from the active policy (version {}, set by {})",
                self.path.display(),
                other.version,
                other.author
            )),
        );
        None
    }

    async fn propose(&self, text: String) -> Result<(), ProposeError> {
        let view = self.cluster.linearizable().await?;
        if view.settings().is_none() {
            return Err(ProposeError::NotInitialized);
        }
        let (path, checked) = (self.path.clone(), text.clone());
        // Running the policy's tests can take seconds.
        boxed::spawn_blocking(move || validate(&path, &checked, &view)).await??;
        let author = format!("file {} on replica {}", self.path.display(), self.cluster.id());
        let origin = Origin::new(author.clone(), format!("replica {}", self.cluster.id()));
        let command = Command::PutPolicy { text, author, expected_version: None, restores: None };
        match self.cluster.submit(origin.into(), command).await {
            Ok(_) => {
                tracing::info!(path = %self.path.display(), "applied the policy file to the cluster");
                Ok(())
            }
            Err(WriteError::Refused(refused)) => Err(ProposeError::Refused(refused)),
            Err(error) => Err(ProposeError::Write(error)),
        }
    }

    async fn remember(&self, hash: &str) {
        if let Err(error) = tokio::fs::write(&self.hash_path, hash).await {
            tracing::warn!(path = %self.hash_path.display(), %error, "failed to save the hash of the applied policy");
        }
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

    fn watcher(dir: &Path) -> PolicyFileWatcher {
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().expect("the prefix is valid")),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: String::new(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::from_secs(120),
        });
        PolicyFileWatcher { cluster, path: dir.join("policy"), hash_path: dir.join("memory") }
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
        let watcher = watcher(dir.path());
        assert!(watcher.poll().await.expect("a fault").contains("cannot be read"));
        assert!(status(&watcher).await.contains("cannot be read"));
        std::fs::write(&watcher.path, "{}").expect("a file");
        assert_eq!(watcher.poll().await, None);
        assert_eq!(active_policy(&watcher), (1, "{}".into()));
        assert_eq!(status(&watcher).await, "");

        // Another replica's file is committed later and stays active.
        let put = |text: &str| Command::PutPolicy {
            text: text.into(),
            author: "file p on replica 2".into(),
            expected_version: None,
            restores: None,
        };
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
    async fn invalid_file_blocks_only_first_start() {
        let dir = tempfile::tempdir().expect("a directory");
        let watcher = watcher(dir.path());
        let check = async || check_first(&watcher.path, &watcher.cluster.view()).await.map_err(|e| e.to_string());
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
        let watcher = watcher(dir.path());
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
