//! The nodes, routes and service hosts that are waiting for an admin's decision, or that an admin has rejected.
//!
//! Every open console polls for these, so no query reads all nodes.

use super::routes;
use crate::{
    HostApproval, Node, NodeConflict, NodeId, PendingLogin, Refused, ServiceName, SshCheck, State, StoredValue, Time,
    setting_names,
};
use imbl::OrdSet;
use ipnet::IpNet;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The status of a request that has not been approved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unapproved {
    Pending,
    Rejected,
}

/// The requests in node records, indexed by [`Unapproved`].
pub(crate) type ApprovalIndex = [NodeRequests; 2];

/// The requests that have one status.

#[derive(Clone, Debug, Default)]
pub(crate) struct NodeRequests {
    devices: OrdSet<NodeId>,
    subnets: OrdSet<(NodeId, IpNet)>,
    exit_nodes: OrdSet<NodeId>,
}

impl Node {
    /// Returns true if a subnet route contains a rejected one, or is part of one. Only an admin can approve it.
    pub fn overlaps_rejected_route(&self, route: &IpNet) -> bool {
        let (route, rejected) = (route.trunc(), &self.rejected_routes);
        if route.prefix_len() == 0 || rejected.is_empty() {
            return false;
        }
        let mut supernets = std::iter::successors(route.supernet(), IpNet::supernet).filter(|it| it.prefix_len() > 0);
        // A route sorts directly before its subnets.
        rejected.range(route..).next().is_some_and(|next| route.contains(next))
            || supernets.any(|it| rejected.contains(&it))
    }

    /// Returns the advertised routes that are neither approved nor rejected, including exit routes.
    pub fn pending_routes(&self) -> impl Iterator<Item = IpNet> + '_ {
        self.unapproved_routes(Unapproved::Pending)
    }

    /// Checks that the node advertises all of these routes. Either exit route stands for both.
    pub(crate) fn check_advertised(&self, routes: &BTreeSet<IpNet>) -> Result<(), Refused> {
        let advertised = routes::normalize(&self.hostinfo.routable_ips);
        let Some(route) = routes.difference(&advertised).next() else { return Ok(()) };
        Err(NodeConflict::NotAdvertised { node: self.given_name.to_string(), route: *route, id: self.id }.into())
    }

    fn unapproved_routes(&self, status: Unapproved) -> impl Iterator<Item = IpNet> + '_ {
        self.hostinfo.routable_ips.iter().map(IpNet::trunc).filter(move |route| {
            !self.approved_routes.contains(route)
                && self.rejected_routes.contains(route) == (status == Unapproved::Rejected)
        })
    }
}

impl State {
    /// Returns the logins that can still be decided at `now`, in no particular order.
    pub fn pending_logins(&self, now: Time) -> impl Iterator<Item = &Arc<PendingLogin>> + '_ {
        let open = self.indexes.waiting_login.iter().filter(move |(_, deadline, _)| now < *deadline);
        open.filter_map(|(.., id)| self.login(id))
    }

    /// Returns the SSH checks that can still be decided at `now`, in no particular order.
    pub fn pending_ssh_checks(&self, now: Time) -> impl Iterator<Item = &Arc<SshCheck>> + '_ {
        let open = self.indexes.waiting_ssh_check.iter().filter(move |(source, destination, deadline, _)| {
            now < *deadline && self.node(*source).is_some() && self.node(*destination).is_some()
        });
        open.filter_map(|(.., id)| self.ssh_check(id))
    }

    /// Returns the nodes without device approval.
    pub fn unapproved_devices(&self, status: Unapproved) -> &OrdSet<NodeId> {
        &self.indexes.approvals[status as usize].devices
    }

    /// Returns the advertised subnet routes without approval.
    pub fn unapproved_subnets(&self, status: Unapproved) -> &OrdSet<(NodeId, IpNet)> {
        &self.indexes.approvals[status as usize].subnets
    }

    /// Returns the nodes that advertise an exit route without approval.
    pub fn unapproved_exit_nodes(&self, status: Unapproved) -> &OrdSet<NodeId> {
        &self.indexes.approvals[status as usize].exit_nodes
    }

    /// Returns the nodes that advertise an existing service without approval, sorted by service and node.
    pub fn unapproved_hosts(&self, status: Unapproved) -> impl Iterator<Item = (&ServiceName, NodeId)> + '_ {
        let wanted = (status == Unapproved::Rejected).then_some(HostApproval::Rejected);
        let names = self.services().map(|service| &service.name);
        let hosts = names.flat_map(|name| self.service_advertisers(name).map(move |node| (name, node)));
        hosts.filter(move |(name, node)| self.host_approval(name, *node) == wanted)
    }

    /// Counts the [`Self::unapproved_hosts`] from the decisions, because any number of nodes can advertise a service.
    pub fn unapproved_host_count(&self, status: Unapproved) -> usize {
        let count = |name: &ServiceName| {
            let advertisers = self.indexes.services.advertisers.get(name)?;
            let decisions = self.tables.service_approvals.get(name).into_iter().flat_map(|all| all.iter());
            let decisions = decisions.filter(|(node, _)| advertisers.contains(*node));
            Some(match status {
                Unapproved::Pending => advertisers.len() - decisions.count(),
                Unapproved::Rejected => decisions.filter(|(_, approval)| !approval.is_approved()).count(),
            })
        };
        self.services().filter_map(|service| count(&service.name)).sum()
    }
}

/// Updates the index after a node's record has changed.
pub(crate) fn reindex(index: &mut ApprovalIndex, old: Option<&Node>, new: Option<&Node>) {
    if old.zip(new).is_some_and(|(old, new)| has_same_requests(old, new)) {
        return;
    }
    for status in [Unapproved::Pending, Unapproved::Rejected] {
        let requests = &mut index[status as usize];
        old.into_iter().for_each(|node| requests.remove(node, status));
        new.into_iter().for_each(|node| requests.insert(node, status));
    }
}

fn has_same_requests(old: &Node, new: &Node) -> bool {
    (old.awaits_approval, old.rejected) == (new.awaits_approval, new.rejected)
        && old.hostinfo.routable_ips == new.hostinfo.routable_ips
        && (&old.approved_routes, &old.rejected_routes) == (&new.approved_routes, &new.rejected_routes)
}

impl NodeRequests {
    fn insert(&mut self, node: &Node, status: Unapproved) {
        if node.awaits_approval && node.rejected == (status == Unapproved::Rejected) {
            self.devices.insert(node.id);
        }
        for route in node.unapproved_routes(status) {
            if route.prefix_len() == 0 {
                self.exit_nodes.insert(node.id);
            } else {
                self.subnets.insert((node.id, route));
            }
        }
    }

    fn remove(&mut self, node: &Node, status: Unapproved) {
        self.devices.remove(&node.id);
        self.exit_nodes.remove(&node.id);
        for route in node.unapproved_routes(status) {
            self.subnets.remove(&(node.id, route));
        }
    }
}

impl State {
    /// Returns the nodes that are waiting for approval, sorted by ID.
    pub fn nodes_awaiting_approval(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.indexes.node_awaiting_approval.iter().filter_map(|id| self.node(*id))
    }

    /// Returns whether new nodes wait for an administrator's approval.
    pub fn requires_approval(&self) -> bool {
        match self.stored_setting(setting_names::DEVICES_APPROVAL) {
            Some(stored) => matches!(stored, StoredValue::Text(text) if text == "true"),
            None => self.tailnet().is_none() && self.replicas().any(|replica| replica.device_approval),
        }
    }
}
