//! Lists the users and nodes that can reach a destination.

use super::access::{allowed_groups, read_destination, read_protocol};
use super::pairs::{PairGroup, Query};
use super::subject::Subject;
use super::{ExplainError, Explainer};
use crate::Budget;
use quorumscale_state::{NodeId, Owner, State, policy_names};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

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
    pub destinations: Vec<String>,
}

/// Evaluates every node and user against a destination such as `db:5432`, under the policy in `text`.
pub fn allowed_sources(
    text: &str,
    state: &State,
    destination: &str,
    protocol: &str,
    budget: &Budget,
) -> Result<AllowedSources, ExplainError> {
    let state = &*policy_names::for_text(state, text);
    let (mut explainer, mut notes) = (Explainer::new(text, state, budget)?, Vec::new());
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
    let mut reached: BTreeMap<NodeId, (Owner, BTreeSet<&str>)> = BTreeMap::new();
    for pair in allowed_groups(&explainer, &query, protocol, port)?.iter().flat_map(PairGroup::pairs) {
        let (Some(device), name) = (&pair.source.device, &names[pair.position.1]) else { continue };
        budget.keep(100 + 2 * name.len())?;
        reached.entry(device.id).or_insert_with(|| (device.owner.clone(), BTreeSet::new())).1.insert(name);
    }
    let mut sources = Vec::new();
    for (id, (owner, destinations)) in reached {
        let (user, tags) = match owner {
            Owner::User(user) => (state.user(user), Vec::new()),
            Owner::Tags(tags) => (None, tags.iter().map(ToString::to_string).collect()),
        };
        let node = state.node(id);
        sources.push(AllowedSource {
            user: user.map(|user| user.name.clone()).unwrap_or_default(),
            email: user.map(|user| user.email.clone()).unwrap_or_default(),
            node: node.map(|node| node.given_name.clone()).unwrap_or_default(),
            node_id: node.map(|node| node.id.to_string()),
            tags,
            destinations: destinations.into_iter().map(String::from).collect(),
        });
    }
    sources.sort_by_cached_key(|source| (source.user.is_empty(), source.user.clone(), source.node.clone()));
    if explainer.tailnet.devices.iter().any(|device| !device.routes.is_empty()) {
        notes.push("hosts behind subnet routers are not listed as sources".into());
    }
    if state.shares().next().is_some() || !explainer.policy.names.external.is_empty() {
        notes.push("users and nodes of other tailnets are not listed".into());
    }
    Ok(AllowedSources { sources, notes })
}

/// Returns the nodes that have access, and a placeholder for each enabled user who has none.
fn candidates(explainer: &Explainer) -> Vec<Subject> {
    let Explainer { tailnet, state, .. } = explainer;
    let active: Vec<_> = tailnet.devices.iter().filter(|device| explainer.has_access(device)).collect();
    let owners: BTreeSet<_> = active.iter().filter_map(|device| device.user()).collect();
    let all = tailnet.with_placeholders(std::iter::empty());
    let placeholders = all.devices.iter().skip(tailnet.devices.len()).filter(|device| {
        let user = device.user().and_then(|id| state.user(id));
        user.is_some_and(|user| !user.is_disabled() && !owners.contains(&user.id))
    });
    active.into_iter().chain(placeholders).map(Subject::own).collect()
}
