//! Writes the changes to tailnet lock whose signatures have been verified.

use super::origin;
use crate::machine::ClientMachine;
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_state::{Command, LockCredentials, LockEdit, Node};
use quorumscale_tailcfg::{MachineKey, NodeKey};

/// Writes an edit, with the node as its author in the audit log.
pub async fn edit(cluster: &Cluster, peer: &ClientMachine, node: &Node, edit: LockEdit) -> Result<(), WriteError> {
    cluster.submit(origin(peer, node).into(), Command::EditLock { edit }).await.map(drop)
}

/// Stores the lock key that a registered node presents.
pub async fn store_key(
    cluster: &Cluster,
    node_key: NodeKey,
    machine_key: MachineKey,
    credentials: LockCredentials,
) -> Result<(), WriteError> {
    cluster.write(Command::EditLock { edit: LockEdit::Present { node_key, machine_key, credentials } }).await.map(drop)
}
