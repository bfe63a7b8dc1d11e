//! Leaves each machine at most one pending login. A client keeps only the node key of its latest attempt, so approving
//! an earlier one would install a key that no client has.

use super::JoiningEdit;
use crate::apply::Transaction;
use crate::index::Indexes;
use crate::table::{Logins, SupersededLogins};
#[allow(clippy::disallowed_types, reason = "a machine logs in to one tailnet at a time")]
use crate::tailnets::AcrossTailnets;
use crate::{AuthId, Command, Done, LoginDecision, PendingLogin, State, Time, tailnets};
use quorumscale_tailcfg::MachineKey;
use std::net::IpAddr;
use std::sync::Arc;

/// Returns true if a login was rejected only because its machine has moved on.
pub fn contains(state: &State, id: &AuthId) -> bool {
    state.tables.superseded_logins.contains_key(id)
}

/// Returns a machine's undecided logins.
pub fn pending<'a>(state: &'a State, machine: &'a MachineKey) -> impl Iterator<Item = &'a Arc<PendingLogin>> {
    let all = state.indexes.features.joining.pending.range((*machine, AuthId::lowest())..);
    all.take_while(move |(other, _)| other == machine).filter_map(|(_, id)| state.login(id))
}

/// Returns the deadlines of an address's superseded logins. They count against its limit, which bounds the writes that
/// an unauthenticated client can cause.
pub(crate) fn deadlines(state: &State, source: IpAddr) -> impl Iterator<Item = Time> {
    let all = state.indexes.features.joining.superseded.range((source, AuthId::lowest())..);
    all.take_while(move |(other, _)| *other == source).filter_map(|(_, id)| Some(state.login(id)?.deadline))
}

pub(crate) fn reindex(ix: &mut Indexes, id: &AuthId, old: Option<&IpAddr>, new: Option<&IpAddr>) {
    let all = &mut ix.features.joining.superseded;
    old.into_iter().for_each(|source| _ = all.remove(&(*source, id.clone())));
    all.extend(new.map(|source| (*source, id.clone())));
}

/// A machine's attempt to join.
pub(crate) struct Attempt {
    machine: MachineKey,
    login: Option<AuthId>,
}

impl Attempt {
    pub fn of(command: &Command) -> Option<Self> {
        match command {
            Command::Joining(JoiningEdit::SupersedeLogins(machine)) => Some(Self { machine: *machine, login: None }),
            Command::StartLogin(login) | Command::StartBoundedLogin { login, .. } => {
                Some(Self { machine: login.machine_key, login: Some(login.id.clone()) })
            }
            Command::RegisterWithKey { registration, .. } => {
                Some(Self { machine: registration.machine_key, login: None })
            }
            _ => None,
        }
    }

    /// Cancels the machine's other logins in every tailnet.
    pub fn supersede_others(&self, root: &mut Transaction) {
        let has_others = |state: &&State| pending(state, &self.machine).any(|it| Some(&it.id) != self.login.as_ref());
        for id in root.all_tailnets().filter(has_others).map(State::tailnet_id).collect::<Vec<_>>() {
            _ = tailnets::apply::within(root, id, &mut |txn| {
                cancel(txn, &self.machine, self.login.as_ref());
                Ok(Done::Nothing)
            });
        }
    }
}

pub(super) fn cancel(txn: &mut Transaction, machine: &MachineKey, except: Option<&AuthId>) {
    for login in pending(txn, machine).filter(|login| Some(&login.id) != except).cloned().collect::<Vec<_>>() {
        txn.put::<SupersededLogins>(login.id.clone(), login.source);
        let rejected = PendingLogin { verdict: LoginDecision::Rejected, ..PendingLogin::clone(&login) };
        txn.put::<Logins>(login.id.clone(), rejected);
    }
}
