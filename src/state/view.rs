//! The state itself, and how it is read.

use super::index::Indexes;
use super::table::{self, Tables};
use super::*;
use imbl::OrdSet;
use ipnet::IpNet;
use quorumscale_tailcfg::{MachineKey, NodeKey};
use quorumscale_util::id_map::Difference;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// Everything that is replicated, at one index of the log. Cloning is cheap.
#[derive(Clone, Debug, Default)]
pub struct State {
    pub(super) tables: Tables,
    pub(super) indexes: Indexes,
    pub(super) state_hash: StateHash,
}

/// What applying one command gave.
#[derive(Debug)]
pub struct Applied {
    /// For the one who asked.
    pub outcome: Outcome,
    /// For everyone else. Empty when nothing changed.
    pub changes: Vec<Change>,
    /// The records to store, in the same batch as the applied index.
    pub rows: Vec<Row>,
}

/// One stored record: a key that starts with its table's number, and a value;
/// no value: the record is deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    pub key: Vec<u8>,
    pub value: Option<Vec<u8>>,
}

impl Row {
    /// The name of the kind of record that has this stored key.
    pub fn kind(key: &[u8]) -> &'static str {
        table::kind(key)
    }
}

/// Stored records that this release cannot read.
#[derive(Debug, thiserror::Error)]
#[error("record {table} {key}: {reason}")]
pub struct LoadError {
    pub table: String,
    pub key: String,
    pub reason: String,
}

impl State {
    /// Applies the command at `index` of the log, which is higher than the last one's.
    pub fn apply(&mut self, index: u64, proposal: &Proposal) -> Applied {
        apply::apply(self, index, proposal)
    }

    /// All records, in the order of their keys: what a snapshot holds.
    pub fn rows(&self) -> impl Iterator<Item = Row> + '_ {
        self.tables.rows()
    }

    /// The state that [`State::rows`] came from.
    pub fn load(rows: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>) -> Result<Self, LoadError> {
        let mut state = Self::default();
        for (key, value) in rows {
            table::load_row(&mut state, &key, &value)?;
        }
        Ok(state)
    }

    /// What [`State::hash`] says, kind by kind, without reading everything: it is kept
    /// up to date by each command.
    pub fn state_hash(&self) -> &StateHash {
        &self.state_hash
    }

    /// BLAKE2s-256 over all records in order: equal on replicas at one index.
    pub fn hash(&self) -> [u8; 32] {
        let mut hash = blake2s_simd::State::new();
        for row in self.rows() {
            let value = row.value.unwrap_or_default();
            for part in [row.key, value] {
                hash.update(&(part.len() as u64).to_be_bytes());
                hash.update(&part);
            }
        }
        *hash.finalize().as_array()
    }

    /// Changes one byte of the first user's name, as bad memory might.
    #[cfg(any(test, feature = "testing"))]
    pub fn corrupt_a_user(&mut self) {
        let (id, user) = self.tables.users.iter().next().map(|(id, user)| (id, user.clone())).expect("a user");
        let mut name = user.name.clone().into_bytes();
        *name.last_mut().expect("a name") ^= 1;
        let user = User { name: String::from_utf8(name).expect("ASCII"), ..User::clone(&user) };
        self.tables.users.insert(id, Arc::new(user));
    }

    /// The log index of the last applied command; 0 for none.
    pub fn index(&self) -> u64 {
        self.tables.clock.get(&()).map_or(0, |clock| clock.index)
    }

    /// The latest time that a command brought: the cluster's clock.
    pub fn clock(&self) -> Time {
        self.tables.clock.get(&()).map_or(Time::default(), |clock| clock.time)
    }

    /// When a [`Command::Tick`] next has something to do.
    pub fn next_due(&self) -> Option<Time> {
        apply::tick::next_due(self)
    }

    /// `None` before bootstrap.
    pub fn settings(&self) -> Option<&Arc<Settings>> {
        self.tables.settings.get(&())
    }

    /// Returns the tailnet's domain, which may be empty.
    pub fn base_domain(&self) -> &str {
        self.settings().map_or("", |settings| &settings.base_domain)
    }

    /// Returns the nodes that offer to be app connectors. The policy says for which domains they are.
    pub fn app_connectors(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.indexes.app_connector.iter().filter_map(|id| self.node(*id))
    }

    /// `None` before bootstrap.
    pub fn server_keys(&self) -> Option<&Arc<ServerKeys>> {
        self.tables.server_keys.get(&())
    }

    /// The import that filled this cluster; `None`: there was none.
    pub fn imported(&self) -> Option<&Arc<Imported>> {
        self.tables.imports.get(&())
    }

    /// `None`: nobody has asked for it yet.
    pub fn certificate(&self, id: &CertificateId) -> Option<&Arc<Certificate>> {
        self.tables.certificates.get(id)
    }

    /// All that a CA was asked for and that are of use.
    pub fn certificates(&self) -> impl Iterator<Item = (&CertificateId, &Arc<Certificate>)> + '_ {
        self.tables.certificates.iter()
    }

    /// The policy in force; `None`: none was ever set.
    pub fn policy(&self) -> Option<&Arc<PolicyText>> {
        self.tables.policy.get(&())
    }

    /// The version of the policy in force, 0 for none: what a decision names.
    pub fn policy_version(&self) -> u64 {
        self.policy().map_or(0, |p| p.version)
    }

    /// The policies that are known, from the newest, which is in force, to the oldest.
    pub fn policy_versions(&self) -> impl Iterator<Item = &Arc<PolicyText>> + '_ {
        self.policy().into_iter().chain(self.tables.policy_history.values().rev())
    }

    /// The policy of this version, if it is kept.
    pub fn policy_of_version(&self, version: u64) -> Option<&Arc<PolicyText>> {
        self.policy().filter(|policy| policy.version == version).or_else(|| self.tables.policy_history.get(&version))
    }

    /// By id, ascending.
    pub fn users(&self) -> impl Iterator<Item = &Arc<User>> + '_ {
        self.tables.users.values()
    }

    pub fn user(&self, id: UserId) -> Option<&Arc<User>> {
        self.tables.users.get(&id)
    }

    pub fn refresh_token(&self, user: UserId) -> Option<&Arc<RefreshToken>> {
        self.tables.refresh_tokens.get(&user)
    }

    /// By user, ascending.
    pub fn refresh_tokens(&self) -> impl Iterator<Item = (UserId, &Arc<RefreshToken>)> + '_ {
        self.tables.refresh_tokens.iter().map(|(user, token)| (*user, token))
    }

    /// Where a provider's user shares the name of a local one: the local one.
    pub fn user_by_name(&self, name: &str) -> Option<&Arc<User>> {
        let first = (name.to_owned(), false, UserId(0));
        let (_, _, id) = self.indexes.user_by_name.range(first..).next().filter(|(found, ..)| found == name)?;
        self.user(*id)
    }

    /// The user that an identity provider knows by this identity.
    pub fn user_by_provider_id(&self, provider_id: &str) -> Option<&Arc<User>> {
        let first = (provider_id.to_owned(), UserId(0));
        let (found, id) = self.indexes.user_by_provider_id.range(first..).next()?;
        self.user(*id).filter(|_| found == provider_id)
    }

    /// By id, ascending.
    pub fn nodes(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.tables.nodes.values()
    }

    /// The nodes that are not the same record in both states, as they are in this and in
    /// the other one. The work follows the differences.
    pub fn differing_nodes<'s>(
        &'s self,
        other: &'s Self,
    ) -> impl Iterator<Item = (Option<&'s Node>, Option<&'s Node>)> + 's {
        self.tables.nodes.diff(&other.tables.nodes).into_iter().map(sides)
    }

    /// As [`State::differing_nodes`].
    pub fn differing_users<'s>(
        &'s self,
        other: &'s Self,
    ) -> impl Iterator<Item = (Option<&'s User>, Option<&'s User>)> + 's {
        self.tables.users.diff(&other.tables.users).into_iter().map(sides)
    }

    pub fn node_count(&self) -> usize {
        self.tables.nodes.len()
    }

    /// Returns how many nodes are [shown online](Self::is_shown_online). This reads the sessions, but no node.
    pub fn online_count(&self) -> usize {
        let mut previous = None;
        let nodes = self.sessions().map(|session| session.node).filter(|node| previous.replace(*node) != Some(*node));
        nodes.filter(|node| !self.indexes.expired_node.contains(node)).count()
    }

    pub fn expired_count(&self) -> usize {
        self.indexes.expired_node.len()
    }

    pub fn ephemeral_count(&self) -> usize {
        self.indexes.ephemeral_nodes
    }

    /// By id, ascending.
    pub fn nodes_awaiting_approval(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.indexes.node_awaiting_approval.iter().filter_map(|id| self.node(*id))
    }

    pub fn node(&self, id: NodeId) -> Option<&Arc<Node>> {
        self.tables.nodes.get(&id)
    }

    pub fn node_by_key(&self, key: &NodeKey) -> Option<&Arc<Node>> {
        self.node(*self.indexes.node_by_key.get(key)?)
    }

    pub fn node_by_name(&self, given_name: &str) -> Option<&Arc<Node>> {
        self.node(*self.indexes.node_by_name.get(given_name)?)
    }

    /// Returns the node's full name without a trailing dot, or `None` if the tailnet has no domain.
    pub fn domain_name(&self, node: &Node) -> Option<String> {
        let domain = &self.settings()?.base_domain;
        (!domain.is_empty()).then(|| format!("{}.{domain}", node.given_name))
    }

    pub fn node_by_ip(&self, ip: IpAddr) -> Option<&Arc<Node>> {
        let id = match ip {
            IpAddr::V4(v4) => self.indexes.node_by_v4.get(&v4),
            IpAddr::V6(v6) => self.indexes.node_by_v6.get(&v6),
        };
        self.node(*id?)
    }

    /// Returns the reserved prefixes in ascending order. They do not overlap.
    pub fn reservations(&self) -> impl Iterator<Item = (IpNet, &Arc<Reservation>)> + '_ {
        self.tables.reservations.iter().map(|(prefix, reservation)| (*prefix, reservation))
    }

    /// Returns the reserved prefix that contains an address.
    pub(super) fn reservation_of(&self, address: IpAddr) -> Option<IpNet> {
        let (prefix, _) = self.tables.reservations.get_prev(&IpNet::from(address))?;
        prefix.contains(&address).then_some(*prefix)
    }

    /// Whether there was a node with this id that is deleted: no other will have it.
    pub fn is_deleted_node(&self, id: NodeId) -> bool {
        let last = self.tables.counters.get(&()).map_or(0, |counters| counters.nodes);
        (1..=last).contains(&id.0) && self.node(id).is_none()
    }

    /// The nodes of one machine: one for each user that logged in on it.
    pub fn nodes_of_machine(&self, key: &MachineKey) -> impl Iterator<Item = &Arc<Node>> + '_ {
        members(&self.indexes.node_of_machine, *key).filter_map(|id| self.node(id))
    }

    /// The personal nodes of one user.
    pub fn nodes_of_user(&self, user: UserId) -> impl Iterator<Item = &Arc<Node>> + '_ {
        members(&self.indexes.node_of_user, user).filter_map(|id| self.node(id))
    }

    /// Returns whether new nodes wait for an administrator's approval.
    pub fn requires_approval(&self) -> bool {
        match self.stored_setting("devices.approval") {
            Some(stored) => matches!(stored, super::StoredValue::Text(text) if text == "true"),
            None => self.replicas().any(|replica| replica.device_approval),
        }
    }

    /// Whether the node has a session.
    pub fn is_online(&self, node: NodeId) -> bool {
        self.sessions_of(node).next().is_some()
    }

    /// Whether others see the node as online: it has a session, and its key has not expired. The client of an expired
    /// node stays connected, but nobody reaches it.
    pub fn is_shown_online(&self, node: &Node) -> bool {
        !node.expired && self.is_online(node.id)
    }

    /// All open sessions, by node.
    pub fn sessions(&self) -> impl Iterator<Item = SessionId> + '_ {
        self.tables.sessions.keys().copied()
    }

    /// Returns how many nodes have a session in this run of a replica, and none elsewhere.
    pub fn online_only_at(&self, replica: ReplicaId, incarnation: u64) -> usize {
        if !self.indexes.sessions_of_run.contains_key(&(replica, incarnation)) {
            return 0;
        }
        let is_there = |session: &SessionId| (session.replica, session.incarnation) == (replica, incarnation);
        let sessions: Vec<_> = self.sessions().map(|session| (session.node, is_there(&session))).collect();
        sessions.chunk_by(|a, b| a.0 == b.0).filter(|of_node| of_node.iter().all(|(_, there)| *there)).count()
    }

    /// The runs of replicas (replica and incarnation) that have open sessions.
    pub fn runs_with_sessions(&self) -> impl Iterator<Item = (ReplicaId, u64)> + '_ {
        self.indexes.sessions_of_run.keys().copied()
    }

    /// Whether a node has a session on a replica that can be counted on, in which its client
    /// is not known to be silent.
    pub fn is_reached(&self, node: NodeId) -> bool {
        let silent_in = self.node(node).and_then(|node| node.silent_in);
        let is_away = |session: &SessionId| {
            let replica = self.replica(session.replica).filter(|known| known.incarnation == session.incarnation);
            replica.is_some_and(|replica| replica.standing == Standing::Away)
        };
        self.sessions_of(node).any(|session| Some(session) != silent_in && !is_away(&session))
    }

    /// The highest format of the commands so far: what a replica must know to apply the log.
    pub fn command_format(&self) -> u32 {
        self.tables.clock.get(&()).map_or(1, |clock| clock.format.max(1))
    }

    /// Returns true if commands are applied by the access rules of 0.3.0.
    ///
    /// Older releases must be able to apply the same log with the same results, so a stricter rule for an existing
    /// command takes effect only after the last replica is upgraded. The leader marks that point by writing
    /// [`STRICT_ACCESS_FORMAT`] into its next proposal.
    pub fn has_strict_access(&self) -> bool {
        self.command_format() >= STRICT_ACCESS_FORMAT
    }

    /// The open sessions of one node.
    pub fn sessions_of(&self, node: NodeId) -> impl Iterator<Item = SessionId> + '_ {
        self.tables.sessions.range(session_range(node)).map(|(id, _)| *id)
    }

    /// Routes that the node announces and that are approved, exit routes included.
    pub fn effective_routes(&self, node: &Node) -> Vec<IpNet> {
        apply::routes::effective_routes(node)
    }

    /// The nodes that announce this approved subnet route, by id.
    pub fn routers(&self, route: IpNet) -> impl Iterator<Item = NodeId> + '_ {
        members(&self.indexes.router, route)
    }

    /// The nodes that could stand in for each other: each announces an approved subnet route
    /// that another one announces too.
    pub fn redundant_routers(&self) -> BTreeSet<NodeId> {
        let routers = &self.indexes.router;
        let pairs = routers.iter().zip(routers.iter().skip(1));
        pairs.filter(|((one, _), (other, _))| one == other).flat_map(|((_, a), (_, b))| [*a, *b]).collect()
    }

    /// The subnet routes (no exit routes) that go through this node: of several
    /// online routers of one approved prefix exactly one has it.
    pub fn primary_routes(&self, node: NodeId) -> Vec<IpNet> {
        let first = IpNet::V4(Default::default());
        let from_first = self.indexes.primary_of_node.range((node, first)..);
        from_first.take_while(|(n, _)| *n == node).map(|(_, route)| *route).collect()
    }

    /// By id, ascending.
    pub fn pre_auth_keys(&self) -> impl Iterator<Item = &Arc<PreAuthKey>> + '_ {
        self.tables.pre_auth_keys.values()
    }

    pub fn pre_auth_key(&self, id: AuthKeyId) -> Option<&Arc<PreAuthKey>> {
        self.tables.pre_auth_keys.get(&id)
    }

    pub fn pre_auth_key_by_prefix(&self, prefix: &str) -> Option<&Arc<PreAuthKey>> {
        self.pre_auth_key(*self.indexes.auth_key_by_prefix.get(prefix)?)
    }

    /// By id, ascending.
    pub fn api_keys(&self) -> impl Iterator<Item = &Arc<ApiKey>> + '_ {
        self.tables.api_keys.values()
    }

    pub fn api_key(&self, id: ApiKeyId) -> Option<&Arc<ApiKey>> {
        self.tables.api_keys.get(&id)
    }

    pub fn api_key_by_prefix(&self, prefix: &str) -> Option<&Arc<ApiKey>> {
        self.api_key(*self.indexes.api_key_by_prefix.get(prefix)?)
    }

    /// By id.
    pub fn console_sessions(&self) -> impl Iterator<Item = &Arc<ConsoleSession>> + '_ {
        self.tables.console_sessions.values()
    }

    pub fn console_session(&self, id: &str) -> Option<&Arc<ConsoleSession>> {
        self.tables.console_sessions.get(id)
    }

    pub fn oauth_clients(&self) -> impl Iterator<Item = &Arc<OauthClient>> + '_ {
        self.tables.oauth_clients.values()
    }

    pub fn oauth_client(&self, id: &str) -> Option<&Arc<OauthClient>> {
        self.tables.oauth_clients.get(id)
    }

    /// Invitations of new replicas, by id. One that is past its end may still be here.
    pub fn invitations(&self) -> impl Iterator<Item = &Arc<Invitation>> + '_ {
        self.tables.invitations.values()
    }

    pub fn invitation(&self, id: &str) -> Option<&Arc<Invitation>> {
        self.tables.invitations.get(id)
    }

    /// Returns the node's responses to ACME challenges, sorted by their expiry.
    pub fn acme_challenges(&self, node: NodeId) -> &[AcmeChallenge] {
        self.tables.acme_challenges.get(&node).map_or(&[], |known| &known.challenges)
    }

    /// Returns the entries of the audit log, newest first.
    pub fn audit(&self) -> impl Iterator<Item = &Arc<AuditRecord>> + '_ {
        let mut lists = audit::AuditList::ALL.map(|list| {
            let list = list as u64;
            self.tables.audit.range((list, 0)..=(list, u64::MAX)).rev().map(|(_, record)| record).peekable()
        });
        std::iter::from_fn(move || {
            let heads = lists.iter_mut().filter_map(|list| Some((list.peek()?.id, list)));
            heads.max_by_key(|(id, _)| *id)?.1.next()
        })
    }

    /// Those that wait, and those that were decided and are not forgotten yet.
    pub fn logins(&self) -> impl Iterator<Item = &Arc<PendingLogin>> + '_ {
        self.tables.logins.values()
    }

    pub fn login(&self, id: &AuthId) -> Option<&Arc<PendingLogin>> {
        self.tables.logins.get(id)
    }

    /// In how many seconds from `now` on another login of this source ([`login_source`])
    /// could be taken, if so many of it may wait and so many be kept in all; `None`: now.
    pub fn wait_for_login(&self, now: Time, source: IpAddr, per_source: usize, in_all: usize) -> Option<u64> {
        let first = (source, Time(i64::MIN), AuthId::lowest());
        let of_source = self.indexes.waiting_login.range(first..).take_while(|(other, _, _)| *other == source);
        let mut oldest = None;
        let waiting =
            of_source.inspect(|(_, deadline, _)| oldest = oldest.or(Some(*deadline))).take(per_source).count();
        let free_at = match self.tables.logins.len() {
            _ if waiting >= per_source => oldest,
            kept if kept >= in_all => self.indexes.login_deadline.get_min().map(|(deadline, _)| *deadline),
            _ => return None,
        };
        // With a bound of nothing there is nobody to wait for.
        let free_at = free_at.unwrap_or(now);
        Some(free_at.since(now).as_secs() + 1)
    }

    /// Those that wait, and those that were decided and are not forgotten yet.
    pub fn ssh_checks(&self) -> impl Iterator<Item = &Arc<SshCheck>> + '_ {
        self.tables.ssh_checks.values()
    }

    pub fn ssh_check(&self, id: &AuthId) -> Option<&Arc<SshCheck>> {
        self.tables.ssh_checks.get(id)
    }

    /// Whether, and until when, sessions from one node to another were let through.
    /// One that is past its end may still be here.
    pub fn ssh_approval(&self, source: NodeId, destination: NodeId) -> Option<&Arc<SshApproval>> {
        let approval = self.tables.ssh_approvals.get(&(source, destination))?;
        let is_owned = |node: NodeId, owner: &Owner| self.node(node).is_some_and(|node| node.owner == *owner);
        let (from, to) = (&approval.source_owner, &approval.destination_owner);
        (is_owned(source, from) && is_owned(destination, to)).then_some(approval)
    }

    /// By id, ascending.
    pub fn replicas(&self) -> impl Iterator<Item = &Arc<Replica>> + '_ {
        self.tables.replicas.values()
    }

    pub fn replica(&self, id: ReplicaId) -> Option<&Arc<Replica>> {
        self.tables.replicas.get(&id)
    }
}

/// A record before and after.
fn sides<K, V>((_, old, new): Difference<'_, K, Arc<V>>) -> (Option<&V>, Option<&V>) {
    (old.map(Arc::as_ref), new.map(Arc::as_ref))
}

/// The nodes that a set of pairs has for `key`.
pub(super) fn members<K: Ord + Copy>(set: &OrdSet<(K, NodeId)>, key: K) -> impl Iterator<Item = NodeId> + '_ {
    set.range((key, NodeId(0))..=(key, NodeId(u64::MAX))).map(|(_, id)| *id)
}

/// All ids that a node's sessions can have.
pub(super) fn session_range(node: NodeId) -> RangeInclusive<SessionId> {
    let bound = |n: u64| SessionId { node, replica: ReplicaId(n), incarnation: n, number: n };
    bound(0)..=bound(u64::MAX)
}
