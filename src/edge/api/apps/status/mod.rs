//! Whether visitors can open an application, and what is missing. The CLI and the console only display the result.

mod steps;

use crate::Options;
use crate::openapi::{Describe, Draft};
use crate::rest::body::OptionalBody;
use crate::rest::json::Json;
use crate::rest::request::ReadState;
use crate::types::Empty;
use axum::Extension;
use axum::extract::{Path, State};
use quorumscale_admin::apps::{self, certificates};
use quorumscale_admin::diagnose::FindingStatus;
use quorumscale_admin::error::OperationError;
use quorumscale_apps::{Proxy, TargetHealth};
use quorumscale_cluster::WriteContext;
use quorumscale_config::Config;
use quorumscale_dns::public_name::{self, Entrances};
use quorumscale_state::State as View;
use quorumscale_state::apps::App;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use steps::Finding;

/// How long to wait for a new health check. The CLI waits five seconds for a response.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);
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

/// The subject of a step. There is a `target` step for each target, as the responding replica sees it.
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

impl Describe for Option<Extension<Proxy>> {
    fn describe(_: &mut Draft) {}
}

pub(crate) async fn show(
    State(options): State<Arc<Options>>,
    proxy: Option<Extension<Proxy>>,
    ReadState(view): ReadState,
    Path(name): Path<String>,
) -> Result<Json<AppStatus>, OperationError> {
    Ok(Json(check(&options, proxy.as_deref(), &view, apps::find(&view, &name)?).await))
}

/// Returns the steps between a visitor and the targets, as the findings of a diagnosis.
pub(crate) async fn delivery(
    options: &Options,
    proxy: Option<&Proxy>,
    view: &View,
    app: &Arc<App>,
) -> Vec<(FindingStatus, String)> {
    let status = |state| match state {
        AppStepState::Done => FindingStatus::Passed,
        AppStepState::Warning => FindingStatus::Warning,
        AppStepState::Waiting | AppStepState::Blocked => FindingStatus::Unknown,
        AppStepState::Failed => FindingStatus::Failed,
    };
    let steps = check(options, proxy, view, app).await.steps.into_iter();
    steps.filter(|step| step.kind != AppStepKind::Access).map(|step| (status(step.state), step.message)).collect()
}

async fn check(options: &Options, proxy: Option<&Proxy>, view: &View, app: &Arc<App>) -> AppStatus {
    let config = options.settings.config(view);
    let id = certificates::id(&config, app);
    let has_certificate = view.issued_certificate(&id).is_some();
    let (dns, targets) = tokio::join!(dns(&config, view, app, has_certificate), targets(options, proxy, view, app));
    let cluster = &options.cluster;
    let ingress = steps::ingresses(view, cluster.now() < app.created + STARTUP);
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

async fn dns(config: &Config, view: &View, app: &App, has_certificate: bool) -> Finding {
    let (domain, provider) = (app.spec.domain.as_str(), config.https.provider.as_ref());
    let (mut found, server) =
        tokio::join!(public_name::addresses(domain, provider), public_name::local_addresses(config.server_url.host()));
    // The CA has found the name, so it may exist only in this network.
    if found.is_empty() && has_certificate && provider.is_none() {
        found = public_name::local_addresses(domain).await;
    }
    let creator = provider.filter(|provider| provider.full_api().is_some()).map(|provider| provider.name);
    steps::dns(domain, &found, &Entrances::of(view, &server), creator)
}

async fn targets(options: &Options, proxy: Option<&Proxy>, view: &View, app: &Arc<App>) -> Vec<Finding> {
    let replica = options.cluster.id();
    let Some(proxy) = proxy.filter(|_| view.ingress_health(replica).is_healthy()) else {
        let message = format!("The responding replica ({replica}) needs a ready ingress to check the targets.");
        return vec![(AppStepState::Blocked, message)];
    };
    let is_healthy = |health: &TargetHealth| matches!(health, TargetHealth::Healthy { .. });
    let mut results = proxy.target_health(app);
    // An admin who has just fixed a target is waiting for the result.
    if (results.is_empty() || !results.iter().all(is_healthy))
        && let Ok(new) = tokio::time::timeout(CHECK_TIMEOUT, proxy.check_targets(app)).await
    {
        results = new;
    }
    // The proxy may not have seen the application yet.
    results.resize_with(app.spec.targets.len(), || TargetHealth::Unknown);
    let has_alternative = results.iter().any(is_healthy);
    let pairs = app.spec.targets.iter().zip(&results);
    pairs.map(|(target, health)| steps::target(&target.label(view), health, has_alternative)).collect()
}

fn access(options: &Options, view: &View, app: &App) -> Finding {
    let policy = options.policies.in_force(view);
    let sources = Vec::from_iter(policy.app_sources(view, app));
    if sources.is_empty() {
        return (AppStepState::Warning, format!("Nobody can sign in until a grant names {}.", app.name));
    }
    (AppStepState::Done, format!("The policy admits {}.", sources.join(", ")))
}
