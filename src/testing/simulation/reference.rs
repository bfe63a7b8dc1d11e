//! The reference model. It applies the committed log to its own state and checks after every step that each replica is
//! consistent with it.

use super::machine::Machine;
use super::net::MachineId;
use quorumscale_cluster::testing::{LogChange, RaftProgress, decode_applied_index, decode_command};
use quorumscale_state::{Outcome, Proposal, State};
use std::collections::BTreeMap;
use std::sync::Arc;

/// One in this many published states is hashed and compared, because hashing reads all records.
const HASHED: u64 = 16;

/// A description of an invariant violation.
pub type Violation = String;

/// A command in the log, and its outcome.
pub struct Logged {
    pub index: u64,
    pub proposal: Proposal,
    pub outcome: Outcome,
}

/// The committed log and the state after each entry.
#[derive(Default)]
pub struct Reference {
    entries: BTreeMap<u64, Arc<[u8]>>,
    pub commands: Vec<Logged>,
    states: BTreeMap<u64, State>,
    hashes: BTreeMap<u64, [u8; 32]>,
    /// The log entries that each machine has written and not applied yet.
    mirrors: BTreeMap<MachineId, BTreeMap<u64, Arc<[u8]>>>,
    seen: BTreeMap<MachineId, Seen>,
    /// The highest term and ID of any leader so far. openraft allows several leaders in a term, and orders them by ID.
    newest_leader: (u64, MachineId),
    checks: u64,
}

/// The Raft state last observed for a process.
#[derive(Clone, Copy, Default)]
struct Seen {
    start: u64,
    committed: u64,
    term: u64,
    leads: Option<u64>,
}

impl Reference {
    /// Creates the reference for a restored or recovered cluster, whose log begins after `index`.
    pub fn starting_at(index: u64, state: State) -> Self {
        Self { entries: [(index, Arc::default())].into(), states: [(index, state)].into(), ..Self::default() }
    }

    /// Returns the last committed index that any replica has applied.
    pub fn applied(&self) -> u64 {
        self.entries.keys().next_back().copied().unwrap_or(0)
    }

    /// Returns the state at an index.
    pub fn state(&self, index: u64) -> State {
        self.states.range(..=index).next_back().map(|(_, state)| state.clone()).unwrap_or_default()
    }

    /// Returns the hash of the state at an index.
    pub fn hash(&mut self, index: u64) -> [u8; 32] {
        let Some((&at, state)) = self.states.range(..=index).next_back() else { return State::default().hash() };
        *self.hashes.entry(at).or_insert_with(|| state.hash())
    }

    /// Checks a machine after it ran.
    pub fn check_machine(&mut self, machine: &mut Machine) -> Result<(), Violation> {
        let mirror = self.mirrors.entry(machine.id).or_default();
        for change in machine.disk.take_news() {
            match change {
                LogChange::Entry(index, bytes) => drop(mirror.insert(index, bytes)),
                // Entries up to this index that the machine has not applied are covered by the
                // snapshot.
                LogChange::Installed(applied) => *mirror = mirror.split_off(&(installed(&applied)? + 1)),
            }
        }
        let Some(replica) = machine.up().replica else { return Ok(()) };
        let applied = replica.applied();
        let before = machine.process.as_mut().and_then(|process| process.applied.replace(applied));
        if before.is_some_and(|before| applied < before) {
            return Err(format!("the applied index of replica {} regressed from {before:?} to {applied}", machine.id));
        }
        self.check_raft(machine, replica.progress())?;
        if before == Some(applied) {
            return Ok(());
        }
        self.take(machine.id, before.unwrap_or(applied), applied)?;
        self.checks += 1;
        if before.is_none() || self.checks.is_multiple_of(HASHED) {
            let hash = replica.view().hash();
            if hash != self.hash(applied) {
                let differs = self.differences(&replica.view(), applied);
                return Err(format!(
                    "the state of replica {} at {applied} differs from the committed log's: {differs}",
                    machine.id
                ));
            }
        }
        Ok(())
    }

    fn differences(&self, view: &State, applied: u64) -> String {
        let rows = |state: &State| state.rows().map(|row| (row.key, row.value)).collect::<BTreeMap<_, _>>();
        let (theirs, ours) = (rows(view), rows(&self.state(applied)));
        let keys = theirs.keys().chain(ours.keys()).filter(|key| theirs.get(*key) != ours.get(*key));
        let kinds: std::collections::BTreeSet<_> = keys.map(|key| quorumscale_state::Row::kind(key)).collect();
        format!("{kinds:?}")
    }

    /// Checks and records the entries that a machine has applied between two indexes.
    fn take(&mut self, machine: MachineId, from: u64, to: u64) -> Result<(), Violation> {
        let mirror = self.mirrors.entry(machine).or_default();
        let later = mirror.split_off(&(to + 1));
        let entries = std::mem::replace(mirror, later);
        for (index, bytes) in entries.into_iter().filter(|(index, _)| *index > from) {
            match self.entries.get(&index) {
                Some(known) if *known == bytes => {}
                Some(_) => {
                    return Err(format!(
                        "replica {machine} applied an entry at {index} that differs from the committed one"
                    ));
                }
                None if index == self.applied() + 1 => self.commit(index, bytes)?,
                None => return Err(format!("replica {machine} applied {index} after {} was applied", self.applied())),
            }
        }
        if to > self.applied() {
            return Err(format!(
                "replica {machine} has applied {to}, but the committed log ends at {}",
                self.applied()
            ));
        }
        Ok(())
    }

    fn commit(&mut self, index: u64, bytes: Arc<[u8]>) -> Result<(), Violation> {
        let proposal = decode_command(&bytes).map_err(|e| format!("entry {index}: {e}"))?;
        self.entries.insert(index, bytes);
        if let Some(proposal) = proposal {
            _ = self.log(index, proposal);
        }
        Ok(())
    }

    /// Applies a committed command, and returns its outcome.
    pub fn log(&mut self, index: u64, proposal: Proposal) -> Outcome {
        let mut state = self.state(index);
        let outcome = state.apply(index, &proposal).outcome;
        self.states.insert(index, state);
        self.commands.push(Logged { index, proposal, outcome: outcome.clone() });
        outcome
    }

    fn check_raft(&mut self, machine: &Machine, progress: RaftProgress) -> Result<(), Violation> {
        let id = machine.id;
        let RaftProgress { term, applied, committed, snapshot, last_log: last, .. } = progress;
        // A snapshot is applied before the committed index is updated.
        if applied > committed.max(snapshot) {
            return Err(format!("replica {id} has applied {applied} but committed only {committed}"));
        }
        let seen = self.seen.entry(id).or_default();
        if seen.start != machine.starts {
            *seen = Seen { start: machine.starts, ..Seen::default() };
        }
        if term < seen.term || committed < seen.committed {
            return Err(format!(
                "replica {id} regressed: term {term} after {}, committed {committed} after {}",
                seen.term, seen.committed
            ));
        }
        (seen.term, seen.committed) = (term, committed);
        let leads = progress.leads.then_some(term);
        let begins = leads.is_some() && leads != seen.leads;
        seen.leads = leads;
        // Delayed votes can still elect a leader that has already been superseded.
        if begins && (term, id) >= self.newest_leader {
            self.newest_leader = (term, id);
            let committed = self.applied();
            if last < committed {
                return Err(format!(
                    "replica {id} leads term {term} from log index {last}, but {committed} is committed"
                ));
            }
        }
        Ok(())
    }
}

fn installed(applied: &[u8]) -> Result<u64, Violation> {
    decode_applied_index(applied).map_err(|e| format!("cannot decode the applied index record: {e}"))
}
