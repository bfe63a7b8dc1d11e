//! Lists, compares and restores policy versions.

use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::request::{ReadState, id};
use crate::route::operation;
use crate::{Options, types};
use axum::extract::{Path, State};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_admin::policy::workers::{HISTORY, READS};
use quorumscale_admin::policy::{self, find};
use quorumscale_cluster::WriteContext;
use quorumscale_state::{PolicyText, State as View};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// How long to search for a minimal diff before settling for a longer one.
const DIFF_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the operations on the policy history.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listPolicies, get, "/policy/history", "Lists the stored policy versions", history)
            .description("Versions are returned newest first. The first one is active."),
        operation!(V1::getPolicyVersion, get, "/policy/history/{version}", "Shows a policy version", show),
        operation!(V1::diffPolicies, get, "/policy/diff", "Shows the diff between two policy versions", diff),
        operation!(V1::rollBackPolicy, post, "/policy/rollback", "Restores an earlier policy version", rollback)
            .audits(&["policy.rollback"]),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Versions {
    /// The older version. Defaults to the version before `to`.
    #[schemars(with = "formats::IdOrEmpty")]
    from: String,
    /// The newer version. Defaults to the active version.
    #[schemars(with = "formats::IdOrEmpty")]
    to: String,
}

async fn history(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
) -> Result<Json<types::PolicyHistory>, OperationError> {
    // Use a worker, because computing the summaries reads every stored version.
    HISTORY.run(&options, view, |view, _| versions(view)).await.map(Json)
}

fn versions(view: &View) -> types::PolicyHistory {
    let all: Vec<&Arc<PolicyText>> = view.policy_versions().collect();
    let version = |(n, policy): (usize, &&Arc<PolicyText>)| types::PolicyVersion {
        version: policy.version.to_string(),
        in_force: n == 0,
        updated_at: policy.updated.to_string(),
        author: policy.author.clone(),
        bytes: policy.text.len().to_string(),
        restores: policy.restores.map(|version| version.to_string()),
        summary: summary(policy, all.get(n + 1).copied()),
    };
    types::PolicyHistory { versions: all.iter().enumerate().map(version).collect() }
}

async fn show(
    ReadState(view): ReadState,
    Path(version): Path<String>,
) -> Result<Json<types::PolicyOfVersion>, OperationError> {
    Ok(Json(with_text(find(&view, number(&version)?)?)))
}

async fn diff(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Query(versions): Query<Versions>,
) -> Result<Json<types::PolicyDiff>, OperationError> {
    let named = |text: &str| if text.is_empty() { Ok(None) } else { number(text).map(Some) };
    let newest = view.policy_version();
    let to = named(&versions.to)?.unwrap_or(newest);
    let from = named(&versions.from)?.unwrap_or(to.saturating_sub(1));
    let (old, new) = (find(&view, from)?.clone(), find(&view, to)?.clone());
    let diff = READS.run(&options, view, move |_, _| unified(&old, &new)).await?;
    Ok(Json(types::PolicyDiff { from: from.to_string(), to: to.to_string(), diff }))
}

#[derive(Deserialize, JsonSchema)]
struct Rollback {
    /// The version to restore.
    #[schemars(with = "formats::Id")]
    version: String,
}

async fn rollback(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<Rollback>,
) -> Result<Json<types::PolicyOfVersion>, OperationError> {
    let new = policy::roll_back(&options, ctx, number(&body.version)?).await?;
    Ok(Json(with_text(find(&options.cluster.view(), new)?)))
}

fn number(text: &str) -> Result<u64, OperationError> {
    id("invalid policy version", text)
}

fn with_text(policy: &Arc<PolicyText>) -> types::PolicyOfVersion {
    types::PolicyOfVersion {
        version: policy.version.to_string(),
        updated_at: policy.updated.to_string(),
        author: policy.author.clone(),
        policy: policy.text.clone(),
    }
}

/// Summarizes the changes in a policy version.
fn summary(policy: &PolicyText, before: Option<&Arc<PolicyText>>) -> String {
    let restores = policy.restores.map_or_else(String::new, |version| format!("restores version {version}, "));
    let changed = match before {
        Some(before) => {
            let (added, removed) = changed_lines(&before.text, &policy.text);
            format!("+{added} -{removed} lines")
        }
        None if policy.version == 1 => format!("first version, {} lines", policy.text.lines().count()),
        None => format!("{} lines", policy.text.lines().count()),
    };
    restores + &changed
}

/// Returns the numbers of added and removed lines, ignoring their order.
fn changed_lines(old: &str, new: &str) -> (usize, usize) {
    let [old, new] = without_common_ends(old, new);
    let mut lines: HashMap<&str, i64> = HashMap::new();
    new.lines().for_each(|line| *lines.entry(line).or_default() += 1);
    old.lines().for_each(|line| *lines.entry(line).or_default() -= 1);
    let added: i64 = lines.values().filter(|n| **n > 0).sum();
    let removed: i64 = lines.values().filter(|n| **n < 0).map(|n| -n).sum();
    (added.unsigned_abs() as usize, removed.unsigned_abs() as usize)
}

/// Removes whole lines that both texts start or end with. Most versions differ in a few of thousands of lines.
fn without_common_ends<'t>(old: &'t str, new: &'t str) -> [&'t str; 2] {
    const BLOCK: usize = 256;
    fn equal_bytes<'b>(old: impl Iterator<Item = &'b [u8]>, new: impl Iterator<Item = &'b [u8]>) -> usize {
        old.zip(new).take_while(|(old, new)| old == new).map(|(block, _)| block.len()).sum()
    }
    let is_line_end = |byte: &u8| *byte == b'\n';

    let equal = equal_bytes(old.as_bytes().chunks(BLOCK), new.as_bytes().chunks(BLOCK));
    let start = old.as_bytes()[..equal].iter().rposition(is_line_end).map_or(0, |at| at + 1);
    let (old, new) = (&old[start..], &new[start..]);

    let equal = equal_bytes(old.as_bytes().rchunks(BLOCK), new.as_bytes().rchunks(BLOCK));
    let end = old.as_bytes()[old.len() - equal..].iter().position(is_line_end).map_or(0, |at| equal - at - 1);
    [&old[..old.len() - end], &new[..new.len() - end]]
}

/// Returns a unified diff, which is empty if the policies are identical.
fn unified(old: &PolicyText, new: &PolicyText) -> String {
    let (from, to) = (format!("version {}", old.version), format!("version {}", new.version));
    unified_diff([&old.text, &new.text], [&from, &to])
}

/// Returns the unified diff of two texts with these names.
pub(crate) fn unified_diff([old, new]: [&str; 2], [from, to]: [&str; 2]) -> String {
    let diff = similar::TextDiff::configure().timeout(DIFF_TIMEOUT).diff_lines(old, new);
    diff.unified_diff().header(from, to).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_changed_lines_anywhere_in_a_long_policy() {
        let lines: Vec<String> = (0..200).map(|number| format!("// é {number}\n")).collect();
        let old = lines.concat();
        assert_eq!(changed_lines(&old, &old), (0, 0));
        assert_eq!(changed_lines(&old, old.trim_end()), (0, 0));
        for (at, line) in lines.iter().enumerate() {
            let with = |replacement: &str| lines[..at].concat() + replacement + &lines[at + 1..].concat();
            assert_eq!(changed_lines(&old, &with("")), (0, 1));
            assert_eq!(changed_lines(&old, &with(&line.repeat(2))), (1, 0));
            assert_eq!(changed_lines(&old, &with(&line.replace('é', "è"))), (1, 1));
        }
    }
}
