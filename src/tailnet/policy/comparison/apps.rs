//! Compares who may open each application.

use super::super::apps::{AppGrants, Source, Visitor, is_namesake};
use super::super::budget::{Budget, OverBudget};
use super::super::tailnet::PolicyUser;
use super::super::{Policy, membership};
use super::AccessChange;
use quorumscale_state::{State, policy_names};
use std::collections::BTreeSet;

/// The number of sources that a change's sentence lists.
const MAX_LISTED: usize = 6;

/// One of the compared policies, with the meanings that it gives to names.
struct Side<'s> {
    grants: &'s AppGrants,
    state: &'s State,
    visitors: Vec<Visitor>,
}

/// Adds the changes to `found`. Keeps those found so far if the budget runs out.
pub(super) fn compare(
    policies: [&Policy; 2],
    texts: [&str; 2],
    state: &State,
    budget: &Budget,
    found: &mut Vec<AccessChange>,
) -> Result<(), OverBudget> {
    let apps: BTreeSet<_> = policies.iter().flat_map(|policy| policy.apps.names()).collect();
    if apps.is_empty() {
        return Ok(());
    }
    let states = texts.map(|text| policy_names::for_text(state, text));
    let [before, after] = [0, 1].map(|side| Side::new(&policies[side].apps, &states[side]));
    for app in apps.into_iter().map(|app| app.as_str()) {
        budget.spend(before.visitors.len() * (20 + 3 * (before.sources(app).len() + after.sources(app).len())))?;
        for (is_loss, with, without) in [(true, &before, &after), (false, &after, &before)] {
            let sources = with.only_in(without, app);
            if !sources.is_empty() {
                budget.keep(sources.iter().map(|source| 40 + source.len()).sum())?;
                found.push(describe(is_loss, sources, app));
            }
        }
    }
    Ok(())
}

impl<'s> Side<'s> {
    fn new(grants: &'s AppGrants, state: &'s State) -> Self {
        let users: Vec<_> = state.users().map(|user| PolicyUser::of(state, user)).collect();
        let index = membership::index(&users);
        Self { grants, state, visitors: users.iter().map(|user| grants.visitor(state, &index, user.id)).collect() }
    }

    fn sources(&self, app: &str) -> Vec<&'s Source> {
        if is_namesake(self.state, app) { Vec::new() } else { self.grants.sources(app).collect() }
    }

    /// Returns the sources that only this side has, and the other users whom only this side admits.
    fn only_in(&self, other: &Self, app: &str) -> Vec<String> {
        let (own, others) = (self.sources(app), other.sources(app));
        let known: BTreeSet<&str> = others.iter().map(|source| source.text.as_str()).collect();
        let added: Vec<&Source> = own.iter().copied().filter(|it| !known.contains(it.text.as_str())).collect();
        let admits = |sources: &[&Source], visitor: &Visitor| sources.iter().any(|source| source.includes(visitor));
        let mut found: BTreeSet<String> = added.iter().map(|source| source.text.clone()).collect();
        for (here, there) in self.visitors.iter().zip(&other.visitors) {
            if admits(&own, here) && !admits(&added, here) && !admits(&others, there) {
                let name = self.state.user(here.user).map_or("", |user| user.name.as_str());
                found.insert(if name.contains('@') { name.into() } else { format!("{name}@") });
            }
        }
        found.into_iter().collect()
    }
}

fn describe(is_loss: bool, sources: Vec<String>, app: &str) -> AccessChange {
    let listed = sources[..sources.len().min(MAX_LISTED)].join(", ");
    let more = sources.len().saturating_sub(MAX_LISTED);
    let who = if more == 0 { listed } else { format!("{listed} and {more} more") };
    let verb = match (is_loss, sources.len()) {
        (true, 1) => "loses",
        (true, _) => "lose",
        (false, 1) => "gains",
        (false, _) => "gain",
    };
    let text = format!("{who} {verb} a grant for {app}");
    let (destinations, access) = (vec![app.to_owned()], "the application".to_owned());
    AccessChange { is_loss, sources, destinations, access, source_machines: 0, destination_machines: 0, text }
}
