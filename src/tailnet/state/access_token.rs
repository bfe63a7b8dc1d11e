//! The claims of an OAuth access token, and the permissions that they grant in the current state.

use crate::people::{assets::AssetId, suspension};
use crate::{CLOCK_TOLERANCE, Scope, State, Tag, TailnetId, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long a token is valid, as in Tailscale.
pub const LIFETIME: Duration = Duration::from_secs(60 * 60);

/// The claims of a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// The ID of the OAuth client or federated identity.
    pub client: String,
    pub until: Time,
    /// `None` grants all of the client's scopes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scopes: Option<BTreeSet<Scope>>,
    /// `None` grants all of the client's tags.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tags: Option<BTreeSet<Tag>>,
    /// Set if the token was issued to a federated identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<Workload>,
    /// Set if a client of the default tailnet obtained the token for a hosted tailnet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tailnet: Option<TailnetId>,
    /// The client's [`rotations`](crate::OauthClient::rotations) when it obtained the token.
    #[serde(default, skip_serializing_if = "crate::credential::oauth::is_zero")]
    pub rotations: u32,
}

/// The workload that obtained a token through a federated identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workload {
    /// The `sub` claim of the workload's own token, for the audit log.
    pub subject: String,
    /// The version of the trust rules that admitted the workload.
    pub trust_version: u64,
    /// A random number that distinguishes jobs with the same subject.
    pub job: u64,
}

/// The effective scopes and tags of a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub scopes: BTreeSet<Scope>,
    pub tags: BTreeSet<Tag>,
    /// Whether the token can assign every tag in the policy: it has the `all` scope and is not limited to some tags.
    pub has_all_tags: bool,
}

impl Token {
    /// Returns true until the token expires. A token that was issued while the clock was ahead is not valid either.
    pub fn is_valid_at(&self, now: Time) -> bool {
        now < self.until && self.until <= now + LIFETIME + CLOCK_TOLERANCE
    }

    /// Returns the token's current permissions, or `None` if it was revoked. Does not check the expiry.
    pub fn grant(&self, view: &State) -> Option<Grant> {
        if suspension::is_suspended(view, &AssetId::client(&self.client)) {
            return None;
        }
        let Some(workload) = &self.workload else {
            let client = view.oauth_client(&self.client).filter(|client| client.rotations == self.rotations)?;
            return Some(self.limit_to(&client.scopes, &client.tags));
        };
        let identity = view.federated_identity(&self.client)?;
        let is_trusted = identity.trust_version == workload.trust_version;
        is_trusted.then(|| self.limit_to(&identity.settings.scopes, &identity.settings.tags))
    }

    /// Returns the permissions that both the token and its client have.
    fn limit_to(&self, own_scopes: &BTreeSet<Scope>, own_tags: &BTreeSet<Tag>) -> Grant {
        let is_unlimited = |scopes: &BTreeSet<Scope>| scopes.iter().any(|scope| scope.as_str() == "all");
        let scopes =
            self.scopes.as_ref().map_or_else(|| own_scopes.clone(), |scopes| common_scopes(scopes, own_scopes));
        let tags = match &self.tags {
            None => own_tags.clone(),
            Some(tags) if is_unlimited(own_scopes) => tags.clone(),
            Some(tags) => tags & own_tags,
        };
        Grant { has_all_tags: self.tags.is_none() && is_unlimited(&scopes), scopes, tags }
    }
}

/// Returns the scopes that both sets grant. For example, `dns` and `all:read` have `dns:read` in common.
fn common_scopes(left: &BTreeSet<Scope>, right: &BTreeSet<Scope>) -> BTreeSet<Scope> {
    let is_common = |scope: &Scope| [left, right].iter().all(|set| set.iter().any(|own| own.gives(scope.as_str())));
    let read_only = |scope: &Scope| format!("{scope}:read").parse().ok().filter(is_common);
    left.union(right)
        .filter_map(|scope| if is_common(scope) { Some(scope.clone()) } else { read_only(scope) })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_scopes_grant_nothing_extra() {
        let parse =
            |text: &str| text.split_whitespace().map(|scope| scope.parse().unwrap()).collect::<BTreeSet<Scope>>();
        for (left, right, expected) in [
            ("all", "dns users", "dns users"),
            ("dns", "dns:read users", "dns:read"),
            ("all:read", "dns", "dns:read"),
            ("all:read", "all", "all:read"),
            ("dns", "users", ""),
        ] {
            assert_eq!(common_scopes(&parse(left), &parse(right)), parse(expected), "{left} and {right}");
            assert_eq!(common_scopes(&parse(right), &parse(left)), parse(expected), "{right} and {left}");
        }
    }
}
