//! Whether visitors can open an application, and what is missing. The CLI and the console only display the result.

mod steps;
mod targets;

pub use targets::serve_checks;

use crate::Options;
use crate::rest::body::OptionalBody;
use crate::rest::json::Json;
use crate::rest::request::ReadState;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::apps::{self, certificates};
use quorumscale_admin::diagnose::FindingStatus;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::own_names::OwnNames;
use quorumscale_cluster::{Cluster, WriteContext};
use quorumscale_config::Config;
use quorumscale_dns::public_name::{self, Entrances, Misdirected};
use quorumscale_state::State as View;
use quorumscale_state::apps::{App, records};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use steps::{Finding, Reading, Upkeep};

/// How long a provider's name servers may take to serve a new record.
const PROPAGATION: Duration = Duration::from_secs(5 * 60);
/// How long the ingresses may take to start for the first application.
const STARTUP: Duration = Duration::from_secs(60);

/// The progress of publishing an application.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AppStatus {
    pub state: AppState,
    pub url: String,
    pub steps: Vec<AppStep>,
}

/// `waiting` changes without help, and `failed` needs an admin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AppState {
    Ready,
    Waiting,
    Failed,
}

/// One requirement of an application.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AppStep {
    pub kind: AppStepKind,
    pub state: AppStepState,
    /// The finding, and the fix if one is needed.
    pub message: String,
}

/// The subject of a step. There is a `target` step for each target, with the results of all replicas that serve it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AppStepKind {
    Ingress,
    Dns,
    Certificate,
    Target,
    Access,
}

/// A `warning` doesn't keep visitors out. A `blocked` step depends on an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AppStepState {
    Done,
    Warning,
    Waiting,
    Blocked,
    Failed,
}

pub(crate) async fn show(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Path(name): Path<String>,
) -> Result<Json<AppStatus>, OperationError> {
    Ok(Json(check(&options, &view, apps::find(&view, &name)?).await))
}

/// Returns the steps between a visitor and the targets, as the findings of a diagnosis.
pub(crate) async fn delivery(options: &Options, view: &View, app: &Arc<App>) -> Vec<(FindingStatus, String)> {
    let status = |state| match state {
        AppStepState::Done => FindingStatus::Passed,
        AppStepState::Warning => FindingStatus::Warning,
        AppStepState::Waiting | AppStepState::Blocked => FindingStatus::Unknown,
        AppStepState::Failed => FindingStatus::Failed,
    };
    let steps = check(options, view, app).await.steps.into_iter();
    steps.filter(|step| step.kind != AppStepKind::Access).map(|step| (status(step.state), step.message)).collect()
}

async fn check(options: &Options, view: &View, app: &Arc<App>) -> AppStatus {
    let config = options.settings.config(view);
    let id = certificates::id(&config, app);
    let has_certificate = view.issued_certificate(&id).is_some();
    let cluster = &options.cluster;
    let entrance = async {
        match OwnNames::collect(options, view).await.problem(app.spec.domain.as_str()) {
            // One replica is enough to fail, because its ingress is healthy and so stays in the domain's records.
            Some(problem) => (
                (AppStepState::Failed, crate::funnel::sentence(&problem)),
                (AppStepState::Blocked, "Is checked once every ingress accepts the domain.".to_owned()),
            ),
            None => {
                let records = dns(cluster, &config, view, app, has_certificate).await;
                (steps::ingresses(view, cluster.now() < app.created + STARTUP), records)
            }
        }
    };
    let ((ingress, mut dns), targets) = tokio::join!(entrance, targets::check(cluster, view, app));
    // A replica's addresses are unknown until its ingress has started.
    if ingress.0 == AppStepState::Waiting && dns.0 == AppStepState::Failed {
        dns = (AppStepState::Blocked, "Is checked once the ingresses have started.".into());
    }
    let is_reachable = ingress.0 != AppStepState::Failed && dns.0 != AppStepState::Failed;
    let certificate = steps::certificate(view, &id, is_reachable, cluster.is_production(), cluster.now());
    let findings = [(AppStepKind::Ingress, ingress), (AppStepKind::Dns, dns), (AppStepKind::Certificate, certificate)]
        .into_iter()
        .chain(targets.into_iter().map(|finding| (AppStepKind::Target, finding)))
        .chain([(AppStepKind::Access, access(options, view, app))]);
    let steps = Vec::from_iter(findings.map(|(kind, (state, message))| AppStep { kind, state, message }));
    AppStatus { state: overall(&steps), url: app.url(), steps }
}

pub(crate) async fn retry(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(name): Path<String>,
    _: OptionalBody<Empty>,
) -> Result<Json<Empty>, OperationError> {
    certificates::retry(&options, ctx, &name).await.map(|()| Json(Empty {}))
}

fn overall(steps: &[AppStep]) -> AppState {
    let has = |state| steps.iter().any(|step| step.state == state);
    if has(AppStepState::Waiting) {
        AppState::Waiting
    } else if has(AppStepState::Failed) || has(AppStepState::Blocked) {
        AppState::Failed
    } else {
        AppState::Ready
    }
}

async fn dns(cluster: &Cluster, config: &Config, view: &View, app: &App, has_certificate: bool) -> Finding {
    let (domain, provider) = (app.spec.domain.as_str(), config.https.provider.as_ref());
    let (mut found, server) =
        tokio::join!(public_name::addresses(domain, provider), public_name::local_addresses(config.server_url.host()));
    // The CA has found the name, so it may exist only in this network.
    if found.as_ref().is_some_and(Vec::is_empty) && has_certificate && provider.is_none() {
        found = public_name::local_addresses(domain).await.or(found);
    }
    let entrances = Entrances::of(view, server.as_deref().unwrap_or_default());
    let reading = match &found {
        // Without the server's addresses, a load balancer looks like a stranger.
        Some(found) if server.is_none() && matches!(entrances.check(found), Err(Misdirected::Elsewhere(_))) => {
            Reading::Unknown { name: config.server_url.host(), has_certificate }
        }
        Some(found) => Reading::Addresses(found),
        None => Reading::Unknown { name: domain, has_certificate },
    };
    let creator = provider.filter(|provider| provider.full_api().is_some() && cluster.is_production());
    let upkeep = match creator {
        Some(creator) => Upkeep::of(creator.name, records::get(view, domain), cluster.now() - PROPAGATION),
        None => Upkeep::Manual,
    };
    steps::dns(domain, reading, &entrances, upkeep)
}

fn access(options: &Options, view: &View, app: &App) -> Finding {
    let policy = options.policies.in_force(view);
    let sources = Vec::from_iter(policy.app_sources(view, app));
    if sources.is_empty() {
        return (AppStepState::Warning, format!("Nobody can sign in until a grant names {}.", app.name));
    }
    (AppStepState::Done, format!("The policy admits {}.", sources.join(", ")))
}
