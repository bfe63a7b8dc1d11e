//! Lists the users and nodes that can reach a destination.

use super::access::{allowed_groups, read_destination, read_protocol};
use super::pairs::{PairGroup, Query};
use super::subject::Subject;
use super::{ExplainError, Explainer, PolicyInput};
use crate::Budget;
use crate::bit_set::BitSet;
use foldhash::HashMap;
use quorumscale_state::{Owner, State, policy_names};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The users and nodes that can reach a destination.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AllowedSources {
    /// Sorted by user and node, with tagged nodes last.
    pub sources: Vec<AllowedSource>,
    pub notes: Vec<String>,
}

/// A node that can reach a destination, or a user who has no active node and could reach it from a new one.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AllowedSource {
    /// The user's name. Empty for a tagged node.
    pub user: String,
    pub email: String,
    /// The node's name. Empty if the user has no active node.
    pub node: String,
    pub node_id: Option<String>,
    pub tags: Vec<String>,
    /// The parts of the destination that the source can reach.
    pub destinations: Arc<[String]>,
}

/// Evaluates every node and user against a destination such as `db:5432`.
pub fn allowed_sources<'p>(
    policy: impl Into<PolicyInput<'p>>,
    state: &State,
    destination: &str,
    protocol: &str,
    budget: &Budget,
) -> Result<AllowedSources, ExplainError> {
    let policy: PolicyInput = policy.into();
    let state = &*policy_names::for_text(state, policy.text);
    let (mut explainer, mut notes) = (Explainer::new(policy, state, budget)?, Vec::new());
    if let Some(app) = crate::apps::destination(destination) {
        return super::apps::allowed_sources(&explainer, app.as_str());
    }
    let protocol = read_protocol(protocol)?;
    let (name, port) = read_destination(destination, protocol)?;
    let destinations = explainer.destinations(&name, &mut notes)?;
    notes.extend(explainer.missing_route(&destinations).map(|missing| format!("{name}: {}", missing.reason)));
    let names: Vec<String> = destinations.iter().map(|destination| destination.show(&explainer, None).node).collect();
    let candidates = candidates(&explainer);
    let query = Query::new(&explainer, &candidates, &destinations)?;
    let distinct: Vec<&String> = BTreeSet::from_iter(&names).into_iter().collect();
    let ranks: Vec<usize> = names.iter().map(|name| distinct.partition_point(|other| *other < name)).collect();
    let mut reached = vec![BitSet::default(); candidates.len()];
    for pair in allowed_groups(&explainer, &query, protocol, port)?.iter().flat_map(PairGroup::pairs) {
        let (source, destination) = pair.position;
        budget.keep(100 + 2 * names[destination].len())?;
        reached[source].set(ranks[destination]);
    }
    // Most sources reach the same destinations, so they share one list.
    let mut lists: HashMap<BitSet, Arc<[String]>> = HashMap::default();
    let mut sources: Vec<AllowedSource> = Vec::new();
    for (candidate, reached) in candidates.iter().zip(reached) {
        let Some(device) = candidate.device.as_ref().filter(|_| reached.len() > 0) else { continue };
        let list = |reached: &BitSet| reached.iter().map(|rank| distinct[rank].clone()).collect::<Arc<[String]>>();
        let (user, tags) = match &device.owner {
            Owner::User(user) => (state.user(*user), Vec::new()),
            Owner::Tags(tags) => (None, tags.iter().map(ToString::to_string).collect()),
        };
        let node = state.node(device.id);
        sources.push(AllowedSource {
            user: user.map(|user| user.name.clone()).unwrap_or_default(),
            email: user.map(|user| user.email.clone()).unwrap_or_default(),
            node: node.map(|node| node.given_name.clone()).unwrap_or_default(),
            node_id: node.map(|node| node.id.to_string()),
            tags,
            destinations: lists.entry(reached).or_insert_with_key(list).clone(),
        });
    }
    sources.sort_by(|a, b| (a.user.is_empty(), &a.user, &a.node).cmp(&(b.user.is_empty(), &b.user, &b.node)));
    if explainer.tailnet().devices.iter().any(|device| !device.routes.is_empty()) {
        notes.push("hosts behind subnet routers are not listed as sources".into());
    }
    if state.shares().next().is_some() || !explainer.policy.names.external.is_empty() {
        notes.push("users and nodes of other tailnets are not listed".into());
    }
    Ok(AllowedSources { sources, notes })
}

/// Returns the nodes that have access, and a placeholder for each enabled user who has none.
fn candidates(explainer: &Explainer) -> Vec<Subject> {
    let (tailnet, state) = (explainer.tailnet(), explainer.state);
    let active: Vec<_> = tailnet.devices.iter().filter(|device| explainer.has_access(device)).collect();
    let owners: BTreeSet<_> = active.iter().filter_map(|device| device.user()).collect();
    if state.users().all(|user| user.is_disabled() || owners.contains(&user.id)) {
        return active.into_iter().map(Subject::own).collect();
    }
    let all = tailnet.placeholders(std::iter::empty());
    let placeholders = all.iter().filter(|device| {
        let user = device.user().and_then(|id| state.user(id));
        user.is_some_and(|user| !user.is_disabled() && !owners.contains(&user.id))
    });
    active.into_iter().chain(placeholders).map(Subject::own).collect()
}
