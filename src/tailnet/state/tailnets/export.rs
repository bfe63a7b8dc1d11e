//! The portable form of a hosted tailnet.

use super::ROW_PREFIX;
use crate::apply::Transaction;
use crate::table::declaration::Export;
use crate::table::{AuditDetails, AuditTable, ClockTable, LogStreamTable, Nodes, OnlineSince, Table, Tables};
use crate::{
    AuditRecord, DnsValueError, LoadError, Node, PREVIOUS_FORMAT, Row, State, TailnetId, bookkeeping, outbox, people,
    table,
};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io::Read;
use std::sync::Arc;

/// The maximum size of the uncompressed records. Must be the same on all replicas.
const MAX_UNPACKED: u64 = 512 << 20;
/// Far more than any log reaches, and low enough for a sum of such IDs to be exact in JSON.
const MAX_ID: u64 = 1 << 50;

/// A tailnet's records, as base64 of a compressed JSON list of hexadecimal keys and values.
///
/// From format 13 on, a JSON string precedes the list. Earlier releases don't check an export's format, so they would
/// import records that they have no rules for. They reject this string instead, and quote it in their error.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PackedTailnet(String);

/// The reason why an export cannot be imported.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    #[error("the content is not an exported tailnet: {0}")]
    Unreadable(Box<dyn std::error::Error + Send + Sync>),
    #[error("the exported records are out of order")]
    OutOfOrder,
    #[error(transparent)]
    Record(#[from] LoadError),
    #[error("the records do not belong to one hosted tailnet")]
    NotOneTailnet,
    #[error("its IDs are out of range, so it was edited or is damaged: export the tailnet again")]
    IdOutOfRange,
    #[error("invalid domain: {0}")]
    Domain(#[from] DnsValueError),
    #[error("the tailnet already has the domain {0}: omit the domain, and set dns.base_domain afterward")]
    OtherDomain(String),
    #[error(
        "the export has format {export}, but this cluster has format {cluster}: upgrade all of its replicas first, and \
         run \"quorumscale cluster upgrade finish\" if the format is held"
    )]
    TooNew { export: u32, cluster: u32 },
    #[error(
        "this cluster cannot keep the tailnet's whole audit log until its upgrade is complete: upgrade all replicas, and \
         run \"quorumscale cluster upgrade finish\" if the format is held"
    )]
    HistoryTooLong,
    #[error(transparent)]
    Policy(#[from] crate::policy_names::TooManyNames),
}

impl PackedTailnet {
    pub fn of(state: &State) -> Self {
        let encode = |row: Row| (hex::encode(row.key), String::from_utf8_lossy(&row.value.unwrap_or_default()).into());
        let rows: Vec<(String, String)> = state.tables.rows().map(encode).collect();
        let format = state.command_format();
        let notice = format!("this export has format {format}: upgrade all replicas to import it");
        let notice = if format > PREVIOUS_FORMAT { table::stored_value(&notice) } else { Vec::new() };
        let list = table::stored_value(&rows);
        let packed = zstd::encode_all(notice.as_slice().chain(list.as_slice()), zstd::DEFAULT_COMPRESSION_LEVEL);
        Self(STANDARD.encode(packed.expect("compressing to memory should not fail")))
    }

    /// Reads the records, and checks that they are one hosted tailnet.
    pub fn open(&self) -> Result<State, ExportError> {
        let rows = self.rows().map_err(ExportError::Unreadable)?;
        if !rows.is_sorted_by(|a, b| a.0 < b.0) || rows.iter().any(|(key, _)| key.first() >= Some(&ROW_PREFIX)) {
            return Err(ExportError::OutOfOrder);
        }
        let state = State::load(rows)?;
        let id = state.tailnet_id();
        let mut ids = state.nodes().map(|node| node.id.0).chain(state.users().map(|user| user.id.0));
        let is_hosted =
            TailnetId::HOSTED.contains(&id.0) && state.settings().is_some() && state.server_keys().is_none();
        if !is_hosted || !ids.all(|number| TailnetId::owning(number) == id) {
            return Err(ExportError::NotOneTailnet);
        }
        drop(ids);
        Ok(state)
    }

    #[allow(clippy::type_complexity)]
    fn rows(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, Box<dyn std::error::Error + Send + Sync>> {
        let mut json = Vec::new();
        zstd::Decoder::new(STANDARD.decode(&self.0)?.as_slice())?.take(MAX_UNPACKED).read_to_end(&mut json)?;
        let mut values = serde_json::Deserializer::from_slice(&json);
        if json.starts_with(b"\"") {
            String::deserialize(&mut values)?;
        }
        let rows = Vec::<(String, String)>::deserialize(&mut values)?;
        values.end()?;
        rows.into_iter().map(|(key, value)| Ok((hex::decode(key)?, value.into_bytes()))).collect()
    }
}

impl std::fmt::Debug for PackedTailnet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PackedTailnet({} bytes)", self.0.len())
    }
}

/// Refuses an export whose next IDs would overflow, replace its own records, or belong to another tailnet.
pub(super) fn check_ids(exported: &State) -> Result<(), ExportError> {
    let (tables, base) = (&exported.tables, exported.tailnet_id().id_base());
    let counters = tables.counters.get(&()).map(|counters| **counters).unwrap_or_default();
    let is_own = |last: u64| (base..base + TailnetId::RANGE / 2).contains(&last);
    let is_valid = is_own(counters.users)
        && is_own(counters.nodes)
        && exported.users().all(|user| user.id.0 <= counters.users)
        && exported.nodes().all(|node| node.id.0 <= counters.nodes)
        && [exported.index(), counters.serial_offset, last_history_id(exported)].iter().all(|id| *id < MAX_ID)
        && tables.audit.iter().all(|(key, _)| key.1 < MAX_ID)
        && tables.trash.keys().all(|key| key.1 < MAX_ID);
    if is_valid { Ok(()) } else { Err(ExportError::IdOutOfRange) }
}

/// Returns an exported state without the rows of its former cluster, and with serial numbers that continue after its own.
pub(super) fn detached(exported: &State, root: &Transaction) -> Result<State, LoadError> {
    let mut tables = exported.tables.clone();
    let mut counters = tables.counters.get(&()).map(|counters| **counters).unwrap_or_default();
    // The import has an audit entry, whose ID must differ from that of the export's last command.
    let next = exported.index().saturating_add(root.has_current_rules().into());
    counters.serial_offset = counters.serial_offset.saturating_add(next.saturating_sub(root.index()));
    if root.has_current_rules() {
        // A tailnet that 0.4.0 moved to a younger cluster has IDs beyond its log index.
        let next = last_history_id(exported).saturating_add(1);
        counters.serial_offset = counters.serial_offset.max(next.saturating_sub(root.index()));
    }
    table::CountersTable::set(&mut tables, (), Some(Arc::new(counters)));
    // The queue stays behind, so these invitations will not be sent.
    for invite in outbox::waiting(exported).filter_map(|email| exported.tables.user_invites.get(&email.message.key())) {
        let unsent = people::invites::Invite { emailed: None, ..Clone::clone(&**invite) };
        table::UserInvites::set(&mut tables, invite.id.clone(), Some(Arc::new(unsent)));
    }
    let is_kept = |row: &Row| table::lifecycle::of(row.key[0]).is_some_and(|table| table.export != Export::Local);
    State::load(tables.rows().filter(is_kept).map(|row| (row.key, row.value.unwrap_or_default())))
}

/// Returns a state whose log positions are all below the root's. Those from another cluster may be ahead of it.
pub(super) fn rebased(exported: &State, root: &Transaction) -> Result<State, LoadError> {
    let mut state = exported.clone();
    if exported.index() < root.index() {
        return Ok(state);
    }
    let new = &mut *state.tables;
    if !root.has_current_rules() {
        renumber_history(exported, root.index(), new);
    }
    // The service routing is chosen again when the hosts reconnect.
    new.service_routings = Default::default();
    for node in exported.nodes() {
        Nodes::set(new, node.id, Some(Arc::new(Node { version: 0, ..Node::clone(node) })));
        OnlineSince::set(new, node.id, None);
    }
    let clock = exported.tables.clock.get(&()).map(|clock| Arc::new(bookkeeping::Clock { index: 0, ..**clock }));
    ClockTable::set(new, (), clock);
    State::load(state.tables.rows().map(|row| (row.key, row.value.unwrap_or_default())))
}

/// Returns the length that the log must have for format 12 to import a tailnet's whole history.
pub(super) fn history_length(exported: &State) -> u64 {
    history_ids(exported).len() as u64
}

/// Returns the highest ID that an audit entry or a deletion has, or that the log stream has passed.
fn last_history_id(state: &State) -> u64 {
    let streamed = state.log_stream().map(|stream| stream.progress.position);
    history_ids(state).pop_last().max(streamed).unwrap_or_default()
}

fn history_ids(state: &State) -> BTreeSet<u64> {
    state.audit().map(|entry| entry.id).chain(state.tables.trash.keys().map(|key| key.0)).collect()
}

/// Numbers the audit entries and deletions again from 1, because format 12 uses log positions as their IDs. Drops the
/// oldest if there are more than `index`.
fn renumber_history(exported: &State, index: u64, new: &mut Tables) {
    let (tables, used) = (&exported.tables, history_ids(exported));
    let kept: Vec<u64> = used.iter().copied().skip((used.len() + 1).saturating_sub(index as usize)).collect();
    let renumber = |id: u64| kept.binary_search(&id).ok().map(|position| position as u64 + 1);
    (new.audit, new.audit_details, new.trash) = Default::default();
    for (key, entry) in tables.audit.iter() {
        let entry = entry.decode();
        let entry = renumber(entry.id).map(|id| Arc::new(AuditRecord { id, ..entry }));
        AuditTable::set(new, *key, entry);
    }
    for (id, detail) in tables.audit_details.iter() {
        renumber(*id).into_iter().for_each(|id| AuditDetails::set(new, id, Some(Arc::new(detail.decode()))));
    }
    for ((id, position), item) in &tables.trash {
        // Unlike an audit entry, an item in the trash is worth keeping under a shared ID.
        let key = renumber(*id).map_or((0, new.trash.len() as u64), |id| (id, *position));
        table::TrashItems::set(new, key, Some(item.clone()));
    }
    if let Some(stream) = exported.log_stream() {
        let mut stream = stream.clone();
        stream.progress.position = kept.partition_point(|id| *id <= stream.progress.position) as u64;
        LogStreamTable::set(new, (), Some(Arc::new(stream)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::COMMAND_FORMAT;

    #[test]
    fn previous_release_reads_only_its_own_format() {
        for (format, is_readable) in [(PREVIOUS_FORMAT, true), (COMMAND_FORMAT, false)] {
            let mut state = State::default();
            Transaction::begin(&mut state, 1, crate::Time(1), format).finish(Ok(crate::Done::Nothing));
            let packed = PackedTailnet::of(&state);
            assert_eq!(State::load(packed.rows().unwrap()).unwrap().command_format(), format);
            // This is how 0.5.0 reads an export.
            let json = zstd::decode_all(STANDARD.decode(&packed.0).unwrap().as_slice()).unwrap();
            match serde_json::from_slice::<Vec<(String, String)>>(&json) {
                Ok(_) => assert!(is_readable),
                Err(error) => assert!(!is_readable && error.to_string().contains("upgrade all replicas"), "{error}"),
            }
        }
    }
}
