//! Changes a node's own custom posture attributes.

use super::origin;
use crate::machine::ClientMachine;
use crate::machine::lookup_limiter::{LookupLimiter, RetryLater};
use crate::machine::node_lookup::now;
use quorumscale_cluster::{Cluster, Unavailable, WriteError};
use quorumscale_limits::FailureLimiter;
use quorumscale_policy::{AttributeDenied, CompiledPolicies};
use quorumscale_state::{
    Command, Node, PostureEdit, PostureName, PostureSetting, PostureUpdate, PostureValue, State as View,
};
use quorumscale_tailcfg::{MachineKey, NodeKey};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The rate limit for each machine on one replica, which is also the burst size. Each request can cost a write, an
/// audit log entry and new packet filters for the node's peers.
pub const REQUESTS_PER_MINUTE: u32 = 20;

pub struct AttributeSetter {
    pub cluster: Cluster,
    pub policies: Arc<CompiledPolicies>,
    pub lookups: LookupLimiter,
    pub requests: FailureLimiter<MachineKey>,
}

/// The fields of `tailcfg.SetDeviceAttributesRequest` that this server uses.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct SetAttributesRequest {
    node_key: NodeKey,
    /// A null value deletes the attribute.
    update: Option<BTreeMap<PostureName, Option<PostureValue>>>,
}

/// The attributes were not changed.
#[derive(Debug, thiserror::Error)]
pub enum SetAttributesError {
    #[error("invalid attribute update: {0}")]
    Invalid(#[from] serde_json::Error),
    /// The node key is unknown or belongs to another machine.
    #[error("node not found")]
    NodeNotFound,
    #[error("this node has no access to the tailnet, because {0}")]
    NoAccess(#[from] quorumscale_state::Denied),
    #[error(transparent)]
    Denied(#[from] AttributeDenied),
    #[error("a node can send {REQUESTS_PER_MINUTE} attribute updates per minute: try again in {0} seconds")]
    TooFrequent(u64),
    #[error(transparent)]
    TooManyLookups(#[from] RetryLater),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error(transparent)]
    Write(#[from] WriteError),
}

impl AttributeSetter {
    pub async fn set(&self, peer: &ClientMachine, request: SetAttributesRequest) -> Result<(), SetAttributesError> {
        let values = request.update.unwrap_or_default().into_iter();
        let update: PostureUpdate =
            values.map(|(name, value)| (name, value.map(|value| PostureSetting { value, expiry: None }))).collect();
        let view = self.cluster.linearizable().await?;
        let node = view.node_by_key(&request.node_key).filter(|node| node.machine_key == peer.machine_key);
        let node = node.ok_or(SetAttributesError::NodeNotFound)?;
        let node = &view.authorize(node, now(&view))?;
        self.policies.in_force(&view).check_attribute_update_by_node(&update)?;
        if is_unchanged(&view, node, &update) {
            return Ok(());
        }
        let decide = |view: &Arc<View>| -> Result<Command, SetAttributesError> {
            self.policies.in_force(view).check_attribute_update_by_node(&update)?;
            let edit = PostureEdit {
                nodes: [(node.id, update.clone())].into(),
                comment: String::new(),
                by_node: Some(node.node_key),
                policy_version: view.policy_version(),
            };
            Ok(Command::EditPostureAttributes { edit })
        };
        self.cluster.write_optimistic(&origin(peer, node).into(), decide).await??;
        Ok(())
    }
}

/// Returns true if the node has already set these values. An agent that reports periodically then causes no writes.
fn is_unchanged(view: &View, node: &Node, update: &PostureUpdate) -> bool {
    update.iter().all(|(name, setting)| match (view.posture_attribute(node.id, name.as_str()), setting) {
        (Some(stored), Some(setting)) => stored.set_by_node && stored.value == setting.value,
        (stored, setting) => stored.is_none() && setting.is_none(),
    })
}
