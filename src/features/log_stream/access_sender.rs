//! Sends this replica's access log to the stream's destination. The position is only kept in memory, like the entries.

use crate::access_log::{AccessEntry, AccessLog};
use crate::batch::{MAX_ENTRIES, append, compress};
use crate::bucket;
use crate::sender::{MAX_RETRY_DELAY, MIN_PERIOD, SendError, Sender, active_stream, upload_period};
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_state::{State, Time, apps};
use quorumscale_util::backoff::Backoff;
use quorumscale_util::outbound::Outbound;
use serde_json::{Value, json};
use std::time::Duration;

/// Caps the upload period, because a restart loses the entries that are waiting.
const MAX_PERIOD: Duration = Duration::from_secs(60);

pub struct AccessSender {
    cluster: Cluster,
    log: AccessLog,
    sender: Sender,
    position: u64,
    last_object_time: Time,
}

impl AccessSender {
    pub fn new(cluster: Cluster, outbound: Outbound, log: AccessLog) -> Self {
        let sender = Sender::new(cluster.clone(), outbound);
        Self { cluster, log, sender, position: 0, last_object_time: Time::default() }
    }

    pub async fn run(mut self) {
        self.cluster.until_production().await;
        let (mut applied, mut backoff) = (self.cluster.applied(), Backoff::new(MIN_PERIOD, MAX_RETRY_DELAY));
        loop {
            match self.step().await {
                Ok(true) => backoff.reset(),
                Ok(false) => {
                    if self.position == self.log.end() && !apps::exist(&self.cluster.view()) {
                        _ = applied.changed().await;
                    }
                    self.cluster.metronome().tick(MIN_PERIOD).await;
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot stream the applications' access log, will retry");
                    let version = |state: &State| state.log_stream().map(|stream| stream.version);
                    let failed = version(&self.cluster.view());
                    let is_replaced = |_: &u64| version(&self.cluster.view()) != failed;
                    tokio::select! {
                        () = tokio::time::sleep(backoff.next_delay(error.retry_after())) => {}
                        true = async { applied.wait_for(is_replaced).await.is_ok() } => backoff.reset(),
                    }
                }
            }
        }
    }

    /// Sends a batch if one is due. Returns false if none was.
    pub async fn step(&mut self) -> Result<bool, SendError> {
        let Some(period) = active_stream(&self.cluster.view()).map(|stream| upload_period(&stream.config)) else {
            self.position = self.log.end();
            return Ok(false);
        };
        let (now, (entries, evicted)) = (self.cluster.now(), self.log.read(self.position, MAX_ENTRIES));
        let Some(oldest) = entries.first().map(|entry| entry.time) else { return Ok(false) };
        if entries.len() < MAX_ENTRIES && (oldest..oldest + period.min(MAX_PERIOD)).contains(&now) {
            return Ok(false);
        }
        // An isolated replica may not know that the stream has been replaced or deleted.
        let view = self.cluster.linearizable().await.map_err(WriteError::Unavailable)?;
        let Some(config) = active_stream(&view).map(|stream| &stream.config) else { return Ok(false) };
        let replica = self.cluster.id().0;
        let notice = (evicted > 0).then(|| (oldest, json!({"type": "APP_ACCESS", "evicted": evicted})));
        let mut text = Vec::new();
        for (time, mut event) in notice.into_iter().chain(entries.iter().map(|entry| (entry.time, to_event(entry)))) {
            event["replica"] = replica.into();
            append(&mut text, &config.destination, time, event, with_time);
        }
        self.last_object_time = bucket::next_object_time(now, self.last_object_time);
        let object = format!("apps/{replica}/{}", bucket::object_name(self.last_object_time, config.compression));
        self.sender.send(config, compress(text, config.compression).into(), Some(object)).await?;
        self.position += evicted + entries.len() as u64;
        Ok(true)
    }
}

fn to_event(entry: &AccessEntry) -> Value {
    json!({
        "type": "APP_ACCESS",
        "action": if entry.allowed { "ALLOW" } else { "DENY" },
        "actor": {"id": entry.user_id.0.to_string(), "type": "USER", "loginName": entry.user},
        "target": {"id": entry.app_id.to_string(), "type": "APP", "name": entry.app},
        "from": entry.address.to_string(),
        "method": entry.method,
        "path": entry.path,
    })
}

fn with_time(time: Time, mut event: Value) -> Value {
    event["eventTime"] = time.to_string().into();
    event
}
