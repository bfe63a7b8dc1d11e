//! The replicated state and its queries.

use super::index::Indexes;
use super::table::{self, Tables};
use super::*;
use crate::ordered::OrdSet;
use crate::setting_names;
#[allow(clippy::disallowed_types, reason = "implements tailnets")]
use crate::tailnets::AcrossTailnets;
use ipnet::IpNet;
use quorumscale_tailcfg::{MachineKey, NodeKey};
use quorumscale_util::id_map::Difference;
use quorumscale_util::opaque::Opaque;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The replicated state at a given log index. Cloning is cheap.
#[derive(Debug)]
pub struct State {
    pub(super) tables: Opaque<Tables>,
    pub(super) indexes: Opaque<Indexes>,
    /// Empty except in the root.
    pub(super) hosted: Opaque<tailnets::Directory>,
    /// Maintained only in the root, where it includes the hosted tailnets.
    pub(super) state_hash: StateHash,
}

// Derived implementations are inlined, so every crate would compile them for all the tables.
impl Clone for State {
    fn clone(&self) -> Self {
        Self {
            tables: self.tables.clone(),
            indexes: self.indexes.clone(),
            hosted: self.hosted.clone(),
            state_hash: self.state_hash.clone(),
        }
    }
}

#[allow(clippy::derivable_impls)]
impl Default for State {
    fn default() -> Self {
        Self {
            tables: Opaque::default(),
            indexes: Opaque::default(),
            hosted: Opaque::default(),
            state_hash: StateHash::default(),
        }
    }
}

/// The result of applying a command.
#[derive(Debug)]
pub struct Applied {
    /// The result for the proposer.
    pub outcome: Outcome,
    /// The notifications for subscribers. Empty if nothing changed.
    pub changes: Vec<Change>,
    /// The records to store, in the same batch as the applied index.
    pub rows: Vec<Row>,
}

/// A stored record. The key starts with the table's number, and a value of `None` deletes the record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    pub key: Vec<u8>,
    pub value: Option<Vec<u8>>,
}

impl Row {
    /// Returns the name of the table that a stored key belongs to.
    pub fn kind(key: &[u8]) -> &'static str {
        table::kind(key)
    }
}

/// An error returned when this release cannot read a stored record.
#[derive(Debug, thiserror::Error)]
#[error("record {table} {key}: {reason}")]
pub struct LoadError {
    pub table: String,
    pub key: String,
    pub reason: String,
}

impl State {
    /// Applies the command at log position `index`, which must be higher than the last applied index.
    pub fn apply(&mut self, index: u64, proposal: &Proposal) -> Applied {
        self.apply_with_hosted(index, proposal).0
    }

    /// Like [`State::apply`], and also returns the changes in hosted tailnets.
    pub fn apply_with_hosted(&mut self, index: u64, proposal: &Proposal) -> (Applied, tailnets::HostedChanges) {
        apply::apply(self, index, proposal)
    }

    /// Returns all records, sorted by key. This is the content of a snapshot.
    pub fn rows(&self) -> impl Iterator<Item = Row> + '_ {
        self.tables.rows().chain(self.hosted.rows())
    }

    /// Returns the rows that turn an earlier state into this one.
    pub fn rows_since(&self, earlier: &Self) -> Vec<Row> {
        [self.tables.rows_since(&earlier.tables), self.hosted.rows_since(&earlier.hosted)].concat()
    }

    /// Rebuilds a state from the output of [`State::rows`].
    pub fn load(rows: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>) -> Result<Self, LoadError> {
        let (mut state, mut hosted) = (Self::default(), std::collections::BTreeMap::<_, Self>::new());
        for (key, value) in rows {
            match tailnets::Directory::split_key(&key) {
                Some((id, key)) => table::load_row(hosted.entry(id).or_default(), key, &value)?,
                None => table::load_row(&mut state, &key, &value)?,
            }
        }
        for (id, tailnet) in hosted {
            for row in state.hosted.load(id, tailnet) {
                state.state_hash.add(&row.key, &row.value.unwrap_or_default());
            }
        }
        Ok(state)
    }

    /// Returns the per-table hashes. Unlike [`State::hash`], this reads no records, because each command updates them
    /// incrementally.
    pub fn state_hash(&self) -> &StateHash {
        &self.state_hash
    }

    /// Computes a BLAKE2s-256 hash of all records in order. Replicas at the same index have the same hash.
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

    /// Flips a bit in the first user's name to simulate memory corruption.
    #[cfg(any(test, feature = "testing"))]
    pub fn corrupt_a_user(&mut self) {
        let (id, user) = self.tables.users.iter().next().map(|(id, user)| (id, user.clone())).expect("a user");
        let mut name = user.name.clone().into_bytes();
        *name.last_mut().expect("a name") ^= 1;
        let user = User { name: String::from_utf8(name).expect("ASCII"), ..User::clone(&user) };
        self.tables.users.insert(id, Arc::new(user));
    }

    /// Returns the log index of the last applied command, or 0 if there is none.
    pub fn index(&self) -> u64 {
        self.tables.clock.get(&()).map_or(0, |clock| clock.index)
    }

    /// Returns the cluster's time, which is the latest timestamp of any applied command.
    pub fn clock(&self) -> Time {
        self.tables.clock.get(&()).map_or(Time::default(), |clock| clock.time)
    }

    /// Returns the next time at which a [`Command::Tick`] is needed.
    pub fn next_due(&self) -> Option<Time> {
        apply::tick::next_due(self)
    }

    /// Returns the settings, or `None` before bootstrap.
    pub fn settings(&self) -> Option<&Arc<Settings>> {
        self.tables.settings.get(&())
    }

    /// Returns the tailnet's domain, which may be empty.
    pub fn base_domain(&self) -> &str {
        self.settings().map_or("", |settings| &settings.base_domain)
    }

    /// Returns the nodes that offer to be app connectors. The policy assigns their domains.
    pub fn app_connectors(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.indexes.app_connector.iter().filter_map(|id| self.node(*id))
    }

    /// Returns the server's keys, or `None` before bootstrap.
    pub fn server_keys(&self) -> Option<&Arc<ServerKeys>> {
        self.tables.server_keys.get(&())
    }

    /// Returns the import that populated this cluster, if any.
    pub fn imported(&self) -> Option<&Arc<Imported>> {
        self.tables.imports.get(&())
    }

    /// Returns the state of a certificate, or `None` if it has not been requested yet.
    pub fn certificate(&self, id: &CertificateId) -> Option<&Arc<Certificate>> {
        self.tables.certificates.get(id)
    }

    /// Returns all certificates that have been requested and not yet pruned.
    pub fn certificates(&self) -> impl Iterator<Item = (&CertificateId, &Arc<Certificate>)> + '_ {
        self.tables.certificates.iter()
    }

    /// Returns the current policy, or `None` if none has been set.
    pub fn policy(&self) -> Option<&Arc<PolicyText>> {
        self.tables.policy.get(&())
    }

    /// Returns the current policy's version, or 0 if there is none. Commands use it to detect stale decisions.
    pub fn policy_version(&self) -> u64 {
        self.policy().map_or(0, |p| p.version)
    }

    /// Returns the current policy followed by the earlier versions, newest first.
    pub fn policy_versions(&self) -> impl Iterator<Item = &Arc<PolicyText>> + '_ {
        self.policy().into_iter().chain(self.tables.policy_history.values().rev())
    }

    /// Returns a version of the policy, if it is still in the history.
    pub fn policy_of_version(&self, version: u64) -> Option<&Arc<PolicyText>> {
        self.policy().filter(|policy| policy.version == version).or_else(|| self.tables.policy_history.get(&version))
    }

    /// Returns all users, sorted by ID.
    pub fn users(&self) -> impl Iterator<Item = &Arc<User>> + '_ {
        self.tables.users.values()
    }

    pub fn user(&self, id: UserId) -> Option<&Arc<User>> {
        self.tables.users.get(&id)
    }

    pub fn refresh_token(&self, user: UserId) -> Option<&Arc<RefreshToken>> {
        self.tables.refresh_tokens.get(&user)
    }

    /// Returns all refresh tokens, sorted by user ID.
    pub fn refresh_tokens(&self) -> impl Iterator<Item = (UserId, &Arc<RefreshToken>)> + '_ {
        self.tables.refresh_tokens.iter().map(|(user, token)| (*user, token))
    }

    /// Looks up a user by name. A local user takes precedence over a provider's user with the same name.
    pub fn user_by_name(&self, name: &str) -> Option<&Arc<User>> {
        let first = (name.to_owned(), false, UserId(0));
        let (_, _, id) = self.indexes.user_by_name.range(first..).next().filter(|(found, ..)| found == name)?;
        self.user(*id)
    }

    /// Looks up a user by their identity at the provider.
    pub fn user_by_provider_id(&self, provider_id: &str) -> Option<&Arc<User>> {
        let first = (provider_id.to_owned(), UserId(0));
        let (found, id) = self.indexes.user_by_provider_id.range(first..).next()?;
        self.user(*id).filter(|_| found == provider_id)
    }

    /// Returns all nodes, sorted by ID.
    pub fn nodes(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.tables.nodes.values()
    }

    /// Returns the nodes that differ between two states, as pairs of the record in `self` and in `other`. The cost is
    /// proportional to the number of differences.
    pub fn differing_nodes<'s>(
        &'s self,
        other: &'s Self,
    ) -> impl Iterator<Item = (Option<&'s Node>, Option<&'s Node>)> + 's {
        self.tables.nodes.diff(&other.tables.nodes).into_iter().map(sides)
    }

    /// Returns the users that differ between two states. See [`State::differing_nodes`].
    pub fn differing_users<'s>(
        &'s self,
        other: &'s Self,
    ) -> impl Iterator<Item = (Option<&'s User>, Option<&'s User>)> + 's {
        self.tables.users.diff(&other.tables.users).into_iter().map(sides)
    }

    pub fn node_count(&self) -> usize {
        self.tables.nodes.len()
    }

    /// Returns how many nodes are [shown online](Self::is_shown_online). Scans the sessions without reading node
    /// records.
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

    /// Returns the nodes that are waiting for approval, sorted by ID.
    pub fn nodes_awaiting_approval(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.indexes.node_awaiting_approval.iter().filter_map(|id| self.node(*id))
    }

    pub fn node(&self, id: NodeId) -> Option<&Arc<Node>> {
        self.tables.nodes.get(&id)
    }

    pub fn node_by_key(&self, key: &NodeKey) -> Option<&Arc<Node>> {
        self.node(*self.indexes.node_by_key.get(key)?)
    }

    /// Returns the names of all nodes, without reading their records.
    pub fn node_names(&self) -> impl Iterator<Item = &str> + '_ {
        self.indexes.node_by_name.keys().map(|name| name.as_str())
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
        let (prefix, _) = self.tables.reservations.range(..=IpNet::from(address)).next_back()?;
        prefix.contains(&address).then_some(*prefix)
    }

    /// Returns true if this ID belonged to a node that has been deleted. IDs are never reused.
    pub fn is_deleted_node(&self, id: NodeId) -> bool {
        let last = self.tables.counters.get(&()).map_or(0, |counters| counters.nodes);
        (self.tailnet_id().id_base() + 1..=last).contains(&id.0) && self.node(id).is_none()
    }

    /// Returns a machine's nodes, one for each user who has logged in on it.
    pub fn nodes_of_machine(&self, key: &MachineKey) -> impl Iterator<Item = &Arc<Node>> + '_ {
        members(&self.indexes.node_of_machine, *key).filter_map(|id| self.node(id))
    }

    /// Returns a user's personal nodes.
    pub fn nodes_of_user(&self, user: UserId) -> impl Iterator<Item = &Arc<Node>> + '_ {
        members(&self.indexes.node_of_user, user).filter_map(|id| self.node(id))
    }

    /// Returns whether new nodes wait for an administrator's approval.
    pub fn requires_approval(&self) -> bool {
        match self.stored_setting(setting_names::DEVICES_APPROVAL) {
            Some(stored) => matches!(stored, super::StoredValue::Text(text) if text == "true"),
            None => self.tailnet().is_none() && self.replicas().any(|replica| replica.device_approval),
        }
    }

    /// Returns true if the node has a session.
    pub fn is_online(&self, node: NodeId) -> bool {
        self.sessions_of(node).next().is_some()
    }

    /// Returns true if peers see the node as online: it has a session and its key has not expired. An expired node's
    /// client stays connected but is unreachable.
    pub fn is_shown_online(&self, node: &Node) -> bool {
        !node.expired && self.is_online(node.id)
    }

    /// Returns all open sessions, sorted by node.
    pub fn sessions(&self) -> impl Iterator<Item = SessionId> + '_ {
        self.tables.sessions.keys().copied()
    }

    /// Returns the number of nodes in all tailnets whose only sessions are on this incarnation of a replica.
    pub fn online_only_at(&self, replica: ReplicaId, incarnation: u64) -> usize {
        self.all_tailnets().map(|tailnet| tailnet.own_nodes_only_at(replica, incarnation)).sum()
    }

    fn own_nodes_only_at(&self, replica: ReplicaId, incarnation: u64) -> usize {
        if !self.indexes.sessions_of_run.contains_key(&(replica, incarnation)) {
            return 0;
        }
        let is_in_run = |session: &SessionId| (session.replica, session.incarnation) == (replica, incarnation);
        let sessions: Vec<_> = self.sessions().map(|session| (session.node, is_in_run(&session))).collect();
        sessions.chunk_by(|a, b| a.0 == b.0).filter(|of_node| of_node.iter().all(|(_, in_run)| *in_run)).count()
    }

    /// Returns the replica ID and incarnation of each run that has open sessions in any tailnet.
    pub fn runs_with_sessions(&self) -> impl Iterator<Item = (ReplicaId, u64)> + '_ {
        let own = &self.indexes.sessions_of_run;
        own.keys().copied().chain(self.hosted.runs_with_sessions().filter(|run| !own.contains_key(run)))
    }

    /// Returns true if the node has a session that is on an available replica and has not failed a probe.
    pub fn is_reached(&self, node: NodeId) -> bool {
        let silent_in = self.node(node).and_then(|node| node.silent_in);
        self.sessions_of(node).any(|session| Some(session) != silent_in && !self.is_away(session))
    }

    /// Returns true if the session's node also has one on another available replica.
    pub fn has_session_elsewhere(&self, own: SessionId) -> bool {
        self.sessions_of(own.node).any(|other| other.replica != own.replica && !self.is_away(other))
    }

    fn is_away(&self, session: SessionId) -> bool {
        let replica = self.replica(session.replica).filter(|known| known.incarnation == session.incarnation);
        replica.is_some_and(|replica| replica.standing == Standing::Away)
    }

    /// Returns the format of the records. A replica must support it to apply the log.
    pub fn command_format(&self) -> u32 {
        self.tables.clock.get(&()).map_or(1, |clock| clock.format.max(1))
    }

    /// Returns a node's open sessions.
    pub fn sessions_of(&self, node: NodeId) -> impl Iterator<Item = SessionId> + '_ {
        self.tables.sessions.range(session_range(node)).map(|(id, _)| *id)
    }

    /// Returns the node's routes that are both advertised and approved, including exit routes.
    pub fn effective_routes(&self, node: &Node) -> Vec<IpNet> {
        let mut routes = apply::routes::effective_routes(node);
        routes.retain(|route| !self.is_node_address(route));
        routes
    }

    /// Returns true for a single address in the nodes' ranges. Serving it as a route would divert a node's traffic.
    fn is_node_address(&self, route: &IpNet) -> bool {
        route.prefix_len() == route.max_prefix_len()
            && self.settings().is_some_and(|settings| match route.addr().to_canonical() {
                IpAddr::V4(ip) => settings.prefix_v4.is_some_and(|prefix| prefix.contains(&ip)),
                IpAddr::V6(ip) => {
                    settings.prefix_v6.is_some_and(|prefix| prefix.contains(&ip)) && !addresses::is_4via6(ip)
                }
            })
    }

    /// Returns the exit route that was approved only because the other one was listed.
    pub fn implied_route(&self, node: NodeId) -> Option<IpNet> {
        self.tables.implied_routes.get(&node).map(|route| **route)
    }

    /// Returns the nodes that advertise this subnet route and are approved for it, sorted by ID.
    pub fn routers(&self, route: IpNet) -> impl Iterator<Item = NodeId> + '_ {
        members(&self.indexes.router, route)
    }

    /// Returns the approved subnet routes for which no router is working. Plain WireGuard peers are assumed to work.
    pub fn unavailable_routes(&self) -> BTreeSet<IpNet> {
        let works = |id| {
            let has_access = |node: &&Arc<Node>| self.authorize_applied(node).is_ok();
            self.node(id).filter(has_access).is_some_and(|node| node.wireguard.is_some() || self.is_reached(id))
        };
        let mut routes: BTreeSet<_> = self.indexes.router.iter().map(|(route, _)| *route).collect();
        routes.retain(|route| !self.routers(*route).any(works));
        routes
    }

    /// Returns the nodes that share an approved subnet route with another node, and can therefore fail over.
    pub fn redundant_routers(&self) -> BTreeSet<NodeId> {
        let routers = &self.indexes.router;
        let pairs = routers.iter().zip(routers.iter().skip(1));
        pairs.filter(|((one, _), (other, _))| one == other).flat_map(|((_, a), (_, b))| [*a, *b]).collect()
    }

    /// Returns the subnet routers and service hosts whose health decides where traffic goes.
    pub fn failover_candidates(&self) -> BTreeSet<NodeId> {
        self.redundant_routers().into_iter().chain(self.probed_service_hosts()).collect()
    }

    /// Returns the subnet routes for which this node is the primary router. Each route has at most one primary, and
    /// exit routes have none.
    pub fn primary_routes(&self, node: NodeId) -> Vec<IpNet> {
        let first = IpNet::V4(Default::default());
        let from_first = self.indexes.primary_of_node.range((node, first)..);
        from_first.take_while(|(n, _)| *n == node).map(|(_, route)| *route).collect()
    }

    /// Returns a subnet route's primary router.
    pub fn primary_router(&self, route: IpNet) -> Option<NodeId> {
        self.tables.primaries.get(&route).map(|node| **node)
    }

    /// Returns all auth keys, sorted by ID.
    pub fn pre_auth_keys(&self) -> impl Iterator<Item = &Arc<PreAuthKey>> + '_ {
        self.tables.pre_auth_keys.values()
    }

    pub fn pre_auth_key(&self, id: AuthKeyId) -> Option<&Arc<PreAuthKey>> {
        self.tables.pre_auth_keys.get(&id)
    }

    pub fn pre_auth_key_by_prefix(&self, prefix: &str) -> Option<&Arc<PreAuthKey>> {
        self.pre_auth_key(*self.indexes.auth_key_by_prefix.get(prefix)?)
    }

    /// Returns how many nodes have logged in with an auth key, including deleted ones. Returns `None` for a reusable key
    /// that was imported or is older than format 10, because its earlier uses are unknown.
    pub fn auth_key_uses(&self, key: &PreAuthKey) -> Option<u64> {
        if key.reusable { self.tables.auth_key_uses.get(&key.id).map(|uses| **uses) } else { Some(key.used.into()) }
    }

    /// Returns the number of existing nodes whose last login used an auth key.
    pub fn auth_key_node_count(&self, id: AuthKeyId) -> usize {
        members(&self.indexes.node_of_auth_key, id).count()
    }

    /// Returns all API keys, sorted by ID.
    pub fn api_keys(&self) -> impl Iterator<Item = &Arc<ApiKey>> + '_ {
        self.tables.api_keys.values()
    }

    pub fn api_key(&self, id: ApiKeyId) -> Option<&Arc<ApiKey>> {
        self.tables.api_keys.get(&id)
    }

    pub fn api_key_by_prefix(&self, prefix: &str) -> Option<&Arc<ApiKey>> {
        self.api_key(*self.indexes.api_key_by_prefix.get(prefix)?)
    }

    /// Returns all console sessions and links, sorted by ID.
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

    /// Returns all invitations, sorted by ID. May include expired ones.
    pub fn invitations(&self) -> impl Iterator<Item = &Arc<Invitation>> + '_ {
        self.tables.invitations.values()
    }

    pub fn invitation(&self, id: &str) -> Option<&Arc<Invitation>> {
        self.tables.invitations.get(id)
    }

    /// Returns the deadline for repeating a node's login with its single-use auth key. The deadline may have passed.
    /// The node's first map request removes it.
    pub fn login_retry_deadline(&self, node: NodeId) -> Option<Time> {
        self.tables.login_retry_deadlines.get(&node).map(|deadline| **deadline)
    }

    /// Returns the node's ACME challenge responses, sorted by expiry.
    pub fn acme_challenges(&self, node: NodeId) -> &[AcmeChallenge] {
        self.tables.acme_challenges.get(&node).map_or(&[], |known| &known.challenges)
    }

    /// Returns the audit log entries, newest first.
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

    /// Returns the pending logins, including decided ones that have not been deleted yet.
    pub fn logins(&self) -> impl Iterator<Item = &Arc<PendingLogin>> + '_ {
        self.tables.logins.values()
    }

    pub fn login(&self, id: &AuthId) -> Option<&Arc<PendingLogin>> {
        self.tables.logins.get(id)
    }

    /// Returns how many seconds after `now` another login from `source` (see [`login_source`]) can be accepted, or
    /// `None` if it can be accepted now. `per_source` limits the source's undecided logins, and `total` limits all
    /// stored logins.
    pub fn wait_for_login(&self, now: Time, source: IpAddr, per_source: usize, total: usize) -> Option<u64> {
        let first = (source, Time(i64::MIN), AuthId::lowest());
        let of_source = self.indexes.waiting_login.range(first..).take_while(|(other, _, _)| *other == source);
        let deadlines = of_source.map(|(_, deadline, _)| *deadline).chain(joining::superseded::deadlines(self, source));
        let mut waiting = 0;
        let oldest = deadlines.take(per_source).inspect(|_| waiting += 1).min();
        let free_at = match self.tables.logins.len() {
            _ if waiting >= per_source => oldest,
            kept if kept >= total => self.indexes.login_deadline.get_min().map(|(deadline, _)| *deadline),
            _ => return None,
        };
        // With a limit of zero, there may be no login to wait for.
        let free_at = free_at.unwrap_or(now);
        Some(free_at.since(now).as_secs() + 1)
    }

    /// Returns the SSH checks, including decided ones that have not been deleted yet.
    pub fn ssh_checks(&self) -> impl Iterator<Item = &Arc<SshCheck>> + '_ {
        self.tables.ssh_checks.values()
    }

    pub fn ssh_check(&self, id: &AuthId) -> Option<&Arc<SshCheck>> {
        self.tables.ssh_checks.get(id)
    }

    /// Returns the approval for SSH sessions from one node to another, unless either has changed owner. The approval
    /// may have expired.
    pub fn ssh_approval(&self, source: NodeId, destination: NodeId) -> Option<&Arc<SshApproval>> {
        let approval = self.tables.ssh_approvals.get(&(source, destination))?;
        let is_owned = |node: NodeId, owner: &Owner| self.node(node).is_some_and(|node| node.owner == *owner);
        let (from, to) = (&approval.source_owner, &approval.destination_owner);
        (is_owned(source, from) && is_owned(destination, to)).then_some(approval)
    }

    /// Returns all replicas, sorted by ID.
    pub fn replicas(&self) -> impl Iterator<Item = &Arc<Replica>> + '_ {
        self.tables.replicas.values()
    }

    pub fn replica(&self, id: ReplicaId) -> Option<&Arc<Replica>> {
        self.tables.replicas.get(&id)
    }
}

/// Returns the old and new record from a diff entry.
fn sides<K, V>((_, old, new): Difference<'_, K, Arc<V>>) -> (Option<&V>, Option<&V>) {
    (old.map(Arc::as_ref), new.map(Arc::as_ref))
}

/// Returns the nodes that an index lists under `key`.
pub(super) fn members<K: Ord + Copy>(set: &OrdSet<(K, NodeId)>, key: K) -> impl Iterator<Item = NodeId> + '_ {
    set.range((key, NodeId(0))..=(key, NodeId(u64::MAX))).map(|(_, id)| *id)
}

/// Returns the range that covers all of a node's session IDs.
pub(super) fn session_range(node: NodeId) -> RangeInclusive<SessionId> {
    let bound = |n: u64| SessionId { node, replica: ReplicaId(n), incarnation: n, number: n };
    bound(0)..=bound(u64::MAX)
}
