//! Creates, changes and deletes users.

use crate::auth::Permission;
use crate::auth::Principal;
use crate::error::{OperationError, unexpected};
use crate::{Options, edit_people, write};
use quorumscale_cluster::WriteContext;
use quorumscale_state::lookup::{UserLookupError, UserReference};
use quorumscale_state::people::access::AccessEdit;
use quorumscale_state::people::offboarding::Offboarding;
use quorumscale_state::people::{PeopleEdit, person};
use quorumscale_state::{Command, Done, Role, State as View, Time, User, UserAccess, UserId};
use quorumscale_util::{email, typed};
use std::sync::Arc;

/// The profile of a new local user.
pub struct NewUser {
    pub name: String,
    pub display_name: String,
    pub email: String,
    pub profile_pic_url: String,
}

pub async fn create(options: &Options, ctx: WriteContext, new: NewUser) -> Result<User, OperationError> {
    let NewUser { name, display_name, email, profile_pic_url } = new;
    let (name, email) = (typed::visible(&name).into(), entered_email(&email));
    write_user(options, ctx, "creating user", Command::CreateUser { name, display_name, email, profile_pic_url }).await
}

/// Returns the address in the text that was entered for a new user. As in Headscale, that can be any text.
pub fn entered_email(text: &str) -> String {
    email::parse(text).unwrap_or_else(|_| typed::clean(text).into())
}

pub async fn rename(options: &Options, ctx: WriteContext, id: UserId, name: String) -> Result<User, OperationError> {
    write_user(options, ctx, "renaming user", Command::RenameUser { id, name: typed::visible(&name).into() }).await
}

/// Renames a user, and replaces their name in the policy in the same change.
pub async fn rename_with_policy(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    user: UserId,
    name: String,
) -> Result<User, OperationError> {
    const ACTION: &str = "renaming user";
    principal.require(&[Permission::ManagePolicy])?;
    crate::policy::refuse_in_file_mode(options)?;
    let rename = PeopleEdit::Rename { user, name: typed::visible(&name).into(), author: ctx.author() };
    match edit_people(options, ctx, ACTION, rename).await? {
        Done::User(user) => Ok(user),
        other => Err(unexpected(ACTION, &other)),
    }
}

/// Disables a user. `verb` and `action` are the API version's words for this, as in "suspend" and "suspending user".
pub async fn disable(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    (verb, action): (&str, &str),
    user: UserId,
) -> Result<User, OperationError> {
    refuse_self(principal, user, verb)?;
    write_user(options, ctx, action, Command::SetUserDisabled { user, disabled: true }).await
}

pub async fn enable(options: &Options, ctx: WriteContext, action: &str, user: UserId) -> Result<User, OperationError> {
    write_user(options, ctx, action, Command::SetUserDisabled { user, disabled: false }).await
}

/// Enables a user who is waiting for approval, but not one who was disabled. `view` must be linearizable.
pub async fn approve(options: &Options, ctx: WriteContext, view: &View, user: UserId) -> Result<(), OperationError> {
    if person(view, user).needs_approval {
        enable(options, ctx, "approving user", user).await?;
    }
    Ok(())
}

pub async fn delete(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    id: UserId,
    with_nodes: bool,
) -> Result<(), OperationError> {
    refuse_self(principal, id, "delete")?;
    let command = if with_nodes { Command::DeleteUserWithNodes { id } } else { Command::DeleteUser { id } };
    write(options, ctx, "deleting user", command).await.map(drop)
}

/// Sets the role of a user whom an admin created.
pub async fn set_role(options: &Options, ctx: WriteContext, user: &User, role: Role) -> Result<(), OperationError> {
    if !user.provider_id.is_empty() && person(&options.cluster.view(), user.id).roles.is_some() {
        let edit = PeopleEdit::AssignRole { user: user.id, role };
        return edit_people(options, ctx, "setting the role", edit).await.map(drop);
    }
    if !user.provider_id.is_empty() {
        return Err(OperationError::conflict(format!(
            "{} comes from an identity provider: to set their role, add their email address or one of their groups \
             to oidc.roles",
            user.name
        )));
    }
    let access = UserAccess { role, ..user.access.clone() };
    let command = Command::SetUserAccess { user: user.id, access, token: None, used_token: None };
    write(options, ctx, "setting the role", command).await.map(drop)
}

/// Disables a user, and returns what happened to each of their assets.
pub async fn offboard(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    offboarding: Offboarding,
) -> Result<Vec<String>, OperationError> {
    const ACTION: &str = "offboarding user";
    refuse_self(principal, offboarding.user, "offboard")?;
    let done = edit_people(options, ctx, ACTION, PeopleEdit::Offboard(offboarding)).await?;
    let Done::Changes(results) = done else { return Err(unexpected(ACTION, &done)) };
    Ok(results)
}

pub async fn merge(options: &Options, ctx: WriteContext, from: UserId, into: UserId) -> Result<(), OperationError> {
    edit_people(options, ctx, "merging users", PeopleEdit::Merge { from, into }).await.map(drop)
}

pub async fn set_end_date(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    user: UserId,
    end: Option<Time>,
) -> Result<(), OperationError> {
    refuse_self(principal, user, "change the end date for")?;
    let edit = PeopleEdit::Access(AccessEdit::SetEndDate { user, end });
    edit_people(options, ctx, "setting the end date", edit).await.map(drop)
}

/// Prevents admins from locking themselves out. `verb` completes "you cannot … yourself".
fn refuse_self(principal: &Principal, user: UserId, verb: &str) -> Result<(), OperationError> {
    if principal.depends_on == Some(user) {
        return Err(OperationError::conflict(format!("you cannot {verb} yourself: ask another admin")));
    }
    Ok(())
}

async fn write_user(
    options: &Options,
    ctx: WriteContext,
    action: &str,
    command: Command,
) -> Result<User, OperationError> {
    match write(options, ctx, action, command).await? {
        Done::User(user) => Ok(user),
        other => Err(unexpected(action, &other)),
    }
}

pub fn user(view: &View, id: UserId) -> Result<Arc<User>, OperationError> {
    view.user(id).cloned().ok_or_else(|| OperationError::not_found(format!("no user has the ID {id}")))
}

/// Like [`View::find_user`], for an operation that also accepts someone who is not a user yet.
pub fn find_existing<'v>(view: &'v View, text: &str) -> Result<Option<&'v User>, OperationError> {
    match view.find_user(text) {
        Ok(user) => Ok(Some(user)),
        Err(UserLookupError::Unknown(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Returns the name or address by which the state machine finds the user that `text` refers to. Unless the user
/// `must_exist`, the text can also be a new name.
pub(crate) fn label(view: &View, text: &str, must_exist: bool) -> Result<String, OperationError> {
    let name = typed::visible(text).into_owned();
    let is_id = UserReference::parse(&name).is_id();
    // A new name that is a number must not give access to the account with that ID.
    let user = match find_existing(view, &if is_id || must_exist { name.clone() } else { format!("{name}@") })? {
        Some(user) => user,
        None if is_id => return Err(UserLookupError::Unknown(name).into()),
        None => return Ok(name),
    };
    // The state machine prefers a local user's name, and wants the address of a provider's user.
    let labels = if is_id && !user.provider_id.is_empty() { [&user.email, &user.name] } else { [&name, &user.name] };
    let holder = |label: &str| view.user_by_name(label).or_else(|| view.find_user(&format!("{label}@")).ok());
    let selects_user = |label: &&String| {
        let is_own = label.eq_ignore_ascii_case(&user.name) || label.eq_ignore_ascii_case(&user.email);
        is_own && holder(label).is_some_and(|holder| holder.id == user.id)
    };
    labels.into_iter().chain([&user.email]).find(selects_user).cloned().ok_or_else(|| {
        OperationError::conflict(format!("another user has the name of user {}: rename one of them first", user.id))
    })
}
