//! The replicas' records and the cluster's keys.

pub(crate) mod client_access;
pub(crate) mod cluster_event;
pub(crate) mod invitation;
pub(crate) mod stateful_set;

use crate::apply::Transaction;
use crate::node::session;
use crate::table::{Replicas, ServerKeysTable, SettingsTable};
use crate::webhook::alert;
use crate::{Done, Outcome, Refused, ReplicaId, Settings, State, Time, funnel, settings};
use quorumscale_tailcfg::MachineKey;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

/// The cluster's identity and keys, generated at bootstrap.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerKeys {
    /// A random ID that replicas use to verify that they belong to the same cluster.
    pub cluster_id: String,
    /// The Noise static key, which identifies the server to clients.
    pub noise_public: MachineKey,
    /// Unused, but must be nonzero, because a client that receives a zero key keeps requesting it
    /// (docs/contributing/protocol.md, "Server key").
    pub legacy_public: MachineKey,
    /// The private keys, encrypted with the data key and base64-encoded.
    pub sealed: String,
    /// The data key, encrypted with the cluster's shared secret and base64-encoded.
    pub wrapped_data_key: String,
    /// The IDs of the clusters that this one was recovered from. Their replicas have stale data and must not rejoin.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub previous_cluster_ids: Vec<String>,
}

/// The information that a replica announces when it starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replica {
    pub id: ReplicaId,
    pub incarnation: u64,
    /// When this incarnation announced itself.
    pub since: Time,
    /// The release that the replica runs.
    pub version: String,
    /// The newest command format that the replica can apply.
    pub command_format: u32,
    /// The IP addresses at which clients reach the replica, with a port if it differs from the login URL's.
    pub client_addresses: Vec<IpAddr>,
    /// The replica's built-in relay, if it is enabled.
    pub relay: Option<Relay>,
    /// Replicated settings that differ from the replica's file, as `key: here X, cluster Y`.
    pub config_differs: Vec<String>,
    /// The replica's availability. Each run starts as [`Standing::Serving`].
    #[serde(default)]
    pub standing: Standing,
    /// The value of `devices.approval` in the replica's file. Unless the setting is stored in the cluster, new nodes
    /// need approval if any replica enables it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub device_approval: bool,
}

/// The availability of one run of a replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    /// The replica is serving clients.
    #[default]
    Serving,
    /// The replica is shutting down, and its clients are moving to other replicas.
    Leaving,
    /// The leader has had no contact with the replica for the offline grace period. The replica may be unreachable, so
    /// clients are not directed to it and its subnet routers fail over to standby routers.
    Away,
}

/// A replica's embedded DERP server, which forms its own region (docs/contributing/protocol.md, "DERP map").
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relay {
    pub region_id: u32,
    pub region_code: String,
    pub region_name: String,
    pub host_name: String,
    pub ipv4: Option<Ipv4Addr>,
    pub ipv6: Option<Ipv6Addr>,
    pub derp_port: u16,
    /// Zero if STUN is disabled.
    pub stun_port: u16,
    /// The hex SHA-256 digest of the DER certificate, or `None` if it is signed by a CA that clients trust.
    pub cert_sha256: Option<String>,
    /// Disables certificate verification, for tests with clients that cannot pin a certificate.
    pub insecure_for_tests: bool,
}

impl State {
    /// Returns the server's keys, or `None` before bootstrap.
    pub fn server_keys(&self) -> Option<&Arc<ServerKeys>> {
        self.tables.server_keys.get(&())
    }

    /// Returns all replicas, sorted by ID.
    pub fn replicas(&self) -> impl Iterator<Item = &Arc<Replica>> + '_ {
        self.tables.replicas.values()
    }

    pub fn replica(&self, id: ReplicaId) -> Option<&Arc<Replica>> {
        self.tables.replicas.get(&id)
    }
}

pub(crate) fn bootstrap(txn: &mut Transaction, settings: &Settings, keys: &ServerKeys) -> Outcome {
    if txn.server_keys().is_some() {
        return Err(Refused::Bootstrapped);
    }
    txn.put::<SettingsTable>((), settings.clone());
    txn.put::<ServerKeysTable>((), keys.clone());
    Ok(Done::Nothing)
}

pub(crate) fn wrap_data_key(txn: &mut Transaction, wrapped_data_key: &str) -> Outcome {
    let keys = txn.server_keys().ok_or(Refused::NotBootstrapped)?;
    let keys = ServerKeys { wrapped_data_key: wrapped_data_key.into(), ..ServerKeys::clone(keys) };
    txn.put::<ServerKeysTable>((), keys);
    Ok(Done::Nothing)
}

/// Records that a replica has started. Sessions from earlier runs stay open so that their clients can reconnect within
/// the grace period, after which the leader closes them.
pub(crate) fn replica_up(txn: &mut Transaction, replica: &Replica) -> Outcome {
    let since = txn.now();
    txn.put::<Replicas>(replica.id, Replica { since, standing: Standing::Serving, ..replica.clone() });
    funnel::remove_orphans(txn);
    Ok(Done::Nothing)
}

pub(crate) fn set_standing(txn: &mut Transaction, id: ReplicaId, incarnation: u64, standing: Standing) -> Outcome {
    let Some(replica) = txn.replica(id).filter(|replica| replica.incarnation == incarnation).cloned() else {
        return Ok(Done::Nothing);
    };
    txn.put::<Replicas>(id, Replica { standing, ..Replica::clone(&replica) });
    // Re-elect the primary routers for the routes of this replica's nodes.
    let nodes: Vec<_> = txn.sessions().filter(|session| session.replica == id).map(|session| session.node).collect();
    nodes.into_iter().for_each(|node| txn.touch_node(node));
    Ok(Done::Nothing)
}

pub(crate) fn replica_removed(txn: &mut Transaction, id: ReplicaId) -> Outcome {
    txn.delete::<Replicas>(&id);
    alert::remove_replica(txn, id);
    settings::remove_replica(txn, id);
    client_access::remove_replica(txn, id);
    funnel::remove_orphans(txn);
    session::close_where(txn, |session| session.replica == id);
    Ok(Done::Nothing)
}
