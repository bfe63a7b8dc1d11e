//! The leader's reports about the DNS records of applications' domains.
//!
//! A report about managed records outlives its application, so that any later leader removes them.

use super::by_domain;
use crate::apply::Transaction;
use crate::table::AppRecords;
use crate::{State, Time};
use serde::{Deserialize, Serialize};

/// The result of the leader's last attempt to update a domain's records at the DNS provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Records {
    /// When the cluster began to manage the records, or `None` if an admin does.
    pub managed_since: Option<Time>,
    pub problem: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordsReport {
    pub domain: String,
    pub is_managed: bool,
    pub problem: Option<String>,
}

/// Returns `None` until the leader has looked a domain up at the provider.
pub fn get<'s>(state: &'s State, domain: &str) -> Option<&'s Records> {
    state.tables.app_records.get(domain).map(AsRef::as_ref)
}

pub fn is_managed(state: &State, domain: &str) -> bool {
    get(state, domain).is_some_and(|records| records.managed_since.is_some())
}

/// Returns the domains that have a report, including former ones.
pub fn domains(state: &State) -> impl Iterator<Item = &str> {
    state.tables.app_records.keys().map(String::as_str)
}

impl RecordsReport {
    /// Returns true if applying the report would change the state.
    pub fn is_new(&self, state: &State) -> bool {
        self.result(state, state.clock()).as_ref() != get(state, &self.domain)
    }

    fn result(&self, state: &State, now: Time) -> Option<Records> {
        let since = get(state, &self.domain).and_then(|old| old.managed_since).unwrap_or(now);
        let records = Records { managed_since: self.is_managed.then_some(since), problem: self.problem.clone() };
        (self.is_managed || by_domain(state, &self.domain).is_some()).then_some(records)
    }

    pub(super) fn apply(&self, txn: &mut Transaction) {
        match self.result(txn, txn.now()) {
            Some(records) => txn.put::<AppRecords>(self.domain.clone(), records),
            None => txn.delete::<AppRecords>(&self.domain),
        }
    }
}
