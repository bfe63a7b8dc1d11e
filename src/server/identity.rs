//! Writes this replica's record and the names of its extra DNS records to the state.

mod dns_names;

use super::{region, relay};
use crate::cluster::{Cluster, Unavailable, WriteError};
use crate::config::Config;
use crate::config::duration::{display as timeout, display_prometheus as expiry};
use crate::dns::ExtraRecordNames;
use crate::state::{COMMAND_FORMAT, Command, Replica, Settings, Standing, Time};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The pause between attempts while there is no quorum.
const RETRY: Duration = Duration::from_secs(1);

/// The parts of this replica's configuration that the other replicas need.
pub struct Identity {
    replica: Replica,
    dns_names: ExtraRecordNames,
}

/// Returns this replica's identity according to its configuration.
pub fn of(config: &Config, cluster: &Cluster, relay: Option<&relay::RelayParts>) -> Identity {
    let replica = Replica {
        id: cluster.id(),
        incarnation: cluster.incarnation(),
        since: Time::now(),
        version: env!("CARGO_PKG_VERSION").into(),
        command_format: COMMAND_FORMAT,
        client_addresses: config.cluster.client_addresses.clone(),
        relay: relay.and_then(relay::RelayParts::record),
        config_differs: Vec::new(),
        standing: Standing::Serving,
        device_approval: config.device_approval,
    };
    let dns_names = ExtraRecordNames::new(&config.dns.settings().extra_records, config.dns.extra_records_path.clone());
    Identity { replica, dns_names }
}

/// Keeps the identity up to date in the state until `stop`.
pub async fn announce(cluster: Cluster, identity: Identity, own: Settings, stop: CancellationToken) {
    let names = stop.run_until_cancelled(dns_names::replicate(cluster.clone(), identity.dns_names));
    tokio::join!(announce_record(cluster, identity.replica, own, stop.clone()), names);
}

/// Writes the record as soon as there is a quorum, and again when this replica's configuration starts or ceases to differ
/// from the cluster's settings. Runs until `stop`.
async fn announce_record(cluster: Cluster, mut replica: Replica, own: Settings, stop: CancellationToken) {
    let mut written = None;
    loop {
        let ready = cluster.view().settings().cloned();
        if let Some(settings) = ready {
            replica.config_differs = differences(&own, &settings);
            // A new record would bring back a replica that is leaving or was removed.
            let serves = cluster.view().replica(replica.id).is_some_and(|known| known.standing == Standing::Serving);
            if written.as_ref().is_none_or(|written| serves && *written != replica) {
                match write(&cluster, &mut replica).await {
                    Ok(record) => written = Some(record),
                    Err(error) => tracing::debug!(%error, "this replica is not announced yet"),
                }
            }
        }
        if stop.run_until_cancelled(tokio::time::sleep(RETRY)).await.is_none() {
            return;
        }
    }
}

/// Returns the record that was written.
async fn write(cluster: &Cluster, replica: &mut Replica) -> Result<Replica, WriteError> {
    has_own_region(cluster, replica);
    loop {
        let written = cluster.write(Command::ReplicaUp(replica.clone())).await;
        // During an upgrade, the others have to learn this replica's format before any of them can require approvals.
        let is_known = cluster.view().replica(replica.id).is_some_and(|known| known.incarnation == replica.incarnation);
        if !is_known && matches!(written, Err(WriteError::Unavailable(Unavailable::Mixed { .. }))) {
            tracing::warn!("devices.approval takes effect when all replicas are upgraded");
            cluster.write(Command::ReplicaUp(Replica { device_approval: false, ..replica.clone() })).await?;
        }
        written?;
        // If two replicas with the same region start at the same time, the second one now sees the record of the first.
        if has_own_region(cluster, replica) {
            break;
        }
    }
    for difference in &replica.config_differs {
        tracing::warn!("{difference}: the cluster's value is in force; make this file say the same");
    }
    Ok(replica.clone())
}

/// Returns whether the relay already had its own region. If not, assigns one.
fn has_own_region(cluster: &Cluster, replica: &mut Replica) -> bool {
    let (id, view) = (replica.id, cluster.view());
    let others: Vec<_> = view.replicas().filter(|other| other.id != id).filter_map(|r| r.relay.as_ref()).collect();
    replica.relay.as_mut().is_none_or(|relay| !region::settle(id, relay, &others))
}

fn differences(own: &Settings, cluster: &Settings) -> Vec<String> {
    fn show<T: std::fmt::Debug>(value: &T) -> String {
        format!("{value:?}")
    }
    fn prefix<T: ToString>(value: &Option<T>) -> String {
        value.as_ref().map_or("none".into(), T::to_string)
    }
    [
        ("prefixes.v4", prefix(&own.prefix_v4), prefix(&cluster.prefix_v4)),
        ("prefixes.v6", prefix(&own.prefix_v6), prefix(&cluster.prefix_v6)),
        ("prefixes.allocation", show(&own.allocation), show(&cluster.allocation)),
        ("dns.base_domain", own.base_domain.clone(), cluster.base_domain.clone()),
        ("node.expiry", expiry(own.node_expiry), expiry(cluster.node_expiry)),
        ("node.ephemeral.inactivity_timeout", timeout(own.ephemeral_timeout), timeout(cluster.ephemeral_timeout)),
    ]
    .into_iter()
    .filter(|(_, here, there)| here != there)
    .map(|(key, here, there)| format!("{key}: here {here}, cluster {there}"))
    .collect()
}
