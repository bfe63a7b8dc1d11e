//! How people sign in, and how they gain and lose access.
//!
//! | Question | Module |
//! |---|---|
//! | Who is this? | [`identity`] |
//! | Who owns this address? | [`addresses`] |
//! | Is this person admitted? | [`admission`] |
//! | Is this someone whom an admin invited? | [`local_user`] |
//! | Whose credential is this? | [`issuance`] |
//! | Does it work after they have left? | [`suspension`] |
//! | Does it work after the operator who created it has left? | [`operators`] |
//! | Does it work if its creator is not recorded? | `unknown_creators` |
//! | Does it work after the user whom it names has left? | `named_users` |
//! | What may it do until its deadline? | [`under_notice`] |
//! | Do the nodes that it added outlast that deadline? | [`notice_expiry`] |
//! | What ends when it is revoked? | [`chain`] |
//! | Does an import bring it back? | [`revocations`] |

pub mod access;
pub mod accounts;
pub mod addresses;
pub mod admission;
pub mod assets;
pub mod chain;
pub mod creators;
pub(crate) mod deleted_logins;
mod departures;
pub mod directory;
pub mod end_date;
pub(crate) mod guests;
pub mod identity;
pub mod invites;
pub mod issuance;
pub mod local_user;
pub mod moving;
pub(crate) mod named_users;
pub(crate) mod notice;
pub mod notice_expiry;
pub mod offboarding;
pub mod operators;
pub mod provider_id;
pub mod renaming;
pub mod revocations;
pub mod suspension;
pub mod throttle;
pub mod under_notice;
pub(crate) mod unknown_creators;

mod mail_server;
mod merge;
mod provider_change;

pub use guests::is_guest;

use crate::apply::{Edited, Transaction};
use crate::index::{Indexes, move_member};
use crate::table::{People, UserApproval, Users};
use crate::user::groups::GroupName;
use crate::webhook::alert;
use crate::{Alert, AlertKind, ApiKeyId, AuditTarget, Command, Done, Refused, Role, State, Time, User, UserId, audit};
use serde::{Deserialize, Serialize};

/// The properties of a user that maps and policies do not need.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    /// Oldest first.
    pub requests: Vec<access::AccessRequest>,
    /// When the user will be disabled.
    pub end: Option<Time>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passed_end: Option<end_date::PassedEnd>,
    /// The user is disabled until an admin enables them for the first time.
    pub needs_approval: bool,
    /// The user existed before they were linked to an identity provider, so policies use their earlier name.
    pub keeps_name: bool,
    /// The name that the user had before a directory changed it. They may have chosen any other, until an admin renames
    /// them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original_name: Option<String>,
    /// The address that the user had before a directory changed it or their name, or their name if they had none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original_address: Option<String>,
    /// An address that the provider vouches for, but that belongs to another user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub withheld_address: Option<String>,
    /// The issuer whose first login with the user's address becomes their identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moves_to: Option<String>,
    /// When the last of the user's API keys and sign-in links with the admin role expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admin_until: Option<Time>,
    /// The directory's last record of the user, by which a new one is recognized.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_record: Option<directory::DirectoryUser>,
    /// Set for a local user whom a login or a directory has reached through their address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub roles: Option<local_user::Roles>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before_link: Option<local_user::BeforeLink>,
    /// `oidc.roles` no longer grants the user the admin role, and the leader has not lowered it yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_demotion_pending: bool,
    /// The role that the user lost with their identity provider, until a provider decides their role again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role_before_removal: Option<Role>,
    /// The user can only open applications.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_guest: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr)]
pub enum PeopleEdit {
    Invite(invites::InviteEdit),
    Account(Box<accounts::AccountEdit>),
    Access(access::AccessEdit),
    Directory(directory::DirectoryEdit),
    /// Counts a password attempt before the password is checked.
    CountAttempt(Vec<throttle::Bucket>),
    Merge {
        from: UserId,
        into: UserId,
    },
    Offboard(offboarding::Offboarding),
    /// Stores `users.approval`. Only logs of format 11 contain this.
    RequireApproval(bool),
    MoveProvider(moving::ProviderMove),
    /// Renames a user in the policy too.
    Rename {
        user: UserId,
        name: String,
        author: String,
    },
    /// Expires an API key, and revokes everything that was created with it.
    RevokeChain(ApiKeyId),
    Adopt(suspension::Adoption),
    /// Sets the role that a local user has kept since their first login through a provider.
    AssignRole {
        user: UserId,
        role: Role,
    },
    SetGuest {
        user: UserId,
        is_guest: bool,
    },
}

impl PeopleEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Invite(edit) => return edit.apply(txn),
            Self::Account(edit) => return edit.apply(txn),
            Self::Access(edit) => return edit.apply(txn),
            Self::Directory(edit) => return edit.apply(txn),
            Self::Merge { from, into } => return merge::merge(txn, *from, *into),
            Self::Offboard(offboarding) => return offboarding.apply(txn),
            Self::MoveProvider(change) => return change.apply(txn),
            Self::Rename { user, name, author } => return renaming::rename(txn, *user, name, author),
            Self::RevokeChain(key) => return chain::revoke_key(txn, *key),
            Self::Adopt(adoption) => return adoption.apply(txn),
            Self::AssignRole { user, role } => return local_user::assign_role(txn, *user, *role),
            Self::SetGuest { user, is_guest } => return guests::set(txn, *user, *is_guest),
            Self::CountAttempt(buckets) => throttle::count(txn, buckets)?,
            Self::RequireApproval(true) => txn.put::<UserApproval>((), ()),
            Self::RequireApproval(false) => txn.delete::<UserApproval>(&()),
        }
        Ok(Edited::UNAUDITED)
    }
}

pub fn person(state: &State, user: UserId) -> Person {
    state.tables.people.get(&user).map(|person| Person::clone(person)).unwrap_or_default()
}

/// Returns the users that have a [`Person`] other than the default.
pub fn all(state: &State) -> impl Iterator<Item = (&User, &Person)> {
    state.tables.people.iter().filter_map(|(id, person)| Some((&**state.user(id)?, &**person)))
}

/// Returns the users who have outlasted their record in a directory, with that record.
fn former_records(state: &State) -> impl Iterator<Item = (&User, &directory::DirectoryUser)> {
    let ids = state.indexes.user_with_former_record.iter();
    ids.filter_map(|id| Some((&**state.user(*id)?, state.tables.people.get(id)?.former_record.as_ref()?)))
}

pub fn requires_approval(state: &State) -> bool {
    !state.tables.user_approval.is_empty()
}

/// Returns true for groups from access requests and SCIM. Those from a login end in a provider's name, which has no dot.
pub fn is_assigned_group(group: &str) -> bool {
    group.rsplit_once('@').is_none_or(|(_, suffix)| suffix.contains('.'))
}

fn find(state: &State, user: UserId) -> Result<User, Refused> {
    state.user(user).map(|user| User::clone(user)).ok_or(Refused::UserNotFound)
}

fn audited(action: &str, user: &User, detail: impl Into<String>) -> Result<Edited, Refused> {
    Ok(Edited::audited(Done::Nothing, action, subject(user), detail))
}

fn subject(user: &User) -> audit::event::Subject {
    audit::event::Subject::new(&user.name, AuditTarget::User(user.id), Some(&user.name))
}

fn edit_person(txn: &mut Transaction, user: UserId, edit: impl FnOnce(&mut Person)) {
    let mut record = person(txn, user);
    edit(&mut record);
    if record == Person::default() {
        txn.delete::<People>(&user)
    } else {
        txn.put::<People>(user, record)
    }
    update_groups(txn, &[user]);
}

/// Records that an admin has chosen a user's name, and also their address if it is the same.
pub(crate) fn confirm_name(txn: &mut Transaction, user: UserId) {
    let is_address = txn.user(user).is_some_and(|it| it.name.eq_ignore_ascii_case(&it.email));
    if is_address && person(txn, user).original_address.is_some() {
        edit_person(txn, user, |person| person.original_address = None);
    }
    if person(txn, user).original_name.is_some() {
        edit_person(txn, user, |person| person.original_name = None);
    }
}

/// Replaces the set of admins whose demotion is pending.
pub(crate) fn set_pending_demotions(txn: &mut Transaction, admins: &[UserId]) {
    let pending = all(txn).filter(|(_, person)| person.is_demotion_pending).map(|(user, _)| user.id);
    let affected: Vec<UserId> = pending.chain(admins.iter().copied().filter(|id| txn.user(*id).is_some())).collect();
    for id in affected {
        edit_person(txn, id, |person| person.is_demotion_pending = admins.contains(&id));
    }
}

/// Copies the users' assigned groups to the records that policies read.
fn update_groups(txn: &mut Transaction, ids: &[UserId]) {
    let mut provisioned = directory::groups_of(txn, ids);
    for &id in ids {
        let Ok(mut user) = find(txn, id) else { continue };
        user.access.groups.retain(|group| !is_assigned_group(group));
        let granted = access::granted_groups(txn, id).map(GroupName::new);
        user.access.groups.add_all(granted.chain(provisioned.remove(&id).unwrap_or_default()));
        txn.put::<Users>(id, user);
    }
}

/// Handles a user who was just created by a login at an identity provider.
pub(crate) fn admit(txn: &mut Transaction, user: &mut User, inherited: admission::Inherited) {
    user.suspended = inherited.is_barred || inherited.needs_approval || requires_approval(txn);
    user.suspended |= crate::allow_lists::is_open_to_public(txn, &user.provider_id);
    edit_person(txn, user.id, |person| inherited.pass_to(person));
    if user.suspended && !inherited.is_barred {
        edit_person(txn, user.id, |person| person.needs_approval = true);
        alert(txn, AlertKind::UserNeedsApproval, user);
    }
}

fn alert(txn: &mut Transaction, kind: AlertKind, user: &User) {
    alert::publish(txn, &Alert::new(txn.now(), kind, &[("user", &user.name)]));
}

/// Updates the records that depend on what a command has changed.
pub(crate) fn reconcile(txn: &mut Transaction, command: Option<&Command>, done: &Done) {
    creators::record(txn, command, done);
    if let Some(Command::SetUserAccess { user, .. }) = command
        && person(txn, *user).is_demotion_pending
    {
        edit_person(txn, *user, |person| person.is_demotion_pending = false);
    }
    // This changes no record if the user is already disabled, but the admin's decision must outlast the first cause.
    if let Some(Command::SetUserDisabled { user, disabled }) = command {
        if *disabled {
            edit_person(txn, *user, |person| person.needs_approval = false);
        }
        directory::keep_disabled(txn, *user);
        end_date::keep_disabled(txn, *user);
    }
    for id in txn.touched_users() {
        let provided = match command {
            Some(Command::SetUserAccess { user, access, .. }) if *user == id => Some(access.role),
            _ => None,
        };
        local_user::settle_role(txn, id, provided);
        guests::limit_role(txn, id);
        let was_enabled = txn.record_before::<Users>(&id).is_some_and(|before| !before.suspended);
        if let Some(user) = txn.user(id).cloned()
            && user.suspended
            && was_enabled
            && !person(txn, id).needs_approval
        {
            local_user::block_duplicates(txn, &user);
        }
    }
    let is_group_edit = directory::is_group_edit(txn);
    let (touched, mut deleted) = (txn.touched_users(), Vec::new());
    for &id in &touched {
        deleted_logins::follow_user(txn, id);
        let Some(user) = txn.user(id).cloned() else {
            invites::revoke_all(txn, id);
            deleted.push(id);
            continue;
        };
        follow_user(txn, &user);
    }
    directory::forget(txn, &deleted);
    if !is_group_edit {
        update_groups(txn, &touched);
    }
}

/// Follows the changes that [`issuance::reconcile`] has completed.
pub(crate) fn after_issuance(txn: &mut Transaction, command: Option<&Command>) -> Result<(), Refused> {
    if txn.has_current_rules() {
        directory::check_growth(txn)?;
        provider_change::reconcile(txn, command)?;
        named_users::reconcile(txn);
        notice::schedule(txn);
        notice_expiry::lift(txn)?;
        mail_server::reconcile(txn);
    }
    Ok(())
}

fn follow_user(txn: &mut Transaction, user: &User) {
    let id = user.id;
    if let Some(before) = txn.record_before::<Users>(&id).filter(|before| before.name != user.name) {
        assets::move_webhooks(txn, &before, &user.name);
    }
    if has_lost_admin_role(txn, id) {
        invites::revoke_from(txn, id);
    }
    if txn.record_before::<Users>(&id).is_some_and(|it| !it.email.eq_ignore_ascii_case(&user.email)) {
        invites::revoke_emailed(txn, id);
    }
    if user.is_disabled() {
        invites::revoke_all(txn, id);
    } else if person(txn, id).needs_approval {
        edit_person(txn, id, |person| person.needs_approval = false);
        alert(txn, AlertKind::UserApproved, user);
    }
}

fn has_lost_admin_role(txn: &Transaction, id: UserId) -> bool {
    let is_admin = |user: &User| user.access.role == Role::Admin;
    txn.record_before::<Users>(&id).is_some_and(|user| is_admin(&user))
        && !txn.user(id).is_some_and(|user| is_admin(user))
}

pub(crate) fn reindex(ix: &mut Indexes, user: &UserId, old: Option<&Person>, new: Option<&Person>) {
    let due = |person: &Person| {
        let ends = person.requests.iter().filter_map(access::AccessRequest::end).chain(person.end);
        ends.min().map(|end| (end, *user))
    };
    if let Some(old) = old.and_then(due) {
        ix.features.access_end.remove(&old);
    }
    ix.features.access_end.extend(new.and_then(due));
    let guest = |person: &Person| person.is_guest.then_some(*user);
    move_member(&mut ix.guest_user, old.and_then(guest), new.and_then(guest));
    let former = |person: &Person| person.former_record.is_some().then_some(*user);
    move_member(&mut ix.user_with_former_record, old.and_then(former), new.and_then(former));
}

/// Expires the access requests and end dates that are due.
pub(crate) fn expire(txn: &mut Transaction) -> Result<(), Refused> {
    notice::expire(txn)?;
    let mut expired = Vec::new();
    while let Some((_, user)) = txn.indexes.features.access_end.get_min().filter(|(end, _)| *end <= txn.now()).copied()
    {
        expired.extend(access::expire(txn, user)?);
        expired.extend(end_date::expire(txn, user)?);
    }
    if !expired.is_empty() {
        audit::event::record_timer(txn, "access.expire", expired.join(", "));
        return Ok(());
    }
    identity::link_pending(txn);
    Ok(())
}

/// Maps a time of issue and an expiry to the expiry after a clock correction.
type Rewind<'a> = &'a dyn Fn(Time, Time) -> Time;

/// Adjusts stored times after cluster time was moved back.
pub(crate) fn rewind(txn: &mut Transaction, expiry: &dyn Fn(Time, Time) -> Time) {
    for user in txn.tables.people.clone().keys() {
        access::rewind(txn, user, expiry);
        end_date::rewind(txn, user, expiry);
    }
    invites::rewind(txn, expiry);
    accounts::rewind(txn);
    notice::rewind(txn, expiry);
    // Only the default tailnet is reconciled after a correction, which may have enabled users.
    if txn.tailnet().is_some() && txn.has_current_rules() {
        for id in txn.touched_users() {
            _ = unknown_creators::follow_user(txn, id);
        }
        named_users::reconcile(txn);
    }
    throttle::clear(txn);
}
