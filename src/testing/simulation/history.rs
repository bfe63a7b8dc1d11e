//! Checks the clients' requests and responses for linearizability.
//!
//! The committed log defines the order of writes. Every completed write must be in the log with the same outcome, at a
//! position consistent with real time. Every read must return the state at some position in the log. If all of this
//! holds, the history is linearizable. Writes that timed out may or may not be in the log.

use super::clients::{ClientId, ClientRequest, ClientResponse};
use super::reference::{Logged, Reference, Violation};
use quorumscale_state::{Command, Done, Outcome};
use std::collections::{BTreeMap, BTreeSet};

/// A request and its response.
pub struct Operation {
    pub client: ClientId,
    pub request: ClientRequest,
    pub started_at: u64,
    /// When the request completed, or `None` if its outcome is unknown.
    pub ended: Option<u64>,
    pub response: ClientResponse,
}

/// The number of requests by result.
#[derive(Clone, Copy, Debug, Default)]
pub struct Count {
    pub done: usize,
    pub refused: usize,
    pub not_written: usize,
    pub unknown: usize,
    pub reads: usize,
    pub streams: usize,
}

/// Checks a whole history.
pub fn check(history: &[Operation], reference: &mut Reference) -> Result<Count, Violation> {
    check_at_most_once(reference)?;
    let mut by_name: BTreeMap<String, Vec<(u64, Outcome)>> = BTreeMap::new();
    for logged in &reference.commands {
        if let Some(name) = name(&logged.proposal.envelope.command) {
            by_name.entry(name).or_default().push((logged.index, logged.outcome.clone()));
        }
    }
    // Each entry is a time and a log index that a client had observed by then.
    let mut known: Vec<(u64, u64)> = Vec::new();
    let mut ended: Vec<&Operation> = history.iter().filter(|op| op.ended.is_some()).collect();
    ended.sort_by_key(|op| op.ended);
    let unknown = history.len() - ended.len();
    let mut count = Count { unknown, ..Count::default() };
    for op in ended {
        let floor =
            known.iter().rev().filter(|(at, _)| *at < op.started_at).map(|(_, index)| *index).max().unwrap_or(0);
        let at = op.ended.unwrap_or(u64::MAX);
        match (&op.request, &op.response) {
            (_, ClientResponse::Read(state)) => {
                count.reads += 1;
                if state.index() < floor {
                    return Err(format!(
                        "a read returned index {} after {floor} had been read or acknowledged (client {}, from {} to \
                         {at} ns)",
                        state.index(),
                        op.client,
                        op.started_at
                    ));
                }
                if state.hash() != reference.hash(state.index()) {
                    return Err(format!("a read returned a state that never existed, at index {}", state.index()));
                }
                known.push((at, state.index()));
            }
            (ClientRequest::Write { command, .. }, ClientResponse::Done(_) | ClientResponse::Refused(_)) => {
                let outcome = match &op.response {
                    ClientResponse::Done(done) => Ok(done.clone()),
                    ClientResponse::Refused(refused) => Err(refused.clone()),
                    _ => continue,
                };
                match outcome {
                    Ok(_) => count.done += 1,
                    Err(_) => count.refused += 1,
                }
                let Some(name) = name(command) else { continue };
                let places = by_name.get(&name).map_or(&[][..], Vec::as_slice);
                let place = places.iter().find(|(index, logged)| *index > floor && *logged == outcome);
                let Some((index, _)) = place else {
                    return Err(format!(
                        "client {} received {outcome:?} for {name}, but the log has no such outcome after {floor}: \
                         {places:?}",
                        op.client
                    ));
                };
                known.push((at, *index));
            }
            (ClientRequest::Write { .. }, ClientResponse::NotWritten) => count.not_written += 1,
            (_, ClientResponse::Streamed(opened)) => count.streams += usize::from(*opened),
            (_, ClientResponse::Unknown | ClientResponse::NotWritten) => count.unknown += 1,
            (ClientRequest::Read | ClientRequest::Stream { .. }, _) => {}
        }
    }
    check_not_written(history, &by_name)?;
    Ok(count)
}

/// Returns a unique name for a command that is only sent once.
fn name(command: &Command) -> Option<String> {
    Some(match command {
        Command::CreateUser { name, .. } => format!("user {name}"),
        Command::RenameUser { name, .. } => format!("new name {name}"),
        Command::CreatePreAuthKey { prefix, .. } => format!("key {prefix}"),
        Command::RegisterWithKey { registration, .. } => format!("machine {}", registration.machine_key),
        Command::PutPolicy { text, .. } => format!("policy {text}"),
        _ => return None,
    })
}

/// Checks that a command is absent from the log if every attempt was reported as not written.
fn check_not_written(history: &[Operation], by_name: &BTreeMap<String, Vec<(u64, Outcome)>>) -> Result<(), Violation> {
    let mut not_written: BTreeMap<String, bool> = BTreeMap::new();
    for op in history {
        if let ClientRequest::Write { command, .. } = &op.request
            && let Some(name) = name(command)
        {
            *not_written.entry(name).or_insert(true) &=
                matches!(op.response, ClientResponse::NotWritten) && op.ended.is_some();
        }
    }
    for (name, _) in not_written.into_iter().filter(|(_, not_written)| *not_written) {
        if let Some((index, _)) = by_name.get(&name).into_iter().flatten().find(|(_, outcome)| outcome.is_ok()) {
            return Err(format!("{name} was reported as not written, but is in the log at {index}"));
        }
    }
    Ok(())
}

/// Checks that no command is applied twice, that IDs and names are unique, and that a single-use key is used only once.
fn check_at_most_once(reference: &Reference) -> Result<(), Violation> {
    let mut done: BTreeMap<String, &Done> = BTreeMap::new();
    let mut reusable: BTreeMap<&str, bool> = BTreeMap::new();
    let mut users_of_key: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    let mut requests = BTreeMap::new();
    for Logged { index, proposal, outcome } in &reference.commands {
        let request = (proposal.request.incarnation, proposal.request.sequence);
        let first: &mut (&Command, Vec<&Outcome>) =
            requests.entry(request).or_insert((&proposal.envelope.command, Vec::new()));
        if *first.0 != proposal.envelope.command {
            return Err(format!("two commands have the request ID {request:?}, the second at {index}"));
        }
        if outcome.is_ok() && first.1.iter().any(|other| other.is_ok() && *other != outcome) {
            return Err(format!("request {request:?} had two outcomes, the second at {index}"));
        }
        first.1.push(outcome);
        let (Ok(result), Some(name)) = (outcome, name(&proposal.envelope.command)) else { continue };
        match &proposal.envelope.command {
            Command::CreatePreAuthKey { prefix, reusable: many, .. } => drop(reusable.insert(prefix, *many)),
            Command::RegisterWithKey { prefix, .. } => {
                users_of_key.entry(prefix).or_default().insert(name.clone());
            }
            _ => {}
        }
        if let Some(before) = done.insert(name.clone(), result)
            && before != result
        {
            return Err(format!("{name} was applied twice: {before:?}, and {result:?} at {index}"));
        }
    }
    for (prefix, machines) in users_of_key {
        if reusable.get(prefix) != Some(&true) && machines.len() > 1 {
            return Err(format!("the single-use key {prefix} was used by {machines:?}"));
        }
    }
    let mut ids = BTreeSet::new();
    for (name, result) in &done {
        let id = match result {
            Done::User(user) if name.starts_with("user ") => format!("user {}", user.id),
            Done::Node(node) => format!("node {node}"),
            Done::PreAuthKey(key) => format!("key {}", key.id),
            Done::PolicyVersion(version) => format!("policy {version}"),
            _ => continue,
        };
        if !ids.insert(id.clone()) {
            return Err(format!("{name} has a duplicate ID: {id}"));
        }
    }
    Ok(())
}
