//! The users and groups that identity providers provision through SCIM.

use super::*;
use crate::apply::users;
use crate::table::{Directories, DirectoryGroups, DirectoryUsers};
use std::collections::BTreeSet;

const MAX_DIRECTORIES: usize = 10;
const MAX_GROUPS: usize = 2000;
const MAX_USERS: usize = 50_000;

/// A SCIM client, stored under the domain in the names of its groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Directory {
    /// `None` after the token was revoked.
    pub token: Option<SecretHash>,
    /// The OpenID provider whose logins belong to these users. Empty if there is none.
    pub issuer: String,
    pub link_by: LinkBy,
    pub creator: Option<UserId>,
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

/// Returns the domain that a token provisions.
pub fn authenticate(state: &State, token: SecretHash) -> Option<&str> {
    all(state).find(|(_, directory)| directory.token == Some(token)).map(|(domain, _)| domain)
}

pub fn user(state: &State, id: UserId) -> Option<&DirectoryUser> {
    state.tables.directory_users.get(&id).map(AsRef::as_ref)
}

pub fn users<'s>(state: &'s State, domain: &str) -> impl Iterator<Item = (UserId, &'s DirectoryUser)> {
    state.tables.directory_users.iter().map(|(id, user)| (id, &**user)).filter(move |(_, user)| user.domain == domain)
}

pub fn groups<'s>(state: &'s State, domain: &str) -> impl Iterator<Item = &'s DirectoryGroup> {
    state.tables.directory_groups.values().map(AsRef::as_ref).filter(move |group| group.domain == domain)
}

impl DirectoryGroup {
    pub fn policy_name(&self) -> String {
        format!("group:{}@{}", self.name.to_lowercase(), self.domain)
    }
}

pub(super) fn groups_of(state: &State, id: UserId) -> impl Iterator<Item = String> {
    let of_user = |user: &'_ DirectoryUser| -> Vec<_> {
        groups(state, &user.domain)
            .filter(|group| group.content.contains(&user.id))
            .map(Resource::policy_name)
            .collect()
    };
    user(state, id).into_iter().flat_map(of_user)
}

impl Directory {
    /// Returns true if a login's provider ID and email address belong to this user.
    fn links(&self, user: &DirectoryUser, provider_id: &str, email: &str) -> bool {
        let rest = provider_id.strip_prefix(self.issuer.trim_end_matches('/')).filter(|_| !self.issuer.is_empty());
        // Another slash could be part of a longer issuer.
        let subject = rest.and_then(|rest| rest.strip_prefix('/')).filter(|subject| !subject.contains('/'));
        subject.is_some_and(|subject| match self.link_by {
            LinkBy::Email => !email.is_empty() && email.eq_ignore_ascii_case(&user.content.profile.email),
            LinkBy::ExternalId => subject == user.external_id,
        })
    }
}

/// Finds the provisioned user for a first login.
pub(crate) fn link(txn: &mut Transaction, login: &ProviderUser) -> Option<UserId> {
    let email = login.email.as_deref().unwrap_or_default();
    let is_unlinked = |id: UserId| txn.user(id).is_some_and(|user| user.provider_id.is_empty());
    let (id, _) = all(txn).find_map(|(domain, directory)| {
        users(txn, domain).find(|(id, user)| directory.links(user, &login.provider_id, email) && is_unlinked(*id))
    })?;
    edit_person(txn, id, |person| person.keeps_name = true);
    Some(id)
}

impl DirectoryEdit {
    pub(super) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Connect(domain, directory) => {
                txn.put::<Directories>(domain.clone(), directory.clone());
                if txn.tables.directories.len() > MAX_DIRECTORIES {
                    return conflict(format!("at most {MAX_DIRECTORIES} domains can use SCIM: disconnect one first"));
                }
                Ok(Edited::audited(Done::Nothing, "scim.connect", domain, &directory.issuer))
            }
            Self::Disconnect(domain) => {
                let missing =
                    || Refused::Missing(format!("{domain:?} is not connected: see \"quorumscale scim list\""));
                txn.tables.directories.get(domain).ok_or_else(missing)?;
                txn.delete::<Directories>(domain);
                for id in groups(txn, domain).map(|group| group.id).collect::<Vec<_>>() {
                    txn.delete::<DirectoryGroups>(&id);
                }
                for id in users(txn, domain).map(|(id, _)| id).collect::<Vec<_>>() {
                    txn.delete::<DirectoryUsers>(&id);
                    update_groups(txn, id);
                }
                Ok(Edited::audited(Done::Nothing, "scim.disconnect", domain, ""))
            }
            Self::Provision { token, change } => {
                let domain = authenticate(txn, *token).ok_or(Refused::CredentialRevoked)?.to_owned();
                change.apply(txn, &domain)
            }
        }
    }
}

impl Provision {
    fn apply(&self, txn: &mut Transaction, domain: &str) -> Result<Edited, Refused> {
        match self {
            Self::PutUser(revision, profile) => put_user(txn, domain, revision, profile),
            Self::PutGroup(revision, members) => put_group(txn, domain, revision, members),
            Self::DeleteUser(id) => {
                let user = find(txn, users(txn, domain).find(|(_, user)| user.id == *id).ok_or(Refused::Stale)?.0)?;
                users::delete_with_nodes(txn, user.id)?;
                audited("user.delete", &user, "")
            }
            Self::DeleteGroup(id) => {
                let group = groups(txn, domain).find(|group| group.id == *id).ok_or(Refused::Stale)?.clone();
                txn.delete::<DirectoryGroups>(id);
                update_members(txn, domain, &group.content);
                Ok(Edited::audited(Done::Nothing, "scim.delete", group.policy_name(), ""))
            }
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
        let (id, version) = (replaces.map_or(txn.index(), |(id, _)| id), txn.index());
        for other in existing {
            if replaces == Some((other.id, other.version)) {
                created = Some(other.created);
            } else if other.id != id
                && other.name.chars().flat_map(char::to_lowercase).eq(name.chars().flat_map(char::to_lowercase))
            {
                return conflict(format!("{name:?} already exists, with the ID {}", other.id));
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

fn put_user(txn: &mut Transaction, domain: &str, revision: &Revision, profile: &Profile) -> Result<Edited, Refused> {
    let content = Provisioned { profile: profile.clone(), was_disabled_here: false };
    let mut record = revision.check(txn, domain, users(txn, domain).map(|(_, user)| user), content)?;
    let old = users(txn, domain).find(|(_, old)| old.id == record.id).map(|(id, old)| (id, old.clone()));
    let id = match &old {
        Some((id, _)) => *id,
        None => adopt_or_create(txn, &record)?,
    };
    let mut user = find(txn, id)?;
    // After the first login, the provider's claims determine the profile. A conflict must not block a deactivation.
    if user.provider_id.is_empty() {
        let is_free = |label: &str| txn.users().all(|other| other.id == id || !other.has_label(label));
        let is_renamed = old.as_ref().is_some_and(|(_, old)| old.name == user.name);
        if is_renamed && is_free(&record.name) && users::validate(&record.name).is_ok() {
            user.name = record.name.clone();
        }
        user.email = if is_free(&profile.email) { profile.email.clone() } else { String::new() };
        // An admin has to recognize a user with a numbered name.
        let needs_label = profile.display_name.is_empty() && user.name != record.name;
        user.display_name = if needs_label { &record.name } else { &profile.display_name }.clone();
        txn.put::<Users>(id, user.clone());
    }
    let was_disabled_here = old.is_some_and(|(_, old)| old.content.was_disabled_here);
    record.content.was_disabled_here = !profile.is_active && (was_disabled_here || !user.suspended);
    if !profile.is_active || was_disabled_here {
        users::set_disabled(txn, id, !profile.is_active)?;
    }
    let done = Done::Changes(vec![record.id.to_string()]);
    txn.put::<DirectoryUsers>(id, record);
    Ok(Edited::audited(done, "scim.update", user.name, if profile.is_active { "active" } else { "inactive" }))
}

/// Returns the user who has already logged in with this identity, or else a new one. A name is never enough.
fn adopt_or_create(txn: &mut Transaction, record: &DirectoryUser) -> Result<UserId, Refused> {
    if txn.tables.directory_users.len() >= MAX_USERS {
        return conflict(format!("at most {MAX_USERS} users can be provisioned"));
    }
    let directory = txn.tables.directories.get(&record.domain).ok_or(Refused::CredentialRevoked)?;
    let is_same =
        |other: &User| directory.links(record, &other.provider_id, &other.email) && user(txn, other.id).is_none();
    if let Some(user) = txn.users().find(|other| is_same(other)) {
        return Ok(user.id);
    }
    // The numbered name leaves it to an admin to merge the two.
    let is_usable = users::validate(&record.name).is_ok() && !txn.users().any(|other| other.has_label(&record.name));
    let name = if is_usable { record.name.clone() } else { format!("scim-{}", record.id) };
    users::create(txn, &name, "", "", "")?;
    Ok(txn.user_by_name(&name).ok_or(Refused::UserNotFound)?.id)
}

fn put_group(
    txn: &mut Transaction,
    domain: &str,
    revision: &Revision,
    members: &BTreeSet<u64>,
) -> Result<Edited, Refused> {
    let group = revision.check(txn, domain, groups(txn, domain), members.clone())?;
    let changed = match txn.tables.directory_groups.get(&group.id) {
        Some(old) if old.name == group.name => &old.content ^ members,
        Some(old) => &old.content | members,
        None if txn.tables.directory_groups.len() < MAX_GROUPS => members.clone(),
        None => return conflict(format!("at most {MAX_GROUPS} groups can be provisioned")),
    };
    let done = Done::Changes(vec![group.id.to_string()]);
    let edited = Edited::audited(done, "scim.update", group.policy_name(), format!("members: {}", members.len()));
    txn.put::<DirectoryGroups>(group.id, group);
    update_members(txn, domain, &changed);
    Ok(edited)
}

fn update_members(txn: &mut Transaction, domain: &str, members: &BTreeSet<u64>) {
    let ids: Vec<_> = users(txn, domain).filter(|(_, user)| members.contains(&user.id)).map(|(id, _)| id).collect();
    ids.into_iter().for_each(|id| update_groups(txn, id));
}

/// Handles a deleted user.
pub(super) fn forget(txn: &mut Transaction, id: UserId) {
    let Some(record) = user(txn, id).cloned() else { return };
    txn.delete::<DirectoryUsers>(&id);
    for mut group in
        groups(txn, &record.domain).filter(|group| group.content.contains(&record.id)).cloned().collect::<Vec<_>>()
    {
        group.content.remove(&record.id);
        txn.put::<DirectoryGroups>(group.id, Resource { version: txn.index(), ..group });
    }
}

pub(super) fn reassign(txn: &mut Transaction, from: UserId, to: UserId) {
    if let Some(record) = user(txn, from).cloned() {
        txn.delete::<DirectoryUsers>(&from);
        txn.put::<DirectoryUsers>(to, record);
    }
}

/// Prevents the client from enabling a user.
pub(super) fn keep_disabled(txn: &mut Transaction, id: UserId) {
    if let Some(mut record) = user(txn, id).cloned() {
        record.content.was_disabled_here = false;
        txn.put::<DirectoryUsers>(id, record);
    }
}
