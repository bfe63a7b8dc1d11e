//! Enforces `allowed_groups`, `allowed_domains` and `allowed_users`.

use super::claims::Claims;
use super::user_access::{MAX_GROUP_BYTES, MAX_GROUPS};
use quorumscale_config::Oidc;
use quorumscale_state::User;
use quorumscale_state::allow_lists::provider_groups;
use std::collections::BTreeSet;

/// The reason that an authenticated user may not log in. The message is shown to the user.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccessDenied {
    #[error("none of your groups are allowed to join this network")]
    Group,
    #[error(
        "your identity provider omitted your groups because there are too many of them (Entra ID lists at most 200). \
         An administrator can configure it to send only the groups assigned to this application"
    )]
    UnlistedGroups,
    #[error(
        "your identity provider lists {0} groups for you, but this server stores at most {MAX_GROUPS} groups with {kib} KiB \
         of names. An administrator can configure the provider to send only the groups that this network uses",
        kib = MAX_GROUP_BYTES >> 10
    )]
    TooManyGroups(usize),
    #[error("an administrator has disabled your account on this network, or has not approved it yet")]
    Suspended,
    #[error("your email address is not verified: verify it with your identity provider, then log in again")]
    UnverifiedEmail,
    #[error("your email domain is not allowed to join this network")]
    Domain,
    #[error("your account is not allowed to join this network")]
    User,
    #[error("this network does not accept new users from your identity provider")]
    Uninvited,
}

impl AccessDenied {
    /// Returns a short description for logs, in Headscale's wording where it has one.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Group => "unauthorised group",
            Self::UnlistedGroups => "the identity provider omitted the groups: see docs/guides/oidc.md, \"Groups\"",
            Self::TooManyGroups(_) => "too many groups",
            Self::Suspended => "disabled by an administrator",
            Self::UnverifiedEmail => "unverified email",
            Self::Domain => "unauthorised domain",
            Self::User => "unauthorised user",
            Self::Uninvited => "anyone can have an account at this provider: set an allowed_* list or users.approval",
        }
    }
}

/// Checks that the claims prove that the user may log in. Every list that is not empty must allow them.
pub(super) fn check(claims: &Claims, rules: &Oidc) -> Result<(), AccessDenied> {
    if claims.has_unlisted_groups && !rules.allowed_groups.is_empty() {
        return Err(AccessDenied::UnlistedGroups);
    }
    check_groups(claims.known_groups(rules).unwrap_or(&BTreeSet::new()), rules)?;
    if restricts_addresses(rules) {
        check_address(claims.trusted_address(rules).ok_or(AccessDenied::UnverifiedEmail)?, rules)?;
    }
    if !rules.allowed_domains.is_empty() && is_unmanaged_google_account(claims) {
        tracing::info!(
            email = claims.email,
            "allowed_domains excludes this personal Google account: it has no hd claim"
        );
        return Err(AccessDenied::Domain);
    }
    Ok(())
}

/// Anyone who once had a company's address can keep a personal Google account with it, which stays verified.
fn is_unmanaged_google_account(claims: &Claims) -> bool {
    let domain = claims.email.rsplit_once('@').map_or("", |(_, domain)| domain);
    claims.issuer.trim_start_matches("https://") == "accounts.google.com"
        && claims.hosted_domain.is_empty()
        && !["gmail.com", "googlemail.com"].iter().any(|own| own.eq_ignore_ascii_case(domain))
}

/// Checks that no claim violates the lists. Unlike [`check`], this accepts missing claims, which are not a reason to
/// revoke access.
pub(super) fn check_known_claims(claims: &Claims, rules: &Oidc) -> Result<(), AccessDenied> {
    if let Some(groups) = claims.known_groups(rules) {
        check_groups(groups, rules)?;
    }
    if let Some(address) = claims.trusted_address(rules) {
        return check_address(address, rules);
    }
    if !restricts_addresses(rules) || claims.email.is_empty() {
        return Ok(());
    }
    if rules.email_verified_required && claims.email_verified == Some(false) {
        return Err(AccessDenied::UnverifiedEmail);
    }
    check_address(&claims.email, rules)
}

/// Returns true if the claims lack something that the user's access depends on.
pub(super) fn is_inconclusive(claims: &Claims, rules: &Oidc, user: &User) -> bool {
    let needs_groups = !rules.allowed_groups.is_empty() || provider_groups(user).next().is_some();
    needs_groups && claims.known_groups(rules).is_none()
        || restricts_addresses(rules) && claims.email.is_empty() && claims.trusted_address(rules).is_none()
}

fn restricts_addresses(rules: &Oidc) -> bool {
    !rules.allowed_domains.is_empty() || !rules.allowed_users.is_empty()
}

fn check_groups(groups: &BTreeSet<String>, rules: &Oidc) -> Result<(), AccessDenied> {
    let is_allowed = rules.allowed_groups.is_empty() || rules.allowed_groups.iter().any(|group| groups.contains(group));
    if is_allowed { Ok(()) } else { Err(AccessDenied::Group) }
}

fn check_address(address: &str, rules: &Oidc) -> Result<(), AccessDenied> {
    let allows = |list: &[String], text| list.is_empty() || list.iter().any(|entry| entry.eq_ignore_ascii_case(text));
    if !allows(&rules.allowed_domains, address.rsplit_once('@').map_or("", |(_, domain)| domain)) {
        return Err(AccessDenied::Domain);
    }
    if !allows(&rules.allowed_users, address) {
        return Err(AccessDenied::User);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn google_accounts_must_be_managed_by_their_domain() {
        const GOOGLE: &str = "https://accounts.google.com";
        let log_in = |issuer: &str, email: &str, hd: Option<&str>| {
            let mut rules = crate::testing::rules(issuer);
            rules.allowed_domains = vec!["example.com".into(), "gmail.com".into()];
            let mut claims = Claims { issuer: issuer.into(), ..Claims::default() };
            let profile = serde_json::json!({"email": email, "email_verified": true, "hd": hd});
            claims.add_user_info(profile.to_string().as_bytes(), "groups").unwrap();
            (check(&claims, &rules), check_known_claims(&claims, &rules))
        };
        assert_eq!(log_in(GOOGLE, "ann@example.com", None), (Err(AccessDenied::Domain), Ok(())));
        assert_eq!(log_in(GOOGLE, "ann@example.com", Some("example.com")), (Ok(()), Ok(())));
        assert_eq!(log_in(GOOGLE, "ann@gmail.com", None), (Ok(()), Ok(())));
        assert_eq!(log_in("https://id.example.com", "ann@example.com", None), (Ok(()), Ok(())));
    }
}
