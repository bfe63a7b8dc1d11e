//! Nodes that need an admin's attention: clones, nodes that use a former `server_url`, imported nodes whose clients are
//! too old, and tagged nodes that are about to expire.

use crate::{Node, NodeId, Owner, SessionId, State};
use quorumscale_tailcfg::{CapVer, ClientRelease, NodeKey};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long before its expiry a key is reported as expiring.
pub const EXPIRY_NOTICE: Duration = Duration::from_hours(7 * 24);
/// The number of nodes that a warning names.
const NAMED: usize = 20;
const CLONE_REMEDY: &str = "On each copy, stop tailscaled, delete its state (/var/lib/tailscale on Linux), start it, and \
                            log in again";

impl State {
    /// Returns true if several running clients have this node's key, as after a VM was cloned.
    pub fn has_multiple_connections(&self, node: NodeId) -> bool {
        self.sessions_of(node).nth(1).is_some() && self.sessions_of(node).any(|session| self.is_duplicate(session))
    }

    /// Returns true if the session's client still responded after another client had taken over its node.
    pub fn is_duplicate(&self, session: SessionId) -> bool {
        self.tables.duplicate_sessions.contains_key(&session)
    }

    /// Returns the HTTP URLs that were replaced by an HTTPS URL, for as long as any node may use one.
    pub fn former_urls(&self) -> impl Iterator<Item = &str> {
        self.tables.former_urls.keys().map(String::as_str)
    }

    /// Returns the key that a node had when it was last known to use a former URL, or `None` if it has moved.
    pub fn key_on_former_url(&self, node: NodeId) -> Option<NodeKey> {
        self.tables.former_url_nodes.get(&node).map(|key| **key)
    }

    /// Returns the warnings about all nodes.
    pub fn node_warnings(&self) -> Vec<String> {
        let suspects: BTreeSet<_> = self.tables.duplicate_sessions.keys().map(|session| session.node).collect();
        let clones: Vec<_> = suspects.into_iter().filter(|node| self.has_multiple_connections(*node)).collect();
        let stayed = &self.tables.former_url_nodes;
        let mut warnings =
            self.describe_warnings(self.names(clones.iter(), clones.len()), self.names(stayed.keys(), stayed.len()));
        warnings.extend(self.ssh_forwarding_warnings());
        warnings.extend(self.old_client_warnings());
        warnings.extend(self.expiry_warning());
        warnings
    }

    /// Tagged nodes are unattended, so their clients' warnings go unseen.
    fn expiry_warning(&self) -> Option<String> {
        let is_server = |node: &&Arc<Node>| matches!(node.owner, Owner::Tags(_)) && !node.ephemeral;
        let soon = self.indexes.expiry.iter().take_while(|(time, _)| *time <= self.clock() + EXPIRY_NOTICE);
        let nodes: Vec<_> = soon.filter_map(|(_, id)| self.node(*id)).filter(is_server).map(|node| node.id).collect();
        Some(format!(
            "these tagged nodes expire within 7 days: {}. To keep one connected, run \"quorumscale nodes expire -i NAME \
             --disable\"",
            self.names(nodes.iter(), nodes.len())?
        ))
    }

    /// Returns the warnings about one node.
    pub fn warnings_about(&self, node: &Node) -> Vec<String> {
        let name = || node.given_name.clone();
        let mut warnings = self.describe_warnings(
            self.has_multiple_connections(node.id).then(name),
            self.key_on_former_url(node.id).map(|_| name()),
        );
        warnings.extend(self.has_old_client(node).then(|| describe_old_clients(&name())));
        warnings
    }

    /// Returns a warning for each tailnet with imported nodes that the handshake rejects.
    #[allow(clippy::disallowed_types, reason = "the cluster's operators must be able to warn their tenants")]
    fn old_client_warnings(&self) -> impl Iterator<Item = String> {
        let tailnets = crate::tailnets::AcrossTailnets::all_tailnets(self);
        let warnings = tailnets.filter(|it| it.imported().is_some() && it.is_active()).filter_map(|state| {
            let nodes: Vec<_> = state.nodes().filter(|node| state.has_old_client(node)).map(|node| node.id).collect();
            let tailnet = state.tailnet().map(|tailnet| format!(" in tailnet {}", tailnet.name)).unwrap_or_default();
            Some(describe_old_clients(&(state.names(nodes.iter(), nodes.len())? + &tailnet)))
        });
        warnings.take(NAMED)
    }

    /// An imported node has the lowest capability version until it connects.
    fn has_old_client(&self, node: &Node) -> bool {
        node.cap_ver == CapVer::MIN
            && ClientRelease::unsupported(&node.hostinfo.ipn_version).is_some()
            && !self.is_online(node.id)
    }

    /// Returns the warning about nodes that have not received the current policy, if there are any.
    pub fn outdated_policy_warning(&self, nodes: &BTreeSet<NodeId>) -> Option<String> {
        Some(format!(
            "policy version {} has not reached {}, so earlier rules still apply there. A running client normally \
             reconnects within two minutes. To update one now, restart Tailscale on it",
            self.policy_version(),
            self.names(nodes.iter(), nodes.len())?
        ))
    }

    fn describe_warnings(&self, clones: Option<String>, stayed: Option<String>) -> Vec<String> {
        let clones = clones.map(|names| {
            format!("several running clients share the identity of {names}, and only one can be reached at a time. {CLONE_REMEDY}")
        });
        let stayed = stayed.map(|names| {
            let former = self.former_urls().collect::<Vec<_>>().join(" or ");
            let mut urls = self.tables.replica_access.values().map(|access| access.server_url.as_str());
            let current = urls.find(|url| is_https(url)).unwrap_or("URL");
            format!(
                "the former server_url {former} is still used by {names}. Keep it reachable until you have run \
                 \"tailscale up --login-server {current} --force-reauth\" on each of these nodes, with its usual flags"
            )
        });
        clones.into_iter().chain(stayed).collect()
    }

    pub(crate) fn names<'a>(&self, nodes: impl Iterator<Item = &'a NodeId>, count: usize) -> Option<String> {
        let names: Vec<_> = nodes.filter_map(|id| Some(self.node(*id)?.given_name.as_str())).take(NAMED).collect();
        match count - names.len() {
            _ if names.is_empty() => None,
            0 => Some(names.join(", ")),
            rest => Some(format!("{} and {rest} more", names.join(", "))),
        }
    }
}

fn describe_old_clients(names: &str) -> String {
    format!(
        "Tailscale is too old to connect on {names}. Update it to {} or later, or delete the node",
        ClientRelease::MIN
    )
}

pub(crate) fn is_https(url: &str) -> bool {
    url.split_once(':').is_some_and(|(scheme, _)| scheme.eq_ignore_ascii_case("https"))
}
