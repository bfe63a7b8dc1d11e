//! The inputs of a diagnosis, and the limits on what a member may learn from it.

use super::probes::Preferences;
use quorumscale_cluster::C2nError;
use quorumscale_policy::PolicyView;
use quorumscale_policy::regional::RegionalRouters;
use quorumscale_state::{Node, NodeId, Owner, State, Time, UserId};
use std::collections::BTreeSet;
use std::sync::Arc;

pub struct Context<'a> {
    pub view: &'a State,
    pub policy: &'a PolicyView,
    pub regional_routers: Arc<RegionalRouters>,
    pub source: Arc<Node>,
    /// The caller, if they are a member.
    pub member: Option<UserId>,
    pub now: Time,
    /// The source's settings.
    pub preferences: Result<Preferences, C2nError>,
    pub has_magic_dns: bool,
    /// The nodes that have not received the current policy.
    pub outdated: Arc<BTreeSet<NodeId>>,
}

impl Context<'_> {
    /// Returns true if the caller may see the node's details, such as its warnings and its network.
    pub fn may_inspect(&self, node: &Node) -> bool {
        self.member.is_none_or(|member| node.owner == Owner::User(member))
    }

    /// Returns true if the caller may learn that the node exists. Other nodes must be treated as if they didn't.
    pub fn may_name(&self, node: &Node) -> bool {
        self.may_inspect(node) || self.has_access(&self.source) && self.is_peer(node)
    }

    /// Returns true if the source's network map lists the node.
    pub fn is_peer(&self, node: &Node) -> bool {
        self.view.is_authorized(node) && !node.ingress && self.policy.sees(&self.source, node)
    }

    pub fn has_access(&self, node: &Node) -> bool {
        self.view.authorize(node, self.now).is_ok()
    }

    /// Returns the fix for a problem that requires an admin.
    pub fn admin_fix(&self, task: &str, command: &str) -> String {
        match self.member {
            Some(_) => format!("Ask an admin to {task}."),
            None => format!("To {task}, run \"quorumscale {command}\"."),
        }
    }
}
