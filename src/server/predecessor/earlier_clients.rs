//! Distinguishes a Noise key that was provisioned for a new server from one that was mounted without its database.
//!
//! The files look the same, and anyone can claim to have been a node. But a running client remembers the server's
//! public key, whereas everyone else has to request it. The first request for the key therefore waits until earlier
//! clients have had time to reconnect. A client that uses the key before then got it from an earlier server.

use super::StartError;
use quorumscale_cluster::Cluster;
use quorumscale_cluster::import_hold::{KeyExposure, is_empty};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// The longest time between a disconnected client's attempts.
const MAX_WAIT: Duration = Duration::from_secs(45);
/// The wait if an admin is already setting up the tailnet. After an outage of a minute, clients retry about this often.
const MIN_WAIT: Duration = Duration::from_secs(10);
/// Exists as long as no client has received the key.
const UNPUBLISHED_FILE: &str = "noise-key-unpublished";
/// Contains the address of the first earlier client.
const EVIDENCE_FILE: &str = "earlier-client";

#[derive(Clone)]
pub struct EarlierClients {
    data_dir: PathBuf,
    first: watch::Sender<Option<IpAddr>>,
}

impl EarlierClients {
    pub fn new(data_dir: &Path) -> Self {
        let first = fs::read_to_string(data_dir.join(EVIDENCE_FILE)).ok().and_then(|text| text.parse().ok());
        Self { data_dir: data_dir.to_owned(), first: watch::Sender::new(first) }
    }

    /// Returns the address of the first earlier client that this or a previous run has seen.
    pub fn first(&self) -> watch::Receiver<Option<IpAddr>> {
        self.first.subscribe()
    }

    /// Deletes the evidence, which is no longer needed once the data is there or the admin has declined it.
    pub fn forget(&self) {
        if self.first.send_if_modified(|first| first.take().is_some()) {
            _ = fs::remove_file(self.data_dir.join(EVIDENCE_FILE));
        }
    }

    /// Deletes the record that the key is unpublished, and returns true if there was one.
    pub fn take_unpublished(&self) -> Result<bool, StartError> {
        match fs::remove_file(self.data_dir.join(UNPUBLISHED_FILE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            removed => removed.and_then(|()| File::open(&self.data_dir)?.sync_all()).map(|()| true),
        }
        .map_err(|error| self.failed(&error))
    }

    /// Withholds the key, and returns the task that waits for earlier clients and publishes it.
    pub fn listen(self, cluster: &Cluster) -> Result<impl Future<Output = ()> + use<>, StartError> {
        File::create(self.data_dir.join(UNPUBLISHED_FILE)).map_err(|error| self.failed(&error))?;
        tracing::info!(
            "the Noise key exists without a database: new clients wait up to {MAX_WAIT:?} after this start, in case \
             clients of an earlier server reconnect"
        );
        let (key, cluster) = (cluster.withhold_noise_key(), cluster.clone());
        Ok(async move {
            let (mut for_request, mut for_client) = (key.subscribe(), key.subscribe());
            let is_due = async {
                let has_records = async { _ = cluster.applied().wait_for(|_| !is_empty(&cluster.view())).await };
                _ = tokio::join!(sleep(MIN_WAIT), timeout(MAX_WAIT, has_records));
                _ = for_request.wait_for(|it| *it != KeyExposure::Unpublished).await;
            };
            tokio::select! {
                () = is_due => {}
                () = async { _ = for_client.wait_for(|it| !it.is_secret()).await } => {}
            }
            if let Err(error) = self.take_unpublished() {
                tracing::warn!("{error}");
            }
            key.send_modify(|it| *it = if it.is_secret() { KeyExposure::Published } else { *it });
            let exposure = *key.borrow();
            if let KeyExposure::UsedEarlier(ip) = exposure {
                self.record(ip);
            }
            std::future::pending().await
        })
    }

    fn record(&self, ip: IpAddr) {
        if let Err(error) = fs::write(self.data_dir.join(EVIDENCE_FILE), ip.to_string()) {
            tracing::warn!("{}", self.failed(&error));
        }
        self.first.send_replace(Some(ip));
    }

    fn failed(&self, error: &io::Error) -> StartError {
        StartError::new(format!("data_dir {}", self.data_dir.display()), error)
    }
}
