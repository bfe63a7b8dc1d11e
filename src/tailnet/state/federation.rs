//! Federated identities, which let workloads use the API without a stored secret.

use super::{OauthSettings, State, Time, UserId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// An OAuth client that authenticates with a token from a trusted issuer instead of a secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FederatedIdentity {
    /// A unique, public identifier: [`Self::ID_PREFIX`] followed by 12 hex digits.
    pub id: String,
    pub trust: TrustRules,
    /// Increases whenever `trust` changes, which revokes the API tokens that were issued under the earlier rules.
    pub trust_version: u64,
    pub settings: OauthSettings,
    /// The user who created the identity, who may have been deleted since.
    pub creator: Option<UserId>,
    pub created: Time,
    pub updated: Time,
}

/// The conditions that a workload's token must meet. In a pattern, `*` matches any sequence of characters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrustRules {
    /// The exact URL in the `iss` claim.
    pub issuer: String,
    /// A pattern for the `sub` claim.
    pub subject: String,
    /// A value that the `aud` claim must contain.
    pub audience: String,
    /// Patterns for other claims, by claim name.
    pub claims: BTreeMap<String, String>,
}

/// A change to a federated identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FederationEdit {
    Create { trust: TrustRules, settings: OauthSettings, creator: Option<UserId> },
    Update { trust: TrustRules, settings: OauthSettings },
    Delete,
}

impl FederatedIdentity {
    /// The start of every ID. It distinguishes these IDs from those of other keys, even after a deletion.
    pub const ID_PREFIX: &str = "fed-";
    /// The maximum number of identities. Each can add an issuer whose keys every replica caches.
    pub const MAX_COUNT: usize = 1000;
}

/// Formats the identity for logs and audit entries: `federated identity fed-0123456789ab (CI)`.
impl std::fmt::Display for FederatedIdentity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "federated identity {}", self.id)?;
        let description = &self.settings.description;
        if description.is_empty() { Ok(()) } else { write!(f, " ({description})") }
    }
}

impl State {
    /// Returns all federated identities, sorted by ID.
    pub fn federated_identities(&self) -> impl Iterator<Item = &Arc<FederatedIdentity>> + '_ {
        self.tables.federated_identities.values()
    }

    /// Returns the federated identity with this ID.
    pub fn federated_identity(&self, id: &str) -> Option<&Arc<FederatedIdentity>> {
        self.tables.federated_identities.get(id)
    }
}
