//! Email that waits for delivery, and the results of recent messages. The leader sends them as they become due.
//! One recipient's notices stay in order, so that "offline" never arrives after "back online".

use crate::apply::{Edited, Transaction};
use crate::index::Indexes;
use crate::ordered::OrdSet;
use crate::people::invites;
use crate::people::invites::Invite;
use crate::table::{Outbox, UserInvites};
use crate::{Limit, Refused, State, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

const MAX_WAITING: usize = 2000;
/// Keeps room for invitations, because members and nodes can cause notices.
const MAX_WAITING_NOTICES: usize = 1000;
const MAX_PER_RECIPIENT: usize = 50;
const MAX_FINISHED: usize = 500;
const FIRST_DELAY: Duration = Duration::from_secs(2);
const MAX_DELAY: Duration = Duration::from_secs(15 * 60);
/// About a day. Attempts are counted instead of time, so that an outage or a clock jump loses no message.
const MAX_ATTEMPTS: u32 = 105;
const SPACING: Duration = Duration::from_millis(1);
const RETENTION: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// The reason for a message. A new message about an invitation replaces the previous one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Topic {
    Invitation(String),
    Share(u64),
    Notice,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    pub id: String,
    pub topic: Topic,
    pub to: String,
    pub subject: String,
    /// Encrypted, because it can contain a secret link. Erased after the last attempt.
    pub text: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Email {
    pub message: Message,
    pub delivery: Delivery,
    pub attempts: u32,
    /// The next attempt, or the last one if there will be no other.
    pub time: Time,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Delivery {
    Queued,
    Retrying(String),
    Sent,
    Failed(String),
    /// The invitation ended before it could be sent.
    Canceled,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum OutboxEdit {
    Queue(Vec<Message>),
    Record {
        key: String,
        id: String,
        delivery: Delivery,
    },
    /// Ends all delays, because the settings have changed.
    RetryNow,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct OutboxIndex {
    waiting: OrdSet<(Time, String)>,
    finished: OrdSet<(Time, String)>,
}

impl Message {
    pub fn key(&self) -> String {
        match &self.topic {
            Topic::Invitation(id) => id.clone(),
            Topic::Share(id) => format!("share-{id}"),
            Topic::Notice => self.id.clone(),
        }
    }

    /// Returns false if the link no longer works, if its user now has another address, or if the recipient is disabled.
    pub fn is_current(&self, state: &State, now: Time) -> bool {
        match &self.topic {
            Topic::Invitation(id) => invites::get(state, id, now)
                .ok()
                .and_then(|it| state.user(it.user))
                .is_some_and(|user| user.email == self.to),
            Topic::Share(id) => state.share(*id).is_some_and(|share| share.is_open(now)),
            Topic::Notice => {
                let users = state.users().filter(|user| user.email.eq_ignore_ascii_case(&self.to));
                users.map(|user| !user.is_disabled()).max().unwrap_or(true)
            }
        }
    }
}

impl Delivery {
    pub fn is_waiting(&self) -> bool {
        matches!(self, Self::Queued | Self::Retrying(_))
    }

    pub fn error(&self) -> Option<&String> {
        if let Self::Retrying(error) | Self::Failed(error) = self { Some(error) } else { None }
    }
}

pub fn get<'s>(state: &'s State, key: &str) -> Option<&'s Email> {
    state.tables.outbox.get(key).map(AsRef::as_ref)
}

/// Returns the waiting messages in the order in which they are due.
pub fn waiting(state: &State) -> impl Iterator<Item = &Email> {
    state.indexes.features.outbox.waiting.iter().filter_map(|(_, key)| get(state, key))
}

/// Returns the other messages, newest first.
pub fn finished(state: &State) -> impl Iterator<Item = &Email> {
    state.indexes.features.outbox.finished.iter().rev().filter_map(|(_, key)| get(state, key))
}

impl OutboxEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Queue(messages) => queue(txn, messages)?,
            Self::Record { key, id, delivery } => {
                if let Some(email) = get(txn, key).filter(|it| it.message.id == *id && it.delivery.is_waiting()) {
                    let email = Email {
                        delivery: delivery.clone(),
                        attempts: email.attempts + 1,
                        time: txn.now(),
                        ..email.clone()
                    };
                    record(txn, email);
                    keep_behind(txn, key);
                }
            }
            Self::RetryNow => end_delays(txn),
        }
        Ok(Edited::UNAUDITED)
    }
}

/// Queues messages. A notice that doesn't fit is listed as failed.
pub(super) fn queue(txn: &mut Transaction, messages: &[Message]) -> Result<(), Refused> {
    let mut recipients: Vec<_> = waiting(txn).map(|email| email.message.to.clone()).collect();
    let mut latest = BTreeMap::new();
    latest.extend(waiting(txn).filter(|it| is_notice(&it.message)).map(|it| (it.message.to.clone(), it.time)));
    for message in messages {
        let is_full = recipients.len() >= MAX_WAITING_NOTICES
            || recipients.iter().filter(|to| **to == message.to).count() >= MAX_PER_RECIPIENT;
        let delivery = match &message.topic {
            Topic::Notice if is_full => Delivery::Failed(Limit::Emails.to_string()),
            _ if recipients.len() >= MAX_WAITING => return Err(Limit::Emails.into()),
            Topic::Invitation(id) => invites::claim_email(txn, id).map(|()| Delivery::Queued)?,
            Topic::Share(_) | Topic::Notice => Delivery::Queued,
        };
        recipients.push(message.to.clone());
        let previous = latest.get(&message.to).filter(|_| is_notice(message) && delivery.is_waiting());
        let time = previous.map_or(txn.now(), |time| txn.now().max(*time + SPACING));
        record(txn, Email { message: message.clone(), delivery, attempts: 0, time });
    }
    Ok(())
}

fn is_notice(message: &Message) -> bool {
    message.topic == Topic::Notice
}

/// Moves a recipient's later notices behind one that was delayed. The attempt counts for them too, so they still expire.
fn keep_behind(txn: &mut Transaction, key: &str) {
    let Some(first) = get(txn, key).filter(|it| is_notice(&it.message) && it.delivery.is_waiting()).cloned() else {
        return;
    };
    let follows = |it: &Message| is_notice(it) && it.to == first.message.to && it.id != first.message.id;
    let later: Vec<_> = waiting(txn).filter(|email| follows(&email.message)).cloned().collect();
    for (position, email) in (1..).zip(later) {
        let (time, attempts) = (first.time + SPACING * position, email.attempts + 1);
        txn.put::<Outbox>(email.message.key(), Email { time, attempts, delivery: first.delivery.clone(), ..email });
    }
}

fn record(txn: &mut Transaction, mut email: Email) {
    match &email.delivery {
        Delivery::Retrying(error) if email.attempts >= MAX_ATTEMPTS => email.delivery = Delivery::Failed(error.clone()),
        Delivery::Retrying(_) => {
            email.time = email.time + MAX_DELAY.min(FIRST_DELAY * (1 << (email.attempts - 1).min(16)))
        }
        _ => {}
    }
    if !email.delivery.is_waiting() {
        email.message.text.clear();
    }
    // The invitation can outlast this record, and must not look as if it had been sent.
    if let (Topic::Invitation(id), Delivery::Failed(_) | Delivery::Canceled) = (&email.message.topic, &email.delivery)
        && let Ok(invite) = invites::get(txn, id, txn.now()).cloned()
    {
        txn.put::<UserInvites>(id.clone(), Invite { emailed: None, ..invite });
    }
    txn.put::<Outbox>(email.message.key(), email);
    expire(txn);
}

pub(super) fn end_delays(txn: &mut Transaction) {
    let now = txn.now();
    let delayed: Vec<_> = waiting(txn).chain(finished(txn)).filter(|email| email.time > now).cloned().collect();
    for (position, email) in (0..).zip(delayed) {
        txn.put::<Outbox>(email.message.key(), Email { time: now + SPACING * position, ..email });
    }
}

pub(super) fn next_due(state: &State) -> Option<Time> {
    state.indexes.features.outbox.finished.get_min().map(|(time, _)| *time + RETENTION)
}

pub(super) fn expire(txn: &mut Transaction) {
    while let Some((time, key)) = txn.indexes.features.outbox.finished.get_min().cloned()
        && (time + RETENTION <= txn.now() || txn.indexes.features.outbox.finished.len() > MAX_FINISHED)
    {
        txn.delete::<Outbox>(&key);
    }
}

pub(crate) fn reindex(ix: &mut Indexes, key: &str, old: Option<&Email>, new: Option<&Email>) {
    let OutboxIndex { waiting, finished } = &mut ix.features.outbox;
    if let Some(entry) = old.map(|old| (old.time, key.to_owned()))
        && !waiting.remove(&entry)
    {
        finished.remove(&entry);
    }
    if let Some(new) = new {
        if new.delivery.is_waiting() { waiting } else { finished }.insert((new.time, key.into()));
    }
}
