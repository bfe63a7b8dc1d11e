//! Assigns a new cluster ID to a state that was restored from a backup or recovered from a surviving replica. The old
//! cluster's replicas are not members of the new one, but clients still see the same server.

use crate::keys::secret::Secret;
use crate::keys::{Keyring, KeysError};
use quorumscale_state::restoration::CopyStatus;
use quorumscale_state::{ServerKeys, State, Time, generation};

/// The tables that are about the old cluster and its members.
const ABOUT_OLD_CLUSTER: [&str; 11] = [
    "server_keys",
    "replicas",
    "invitations",
    "file_settings",
    "replica_access",
    "pod_replicas",
    "ingress_reports",
    "withdrawals",
    "copy_status",
    "generation",
    "upgrade",
];

/// Why the state can't be given a new cluster ID.
#[derive(Debug, thiserror::Error)]
pub enum NewIdentityError {
    #[error(transparent)]
    Keys(#[from] KeysError),
    #[error("{0}")]
    Unreadable(String),
}

/// Returns the state with a new cluster ID and its keys encrypted under `secret`. `previous` lists the IDs of the
/// clusters that the new one replaces.
pub fn renew(
    state: &State,
    keyring: &Keyring,
    secret: &Secret,
    previous: Vec<String>,
    status: CopyStatus,
) -> Result<State, NewIdentityError> {
    let unreadable = |error: &dyn std::fmt::Display| NewIdentityError::Unreadable(error.to_string());
    let old = state.server_keys().ok_or_else(|| unreadable(&"it has no server keys"))?;
    let keys = ServerKeys { previous_cluster_ids: previous, ..keyring.renew(secret, old)? };
    let keys = serde_json::to_vec(&keys).map_err(|e| unreadable(&e))?;
    let mut rows = state.rows_of(&["server_keys"]);
    for row in &mut rows {
        row.value = Some(keys.clone());
    }
    rows.extend(status.row());
    rows.push(generation::pending_row(state, Time::cluster_now()));
    let mut renewed = state.clone();
    renewed.replace_tables(&ABOUT_OLD_CLUSTER, rows).map_err(|e| unreadable(&e))?;
    Ok(renewed)
}
