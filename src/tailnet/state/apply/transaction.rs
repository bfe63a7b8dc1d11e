//! The transaction through which a command reads and writes the state.

use super::undo_log::UndoLog;
use crate::bookkeeping::{Clock, Counters};
use crate::generation::{self, Takeover};
use crate::node::session::session_range;
use crate::node::{former_names, names, routes};
use crate::people::operators::Operators;
use crate::restoration::{self, CopyStatus};
use crate::table::{
    ClockTable, CountersTable, Nodes, RefreshTokens, RowKey, Sessions, Table, stored_key, stored_value,
};
use crate::tailnets::{Directory, HostedChanges};
use crate::write_set::WriteSet;
use crate::{
    Actor, Applied, Caller, Change, Credential, LoginDecision, Node, NodeChange, NodeId, Origin, Outcome, Owner,
    RefreshToken, Refused, Row, SshVerdict, State, TailnetId, Time, UserId, clock, dns, lock, migrate, service,
    settings, sharing, table,
};
use serde::Serialize;
use std::any::Any;
use std::collections::BTreeMap;
use std::ops::{Bound, Deref};
use std::sync::Arc;

/// How many writes are encoded and hashed together. The old values of a large command are never all in memory.
const WRITES_PER_BATCH: usize = 64;

/// A command that is being applied. Dereferences to [`State`] for reads.
pub(crate) struct Transaction<'a> {
    state: &'a mut State,
    undo: UndoLog,
    index: u64,
    clock: Clock,
    /// Indexed by stored key.
    written: BTreeMap<Vec<u8>, WrittenRecord>,
    /// Whether `written` may have keys of each table. Every command asks about dozens of tables, and writes a few.
    written_tables: [bool; 256],
    touched: WriteSet,
    /// The record that was last passed to [`Self::put_moved`].
    moved: Option<Arc<dyn StoredRecord>>,
    /// The caller that proposed the command.
    pub caller: Caller,
    pub rank: Rank,
    /// The people and credentials behind the caller, if it is a cluster operator in a hosted tailnet.
    pub operators: Operators,
    /// The users that this command has merged into others.
    pub merged: Vec<UserId>,
    /// The user about whose assets an admin has decided in this command.
    pub offboarded: Option<UserId>,
    /// The changes that other tailnets have yet to follow.
    pub share_events: Vec<sharing::ShareEvent>,
    /// The status of the whole cluster before this command, also in a hosted tailnet.
    pub copy_status: CopyStatus,
    /// The restore or recovery that created the whole cluster, also in a hosted tailnet.
    pub takeover: Option<Takeover>,
    hosted_writes: Vec<Write>,
    hosted_changes: HostedChanges,
}

/// A stored record before and after a write. `None` means that the record is absent.
pub(crate) struct Write {
    pub key: Vec<u8>,
    pub before: Option<Vec<u8>>,
    pub after: Option<Vec<u8>>,
}

impl Write {
    pub fn inserting(row: Row) -> Self {
        Self { key: row.key, before: None, after: row.value }
    }

    /// Returns the change in stored bytes.
    pub fn growth(&self) -> i64 {
        let size = |value: &Option<Vec<u8>>| value.as_ref().map_or(0, |value| (self.key.len() + value.len()) as i64);
        size(&self.after) - size(&self.before)
    }
}

/// The kinds of callers that the state's rules distinguish.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rank {
    Admin,
    /// An API caller with a lower role or limited scopes.
    Operator,
    /// A node, a member or one of the cluster's own tasks.
    Other,
}

impl Rank {
    pub fn of(origin: Option<&Origin>, credential: Option<&Credential>) -> Self {
        match origin.and_then(|origin| origin.actor.as_ref()) {
            // Callers on the Unix socket have no credential.
            Some(Actor::Operator(_)) if credential.is_none_or(Credential::is_admin) => Self::Admin,
            Some(Actor::Operator(_)) => Self::Operator,
            Some(Actor::Member(_) | Actor::Tagged(_)) | None => Self::Other,
        }
    }
}

/// A written record's original and current value. `None` means that the record is absent.
struct WrittenRecord {
    before: Option<Arc<dyn StoredRecord>>,
    now: Option<Arc<dyn StoredRecord>>,
}

/// A type-erased record that can be serialized for storage.
trait StoredRecord: Any + Send + Sync {
    fn value(&self) -> Vec<u8>;
}

impl<R: Serialize + Any + Send + Sync> StoredRecord for R {
    fn value(&self) -> Vec<u8> {
        stored_value(self)
    }
}

impl Deref for Transaction<'_> {
    type Target = State;
    fn deref(&self) -> &State {
        self.state
    }
}

impl<'a> Transaction<'a> {
    /// Starts a transaction and advances the clock.
    pub fn begin(state: &'a mut State, index: u64, time: Time, format: u32) -> Self {
        let clock = state.tables.clock.get(&()).map_or(Clock::default(), |clock| **clock).next(index, time, format);
        let (undo, written, touched) = Default::default();
        let (copy_status, takeover) = (restoration::status(state), generation::takeover(state));
        let mut txn = Self {
            state,
            undo,
            index,
            clock,
            written,
            written_tables: [false; 256],
            touched,
            moved: None,
            caller: Caller::default(),
            rank: Rank::Other,
            operators: Operators::default(),
            merged: Vec::new(),
            offboarded: None,
            share_events: Vec::new(),
            copy_status,
            takeover,
            hosted_writes: Vec::new(),
            hosted_changes: Vec::new(),
        };
        txn.advance_clock();
        txn
    }

    fn advance_clock(&mut self) {
        let format = self.command_format();
        self.put::<ClockTable>((), self.clock);
        clock::record_jump(self);
        migrate::convert(self, format);
    }

    /// Returns the cluster's time for this command.
    pub fn now(&self) -> Time {
        self.clock.time
    }

    /// Replaces the hosted tailnets after a change to one of them.
    pub fn replace_hosted(
        &mut self,
        directory: Directory,
        writes: impl Iterator<Item = Write>,
        changes: (TailnetId, Vec<Change>),
    ) {
        self.undo.add_hosted(std::mem::replace(&mut *self.state.hosted, directory));
        self.hosted_writes.extend(writes);
        self.hosted_changes.push(changes);
    }

    /// Moves the clock back. The leader clock is unaffected, so inactivity timers keep their remaining time.
    pub fn rewind_clock(&mut self, time: Time) {
        let leaderless = time.0.saturating_sub(self.clock.leader_time().0);
        self.clock = Clock { time, leaderless, ..self.clock };
        // Clients mark peers as expired by the server's time, and only a full map undoes that.
        crate::write_set::all_maps(&mut self.touched, &());
        self.put::<ClockTable>((), self.clock);
    }

    /// Returns true if the command has written to any of these tables.
    pub fn has_written(&self, tables: &[u8]) -> bool {
        self.written.keys().any(|key| tables.contains(&key[0]))
    }

    /// Returns the time on the leader clock, which pauses while there is no leader.
    pub fn leader_time(&self) -> Time {
        self.clock.leader_time()
    }

    /// Runs `change`, and rolls back its writes if it fails. Must be called before any other write.
    pub fn attempt(&mut self, change: impl FnOnce(&mut Self) -> Outcome) -> Outcome {
        let outcome = change(self);
        if outcome.is_err() {
            *self.state = self.before().clone();
            self.written.clear();
            (self.share_events, self.hosted_writes, self.hosted_changes) = Default::default();
            self.touched = WriteSet::default();
            self.advance_clock();
        }
        outcome
    }

    /// Writes a record, unless it is unchanged.
    pub fn put<T: Table>(&mut self, key: T::Key, record: T::Record) {
        let old = T::get(&self.state.tables, &key);
        if old.as_deref() == Some(&record) {
            return;
        }
        self.write::<T>(key, old, Some(Arc::new(record)));
    }

    /// Writes a large record that this command removes from another row, so that it is shared and encoded only once.
    pub fn put_moved<T: Table>(&mut self, key: T::Key, record: Arc<T::Record>) {
        self.moved = Some(record.clone() as Arc<dyn StoredRecord>);
        let old = T::get(&self.state.tables, &key);
        self.write::<T>(key, old, Some(record));
    }

    /// Deletes a record if it exists, with the rows that are declared to be part of it.
    pub fn delete<T: Table>(&mut self, key: &T::Key) {
        let Some(old) = T::get(&self.state.tables, key) else { return };
        self.write::<T>(key.clone(), Some(old), None);
        table::lifecycle::cascade(self, T::NUMBER, &|| key.bytes());
    }

    fn write<T: Table>(&mut self, key: T::Key, old: Option<Arc<T::Record>>, new: Option<Arc<T::Record>>) {
        T::touch(&mut self.touched, &key);
        if self.touched.has_node_context() || self.touched.lock || self.touched.policy {
            // Capture the original state for `context_before`, and because undoing a write can restore neither the
            // lock's log nor the cached names of the policy.
            self.before();
        }
        self.undo.add::<T>(&key, &old, &new);
        let stored = |record: &Option<Arc<T::Record>>| record.clone().map(|record| record as Arc<dyn StoredRecord>);
        self.record_write(stored_key::<T>(&key), stored(&old), stored(&new));
        T::replace(self.state, key, old.as_deref(), new);
    }

    fn record_write(
        &mut self,
        key: Vec<u8>,
        before: Option<Arc<dyn StoredRecord>>,
        now: Option<Arc<dyn StoredRecord>>,
    ) {
        self.written_tables[usize::from(key[0])] = true;
        // Keep the `before` value from the first write.
        self.written
            .entry(key)
            .and_modify(|written| written.now = now.clone())
            .or_insert(WrittenRecord { before, now });
    }

    /// Modifies an existing node.
    pub fn edit_node(&mut self, id: NodeId, edit: impl FnOnce(&mut Node)) -> Result<(), Refused> {
        let old = self.node(id).cloned().ok_or(Refused::NodeNotFound)?;
        let mut node = Node::clone(&old);
        edit(&mut node);
        if node.given_name != old.given_name {
            former_names::remember(self, &old);
        }
        self.put::<Nodes>(id, node);
        Ok(())
    }

    /// Returns a number that identifies this command among all that the tailnet has applied, on any cluster.
    pub fn serial(&self) -> u64 {
        self.index + self.tables.counters.get(&()).map_or(0, |counters| counters.serial_offset)
    }

    /// Returns an ID for a new record. A tailnet that 0.4.0 moved to a younger cluster can already have later ones.
    pub fn new_id(&self, is_taken: impl Fn(u64) -> bool) -> u64 {
        (self.serial()..).find(|id| !is_taken(*id)).unwrap_or_default()
    }

    /// Updates the counters.
    pub fn update_counters<R>(&mut self, change: impl FnOnce(&mut Counters) -> R) -> R {
        let mut counters = self.tables.counters.get(&()).map_or(Counters::default(), |c| **c);
        let result = change(&mut counters);
        self.put::<CountersTable>((), counters);
        result
    }

    /// Returns a label for a host name that is not reserved, and that no other node, service or DNS record uses.
    pub fn choose_name(&mut self, base: &str, owner: &Owner) -> String {
        if self.is_former_holder(base, owner)
            && dns::apply::is_only_target(self, base)
            && self.node_by_name(base).is_none()
        {
            return base.into();
        }
        let mut names = std::mem::take(&mut self.state.indexes.names);
        let is_taken =
            |name: &str| self.indexes.node_by_name.contains_key(name) || dns::apply::is_unavailable(self, name);
        let mut name = names.choose(base, is_taken);
        // The cached suffixes apply to all owners, so they cannot skip these names.
        if self.is_name_withheld(&name, owner) {
            let mut numbered = (1..).map(|number| names::numbered(base, number));
            name = numbered.find(|name| !is_taken(name) && !self.is_name_withheld(name, owner)).unwrap_or_default();
        }
        self.state.indexes.names = names;
        name
    }

    /// Returns the keys of the records that this command has written so far.
    pub fn touched(&self) -> &WriteSet {
        &self.touched
    }

    /// Returns the keys of a table's records that this command has written so far.
    pub fn written_keys<T: Table>(&self) -> impl Iterator<Item = T::Key> {
        let from_table = || self.written.range::<[u8], _>((Bound::Included([T::NUMBER].as_slice()), Bound::Unbounded));
        let rows = self.written_tables[usize::from(T::NUMBER)].then(from_table).unwrap_or_default();
        let keys = rows.map_while(|(key, _)| key.strip_prefix(&[T::NUMBER]));
        keys.filter_map(RowKey::read)
    }

    /// Returns the stored keys of the records that this command has written so far.
    pub fn written_rows(&self) -> impl Iterator<Item = &[u8]> {
        self.written.keys().map(Vec::as_slice)
    }

    /// Returns the nodes whose records or sessions this command wrote.
    pub fn touched_nodes(&self) -> Vec<NodeId> {
        self.touched.nodes.iter().copied().collect()
    }

    /// Returns the users whose records this command wrote.
    pub fn touched_users(&self) -> Vec<UserId> {
        self.touched.users.iter().copied().collect()
    }

    /// Returns the state before this command. Frequent commands should use the cheaper [`Self::record_before`].
    pub fn before(&self) -> &State {
        self.undo.before(self.state)
    }

    /// Returns a record as it was before this command.
    pub fn record_before<T: Table>(&self, key: &T::Key) -> Option<Arc<T::Record>> {
        let Some(written) = self.written.get(&stored_key::<T>(key)) else {
            return T::get(&self.state.tables, key);
        };
        let record: Arc<dyn Any + Send + Sync> = written.before.clone()?;
        Some(record.downcast().expect("the key's table number should determine the record type"))
    }

    /// Returns a state with the users, settings, DNS records and primary routers as they were before this command.
    fn context_before(&self) -> &State {
        if self.touched.has_node_context() { self.before() } else { self.state }
    }

    /// Returns true if the node had a session before this command.
    pub fn was_online(&self, node: NodeId) -> bool {
        let written = self.touched.sessions.range(session_range(node)).copied();
        written.chain(self.sessions_of(node)).any(|session| self.record_before::<Sessions>(&session).is_some())
    }

    /// Marks a node as possibly changed for its peers, even if its record was not written.
    pub fn touch_node(&mut self, id: NodeId) {
        self.touched.nodes.insert(id);
    }

    /// Marks all nodes as possibly changed.
    pub fn touch_all_nodes(&mut self) {
        self.touched.nodes.extend(self.state.tables.nodes.keys());
    }

    /// Reports a [`Change::PolicyChanged`], even if its text is the same, and a change to the users whose groups may differ.
    pub fn touch_policy(&mut self, users: Vec<UserId>) {
        self.touched.users.extend(users);
        self.touched.policy = true;
    }

    /// Reports a [`Change::FunnelChanged`] if the ingresses are enabled, even if none of its records was written.
    pub fn touch_funnel(&mut self) {
        self.touched.funnel |= self.state.is_ingress_enabled();
    }

    /// Updates the state hash, and returns the changes and the rows to store.
    pub fn finish(mut self, outcome: Outcome) -> (Applied, HostedChanges) {
        let (writes, changes) = self.settle();
        let mut writes = writes.chain(self.hosted_writes).peekable();
        let mut rows = Vec::with_capacity(writes.size_hint().0);
        while writes.peek().is_some() {
            let batch: Vec<Write> = writes.by_ref().take(WRITES_PER_BATCH).collect();
            self.state.state_hash.follow(&batch);
            rows.extend(batch.into_iter().map(|write| Row { key: write.key, value: write.after }));
        }
        (Applied { outcome, changes, rows }, self.hosted_changes)
    }

    /// Completes a transaction in a hosted tailnet, whose records the root stores.
    pub fn into_writes(mut self) -> (Vec<Write>, Vec<Change>) {
        let (writes, changes) = self.settle();
        (writes.collect(), changes)
    }

    /// Elects primary routers and service hosts, and returns all writes and changes. Writes are encoded on demand.
    fn settle(&mut self) -> (impl Iterator<Item = Write> + use<>, Vec<Change>) {
        settings::derived::reconcile(self);
        routes::elect(self);
        service::approvals::reconcile(self);
        let changes = self.changes();
        let moved = self.moved.take().map(|record| (record.value(), record));
        let encode = move |record: Option<Arc<dyn StoredRecord>>| {
            record.map(|record| match &moved {
                Some((value, shared)) if Arc::ptr_eq(shared, &record) => value.clone(),
                _ => record.value(),
            })
        };
        let write =
            move |(key, WrittenRecord { before, now })| Write { key, before: encode(before), after: encode(now) };
        let mut written = std::mem::take(&mut self.written);
        // A record that this command created and deleted was never stored.
        written.retain(|_, record| record.before.is_some() || record.now.is_some());
        (written.into_iter().map(write), changes)
    }

    fn changes(&mut self) -> Vec<Change> {
        let mut changes = Vec::new();
        let (added, rest) = self.node_changes();
        let touched = &self.touched;
        if touched.settings {
            let versions = self.record_before::<crate::table::SettingsTable>(&()).zip(self.settings());
            let is_minor =
                !touched.all_maps && versions.is_some_and(|(old, new)| old != *new && old.gives_same_names(new));
            changes.push(if is_minor { Change::LifetimesChanged } else { Change::SettingsChanged });
        }
        changes.extend(touched.stored_settings.then_some(Change::StoredSettingsChanged));
        changes.extend(touched.policy.then_some(Change::PolicyChanged));
        changes.extend(touched.funnel.then_some(Change::FunnelChanged));
        changes.extend(touched.replicas.iter().copied().map(Change::ReplicasChanged));
        changes.extend(touched.users.iter().copied().map(Change::UserChanged));
        changes.extend(added);
        changes.extend(rest);
        changes.extend(touched.lock.then_some(Change::LockChanged));
        changes.extend(touched.postures.iter().copied().map(Change::PostureChanged));
        changes.extend(service::approvals::changes(self));
        let changes_dns = |change| {
            dns::apply::depends_on(self.context_before(), change, |id| self.record_before::<Nodes>(&id))
                || dns::apply::depends_on(self, change, |id| self.node(id).cloned())
        };
        if touched.dns || changes.iter().any(changes_dns) {
            changes.push(Change::DnsChanged);
        }
        for &session in &touched.sessions {
            if self.record_before::<Sessions>(&session).is_some() && !self.tables.sessions.contains_key(&session) {
                changes.push(Change::SessionClosed(session));
            }
        }
        for id in &touched.logins {
            let verdict = self.login(id).map(|login| login.verdict);
            if verdict != Some(LoginDecision::Waiting) {
                changes.push(Change::LoginDecided(id.clone()));
            }
        }
        for id in &touched.ssh_checks {
            if self.ssh_check(id).is_none_or(|check| check.verdict != SshVerdict::Waiting) {
                changes.push(Change::LoginDecided(id.clone()));
            }
        }
        changes
    }

    /// Returns the node additions and the other node changes. Sets the version of each node with a visible change to
    /// this command's index.
    fn node_changes(&mut self) -> (Vec<Change>, Vec<Change>) {
        let (mut added, mut rest) = (Vec::new(), Vec::new());
        for id in self.touched_nodes() {
            let (old, new) = (self.record_before::<Nodes>(&id), self.node(id).cloned());
            match (old, new) {
                (None, None) => {}
                (Some(_), None) => rest.push(Change::NodeRemoved(id)),
                (None, Some(new)) => {
                    added.push(Change::NodeAdded(id));
                    self.set_version(&new);
                }
                (Some(old), Some(new)) => {
                    let what = self.difference(&old, &new);
                    if !what.is_empty() {
                        rest.push(Change::NodeChanged { node: id, what });
                        self.set_version(&new);
                    }
                }
            }
        }
        (added, rest)
    }

    fn set_version(&mut self, node: &Node) {
        if node.version != self.index {
            self.put::<Nodes>(node.id, Node { version: self.index, ..node.clone() });
        }
    }

    /// Returns true if the user's grace period started or ended. The node's client displays the deadline.
    fn login_deadline_changed(&self, node: &Node) -> bool {
        let Owner::User(user) = node.owner else { return false };
        let deadline = |token: Option<&Arc<RefreshToken>>| Some(token?.grace?.deadline);
        deadline(self.record_before::<RefreshTokens>(&user).as_ref()) != deadline(self.refresh_token(user))
    }

    fn difference(&self, old: &Node, new: &Node) -> NodeChange {
        let id = new.id;
        let (online, before) = (self.is_online(id), self.context_before());
        NodeChange {
            online: self.was_online(id) != online || (!online && old.last_seen != new.last_seen),
            endpoints: old.endpoints != new.endpoints,
            home_derp: old.hostinfo.preferred_derp.unwrap_or(0) != new.hostinfo.preferred_derp.unwrap_or(0),
            disco_key: old.disco_key != new.disco_key,
            key: (old.node_key, old.expiry, old.expired) != (new.node_key, new.expiry, new.expired)
                || lock::nodes::has_new_signature(self, id),
            record: !same_record(old, new)
                || (old.awaits_approval, before.is_authorized(old)) != (new.awaits_approval, self.is_authorized(new))
                || (old.rejected, &old.rejected_routes) != (new.rejected, &new.rejected_routes)
                || self.login_deadline_changed(new)
                || routes::effective_routes(old) != routes::effective_routes(new)
                || before.primary_routes(id) != self.primary_routes(id),
        }
    }
}

/// Returns true if the differences between two versions of a node don't require resending the whole record to peers.
fn same_record(old: &Node, new: &Node) -> bool {
    let shown = |node: &Node| (node.ipv4, node.ipv6, node.cap_ver, node.machine_key, node.created);
    let (a, b) = (&old.hostinfo, &new.hostinfo);
    shown(old) == shown(new)
        && old.owner == new.owner
        && old.wireguard == new.wireguard
        && old.given_name == new.given_name
        && (&a.hostname, &a.os, &a.ipn_version) == (&b.hostname, &b.os, &b.ipn_version)
        && (&a.routable_ips, &a.request_tags) == (&b.routable_ips, &b.request_tags)
        && (a.json == b.json || old.differs_only_in_services_hash(new))
}
