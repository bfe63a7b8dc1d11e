//! Converts the records of earlier releases, so that no rule has to know them.
//!
//! A record that only lacks newer fields gets their defaults when it is read. Everything else is converted here, by the
//! first transaction that reaches a tailnet in an older format. That covers data directories, backups, archives and
//! exports alike, and replicas that share a log convert at the same index.

use crate::apply::Transaction;
use crate::credential::console;
use crate::people::assets::AssetId;
use crate::people::{
    assets, chain, deleted_logins, identity, issuance, named_users, notice, operators, suspension, unknown_creators,
};
use crate::table::{ApiKeyOwners, AuthKeyCreators, ClockTable, DnsRecords, DnsTable};
use crate::{
    ApiKeyId, AuthKeyId, ConsoleSession, Done, ManagedDns, Origin, PREVIOUS_FORMAT, Proposal, Refused, State, audit,
    tailnets,
};

/// Brings a tailnet from the format `from` to that of the transaction, which has just begun.
pub(crate) fn convert(txn: &mut Transaction, from: u32) {
    let is_switch = from < txn.command_format() && txn.has_current_rules();
    // This comes first, because a key that has a person is not bound by its label.
    if is_switch {
        merge_key_people(txn);
        crate::confirmation::start_all(txn);
        crate::node::ssh_forwarding::give_notice(txn);
    }
    if from < PREVIOUS_FORMAT {
        // Earlier formats looked up the owner of a credential by its label at each use.
        issuance::bind_labels(txn, &|state, label, created| {
            let user = issuance::named(state, label)?;
            (user.created <= created || issuance::is_assigned(state, user, label)).then_some(user.id)
        });
        identity::schedule_links(txn);
    }
    if is_switch {
        issuance::adopt_by_creators(txn);
        chain::recover(txn);
        notice::give_to_open_identities(txn);
        unknown_creators::presume(txn);
        named_users::convert(txn);
        assets::mark_listed(txn);
        suspension::begin_handover(txn);
        deleted_logins::record_trash(txn);
        crate::login::revoked::convert(txn);
        split_dns_row(txn);
        end_sessions_without_issuer(txn);
        crate::policy_names::follow::convert(txn);
        crate::sharing::scope::convert(txn);
        tailnets::login_names::convert(txn);
        convert_hosted(txn);
        operators::recover(txn);
    }
}

/// Moves the people behind keys from their own tables into the keys' issuances, which keys from before format 12 can
/// lack.
fn merge_key_people(txn: &mut Transaction) {
    for (id, person) in txn.tables.api_key_owners.clone().iter() {
        issuance::adopt(txn, &AssetId::ApiKey(ApiKeyId(*id)), **person);
        txn.delete::<ApiKeyOwners>(id);
    }
    for (id, person) in txn.tables.auth_key_creators.clone().iter() {
        issuance::adopt(txn, &AssetId::AuthKey(AuthKeyId(*id)), **person);
        txn.delete::<AuthKeyCreators>(id);
    }
}

/// Gives each DNS record a row of its own. Releases before 0.3.0 stored them in the row with the name servers.
fn split_dns_row(txn: &mut Transaction) {
    let Some(mut row) = txn.tables.dns.get(&()).map(|row| ManagedDns::clone(row)) else { return };
    let records = std::mem::take(&mut row.records);
    txn.put::<DnsTable>((), row);
    for record in records {
        txn.put::<DnsRecords>(record.row_key(), record);
    }
}

/// Returns true in the transaction that has moved DNS records to their own rows, which is not a change to audit.
pub(crate) fn has_split_dns_row(txn: &Transaction) -> bool {
    txn.has_current_rules() && txn.record_before::<DnsTable>(&()).is_some_and(|row| !row.records.is_empty())
}

/// Signs out the browsers that signed in with a link or an API key before 0.3.0. No issuer can be found for their
/// sessions, so no revocation would reach them.
fn end_sessions_without_issuer(txn: &mut Transaction) {
    console::keep_newest(txn, 0, ConsoleSession::lacks_issuer);
}

/// Returns true in the transaction that converts a tailnet from before format 12, whose derived settings are missing.
pub(crate) fn is_converting(txn: &Transaction) -> bool {
    txn.record_before::<ClockTable>(&()).is_some_and(|clock| clock.format < PREVIOUS_FORMAT)
}

/// Begins a transaction in each hosted tailnet, because an idle one would otherwise keep its format.
fn convert_hosted(root: &mut Transaction) {
    tailnets::apply::for_each(root, &mut |_| Ok(Done::Nothing));
}

impl State {
    /// Returns true if the records are from before the previous release.
    pub fn needs_migration(&self) -> bool {
        self.index() > 0 && self.command_format() < PREVIOUS_FORMAT
    }

    /// Converts all tailnets without a command. No other replica may have this state, because it would then differ.
    pub fn migrate(&mut self) {
        if self.needs_migration() {
            let mut txn = Transaction::begin(self, self.index(), self.clock(), PREVIOUS_FORMAT);
            convert_hosted(&mut txn);
            txn.finish(Ok(Done::Nothing));
        }
    }

    /// Adds an audit entry for the last command, which a release before the previous one logged but did not apply, and
    /// which today's rules have refused. That release may have acknowledged it.
    pub fn record_lost_command(&mut self, proposal: &Proposal, refused: &Refused) {
        let (index, name, tailnet) = (self.index(), proposal.envelope.command.name(), proposal.envelope.tailnet);
        let by = proposal.origin.as_ref().map_or("the cluster", |origin| &origin.by);
        let mut txn = Transaction::begin(self, index, self.clock(), PREVIOUS_FORMAT);
        let detail = format!("{name} by {by} in tailnet {tailnet} was refused: {refused}");
        let event = audit::event::event("cluster.upgrade.refused", format!("log entry {index}"), detail);
        audit::event::record_event(&mut txn, Origin::new("the state machine", "the cluster"), event);
        txn.finish(Ok(Done::Nothing));
    }
}
