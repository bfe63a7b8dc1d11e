//! Writes this replica's record and the names of its extra DNS records to the state.

mod dns_names;
mod format_hold;

use super::{region, relay};
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_config::{Config, LiveConfig, key};
use quorumscale_dns::ExtraRecordNames;
use quorumscale_settings::{TailnetSettings, restart_on_change};
use quorumscale_state::{COMMAND_FORMAT, Command, Replica, Standing, Time};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The retry delay while there is no quorum.
const RETRY: Duration = Duration::from_secs(1);

/// Builds this replica's record from its configuration file.
pub fn of(config: &Config, cluster: &Cluster, relay: Option<&relay::RelayParts>) -> Replica {
    Replica {
        id: cluster.id(),
        incarnation: cluster.incarnation(),
        since: Time::cluster_now(),
        version: env!("CARGO_PKG_VERSION").into(),
        command_format: COMMAND_FORMAT,
        client_addresses: config.cluster.client_addresses.clone(),
        relay: relay.and_then(relay::RelayParts::record),
        config_differs: Vec::new(),
        standing: Standing::Serving,
        device_approval: config.get(key::DEVICES_APPROVAL),
    }
}

/// Keeps this replica's record and the names of its extra DNS records up to date in the cluster state until `stop` is
/// canceled.
pub async fn announce(
    cluster: Cluster,
    replica: Replica,
    settings: TailnetSettings,
    config: LiveConfig,
    names_reserved: CancellationToken,
    stop: CancellationToken,
) {
    let records = |config: &Config| (config.dns.extra_records.clone(), config.dns.extra_records_path.clone());
    let replicate = |(records, path): (Vec<_>, _)| {
        dns_names::replicate(cluster.clone(), ExtraRecordNames::new(&records, path), names_reserved.clone())
    };
    let names = stop.run_until_cancelled(restart_on_change(config, records, replicate));
    tokio::join!(announce_record(cluster.clone(), replica, settings, stop.clone()), names);
}

/// Writes this replica's record as soon as there is a quorum, and again whenever this replica's configuration starts or
/// stops differing from the cluster's settings. Runs until `stop` is canceled.
async fn announce_record(cluster: Cluster, mut replica: Replica, settings: TailnetSettings, stop: CancellationToken) {
    let mut written = None;
    loop {
        if cluster.view().settings().is_some() {
            replica.config_differs = settings.ignored_file_values(&cluster.view());
            replica.command_format = format_hold::announced_format(&cluster, &settings).await;
            // Writing a new record would re-add a replica that is leaving or has been removed.
            let serves = cluster.view().replica(replica.id).is_some_and(|known| known.standing == Standing::Serving);
            if written.as_ref().is_none_or(|written| serves && *written != replica) {
                match write(&cluster, &mut replica).await {
                    Ok(record) => written = Some(record),
                    Err(error) => tracing::debug!(%error, "failed to write this replica's record, will retry"),
                }
            }
        }
        if stop.run_until_cancelled(tokio::time::sleep(RETRY)).await.is_none() {
            return;
        }
    }
}

/// Writes this replica's record and returns it.
async fn write(cluster: &Cluster, replica: &mut Replica) -> Result<Replica, WriteError> {
    has_own_region(cluster, replica);
    loop {
        cluster.write(Command::ReplicaUp(replica.clone())).await?;
        // If two replicas with the same region start at the same time, the second one now sees the record of the first.
        if has_own_region(cluster, replica) {
            break;
        }
    }
    for difference in &replica.config_differs {
        tracing::warn!("{difference}");
    }
    Ok(replica.clone())
}

/// Returns true if the relay's region is already unique. Otherwise, assigns a unique region and returns false.
fn has_own_region(cluster: &Cluster, replica: &mut Replica) -> bool {
    let (id, view) = (replica.id, cluster.view());
    let others: Vec<_> = view.replicas().filter(|other| other.id != id).filter_map(|r| r.relay.as_ref()).collect();
    replica.relay.as_mut().is_none_or(|relay| !region::resolve_conflict(id, relay, &others))
}
