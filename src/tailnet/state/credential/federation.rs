//! Federated identities, which let workloads use the API without a stored secret.

use super::oauth::{client_event, describe_access};
use crate::apply::Transaction;
use crate::audit::event::AuditEvent;
use crate::table::FederatedIdentities;
use crate::{Done, Limit, Missing, OauthSettings, Outcome, Refused, State, Time, UserId};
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

pub(crate) fn edit(txn: &mut Transaction, id: &str, edit: &FederationEdit) -> Outcome {
    let existing = txn.federated_identity(id).cloned();
    let identity = match (edit.clone(), existing) {
        (FederationEdit::Create { .. }, Some(_)) => return Err(Refused::KeyPrefixTaken),
        (FederationEdit::Create { trust, settings, creator }, None) => {
            check_room(txn)?;
            let (created, updated) = (txn.now(), txn.now());
            FederatedIdentity { id: id.into(), trust, trust_version: 1, settings, creator, created, updated }
        }
        (FederationEdit::Update { trust, settings }, Some(old)) => {
            let trust_version = old.trust_version + u64::from(trust != old.trust);
            let updated = if trust == old.trust && settings == old.settings { old.updated } else { txn.now() };
            FederatedIdentity { trust, trust_version, settings, updated, ..FederatedIdentity::clone(&old) }
        }
        (FederationEdit::Delete, Some(_)) => {
            txn.delete::<FederatedIdentities>(&id.to_owned());
            return Ok(Done::Nothing);
        }
        (FederationEdit::Update { .. } | FederationEdit::Delete, None) => {
            return Err(Missing::FederatedIdentity.into());
        }
    };
    txn.put::<FederatedIdentities>(id.into(), identity.clone());
    Ok(Done::FederatedIdentity(Box::new(identity)))
}

fn check_room(txn: &Transaction) -> Result<(), Refused> {
    const MAX: usize = FederatedIdentity::MAX_COUNT;
    if txn.tables.federated_identities.len() < MAX {
        return Ok(());
    }
    Err(Limit::FederatedIdentities(MAX).into())
}

/// Describes a change for the audit log, unless it changed nothing.
pub(crate) fn describe(txn: &Transaction, id: &str) -> Option<AuditEvent> {
    let (old, new) = (txn.before().federated_identity(id), txn.federated_identity(id));
    let Some(new) = new else { return Some(client_event(txn, "federatedidentity.delete", id, old?, "")) };
    let Some(old) = old else {
        return Some(client_event(txn, "federatedidentity.create", id, new, &fields(new).join("; ")));
    };
    // Entries are short, so list only the changed fields.
    let changed = fields(new).into_iter().zip(fields(old)).filter(|(new, old)| new != old);
    let detail = changed.map(|(new, _)| new).collect::<Vec<_>>().join("; ");
    (old != new).then(|| client_event(txn, "federatedidentity.update", id, new, &detail))
}

/// Formats the fields that affect access, starting with the most important ones because entries are truncated.
fn fields(identity: &FederatedIdentity) -> [String; 5] {
    let TrustRules { issuer, subject, audience, claims } = &identity.trust;
    let rules: Vec<_> = claims.iter().map(|(name, pattern)| format!("{name}={pattern}")).collect();
    [
        describe_access(&identity.settings.scopes, &identity.settings.tags),
        format!("issuer {issuer}"),
        format!("subject {subject}"),
        if rules.is_empty() { "no claim rules".into() } else { format!("claims {}", rules.join(", ")) },
        format!("audience {audience}"),
    ]
}
