//! Requests and decides temporary membership in a group.

use crate::auth::{Myself, Principal};
use crate::error::OperationError;
use crate::mail::{self, console_url};
use crate::{Options, edit_people};
use quorumscale_cluster::WriteContext;
use quorumscale_config::{duration, key};
use quorumscale_policy::user_meant_by;
use quorumscale_state::people::access::{self, AccessEdit, RequestStatus};
use quorumscale_state::people::{self, PeopleEdit};
use quorumscale_state::{Role, State as View, User, UserId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

pub const MAX_REASON: usize = 200;

/// A user's requests cause at most one email to the admins in this time.
const EMAIL_INTERVAL: Duration = Duration::from_secs(5 * 60);

/// The longest membership that an admin can grant. `access_requests.max_duration` limits only what users request.
const MAX_GRANT: Duration = Duration::from_secs(365 * 24 * 60 * 60);

fn parse_duration(text: &str) -> Result<Duration, OperationError> {
    match duration::any(text) {
        // The caller's error names the longest duration that it accepts.
        Err(duration::DurationError::Range) => Ok(Duration::MAX),
        parsed => parsed.map_err(|_| OperationError::bad_request(format!("{text:?} is not a duration such as 4h"))),
    }
}

/// Makes users members of a group for a duration such as `7d`, without changing the policy.
pub async fn grant(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    group: &str,
    names: &[String],
    text: &str,
) -> Result<(), OperationError> {
    let (group, duration) = (crate::policy::groups::full_name(group), parse_duration(text)?);
    if duration < Duration::from_secs(1) || duration > MAX_GRANT {
        return Err(OperationError::conflict(format!("access cannot last {text}: choose between 1s and 365d")));
    }
    let view = options.cluster.linearizable().await?;
    let by = principal.user(&view);
    for user in grantees(options, &view, &group, names, by)? {
        // A key identifies one command, and each user has their own.
        let idempotency_key = ctx.idempotency_key.as_ref().map(|key| format!("{key} for user {}", user.id));
        let edit = AccessEdit::Grant { user: user.id, group: group.clone(), duration, by };
        let action = format!("adding {} to {group}", user.name);
        submit(options, WriteContext { idempotency_key, ..ctx.clone() }, &action, edit).await?;
    }
    Ok(())
}

/// Returns the users that the names refer to, if all of them can become temporary members.
fn grantees(
    options: &Options,
    view: &Arc<View>,
    group: &str,
    names: &[String],
    by: Option<UserId>,
) -> Result<Vec<User>, OperationError> {
    let policy = options.policies.in_force(view);
    if group.contains('@') || !policy.defines_group(group) {
        return Err(OperationError::conflict(format!(
            "{group} cannot have temporary members: choose a group that the policy defines, without @ in its name"
        )));
    }
    let listed: Vec<_> = policy.listed_in(group).filter_map(|it| user_meant_by(view, it)).map(|it| it.id).collect();
    let mut users = BTreeMap::new();
    for name in names {
        let user = view.find_user(name)?;
        let problem = if listed.contains(&user.id) {
            format!("the policy lists {name:?} in {group}, so the membership would not end: remove that entry first")
        } else if user.is_disabled() {
            format!("{name:?} is disabled: enable the user first")
        } else if by == Some(user.id) {
            format!("you cannot add yourself to {group} temporarily: ask another admin")
        } else {
            users.insert(user.id, User::clone(user));
            continue;
        };
        return Err(OperationError::conflict(problem));
    }
    Ok(users.into_values().collect())
}

/// Requests membership in a group for a duration such as `4h`, and notifies the admins.
pub async fn request(
    options: &Options,
    me: &Myself,
    ctx: WriteContext,
    group: String,
    reason: String,
    text: &str,
) -> Result<(), OperationError> {
    let duration = parse_duration(text)?;
    if reason.trim().is_empty() || reason.chars().count() > MAX_REASON {
        return Err(OperationError::bad_request(format!("give a reason of 1 to {MAX_REASON} characters")));
    }
    let view = options.cluster.linearizable().await?;
    check(options, &view, &group, duration)?;
    let subject = format!("{} requests {group} for {}", me.user.name, duration::display_prometheus(duration));
    let message = format!("Reason: {reason:?}\n\n{}\n", console_url(options, "/approve"));
    let edit = AccessEdit::Request { user: me.user.id, group, reason, duration };
    submit(options, ctx.clone(), "requesting access", edit).await?;
    let is_recent = |earlier: &access::AccessRequest| options.cluster.now() <= earlier.created + EMAIL_INTERVAL;
    if !people::person(&view, me.user.id).requests.iter().any(is_recent) {
        let is_approver = |user: &User| user.access.role == Role::Admin && !user.is_disabled() && user.id != me.user.id;
        let approvers = view.users().map(AsRef::as_ref).filter(|user| is_approver(user));
        mail::notify(options, ctx, approvers, &subject, &message);
    }
    Ok(())
}

pub async fn approve(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    id: u64,
) -> Result<(), OperationError> {
    let view = options.cluster.linearizable().await?;
    let (user, request) = find(&view, id)?;
    check(options, &view, &request.group, request.duration)?;
    let edit = AccessEdit::Approve { id: request.id, by: principal.user(&view) };
    submit(options, ctx.clone(), "approving access", edit).await?;
    announce(options, ctx, &user, &format!("Your request for {} was approved", request.group));
    Ok(())
}

pub async fn close(options: &Options, principal: &Principal, ctx: WriteContext, id: u64) -> Result<(), OperationError> {
    let view = options.cluster.linearizable().await?;
    let (user, request) = find(&view, id)?;
    let edit = AccessEdit::Close { id: request.id, by: principal.user(&view) };
    submit(options, ctx.clone(), "closing the request", edit).await?;
    // A retry finds the request already closed.
    let verb =
        if matches!(request.status, RequestStatus::Pending | RequestStatus::Rejected) { "rejected" } else { "revoked" };
    announce(options, ctx, &user, &format!("Your access to {} was {verb}", request.group));
    Ok(())
}

pub async fn withdraw(options: &Options, me: &Myself, ctx: WriteContext, id: u64) -> Result<(), OperationError> {
    let view = options.cluster.linearizable().await?;
    if people::person(&view, me.user.id).requests.iter().all(|request| request.id != id) {
        return Err(OperationError::not_found(format!("you have no access request with the ID {id}")));
    }
    submit(options, ctx, "withdrawing the request", AccessEdit::Close { id, by: Some(me.user.id) }).await?;
    Ok(())
}

pub fn rules(options: &Options) -> (Vec<String>, Duration) {
    (options.setting(key::ACCESS_REQUESTS_GROUPS), options.setting(key::ACCESS_REQUESTS_MAX_DURATION))
}

fn check(options: &Options, view: &Arc<View>, group: &str, length: Duration) -> Result<(), OperationError> {
    let (groups, longest) = rules(options);
    let problem = if !groups.iter().any(|other| other == group) {
        format!("{group:?} cannot be requested: an admin must add it to access_requests.groups")
    } else if !options.policies.in_force(view).defines_group(group) {
        format!("{group} grants nothing: an admin must define it in the policy")
    } else if length < Duration::from_secs(1) || length > longest {
        let [length, longest] = [length, longest].map(duration::display_prometheus);
        format!("access cannot last {length}: request between 1s and {longest}")
    } else {
        return Ok(());
    };
    Err(OperationError::conflict(problem))
}

async fn submit(options: &Options, ctx: WriteContext, action: &str, edit: AccessEdit) -> Result<(), OperationError> {
    edit_people(options, ctx, action, PeopleEdit::Access(edit)).await.map(drop)
}

fn find(view: &View, id: u64) -> Result<(User, access::AccessRequest), OperationError> {
    access::request(view, id).map_err(|missing| OperationError::not_found(missing.to_string()))
}

fn announce(options: &Options, ctx: WriteContext, user: &User, subject: &str) {
    mail::notify(options, ctx, [user], subject, &console_url(options, "/account"));
}
