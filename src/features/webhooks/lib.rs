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
        tokio::join!(dispatch(&sender), outage::report(&sender));
    })
}

async fn dispatch(sender: &Sender) {
    meters::describe();
    let cluster = &sender.cluster;
    let (mut applied, mut leadership) = (cluster.applied(), cluster.leadership());
    let (mut requests, mut busy) = (FuturesUnordered::new(), BTreeSet::new());
    loop {
        let (view, now) = (cluster.view(), cluster.now());
        meters::update_gauges(&view);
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
