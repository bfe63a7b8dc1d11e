//! Finds the users that a change of the settings leaves without their identity provider.

use quorumscale_config::Config;
use quorumscale_state::State;
use quorumscale_state::people::{moving, person, provider_id};
use std::fmt;

pub struct RemovedProvider {
    pub issuer: String,
    pub users: usize,
}

impl RemovedProvider {
    pub(crate) fn all(view: &State, before: &Config, after: &Config) -> Vec<Self> {
        let issuers = before.oidc.iter().map(|provider| provider.issuer.clone());
        let removed = issuers.filter(|old| !after.oidc.iter().any(|new| provider_id::is_same_issuer(old, &new.issuer)));
        let count =
            |old: &str| moving::users(view, old).filter(|(it, _)| person(view, it.id).moves_to.is_none()).count();
        removed.map(|issuer| Self { users: count(&issuer), issuer }).filter(|it| it.users > 0).collect()
    }
}

impl fmt::Display for RemovedProvider {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let Self { issuer, users } = self;
        write!(
            f,
            "{issuer} has {users} user{}. Their nodes keep running, but their sessions and roles end, and a login under another \
             issuer creates a second user. After this change, run \"quorumscale users move-provider --from {issuer}\"",
            if *users == 1 { "" } else { "s" }
        )
    }
}
