//! Asks a node's client for its health warnings.

use crate::Options;
use crate::diagnose::UDP_FIX;
use crate::error_text::scrub;
use quorumscale_cluster::{C2nError, C2nRequest, Cluster};
use quorumscale_state::NodeId;
use quorumscale_tailcfg::{NetInfo, one_line};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long to wait for the node. It is short because `nodes get` waits for the response.
/// The client opens a new connection for its response, possibly over a cellular network.
const TIME_LIMIT: Duration = Duration::from_secs(3);
const MAX_WARNINGS: usize = 20;
/// The maximum length of a warning's code and title in bytes.
const MAX_TITLE: usize = 100;
const MAX_TEXT: usize = 500;
/// The prefix of the codes under which a client repeats this server's own messages.
const SERVER_MESSAGE: &str = "control-health";

/// The problems that a node's client reports about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct NodeHealth {
    /// Why the client's health is unknown. Empty if the client reported it.
    pub message: String,
    /// The number of warnings beyond the limit.
    pub omitted: usize,
    pub status: NodeHealthStatus,
    /// The warnings, most severe first. Their text comes from the node and is not verified.
    pub warnings: Vec<HealthWarning>,
}

/// Whether the client reported its health.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum NodeHealthStatus {
    #[default]
    Reported,
    Offline,
    Unsupported,
    Unavailable,
}

/// A warning that `tailscale status` shows on the node, or `udp-blocked`, which comes from its network check.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HealthWarning {
    /// The client's name for the problem, such as `no-derp-connection`.
    pub code: String,
    pub impacts_connectivity: bool,
    pub severity: WarningSeverity,
    /// When the problem began according to the node's clock, or `null` if that is unknown.
    pub since: Option<String>,
    pub text: String,
    pub title: String,
}

/// The severity of a health warning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum WarningSeverity {
    Low,
    Medium,
    High,
}

/// `health.State`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ReportedHealth {
    warnings: Option<BTreeMap<String, ReportedWarning>>,
}

/// `health.UnhealthyState`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ReportedWarning {
    severity: String,
    title: String,
    text: String,
    broken_since: Option<String>,
    impacts_connectivity: bool,
}

pub async fn of_node(options: &Options, node: &quorumscale_state::Node) -> NodeHealth {
    if node.wireguard.is_some() {
        return unknown(NodeHealthStatus::Unsupported, "a WireGuard peer has no Tailscale client".into());
    }
    let mut health = of_client(&options.cluster, node.id, TIME_LIMIT).await;
    if health.status == NodeHealthStatus::Reported && NetInfo::of(&node.hostinfo).is_udp_blocked() {
        let position = health.warnings.partition_point(|warning| warning.severity == WarningSeverity::High);
        health.warnings.insert(position, udp_blocked());
    }
    health
}

/// Returns the warnings that a node's client reports.
pub async fn of_client(cluster: &Cluster, node: NodeId, time_limit: Duration) -> NodeHealth {
    let response = cluster.ask_node(node, C2nRequest::Health, time_limit).await;
    match response.and_then(|response| parse(&response.body)) {
        Ok(health) => health,
        Err(error @ C2nError::NotConnected) => unknown(NodeHealthStatus::Offline, error.to_string()),
        Err(C2nError::Unsupported) => unknown(
            NodeHealthStatus::Unsupported,
            "the client does not report its health, which requires Tailscale 1.90 or later".into(),
        ),
        Err(error) => unknown(NodeHealthStatus::Unavailable, error.to_string()),
    }
}

fn unknown(status: NodeHealthStatus, message: String) -> NodeHealth {
    NodeHealth { status, message, ..NodeHealth::default() }
}

/// Returns the warning for a client without UDP, which reports that in its network check but not as a problem.
fn udp_blocked() -> HealthWarning {
    HealthWarning {
        code: "udp-blocked".into(),
        impacts_connectivity: true,
        severity: WarningSeverity::Medium,
        since: None,
        text: format!("The client gets no response over UDP, so its traffic is relayed, which is slower. {UDP_FIX}"),
        title: "UDP is blocked".into(),
    }
}

fn parse(body: &[u8]) -> Result<NodeHealth, C2nError> {
    // A client that was built without debugging features responds with `null`.
    let reported: Option<ReportedHealth> = serde_json::from_slice(body).map_err(|_| C2nError::Malformed)?;
    let warnings = reported.ok_or(C2nError::Unsupported)?.warnings.unwrap_or_default();
    let mut warnings: Vec<_> = warnings.into_iter().filter(|(code, _)| !code.starts_with(SERVER_MESSAGE)).collect();
    warnings.sort_by_key(|(_, warning)| Reverse(warning.severity()));
    let omitted = warnings.len().saturating_sub(MAX_WARNINGS);
    let warnings = warnings.into_iter().take(MAX_WARNINGS).map(|(code, warning)| HealthWarning {
        code: safe_text(&code, MAX_TITLE),
        impacts_connectivity: warning.impacts_connectivity,
        severity: warning.severity(),
        since: warning.since().map(|time| format!("{time:.0}")),
        text: safe_text(&warning.text, MAX_TEXT),
        title: safe_text(&warning.title, MAX_TITLE),
    });
    Ok(NodeHealth { omitted, warnings: warnings.collect(), ..NodeHealth::default() })
}

impl ReportedWarning {
    fn severity(&self) -> WarningSeverity {
        match self.severity.as_str() {
            "high" => WarningSeverity::High,
            "low" => WarningSeverity::Low,
            _ => WarningSeverity::Medium,
        }
    }

    fn since(&self) -> Option<jiff::Timestamp> {
        self.broken_since.as_ref()?.parse().ok().filter(|time| *time > jiff::Timestamp::UNIX_EPOCH)
    }
}

/// Converts text from a node to one line of about `limit` bytes, without control characters or credentials.
pub fn safe_text(text: &str, limit: usize) -> String {
    // Shortening first bounds the cost of scrubbing, and the extra length keeps a credential near the limit whole.
    let start = &text[..text.floor_char_boundary(4 * limit)];
    let words: Vec<_> = start.split_whitespace().collect();
    let line = scrub(&words.join(" "));
    let kept = &line[..line.floor_char_boundary(limit)];
    let ellipsis = if kept.len() < line.len() || start.len() < text.len() { "…" } else { "" };
    one_line(format_args!("{kept}{ellipsis}"), limit + ellipsis.len())
}
