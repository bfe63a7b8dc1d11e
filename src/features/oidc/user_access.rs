//! Derives a user's groups and role from the provider's claims.

use super::access_rules::AccessDenied;
use super::claims::{Claims, is_address};
use quorumscale_config::{Oidc, Usernames};
use quorumscale_state::{Role, State, User, UserAccess, people};
use std::collections::BTreeSet;

/// The maximum number of groups stored per user, and the maximum total size of their names.
pub(super) const MAX_GROUPS: usize = 2000;
pub(super) const MAX_GROUP_BYTES: usize = 256 << 10;
/// The longest group name that is stored, in bytes. An LDAP distinguished name fits.
const MAX_GROUP_NAME: usize = 512;

/// Returns the access that a login grants. Stored values are ignored, so a missing claim grants nothing.
pub(super) fn at_login(claims: &Claims, rules: &Oidc) -> Result<UserAccess, AccessDenied> {
    let groups = claims.known_groups(rules).cloned().unwrap_or_default();
    let role = role(&groups, claims.trusted_email(rules), &claims.username, rules);
    let groups = policy_groups(&groups, claims, rules);
    if !fits(&groups) {
        return Err(AccessDenied::TooManyGroups(groups.len()));
    }
    Ok(UserAccess { groups: groups.into_iter().collect(), role, disabled: false })
}

/// Returns a user's access after a refresh. Stored values stand in for missing claims.
pub(super) fn at_refresh(claims: &Claims, rules: &Oidc, user: &User) -> UserAccess {
    let groups = claims.known_groups(rules).cloned().unwrap_or_else(|| stored_groups(user));
    let is_email_unknown =
        claims.email.is_empty() || (claims.email_verified.is_none() && claims.email.eq_ignore_ascii_case(&user.email));
    let email = if is_email_unknown { Some(user.email.as_str()) } else { claims.trusted_email(rules) };
    let username = if claims.username.is_empty() { &user.name } else { &claims.username };
    let role = role(&groups, email, username, rules);

    let mut groups = policy_groups(&groups, claims, rules);
    if !fits(&groups) {
        // Ignoring the whole list would let a user keep a group that they left by joining many others.
        let (provider_id, count) = (claims.provider_id(), groups.len());
        tracing::warn!(
            who = provider_id,
            count,
            "the user has too many groups: removals are applied, but new groups are not stored"
        );
        groups.retain(|group| user.access.groups.contains(group));
    }
    UserAccess { groups: groups.into_iter().collect(), role, disabled: false }
}

/// Returns the access that the provider last gave a user. Writing back a higher role that an admin has assigned would
/// make it count as the provider's.
pub(super) fn stored(state: &State, user: &User) -> UserAccess {
    let roles = people::person(state, user.id).roles;
    UserAccess { role: roles.map_or(user.access.role, |roles| roles.provided), ..user.access.clone() }
}

/// Returns the role that the rules grant a user, based on their stored profile and groups.
pub(super) fn stored_role(rules: &Oidc, user: &User, login_address: Option<&str>) -> Role {
    role(&stored_groups(user), login_address.or(Some(&user.email)), &user.name, rules)
}

fn stored_groups(user: &User) -> BTreeSet<String> {
    quorumscale_state::allow_lists::provider_groups(user).map(Into::into).collect()
}

/// An entry of a role list. An address never matches a group, because users can create groups at many providers.
pub(super) enum RoleEntry<'a> {
    Address(&'a str),
    Group(&'a str),
}

impl<'a> RoleEntry<'a> {
    pub fn parse(entry: &'a str) -> Self {
        match entry.strip_prefix("group:") {
            Some(group) if group.contains('@') => Self::Group(group),
            _ if is_address(entry) => Self::Address(entry),
            _ => Self::Group(entry),
        }
    }
}

/// Returns the highest role whose list has the user's address or one of their groups.
fn role(groups: &BTreeSet<String>, email: Option<&str>, username: &str, rules: &Oidc) -> Role {
    let addresses = [email, (rules.usernames == Usernames::Trusted).then_some(username)];
    let matches = |entry: &str| match RoleEntry::parse(entry) {
        RoleEntry::Address(address) => addresses.iter().flatten().any(|own| own.eq_ignore_ascii_case(address)),
        RoleEntry::Group(group) => groups.contains(group),
    };
    rules.roles.iter().filter(|(_, entry)| matches(entry)).map(|(role, _)| *role).max().unwrap_or_default()
}

/// Returns the groups as a policy names them. Invalid names are logged and skipped rather than refused, because anyone
/// who can create a group could otherwise lock out its members.
fn policy_groups(groups: &BTreeSet<String>, claims: &Claims, rules: &Oidc) -> BTreeSet<String> {
    let (valid, invalid): (Vec<_>, Vec<_>) =
        groups.iter().partition(|group| group.len() <= MAX_GROUP_NAME && !group.contains(char::is_control));
    if let Some(first) = invalid.first() {
        tracing::warn!(
            who = claims.provider_id(),
            count = invalid.len(),
            first = super::excerpt(first),
            "ignoring groups whose names contain control characters or exceed {MAX_GROUP_NAME} bytes"
        );
    }
    valid.into_iter().map(|group| format!("group:{group}@{}", rules.name)).collect()
}

fn fits(groups: &BTreeSet<String>) -> bool {
    groups.len() <= MAX_GROUPS && groups.iter().map(String::len).sum::<usize>() <= MAX_GROUP_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules() -> Oidc {
        crate::testing::rules("https://id.example.com")
    }

    fn claims(email: &str, verified: bool, groups: &[&str]) -> Claims {
        let groups = Some(groups.iter().map(ToString::to_string).collect());
        Claims { email: email.into(), email_verified: Some(verified), groups, ..Claims::default() }
    }

    #[test]
    fn highest_matching_role_wins() {
        let role = |email, verified, groups: &[&str], email_verified_required| {
            at_login(&claims(email, verified, groups), &Oidc { email_verified_required, ..rules() }).unwrap().role
        };
        assert_eq!(role("admin@example.COM", true, &[], true), Role::Admin);
        assert_eq!(role("admin@example.com", false, &[], true), Role::Member);
        assert_eq!(role("admin@example.com", false, &[], false), Role::Admin);
        assert_eq!(role("admin@example.com", false, &["staff"], true), Role::Auditor);
        assert_eq!(role("viewer@example.com", true, &["staff", "operators"], true), Role::Admin);
        assert_eq!(role("carol@example.com", true, &["Operators"], true), Role::Member, "groups are case-sensitive");
    }

    #[test]
    fn address_never_matches_group() {
        let role = |entry: &str, claims: Claims| {
            at_login(&claims, &Oidc { roles: vec![(Role::Admin, entry.into())], ..rules() }).unwrap().role
        };
        assert_eq!(role("ops@example.com", claims("", false, &["ops@example.com"])), Role::Member);
        assert_eq!(role("group:ops@example.com", claims("", false, &["ops@example.com"])), Role::Admin);
        assert_eq!(role("group:ops@example.com", claims("group:ops@example.com", true, &[])), Role::Member);
    }

    #[test]
    fn only_trusted_name_gives_role() {
        let claims = Claims { username: "admin@example.com".into(), ..Claims::default() };
        let role = |usernames| at_login(&claims, &Oidc { usernames, ..rules() }).unwrap().role;
        let all = [Usernames::Untrusted, Usernames::KeepStored, Usernames::Trusted];
        assert_eq!(all.map(role), [Role::Member, Role::Member, Role::Admin]);
    }

    #[test]
    fn stored_groups_are_bounded() {
        let stored = |count: usize, length: usize| {
            let groups = Some((0..count).map(|n| format!("{n:0>length$}")).collect());
            at_login(&Claims { groups, ..Claims::default() }, &rules()).map(|access| access.groups.len())
        };
        assert_eq!(stored(MAX_GROUPS, 36), Ok(MAX_GROUPS));
        assert_eq!(stored(MAX_GROUPS + 1, 36), Err(AccessDenied::TooManyGroups(MAX_GROUPS + 1)));
        assert_eq!(stored(600, MAX_GROUP_NAME), Err(AccessDenied::TooManyGroups(600)));
        assert_eq!((stored(1, MAX_GROUP_NAME), stored(1, MAX_GROUP_NAME + 1)), (Ok(1), Ok(0)));
    }
}
