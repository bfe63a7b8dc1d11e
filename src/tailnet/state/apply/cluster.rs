//! Applies changes to the cluster's keys and replicas.

use super::super::table::{Replicas, ServerKeysTable, SettingsTable};
use super::super::*;
use super::session;
use super::transaction::Transaction;

pub(super) fn bootstrap(txn: &mut Transaction, settings: &Settings, keys: &ServerKeys) -> Outcome {
    if txn.server_keys().is_some() {
        return Err(Refused::Bootstrapped);
    }
    txn.put::<SettingsTable>((), settings.clone());
    txn.put::<ServerKeysTable>((), keys.clone());
    Ok(Done::Nothing)
}

pub(super) fn wrap_data_key(txn: &mut Transaction, wrapped_data_key: &str) -> Outcome {
    let keys = txn.server_keys().ok_or(Refused::NotBootstrapped)?;
    let keys = ServerKeys { wrapped_data_key: wrapped_data_key.into(), ..ServerKeys::clone(keys) };
    txn.put::<ServerKeysTable>((), keys);
    Ok(Done::Nothing)
}

/// Records that a replica has started. Sessions from earlier runs stay open so that their clients can reconnect within
/// the grace period, after which the leader closes them.
pub(super) fn replica_up(txn: &mut Transaction, replica: &Replica) -> Outcome {
    let since = txn.now();
    txn.put::<Replicas>(replica.id, Replica { since, standing: Standing::Serving, ..replica.clone() });
    super::funnel::remove_orphans(txn);
    Ok(Done::Nothing)
}

pub(super) fn set_standing(txn: &mut Transaction, id: ReplicaId, incarnation: u64, standing: Standing) -> Outcome {
    let Some(replica) = txn.replica(id).filter(|replica| replica.incarnation == incarnation).cloned() else {
        return Ok(Done::Nothing);
    };
    txn.put::<Replicas>(id, Replica { standing, ..Replica::clone(&replica) });
    // Re-elect the primary routers for the routes of this replica's nodes.
    let nodes: Vec<_> = txn.sessions().filter(|session| session.replica == id).map(|session| session.node).collect();
    nodes.into_iter().for_each(|node| txn.touch_node(node));
    Ok(Done::Nothing)
}

pub(super) fn replica_removed(txn: &mut Transaction, id: ReplicaId) -> Outcome {
    txn.delete::<Replicas>(&id);
    super::alerts::remove_replica(txn, id);
    super::settings::remove_replica(txn, id);
    super::client_access::remove_replica(txn, id);
    super::funnel::remove_orphans(txn);
    session::close_where(txn, |session| session.replica == id);
    Ok(Done::Nothing)
}
