//! Plans the change to the policy, and previews its effect on access.

use super::document::{Document, line};
use super::planner::{Checked, Planner};
use super::types::{ApplyAction, ApplyRequest, ApplyStep};
use crate::PolicyMode;
use crate::policy::explain::render_comparison;
use crate::policy::history::unified_diff;
use crate::route::V1;
use quorumscale_admin::auth::Permission::ManagePolicy;
use quorumscale_admin::policy::validation;
use quorumscale_policy::{Budget, Diagnosis, comparison};
use quorumscale_state::Command;
use quorumscale_state::revision::Resource;
use serde_json::json;

/// A file without a policy leaves the active one, because no policy at all would allow every connection.
pub(super) fn plan(planner: &mut Planner<'_>, document: &Document, budget: &Budget) {
    match (&document.policy, &document.policy_file) {
        (None, None) => {}
        (Some(_), Some(file)) => planner.problem(line(file), "use either policy or policy_file, not both".into()),
        (Some(text), None) => {
            planner.entry(line(text), "policy", |planner| change(planner, text.value.clone(), budget));
        }
        (None, Some(file)) => {
            planner.entry(line(file), &file.value, |planner| {
                let text = planner.read(&file.value)?;
                change(planner, text, budget)
            });
        }
    }
}

fn change(planner: &mut Planner<'_>, text: String, budget: &Budget) -> Checked {
    let active = validation::text(&planner.state, None);
    // Checkouts and editors differ in their line endings.
    if planner.state.policy().is_some() && active.trim_end().lines().eq(text.trim_end().lines()) {
        return Ok(());
    }
    if planner.options.policy_mode == PolicyMode::File {
        return Err("this replica reads its policy from policy.path: edit that file, and remove this key".into());
    }
    let (requestable, _) = quorumscale_admin::access::rules(planner.options);
    let Diagnosis { policy, warnings, .. } = validation::diagnosis(&planner.state, &text, &requestable, budget);
    let proposed = planner.policy.insert(policy).clone().map_err(|error| error.to_string())?;
    planner.plan.warnings.extend(warnings.iter().map(|warning| format!("policy: {warning}")));
    let found = comparison::compare_within((&active).into(), &text, proposed, &planner.state, &requestable, budget)?;
    planner.plan.access = Some(render_comparison(found, Vec::new()));
    let [old, new] = [active.replace("\r\n", "\n"), text.replace("\r\n", "\n")];
    let details = unified_diff([&old, &new], ["active", "file"]).lines().map(str::to_owned).collect();
    let request = ApplyRequest::to(V1::setPolicy).with(json!({ "policy": text }));
    let request = request.if_revision(planner.revision(Resource::Policy));
    planner.rehearse(Command::PutPolicy { text, author: String::new(), expected_version: None, restores: None })?;
    planner.add(&[ManagePolicy], ApplyStep::new(ApplyAction::Update, "policy", details, vec![request]));
    Ok(())
}
