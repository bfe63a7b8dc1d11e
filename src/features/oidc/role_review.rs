//! Revokes roles as soon as the settings no longer grant them. Higher roles are granted only by a login or a refresh,
//! which have current claims.

use super::user_access::{stored, stored_role};
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_config::Oidc;
use quorumscale_state::people::{person, provider_id::is_from};
use quorumscale_state::{Command, Origin, RefreshToken, Role, State, User, UserAccess, UserId};
use std::time::Duration;

const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns true if the cluster stores the settings that decide roles, or all replicas have the same ones in their files.
/// Otherwise the leader's file may be the outdated one.
pub fn are_roles_agreed(state: &State) -> bool {
    let decides_roles = |key: &str| {
        key.starts_with("oidc.roles.")
            || ["oidc.providers", "oidc.issuer", "console.admins", "console.viewers"].contains(&key)
    };
    let files = state.replicas().filter_map(|replica| state.file_settings(replica.id));
    let files: Vec<Vec<_>> = files.map(|file| file.iter().filter(|(key, _)| decides_roles(key)).collect()).collect();
    state.stored_settings().any(|(key, _)| decides_roles(key)) || files.windows(2).all(|pair| pair[0] == pair[1])
}

/// Lowers the role of every user of an identity provider to the one that `providers` grant.
pub async fn revoke_unlisted_roles(cluster: &Cluster, providers: &[Oidc]) -> Result<(), WriteError> {
    // The state has to know that a provider is gone, or it would take this for a demotion and limit its admins' keys.
    let is_current =
        || cluster.view().used_providers().iter().all(|used| providers.iter().any(|it| is_from(used, &it.issuer)));
    let mut applied = cluster.applied();
    _ = tokio::time::timeout(REPORT_TIMEOUT, async { while !is_current() && applied.changed().await.is_ok() {} }).await;
    let view = cluster.linearizable().await?;
    let affected: Vec<UserId> =
        view.users().filter(|user| lower_role(&view, user, providers).is_some()).map(|user| user.id).collect();
    for id in affected {
        let view = cluster.view();
        let Some((user, role)) = view.user(id).and_then(|user| Some((user, lower_role(&view, user, providers)?)))
        else {
            continue;
        };
        let access = UserAccess { role, ..user.access.clone() };
        // Passing the token makes the write fail if a refresh has changed the user in the meantime.
        let token = view.refresh_token(id).map(|token| RefreshToken::clone(token));
        let used_token = token.as_ref().map(|token| token.sealed.clone());
        let command = Command::SetUserAccess { user: id, access, token, used_token };
        cluster.submit(Origin::new("settings", "oidc.roles").into(), command).await?;
    }
    Ok(())
}

/// Returns true if `providers` would take the admin role from `user` and leave no admin who can sign in. The removal of
/// the user's provider doesn't count, because the admins of its replacement can log in only afterward.
pub fn demotes_last_admin(state: &State, user: &User, current: &[Oidc], providers: &[Oidc]) -> bool {
    // The caller's pending demotion can still be applied after a change that lists them again. They count as the
    // remaining admin only if `current` lists no other admin whom the change could keep.
    let has_listed_admin = state.users().any(|it| state.can_administer(it) && lower_role(state, it, current).is_none());
    let remains_admin = |admin: &User| {
        let is_assigned = || person(state, admin.id).roles.is_some_and(|roles| roles.assigned == Role::Admin);
        let is_listed = |rules: &[Oidc]| lower_role(state, admin, rules).is_none();
        // Roles are lowered after the settings are written, so an admin missing from `current` is about to be demoted.
        let keeps_role = is_listed(providers) && (is_listed(current) || (admin.id == user.id && !has_listed_admin));
        state.can_administer(admin) && (keeps_role || is_assigned())
    };
    state.can_administer(user)
        && providers.iter().any(|rules| is_from(&user.provider_id, &rules.issuer))
        && !state.users().any(|other| remains_admin(other))
}

/// Returns the admins from `providers` that no longer match their provider's rules.
pub fn omitted_admins(state: &State, providers: &[Oidc]) -> Vec<UserId> {
    let is_omitted = |user: &User| {
        lower_role(state, user, providers).is_some()
            && stored(state, user).role == Role::Admin
            && providers.iter().any(|rules| is_from(&user.provider_id, &rules.issuer))
    };
    state.users().filter(|user| is_omitted(user)).map(|user| user.id).collect()
}

fn lower_role(state: &State, user: &User, providers: &[Oidc]) -> Option<Role> {
    if user.provider_id.is_empty() || user.access.role == Role::Member {
        return None;
    }
    let rules = providers.iter().find(|rules| is_from(&user.provider_id, &rules.issuer));
    Some(rules.map_or(Role::Member, |rules| stored_role(rules, user, state.login_address(user.id))))
        .filter(|role| *role < stored(state, user).role)
}
