//! The debug bundle: every reachable replica's own view of the cluster, in one document without secrets.

use super::history;
use crate::Options;
use crate::rest::json::Json;
use crate::types::ClusterEventList;
use axum::extract::State;
use quorumscale_cluster::ClusterStatus;
use quorumscale_config::settings::ValueSource;
use quorumscale_state::{MAX_CLUSTER_EVENTS, State as View, Time};
use quorumscale_util::live::Live;
use quorumscale_util::redact;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Number, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The information that is needed to debug a cluster.
#[derive(Debug, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DebugBundle {
    pub created_at: String,
    /// The replica that requested the reports.
    pub collected_by: u64,
    pub replicas: Vec<ReplicaEntry>,
}

/// A replica's report, or the reason that it is missing.
#[derive(Debug, JsonSchema, Serialize, Deserialize)]
pub struct ReplicaEntry {
    pub id: u64,
    pub error: Option<String>,
    /// The replica's `status`, `events`, `settings`, `configuration` and `metrics`. The format can change between
    /// releases.
    pub report: Option<Value>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    applied_index: u64,
    command_format: u32,
    nodes: usize,
    nodes_online: usize,
    /// Replicas that are partitioned from each other report different statuses.
    status: ClusterStatus,
    events: ClusterEventList,
    settings: BTreeMap<&'static str, SettingValue>,
    /// The lines of the effective configuration, as on `/debug/config`.
    configuration: Vec<String>,
    metrics: BTreeMap<String, Number>,
}

#[derive(Serialize)]
struct SettingValue {
    value: Option<Value>,
    source: ValueSource,
}

/// Makes this replica respond to requests for its report.
pub fn share(options: Options, metrics: Live<BTreeMap<String, Number>>) {
    let (cluster, options) = (options.cluster.clone(), Arc::new(options));
    cluster.share_debug_report(move || Box::pin(report(options.clone(), metrics.clone())));
}

pub(super) async fn collect(State(options): State<Arc<Options>>) -> Json<DebugBundle> {
    let replicas = options.cluster.debug_reports().await.into_iter().map(|(id, report)| {
        let (report, error) = match report.map(|json| serde_json::from_str(&json)) {
            Ok(Ok(report)) => (Some(report), None),
            Ok(Err(_)) => (None, Some("the replica's report is malformed".into())),
            Err(error) => (None, Some(error.to_string())),
        };
        ReplicaEntry { id: id.0, error, report }
    });
    let (created_at, collected_by) = (Time::cluster_now().to_string(), options.cluster.id().0);
    Json(DebugBundle { created_at, collected_by, replicas: replicas.collect() })
}

async fn report(options: Arc<Options>, metrics: Live<BTreeMap<String, Number>>) -> String {
    let status = options.cluster.status().await;
    let view = options.cluster.view();
    let report = Report {
        applied_index: view.index(),
        command_format: view.command_format(),
        nodes: view.node_count(),
        nodes_online: view.online_count(),
        events: history::recent(&options, MAX_CLUSTER_EVENTS, status.has_quorum),
        status,
        settings: settings(&options, &view),
        // Secrets have a type that omits them from this format.
        configuration: format!("{:#?}", options.settings.config(&view)).lines().map(Into::into).collect(),
        metrics: metrics.get(),
    };
    let mut report = serde_json::json!(report);
    redact::for_each_string(&mut report, &mut |text| *text = without_secrets(text));
    report.to_string()
}

fn settings(options: &Options, view: &View) -> BTreeMap<&'static str, SettingValue> {
    let values = options.settings.list(view).into_iter().map(|(setting, current)| {
        let value = current.value.map(|value| setting.redact(&value));
        (setting.key, SettingValue { value, source: current.source })
    });
    values.collect()
}

/// Removes credentials, and anything in a URL that could be a key. A bundle is meant to be sent to other people, so
/// this is stricter than for the settings page.
fn without_secrets(text: &str) -> String {
    let is_delimiter = |c: char| c.is_whitespace() || c == '"';
    let redact_url = |word: &str| {
        let url = word.trim_end_matches(is_delimiter);
        if url.contains("://") { redact::endpoint(url) + &word[url.len()..] } else { word.to_owned() }
    };
    redact::text(text).split_inclusive(is_delimiter).map(redact_url).collect()
}
