//! Decides whose credential something is.
//!
//! The person and the issuing credential are stored at creation, so a later name or label changes nothing. API keys,
//! sessions and invitations work only while everyone in their chain is admitted. The others belong to the tailnet's
//! infrastructure, and [`suspension`] decides when they work.

use super::assets::AssetId;
use super::notice::{self, Notice};
use super::{
    Person, admission, assets, chain, directory, edit_person, notice_expiry, operators, person, suspension,
    unknown_creators,
};
use crate::apply::Transaction;
use crate::credential::console;
use crate::table::{
    ApiKeys, AppTokens, ConsoleSessions, Directories, FederatedIdentities, Invitations, Issuances, LogStreamTable,
    OauthClients, People, PreAuthKeys, Shares, StoredSettings, Table, UserInvites, Users, Webhooks,
};
use crate::{
    Command, Credential, Issuer, NodeId, Refused, Role, State, Time, User, UserId, WebhookEdit, previous_release, user,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Bounds the chain of a key that is rotated with its predecessor.
const MAX_ISSUERS: usize = 32;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Issuance {
    /// The person whom the credential belongs to.
    pub person: Option<UserId>,
    /// That person, and those behind the issuers. Any of them may know the secret.
    pub people: BTreeSet<UserId>,
    /// The rows of the credentials that this one was created with, nearest last.
    pub issuers: Vec<String>,
    /// Whether the label is the address of someone who has no user yet.
    pub awaits_owner: bool,
    /// The people who have been demoted since. The credential has at most their current roles.
    pub demoted: BTreeSet<UserId>,
    /// The people who had left before the upgrade. The credential works until the end of the handover.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub excused: BTreeSet<UserId>,
    /// Those people and that end, once it has passed. They are kept in case the clock turns out to have been wrong.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub formerly_excused: BTreeSet<(UserId, Time)>,
    /// Whether the account of one of the people was reset, so that an intruder may know the secret, or whether this is a
    /// revoked destination or derives from an operator's revoked credential.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_exposed: bool,
    /// Whether this is a link from before the upgrade, which every admin could read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_listed: bool,
    /// The cluster operators who may know the secret. They are users of the default tailnet.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub operators: BTreeSet<UserId>,
    /// Those of them who have since lost their rights.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub former_operators: BTreeSet<UserId>,
    /// Former cluster operators who may know the secret. Only set if the creator is unknown.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub departed_operators: BTreeSet<UserId>,
    /// The rows of the default tailnet's credentials that this one was created with.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub operator_issuers: BTreeSet<String>,
    /// The admins who may know the secret, if the start of the chain has no recorded creator.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub possible_creators: BTreeSet<UserId>,
    /// The admins who lost their role while this depended on no person. Offboarding one of them lists it.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub former_admins: BTreeSet<UserId>,
    /// The revoked nodes that don't restrict this auth key.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub disregarded_nodes: BTreeSet<NodeId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notice: Option<Notice>,
}

macro_rules! credentials {
    ($($Table:ident: $Kind:ident, $is_reissued:expr;)*) => {
        const TABLES: &[u8] = &[$($Table::NUMBER),*];

        fn created(txn: &Transaction) -> Vec<AssetId> {
            let mut all = Vec::new();
            $(
                let is_new = |key: &_| txn.record_before::<$Table>(key).is_none() && $Table::get(&txn.tables, key).is_some();
                all.extend(txn.written_keys::<$Table>().filter(is_new).map(AssetId::$Kind));
            )*
            all
        }

        fn reissued(txn: &Transaction) -> Vec<AssetId> {
            let mut all = Vec::new();
            $(
                let is_reissued: IsReissued<<$Table as Table>::Record> = $is_reissued;
                for key in txn.written_keys::<$Table>() {
                    let records = txn.record_before::<$Table>(&key).zip($Table::get(&txn.tables, &key));
                    if records.is_some_and(|(old, new)| is_reissued(&old, &new)) {
                        all.push(AssetId::$Kind(key));
                    }
                }
            )*
            all
        }
    };
}

/// Returns true if an edit can give its author access, just as creating the credential would.
type IsReissued<Record> = fn(old: &Record, new: &Record) -> bool;

fn never<Record>(_: &Record, _: &Record) -> bool {
    false
}

credentials! {
    ApiKeys: ApiKey, never;
    PreAuthKeys: AuthKey, never;
    AppTokens: AppToken, never;
    OauthClients: OauthClient, |old, new| !new.scopes.is_subset(&old.scopes) || !new.tags.is_subset(&old.tags);
    FederatedIdentities: FederatedIdentity, |old, new| {
        old.trust != new.trust
            || !new.settings.scopes.is_subset(&old.settings.scopes)
            || !new.settings.tags.is_subset(&old.settings.tags)
    };
    Webhooks: Webhook, |old, new| old.secret_salt != new.secret_salt || old.url != new.url;
    // A new token replaces the whole issuance.
    Directories: ScimToken, never;
    UserInvites: Invitation, never;
    Invitations: ReplicaInvitation, never;
    Shares: Share, never;
    ConsoleSessions: Session, never;
}

pub(crate) fn of<'s>(state: &'s State, id: &AssetId) -> Option<&'s Issuance> {
    state.tables.issuances.get(&id.row()).map(AsRef::as_ref)
}

/// Returns an API key's owner or an auth key's creator.
pub(crate) fn person_of(state: &State, key: &AssetId) -> Option<UserId> {
    if state.has_current_rules() { of(state, key)?.person } else { previous_release::copied_person(state, key) }
}

/// Gives a key to a person, unless it already has one.
pub(crate) fn adopt(txn: &mut Transaction, key: &AssetId, person: UserId) {
    let issuance = of(txn, key).cloned().unwrap_or_default();
    if txn.has_current_rules() && issuance.person.is_none() {
        store(txn, key, issuance.with_person(Some(person)));
    }
}

/// Returns the highest role that the people behind a credential allow, or `None` if one of them is not admitted.
pub(crate) fn role_limit(state: &State, id: &AssetId) -> Option<Role> {
    of(state, id).map_or(Some(Role::Admin), |issuance| issuance.role_limit(state))
}

/// Returns the person who acts through a credential.
pub fn person_behind(state: &State, credential: &Issuer) -> Option<UserId> {
    match credential {
        Issuer::Socket => None,
        Issuer::ApiKey(id) => state.api_key(*id).and_then(|key| key.user.or_else(|| state.key_owner(key))),
        Issuer::Session(id) => {
            let session = state.console_session(id)?;
            state
                .session_authority(session, state.clock())?
                .user
                .or_else(|| of(state, &AssetId::Session(id.clone()))?.person)
        }
    }
}

impl Issuance {
    /// Returns true if the credential is suspended regardless of its people's rights in this tailnet.
    pub(crate) fn is_blocked(&self) -> bool {
        self.is_exposed || !self.former_operators.is_empty() || self.notice.is_some_and(|it| it.end.is_none())
    }

    pub(super) fn depends_on_person(&self) -> bool {
        !self.people.is_empty() || !self.operators.is_empty()
    }

    pub(super) fn role_limit(&self, state: &State) -> Option<Role> {
        if self.is_blocked() {
            return None;
        }
        self.people.iter().try_fold(Role::Admin, |limit, user| Some(limit.min(self.role_allowed_by(state, *user)?)))
    }

    /// Returns the highest role that one of the people allows, or `None` if they are not admitted.
    pub(super) fn role_allowed_by(&self, state: &State, user: UserId) -> Option<Role> {
        match admission::of(state, user) {
            // An admin who changes the provider needs their key to move the users. Keys from a provider's session do end.
            Err(exclusion) if exclusion != admission::Exclusion::ProviderRemoved => None,
            _ if self.demoted.contains(&user) => Some(state.user(user)?.access.role),
            _ => Some(Role::Admin),
        }
    }

    pub(super) fn with_person(mut self, person: Option<UserId>) -> Self {
        self.person = person.or(self.person);
        self.people.extend(person);
        self
    }

    fn shared_with(mut self, editor: Self) -> Self {
        self.people.extend(editor.people);
        self.demoted.extend(editor.demoted);
        self.excused.extend(editor.excused);
        self.operators.extend(editor.operators);
        self.departed_operators.extend(editor.departed_operators);
        self.operator_issuers.extend(editor.operator_issuers);
        self.possible_creators.extend(editor.possible_creators);
        self.notice = self.notice.or(editor.notice);
        editor.issuers.into_iter().for_each(|row| self.add_issuer(row));
        self
    }

    fn add_issuer(&mut self, row: String) {
        self.issuers.retain(|other| *other != row);
        if self.issuers.len() == MAX_ISSUERS {
            self.issuers.remove(MAX_ISSUERS / 2);
        }
        self.issuers.push(row);
    }

    pub(super) fn below(state: &State, issuer: AssetId) -> Self {
        let mut child = Self { awaits_owner: false, ..of(state, &issuer).cloned().unwrap_or_default() };
        child.add_issuer(issuer.row());
        child
    }

    /// Returns what a new credential inherits from this one, and this one's label.
    fn by<'s>(state: &'s State, issuer: &Issuer) -> (Self, Option<&'s str>) {
        let (id, label) = match issuer {
            Issuer::Socket => return Default::default(),
            Issuer::ApiKey(id) => (AssetId::ApiKey(*id), state.api_key(*id).map(|key| &*key.owner)),
            Issuer::Session(id) => (AssetId::Session(id.clone()), state.console_session(id).map(|it| &*it.owner)),
        };
        (Self::below(state, id).with_person(person_behind(state, issuer)), label)
    }

    pub(super) fn by_caller<'t>(txn: &'t Transaction) -> (Self, Option<&'t str>) {
        let (mut issuance, label) = Self::by_credential(txn, txn.caller.credential.as_ref());
        txn.operators.add_to(&mut issuance);
        (issuance, label)
    }

    pub(super) fn by_credential<'s>(state: &'s State, credential: Option<&Credential>) -> (Self, Option<&'s str>) {
        match credential {
            Some(Credential::ApiKey(id, _)) => Self::by(state, &Issuer::ApiKey(*id)),
            Some(Credential::Session(id, _)) => Self::by(state, &Issuer::Session(id.clone())),
            Some(Credential::Token(token, _)) => {
                let id = token.client.clone();
                let (creator, id) = match state.oauth_client(&id) {
                    Some(client) => (client.note.creator, AssetId::OauthClient(id)),
                    None => (state.federated_identity(&id).and_then(|it| it.creator), AssetId::FederatedIdentity(id)),
                };
                (Self::below(state, id).with_person(creator), None)
            }
            Some(Credential::Verified(_)) | None => Default::default(),
        }
    }

    /// Assigns a new credential to the person whom its label names. A label that is only passed on names no one new.
    fn labeled(state: &State, (inherited, issuer_label): (Self, Option<&str>), label: &str) -> Self {
        if issuer_label == Some(label) {
            return inherited;
        }
        let person = named(state, label).map(|user| user.id);
        Self { awaits_owner: person.is_none() && label.contains('@'), ..inherited.with_person(person) }
    }
}

pub(crate) fn named<'s>(state: &'s State, label: &str) -> Option<&'s User> {
    let users = || state.users().filter(|user| user.has_label(label)).min_by_key(|user| !user.provider_id.is_empty());
    state.user_by_name(label).or_else(users).map(AsRef::as_ref)
}

/// Returns true if a label is a user's verified address, or a name that an admin gave them.
pub(crate) fn is_assigned(state: &State, user: &User, label: &str) -> bool {
    let was_provisioned =
        || directory::user(state, user.id).is_some() || person(state, user.id).former_record.is_some();
    user.has_label(label) && (user.provider_id.is_empty() && !was_provisioned() || label.contains('@'))
}

pub(super) fn store(txn: &mut Transaction, id: &AssetId, issuance: Issuance) {
    let admin_until = match id {
        AssetId::ApiKey(key) => {
            issuance.person.inspect(|person| previous_release::copy_person(txn, id, *person));
            txn.api_key(*key).filter(|it| it.role == Role::Admin).map(|it| it.expiration.unwrap_or(Time(i64::MAX)))
        }
        AssetId::Session(id) => txn.console_session(id).filter(|it| it.role == Role::Admin).map(|it| it.expires),
        _ => None,
    };
    for user in &issuance.people {
        if txn.user(*user).is_some() && person(txn, *user).admin_until < admin_until {
            edit_person(txn, *user, |person| person.admin_until = admin_until);
        }
    }
    if issuance == Issuance::default() {
        txn.delete::<Issuances>(&id.row())
    } else {
        txn.put::<Issuances>(id.row(), issuance)
    }
}

pub(crate) fn edit(txn: &mut Transaction, id: &AssetId, change: impl FnOnce(&mut Issuance)) {
    let mut issuance = of(txn, id).cloned().unwrap_or_default();
    change(&mut issuance);
    store(txn, id, issuance);
}

/// Like [`edit`], for a change that leaves the people as they are.
pub(super) fn edit_row(txn: &mut Transaction, row: &str, change: impl FnOnce(&mut Issuance)) {
    let stored = txn.tables.issuances.get(row).map(|it| Issuance::clone(it)).unwrap_or_default();
    let mut issuance = stored.clone();
    change(&mut issuance);
    if issuance != stored {
        txn.put::<Issuances>(row.to_owned(), issuance);
    }
}

/// Gives an issuance to the credentials whose own records name their creator: imported ones, and those from before
/// format 12.
pub(crate) fn adopt_by_creators(txn: &mut Transaction) {
    let clients = txn.oauth_clients().map(|it| (AssetId::OauthClient(it.id.clone()), it.note.creator));
    let identities = txn.federated_identities().map(|it| (AssetId::FederatedIdentity(it.id.clone()), it.creator));
    let tokens = directory::all(txn).map(|(domain, it)| (AssetId::ScimToken(domain.into()), it.creator));
    for (id, creator) in clients.chain(identities).chain(tokens).collect::<Vec<_>>() {
        creator.inspect(|creator| adopt(txn, &id, *creator));
    }
}

/// Records the credentials that a command has created, and follows the users that it has changed.
pub(crate) fn reconcile(txn: &mut Transaction, command: Option<&Command>) -> Result<(), Refused> {
    // Imported secrets are hashed, so the admin who imports them doesn't learn them.
    if txn.has_written(TABLES) && !matches!(command, Some(Command::Import { .. })) {
        for id in created(txn) {
            let mut issuance = of_new(txn, &id, command);
            txn.operators.add_to(&mut issuance);
            if let (AssetId::ApiKey(_) | AssetId::Session(_), Some(person)) = (&id, issuance.person) {
                user::check_enabled(txn, person)?;
            }
            store(txn, &id, issuance);
        }
        for id in reissued(txn) {
            let mut own = of(txn, &id).cloned().unwrap_or_default();
            let had_notice = own.notice.is_some();
            notice::follow_trust(txn, &id, &mut own);
            if had_notice && own.notice.is_none() {
                notice_expiry::keep_deadline(txn, &id, &BTreeSet::new())?;
            }
            let issuance = own.shared_with(Issuance::by_caller(txn).0);
            store(txn, &id, issuance);
        }
    }
    match command {
        _ if !txn.has_current_rules() => {}
        Some(Command::Import { .. }) => adopt_by_creators(txn),
        Some(command) => {
            follow_destinations(txn);
            chain::follow(txn, command)?
        }
        None => {}
    }
    let mut has_revoked = false;
    for id in txn.touched_users() {
        suspension::follow_user(txn, id)?;
        operators::follow_user(txn, id);
        has_revoked |= follow_user(txn, id)?;
    }
    if has_revoked {
        console::end_invalid(txn);
    }
    Ok(())
}

/// Records the creators of the log stream, the backup bucket and the mail server.
fn follow_destinations(txn: &mut Transaction) {
    if txn.has_written(&[LogStreamTable::NUMBER]) {
        let version = txn.log_stream().map(|stream| stream.version);
        // A stream's configuration is replaced as a whole.
        if version != txn.record_before::<LogStreamTable>(&()).map(|stream| stream.version) {
            let issuance = version.map(|_| Issuance::by_caller(txn).0).unwrap_or_default();
            store(txn, &AssetId::LogStream, issuance);
        }
    }
    for (id, keys) in assets::SETTING_DESTINATIONS {
        if !txn.touched().stored_settings
            || !txn.written_keys::<StoredSettings>().any(|key| keys.contains(&key.as_str()))
        {
            continue;
        }
        let editor = Issuance::by_caller(txn).0;
        let issuance = match of(txn, &id) {
            _ if keys.iter().all(|key| txn.stored_setting(key).is_none()) => Issuance::default(),
            Some(earlier) => earlier.clone().shared_with(editor),
            None => editor,
        };
        store(txn, &id, issuance);
    }
}

fn of_new(txn: &Transaction, id: &AssetId, command: Option<&Command>) -> Issuance {
    match (id, command) {
        (AssetId::Session(_), Some(Command::StartConsoleSession { link: Some(link), .. })) => txn
            .record_before::<Issuances>(&AssetId::Session(link.clone()).row())
            .as_deref()
            .cloned()
            .unwrap_or_default(),
        (AssetId::Session(id), _) => {
            let session = &txn.tables.console_sessions[id];
            let by = |issuer| Issuance::labeled(txn, Issuance::by(txn, issuer), &session.owner);
            session.issuer.as_ref().map(by).unwrap_or_default()
        }
        (AssetId::ApiKey(id), _) => Issuance::labeled(txn, Issuance::by_caller(txn), &txn.tables.api_keys[id].owner),
        (_, Some(Command::EditWebhooks { edit: WebhookEdit::Create { creator, .. } }))
            if txn.caller.credential.is_none() =>
        {
            Issuance::labeled(txn, Default::default(), creator)
        }
        _ => Issuance::by_caller(txn).0,
    }
}

/// Returns true if the user has lost any rights.
fn follow_user(txn: &mut Transaction, id: UserId) -> Result<bool, Refused> {
    let (before, after) = (txn.record_before::<Users>(&id), txn.user(id).cloned());
    // A key can be created for someone before their first login.
    if let Some(user) =
        after.as_ref().filter(|new| before.as_ref().is_none_or(|old| old.email != new.email || old.name != new.name))
    {
        bind_labels(txn, &|state, label, _| is_assigned(state, user, label).then_some(id));
    }
    // The user may have been restored from the trash.
    if before.is_none() {
        unknown_creators::follow_user(txn, id)?;
    }
    let Some(before) = before.filter(|_| !txn.merged.contains(&id)) else { return Ok(false) };
    // A removed provider grants no roles, but that is not a decision about this person.
    let is_decided = admission::of(txn, id) != Err(admission::Exclusion::ProviderRemoved);
    if is_decided && after.as_ref().is_some_and(|user| user.access.role < before.access.role) {
        mark_demoted(txn, id);
    }
    if is_decided {
        unknown_creators::follow_user(txn, id)?;
    }
    let role = |user: &User| (!user.is_disabled()).then_some(user.access.role);
    let (old, new) = (role(&before), after.as_deref().and_then(role));
    if after.is_some() && new >= old {
        return Ok(false);
    }
    if txn.offboarded == Some(id) || new.is_some() && old != Some(Role::Admin) {
        return Ok(true);
    }
    let person = txn.record_before::<People>(&id).filter(|_| old.is_some()).unwrap_or_default();
    revoke_known(txn, &before, &person).map(|()| true)
}

/// Restricts a user's credentials before a merge lowers their role.
pub(super) fn demote(txn: &mut Transaction, user: &User) -> Result<(), Refused> {
    mark_demoted(txn, user.id);
    operators::suspend(txn, user.id);
    if user.access.role == Role::Admin {
        unknown_creators::suspect(txn, user.id);
        unknown_creators::after_leaving(txn, user.id);
        let person = person(txn, user.id);
        revoke_known(txn, user, &person)?;
    }
    Ok(())
}

fn mark_demoted(txn: &mut Transaction, id: UserId) {
    for (key, issuance) in txn.tables.issuances.clone().iter().filter(|(_, it)| it.people.contains(&id)) {
        let demoted = issuance.demoted.iter().copied().chain([id]).collect();
        txn.put::<Issuances>(key.clone(), Issuance { demoted, ..Issuance::clone(issuance) });
    }
}

/// Revokes the secrets that would give a user their former rights back.
fn revoke_known(txn: &mut Transaction, before: &User, person: &Person) -> Result<(), Refused> {
    let is_deleted = txn.user(before.id).is_none();
    let new_rows: Vec<_> = created(txn).iter().map(AssetId::row).collect();
    let ends = |asset: &assets::Asset| match asset.id {
        AssetId::ReplicaInvitation(_) | AssetId::Invitation(_) => true,
        // Restoring a user doesn't bring back their credentials.
        AssetId::ApiKey(_) => is_deleted,
        _ => false,
    };
    let has_current_rules = txn.has_current_rules();
    let revoked = assets::owned(txn, before).into_iter().filter_map(|asset| match asset.id {
        AssetId::Share(id) if has_current_rules => Some(assets::Asset { id: AssetId::ShareLink(id), ..asset }),
        _ => Some(asset).filter(ends),
    });
    for asset in revoked.chain(assets::readable(txn, before, person)) {
        if !new_rows.contains(&asset.id.row()) {
            asset.id.revoke(txn)?;
        }
    }
    Ok(())
}

/// Finds the user whom a label from a given time names.
type Resolver<'a> = &'a dyn Fn(&State, &str, Time) -> Option<UserId>;

/// Assigns the credentials that have no person yet, with everything that was created with them.
pub(crate) fn bind_labels(txn: &mut Transaction, resolve: Resolver) {
    let keys = txn.api_keys().map(|it| (AssetId::ApiKey(it.id), &it.owner, it.created, txn.key_owner(it)));
    let sessions = txn.console_sessions().filter(|it| it.issuer.is_some());
    let sessions = sessions.map(|it| (AssetId::Session(it.id.clone()), &it.owner, it.created, None));
    let webhooks = txn.webhooks().map(|it| (AssetId::Webhook(it.id), &it.creator, it.created, None));
    let mut found = Vec::new();
    for (id, label, created, known) in keys.chain(sessions).chain(webhooks) {
        let user = match of(txn, &id) {
            Some(issuance) if issuance.person.is_some() && !issuance.awaits_owner => None,
            Some(_) => resolve(txn, label, created),
            None => known.or_else(|| resolve(txn, label, created)),
        };
        found.extend(user.map(|user| (id, user)));
    }
    for (id, user) in found {
        let (row, issuance) = (id.row(), of(txn, &id).cloned().unwrap_or_default());
        store(txn, &id, Issuance { awaits_owner: false, ..issuance.with_person(Some(user)) });
        for (key, child) in txn.tables.issuances.clone().iter().filter(|(_, child)| child.issuers.contains(&row)) {
            let person = child.person.or(Some(user));
            txn.put::<Issuances>(key.clone(), Issuance { person, ..Issuance::clone(child).with_person(Some(user)) });
        }
    }
}

/// Deletes the issuance of a deleted row.
pub(crate) fn forget(txn: &mut Transaction, table: u8, key: &dyn Fn() -> Vec<u8>) {
    if TABLES.contains(&table) {
        txn.delete::<Issuances>(&hex::encode([vec![table], key()].concat()));
    }
}

fn replace(issuance: &Issuance, from: UserId, to: UserId) -> Issuance {
    let follow = |user| if user == from { to } else { user };
    let [people, demoted, excused, possible_creators, former_admins] =
        [&issuance.people, &issuance.demoted, &issuance.excused, &issuance.possible_creators, &issuance.former_admins]
            .map(|all| all.iter().copied().map(follow).collect());
    let person = issuance.person.map(follow);
    let formerly_excused = issuance.formerly_excused.iter().map(|(user, end)| (follow(*user), *end)).collect();
    Issuance {
        person,
        people,
        demoted,
        excused,
        formerly_excused,
        possible_creators,
        former_admins,
        ..issuance.clone()
    }
}

pub(super) fn transfer(txn: &mut Transaction, id: &AssetId, from: UserId, to: UserId) {
    let mut issuance = of(txn, id).map(|issuance| replace(issuance, from, to));
    // A transfer doesn't make a leaver forget a secret, so it stays suspended until an admin adopts it.
    if txn.has_current_rules() && txn.offboarded == Some(from) && id.has_secret() {
        // A key that the admin socket created for the leaver has no issuance yet.
        let issuance = issuance.get_or_insert_default();
        issuance.people.insert(from);
        // The key now acts for the recipient, so a leaver who returns as a member must not be able to use it.
        issuance.demoted.insert(from);
    }
    if let Some(issuance) = issuance {
        store(txn, id, issuance);
    }
}

pub(crate) fn follow_merge(txn: &mut Transaction, from: UserId, into: UserId) {
    operators::follow_merge(txn, from, into);
    let names_user =
        |it: &Issuance| [&it.people, &it.possible_creators, &it.former_admins].iter().any(|all| all.contains(&from));
    for (key, issuance) in txn.tables.issuances.clone().iter().filter(|(_, it)| names_user(it)) {
        txn.put::<Issuances>(key.clone(), replace(issuance, from, into));
    }
}
