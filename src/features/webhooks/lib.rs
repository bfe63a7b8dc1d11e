//! Delivers webhook events in Tailscale's format.
//!
//! The state keeps a queue of events for each endpoint (`src/tailnet/state/webhook`). The leader sends the oldest events and
//! then records the result, which advances the queue. A new leader therefore repeats at most the request that was in
//! flight. Each endpoint has one request in flight at a time, independently of the other endpoints.
//!
//! | Module | Contents |
//! |---|---|
//! | `delivery` | sends one request and records its result |
//! | `payload`, `message`, `chat` | request bodies, the description of each event, and the chat services' formats |
//! | `conditions`, `outage` | the alerts for lasting conditions, and for a lost quorum |
//! | [`secrets`] | the encrypted URL, the signing secret and the signature |
//! | `meters` | Prometheus metrics |
//!
//! # Design
//!
//! After each command, the state machine compares the nodes, users and policy that the command wrote with their
//! previous versions, and appends the resulting events to the queue of each subscribed webhook
//! (`src/tailnet/state/webhook/capture.rs`). The audit log is not the source, because it evicts entries and
//! doesn't record expiries. The leader confirms its leadership, sends the oldest events, and then writes the result,
//! which advances the queue or schedules a retry. Requests to URLs that admins supply go through `src/util/outbound`,
//! which resolves the host once and connects only to permitted addresses.
//!
//! | Situation | Result |
//! |---|---|
//! | Status 413 (too large) | The retry has a single event, without `oldPolicy` and `newPolicy` |
//! | A `Retry-After` header | Nothing is sent until then, not even by `webhooks test`. The limit is an hour |
//! | More than 10,000 events are waiting | The oldest event is dropped. If a node or a member caused the new event about a node, that event is dropped instead |
//! | 5,000 events about one owner's nodes are waiting | Further events that nodes or members cause about them are dropped |
//! | The webhook is deleted | Waiting events are discarded, and `webhookDeleted` is attempted up to five times |
//!
//! An ongoing condition is reported once, two to four seconds after it begins, and again only if it ends and recurs. A
//! router or service host that disconnects counts as healthy until it is marked offline.
//!
//! Nothing can be queued without a quorum, so the surviving replica with the lowest ID sends `quorumLost` directly and
//! retries until the outage ends. That request is not listed under the webhook's deliveries. An isolated replica cannot
//! distinguish a partition from an outage and also sends `quorumLost`, while the others send `replicaDown` and later
//! `replicaBack`. If no replica is running, no alert is sent, so monitor the health checks too.

#![forbid(unsafe_code)]

mod chat;
mod conditions;
mod delivery;
mod message;
mod meters;
mod outage;
mod payload;
pub mod secrets;

pub use conditions::watch_conditions;

use delivery::Sender;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use quorumscale_cluster::Cluster;
use quorumscale_state::Time;
use quorumscale_util::live::Live;
use quorumscale_util::outbound::Outbound;
use std::collections::BTreeSet;

/// Delivers events whenever this replica is the leader. Events link to the console at `server_url`.
pub fn run(cluster: Cluster, outbound: Outbound, server_url: Live<String>) -> BoxFuture<'static, ()> {
    let sender = Sender { cluster, outbound, server_url };
    Box::pin(async move {
        sender.cluster.until_production().await;
        // The cluster's operators get the alerts about its health.
        let outage = sender.cluster.tailnet().is_default().then(|| outage::report(&sender));
        tokio::join!(dispatch(&sender), futures::future::OptionFuture::from(outage));
    })
}

async fn dispatch(sender: &Sender) {
    meters::describe();
    let cluster = &sender.cluster;
    let (mut applied, mut leadership) = (cluster.applied(), cluster.leadership());
    let (mut requests, mut busy) = (FuturesUnordered::new(), BTreeSet::new());
    loop {
        let (view, now) = (cluster.view(), cluster.now());
        if cluster.tailnet().is_default() {
            meters::update_gauges(&view);
        }
        let mut next_retry: Option<Time> = None;
        if *leadership.borrow_and_update() {
            for id in view.webhooks_including_deleted().map(|webhook| webhook.id) {
                let queue = view.webhook_queue(id);
                if queue.pending() == 0 || busy.contains(&id) {
                    continue;
                }
                if let Some(retry) = queue.retry_at.filter(|retry| *retry > now) {
                    next_retry = Some(next_retry.map_or(retry, |other| other.min(retry)));
                    continue;
                }
                busy.insert(id);
                requests.push(async move {
                    sender.deliver(id).await;
                    id
                });
            }
        } else {
            requests.clear();
            busy.clear();
        }
        // Don't keep an old state in memory while waiting.
        drop(view);
        tokio::select! {
            Some(id) = requests.next() => {
                busy.remove(&id);
            }
            () = tokio::time::sleep(next_retry.unwrap_or(now).since(now)), if next_retry.is_some() => {}
            Ok(()) = applied.changed() => {}
            Ok(()) = leadership.changed() => {}
            else => std::future::pending::<()>().await,
        }
    }
}
