//! `funnel enable`, which sets up the requirements and follows the ingresses until they are ready.

use super::show;
use crate::cli::client::Client;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::go_format;
use crate::cli::impact::Preview;
use crate::cli::output::Format;
use crate::cli::table::sanitize;
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::settings::SettingList;
use quorumscale_api::types::{FunnelCheck, FunnelCheckKind, FunnelCheckState, FunnelStatus, IngressState};
use quorumscale_config::duration;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How long to keep waiting when the remaining ingresses need an admin. The admin may have just fixed a problem, and
/// the replica needs a moment to retry.
const RETRY_GRACE: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub(super) struct Enable {
    /// Public base domain, such as net.example.com; the replicas become its name servers unless others are configured
    #[arg(long, value_name = "string", value_parser = go_format::non_blank)]
    domain: Option<String>,
    /// Host names of the replicas for the domain's NS records (default: the host of server_url)
    #[arg(long, value_name = "strings", value_delimiter = ',', value_parser = go_format::non_blank)]
    name_server: Vec<String>,
    /// Public addresses behind NAT or a load balancer: REPLICA=IP for one replica, or IP for all
    #[arg(long, value_name = "strings", value_delimiter = ',', value_parser = go_format::non_blank)]
    address: Vec<String>,
    /// Tags, groups or users to give the funnel attribute in the policy
    #[arg(long, value_name = "strings", value_delimiter = ',', value_parser = go_format::non_blank)]
    allow: Vec<String>,
    /// Maximum time to wait for the ingresses, or 0 to skip waiting
    #[arg(long, value_name = "duration", default_value = "2m")]
    wait: String,
}

#[derive(Deserialize)]
struct Enabled {
    #[serde(flatten)]
    status: FunnelStatus,
    #[serde(default)]
    notes: Vec<String>,
}

pub(super) async fn run(context: &mut Context<'_>, args: Enable) -> Result<(), Error> {
    let wait = &args.wait;
    let wait = duration::any(wait)
        .map_err(|_| Error::message(format!("invalid --wait {wait:?}: expected a duration such as 5m, or 0")))?;
    let client = context.client()?;
    let body = setup(context, &client, &args).await?;
    let Enabled { status, notes } = client.send("enabling Funnel", V1::enableFunnel, &body).await?;
    notes.iter().for_each(|note| context.eprintln(&sanitize(note)));
    if wait.is_zero() {
        return context.show(show::status(context, &status), &status);
    }
    let status = follow(context, &client, status, wait, &args).await?;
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

/// Returns the requirements to set up, after a confirmation if the nodes' names change.
async fn setup(context: &mut Context<'_>, client: &Client, args: &Enable) -> Result<Value, Error> {
    if args.domain.is_none() && [&args.name_server, &args.address, &args.allow].iter().all(|list| list.is_empty()) {
        return Ok(json!({}));
    }
    let SettingList { settings, .. } = client.call("reading the settings", V1::listSettings).await?;
    let current = settings.iter().find(|setting| setting.key == "dns.base_domain");
    let current = current.and_then(|setting| setting.value.as_str()).unwrap_or_default();
    if let Some(domain) = args.domain.as_ref().filter(|new| !new.trim_end_matches('.').eq_ignore_ascii_case(current)) {
        Preview { dry_run: false }.proceeds(context, "domain".into()).await?;
        context.require_confirmation(&format!(
            "Names in {current:?} will stop resolving immediately. Move all nodes and records to {domain:?}?"
        ))?;
    }
    let domain = args.domain.as_deref().unwrap_or_default();
    Ok(json!({"domain": domain, "nameServers": args.name_server, "addresses": args.address, "allow": args.allow}))
}

/// Prints each change of an ingress's state, and returns the status once further waiting would not help.
async fn follow(
    context: &mut Context<'_>,
    client: &Client,
    mut status: FunnelStatus,
    wait: Duration,
    args: &Enable,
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
        let is_done = is_ready(&status) && has_applied(&status, args);
        if !status.enabled || is_done || started.elapsed() >= wait || last_progress.elapsed() >= RETRY_GRACE {
            return Ok(status);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        let polled = client.call("reading the Funnel status", V1::getFunnel).await;
        status = polled.inspect_err(|_| context.warn("Funnel is enabled, but its status is unknown"))?;
    }
}

fn is_ready(status: &FunnelStatus) -> bool {
    status.ingresses.iter().all(|ingress| ingress.state == IngressState::Ready)
}

/// Returns true if the ingresses report the new settings. Those that were already running need a moment.
fn has_applied(status: &FunnelStatus, args: &Enable) -> bool {
    let lacks_certificates =
        |check: &FunnelCheck| check.kind == FunnelCheckKind::Certificates && check.state == FunnelCheckState::Missing;
    let is_published = |entry: &String| status.addresses.iter().any(|address| entry.ends_with(address));
    args.address.iter().all(is_published) && !(args.domain.is_some() && status.checks.iter().any(lacks_certificates))
}
