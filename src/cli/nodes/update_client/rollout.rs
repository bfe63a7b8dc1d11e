//! Updates nodes in batches, and waits for each batch to reconnect.

use super::report::{NodeReport, Outcome, Report};
use crate::cli::client::Client;
use crate::cli::context::Context;
use crate::cli::error::Error;
use futures::stream::{self, FuturesUnordered};
use futures::{StreamExt, TryStreamExt};
use http::StatusCode;
use quorumscale_api::route::V1;
use quorumscale_api::types::{ClientUpdate, ClientUpdateStatus, ClientUpdates, MAX_CHECKED_NODES};
use quorumscale_config::duration;
use quorumscale_state::NodeId;
use quorumscale_tailcfg::one_line;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// Timeouts that exceed the time that the server waits for a node.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);
const START_TIMEOUT: Duration = Duration::from_secs(20);
/// The API runs four expensive requests of one caller at a time.
const CONCURRENT_CHECKS: usize = 3;
/// A hosted tailnet runs 12 requests of one caller at a time, and more would wait in a queue and time out.
const CONCURRENT_REQUESTS: usize = 12;
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How long a client must be idle on its old version before its update counts as finished. On Windows, the installer
/// keeps running after the client has stopped reporting an update.
const SETTLE_TIME: Duration = Duration::from_secs(60);
/// The maximum length of an error in the report, in bytes.
const MAX_DETAIL: usize = 500;

/// The limits on how fast a rollout proceeds.
#[derive(Clone, Copy)]
pub(super) struct Pace {
    pub batch_size: usize,
    pub max_failures: u64,
    pub wait: Duration,
}

pub(super) struct Rollout {
    checks: Client,
    starts: Client,
    /// Limits the requests about single nodes.
    requests: Semaphore,
    pace: Pace,
    interrupt_ssh: bool,
}

impl Rollout {
    pub fn new(context: &Context<'_>, pace: Pace, interrupt_ssh: bool) -> Result<Self, Error> {
        let checks = context.client()?.with_min_timeout(CHECK_TIMEOUT);
        let starts = context.client()?.with_min_timeout(START_TIMEOUT);
        Ok(Self { checks, starts, requests: Semaphore::new(CONCURRENT_REQUESTS), pace, interrupt_ssh })
    }

    /// Starts one node's update.
    pub async fn start(&self, id: NodeId) -> Result<(), Error> {
        let _permit = self.requests.acquire().await;
        let body = json!({ "force": self.interrupt_ssh });
        self.starts.send::<Value>("updating the client", V1::updateNodeClient.at([&id]), &body).await.map(drop)
    }

    async fn status(&self, id: NodeId) -> Result<ClientUpdate, Error> {
        let _permit = self.requests.acquire().await;
        self.checks.call("checking the client", V1::getNodeClientUpdate.at([&id])).await
    }

    /// Marks the nodes that cannot be updated as skipped.
    pub async fn check(&self, report: &mut Report) -> Result<(), Error> {
        let checks = report.nodes.chunks_mut(MAX_CHECKED_NODES).map(|nodes| self.check_nodes(nodes));
        stream::iter(checks).buffer_unordered(CONCURRENT_CHECKS).try_collect().await
    }

    async fn check_nodes(&self, nodes: &mut [NodeReport]) -> Result<(), Error> {
        let ids: Vec<String> = nodes.iter().map(|node| node.id.to_string()).collect();
        let body = json!({ "nodeIds": ids });
        let mut checked: ClientUpdates =
            self.checks.send("checking the clients", V1::checkClientUpdates, &body).await?;
        for (node, id) in nodes.iter_mut().zip(&ids) {
            match checked.nodes.remove(id) {
                Some(ClientUpdate {
                    status: ClientUpdateStatus::Ready | ClientUpdateStatus::Updating,
                    client_version,
                    ..
                }) => (node.previous_version, node.version) = (client_version.clone(), client_version),
                Some(update) => (node.result, node.detail) = (Outcome::Skipped, update.message),
                None => (node.result, node.detail) = (Outcome::Skipped, "the node was deleted".into()),
            }
        }
        Ok(())
    }

    /// Updates the nodes that are ready, and prints the progress to standard error.
    pub async fn run(&self, context: &mut Context<'_>, report: &mut Report) {
        let mut ready: Vec<_> = report.nodes.iter_mut().filter(|node| node.result == Outcome::Ready).collect();
        let (batches, mut failures) = (ready.len().div_ceil(self.pace.batch_size), 0);
        for (number, batch) in (1..).zip(ready.chunks_mut(self.pace.batch_size)) {
            if failures > self.pace.max_failures {
                batch.iter_mut().for_each(|node| node.result = Outcome::NotAttempted);
                continue;
            }
            let names: Vec<_> = batch.iter().map(|node| node.name.as_str()).collect();
            context.eprintln(&format!("Batch {number} of {batches}: {}", names.join(", ")));
            let mut updates: FuturesUnordered<_> = batch.iter_mut().map(|node| self.update(node)).collect();
            while let Some(node) = updates.next().await {
                failures += u64::from(node.result == Outcome::Failed);
                context.eprintln(&format!("  {}", node.line()));
            }
        }
    }

    async fn update<'n>(&self, node: &'n mut NodeReport) -> &'n NodeReport {
        let (result, detail) = match self.start(node.id).await {
            Ok(()) if self.pace.wait.is_zero() => (Outcome::Started, String::new()),
            Ok(()) => self.wait(node).await,
            Err(Error::Api(response)) if [StatusCode::CONFLICT, StatusCode::NOT_FOUND].contains(&response.status) => {
                (Outcome::Skipped, response.to_string())
            }
            Err(error) => (Outcome::Failed, one_line(error.to_string().replace('\n', " "), MAX_DETAIL)),
        };
        (node.result, node.detail) = (result, detail);
        node
    }

    /// Waits until the node responds with another version. Errors are retried, because a node restarts during its update
    /// and the cluster may elect a leader at any time.
    async fn wait(&self, node: &mut NodeReport) -> (Outcome, String) {
        use ClientUpdateStatus::*;
        let deadline = Instant::now() + self.pace.wait;
        let mut idle_since = None;
        let last = loop {
            tokio::time::sleep_until(deadline.min(Instant::now() + POLL_INTERVAL)).await;
            let update = self.status(node.id).await;
            match &update {
                Err(_) | Ok(ClientUpdate { status: Offline | Unavailable, .. }) => idle_since = None,
                Ok(ClientUpdate { client_version, .. }) if *client_version != node.previous_version => {
                    node.version.clone_from(client_version);
                    return (Outcome::Updated, format!("from {} to {}", node.previous_version, node.version));
                }
                Ok(ClientUpdate { status: Updating, .. }) => idle_since = None,
                Ok(_) => idle_since = idle_since.or(Some(Instant::now())),
            }
            if Instant::now() >= deadline || idle_since.is_some_and(|since| since.elapsed() >= SETTLE_TIME) {
                break update;
            }
        };
        let wait = duration::display_prometheus(self.pace.wait);
        let detail = match last.map(|update| update.status) {
            Ok(Ready | Disabled | Unsupported) if !node.is_outdated => {
                return (Outcome::Unchanged, "the client is either up to date, or its log shows an error".into());
            }
            Ok(Ready | Disabled | Unsupported) => {
                "the version did not change: run `tailscale update` on the node to see why".into()
            }
            Ok(Updating) => format!("the update is still running after {wait}: check the node, or raise --wait"),
            Ok(Offline | Unavailable) => {
                format!("the node did not reconnect within {wait}: check that Tailscale is running on it")
            }
            Err(error) => one_line(format_args!("the result is unknown: {error}"), MAX_DETAIL),
        };
        (Outcome::Failed, detail)
    }
}
