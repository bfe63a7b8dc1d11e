//! Explains policy decisions: which rule allows a connection, or why none does.
//!
//! Every result comes from the packet filter and SSH rules of the node that would enforce the decision, rendered by the
//! same code that renders them for clients. The responsible rule is found by repeating the query against single-rule
//! policies, so an explanation cannot differ from the actual behavior. Only the queried nodes and their routers are
//! evaluated, with only the routes to the queried addresses, so the cost grows with the number of rules, not with the
//! size of the tailnet. For a query about many nodes, `pairs.rs` selects one pair for each pair of classes. Access
//! to a plain WireGuard peer or an exit node also depends on the client's netmap, which `exceptions.rs` checks.

mod access;
mod apps;
mod client_rules;
pub(crate) mod connection;
mod exceptions;
mod input;
mod obstacles;
mod pairs;
mod posture;
mod preview;
mod route;
mod rule_location;
mod separate_tests;
mod service;
mod sources;
mod ssh;
mod subject;
mod tag;
mod test_report;
#[cfg(test)]
mod tests;

pub use access::{AccessExplanation, Pair};
pub use input::PolicyInput;
pub use preview::{PreviewMatch, PreviewSubject, group_members, preview};
pub use route::{RouteApprover, RouteExplanation, RouteUse};
pub use rule_location::Place;
pub use separate_tests::run_separate_tests;
pub use service::ServiceExplanation;
pub use sources::{AllowedSource, AllowedSources, allowed_sources};
pub use ssh::{SshExplanation, SshPair, SshRuleText};
pub use subject::End;
pub use tag::{TagExplanation, TagOwner};
pub use test_report::{Trial, Trials, trials, trials_within};

use super::alias::Alias;
use super::budget::{Budget, OverBudget};
use super::classes::Classes;
use super::document_rules::{Rule, SshRule};
use super::errors::shortened;
use super::membership::Membership;
use super::program::Program;
use super::tailnet::{Device, PolicyService, PolicyUser, Tailnet};
use super::user_index::UserIndex;
use super::wire_filter::ClassFilter;
use super::{Policy, PolicyError, membership, wire_ssh};
use client_rules::{ClientSshRule, FilterRule};
use pairs::NodePair;
use quorumscale_state::{Node, NodeId, State};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cell::OnceCell;
use std::sync::Arc;

/// A query about a policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Question {
    /// Whether packets from the source reach the destination. `destination` ends with a port, or is an application.
    Access { source: String, destination: String, protocol: String },
    /// Whether the source may log in over SSH. `destination` is `USER@DST`.
    Ssh { source: String, destination: String },
    /// How a node's route is approved, and which sources may use it.
    Route { prefix: String, node: String },
    /// Whether a user may assign a tag to nodes.
    Tag { tag: String, user: String },
    /// How a node is approved as a host of a service, and which sources may use the service.
    Service { service: String, node: String },
}

/// The result of a policy query.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Explanation {
    Access(AccessExplanation),
    Ssh(SshExplanation),
    Route(RouteExplanation),
    Tag(TagExplanation),
    Service(ServiceExplanation),
}

/// The reason that a query failed.
#[derive(Debug, thiserror::Error)]
pub enum ExplainError {
    #[error(transparent)]
    Policy(#[from] PolicyError),
    /// The query is invalid. The message names the invalid part and how to fix it.
    #[error("{0}")]
    Question(String),
}

impl From<OverBudget> for ExplainError {
    fn from(over: OverBudget) -> Self {
        let fix = "query individual nodes instead of groups or tags, or shorten the longest rules";
        Self::Policy(over.during("evaluating the rules", fix))
    }
}

/// Whether all, some or none of the queried pairs are allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AccessVerdict {
    Allowed,
    Partly,
    Denied,
}

/// A rule that almost allows the connection, and the reason that it does not.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NearMiss {
    pub rule: Place,
    pub why: String,
    /// Whether the rule would have matched if the source had met its posture.
    #[serde(skip)]
    pub is_posture_unmet: bool,
}

/// A rule that allows the connection, with its matching aliases.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RuleMatch {
    pub rule: Place,
    /// The entries of the rule's `src` that match a queried source.
    pub sources: Vec<String>,
    /// The entries of the rule's `dst` that match a queried destination.
    pub destinations: Vec<String>,
}

/// The maximum number of near misses to report. More distant misses are not useful.
const MAX_NEAR_MISSES: usize = 5;

/// Evaluates a query against the policy in `text` and the users and nodes of `state`.
pub fn explain(text: &str, state: &State, question: &Question) -> Result<Explanation, ExplainError> {
    explain_within(text, state, question, &Budget::of(state))
}

/// Like [`explain`], with the caller's budget.
pub fn explain_within<'p>(
    policy: impl Into<PolicyInput<'p>>,
    state: &State,
    question: &Question,
    budget: &Budget,
) -> Result<Explanation, ExplainError> {
    let policy: PolicyInput = policy.into();
    let state = &*quorumscale_state::policy_names::for_text(state, policy.text);
    let mut explainer = Explainer::new(policy, state, budget)?;
    let explanation = match question {
        Question::Access { source, destination, protocol } => match super::apps::destination(destination) {
            Some(app) => apps::explain(&explainer, source, app.as_str()).map(Explanation::Access),
            None => access::explain(&mut explainer, source, destination, protocol).map(Explanation::Access),
        },
        Question::Ssh { source, destination } => ssh::explain(&explainer, source, destination).map(Explanation::Ssh),
        Question::Route { prefix, node } => route::explain(&explainer, prefix, node).map(Explanation::Route),
        Question::Tag { tag, user } => tag::explain(&explainer, tag, user).map(Explanation::Tag),
        Question::Service { service, node } => {
            service::explain(&mut explainer, service, node).map(Explanation::Service)
        }
    };
    explanation.map_err(|error| match error {
        ExplainError::Question(text) => ExplainError::Question(shortened(text)),
        other => other,
    })
}

/// The policy and tailnet that a query is evaluated against.
struct Explainer<'e> {
    policy: Arc<Policy>,
    state: &'e State,
    /// All nodes by class, if the policy is the active one.
    active: Option<&'e Classes>,
    program: OnceCell<Arc<Program>>,
    /// A query about single nodes under the active policy doesn't need this.
    tailnet: OnceCell<Tailnet>,
    users: UserIndex,
    /// The queried service, with a placeholder as its host. Other services don't affect the result.
    service: Option<PolicyService>,
    budget: &'e Budget,
}

/// Rendering a filter and parsing it again needs this many times its size.
const FILTER_COPIES: usize = 6;
/// A node's tags are copied and looked up again for each rule.
const STEPS_PER_TAG: usize = 25;

impl<'e> Explainer<'e> {
    fn new(input: PolicyInput<'e>, state: &'e State, budget: &'e Budget) -> Result<Self, PolicyError> {
        let (policy, users, program) = match input.compiled {
            Some(view) => {
                (view.policy.clone(), view.classes.users.clone(), OnceCell::from(view.classes.program.clone()))
            }
            None => {
                let policy = Arc::new(Policy::parse_submitted(input.text, state)?);
                let users: Vec<PolicyUser> = state.users().map(|user| PolicyUser::of(state, user)).collect();
                (policy, membership::index(&users), OnceCell::new())
            }
        };
        let active = input.compiled.map(|view| &view.classes);
        Ok(Self { policy, state, active, program, tailnet: OnceCell::new(), users, service: None, budget })
    }

    fn tailnet(&self) -> &Tailnet {
        self.tailnet.get_or_init(|| Tailnet::with_devices(self.state, &|node| self.device(node)))
    }

    /// Returns a node as the policy sees it. Indexing a connector's routes again would take longer than most queries.
    fn device(&self, node: &Node) -> Device {
        let known = self.active.and_then(|classes| classes.classified(node.id));
        known.map_or_else(|| Device::of(self.state, node, &self.policy), |known| known.device.clone())
    }

    /// Returns the subnet routers and exit nodes, ordered by ID.
    fn routers(&self) -> Vec<Device> {
        match self.active {
            Some(classes) => {
                classes.routers.iter().filter_map(|id| classes.classified(*id)).map(|it| it.device.clone()).collect()
            }
            None => self.tailnet().devices.iter().filter(|it| it.exit || !it.routes.is_empty()).cloned().collect(),
        }
    }

    /// Evaluates aliases that appear in the policy's packet rules.
    fn membership(&self, aliases: impl Iterator<Item = Alias>) -> Membership<'_> {
        match self.active {
            Some(classes) => Membership::of_rules(&classes.program.selectors, &self.policy.names, &self.users),
            None => Membership::new(aliases, &self.policy.names, &self.users),
        }
    }

    /// Applies the whole policy to some nodes.
    fn apply_full_policy(&self, devices: &[Device]) -> Result<Classes, OverBudget> {
        let program = match self.program.get() {
            Some(program) => program.clone(),
            None => Program::within(self.budget, &self.policy, &[])?,
        };
        self.classify(&self.policy, self.program.get_or_init(|| program).clone(), devices)
    }

    /// Applies a policy that has only this rule.
    fn with_rule(&self, rule: Rule, devices: &[Device]) -> Result<Classes, OverBudget> {
        // Aliases that compile to nothing were copied too.
        self.budget
            .spend(rule.sources.len() + rule.access.iter().map(|access| access.destinations.len()).sum::<usize>())?;
        self.apply(&Policy { rules: Some(vec![rule]), names: self.policy.names.clone(), ..Policy::default() }, devices)
    }

    /// Applies a policy that has only this SSH rule.
    fn with_ssh_rule(&self, rule: SshRule, devices: &[Device]) -> Result<Classes, OverBudget> {
        let names = self.policy.names.clone();
        self.apply(&Policy { rules: Some(Vec::new()), ssh: vec![rule], names, ..Policy::default() }, devices)
    }

    fn apply(&self, policy: &Policy, devices: &[Device]) -> Result<Classes, OverBudget> {
        self.classify(policy, Program::within(self.budget, policy, &[])?, devices)
    }

    fn classify(&self, policy: &Policy, program: Arc<Program>, devices: &[Device]) -> Result<Classes, OverBudget> {
        for device in devices {
            let tags = if let quorumscale_state::Owner::Tags(tags) = &device.owner { tags.len() } else { 0 };
            self.budget.spend(tags * STEPS_PER_TAG + device.routes.len())?;
        }
        let (devices, services) = (devices.iter().cloned(), self.service.as_slice());
        Classes::measured(self.budget, policy, program, &self.users, devices, services).map(|(classes, _)| classes)
    }

    /// Renders a node's packet filter and parses it as a client does. It is not cached, so memory stays bounded.
    fn filter(&self, classes: &Classes, node: NodeId) -> Result<Vec<FilterRule>, OverBudget> {
        let Some(classified) = classes.classified(node) else { return Ok(Vec::new()) };
        let bytes = classes.filter_bytes(node);
        self.budget.fits(bytes * FILTER_COPIES)?;
        self.budget.spend(200 + 2 * bytes)?;
        Ok(client_rules::filter(&ClassFilter::new(classes, classified.class).of(classes, classified).to_json()))
    }

    /// Returns the rules of the destination's filter that open this port to any source.
    fn filter_at(
        &self,
        classes: &Classes,
        pair: NodePair,
        protocol: u8,
        port: u16,
    ) -> Result<Vec<FilterRule>, OverBudget> {
        let mut filter = self.filter(classes, pair.node())?;
        filter.retain(|rule| pair.destination.ips.iter().any(|to| rule.opens(*to, protocol, port)));
        Ok(filter)
    }

    /// Like [`Explainer::filter`], for SSH rules.
    fn ssh_rules(&self, classes: &Classes, node: NodeId) -> Result<Vec<ClientSshRule>, OverBudget> {
        let Some(classified) = classes.classified(node) else { return Ok(Vec::new()) };
        let bytes = classes.ssh_bytes(node);
        self.budget.fits(2 * bytes)?;
        self.budget.spend(200 + bytes / 4)?;
        Ok(client_rules::ssh(&wire_ssh::policy(classes, classified, Default::default())))
    }
}

/// Returns the near misses with the lowest ranks, and among those the earliest. Each candidate has the lowest rank that
/// its rule can get and the rule's position, so that most rules don't have to be evaluated.
fn closest<R: Copy + Ord>(
    mut candidates: Vec<(R, usize)>,
    evaluate: impl Fn(usize) -> Result<Option<(R, NearMiss)>, OverBudget>,
) -> Result<Vec<NearMiss>, OverBudget> {
    candidates.sort_unstable();
    let mut near: Vec<((R, usize), NearMiss)> = Vec::new();
    for (lowest, position) in candidates {
        if near.get(MAX_NEAR_MISSES - 1).is_some_and(|(last, _)| *last < (lowest, position)) {
            break;
        }
        near.extend(evaluate(position)?.map(|(rank, miss)| ((rank, position), miss)));
        near.sort_by_key(|(order, _)| *order);
        near.truncate(MAX_NEAR_MISSES);
    }
    Ok(near.into_iter().map(|(_, miss)| miss).collect())
}

/// Returns the verdict for `allowed` out of `all` pairs.
fn verdict(allowed: usize, all: usize) -> AccessVerdict {
    match allowed {
        0 => AccessVerdict::Denied,
        allowed if allowed == all => AccessVerdict::Allowed,
        _ => AccessVerdict::Partly,
    }
}

/// Formats the first few items of a list for use in a sentence.
fn few(texts: &[String]) -> String {
    const SHOWN: usize = 4;
    let shown: Vec<String> = texts.iter().take(SHOWN).map(|text| format!("{text:?}")).collect();
    let more = texts.len().saturating_sub(SHOWN);
    if more == 0 { shown.join(", ") } else { format!("{} and {more} more", shown.join(", ")) }
}
