//! The result of a diagnosis.

use quorumscale_state::Node;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Whether a node can reach a destination, and why.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Diagnosis {
    pub verdict: Reachability,
    /// The verdict as a sentence.
    pub summary: String,
    /// The first finding that blocks the connection or prevents a verdict. `null` if the destination is reachable.
    pub cause: Option<Finding>,
    pub source: DiagnosedEnd,
    /// The node that forwards or serves the connection, unless the destination is itself a node.
    pub via: Option<DiagnosedEnd>,
    pub via_role: Option<HopRole>,
    pub destination: DiagnosedEnd,
    /// The path that the source's ping took, or `null` if there was no response.
    pub path: Option<DiagnosedPath>,
    /// At least one finding for each stage, in the order of the stages.
    pub findings: Vec<Finding>,
    /// The possible causes that the server cannot observe.
    pub not_checked: Vec<String>,
}

/// The verdict. `reachable` requires a successful ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Reachability {
    Reachable,
    Blocked,
    Unknown,
}

/// A node, service or address on the path.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DiagnosedEnd {
    pub name: String,
    pub address: Option<String>,
    pub node_id: Option<String>,
}

/// The role of the node between the source and the destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum HopRole {
    SubnetRouter,
    ExitNode,
    ServiceHost,
}

/// The path between the source and the next node.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DiagnosedPath {
    pub kind: PathKind,
    /// The peer's endpoint, or the name of the relay.
    pub through: String,
    /// The round-trip time.
    pub latency_ms: f64,
}

/// How packets travel between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum PathKind {
    Direct,
    PeerRelay,
    Relay,
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    pub stage: Stage,
    pub status: FindingStatus,
    /// Identifies a failure or a warning.
    pub code: Option<FindingCode>,
    pub text: String,
    /// The next step. Empty if there is none.
    pub fix: String,
    /// The node that has the problem.
    pub node_id: Option<String>,
}

/// The stages of a diagnosis, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Stage {
    Name,
    Access,
    Online,
    Policy,
    Route,
    Clients,
    Path,
}

/// The outcome of a check. `unknown` means that it was attempted, and `skipped` that it does not apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum FindingStatus {
    Passed,
    Warning,
    Failed,
    Unknown,
    Skipped,
}

/// The kinds of problems. Later releases may add more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum FindingCode {
    UnknownName,
    NoCommonAddress,
    DnsOff,
    KeyExpired,
    AwaitingApproval,
    UserDisabled,
    LockedOut,
    FunnelIngress,
    Offline,
    Cloned,
    PolicyNotReceived,
    PolicyDenied,
    PostureNotMet,
    SshDenied,
    SshCheck,
    NoRoute,
    RouteNotApproved,
    ExitNodeUnavailable,
    ForwardingOff,
    NoServiceHost,
    HostNotApproved,
    HostDraining,
    PortNotServed,
    RoutesNotAccepted,
    ShieldsUp,
    SshOff,
    ClientWarning,
    NoResponse,
    NoTunnel,
    UdpBlocked,
    HardNat,
    NoDirectPath,
    #[serde(other)]
    Other,
}

impl Stage {
    pub(super) const ALL: [Self; 7] =
        [Self::Name, Self::Access, Self::Online, Self::Policy, Self::Route, Self::Clients, Self::Path];

    pub(super) fn passed(self, text: impl Into<String>) -> Finding {
        self.finding(FindingStatus::Passed, None, text.into())
    }

    pub(super) fn warning(self, code: FindingCode, text: impl Into<String>) -> Finding {
        self.finding(FindingStatus::Warning, Some(code), text.into())
    }

    pub(super) fn failed(self, code: FindingCode, text: impl Into<String>) -> Finding {
        self.finding(FindingStatus::Failed, Some(code), text.into())
    }

    pub(super) fn unknown(self, text: impl Into<String>) -> Finding {
        self.finding(FindingStatus::Unknown, None, text.into())
    }

    pub(super) fn skipped(self) -> Finding {
        self.finding(FindingStatus::Skipped, None, "Skipped.".into())
    }

    fn finding(self, status: FindingStatus, code: Option<FindingCode>, text: String) -> Finding {
        Finding { stage: self, status, code, text, fix: String::new(), node_id: None }
    }
}

impl Finding {
    pub(super) fn with_fix(self, fix: impl Into<String>) -> Self {
        Self { fix: fix.into(), ..self }
    }

    pub(super) fn at(self, node: &Node) -> Self {
        Self { node_id: Some(node.id.to_string()), ..self }
    }
}

impl DiagnosedEnd {
    pub(super) fn of(node: &Node) -> Self {
        let address = node.addresses().next().map(|address| address.to_string());
        Self { name: node.given_name.clone(), address, node_id: Some(node.id.to_string()) }
    }
}
