//! Finds out why a user cannot open an application.

use super::types::{DiagnosedEnd, Diagnosis, Finding, FindingCode, FindingStatus, Reachability, Stage};
use crate::error::OperationError;
use quorumscale_policy::{AppDenied, PolicyView, namesake_warning};
use quorumscale_state::apps::{self, App, AppName};
use quorumscale_state::lookup::UserLookupError;
use quorumscale_state::{State as View, User, UserId, people, policy_names};

/// A member learns nothing about other users, about targets, or about applications that they may not open.
pub(super) fn diagnose(
    view: &View,
    policy: &PolicyView,
    member: Option<UserId>,
    source: &str,
    name: &AppName,
) -> Result<Diagnosis, OperationError> {
    let user = view.find_user_among(source, &|user| member.is_none_or(|id| user.id == id)).map_err(|error| {
        if matches!(error, UserLookupError::Ambiguous { .. }) {
            return error.into();
        }
        let fix = if member.is_some() { "use your own name" } else { "see \"quorumscale users list\"" };
        OperationError::not_found(format!(
            "only users open applications, and {:?} is not one: {fix}",
            format!("{source:.100}")
        ))
    })?;
    let is_visible = |app: &&App| member.is_none() || policy.app_access(view, user.id, app).is_ok();
    let findings = match apps::by_name(view, name.as_str()).map(AsRef::as_ref).filter(is_visible) {
        None if member.is_some() => {
            let text = format!("{name} does not exist, or you have no access to it.");
            vec![Stage::Name.failed(FindingCode::UnknownName, text).with_fix("Check the name, or ask an admin.")]
        }
        None => {
            let finding = Stage::Name.failed(FindingCode::UnknownName, format!("{name} does not exist."));
            vec![finding.with_fix("See \"quorumscale apps list\".")]
        }
        Some(app) => {
            let mut findings = vec![Stage::Name.passed(format!("{name} is published at {}.", app.spec.domain))];
            findings.extend(access(view, policy, user, app));
            findings.extend(member.is_none().then(|| targets(view, app)).into_iter().flatten());
            findings
        }
    };
    let end = |name: &str| DiagnosedEnd { name: name.into(), address: None, node_id: None };
    let diagnosis = Diagnosis {
        verdict: Reachability::Unknown,
        summary: String::new(),
        cause: None,
        source: end(&user.name),
        via: None,
        via_role: None,
        destination: end(name.as_str()),
        path: None,
        findings,
        not_checked: vec!["The visitor's browser and network, and the application's own login.".into()],
    };
    Ok(diagnosis.with_delivery(Vec::new()))
}

fn access(view: &View, policy: &PolicyView, user: &User, app: &App) -> Vec<Finding> {
    let (who, name) = (&user.name, &app.name);
    let enabled = Stage::Access.passed(format!("{who} is enabled."));
    match policy.app_access(view, user.id, app) {
        Ok(()) => {
            let sources = Vec::from_iter(policy.app_reasons(view, user.id, app)).join(", ");
            vec![enabled, Stage::Policy.passed(format!("A grant for {name} includes {who} through {sources}."))]
        }
        Err(AppDenied::Disabled | AppDenied::UnknownUser) => {
            let finding =
                Stage::Access.failed(FindingCode::UserDisabled, format!("{who} is disabled or awaits approval."));
            vec![finding.with_fix("For the reason, see \"quorumscale users roles\".")]
        }
        Err(AppDenied::NotGranted) => {
            let guests =
                if people::is_guest(view, user.id) { " Rules for all members don't include guests." } else { "" };
            let fix = match policy_names::namesake(view, name.as_str()) {
                Some(namesake) => format!("{}.", namesake_warning(&namesake)),
                None => {
                    let word = quorumscale_util::shell::word(who);
                    format!("To add one, run \"quorumscale apps update {} --allow {word}\".", name.label())
                }
            };
            let text = format!("No grant for {name} includes {who}.{guests}");
            vec![enabled, Stage::Policy.failed(FindingCode::PolicyDenied, text).with_fix(fix)]
        }
    }
}

fn targets(view: &View, app: &App) -> Vec<Finding> {
    let has_alternative = app.spec.targets.iter().any(|target| target.resolve(view).is_ok());
    let check = |target: &apps::Target| match (target.label(view), target.resolve(view)) {
        (label, Ok(_)) => Stage::Route.passed(format!("The ingress has a route to {label}.")),
        (label, Err(problem)) => {
            let text = format!("The ingress cannot use {label}, because {problem}.");
            match has_alternative {
                true => Stage::Route.warning(FindingCode::NoRoute, text),
                false => Stage::Route.failed(FindingCode::NoRoute, text),
            }
        }
    };
    app.spec.targets.iter().map(check).collect()
}

impl Diagnosis {
    /// Adds the checks of an application's ingress, records, certificate and targets, and derives the verdict. Without
    /// them, the verdict is never `reachable`.
    pub fn with_delivery(mut self, checks: Vec<(FindingStatus, String)>) -> Self {
        let is_observed = !checks.is_empty() && checks.iter().all(|(status, _)| *status != FindingStatus::Unknown);
        self.findings.retain(|finding| finding.status != FindingStatus::Skipped);
        self.findings.extend(checks.into_iter().map(|(status, text)| Finding { status, ..Stage::Path.passed(text) }));
        let missing: Vec<_> =
            Stage::ALL.into_iter().filter(|stage| self.findings.iter().all(|it| it.stage != *stage)).collect();
        self.findings.extend(missing.into_iter().map(Stage::skipped));
        self.findings.sort_by_key(|finding| finding.stage);
        let first = |status| self.findings.iter().find(|finding| finding.status == status).cloned();
        let (failed, unknown) = (first(FindingStatus::Failed), first(FindingStatus::Unknown));
        let (user, app) = (&self.source.name, &self.destination.name);
        let (verdict, summary) = match failed {
            Some(_) => (Reachability::Blocked, format!("{user} cannot open {app}.")),
            None if is_observed => (Reachability::Reachable, format!("{user} can open {app}.")),
            None => (Reachability::Unknown, format!("{user} may open {app}, but it was not seen to respond.")),
        };
        Self { verdict, summary, cause: failed.or(unknown), ..self }
    }
}
