//! The state of a plan that is being made, and the steps that all sections share.

use super::document::line;
use super::types::{ApplyPlan, ApplyProblem, ApplyStep};
use crate::Options;
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_policy::{Budget, Policy, PolicyError};
use quorumscale_state::managed::{self, Claim, Kind};
use quorumscale_state::revision::Resource;
use quorumscale_state::{Command, Done, State as View, Tag};
use quorumscale_util::work::cpu_time;
use serde_saphyr::Spanned;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::time::Duration;

const MAX_PROBLEMS: usize = 100;
/// Each step runs a command, whose cost can grow with the tailnet.
const MAX_STEPS: usize = 5000;
const MAX_CPU_TIME: Duration = Duration::from_secs(10);
/// The bytes that entries can read beyond the size of all files, by naming a file more than once.
const MAX_REREAD: usize = 256 << 10;
const MAX_NAME: usize = 254;

/// The reason that an entry cannot be applied. Any error converts to it.
pub(super) struct Invalid(pub String);

impl<E: Display> From<E> for Invalid {
    fn from(error: E) -> Self {
        Self(error.to_string())
    }
}

pub(super) type Checked<T = ()> = Result<T, Invalid>;

/// The work that a plan can still do.
pub(super) struct Allowance<'a> {
    budget: &'a Budget,
    /// A value of the planning thread's [`cpu_time`].
    end: Duration,
    file_bytes: Cell<usize>,
}

impl<'a> Allowance<'a> {
    pub fn new(budget: &'a Budget, files: &BTreeMap<String, String>) -> Self {
        let bytes: usize = files.values().map(String::len).sum();
        Self { budget, end: cpu_time() + MAX_CPU_TIME, file_bytes: Cell::new(bytes + MAX_REREAD) }
    }

    fn has_ended(&self) -> bool {
        self.budget.is_cancelled() || cpu_time() > self.end
    }
}

pub(super) struct Planner<'a> {
    pub allowance: Allowance<'a>,
    pub options: &'a Options,
    pub principal: &'a Principal,
    /// The contents of the files that the document names, by path.
    pub files: &'a BTreeMap<String, String>,
    /// The tailnet as it is. Only this state may be passed to the cache of compiled policies.
    pub current: &'a View,
    /// The tailnet after the steps so far.
    pub state: View,
    /// The file's policy, once it has been checked, if it differs from the active one.
    pub policy: Option<Result<Policy, PolicyError>>,
    /// The existing resources that the file lists, and that `apply` does not manage yet.
    pub claims: Vec<(Kind, Claim)>,
    pub plan: ApplyPlan,
}

impl Planner<'_> {
    /// Plans one entry, and records its error.
    pub fn entry<T>(&mut self, line: u64, subject: &str, plan: impl FnOnce(&mut Self) -> Checked<T>) -> Option<T> {
        if self.is_full() {
            return None;
        }
        plan(self).map_err(|Invalid(reason)| self.problem(line, format!("{subject}: {reason}"))).ok()
    }

    /// Returns the plan, which has either problems or steps.
    pub fn finish(mut self) -> ApplyPlan {
        // Takeovers come first, because they have the revisions from before the other steps.
        let mut steps = super::takeover::steps(&self);
        steps.append(&mut self.plan.steps);
        self.plan.steps = steps;
        if self.plan.steps.len() > MAX_STEPS {
            self.problem(0, format!("a plan can have {MAX_STEPS} changes: make fewer changes in each run"));
        }
        if self.allowance.has_ended() {
            let seconds = MAX_CPU_TIME.as_secs();
            self.problem(0, format!("a plan can use {seconds} seconds of CPU time: make fewer changes in each run"));
        }
        if !self.plan.problems.is_empty() {
            self.plan.problems.sort_by_key(|problem| problem.line);
            self.plan.steps.clear();
        }
        self.plan
    }

    /// Returns true if further entries are skipped. The plan then has a problem.
    pub fn is_full(&self) -> bool {
        self.plan.problems.len() >= MAX_PROBLEMS || self.plan.steps.len() > MAX_STEPS || self.allowance.has_ended()
    }

    pub fn problem(&mut self, line: u64, message: String) {
        if self.plan.problems.len() < MAX_PROBLEMS {
            self.plan.problems.push(ApplyProblem { line, message });
        }
    }

    /// Leaves out a change that would undo a revocation. This is not an error, because a revocation must not block the
    /// rest of the file.
    pub fn skip(&mut self, subject: &str, reason: impl Display) {
        self.plan.skipped.push(format!("{subject} is skipped: {reason}"));
    }

    /// Adds a step. It is shown to a caller who lacks a permission too, so that an auditor can check for drift.
    pub fn add(&mut self, permissions: &[Permission], step: ApplyStep) {
        let missing = permissions.iter().find_map(|permission| self.principal.require(&[*permission]).err());
        self.plan.steps.push(ApplyStep { refusal: missing.map(|error| error.to_string()), ..step });
    }

    /// Takes over an entry's resource, if it exists and is not the entry's yet.
    pub fn claim(&mut self, kind: Kind, id: &str, name: &str) {
        if !managed::is_marked(self.current, kind, id, name)
            && let Some(revision) = managed::revision(self.current, kind, id)
        {
            self.claims.push((kind, Claim { id: id.into(), name: name.into(), revision }));
        }
    }

    /// Runs the command that a request will write, so that the state's own rules validate it.
    pub fn rehearse(&mut self, command: Command) -> Checked<Done> {
        Ok(self.state.rehearse(&self.principal.caller(), &command)?)
    }

    pub fn revision(&self, resource: Resource) -> String {
        resource.revision(&self.state)
    }

    pub fn read(&self, path: &str) -> Checked<String> {
        let text = self.files.get(path).ok_or_else(|| format!("the content of {path} is missing from the request"))?;
        let left = self.allowance.file_bytes.get().checked_sub(text.len());
        let left = left.ok_or_else(|| format!("too many entries name {path}: check that it is the right file"))?;
        self.allowance.file_bytes.set(left);
        if text.trim().is_empty() {
            return Err(format!("{path} is empty: write the value to it").into());
        }
        Ok(text.clone())
    }

    /// Returns true if the file for a generated secret exists and is empty. An interrupted run leaves it that way.
    pub fn wants_new_secret(&self, output: Option<&String>) -> bool {
        output.and_then(|path| self.files.get(path)).is_some_and(String::is_empty)
    }

    /// Returns true if the policy defines a tag after the steps so far. An invalid policy has its own errors.
    pub fn defines_tag(&self, tag: &Tag) -> bool {
        match &self.policy {
            None => self.options.policies.in_force(self.current).defines_tag(tag),
            Some(Ok(policy)) => policy.defines_tag(tag),
            Some(Err(_)) => true,
        }
    }

    pub fn check_defined<'t>(&self, tags: impl IntoIterator<Item = &'t Tag>) -> Checked {
        match tags.into_iter().find(|tag| !self.defines_tag(tag)) {
            Some(tag) => Err(format!("{tag} is not defined in the policy: add it to tagOwners").into()),
            None => Ok(()),
        }
    }

    /// Plans a section whose resources have no name of their own. `label` returns an entry's name and ID. `converge`
    /// gets the ID of the entry's resource, if there is one, and `remove` the ID and name of one that has left the file.
    /// A revoked entry is skipped, unless it `supplies_secret`: the state refuses the old secret, and a new one is deliberate.
    pub fn labeled<T>(
        &mut self,
        (kind, noun): (Kind, &str),
        entries: &[Spanned<T>],
        label: fn(&T) -> (&String, Option<&String>),
        supplies_secret: fn(&T) -> bool,
        converge: fn(&mut Self, &T, Option<&str>) -> Checked,
        remove: fn(&mut Self, &str, String) -> Checked,
    ) {
        let view = self.current;
        let owned = managed::all(view, kind);
        let by_name: BTreeMap<_, _> = owned.iter().map(|(id, name)| (name, id)).collect();
        let id_of = |entry: &T| -> Option<String> {
            let (name, id) = label(entry);
            // An ID stays in the file after its resource was deleted or replaced.
            id.filter(|id| managed::revision(view, kind, id).is_some()).or_else(|| by_name.get(name).copied()).cloned()
        };
        // Removals come first, because the number of resources can be limited.
        let kept: BTreeSet<_> = entries.iter().filter_map(|entry| id_of(&entry.value)).collect();
        for (id, name) in owned.iter().filter(|(id, _)| !kept.contains(id)) {
            let subject = format!("{noun} {name}");
            self.entry(0, &subject, |planner| remove(planner, id, subject.clone()));
        }
        let (mut names, mut ids) = (BTreeSet::new(), BTreeSet::new());
        for entry in entries {
            let ((name, given_id), id) = (label(&entry.value), id_of(&entry.value));
            let subject = format!("{noun} {name}");
            self.entry(line(entry), &subject, |planner| {
                if !(1..=MAX_NAME).contains(&name.len()) {
                    return Err(format!("the name must have 1 to {MAX_NAME} bytes").into());
                }
                if !names.insert(name) || id.clone().is_some_and(|id| !ids.insert(id)) {
                    return Err(DUPLICATE.into());
                }
                // A resource that was deleted before its takeover has no record of the revocation.
                if given_id.is_some() && id.is_none() {
                    planner.skip(
                        &subject,
                        "nothing has its ID, so it may have been revoked. Remove the entry, or rename it and remove \
                         \"id\" to create a new one",
                    );
                    return Ok(());
                }
                if (given_id.is_none() || given_id != id.as_ref())
                    && !supplies_secret(&entry.value)
                    && managed::was_revoked(planner.current, kind, name)
                {
                    planner.skip(
                        &subject,
                        "it was revoked or deleted. Remove the entry, or rename it to create a new one",
                    );
                    return Ok(());
                }
                if let Some(id) = &id {
                    planner.claim(kind, id, name);
                }
                converge(planner, &entry.value, id.as_deref())
            });
        }
    }
}

pub(super) const DUPLICATE: &str = "it is listed more than once: remove one of the entries";

/// Describes the fields that differ, given as the name, the old value and the new value of each.
pub(super) fn differences(fields: impl IntoIterator<Item = (&'static str, String, String)>) -> Vec<String> {
    let describe = |(name, old, new): (&str, String, String)| match (old.as_str(), new.as_str()) {
        ("", new) => format!("{name}: {new}"),
        (old, "") => format!("{name}: {old} -> (none)"),
        (old, new) => format!("{name}: {old} -> {new}"),
    };
    fields.into_iter().filter(|(_, old, new)| old != new).map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::super::document::Document;
    use super::*;
    use quorumscale_cluster::Cluster;
    use quorumscale_policy::{Cancellation, CompiledPolicies};
    use quorumscale_state::{Allocation, ReplicaId, Settings};
    use std::sync::Arc;

    fn options() -> Options {
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: "example.com".into(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::from_secs(120),
        });
        Options {
            policies: Arc::new(CompiledPolicies::default()),
            policy_mode: crate::PolicyMode::Database,
            has_tls: false,
            server_url: "http://127.0.0.1:8080".into(),
            server_names: Default::default(),
            has_provider: false.into(),
            settings: quorumscale_settings::TailnetSettings::new(
                cluster.clone(),
                quorumscale_config::Config::of_text(""),
            ),
            journal: Default::default(),
            history: quorumscale_history::History::new(&cluster),
            outage_sessions: Default::default(),
            funnel_probe: None,
            outbound: quorumscale_util::outbound::Outbound::allowing_loopback(),
            cluster,
        }
    }

    #[tokio::test]
    async fn plan_stops_when_it_is_canceled_or_out_of_time() {
        let (options, principal, files) = (options(), Principal::with_socket(ReplicaId(1), None), BTreeMap::new());
        let view = options.cluster.view();
        let Ok(document) = Document::parse("users: [{name: ann}]") else { panic!("the file should be valid") };
        for (is_canceled, is_out_of_time) in [(false, false), (true, false), (false, true)] {
            let cancellation = Cancellation::default();
            let budget = Budget::new(&view, cancellation.clone());
            let mut planner = Planner {
                allowance: Allowance::new(&budget, &files),
                options: &options,
                principal: &principal,
                files: &files,
                current: &view,
                state: View::clone(&view),
                policy: None,
                claims: Vec::new(),
                plan: ApplyPlan::default(),
            };
            super::super::users::plan(&mut planner, &document.users);
            assert!(!planner.plan.steps.is_empty());
            if is_canceled {
                cancellation.cancel();
            }
            if is_out_of_time {
                planner.allowance.end = Duration::ZERO;
            }
            let stops = is_canceled || is_out_of_time;
            assert_eq!(planner.entry(2, "the next entry", |_| Ok(())).is_none(), stops);
            let ApplyPlan { problems, steps, .. } = planner.finish();
            assert_eq!(steps.is_empty(), stops, "a partial plan must have no steps");
            assert_eq!(problems.iter().any(|problem| problem.message.contains("seconds of CPU time")), stops);
        }
    }
}
