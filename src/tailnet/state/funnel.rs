//! Funnel: the cluster-wide switch, and each replica's ingress node and its health.

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, Subject, event};
use crate::login::register;
use crate::login::register::{AddressSeed, JoiningMachine, Registrant, RegistrationOptions};
use crate::table::{FunnelTable, IngressNodes, IngressReports, Logins, Nodes};
use crate::{
    AuthId, Done, LoginDecision, Node, NodeConflict, NodeId, Outcome, Owner, PendingLogin, Refused, RegisterMethod,
    ReplicaId, Standing, State, Time, lock, login, node,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// The public ports on which a node can publish, unless the policy restricts them.
pub const FUNNEL_PORTS: [u16; 3] = [443, 8443, 10000];

/// When Funnel was enabled, and by whom.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FunnelActivation {
    pub time: Time,
    pub by: String,
}

/// A replica's report about its own ingress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IngressReport {
    /// The run of the replica that wrote the report.
    pub incarnation: u64,
    /// The addresses at which the internet reaches the ingress.
    pub addresses: Vec<IpAddr>,
    /// The public ports on which the ingress accepts connections.
    pub ports: Vec<u16>,
    /// Whether the replica is configured to help its clients get HTTPS certificates. This does not affect health.
    pub has_certificates: bool,
    /// Why the ingress cannot forward connections, and how to fix that.
    pub problem: Option<String>,
}

/// A change to Funnel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FunnelEdit {
    /// Turns Funnel on, unless it already is.
    Enable { by: String },
    /// Turns Funnel off. The ingress nodes are kept, so that tailnet lock doesn't require signing them again.
    Disable,
    /// Registers the client of a pending login as a replica's ingress node, and deletes the previous one. The replica
    /// reads the login's ID from its own `tailscaled`, so there is no credential that another client could use.
    Join { replica: ReplicaId, login: AuthId, seed: u64 },
    /// Stores a report. It is ignored if the ingresses are off, or if the replica has since been restarted or removed.
    Report { replica: ReplicaId, report: IngressReport },
}

/// Whether a replica's ingress can forward connections and, if not, why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IngressHealth {
    Healthy,
    Disabled,
    ReplicaDown,
    Starting,
    /// The replica reported this problem.
    Problem(String),
    /// Nodes ignore the ingress, because it has no valid tailnet lock signature.
    Unsigned,
    /// The ingress node has no map stream, so it would not learn about new Funnels.
    Offline,
    NoAddress,
}

impl IngressHealth {
    /// Returns true if public DNS should list the ingress.
    pub fn is_healthy(&self) -> bool {
        *self == Self::Healthy
    }
}

impl std::fmt::Display for IngressHealth {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Healthy => "healthy",
            Self::Disabled => "Funnel is disabled",
            Self::ReplicaDown => "the replica is stopped or unreachable",
            Self::Starting => "the ingress is starting",
            Self::Problem(problem) => problem,
            Self::Unsigned => "the ingress node needs a tailnet lock signature: see \"quorumscale lock status\"",
            Self::Offline => "the ingress node is offline: check that the replica can reach server_url",
            Self::NoAddress => "the replica has no public address: set funnel.public_addresses",
        })
    }
}

impl State {
    /// Returns when Funnel was enabled, or `None` if it is off.
    pub fn funnel(&self) -> Option<&FunnelActivation> {
        self.tables.funnel.get(&()).map(|activation| &**activation)
    }

    pub fn is_funnel_enabled(&self) -> bool {
        self.funnel().is_some()
    }

    /// Returns true if the replicas run their ingresses, which Funnel and applications both need.
    pub fn is_ingress_enabled(&self) -> bool {
        self.is_funnel_enabled() || crate::apps::exist(self)
    }

    /// Returns a replica's ingress node, even while Funnel is off.
    pub fn ingress_node(&self, replica: ReplicaId) -> Option<&Arc<Node>> {
        self.node(**self.tables.ingress_nodes.get(&replica)?)
    }

    /// Returns all ingress nodes, sorted by replica.
    pub fn ingress_nodes(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.tables.ingress_nodes.values().filter_map(|id| self.node(**id))
    }

    pub fn ingress_count(&self) -> usize {
        self.tables.ingress_nodes.len()
    }

    /// Returns the replica that manages an ingress node.
    pub fn ingress_replica(&self, node: NodeId) -> Option<ReplicaId> {
        self.tables.ingress_nodes.iter().find_map(|(replica, id)| (**id == node).then_some(*replica))
    }

    /// Returns a replica's latest report, which may be from an earlier run.
    pub fn ingress_report(&self, replica: ReplicaId) -> Option<&IngressReport> {
        self.tables.ingress_reports.get(&replica).map(|report| &**report)
    }

    /// Returns the health of a replica's ingress.
    pub fn ingress_health(&self, id: ReplicaId) -> IngressHealth {
        if !self.is_ingress_enabled() {
            return IngressHealth::Disabled;
        }
        let Some(replica) = self.replica(id).filter(|replica| replica.standing == Standing::Serving) else {
            return IngressHealth::ReplicaDown;
        };
        let Some(report) = self.ingress_report(id).filter(|report| report.incarnation == replica.incarnation) else {
            return IngressHealth::Starting;
        };
        match (&report.problem, self.ingress_node(id)) {
            (Some(problem), _) => IngressHealth::Problem(problem.clone()),
            (None, _) if report.addresses.is_empty() => IngressHealth::NoAddress,
            (None, None) => IngressHealth::Starting,
            (None, Some(node)) if self.is_locked_out(node.id) => IngressHealth::Unsigned,
            (None, Some(node)) if !self.is_online(node.id) => IngressHealth::Offline,
            (None, Some(_)) => IngressHealth::Healthy,
        }
    }

    /// Returns the public addresses of the healthy ingresses, sorted and without duplicates.
    pub fn funnel_addresses(&self) -> Vec<IpAddr> {
        let healthy = self.tables.ingress_reports.iter().filter(|(id, _)| self.ingress_health(**id).is_healthy());
        let addresses: BTreeSet<IpAddr> = healthy.flat_map(|(_, report)| report.addresses.iter().copied()).collect();
        addresses.into_iter().collect()
    }

    /// Returns the ports that any ingress has reported. Health is ignored, so an outage doesn't change clients' maps.
    pub fn funnel_ports(&self) -> BTreeSet<u16> {
        self.tables.ingress_reports.values().flat_map(|report| report.ports.iter().copied()).collect()
    }

    /// Returns the nodes whose clients report a running Funnel, permitted or not, sorted by ID.
    pub fn funnel_nodes(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.indexes.funnel_node.iter().filter_map(|id| self.node(*id))
    }

    /// Returns true if the node is one of [`Self::funnel_nodes`].
    pub fn runs_funnel(&self, node: NodeId) -> bool {
        self.indexes.funnel_node.contains(&node)
    }
}

/// The owner of ingress nodes. The tag is only a label: [`Node::ingress`] determines how a node is treated.
const INGRESS_TAG: &str = "tag:funnel-ingress";

pub(crate) fn edit(txn: &mut Transaction, edit: &FunnelEdit) -> Outcome {
    match edit {
        FunnelEdit::Enable { by } => enable(txn, by)?,
        FunnelEdit::Disable => {
            txn.delete::<FunnelTable>(&());
            forget_reports_if_stopped(txn);
        }
        FunnelEdit::Join { replica, login, seed } => return join(txn, *replica, login, *seed),
        FunnelEdit::Report { replica, report } => {
            let is_current = txn.replica(*replica).is_some_and(|stored| stored.incarnation == report.incarnation);
            if is_current && txn.is_ingress_enabled() {
                txn.put::<IngressReports>(*replica, report.clone());
            }
        }
    }
    Ok(Done::Nothing)
}

/// Deletes the reports once nothing needs the ingresses.
pub(crate) fn forget_reports_if_stopped(txn: &mut Transaction) {
    if !txn.is_ingress_enabled() {
        let replicas: Vec<ReplicaId> = txn.tables.ingress_reports.keys().copied().collect();
        replicas.iter().for_each(|replica| txn.delete::<IngressReports>(replica));
    }
}

fn enable(txn: &mut Transaction, by: &str) -> Result<(), Refused> {
    if txn.settings().is_none_or(|settings| settings.base_domain.is_empty()) {
        return Err(NodeConflict::FunnelWithoutDomain.into());
    }
    if !txn.is_funnel_enabled() {
        let time = txn.now();
        txn.put::<FunnelTable>((), FunnelActivation { time, by: by.into() });
    }
    Ok(())
}

fn join(txn: &mut Transaction, replica: ReplicaId, auth_id: &AuthId, seed: u64) -> Outcome {
    if !txn.is_ingress_enabled() {
        return Err(NodeConflict::FunnelDisabled.into());
    }
    txn.replica(replica).ok_or(Refused::ReplicaGone)?;
    let login = login::waiting(txn, auth_id)?;
    remove_node_of(txn, replica);
    register::check_node_key(txn, login.node_key, login.machine_key, None)?;
    // Naming the node after this host name avoids conflicts in the usual way.
    let hostinfo =
        quorumscale_tailcfg::Hostinfo { hostname: format!("funnel-ingress-{replica}"), ..login.hostinfo.clone() };
    let machine = JoiningMachine {
        node_key: login.node_key,
        hostinfo: &hostinfo,
        cap_ver: login.cap_ver,
        expiry: None,
        provider_expiry: None,
    };
    let owner = Owner::Tags([INGRESS_TAG.parse().expect("the tag should be valid")].into());
    let options = RegistrationOptions {
        owner,
        method: RegisterMethod::Cli,
        registrant: Registrant::Admin,
        auth_key: None,
        ephemeral: false,
    };
    let id = register::create(txn, login.machine_key, &machine, options, AddressSeed { seed, v4_pools: &[] })?;
    txn.edit_node(id, |node| (node.ingress, node.renamed) = (true, true))?;
    txn.put::<IngressNodes>(replica, id);
    lock::nodes::put_credentials(txn, id, &login.lock);
    let verdict = LoginDecision::Registered(id);
    txn.put::<Logins>(auth_id.clone(), PendingLogin { verdict, ..PendingLogin::clone(&login) });
    Ok(Done::Node(id))
}

fn remove_node_of(txn: &mut Transaction, replica: ReplicaId) {
    if let Some(id) = txn.ingress_node(replica).map(|node| node.id) {
        node::apply::remove(txn, id);
    }
}

/// Unlinks a node that is being deleted from its replica, if it is an ingress.
pub(crate) fn forget_node(txn: &mut Transaction, id: NodeId) {
    if let Some(replica) = txn.ingress_replica(id) {
        txn.delete::<IngressNodes>(&replica);
    }
}

/// Deletes the ingresses of replicas that were removed, or that were left behind by a restore or a recovery.
pub(crate) fn remove_orphans(txn: &mut Transaction) {
    let replicas = txn.tables.ingress_nodes.keys().chain(txn.tables.ingress_reports.keys()).copied();
    let gone: Vec<ReplicaId> = replicas.filter(|id| txn.replica(*id).is_none()).collect();
    for replica in gone {
        remove_node_of(txn, replica);
        txn.delete::<IngressReports>(&replica);
    }
}

/// Rejects a command that changed a fixed property of an ingress node. Checking the result covers every command.
pub(crate) fn protect_ingresses(txn: &Transaction) -> Result<(), Refused> {
    for (replica, id) in txn.tables.ingress_nodes.iter().map(|(replica, id)| (*replica, **id)) {
        if txn.touched().nodes.contains(&id)
            && let (Some(old), Some(new)) = (txn.record_before::<Nodes>(&id), txn.node(id))
            && let Some(property) = changed_property(&old, new)
        {
            return Err(NodeConflict::IngressIsManaged {
                node: old.given_name.to_string(),
                replica,
                property: property.into(),
            }
            .into());
        }
    }
    Ok(())
}

fn changed_property(old: &Node, new: &Node) -> Option<&'static str> {
    let properties = [
        ("owner and tags", old.owner != new.owner),
        ("login", (old.node_key, old.auth_key, old.ephemeral) != (new.node_key, new.auth_key, new.ephemeral)),
        ("key expiry", (old.expiry, old.expiry_switch) != (new.expiry, new.expiry_switch)),
        ("approval", old.awaits_approval != new.awaits_approval),
        ("routes", old.approved_routes != new.approved_routes),
    ];
    properties.into_iter().find_map(|(name, changed)| changed.then_some(name))
}

/// Describes an edit for the audit log, unless it changed nothing or is a report.
pub(crate) fn describe(txn: &Transaction, edit: &FunnelEdit) -> Option<AuditEvent> {
    match edit {
        _ if !txn.touched().funnel => None,
        FunnelEdit::Enable { .. } => event("funnel.enable", "Funnel", ""),
        FunnelEdit::Disable => event("funnel.disable", "Funnel", ""),
        FunnelEdit::Join { replica, .. } => {
            let node = Subject::node(txn, txn.ingress_node(*replica)?.id);
            let event = AuditEvent::new("funnel.join", &node.text, format!("as the ingress of replica {replica}"));
            Some(event.with("subject", node).with("replica", replica.to_string()))
        }
        FunnelEdit::Report { .. } => None,
    }
}
