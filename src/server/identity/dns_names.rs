//! Replicates the names of this replica's extra DNS records, so that every replica prevents nodes from claiming them.

use quorumscale_cluster::Cluster;
use quorumscale_dns::ExtraRecordNames;
use quorumscale_state::{Command, DnsEdit, DnsName, ReplicaId, State};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How often the configured record names are compared with the names in the cluster state.
const INTERVAL: Duration = Duration::from_millis(500);
/// The maximum number of names that one command adds. The same limit applies to removals.
const BATCH: usize = 1000;

/// Keeps the names of this replica's extra DNS records up to date in the cluster state. The leader also releases the
/// names that were reserved by removed replicas. Cancels `reserved` once nodes cannot take these names. Never returns.
pub(super) async fn replicate(cluster: Cluster, mut source: ExtraRecordNames, reserved: CancellationToken) {
    let mut applied = cluster.applied();
    loop {
        let view = cluster.view();
        let own = source.read().await.and_then(|names| next_edit(&view, cluster.id(), names));

        if own.is_none() {
            reserved.cancel();
        }
        let own = own.filter(|_| view.replica(cluster.id()).is_some());
        let edit = own.or_else(|| cluster.is_leader().then(|| release_removed(&view)).flatten());
        if let Some(edit) = edit {
            match cluster.write(Command::EditDns { edit }).await {
                Ok(_) => continue,
                Err(error) => tracing::debug!(%error, "failed to replicate the names of the extra DNS records"),
            }
        }
        tokio::select! {
            Ok(()) = applied.changed(), if !reserved.is_cancelled() => {}
            () = cluster.metronome().tick(INTERVAL) => {}
        }
    }
}

/// Returns the next edit that brings a replica's stored names closer to `names`, or `None` if they are equal.
fn next_edit(view: &State, replica: ReplicaId, names: &BTreeSet<DnsName>) -> Option<DnsEdit> {
    let stored = || view.configured_dns_names().filter(|(id, _)| *id == replica).map(|(_, name)| name);
    if stored().eq(names.iter().map(DnsName::as_str)) {
        return None;
    }
    let stored: BTreeSet<DnsName> = stored().filter_map(|name| name.parse().ok()).collect();
    let added = names.difference(&stored).take(BATCH).cloned().collect();
    let removed = stored.difference(names).take(BATCH).cloned().collect();
    Some(DnsEdit::UpdateConfiguredNames { replica, added, removed })
}

fn release_removed(view: &State) -> Option<DnsEdit> {
    let (removed, _) = view.configured_dns_names().find(|(replica, _)| view.replica(*replica).is_none())?;
    next_edit(view, removed, &BTreeSet::new())
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::testing::replica;
    use quorumscale_state::{Allocation, Settings};

    #[test]
    fn names_replicate_in_batches_and_are_released() {
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: "example.net".into(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::ZERO,
        });
        let apply_all = |next: &dyn Fn(&State) -> Option<DnsEdit>| {
            let edits = std::iter::from_fn(|| next(&cluster.view()));
            edits.map(|edit| cluster.write_now(Command::EditDns { edit })).collect::<Result<Vec<_>, _>>().unwrap().len()
        };
        cluster.write_now(Command::ReplicaUp(replica(2, 1))).unwrap();
        let names = (0..=BATCH).map(|n| format!("host-{n}.example.net").parse().unwrap()).collect();
        assert_eq!(apply_all(&|view| next_edit(view, ReplicaId(2), &names)), 2);
        assert_eq!(apply_all(&release_removed), 0);
        assert_eq!(cluster.view().configured_dns_names().count(), BATCH + 1);

        cluster.write_now(Command::ReplicaRemoved(ReplicaId(2))).unwrap();
        assert_eq!(apply_all(&release_removed), 2);
        assert_eq!(cluster.view().configured_dns_names().count(), 0);
    }
}
