//! The features that own their records, commands and effects. A new one is listed only here and in `table/`.
//!
//! | Module | Contents |
//! |---|---|
//! | [`joining`] | superseded logins, and clients that have missed the end of their login |
//! | [`outbox`] | email that waits for delivery |
//! | [`people`] | built-in accounts, access requests, SCIM and offboarding |
//! | [`absence`] | offline alerts, and the deletion of nodes that stay away |
//! | [`wake`] | the hardware addresses for Wake-on-LAN |
//! | [`funnel_domains`] | the custom domains that Funnel forwards |
//! | [`restoration`] | restored clusters, and the clients that they don't know |
//! | [`retired_relays`] | the relay regions that clients are about to lose |
//! | [`sharing`] | the nodes that tailnets share |
//! | [`trash`] | deleted resources |

pub mod absence;
pub mod funnel_domains;
pub mod joining;
pub mod outbox;
pub mod people;
pub mod restoration;
pub mod retired_relays;
pub mod setting_references;
pub mod sharing;
pub mod trash;
pub mod wake;

use crate::apply::Cause;
use crate::apply::{self, Transaction};
use crate::ordered::OrdSet;
use crate::{AdminAction, Done, NodeId, Refused, SecretHash, State, Time, UserId, table, tailnets};
use serde::{Deserialize, Serialize};

/// The commands that features define in their own modules.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr)]
pub enum FeatureEdit {
    Trash(trash::TrashEdit),
    Restoration(restoration::RestorationEdit),
    People(people::PeopleEdit),
    Tailnet(tailnets::TailnetEdit),
    Share(sharing::ShareEdit),
    Joining(joining::JoiningEdit),
    Usage(tailnets::usage::UsageReport),
    Outbox(outbox::OutboxEdit),
    FunnelDomain(funnel_domains::SetFunnelDomain),
    Wake(wake::Wake),
    Absence(absence::AbsenceEdit),
    /// Postpones the next request to a webhook whose receiver responded with `Retry-After`.
    DelayWebhook {
        id: u64,
        seconds: u32,
    },
    /// Adds an audit entry like [`Command::Note`](crate::Command::Note), with a node as its resource.
    NodeNote {
        node: NodeId,
        note: AdminAction,
    },
    /// An edit that contains secrets, which differ each time it is built. A retry is recognized by `request`, and
    /// returns the first `salt`, from which the caller derives the same secrets.
    Salted {
        request: SecretHash,
        salt: String,
        edit: people::PeopleEdit,
    },
}

impl FeatureEdit {
    pub(crate) fn apply(&self, txn: &mut apply::Transaction) -> Result<apply::Edited, Refused> {
        match self {
            Self::Trash(edit) => edit.apply(txn),
            Self::Restoration(edit) => edit.apply(txn),
            Self::People(edit) => edit.apply(txn),
            Self::Tailnet(edit) => edit.apply(txn),
            Self::Share(edit) => edit.apply(txn),
            Self::Joining(edit) => Ok(edit.apply(txn)),
            Self::Outbox(edit) => edit.apply(txn),
            Self::Absence(edit) => edit.apply(txn),
            Self::Wake(edit) => edit.apply(txn),
            Self::FunnelDomain(edit) => edit.apply(txn),
            Self::Usage(report) => Ok(report.apply(txn)),
            Self::DelayWebhook { id, seconds } => Ok(apply::webhooks::delay(txn, *id, *seconds)),
            Self::NodeNote { node, note } => {
                let subject =
                    apply::audit::Subject { text: note.subject.clone(), ..apply::audit::Subject::node(txn, *node) };
                Ok(apply::Edited::audited(Done::Nothing, &note.action, subject, &note.detail))
            }
            Self::Salted { salt, edit, .. } => {
                Ok(apply::Edited { done: Done::Changes(vec![salt.clone()]), ..edit.apply(txn)? })
            }
        }
    }

    /// See [`Command::format`](crate::Command::format). A variant that a feature adds in a later release needs its own arm.
    pub(crate) fn format(&self) -> u32 {
        match self {
            Self::Share(sharing::ShareEdit::Invite(all)) if all.iter().any(|terms| !terms.ports.is_empty()) => 12,
            Self::Trash(_)
            | Self::Restoration(_)
            | Self::Tailnet(_)
            | Self::Share(_)
            | Self::DelayWebhook { .. }
            | Self::NodeNote { .. } => 11,
            Self::People(edit) | Self::Salted { edit, .. } => edit.format(),
            Self::Joining(_)
            | Self::Usage(_)
            | Self::Absence(_)
            | Self::Wake(_)
            | Self::FunnelDomain(_)
            | Self::Outbox(_) => 12,
        }
    }

    /// Identifies the retries of a request.
    pub(crate) fn fingerprint(&self) -> SecretHash {
        match self {
            Self::Salted { request, .. } => *request,
            Self::Tailnet(edit) => {
                SecretHash::of(&String::from_utf8_lossy(&table::stored_value(&edit.without_random_values())))
            }
            _ => SecretHash::of(&String::from_utf8_lossy(&table::stored_value(self))),
        }
    }
}

/// The indexes of the features' tables.
#[derive(Clone, Debug, Default)]
pub(crate) struct FeatureIndexes {
    pub trash: trash::TrashIndex,
    pub joining: joining::JoiningIndex,
    pub outbox: outbox::OutboxIndex,
    /// Each user's next end date or expiring access request.
    pub access_end: OrdSet<(Time, UserId)>,
    pub guest_addresses: OrdSet<std::net::IpAddr>,
}

/// The points at which the state machine calls the features.
pub(crate) struct Features;

impl Features {
    /// Follows the records that a command has written, whichever command it was.
    pub fn reconcile(txn: &mut Transaction, cause: Cause, done: &Done) -> Result<(), Refused> {
        people::reconcile(txn, cause.command, done);
        match txn.has_join_rules() {
            true => people::issuance::reconcile(txn, cause.command)?,
            false => apply::key_owners::reconcile(txn, cause.command, done)?,
        }
        trash::capture(txn, cause);
        restoration::reconcile(txn, cause.command);
        sharing::reconcile(txn);
        if txn.has_join_rules() {
            table::lifecycle::follow_owners(txn);
            retired_relays::reconcile(txn);
            absence::reconcile(txn);
            funnel_domains::reconcile(txn);
            setting_references::reconcile(txn);
            joining::stale_maps::reconcile(txn, cause.command);
        }
        Ok(())
    }

    /// Returns the earliest time at which [`Self::expire`] has work.
    pub fn next_due(state: &State) -> Option<Time> {
        let access_end = state.indexes.features.access_end.get_min().map(|(time, _)| *time);
        let links = (!state.tables.pending_links.is_empty()).then(|| state.clock());
        [trash::next_due(state), outbox::next_due(state), retired_relays::next_due(state), access_end, links]
            .into_iter()
            .flatten()
            .min()
    }

    pub fn expire(txn: &mut Transaction) -> Result<(), Refused> {
        trash::expire(txn);
        outbox::expire(txn);
        retired_relays::expire(txn, txn.now());
        people::expire(txn)
    }

    /// Adjusts stored times after cluster time was moved back. `expiry` corrects an expiry, given when it was issued.
    pub fn rewind(txn: &mut Transaction, expiry: &dyn Fn(Time, Time) -> Time) {
        restoration::rewind(txn);
        retired_relays::expire(txn, Time(i64::MAX));
        sharing::rewind(txn);
        outbox::end_delays(txn);
        people::rewind(txn, expiry);
    }
}
