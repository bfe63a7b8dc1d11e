//! Revokes what was created with a revoked credential, directly or not.

use super::assets::{self, Asset, AssetId};
use super::issuance::{self, Issuance};
use super::operators;
use crate::apply::{Edited, Rank, Transaction};
use crate::credential::{console, keys};
use crate::{
    Actor, ApiKeyId, AuditAuthor, AuditTarget, Command, ConsoleSessionKind, Credential, Done, FederationEdit, Refused,
    Role, State, audit,
};
use std::collections::BTreeSet;

/// Returns the rows of a credential and its descendants.
pub(super) fn rows(state: &State, id: &AssetId) -> BTreeSet<String> {
    let (mut rows, mut known) = (BTreeSet::from([id.row()]), 0);
    // A long chain is stored in overlapping parts.
    while std::mem::replace(&mut known, rows.len()) < rows.len() {
        for (row, issuance) in state.tables.issuances.iter() {
            if descends(&rows, issuance) {
                rows.insert(row.clone());
            }
        }
    }
    rows
}

fn descends(rows: &BTreeSet<String>, issuance: &Issuance) -> bool {
    issuance.issuers.iter().any(|row| rows.contains(row))
}

/// Returns the valid credentials that were created with one, which may itself be gone.
pub fn descendants(state: &State, id: &AssetId) -> Vec<Asset> {
    let rows = rows(state, id);
    let found = (rows.len() > 1).then(|| assets::select(state, None, &|issuance| descends(&rows, issuance)));
    found.into_iter().flatten().filter(|asset| asset.id != *id).collect()
}

fn revoke_all(txn: &mut Transaction, assets: Vec<Asset>) -> Result<Vec<String>, Refused> {
    let revoke = |Asset { id, name }| id.revoke(txn).map(|_| format!("Revoked {id} ({name})"));
    let results = assets.into_iter().map(revoke).collect();
    console::end_invalid(txn);
    results
}

/// Follows a command that has revoked a credential. One that revokes itself is being rotated, so its descendants stay.
pub(super) fn follow(txn: &mut Transaction, command: &Command) -> Result<(), Refused> {
    let revoked = match command {
        Command::ExpireApiKey { id } | Command::DeleteApiKey { id } => AssetId::ApiKey(*id),
        Command::DeleteOauthClient { id } => AssetId::OauthClient(id.clone()),
        Command::EditFederatedIdentity { id, edit: FederationEdit::Delete } => AssetId::FederatedIdentity(id.clone()),
        Command::EndConsoleSession { id } if txn.rank == Rank::Admin && !is_callers_own(txn, id) => {
            AssetId::Session(id.clone())
        }
        _ => return Ok(()),
    };
    let caller = match &txn.caller.credential {
        Some(Credential::ApiKey(id, _)) => Some(AssetId::ApiKey(*id)),
        Some(Credential::Token(token, _)) => Some(AssetId::client(&token.client)),
        Some(Credential::Session(id, _)) => Some(AssetId::Session(id.clone())),
        Some(Credential::Verified(_)) | None => None,
    };
    let (mut ended, chain) = (descendants(txn, &revoked), rows(txn, &revoked));
    // A successor can also revoke its predecessor.
    let spared = caller.filter(|own| chain.contains(&own.row())).map(|own| rows(txn, &own)).unwrap_or_default();
    ended.retain(|asset| !spared.contains(&asset.id.row()));
    operators::after_revocation(txn, &chain, &spared);
    revoke_all(txn, ended).map(drop)
}

/// Returns true if a person is only signing out of another browser.
fn is_callers_own(txn: &Transaction, session: &str) -> bool {
    let own = Issuance::by_caller(txn).0.person.map(ConsoleSessionKind::Member);
    txn.before().console_session(session).is_some_and(|session| Some(session.kind) == own)
}

/// Expires an API key with all its descendants, even if it is the caller's own or was deleted.
pub(super) fn revoke_key(txn: &mut Transaction, key: ApiKeyId) -> Result<Edited, Refused> {
    let id = AssetId::ApiKey(key);
    let chain = rows(txn, &id);
    if txn.api_key(key).is_some() || chain.len() == 1 && operators::tailnets_below(txn, &id).is_empty() {
        keys::expire_api_key(txn, key)?;
    }
    operators::after_revocation(txn, &chain, &BTreeSet::new());
    let results = revoke_all(txn, descendants(txn, &id))?;
    let prefix = &txn.api_key(key).map_or(key.to_string(), |key| key.prefix.clone());
    let subject = audit::event::Subject::new(prefix, AuditTarget::ApiKey(key), Some(prefix));
    Ok(Edited::audited(Done::Changes(results.clone()), "apikey.expire", subject, results.join("; ")))
}

/// Links the credentials from before format 12 to those that created them, as far as the audit log still shows it.
pub(crate) fn recover(txn: &mut Transaction) {
    let mut creations: Vec<_> = txn.audit().filter(|it| it.action.ends_with(".create")).cloned().collect();
    creations.sort_by_key(|record| record.id);
    for record in creations {
        let Some(facts) = txn.audit_facts(record.id) else { continue };
        let id = match facts.resource.map(|resource| resource.target) {
            Some(AuditTarget::Client(id)) => AssetId::client(&id),
            Some(AuditTarget::AuthKey(id)) => AssetId::AuthKey(id),
            Some(AuditTarget::ApiKey(id)) => AssetId::ApiKey(id),
            _ => continue,
        };
        let issuer = match (facts.author, &record.actor) {
            (AuditAuthor::Token { client }, _) => Some(AssetId::client(&client)),
            (_, Some(Actor::Operator(actor))) => {
                actor.strip_prefix("API key ").and_then(|id| id.parse().ok()).map(AssetId::ApiKey)
            }
            _ => None,
        };
        let is_unlinked = issuance::of(txn, &id).is_none_or(|issuance| issuance.issuers.is_empty());
        // An API key would stop at once, without the notice that the others get.
        let is_usable = |issuer: &AssetId| {
            !matches!(id, AssetId::ApiKey(_)) || issuance::role_limit(txn, issuer) == Some(Role::Admin)
        };
        if let Some(issuer) =
            issuer.filter(|it| is_unlinked && is_usable(it) && super::suspension::is_adoptable(txn, &id))
        {
            let inherited = Issuance::below(txn, issuer);
            issuance::edit(txn, &id, |own| {
                own.person = own.person.or(inherited.person);
                own.people.extend(inherited.people);
                own.demoted.extend(inherited.demoted);
                own.issuers = inherited.issuers;
            });
        }
    }
}
