//! Compares the records before and after a command. The results are stored, so existing fields must keep their form.
//!
//! # Size
//!
//! The log keeps 16 MiB of `changes` and of text beyond 200 characters. Above that size, the oldest entries of the
//! actor who uses the most space are shortened. An entry above 8 MiB is stored without its changes. The text of entries
//! by members and nodes is always limited to 200 characters.

use super::detail::{AuditDetail, MAX_ENTRY_BYTES};
use super::event::EventDetail;
use super::stored_detail::StoredDetail;
use crate::apply::{Cause, Transaction};
use crate::table::{
    ApiKeys, AuditDetails, DirectoryGroups, DnsRecords, DnsTable, FederatedIdentities, Nodes, OauthClients,
    PolicyTable, PostureAttributeTable, PreAuthKeys, Reservations, Services, SettingsTable, Shares, StoredSettings,
    Table, Users, Webhooks, lifecycle,
};
use crate::{Actor, AuditAuthor, AuditChange, AuditTarget, Command, Origin, User, UserId, audit};
use serde_json::{Value, json};

/// The tables whose changes an entry lists first, in this order.
const FIRST: [u8; 16] = [
    Users::NUMBER,
    Nodes::NUMBER,
    PostureAttributeTable::NUMBER,
    PreAuthKeys::NUMBER,
    ApiKeys::NUMBER,
    OauthClients::NUMBER,
    FederatedIdentities::NUMBER,
    Services::NUMBER,
    Webhooks::NUMBER,
    PolicyTable::NUMBER,
    DnsRecords::NUMBER,
    Reservations::NUMBER,
    StoredSettings::NUMBER,
    DnsTable::NUMBER,
    SettingsTable::NUMBER,
    Shares::NUMBER,
];

/// Stores the details of this command's entry.
pub(crate) fn store(
    txn: &mut Transaction,
    Cause { origin, command }: Cause,
    actor: Actor,
    EventDetail { resource, values, text, expiry, unchanged }: EventDetail,
) {
    let author = txn.caller.author().unwrap_or_else(|| implied_author(origin, command));
    let detail =
        AuditDetail { actor, author, expiry, resource, values, text, changes: changes(txn, command), unchanged };
    let mut stored = StoredDetail::new(&detail);
    if stored.json().len() > MAX_ENTRY_BYTES && txn.has_current_rules() {
        stored = StoredDetail::new(&AuditDetail { changes: Vec::new(), ..detail });
    }
    txn.put::<AuditDetails>(txn.audit_id(txn.index()), stored);
    while let Some(oldest) = txn.indexes.audit_details.excess()
        && shorten(txn, oldest)
    {}
}

/// Shortens the details of an entry. Returns false if they cannot be read.
fn shorten(txn: &mut Transaction, id: u64) -> bool {
    let Some(detail) = txn.tables.audit_details.stored(&id).and_then(|it| it.read(decode_shortened)) else {
        return false;
    };
    txn.put::<AuditDetails>(id, StoredDetail::new(&detail));
    true
}

/// Skips the changes, which can take megabytes. If the first field with that name is a nested one, the text before it is
/// not a valid object.
fn decode_shortened(json: &str) -> Option<AuditDetail> {
    let head = json.split_once(r#","changes":["#).map(|(head, _)| [head, r#","changes":[]}"#].concat());
    let detail = head.and_then(|head| StoredDetail::decode(&head)).or_else(|| StoredDetail::decode(json))?;
    Some(detail.shortened())
}

/// Returns the author of a command that has no credential.
fn implied_author(origin: Option<&Origin>, command: Option<&Command>) -> AuditAuthor {
    match (origin.and_then(|origin| origin.actor.as_ref()), command) {
        (_, Some(Command::StartConsoleSession { session, .. })) if !session.is_link() => AuditAuthor::Session,
        (Some(Actor::Operator(_)), _) => AuditAuthor::Socket,
        // A node's writes have its owner as the actor. Registration requests have no actor yet.
        (Some(Actor::Member(_) | Actor::Tagged(_)), _)
        | (None, Some(Command::RegisterWithKey { .. } | Command::Logout { .. } | Command::ShortenExpiry { .. })) => {
            AuditAuthor::Node
        }
        (None, _) => AuditAuthor::Cluster,
    }
}

/// Returns the changes to all audited records, whichever command wrote them.
fn changes(txn: &Transaction, command: Option<&Command>) -> Vec<AuditChange> {
    // These are too large or too frequent, and their text describes them fully.
    if matches!(command, Some(Command::Import { .. } | Command::RegisterWithKey { .. } | Command::Logout { .. })) {
        return Vec::new();
    }
    let is_later = |number| !FIRST.contains(&number) && !crate::previous_release::is_retired(txn, number);
    let later = lifecycle::DECLARATIONS.iter().filter(|table| is_later(table.number));
    // Only `dns set-domain` changes the base domain without also storing it as a setting.
    let is_dns_edit = matches!(command, Some(Command::EditDns { .. }));
    let has_scim_groups = txn.has_current_rules() && txn.written_keys::<DirectoryGroups>().next().is_some();
    // Don't build changes that would not be stored.
    if has_scim_groups && changed_group_bytes(txn) > MAX_ENTRY_BYTES {
        return Vec::new();
    }
    let members = txn.written_keys::<Users>().take_while(|_| has_scim_groups).flat_map(|id| member_changes(txn, id));
    let is_repeated = |number| match number {
        Users::NUMBER => has_scim_groups,
        SettingsTable::NUMBER => !is_dns_edit,
        DnsRecords::NUMBER => !is_dns_edit && crate::migrate::has_split_dns_row(txn),
        _ => false,
    };
    let tables = FIRST.into_iter().filter(|number| !is_repeated(*number)).filter_map(lifecycle::of).chain(later);
    let changes = tables.filter_map(|table| table.audit.as_ref()).flat_map(|compare| compare(txn));
    members.chain(changes).chain(audit::policy::changes(txn)).collect()
}

/// Returns a lower bound for the size of all [`member_changes`].
fn changed_group_bytes(txn: &Transaction) -> usize {
    let of_user = |id: UserId| {
        let (old, new) = (txn.record_before::<Users>(&id)?, txn.user(id)?);
        let (old, new) = (&old.access.groups, &new.access.groups);
        Some(old.difference(new).chain(new.difference(old)).map(String::len).sum::<usize>())
    };
    txn.written_keys::<Users>().filter_map(of_user).sum()
}

/// Returns the changes to a user in a command that wrote SCIM groups. Such a command can affect all users, so it lists
/// only the groups that each one left and joined.
fn member_changes(txn: &Transaction, id: UserId) -> Vec<AuditChange> {
    let (target, old) = (AuditTarget::User(id), txn.record_before::<Users>(&id));
    let users: [Option<&User>; 2] = [old.as_deref(), txn.user(id).map(AsRef::as_ref)];
    let [Some(old), Some(new)] = users else {
        let [before, after] = users.map(|user| user.map(audit::fields::user).unwrap_or_default());
        return differences(&target, &before, &after);
    };
    let [before, after] = [old, new].map(audit::fields::user_without_groups);
    let mut changes = if before == after { Vec::new() } else { differences(&target, &json!(before), &json!(after)) };
    let left: Vec<&str> = old.access.groups.difference(&new.access.groups).map(String::as_str).collect();
    let joined: Vec<&str> = new.access.groups.difference(&old.access.groups).map(String::as_str).collect();
    if left.len() + joined.len() > 0 {
        changes.push(AuditChange { target, field: "scimGroups".into(), before: left.into(), after: joined.into() });
    }
    changes
}

/// Returns the changes to a table's written records. `fields` returns the audited fields of a record as an object.
pub(crate) fn compare<T: Table>(
    txn: &Transaction,
    target: fn(&T::Key) -> AuditTarget,
    fields: fn(&T::Key, &T::Record) -> Value,
) -> Vec<AuditChange> {
    let of_key = |key: T::Key| {
        let records = [txn.record_before::<T>(&key), T::get(&txn.tables, &key)];
        let [before, after] = records.map(|record| record.map(|record| fields(&key, &record)).unwrap_or_default());
        differences(&target(&key), &before, &after)
    };
    txn.written_keys::<T>().flat_map(of_key).collect()
}

fn differences(target: &AuditTarget, before: &Value, after: &Value) -> Vec<AuditChange> {
    let names = [before, after].into_iter().filter_map(Value::as_object).flat_map(|fields| fields.keys());
    let names: std::collections::BTreeSet<_> = names.filter(|name| before[name] != after[name]).collect();
    let change = |name: &String| AuditChange {
        target: target.clone(),
        field: name.clone(),
        before: before[name].clone(),
        after: after[name].clone(),
    };
    names.into_iter().map(change).collect()
}
