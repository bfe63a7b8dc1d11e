//! Faults that both the end-to-end tests and the drills of `make chaos` inject, and the status that they expect.

use super::{Cluster, eventually};
use std::process::Command;
use std::time::{Duration, Instant};

const STATUS_TIMEOUT: Duration = Duration::from_secs(60);

impl Cluster {
    /// Returns the output of `cluster status`, whatever its exit status.
    pub fn status_text(&self, via: u64) -> String {
        String::from_utf8_lossy(&self.run(via, &["cluster", "status"]).stdout).into_owned()
    }

    /// Waits until `cluster status` contains `text`, or no longer does.
    pub async fn status_contains(&self, via: u64, text: &str, expected: bool) {
        let deadline = Instant::now() + STATUS_TIMEOUT;
        loop {
            let status = self.status_text(via);
            if !status.is_empty() && status.contains(text) == expected {
                return;
            }
            assert!(Instant::now() < deadline, "timed out until contains({text:?}) is {expected} for:\n{status}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Waits until `cluster status` reports that this many more replicas may fail.
    pub async fn tolerates(&self, via: u64, failures: u64) {
        let is_reported = || self.status(via).is_some_and(|status| status["failures_tolerated"] == failures);
        eventually(&format!("the cluster tolerates {failures} failures"), STATUS_TIMEOUT, is_reported).await;
    }

    /// Waits until another of three replicas leads.
    pub async fn replaces_leader(&self, leader: u64) {
        let current = || self.status(leader % 3 + 1)?["leader"].as_u64();
        eventually("leadership moves", STATUS_TIMEOUT, || current().is_some_and(|id| id != leader)).await;
    }

    pub fn passes_health_check(&self, id: u64) -> bool {
        self.run(id, &["health"]).status.success()
    }

    /// Sets a policy with a comment that makes its log entry many packets long.
    pub fn set_large_policy(&self, via: u64, policy: &str) {
        let padding: String = (0..512).map(|_| hex::encode(rand::random::<[u8; 32]>())).collect();
        self.set_policy(via, &format!("// {padding}\n{policy}"));
    }

    /// Copies a replica's data, writes ten times, and restarts the replica from the copy.
    pub async fn revert_disk(&mut self, id: u64) {
        let (data, image) = (self.replica_dir(id).join("data"), self.replica_dir(id).join("image"));
        self.stop(id).await;
        assert!(Command::new("cp").arg("-a").args([&data, &image]).status().is_ok_and(|status| status.success()));
        self.start_replica(id);
        self.healthy().await;
        for _ in 0..10 {
            self.create_user(id, &format!("user{}", rand::random::<u32>()));
        }
        self.stop(id).await;
        std::fs::remove_dir_all(&data).and_then(|()| std::fs::rename(image, data)).expect("the data can be replaced");
        self.start_replica(id);
    }

    /// Creates a self-signed certificate. Returns its path, and the lines that configure it.
    pub fn certificate(&self, hosts: &[String]) -> (String, String) {
        let tls = rcgen::generate_simple_self_signed(hosts).expect("a certificate");
        let (certificate, key) =
            (self.file("tls.crt", &tls.cert.pem()), self.file("tls.key", &tls.signing_key.serialize_pem()));
        let config = format!("tls_cert_path: {certificate}\ntls_key_path: {key}\n");
        (certificate, config)
    }
}
