//! Sends `quorumLost` from a surviving replica. Nothing can be queued without a quorum, so it uses the endpoints in
//! its last view and retries from memory.

use crate::delivery::Sender;
use crate::meters;
use crate::payload::{Context, Payload};
use futures::future::join_all;
use quorumscale_state::{Alert, AlertKind, QueuedEvent};
use quorumscale_util::backoff::Backoff;
use std::time::Duration;
use tokio::time::sleep;

/// How long a replica that has just started waits for the others.
const STARTUP_GRACE: Duration = Duration::from_secs(30);
const FIRST_RETRY: Duration = Duration::from_secs(2);
const MAX_RETRY: Duration = Duration::from_secs(60);

/// Runs until the future is dropped.
pub(crate) async fn report(sender: &Sender) {
    let mut quorum = sender.cluster.quorum();
    let _ = tokio::time::timeout(STARTUP_GRACE, quorum.wait_for(|has_quorum| *has_quorum)).await;
    while quorum.wait_for(|has_quorum| !has_quorum).await.is_ok() {
        let notify = async {
            report_once(sender).await;
            std::future::pending().await
        };
        tokio::select! {
            () = notify => {}
            restored = quorum.wait_for(|has_quorum| *has_quorum) => if restored.is_err() { return },
        }
    }
}

async fn report_once(sender: &Sender) {
    let (cluster, time) = (&sender.cluster, sender.cluster.now());
    let subscribers = cluster.view().alert_subscribers(AlertKind::QuorumLost);
    while !subscribers.is_empty() && !cluster.is_removed() {
        let members = cluster.status().await.members;
        let voters = members.iter().filter(|member| member.role != "learner");
        let (up, down): (Vec<_>, Vec<_>) = voters.partition(|member| member.term.is_some());
        // If a healthy majority responds, only this replica is cut off, and the leader reports that. Otherwise, the
        // survivor with the lowest ID speaks for those that it can reach.
        let is_lost = 2 * up.iter().filter(|member| member.healthy).count() <= up.len() + down.len();
        if is_lost && up.iter().all(|member| member.id >= cluster.id().0) {
            let unreachable = down.iter().map(|member| member.id.to_string()).collect::<Vec<_>>().join(",");
            let alert =
                Alert::new(time, AlertKind::QuorumLost, &[("replica", &cluster.id()), ("unreachable", &unreachable)]);
            join_all(subscribers.iter().map(|id| deliver(sender, *id, &alert))).await;
            return;
        }
        sleep(FIRST_RETRY).await;
    }
}

async fn deliver(sender: &Sender, id: u64, alert: &Alert) -> Option<()> {
    let view = sender.cluster.view();
    let (webhook, mut backoff) = (view.webhook(id)?, Backoff::new(FIRST_RETRY, MAX_RETRY));
    let context = Context { state: &view, server_url: &sender.server_url.get(), omit_policies: true };
    let payload = Payload::new(webhook.provider, std::iter::once(QueuedEvent::Alert(alert)), &context)?;
    loop {
        let result = sender.send(webhook, payload.body.clone()).await;
        meters::count_attempt(result.is_ok());
        let Err(error) = result else { return Some(()) };
        tracing::warn!(webhook = id, endpoint = %webhook.url.origin, %error, "cannot report the lost quorum");
        sleep(backoff.next_delay(error.retry_after())).await;
    }
}
