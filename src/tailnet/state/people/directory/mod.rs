//! The users and groups that identity providers provision through SCIM.

pub mod deleted;
mod group_edits;

mod profile;
mod user_edits;

pub(crate) use group_edits::check_memberships;
pub(super) use group_edits::{check_growth, is_group_edit};
pub(crate) use user_edits::{MembersByGroup, Memberships, memberships, rejoin, restore};
pub(super) use user_edits::{detach, forget, keep_disabled};

use super::{addresses, assets, identity, issuance, suspension};
use crate::apply::{Edited, Transaction};
use crate::ordered::OrdSet;
use crate::table::{Directories, DirectoryGroups};
use crate::user::groups::GroupName;
use crate::{Done, Limit, Missing, Refused, SecretHash, State, Time, UserConflict, UserId};
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::collections::{BTreeMap, BTreeSet};

const MAX_DIRECTORIES: usize = 10;

/// A SCIM client, stored under the domain in the names of its groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Directory {
    /// `None` after the token was revoked.
    pub token: Option<SecretHash>,
    /// The OpenID provider whose logins belong to these users. Empty if there is none.
    pub issuer: String,
    pub link_by: LinkBy,
    pub creator: Option<UserId>,
    /// Nothing confirms that this is the issuer's own directory, so it is trusted only with addresses in its domain.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_confined: bool,
}

/// How a login is matched with a provisioned user.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum LinkBy {
    /// The verified email address equals the primary one.
    Email,
    /// The subject equals `externalId`.
    ExternalId,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resource<T> {
    pub domain: String,
    /// The index of the log entry that created it. Unlike a user's ID, this survives a merge.
    pub id: u64,
    pub version: u64,
    pub created: Time,
    pub modified: Time,
    /// The client's JSON, which it expects back unchanged.
    pub attributes: String,
    /// `userName`, or a group's `displayName`.
    pub name: String,
    pub external_id: String,
    pub content: T,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    pub display_name: String,
    pub email: String,
    pub is_active: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provisioned {
    pub profile: Profile,
    /// SCIM can undo only its own deactivations.
    pub was_disabled_here: bool,
    /// The `externalId` is from an earlier provider, so it could be someone else's subject now.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_stale_id: bool,
    /// The user had no login when the address changed, and either was in use or got a local user's address.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_readdressed: bool,
    /// The directory has removed the record's address, so the next one is not its first.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_lost_address: bool,
}

impl Provisioned {
    pub(super) fn has_had_address(&self) -> bool {
        !self.profile.email.is_empty() || self.has_lost_address
    }
}

pub type DirectoryUser = Resource<Provisioned>;
/// A group with the resource IDs of its members.
pub type DirectoryGroup = Resource<BTreeSet<u64>>;

/// A new version of a resource.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Revision {
    /// The ID and version that it replaces.
    pub replaces: Option<(u64, u64)>,
    pub attributes: String,
    pub name: String,
    pub external_id: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Provision {
    PutUser(Revision, Profile),
    PutGroup(Revision, BTreeSet<u64>),
    DeleteUser(u64),
    DeleteGroup(u64),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum DirectoryEdit {
    Connect(String, Directory),
    /// Removes the groups, and keeps the users.
    Disconnect(String),
    Provision {
        token: SecretHash,
        change: Box<Provision>,
    },
}

pub fn all(state: &State) -> impl Iterator<Item = (&str, &Directory)> {
    state.tables.directories.iter().map(|(domain, directory)| (domain.as_str(), &**directory))
}

/// Returns false if a directory is confined to its domain, and the address is in another.
pub(super) fn may_name(state: &State, domain: &str, address: &str) -> bool {
    addresses::is_in(address, domain) || state.tables.directories.get(domain).is_none_or(|it| !it.is_confined)
}

/// Returns the domain that a token provisions.
pub fn authenticate(state: &State, token: SecretHash) -> Option<&str> {
    let (domain, _) = all(state).find(|(_, directory)| directory.token == Some(token))?;
    (!suspension::is_suspended(state, &assets::AssetId::ScimToken(domain.into()))).then_some(domain)
}

pub fn user(state: &State, id: UserId) -> Option<&DirectoryUser> {
    state.tables.directory_users.get(&id).map(AsRef::as_ref)
}

pub fn users<'s>(state: &'s State, domain: &str) -> impl Iterator<Item = (UserId, &'s DirectoryUser)> {
    state.tables.directory_users.iter().map(|(id, user)| (id, &**user)).filter(move |(_, user)| user.domain == domain)
}

/// Looks up a provisioned user by the ID of their resource.
pub fn user_by_id<'s>(state: &'s State, domain: &str, id: u64) -> Option<(UserId, &'s DirectoryUser)> {
    let entries = state.indexes.directory_user_by_id.range((id, UserId(0))..=(id, UserId(u64::MAX)));
    entries.filter_map(|(_, id)| Some((*id, user(state, *id)?))).find(|(_, record)| record.domain == domain)
}

/// Looks up provisioned users by their `userName`, regardless of case.
pub fn users_by_name<'s>(state: &'s State, domain: &str, name: &str) -> BTreeMap<UserId, &'s DirectoryUser> {
    indexed_users(state, &state.indexes.directory_user_by_name, domain, name_key(name))
}

/// Looks up provisioned users by their `externalId`. An empty one matches no user.
pub fn users_by_external_id<'s>(state: &'s State, domain: &str, id: &str) -> BTreeMap<UserId, &'s DirectoryUser> {
    indexed_users(state, &state.indexes.directory_user_by_external_id, domain, SmolStr::new(id))
}

fn indexed_users<'s>(
    state: &'s State,
    index: &OrdSet<(SmolStr, UserId)>,
    domain: &str,
    key: SmolStr,
) -> BTreeMap<UserId, &'s DirectoryUser> {
    let entries = index.range((key.clone(), UserId(0))..=(key, UserId(u64::MAX)));
    entries.filter_map(|(_, id)| Some((*id, user(state, *id)?))).filter(|(_, record)| record.domain == domain).collect()
}

pub fn groups<'s>(state: &'s State, domain: &str) -> impl Iterator<Item = &'s DirectoryGroup> {
    state.tables.directory_groups.values().map(AsRef::as_ref).filter(move |group| group.domain == domain)
}

impl DirectoryGroup {
    pub fn policy_name(&self) -> String {
        format!("group:{}@{}", self.name.to_lowercase(), self.domain)
    }
}

/// Returns the groups that contain any of the users, each with the resource and user IDs of those members.
fn groups_with<'s>(state: &'s State, ids: &[UserId]) -> impl Iterator<Item = (&'s DirectoryGroup, Vec<(u64, UserId)>)> {
    let mut domains = BTreeMap::<&str, (BTreeSet<u64>, BTreeSet<(u64, UserId)>)>::new();
    for (id, record) in ids.iter().filter_map(|id| Some((*id, user(state, *id)?))) {
        let (members, users) = domains.entry(record.domain.as_str()).or_default();
        members.insert(record.id);
        users.insert((record.id, id));
    }
    let mut found = Vec::new();
    for (domain, (members, users)) in domains {
        for group in groups(state, domain) {
            let with_users = |member: &u64| users.range((*member, UserId(0))..=(*member, UserId(u64::MAX)));
            let shared: Vec<_> = group.content.intersection(&members).flat_map(with_users).copied().collect();
            found.extend((!shared.is_empty()).then_some((group, shared)));
        }
    }
    found.into_iter()
}

/// Returns the names of the users' groups.
pub(super) fn groups_of(state: &State, ids: &[UserId]) -> BTreeMap<UserId, Vec<GroupName>> {
    let mut names = BTreeMap::<_, Vec<_>>::new();
    for (group, members) in groups_with(state, ids) {
        let name = GroupName::new(group.policy_name());
        members.into_iter().for_each(|(_, id)| names.entry(id).or_default().push(name.clone()));
    }
    names
}

impl DirectoryEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Connect(domain, directory) => {
                txn.put::<Directories>(domain.clone(), directory.clone());
                if txn.tables.directories.len() > MAX_DIRECTORIES {
                    return Err(Limit::Directories(MAX_DIRECTORIES).into());
                }
                issuance::store(txn, &assets::AssetId::ScimToken(domain.clone()), issuance::Issuance::by_caller(txn).0);
                identity::link_all(txn, domain)?;
                Ok(Edited::audited(Done::Nothing, "scim.connect", domain, &directory.issuer))
            }
            Self::Disconnect(domain) => {
                let missing = || Missing::Directory(domain.clone());
                txn.tables.directories.get(domain).ok_or_else(missing)?;
                txn.delete::<Directories>(domain);
                for id in groups(txn, domain).map(|group| group.id).collect::<Vec<_>>() {
                    txn.delete::<DirectoryGroups>(&id);
                }
                for id in users(txn, domain).map(|(id, _)| id).collect::<Vec<_>>() {
                    user_edits::unlink(txn, id);
                }
                Ok(Edited::audited(Done::Nothing, "scim.disconnect", domain, ""))
            }
            Self::Provision { token, change } => {
                let domain = authenticate(txn, *token).ok_or(Refused::CredentialRevoked)?.to_owned();
                if let Some(edited) = deleted::follow(txn, &domain, change) {
                    return edited;
                }
                let edited = change.apply(txn, &domain)?;
                suspension::check_comeback(txn, &suspension::excused(txn, &assets::AssetId::ScimToken(domain)))?;
                Ok(edited)
            }
        }
    }
}

impl Provision {
    pub(crate) fn only_removes(&self, state: &State) -> bool {
        match self {
            Self::PutUser(revision, profile) => revision.replaces.is_some() && !profile.is_active,
            Self::PutGroup(revision, members) => {
                let old = revision.replaces.and_then(|(id, _)| state.tables.directory_groups.get(&id));
                old.is_some_and(|old| members.len() < old.content.len() && members.is_subset(&old.content))
            }
            Self::DeleteUser(_) | Self::DeleteGroup(_) => true,
        }
    }

    fn apply(&self, txn: &mut Transaction, domain: &str) -> Result<Edited, Refused> {
        match self {
            Self::PutUser(revision, profile) => user_edits::put(txn, domain, revision, profile),
            Self::PutGroup(revision, members) => group_edits::put(txn, domain, revision, members),
            Self::DeleteUser(id) => user_edits::delete(txn, domain, *id),
            Self::DeleteGroup(id) => group_edits::delete(txn, domain, *id),
        }
    }
}

impl Revision {
    /// Checks the revision against the domain's resources of its kind, and returns the new resource.
    fn check<'s, T: 's>(
        &self,
        txn: &Transaction,
        domain: &str,
        existing: impl Iterator<Item = &'s Resource<T>>,
        content: T,
    ) -> Result<Resource<T>, Refused> {
        let (Self { replaces, attributes, name, external_id }, mut created) = (self.clone(), None);
        let is_taken = |id| txn.tables.directory_groups.contains_key(&id) || user_by_id(txn, domain, id).is_some();
        let (id, version) = (replaces.map_or_else(|| txn.new_id(is_taken), |(id, _)| id), txn.serial());
        for other in existing {
            if replaces == Some((other.id, other.version)) {
                created = Some(other.created);
            } else if other.id != id && is_same_name(&other.name, &name) {
                return Err(UserConflict::DuplicateResource { name: name.clone(), id: other.id }.into());
            }
        }
        let created = created.or(replaces.is_none().then(|| txn.now())).ok_or(Refused::Stale)?;
        Ok(Resource {
            domain: domain.into(),
            id,
            version,
            created,
            modified: txn.now(),
            attributes,
            name,
            external_id,
            content,
        })
    }
}

/// Returns a key that is equal for the names that [`is_same_name`] treats as equal.
pub(crate) fn name_key(name: &str) -> SmolStr {
    name.chars().flat_map(char::to_lowercase).collect()
}

fn is_same_name(a: &str, b: &str) -> bool {
    a.chars().flat_map(char::to_lowercase).eq(b.chars().flat_map(char::to_lowercase))
}

/// Returns a resource's ID to the client. Clients resend unchanged resources regularly, and auditing those requests would
/// evict the entries that matter.
fn stored(id: u64, subject: &str, change: Option<String>) -> Result<Edited, Refused> {
    let done = Done::Provisioned(id);
    Ok(match change {
        Some(change) => Edited::audited(done, "scim.update", subject, change),
        None => Edited { done, ..Edited::UNAUDITED },
    })
}
