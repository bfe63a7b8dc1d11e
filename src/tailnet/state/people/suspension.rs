//! Suspends the tailnet's credentials while someone who may know their secrets has no right to them.
//!
//! OAuth clients, federated identities, SCIM tokens, webhooks and auth keys serve the tailnet, so they are not deleted
//! when their creator leaves. They stop until that person has their rights again, or until an admin adopts them, which
//! replaces the secret. The same applies to the log stream, the backup bucket and the mail server, whose receiving end
//! they may control.

use super::assets::{self, Asset, AssetId, edit};
use super::issuance::{self, Issuance};
use super::{admission, directory, named_users, notice_expiry, operators};
use crate::apply::{Edited, Transaction};
use crate::credential::console;
use crate::table::{ApiKeys, Directories, FederatedIdentities, Handover, OauthClients, PreAuthKeys, Users, Webhooks};
use crate::{
    Done, Expiry, Missing, Node, NodeId, Owner, Refused, Role, SecretHash, State, Time, User, UserConflict, UserId,
    node,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long the credentials of people who left before the upgrade keep working, and those that were given notice.
pub const HANDOVER: Duration = Duration::from_secs(14 * 24 * 60 * 60);

/// A credential that needs an admin's decision.
pub struct Orphan {
    pub asset: Asset,
    pub reason: String,
    /// When it stops working, unless it already has.
    pub works_until: Option<Time>,
}

/// Rotates a credential's secret for the caller, or restores a node's key expiry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Adoption {
    pub credential: String,
    /// The new prefix of an API key or auth key.
    pub prefix: String,
    pub hash: SecretHash,
    /// The nodes that the caller has checked. The credential's other nodes still expire at its deadline.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub nodes: BTreeSet<NodeId>,
}

/// Returns the people behind a credential who have since lost the right to create it.
fn leavers<'s>(state: &'s State, id: &AssetId, issuance: &'s Issuance) -> impl Iterator<Item = UserId> + 's {
    let (mut needed, mut owner) = (Role::Admin, None);
    match id {
        AssetId::ApiKey(_) => needed = Role::Auditor,
        // A member can create such a key too.
        AssetId::AuthKey(key) => {
            owner = state.pre_auth_key(*key).filter(|it| !it.preapproved).map(|it| it.owner.clone())
        }
        AssetId::AppToken(id) => owner = crate::apps::tokens::get(state, id).map(|token| Owner::User(token.user)),
        _ => {}
    }
    issuance.people.iter().copied().filter(move |user| {
        let needed = if owner == Some(Owner::User(*user)) { Role::Member } else { needed };
        issuance.role_allowed_by(state, *user) < Some(needed)
    })
}

/// Returns true if a credential must be refused.
pub fn is_suspended(state: &State, id: &AssetId) -> bool {
    issuance::of(state, id).filter(|_| state.has_current_rules()).is_some_and(|issuance| {
        let is_excused = |user: &UserId| handover_end(state).is_some() && issuance.excused.contains(user);
        issuance.is_blocked() || leavers(state, id, issuance).any(|user| !is_excused(&user))
    })
}

pub fn check(state: &State, id: &AssetId) -> Result<(), Refused> {
    if is_suspended(state, id) { Err(UserConflict::SuspendedCredential(id.to_string()).into()) } else { Ok(()) }
}

/// Returns true if a credential is of use to others after its creator has left.
pub fn is_adoptable(state: &State, id: &AssetId) -> bool {
    match id {
        AssetId::AuthKey(id) => state.pre_auth_key(*id).is_some_and(|key| {
            let has_owner = !matches!(key.owner, Owner::User(user) if admission::of(state, user).is_err());
            has_owner && (key.reusable || !key.used) && key.revoked.is_none()
        }),
        AssetId::ApiKey(key) => state.api_key(*key).is_some_and(|key| {
            let is_personal = |user| state.user(user).is_some_and(|user| user.has_label(&key.owner));
            issuance::of(state, id).is_none_or(|issuance| !leavers(state, id, issuance).any(is_personal))
        }),
        AssetId::OauthClient(id) => state.oauth_client(id).is_some(),
        AssetId::FederatedIdentity(id) => state.federated_identity(id).is_some(),
        AssetId::Webhook(id) => state.tables.webhooks.contains_key(id),
        AssetId::ScimToken(domain) => directory::all(state).any(|(it, found)| it == domain && found.token.is_some()),
        AssetId::LogStream => state.log_stream().is_some(),
        _ => assets::SETTING_DESTINATIONS
            .iter()
            .any(|(it, keys)| it == id && keys.iter().any(|key| state.stored_setting(key).is_some())),
    }
}

/// Returns the credentials that others use, and that stop when a user loses access.
pub fn depending_on(state: &State, user: &User) -> Vec<Asset> {
    let is_personal = |id: &AssetId| match id {
        AssetId::AuthKey(id) => state.pre_auth_key(*id).is_some_and(|key| key.owner == Owner::User(user.id)),
        AssetId::ApiKey(id) => state.api_key(*id).is_some_and(|key| user.has_label(&key.owner)),
        _ => false,
    };
    let mut all = assets::select(state, None, &|issuance| issuance.people.contains(&user.id));
    let named = named_users::stopping_with(state, user.id);
    all.extend(assets::owned(state, user).into_iter().filter(|asset| named.contains(&asset.id)));
    all.retain(|Asset { id, .. }| state.has_current_rules() && is_adoptable(state, id) && !is_personal(id));
    all
}

/// Returns the credentials that are suspended, or will be at the end of the handover.
pub fn orphans(state: &State) -> Vec<Orphan> {
    let is_affected = |it: &Issuance| {
        it.is_blocked()
            || it.notice.is_some()
            || it.people.iter().any(|user| it.role_allowed_by(state, *user) != Some(Role::Admin))
    };
    if !state.has_current_rules() || !state.tables.issuances.values().any(|it| is_affected(it)) {
        return Vec::new();
    }
    let describe = |asset: Asset| {
        let issuance = issuance::of(state, &asset.id).filter(|_| is_adoptable(state, &asset.id))?;
        let leaver = leavers(state, &asset.id, issuance).next();
        let reason = match leaver {
            Some(id) => match (state.user(id), admission::of(state, id)) {
                (None, _) => format!("user {id} was deleted"),
                (Some(user), Ok(_)) => format!("{} is no longer an admin", user.name),
                (Some(user), Err(_)) => format!("{} has no access", user.name),
            },
            None if !issuance.former_operators.is_empty() => "its creator is no longer a cluster operator".into(),
            None if issuance.is_exposed && (asset.id.is_destination() || !issuance.operator_issuers.is_empty()) => {
                "the credential or account that configured it was revoked or reset".into()
            }
            None if issuance.is_exposed => "its creator's account was reset".into(),
            None => issuance.notice?.doubt.to_string(),
        };
        let end = match leaver {
            // API keys have always stopped with their people.
            Some(_) => handover_end(state).filter(|_| !matches!(asset.id, AssetId::ApiKey(_))),
            None => issuance.notice.and_then(|notice| notice.end),
        };
        Some(Orphan { works_until: end.filter(|_| !is_suspended(state, &asset.id)), asset, reason })
    };
    assets::select(state, None, &is_affected).into_iter().filter_map(describe).collect()
}

/// Returns true if someone who had a user's password may have added this node of theirs. Only admins add WireGuard peers.
pub fn expires_on_reset(user: &User, node: &Node) -> bool {
    node.wireguard.is_none() || user.access.role == Role::Admin
}

/// Ends everything that someone who had a user's password may have created with it.
pub(super) fn after_reset(txn: &mut Transaction, user: &User) -> Result<(), Refused> {
    for Asset { id, .. } in assets::owned(txn, user) {
        match id {
            AssetId::Node(id) => {
                if txn.node(id).is_some_and(|it| expires_on_reset(user, it) && !it.expired) {
                    node::apply::set_expiry(txn, id, Expiry::Now)?;
                }
            }
            AssetId::Share(share) => _ = AssetId::ShareLink(share).revoke(txn)?,
            AssetId::AuthKey(key) if txn.pre_auth_key(key).is_some_and(|it| it.owner == Owner::User(user.id)) => {
                _ = id.revoke(txn)?
            }
            AssetId::ApiKey(_) | AssetId::AppToken(_) | AssetId::Invitation(_) | AssetId::ReplicaInvitation(_) => {
                _ = id.revoke(txn)?
            }
            _ => issuance::edit(txn, &id, |issuance| issuance.is_exposed = true),
        }
    }
    for session in txn.tables.console_sessions.clone().keys() {
        let id = AssetId::Session(session.clone());
        if issuance::of(txn, &id).is_some_and(|issuance| issuance.people.contains(&user.id)) {
            id.revoke(txn)?;
        }
    }
    operators::after_reset(txn, user.id);
    console::end_invalid(txn);
    Ok(())
}

impl Adoption {
    /// Parses the ID of a credential or a node.
    pub fn target(text: &str) -> Option<AssetId> {
        match text.strip_prefix("node:") {
            Some(id) => id.parse().ok().map(NodeId).map(AssetId::Node),
            None => AssetId::credential(text),
        }
    }

    pub(super) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        let id = Self::target(&self.credential);
        let kept = match id {
            Some(AssetId::Node(node)) if notice_expiry::adopt_node(txn, node)? => vec![node],
            _ => self.replace_secret(txn, id)?,
        };
        let (own, hosted): (Vec<NodeId>, Vec<NodeId>) = kept.into_iter().partition(|id| txn.node(*id).is_some());
        let hosted = (!hosted.is_empty()).then(|| format!("nodes in hosted tailnets ({})", hosted.len()));
        let names: Vec<String> = txn.names(own.iter(), own.len()).into_iter().chain(hosted).collect();
        let detail = if names.is_empty() {
            String::new()
        } else {
            format!("restored the key expiry of {}", names.join(" and "))
        };
        Ok(Edited::audited(Done::Nothing, "credential.adopt", &self.credential, detail))
    }

    /// Returns the nodes that have got their normal key expiry back.
    fn replace_secret(&self, txn: &mut Transaction, id: Option<AssetId>) -> Result<Vec<NodeId>, Refused> {
        let id = id.filter(|id| is_adoptable(txn, id));
        let id = id.ok_or_else(|| Missing::Credential(self.credential.clone()))?;
        let (prefix, hash, issuance) = (self.prefix.clone(), self.hash, Issuance::by_caller(txn).0);
        if issuance.issuers.contains(&id.row()) {
            return Err(UserConflict::OwnAdoption(self.credential.clone()).into());
        }
        if txn.api_key_by_prefix(&prefix).is_some() || txn.pre_auth_key_by_prefix(&prefix).is_some() {
            return Err(Refused::KeyPrefixTaken);
        }
        let (person, salt) = (issuance.person, (txn.index(), txn.now()));
        let name = person.and_then(|id| txn.user(id)).map(|user| user.name.clone()).unwrap_or_default();
        match &id {
            AssetId::ApiKey(id) => {
                edit!(txn.api_keys[id] as ApiKeys, |it| (it.prefix, it.hash, it.user) = (prefix, hash.into(), None));
            }
            AssetId::AuthKey(id) => edit!(txn.pre_auth_keys[id] as PreAuthKeys, |it| {
                (it.prefix, it.hash) = (prefix, hash.into());
                it.note.creator = it.note.creator.filter(|user| it.owner == Owner::User(*user));
            }),
            AssetId::OauthClient(id) => edit!(txn.oauth_clients[id] as OauthClients, |it| {
                (it.hash, it.rotations, it.note.creator) = (hash.into(), it.rotations + 1, person);
            }),
            AssetId::FederatedIdentity(id) => edit!(txn.federated_identities[id] as FederatedIdentities, |it| {
                (it.trust_version, it.creator) = (it.trust_version + 1, person);
            }),
            AssetId::Webhook(id) => {
                edit!(txn.webhooks[id] as Webhooks, |it| (it.secret_salt, it.creator) = (salt, name))
            }
            AssetId::ScimToken(domain) => {
                edit!(txn.directories[domain] as Directories, |it| (it.token, it.creator) = (Some(hash), person));
            }
            _ => {}
        }
        let row = id.row();
        // The former secret may have opened sessions.
        for session in txn.tables.console_sessions.clone().keys().map(|it| AssetId::Session(it.clone())) {
            if issuance::of(txn, &session).is_some_and(|it| it.issuers.contains(&row)) {
                session.revoke(txn)?;
            }
        }
        issuance::store(txn, &id, issuance);
        // The revoked machines only have the former secret.
        if let AssetId::AuthKey(key) = &id {
            crate::login::revoked::disregard(txn, *key);
        }
        notice_expiry::adopt_nodes(txn, &id, &self.nodes)
    }
}

/// Returns when the credentials of people who left before the upgrade stop working, or when the next notice ends.
pub fn handover_end(state: &State) -> Option<Time> {
    state.tables.handover.get(&()).map(|end| **end)
}

/// Gives admins time to adopt the credentials that this release would otherwise suspend without notice.
pub(crate) fn begin_handover(txn: &mut Transaction) {
    for Orphan { asset: Asset { id, .. }, .. } in orphans(txn) {
        let Some(issuance) = issuance::of(txn, &id).filter(|_| !matches!(id, AssetId::ApiKey(_))) else { continue };
        let excused = leavers(txn, &id, issuance).collect();
        issuance::edit(txn, &id, |issuance| issuance.excused = excused);
        txn.put::<Handover>((), txn.now() + HANDOVER);
    }
}

/// Returns the leavers who can use a credential until the end of the handover.
pub(super) fn excused(state: &State, id: &AssetId) -> BTreeSet<UserId> {
    handover_end(state).and_then(|_| issuance::of(state, id)).map(|it| it.excused.clone()).unwrap_or_default()
}

/// Returns a user's role before this command and now, where they have access.
pub(crate) fn rights(txn: &Transaction, id: UserId) -> (Option<Role>, Option<Role>) {
    let role = |user: &User| (!user.is_disabled()).then_some(user.access.role);
    (txn.record_before::<Users>(&id).and_then(|it| role(&it)), txn.user(id).and_then(|it| role(it)))
}

pub(super) fn check_comeback(txn: &Transaction, excused: &BTreeSet<UserId>) -> Result<(), Refused> {
    let has_gained = |(old, new)| new > old;
    excused
        .iter()
        .find(|id| has_gained(rights(txn, **id)))
        .map_or(Ok(()), |id| Err(UserConflict::OwnComeback(*id).into()))
}

/// Keeps the handover from covering a later decision about a user, or from letting them undo an earlier one.
pub(super) fn follow_user(txn: &mut Transaction, id: UserId) -> Result<(), Refused> {
    let (old, new) = rights(txn, id);
    if old == new && txn.offboarded != Some(id) {
        return Ok(());
    }
    if handover_end(txn).is_some() {
        check_comeback(txn, &Issuance::by_caller(txn).0.excused)?;
    }
    if new > old {
        return Ok(());
    }
    let names_user =
        |it: &Issuance| it.excused.contains(&id) || it.formerly_excused.iter().any(|(user, _)| *user == id);
    for (row, _) in txn.tables.issuances.clone().iter().filter(|(_, it)| names_user(it)) {
        issuance::edit_row(txn, row, |issuance| {
            issuance.excused.remove(&id);
            issuance.formerly_excused.retain(|(user, _)| *user != id);
        });
    }
    Ok(())
}
