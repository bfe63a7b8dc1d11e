//! OAuth access tokens, which are valid for an hour.
//!
//! A token is self-contained: it holds its client ID, permissions and expiry, and a MAC that only this cluster's
//! replicas can compute. Every replica can therefore verify it immediately, and tokens need no writes and take up no
//! space in the replicated state. A token is evaluated against its OAuth client or federated identity on each use, so
//! it loses whatever scopes and tags the client loses, and deleting the client revokes it.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use quorumscale_cluster::Cluster;
use quorumscale_state::{Scope, State, Tag, Time};
use quorumscale_util::sensitive::Sensitive;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

/// The prefix of a token, as in Headscale.
pub const PREFIX: &str = "hskey-oauthtok-";

/// How long a token is valid, as in Tailscale.
pub const LIFETIME: Duration = Duration::from_secs(60 * 60);

/// The domain separation label for deriving MACs from the cluster secret.
const LABEL: &str = "oauth token";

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
}

/// The workload that obtained a token through a federated identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workload {
    /// The `sub` claim of the workload's own token, for the audit log.
    pub subject: String,
    /// The version of the trust rules that admitted the workload.
    pub trust_version: u64,
}

/// The effective scopes and tags of a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    pub scopes: BTreeSet<Scope>,
    pub tags: BTreeSet<Tag>,
    /// Whether the token can assign every tag in the policy: it has the `all` scope and is not limited to some tags.
    pub has_all_tags: bool,
}

impl Token {
    /// Returns true until the token expires. A token that was issued while the clock was ahead is not valid either.
    pub fn is_valid_at(&self, now: Time) -> bool {
        now < self.until && self.until <= now + LIFETIME + quorumscale_state::CLOCK_TOLERANCE
    }

    /// Encodes the token as its claims and MAC, separated by a period.
    pub fn write(&self, cluster: &Cluster) -> Sensitive<String> {
        let claims = BASE64.encode(serde_json::to_vec(self).expect("token claims should serialize to JSON"));
        let mac = BASE64.encode(*mac(cluster, &claims));
        Sensitive::new(format!("{PREFIX}{claims}.{mac}"))
    }

    /// Decodes a token. Returns `None` unless this cluster issued it.
    pub fn read(cluster: &Cluster, text: &str) -> Option<Self> {
        let (claims, presented) = text.strip_prefix(PREFIX)?.split_once('.')?;
        let presented: [u8; 32] = BASE64.decode(presented).ok()?.try_into().ok()?;
        if mac(cluster, claims) != Sensitive::new(presented) {
            return None;
        }
        serde_json::from_slice(&BASE64.decode(claims).ok()?).ok()
    }

    /// Returns the token's current permissions, or `None` if it was revoked. Does not check the expiry.
    pub fn grant(&self, view: &State) -> Option<Grant> {
        let Some(workload) = &self.workload else {
            return view.oauth_client(&self.client).map(|client| self.limit_to(&client.scopes, &client.tags));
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

fn mac(cluster: &Cluster, claims: &str) -> Sensitive<[u8; 32]> {
    Sensitive::new(cluster.derive(LABEL, claims.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::World;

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

    #[tokio::test]
    async fn token_rejects_tampering_and_other_clusters() {
        let (cluster, other_cluster) = (World::new().cluster, World::new().cluster);
        let token = Token {
            client: "0123456789ab".into(),
            until: Time(7),
            scopes: Some(BTreeSet::from(["auth_keys:read".parse().unwrap()])),
            tags: None,
            workload: None,
        };
        let text = token.write(&cluster);
        assert_eq!(Token::read(&cluster, &text), Some(token.clone()));
        assert_eq!(Token::read(&other_cluster, &text), None);
        let wider = Token { scopes: None, ..token };
        let (claims, _) =
            wider.write(&other_cluster).split_once('.').map(|(claims, mac)| (claims.to_owned(), mac.len())).unwrap();
        let (_, mac) = text.split_once('.').unwrap();
        assert_eq!(Token::read(&cluster, &format!("{claims}.{mac}")), None, "the MAC should cover the claims");
        for text in ["", PREFIX, "hskey-oauthtok-x.y", &text[..text.len() - 1], &text[1..]] {
            assert_eq!(Token::read(&cluster, text), None, "{text}");
        }
    }
}
