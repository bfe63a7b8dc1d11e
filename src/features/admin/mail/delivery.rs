//! Sends queued email from the leader, one message at a time. A new leader repeats at most the one that was in flight.

use crate::Options;
use quorumscale_accounts::mail::{Fault, Letter};
use quorumscale_cluster::Concern;
use quorumscale_state::Command;
use quorumscale_state::outbox::{self, Delivery, Message, OutboxEdit};
use quorumscale_state::people::{assets::AssetId, suspension};
use quorumscale_util::backoff::Backoff;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const TIMEOUT: Duration = Duration::from_secs(60);
const WRITE_RETRY: Duration = Duration::from_secs(1);
/// The number of failed attempts after which the status reports a problem.
const REPORT_AFTER: u32 = 3;
/// The first and the longest pause between connections to a mail server that fails.
const OUTAGE_DELAY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));

/// A failure that any message would have. Each message has its own delay, so without this, a long queue would send a
/// wrong password often enough to lock the account.
#[derive(Default)]
struct Outage {
    failures: u32,
    /// The error, and the time until which messages get it without a connection.
    last: Option<(String, Instant)>,
}

impl Outage {
    fn error(&self) -> Option<&String> {
        self.last.as_ref().filter(|(_, end)| Instant::now() < *end).map(|(error, _)| error)
    }

    fn extend(&mut self, error: String) {
        let delay = Backoff::new(OUTAGE_DELAY.0, OUTAGE_DELAY.1).after(self.failures).delay();
        *self = Self { failures: self.failures.saturating_add(1), last: Some((error, Instant::now() + delay)) };
    }
}

/// Runs until the future is dropped.
pub async fn run(options: Options) {
    let cluster = &options.cluster;
    cluster.until_production().await;
    let (mut applied, mut leadership) = (cluster.applied(), cluster.leadership());
    let (mut version, mut reported) = (cluster.view().settings_version(), cluster.reported(Concern::Mail));
    let (mut last_failure, mut outage) = (None, Outage::default());
    loop {
        let (is_leader, now) = (*leadership.borrow_and_update(), cluster.now());
        let next = outbox::waiting(&cluster.view()).next().filter(|_| is_leader).cloned();
        let problem = problem(&cluster.view(), last_failure.as_ref().filter(|_| next.is_some())).filter(|_| is_leader);
        if problem != reported {
            cluster.report(Concern::Mail, problem.clone());
            reported = problem;
        }
        let has_new_settings = std::mem::replace(&mut version, cluster.view().settings_version()) != version;
        if has_new_settings {
            outage = Outage::default();
        }
        match next {
            Some(_) if has_new_settings => write(&options, OutboxEdit::RetryNow).await,
            Some(email) if email.time <= now => {
                last_failure = match deliver_next(&options, &mut outage).await {
                    Some(Delivery::Retrying(error)) => Some((last_failure.map_or(1, |(count, _)| count + 1), error)),
                    _ => None,
                }
            }
            _ => tokio::select! {
                () = sleep(next.as_ref().map_or(now, |it| it.time).since(now)), if next.is_some() => {}
                Ok(()) = applied.changed(), if is_leader => {}
                Ok(()) = leadership.changed() => {}
                else => std::future::pending().await,
            },
        }
    }
}

/// `last_failure` counts the attempts in a row, for any message. An invitation's sender sees its failure, but no one
/// would miss a notice.
fn problem(view: &quorumscale_state::State, last_failure: Option<&(u32, String)>) -> Option<String> {
    let repeated = last_failure.filter(|(count, _)| *count >= REPORT_AFTER).map(|(_, error)| error);
    let notice = outbox::finished(view).next().filter(|it| it.message.topic == outbox::Topic::Notice);
    let error = repeated.or(notice.and_then(|it| it.delivery.error()))?;
    Some(format!("{error}. \"quorumscale users emails\" lists the messages"))
}

async fn deliver_next(options: &Options, outage: &mut Outage) -> Option<Delivery> {
    // A leader that was cut off would send messages that its successor sends too.
    let Ok(view) = options.cluster.linearizable().await else {
        sleep(WRITE_RETRY).await;
        return None;
    };
    let message = outbox::waiting(&view).next().filter(|_| options.cluster.is_leader())?.message.clone();
    drop(view);
    let delivery = attempt(options, &message, outage).await;
    write(options, OutboxEdit::Record { key: message.key(), id: message.id, delivery: delivery.clone() }).await;
    Some(delivery)
}

async fn attempt(options: &Options, message: &Message, outage: &mut Outage) -> Delivery {
    if !message.is_current(&options.cluster.view(), options.cluster.now()) {
        return Delivery::Canceled;
    }
    if let Err(suspended) = suspension::check(&options.cluster.view(), &AssetId::MailServer) {
        return Delivery::Retrying(suspended.to_string());
    }
    if let Some(error) = outage.error() {
        return Delivery::Retrying(error.clone());
    }
    let Some(mailer) = super::mailer(options) else {
        return Delivery::Retrying("smtp.host is not set on the leader".into());
    };
    let Message { id, to, subject, text, .. } = message;
    let Some(text) = options.cluster.unseal(super::PURPOSE, text) else {
        return Delivery::Retrying("cannot decrypt the message".into());
    };
    let sent = mailer.send(Letter { id, to, subject, text: &String::from_utf8_lossy(&text) }, TIMEOUT).await;
    match &sent {
        Err(error) if error.fault == Fault::Server => outage.extend(error.to_string()),
        _ => *outage = Outage::default(),
    }
    match sent.inspect_err(|error| tracing::warn!(to, "{error}")) {
        Ok(()) => Delivery::Sent,
        Err(error) if error.fault == Fault::Message => Delivery::Failed(error.to_string()),
        Err(error) => Delivery::Retrying(error.to_string()),
    }
}

/// Retries until the write succeeds, because a message without a result would be sent again.
async fn write(options: &Options, edit: OutboxEdit) {
    while options.cluster.submit(Default::default(), Command::Outbox(edit.clone())).await.is_err() {
        sleep(WRITE_RETRY).await;
    }
}
