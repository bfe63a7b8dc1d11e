//! Policy versions and comparisons.

use quorumscale_policy::Diagnostic;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The stored policy versions, newest first. The first is the active one.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct PolicyHistory {
    pub versions: Vec<PolicyVersion>,
}

/// The metadata of a current or past policy version.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PolicyVersion {
    pub author: String,
    pub bytes: String,
    pub in_force: bool,
    /// The earlier version that this one restored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restores: Option<String>,
    /// A short summary of the changes.
    pub summary: String,
    pub updated_at: String,
    pub version: String,
}

/// A policy version, including its text.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PolicyOfVersion {
    pub author: String,
    pub policy: String,
    pub updated_at: String,
    pub version: String,
}

/// The difference between two policy versions.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct PolicyDiff {
    pub from: String,
    pub to: String,
    /// A unified diff, which is empty if the versions are identical.
    pub diff: String,
}

/// The access that would be gained and lost by replacing the active policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PolicyComparison {
    /// The changes, with losses first and those that affect the most nodes at the top.
    pub changes: Vec<AccessChange>,
    /// The number of changes that are not listed.
    pub more: usize,
    /// The number of nodes that lose access.
    pub losing_machines: usize,
    pub gaining_machines: usize,
    /// False if the policies are too large to compare completely.
    pub complete: bool,
    /// The warnings about the proposed policy.
    pub warnings: Vec<Diagnostic>,
}

/// A group of nodes that gain or lose the same access.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AccessChange {
    /// `lost` or `gained`.
    pub change: String,
    /// Users, tags and groups in policy syntax, and nodes by name.
    pub sources: Vec<String>,
    /// More than ten subnets that no rule tells apart are one item, `N subnets such as X`. Empty for a permission or a
    /// setting.
    pub destinations: Vec<String>,
    /// Ports as in a policy (`443`, `udp:53`), `ssh as root`, an application's capability, a permission or a setting.
    pub access: String,
    /// The number of nodes that currently match the sources.
    pub source_machines: usize,
    pub destination_machines: usize,
    /// The change, described in a sentence.
    pub text: String,
}
