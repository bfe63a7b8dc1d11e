//! The hosted tailnets' states, and the indexes that span them.
//!
//! A hosted record is stored under [`ROW_PREFIX`], the tailnet's ID, and the key that it would have in the root.

use super::Claim;
use crate::apply::Write;
use crate::ordered::{OrdMap, OrdSet};
use crate::table::{Nodes, PolicyTable, RowKey, Table, Tables};
use crate::{LoadError, Node, NodeId, ReplicaId, Row, State, TailnetId, Time, table, tailnets};
use quorumscale_tailcfg::{MachineKey, NodeKey};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The first byte of a hosted record's key. It sorts after the numbers of all tables.
pub(crate) const ROW_PREFIX: u8 = 200;

#[derive(Clone, Debug, Default)]
pub(crate) struct Directory {
    tailnets: OrdMap<TailnetId, Hosted>,
    claims: OrdMap<Claim, TailnetId>,
    machines: OrdSet<(MachineKey, TailnetId)>,
    deadlines: OrdSet<(Time, TailnetId)>,
    /// The number of tailnets with sessions on each run of a replica.
    runs: OrdMap<(ReplicaId, u64), u64>,
    /// The tailnets that may share nodes with another.
    sharing: OrdSet<TailnetId>,
}

#[derive(Clone, Debug, Default)]
struct Hosted {
    state: Arc<State>,
    stored_bytes: u64,
    counted_bytes: u64,
    deadline: Option<Time>,
}

pub(super) fn stored_key(id: TailnetId, key: &[u8]) -> Vec<u8> {
    [&[ROW_PREFIX], &id.0.to_be_bytes()[..], key].concat()
}

fn prefixed(id: TailnetId, row: Row) -> Row {
    Row { key: stored_key(id, &row.key), value: row.value }
}

impl Directory {
    /// Splits the stored key of a hosted record into its tailnet and its key there.
    pub fn split_key(key: &[u8]) -> Option<(TailnetId, &[u8])> {
        let (id, rest) = key.strip_prefix(&[ROW_PREFIX])?.split_at_checked(8)?;
        (!rest.is_empty()).then_some((TailnetId(u64::read(id)?), rest))
    }

    pub fn len(&self) -> usize {
        self.tailnets.len()
    }

    pub fn next_due(&self) -> Option<Time> {
        self.deadlines.get_min().map(|(time, _)| *time)
    }

    pub(super) fn due(&self, now: Time) -> impl Iterator<Item = TailnetId> {
        self.deadlines.iter().take_while(move |(time, _)| *time <= now).map(|(_, id)| *id)
    }

    pub fn runs_with_sessions(&self) -> impl Iterator<Item = (ReplicaId, u64)> {
        self.runs.keys().copied()
    }

    pub(crate) fn domains(&self) -> impl Iterator<Item = (&str, TailnetId)> {
        self.claims.iter().map_while(|(claim, id)| match claim {
            Claim::Domain(domain) => Some((domain.as_str(), *id)),
            _ => None,
        })
    }

    /// Replaces a tailnet's state, which `writes` have produced. `None` removes the tailnet. Returns its new claims.
    pub(super) fn replace(&mut self, id: TailnetId, state: Option<State>, writes: &[Write]) -> Vec<Claim> {
        let old = self.tailnets.get(&id).cloned().unwrap_or_default();
        let is_kept = state.is_some();
        let new = Arc::new(state.unwrap_or_default());
        let claims = |state| writes.iter().flat_map(|write| Claim::of_row(state, &write.key)).collect::<BTreeSet<_>>();
        let (before, after) = (claims(&old.state), claims(&new));
        before.difference(&after).for_each(|claim| _ = self.claims.remove(claim));
        let added: Vec<_> = after.difference(&before).cloned().collect();
        self.claims.extend(added.iter().map(|claim| (claim.clone(), id)));
        for write in writes {
            self.reindex_row(id, &old.state, &new, &write.key);
        }
        let stored_bytes = old.stored_bytes.saturating_add_signed(writes.iter().map(Write::growth).sum());
        let counted = writes.iter().filter(|write| tailnets::apply::is_counted(write)).map(Write::growth);
        self.reindex(id, &old, &new, stored_bytes, old.counted_bytes.saturating_add_signed(counted.sum()));
        if !is_kept {
            self.tailnets.remove(&id);
        }
        added
    }

    fn reindex_row(&mut self, id: TailnetId, old: &State, new: &State, key: &[u8]) {
        match key[0] {
            Nodes::NUMBER | table::StrandedClients::NUMBER => {
                let machine = |state: &State| match key[0] {
                    Nodes::NUMBER => Some(state.node(NodeId::read(&key[1..])?)?.machine_key),
                    _ => Some(state.tables.stranded_clients.get(&String::read(&key[1..])?)?.machine_key),
                };
                let (before, after) = (machine(old), machine(new));
                if before != after {
                    let is_known = |machine: &MachineKey| {
                        new.nodes_of_machine(machine).next().is_some()
                            || new.tables.stranded_clients.contains_key(&machine.to_string())
                    };
                    let unused = before.filter(|machine| !is_known(machine));
                    unused.into_iter().for_each(|machine| _ = self.machines.remove(&(machine, id)));
                    self.machines.extend(after.map(|machine| (machine, id)));
                }
            }
            PolicyTable::NUMBER | table::Shares::NUMBER | table::ReceivedShares::NUMBER | table::Guests::NUMBER => {
                _ = if new.may_share() { self.sharing.insert(id) } else { self.sharing.remove(&id) };
            }
            _ => {}
        }
    }

    fn reindex(&mut self, id: TailnetId, old: &Hosted, new: &Arc<State>, stored_bytes: u64, counted_bytes: u64) {
        let deadline = new.next_due().into_iter().chain(new.purge_time()).min();
        if deadline != old.deadline {
            old.deadline.into_iter().for_each(|time| _ = self.deadlines.remove(&(time, id)));
            self.deadlines.extend(deadline.map(|time| (time, id)));
        }
        let (before, after) = (&old.state.indexes.sessions_of_run, &new.indexes.sessions_of_run);
        for run in before.keys().filter(|run| !after.contains_key(*run)) {
            if let Some(count @ 2..) = self.runs.remove(run) {
                self.runs.insert(*run, count - 1);
            }
        }
        for run in after.keys().filter(|run| !before.contains_key(*run)) {
            *self.runs.get_or_default(*run) += 1;
        }
        self.tailnets.insert(id, Hosted { state: new.clone(), stored_bytes, counted_bytes, deadline });
    }

    /// Returns all records, sorted by stored key.
    pub fn rows(&self) -> impl Iterator<Item = Row> + '_ {
        self.tailnets.iter().flat_map(|(id, hosted)| hosted.state.tables.rows().map(|row| prefixed(*id, row)))
    }

    /// Returns the rows that turn `earlier` into this directory.
    pub fn rows_since(&self, earlier: &Self) -> Vec<Row> {
        let empty = Tables::default();
        let ids: BTreeSet<_> = self.tailnets.keys().chain(earlier.tailnets.keys()).copied().collect();
        let of_tailnet = |id| {
            let [before, after] = [earlier, self].map(|all| all.tailnets.get(&id).map(|hosted| &hosted.state));
            let is_same = before.zip(after).is_some_and(|(before, after)| Arc::ptr_eq(before, after));
            let [before, after] = [before, after].map(|state| state.map_or(&empty, |state| &state.tables));
            let rows = if is_same { Vec::new() } else { after.rows_since(before) };
            rows.into_iter().map(move |row| prefixed(id, row))
        };
        ids.into_iter().flat_map(of_tailnet).collect()
    }

    /// Returns the records of the tables with these names.
    pub fn rows_of(&self, kinds: &[&str]) -> Vec<Row> {
        let mut rows = Vec::new();
        for (id, hosted) in &self.tailnets {
            rows.extend(hosted.state.tables.rows_of(kinds).into_iter().map(|row| prefixed(*id, row)));
        }
        rows
    }

    /// Adds a tailnet that was read from storage.
    pub fn load(&mut self, id: TailnetId, state: State) {
        let writes: Vec<_> = state.tables.rows().map(Write::inserting).collect();
        self.replace(id, Some(state), &writes);
    }

    /// Adds or deletes one record of a tailnet, without a command.
    pub fn load_write(&mut self, id: TailnetId, write: Write) -> Result<(), LoadError> {
        let mut state = self.tailnets.get(&id).map(|hosted| State::clone(&hosted.state)).unwrap_or_default();
        table::load_row(&mut state, &write.key, write.after.as_deref(), false)?;
        self.replace(id, Some(state), &[write]);
        Ok(())
    }
}

impl State {
    pub fn has_hosted(&self) -> bool {
        !self.hosted.tailnets.is_empty()
    }
}

/// Queries across tailnets, for the code that routes between them or serves cluster operators. They find nothing in a
/// hosted tailnet's view. They are not methods of [`State`], so that no other code can call them in the default tailnet
/// either: the linter rejects an import of this trait that doesn't state its reason.
pub trait AcrossTailnets {
    /// Returns a hosted tailnet, even if it is in the trash.
    fn hosted(&self, id: TailnetId) -> Option<&Arc<State>>;

    /// Returns the hosted tailnets sorted by ID, including those in the trash.
    fn all_hosted(&self) -> impl Iterator<Item = &Arc<State>>;

    /// Returns this tailnet and the hosted ones.
    fn all_tailnets(&self) -> impl Iterator<Item = &State>;

    /// Returns this tailnet or a hosted one.
    fn of_tailnet(&self, id: TailnetId) -> Option<&State>;

    /// Returns the size of a hosted tailnet's records.
    fn stored_bytes(&self, id: TailnetId) -> u64;

    /// Returns the size of those that count toward its quota.
    fn counted_bytes(&self, id: TailnetId) -> u64;

    /// Returns the tailnet that has a name or key.
    fn claimant(&self, claim: &Claim) -> Option<TailnetId>;

    /// Looks up a tailnet outside the trash by its ID, name or domain.
    fn find_tailnet(&self, text: &str) -> Option<TailnetId>;

    /// Looks up the tailnet in a login address or a client's system policy, where a name keeps its first meaning.
    fn find_for_login(&self, text: &str) -> Option<TailnetId>;

    /// Returns the active hosted tailnet whose domain contains a lowercase name.
    fn hosted_zone(&self, name: &str) -> Option<&Arc<State>>;

    /// Looks up a node in any tailnet.
    fn locate_node(&self, key: &NodeKey) -> Option<(&State, &Arc<Node>)>;

    /// Returns the tailnets in which a machine has a node, or lost one in an import.
    fn tailnets_of_machine(&self, machine: &MachineKey) -> impl Iterator<Item = TailnetId>;

    /// Returns the hosted tailnets for which [`State::may_share`] is true.
    fn sharing_tailnets(&self) -> impl Iterator<Item = TailnetId>;
}

impl AcrossTailnets for State {
    fn hosted(&self, id: TailnetId) -> Option<&Arc<State>> {
        self.hosted.tailnets.get(&id).map(|hosted| &hosted.state)
    }

    fn all_hosted(&self) -> impl Iterator<Item = &Arc<State>> {
        self.hosted.tailnets.values().map(|hosted| &hosted.state)
    }

    fn all_tailnets(&self) -> impl Iterator<Item = &State> {
        std::iter::once(self).chain(self.all_hosted().map(AsRef::as_ref))
    }

    fn of_tailnet(&self, id: TailnetId) -> Option<&State> {
        if id == self.tailnet_id() { Some(self) } else { self.hosted(id).map(AsRef::as_ref) }
    }

    fn counted_bytes(&self, id: TailnetId) -> u64 {
        self.hosted.tailnets.get(&id).map_or(0, |hosted| hosted.counted_bytes)
    }

    fn stored_bytes(&self, id: TailnetId) -> u64 {
        self.hosted.tailnets.get(&id).map_or(0, |hosted| hosted.stored_bytes)
    }

    fn claimant(&self, claim: &Claim) -> Option<TailnetId> {
        self.hosted.claims.get(claim).copied().or_else(|| claim.is_held_by(self).then(|| self.tailnet_id()))
    }

    fn find_tailnet(&self, text: &str) -> Option<TailnetId> {
        if self.is_named(text) {
            return Some(self.tailnet_id());
        }
        let text = text.to_ascii_lowercase();
        let by_id = text.parse().ok().map(TailnetId).and_then(|id| self.hosted(id)?.tailnet());
        let by_id = by_id.filter(|tailnet| tailnet.deletion.is_none()).map(|tailnet| tailnet.id);
        let claimed = |claim| self.hosted.claims.get(&claim).copied();
        by_id.or_else(|| claimed(Claim::Name(text.clone()))).or_else(|| claimed(Claim::Domain(text)))
    }

    fn find_for_login(&self, text: &str) -> Option<TailnetId> {
        super::login_names::find(self, text)
    }

    fn hosted_zone(&self, name: &str) -> Option<&Arc<State>> {
        let mut suffixes = std::iter::successors(Some(name), |name| Some(name.split_once('.')?.1));
        self.hosted(*suffixes.find_map(|suffix| self.hosted.claims.get(&Claim::Domain(suffix.into())))?)
            .filter(|state| state.is_active())
    }

    fn locate_node(&self, key: &NodeKey) -> Option<(&State, &Arc<Node>)> {
        let state = match self.hosted.claims.get(&Claim::NodeKey(*key)) {
            Some(id) => self.hosted(*id)?,
            None => self,
        };
        Some((state, state.node_by_key(key)?))
    }

    fn tailnets_of_machine(&self, machine: &MachineKey) -> impl Iterator<Item = TailnetId> {
        let own = self.nodes_of_machine(machine).next().map(|_| self.tailnet_id());
        let hosted = self.hosted.machines.range((*machine, TailnetId(0))..=(*machine, TailnetId(u64::MAX)));
        own.into_iter().chain(hosted.map(|(_, id)| *id))
    }

    fn sharing_tailnets(&self) -> impl Iterator<Item = TailnetId> {
        self.hosted.sharing.iter().copied()
    }
}
