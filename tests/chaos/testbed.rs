//! A cluster and the clients that stay connected to it during random faults.

use crate::history::History;
use crate::restarts::{self, Restarts};
use crate::sandbox::Capabilities;
use crate::stock::Stock;
use crate::streams::Streams;
use crate::support::{Cluster, Tailscaled};
use crate::traffic::Traffic;
use std::sync::Arc;

pub struct Testbed {
    pub traffic: Option<Traffic>,
    restarts: Option<Restarts>,
    /// The client that no longer restarts. It keeps running while the replicas are compared.
    _restarted: Option<Tailscaled>,
    stock: Stock,
    pub streams: Streams,
    pub history: Arc<History>,
    /// A reusable auth key.
    pub key: String,
    pub cluster: Cluster,
}

impl Testbed {
    pub async fn start(cluster: Cluster, replicas: u64, capabilities: Capabilities, has_traffic: bool) -> Self {
        let owner = cluster.create_user(1, "owner");
        let key = cluster.ok(1, &["preauthkeys", "create", "--user", &owner, "--reusable", "-e", "24h"]);
        let history = Arc::new(History::default());
        let streams = Streams::start(&cluster, replicas, &key).await;
        history.events().watchers = streams.count();
        let stock = Stock::start(&cluster, replicas, &key, &history).await;
        let restarts = Restarts::start(&cluster, capabilities, &key, &history).await;
        let mut traffic = None;
        if has_traffic {
            (1..=replicas).for_each(|id| cluster.network().route_to_replicas(id));
            let traffic = traffic.insert(Traffic::start(&cluster, &restarts::shared_url(&cluster), &key).await);
            history.events().watchers += traffic.clients.len();
        }
        Self { traffic, restarts, _restarted: None, stock, streams, history, key, cluster }
    }

    /// Checks that all clients have recovered from the last fault, and reports violations to the history.
    pub async fn check_clients(&mut self) {
        self.cluster.healthy().await;
        if let Some(restarts) = self.restarts.take() {
            self._restarted = Some(restarts.finish().await);
        }
        self.streams.check_final_change(&self.cluster, &self.history).await;
        self.stock.check_connectivity(&self.history).await;
        if let Some(traffic) = &self.traffic
            && let Err(reason) = traffic.flows_again().await
        {
            self.history.report_violation(reason);
        }
    }
}
