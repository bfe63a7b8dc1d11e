//! Records the clients that have to log in again after a restore.

use quorumscale_cluster::Cluster;
use quorumscale_state::Command;
use quorumscale_state::restoration::{self, RestorationEdit, StrandedClient};

/// Reports a client. If the write fails, the client's next request reports it.
pub async fn report(cluster: &Cluster, client: StrandedClient) {
    if restoration::wants_report(&cluster.view(), &client) {
        _ = cluster.submit(Default::default(), Command::Restoration(RestorationEdit::ReportStranded(client))).await;
    }
}
