//! `init/begin` and `init/finish`: a node enables the lock with an admin's consent.

use super::FINISH_PATH;
use super::caller::Caller;
use super::error::LockError;
use super::workers;
use crate::machine::node_lookup::now;
use axum::Json;
use axum::response::{IntoResponse, Response};
use quorumscale_cluster::Cluster;
#[allow(clippy::disallowed_types, reason = "runs before a tailnet is selected")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::tka::{Aum, AumHash, NodeKeySignature};
use quorumscale_state::{LockEdit, LockRefusal, NodeId, Refused, State};
use quorumscale_tailcfg::MachineKey;
use quorumscale_tailcfg::tka::{
    Base64, EmptyResponse, InitBeginRequest, InitBeginResponse, InitFinishRequest, SignInfo,
};
use std::time::{Duration, Instant};

/// The number of nodes that fit in the 10 MiB that clients read of the response to `init/begin`.
pub(super) const MAX_NODES: usize = 60_000;
/// An upper bound for the size of one node's ID and signature in `init/finish`.
const BYTES_PER_SIGNATURE: usize = 272;
/// Clients give up after a minute, and print the disablement secrets only on success. The lock must not be enabled
/// unless there is still time to respond.
const FINISH_TIMEOUT: Duration = Duration::from_secs(40);

/// Returns the number of bytes by which a request may exceed the usual limit. Only the machine that is enabling the
/// lock may send a larger body.
pub(crate) fn extra_body_size(cluster: &Cluster, machine: &MachineKey, path: &str) -> u32 {
    if path != FINISH_PATH {
        return 0;
    }
    let has_begun = |view: &&quorumscale_state::State| {
        view.nodes_of_machine(machine).any(|node| pending_genesis(view, node.id).is_ok())
    };
    let root = cluster.view();
    let tailnets = root.tailnets_of_machine(machine).filter_map(|id| root.of_tailnet(id));
    let nodes = tailnets.filter(has_begun).map(|view| view.node_count()).max().unwrap_or(0);
    (nodes.min(MAX_NODES) * BYTES_PER_SIGNATURE) as u32
}

/// Stores the first entry of the log as pending, and lists the nodes to sign.
pub(super) async fn begin(caller: Caller) -> Result<Response, LockError> {
    let (node, nodes) = (caller.node.id, caller.view.node_count());
    caller.view.check_lock_init(node, now(&caller.view))?;
    if nodes > MAX_NODES {
        return Err(LockError::TooManyNodes(nodes));
    }
    let InitBeginRequest { genesis } = caller.parse()?;
    let edit = caller.prepare(move || Ok(LockEdit::BeginInit { node, genesis: Aum::verify(&genesis.0)? })).await?;
    caller.charge()?;
    caller.write(edit).await?;
    let view = caller.endpoints.cluster.view();
    Ok(workers::run(&workers::NODES, move || Json(nodes_to_sign(&view)).into_response()).await?)
}

fn nodes_to_sign(view: &State) -> InitBeginResponse {
    let nodes = view.nodes().map(|node| SignInfo {
        node_id: node.id.0,
        node_public: node.node_key,
        rotation_pubkey: view.lock_key(node.id).map(|key| Base64(key.0)),
    });
    InitBeginResponse { need_signatures: nodes.collect() }
}

/// Stores the signatures in batches, and then enables the lock in one step.
pub(super) async fn finish(caller: Caller) -> Result<Json<EmptyResponse>, LockError> {
    let started = Instant::now();
    let (view, node, body) = (caller.view.clone(), caller.node.id, caller.body.clone());
    let genesis = pending_genesis(&view, node)?;
    caller.charge()?;
    let edits = workers::run(&workers::NODES, move || finishing_edits(&view, node, genesis, &body)).await??;
    for edit in edits {
        if started.elapsed() > FINISH_TIMEOUT {
            return Err(LockError::InitTimeout);
        }
        caller.write(edit).await?;
    }
    Ok(Json(EmptyResponse {}))
}

/// Verifies an `init/finish` request, and returns the edits to write in order.
fn finishing_edits(view: &State, node: NodeId, genesis: AumHash, body: &[u8]) -> Result<Vec<LockEdit>, LockError> {
    let request: InitFinishRequest = serde_json::from_slice(body)?;
    if request.support_disablement.is_some() {
        return Err(LockError::SupportDisablement);
    }
    let signatures = request.signatures.values().map(|bytes| NodeKeySignature::verify(&bytes.0));
    let edits = LockEdit::finish_init(node, genesis, &signatures.collect::<Result<Vec<_>, _>>()?);
    edits.iter().try_for_each(|edit| view.check_lock_edit(edit, now(view)))?;
    Ok(edits)
}

/// Returns the hash of the entry that the node sent in `init/begin`.
fn pending_genesis(view: &State, node: NodeId) -> Result<AumHash, Refused> {
    let pending = view.check_lock_init(node, now(view))?.pending.as_ref().filter(|pending| pending.node == node);
    pending.map(|pending| pending.genesis.hash()).ok_or(Refused::Lock(LockRefusal::NotBegun))
}
