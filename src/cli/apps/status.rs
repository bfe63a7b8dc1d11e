//! `apps status`, and the wait after `apps create` and `apps update`.

use crate::cli::client::Client;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::output::Format;
use crate::cli::table::{Color, paint, sanitize, wrap};
use clap::Args;
use quorumscale_api::apps::status::{AppState, AppStatus, AppStep, AppStepKind, AppStepState};
use quorumscale_api::route::V1;
use quorumscale_config::duration;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a failure must last. A new target takes a moment to receive the rule that admits the ingress.
const FAILURE_GRACE: Duration = Duration::from_secs(10);
const DEFAULT_WAIT: Duration = Duration::from_secs(180);
/// The status includes DNS queries and health checks.
const MIN_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug, Args)]
pub(super) struct Wait {
    /// Maximum time to wait until the application is ready, or 0 to skip waiting (default: 3m, or 0 for a change that
    /// cannot affect it)
    #[arg(long, value_name = "duration", value_parser = parse_wait)]
    wait: Option<Duration>,
}

#[derive(Debug, Args)]
pub(super) struct Status {
    /// Name of the application
    #[arg(value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    name: String,
    /// Order a certificate that has failed again now, and wait for the result
    #[arg(long)]
    retry: bool,
}

fn parse_wait(text: &str) -> Result<Duration, &'static str> {
    duration::any(text).map_err(|_| "expected a duration such as 5m, or 0")
}

pub(super) async fn run(context: &mut Context<'_>, Status { name, retry }: Status) -> Result<(), Error> {
    let client = context.client()?.with_min_timeout(MIN_TIMEOUT);
    if retry {
        let _: Value = client.send("retrying the certificate", V1::retryAppCertificate.at([&name]), &json!({})).await?;
        let status = follow(context, &client, &name, DEFAULT_WAIT).await?;
        context.show(render(context, &status), &status)?;
        return require_ready(context, &name, &status);
    }
    let status = read(&client, &name).await?;
    context.show(render(context, &status), &status)
}

impl Wait {
    /// Prints the progress of a saved application to standard error, and fails unless it becomes ready.
    pub(super) async fn until_ready(
        &self,
        context: &mut Context<'_>,
        name: &str,
        by_default: bool,
    ) -> Result<(), Error> {
        let wait = self.wait.unwrap_or(if by_default { DEFAULT_WAIT } else { Duration::ZERO });
        if wait.is_zero() {
            return Ok(());
        }
        let client = context.client()?.with_min_timeout(MIN_TIMEOUT);
        let status = follow(context, &client, name, wait).await;
        let status = status.inspect_err(|_| context.warn("the application is saved, but its status is unknown"))?;
        let text = if status.state == AppState::Ready { headline(&status) } else { render(context, &status) };
        context.eprintln(&text);
        require_ready(context, name, &status)
    }
}

async fn read(client: &Client, name: &str) -> Result<AppStatus, Error> {
    client.call("reading the application's status", V1::getAppStatus.at([&name])).await
}

/// Prints each step that changes its state, and returns the status once further waiting would not help.
async fn follow(context: &mut Context<'_>, client: &Client, name: &str, wait: Duration) -> Result<AppStatus, Error> {
    let started = Instant::now();
    let (mut last_progress, mut shown) = (started, Vec::new());
    loop {
        let status = read(client, name).await?;
        let states = Vec::from_iter(status.steps.iter().map(|step| (step.kind, step.state)));
        for (index, step) in status.steps.iter().enumerate() {
            // A failure may pass within the grace period. One that lasts is part of the final status.
            let is_progress = !matches!(step.state, AppStepState::Blocked | AppStepState::Failed);
            let is_new = is_progress && shown.get(index) != states.get(index);
            if is_new && context.format == Format::Human {
                let text = line(context, step);
                context.eprintln(&text);
            }
        }
        shown = states;
        if status.state == AppState::Waiting {
            last_progress = Instant::now();
        }
        if status.state == AppState::Ready || started.elapsed() >= wait || last_progress.elapsed() >= FAILURE_GRACE {
            return Ok(status);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn require_ready(context: &Context<'_>, name: &str, status: &AppStatus) -> Result<(), Error> {
    if status.state == AppState::Ready {
        return Ok(());
    }
    Err(Error::message(format!(
        "the application is saved, but not ready. The replicas keep trying. To check again, run: {} apps status {}",
        context.invocation(),
        sanitize(name)
    )))
}

fn headline(status: &AppStatus) -> String {
    let state = match status.state {
        AppState::Ready => "is ready",
        AppState::Waiting => "is being set up",
        AppState::Failed => "is not ready",
    };
    format!("{} {state}.", sanitize(&status.url))
}

fn render(context: &Context<'_>, status: &AppStatus) -> String {
    let lines = Vec::from_iter(status.steps.iter().map(|step| line(context, step)));
    format!("{}\n\n{}", headline(status), lines.join("\n"))
}

fn line(context: &Context<'_>, step: &AppStep) -> String {
    const TITLE_WIDTH: usize = 13;
    const STATE_WIDTH: usize = 9;
    const INDENT: usize = TITLE_WIDTH + STATE_WIDTH;
    let title = match step.kind {
        AppStepKind::Ingress => "Ingress",
        AppStepKind::Dns => "DNS",
        AppStepKind::Certificate => "Certificate",
        AppStepKind::Target => "Target",
        AppStepKind::Access => "Access",
    };
    let (state, color) = match step.state {
        AppStepState::Done => ("done", Color::Green),
        AppStepState::Warning => ("warning", Color::Yellow),
        AppStepState::Waiting => ("waiting", Color::Yellow),
        AppStepState::Blocked => ("blocked", Color::Yellow),
        AppStepState::Failed => ("failed", Color::Red),
    };
    let state = paint(&format!("{state:STATE_WIDTH$}"), context.terminal.color.then_some(color));
    let width = context.terminal.columns.unwrap_or(usize::MAX).saturating_sub(INDENT);
    format!("{title:TITLE_WIDTH$}{state}{}", wrap(&sanitize(&step.message), width).join(&format!("\n{:INDENT$}", "")))
}
