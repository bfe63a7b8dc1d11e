//! Adds plain WireGuard peers.

pub mod description;
pub mod file;
pub mod warnings;

use crate::Options;
use crate::error::OperationError;
use crate::error_text::few;
use crate::wireguard::description::PeerDescription;
use quorumscale_cluster::WriteContext;
use quorumscale_operations::secret;
use quorumscale_state::{Command, State as View};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum number of peers per request, all of which go into a single log entry.
pub const MAX_PEERS: usize = 1000;

/// Adds all peers or none. With `replace`, they update the peers that have the same names.
pub async fn add_peers(
    options: &Options,
    ctx: WriteContext,
    new: &[PeerDescription],
    replace: bool,
) -> Result<(), OperationError> {
    if !(1..=MAX_PEERS).contains(&new.len()) {
        return Err(OperationError::conflict(format!(
            "the request has {} peers: add 1 to {MAX_PEERS} at a time",
            new.len()
        )));
    }
    let mut names = BTreeSet::new();
    if let Some(duplicate) = new.iter().find(|peer| !names.insert(peer.name())) {
        return Err(OperationError::conflict(format!("two peers have the name {:?}: rename one", duplicate.name())));
    }
    let seed = secret::seed(&options.cluster, "wireguard", &ctx);
    let decide = |view: &Arc<View>| {
        let policy = options.policies.in_force(view);
        let (mut peers, mut errors) = (Vec::new(), Vec::new());
        for peer in new {
            match peer.check(view, &policy) {
                Ok(checked) => peers.push(checked),
                Err(error) => errors.push(format!("peer {:?}: {error}", peer.name())),
            }
        }
        if !errors.is_empty() {
            return Err(OperationError::conflict(few(errors, "; ")));
        }
        Ok(Command::PutWireguardPeers { peers, replace, seed, policy_version: view.policy_version() })
    };
    options
        .cluster
        .write_optimistic(&ctx, decide)
        .await?
        .map_err(|error| OperationError::write("adding WireGuard peers", error))?;
    Ok(())
}
