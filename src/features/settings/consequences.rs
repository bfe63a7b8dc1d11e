//! Finds the users whose access a change of the settings ends.

use crate::allow_lists;
use crate::examples::first_few;
use quorumscale_config::Config;
use quorumscale_state::people::{moving, person, provider_id};
use quorumscale_state::{State, User, UserId, confirmation};
use std::fmt;

/// The consequences of a change that an admin should confirm first.
pub struct Consequences {
    pub removed_providers: Vec<RemovedProvider>,
    /// The users who are disabled at once.
    pub losing_access: Vec<AffectedUser>,
}

pub struct RemovedProvider {
    pub issuer: String,
    pub users: usize,
    /// Whether the same change adds another provider, to which the users can be moved.
    pub is_replaced: bool,
}

pub struct AffectedUser {
    pub id: UserId,
    pub name: String,
    pub nodes: usize,
}

impl Consequences {
    pub(crate) fn of(view: &State, before: &Config, after: &Config) -> Self {
        let lacks = |config: &Config, issuer: &str| {
            !config.oidc.iter().any(|provider| provider_id::is_same_issuer(issuer, &provider.issuer))
        };
        let is_replaced = after.oidc.iter().any(|new| lacks(before, &new.issuer));
        let (mut removed_providers, mut users) =
            (Vec::new(), allow_lists::of(after).excluded(&allow_lists::of(before), view));
        for issuer in before.oidc.iter().map(|old| &old.issuer).filter(|issuer| lacks(after, issuer)) {
            let all = moving::users(view, issuer).map(|(user, _)| user);
            let stranded: Vec<_> = all.filter(|user| person(view, user.id).moves_to.is_none()).collect();
            if !stranded.is_empty() {
                removed_providers.push(RemovedProvider { issuer: issuer.clone(), users: stranded.len(), is_replaced });
            }
            users.extend(stranded.into_iter().filter(|user| !is_replaced && !user.is_disabled()));
        }
        let describe = |user: &User| AffectedUser {
            id: user.id,
            name: user.name.clone(),
            nodes: view.nodes_of_user(user.id).count(),
        };
        Self { removed_providers, losing_access: users.into_iter().map(describe).collect() }
    }

    pub fn warnings(&self) -> Vec<String> {
        let names: Vec<_> = self.losing_access.iter().map(|user| &user.name).collect();
        let loss = (!names.is_empty()).then(|| {
            format!(
                "these users lose access at once, with their nodes, passwords and keys: {}",
                first_few(&names).join(", ")
            )
        });
        self.removed_providers.iter().map(ToString::to_string).chain(loss).collect()
    }
}

impl fmt::Display for RemovedProvider {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let Self { issuer, users, is_replaced } = self;
        write!(f, "{issuer} has {users} user{}. ", if *users == 1 { "" } else { "s" })?;
        let command = format!("\"quorumscale users move-provider --from {}\"", quorumscale_util::shell::word(issuer));
        if !is_replaced {
            return write!(f, "To keep their access, move them to another provider with {command}");
        }
        write!(
            f,
            "Their sessions and roles end, and a login under another issuer creates a second user. Their nodes stop \
             working unless you run {command} within {} hours of this change",
            confirmation::HANDOVER.as_secs() / 3600
        )
    }
}
