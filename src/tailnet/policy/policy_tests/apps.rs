//! Runs the assertions of `tests` that name applications.

use super::super::alias::Alias;
use super::super::apps::{self, STEPS_PER_USER};
use super::super::budget::OverBudget;
use super::{Assertion, Runner};

impl Runner<'_, '_> {
    /// Checks that all users in the source may open an application, or with `deny`, that none of them may.
    pub(super) fn app_test(&self, assertion: &mut Assertion, source: &Alias, app: &str) -> Result<(), OverBudget> {
        let (grants, index, state) = (&self.policy.apps, &self.classes.users, self.state);
        let (from, must_open) = (assertion.source, assertion.expected == "accept");
        if !matches!(source, Alias::User(_)) {
            self.budget.spend(STEPS_PER_USER * index.iter().count())?;
        }
        let Some(users) = apps::users_of(source, &self.policy.names, state, index) else {
            return self.fail(assertion, || format!("{from} -> {app}: the source must be a user or a group"));
        };
        self.budget.spend(users.len() * (STEPS_PER_USER + grants.sources(app).count()))?;
        let may_open = |user: &_| grants.grants(state, &grants.visitor(state, index, *user), app);
        match must_open {
            true if users.is_empty() || !users.iter().all(may_open) => {
                self.fail(assertion, || format!("{from} -> {app}: expected ALLOWED, got DENIED"))
            }
            false if users.iter().any(may_open) => {
                self.fail(assertion, || format!("{from} -> {app}: expected DENIED, got ALLOWED"))
            }
            _ => Ok(()),
        }
    }
}
