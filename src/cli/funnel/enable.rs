//! `funnel enable`, which follows the ingresses until they are ready.

use super::{FUNNEL, show};
use crate::cli::client::Client;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::output::Format;
use clap::Args;
use quorumscale_api::types::{FunnelStatus, IngressState};
use quorumscale_config::duration;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How long to keep waiting when the remaining ingresses need an admin. The admin may have just fixed a problem, and
/// the replica needs a moment to retry.
const RETRY_GRACE: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub(super) struct Enable {
    /// Maximum time to wait for the ingresses, or 0 to skip waiting
    #[arg(long, value_name = "duration", default_value = "2m")]
    wait: String,
}

pub(super) async fn run(context: &mut Context<'_>, Enable { wait }: Enable) -> Result<(), Error> {
    let wait = duration::prometheus(&wait)
        .map_err(|_| Error::message(format!("invalid --wait {wait:?}: expected a duration such as 5m, or 0")))?;
    let client = context.client()?;
    let status: FunnelStatus = client.post("enabling Funnel", &format!("{FUNNEL}/enable"), &json!({})).await?;
    if wait.is_zero() {
        return context.show(show::status(context, &status), &status);
    }
    let status = follow(context, &client, status, wait).await?;
    context.show(show::status(context, &status), &status)?;
    if !status.enabled {
        return Err(Error::message("Funnel was disabled while this command was waiting"));
    }
    if is_ready(&status) {
        return Ok(());
    }
    Err(Error::message(format!(
        "not every ingress is ready. Funnel stays enabled, and the replicas keep retrying. To check again, run: {} \
         funnel status",
        context.invocation()
    )))
}

/// Prints each change of an ingress's state, and returns the status once further waiting would not help.
async fn follow(
    context: &mut Context<'_>,
    client: &Client,
    mut status: FunnelStatus,
    wait: Duration,
) -> Result<FunnelStatus, Error> {
    let started = Instant::now();
    let mut last_progress = started;
    let mut shown = BTreeMap::new();
    loop {
        for ingress in &status.ingresses {
            if shown.insert(ingress.replica, ingress.state) != Some(ingress.state) && context.format == Format::Human {
                context.eprintln(&format!("Replica {}: {}", ingress.replica, show::ingress_state(ingress.state).0));
            }
            if matches!(ingress.state, IngressState::Starting | IngressState::Offline) {
                last_progress = Instant::now();
            }
        }
        if !status.enabled || is_ready(&status) || started.elapsed() >= wait || last_progress.elapsed() >= RETRY_GRACE {
            return Ok(status);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        let polled = client.get("reading the Funnel status", FUNNEL).await;
        status = polled.inspect_err(|_| context.warn("Funnel is enabled, but its status is unknown"))?;
    }
}

fn is_ready(status: &FunnelStatus) -> bool {
    status.ingresses.iter().all(|ingress| ingress.state == IngressState::Ready)
}
