//! Tracks the records that a command wrote, from which its [`Change`](crate::Change)s are derived.

use crate::{AuthId, NodeId, ReplicaId, ServiceName, SessionId, UserId};
use ipnet::IpNet;
use std::collections::BTreeSet;

/// The keys of written records. A listed record may be unchanged.
#[derive(Clone, Debug, Default)]
pub(super) struct WriteSet {
    pub nodes: BTreeSet<NodeId>,
    pub postures: BTreeSet<NodeId>,
    pub sessions: BTreeSet<SessionId>,
    pub users: BTreeSet<UserId>,
    pub logins: BTreeSet<AuthId>,
    pub ssh_checks: BTreeSet<AuthId>,
    pub replicas: BTreeSet<ReplicaId>,
    pub services: BTreeSet<ServiceName>,
    pub service_approvals: BTreeSet<ServiceName>,
    pub service_routings: BTreeSet<ServiceName>,
    pub advertisements: BTreeSet<NodeId>,
    pub signatures: BTreeSet<NodeId>,
    pub lock: bool,
    pub policy: bool,
    pub settings: bool,
    /// Whether `settings` has another cause than the settings' own record.
    pub all_maps: bool,
    pub stored_settings: bool,
    pub dns: bool,
    pub funnel: bool,
    pub primaries: bool,
}

impl WriteSet {
    /// Returns true if the command wrote anything besides node records and sessions that affects how peers see a node.
    pub fn has_node_context(&self) -> bool {
        self.settings || self.dns || self.primaries || !self.users.is_empty()
    }
}

/// A no-op for tables that produce no change notifications.
pub(super) fn none<K>(_: &mut WriteSet, _: &K) {}

pub(super) fn settings(touched: &mut WriteSet, _: &()) {
    touched.settings = true;
}

pub(super) fn all_maps(touched: &mut WriteSet, _: &()) {
    (touched.settings, touched.all_maps) = (true, true);
}

pub(super) fn stored_settings(touched: &mut WriteSet, _: &()) {
    touched.stored_settings = true;
}

pub(super) fn policy(touched: &mut WriteSet, _: &()) {
    touched.policy = true;
}

pub(super) fn replica(touched: &mut WriteSet, id: &ReplicaId) {
    touched.replicas.insert(*id);
}

pub(super) fn user(touched: &mut WriteSet, id: &UserId) {
    touched.users.insert(*id);
}

pub(super) fn node(touched: &mut WriteSet, id: &NodeId) {
    touched.nodes.insert(*id);
}

pub(super) fn posture(touched: &mut WriteSet, id: &NodeId) {
    touched.postures.insert(*id);
}

pub(super) fn session(touched: &mut WriteSet, id: &SessionId) {
    touched.sessions.insert(*id);
    touched.nodes.insert(id.node);
}

pub(super) fn login(touched: &mut WriteSet, id: &AuthId) {
    touched.logins.insert(id.clone());
}

pub(super) fn ssh_check(touched: &mut WriteSet, id: &AuthId) {
    touched.ssh_checks.insert(id.clone());
}

pub(super) fn dns<K>(touched: &mut WriteSet, _: &K) {
    touched.dns = true;
}

pub(super) fn funnel<K>(touched: &mut WriteSet, _: &K) {
    touched.funnel = true;
}

pub(super) fn lock<K>(touched: &mut WriteSet, _: &K) {
    touched.lock = true;
}

pub(super) fn signature(touched: &mut WriteSet, id: &NodeId) {
    touched.signatures.insert(*id);
}

pub(super) fn primary(touched: &mut WriteSet, _: &IpNet) {
    touched.primaries = true;
}

pub(super) fn service(touched: &mut WriteSet, name: &ServiceName) {
    touched.services.insert(name.clone());
}

pub(super) fn service_approvals(touched: &mut WriteSet, name: &ServiceName) {
    touched.service_approvals.insert(name.clone());
}

pub(super) fn service_routing(touched: &mut WriteSet, name: &ServiceName) {
    touched.service_routings.insert(name.clone());
}

pub(super) fn advertisement(touched: &mut WriteSet, id: &NodeId) {
    touched.advertisements.insert(*id);
}
