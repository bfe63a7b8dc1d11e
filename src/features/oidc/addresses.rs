//! Decides which user an email address belongs to.
//!
//! A policy matches an address against users' names as well as their email addresses. A login therefore stores a name
//! that looks like an address only if the provider vouches for it, and gives each address to at most one user.
//!
//! # User names that look like addresses
//!
//! | `trust_usernames` | A user name that looks like an address |
//! |---|---|
//! | `true` | Is treated as that email address. Use this value only if users cannot change their names, as with Entra ID's UPN. |
//! | `false` | Is never treated as an email address. The leader renames users who have such a name, for example to `user-7`. |
//! | Not set | Is treated as an email address only if an earlier release or an import stored the name, and only until the provider reports another name or a user logs in with that verified address. The leader logs a warning if there are such users. |

use super::access_rules::lists_address;
use super::identity::is_from;
use super::user_access::RoleEntry;
use quorumscale_config::{Oidc, Usernames};
use quorumscale_state::{ProviderUser, State, User};

/// Resolves ownership of email addresses for one provider in a given state.
pub struct Addresses<'a> {
    pub state: &'a State,
    pub provider: &'a Oidc,
    pub all_providers: Vec<&'a Oidc>,
}

/// How far a provider is trusted with a particular address, from least to most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Authority {
    /// A provider in `oidc.providers`, or one that is no longer configured.
    Additional,
    /// The provider in `oidc.issuer`.
    Primary,
    /// The address is in the provider's `allowed_domains`, `allowed_users` or `roles`.
    Listed,
}

impl Authority {
    fn of(provider: &Oidc, address: &str) -> Self {
        let is_address =
            |entry| matches!(RoleEntry::parse(entry), RoleEntry::Address(it) if it.eq_ignore_ascii_case(address));
        if lists_address(address, provider) || provider.roles.iter().any(|(_, entry)| is_address(entry)) {
            Self::Listed
        } else if provider.name == Oidc::DEFAULT_NAME {
            Self::Primary
        } else {
            Self::Additional
        }
    }
}

impl Addresses<'_> {
    /// Removes the addresses from `profile` that its user may not have. Returns the updates to write first: they take
    /// addresses away from users with a weaker claim to them.
    pub fn settle(&self, profile: &mut ProviderUser) -> Vec<ProviderUser> {
        let known = self.state.user_by_provider_id(&profile.provider_id).map(AsRef::as_ref);
        let provider_id = profile.provider_id.clone();
        if let Some(email) = profile.email.as_ref().filter(|email| !self.may_have(email, known)) {
            tracing::warn!(
                who = provider_id,
                email,
                "ignoring email address that belongs to another user or identity provider"
            );
            profile.email = Some(String::new());
        }
        let email = profile.email.clone().or(known.map(|user| user.email.clone())).unwrap_or_default();

        let keeps_name = known.is_none_or(|user| self.keeps_name(user, profile.name.as_deref(), &email));
        let is_acceptable = |name: &String| {
            !name.contains('@')
                || name.eq_ignore_ascii_case(&email)
                || (keeps_name && known.is_some_and(|user| user.name == *name))
                || (self.provider.usernames == Usernames::Trusted && self.may_have(name, known))
        };
        if let Some(name) = profile.name.take_if(|name| !is_acceptable(name)) {
            tracing::warn!(
                who = provider_id,
                name,
                "ignoring username that looks like an unverified email address. If the identity provider assigns \
                 usernames, set oidc.trust_usernames to true"
            );
        }
        if !keeps_name && profile.name.is_none() {
            profile.name = Some(email).filter(|email| !email.is_empty());
        }

        let own_release = known.filter(|_| !keeps_name).map(|user| self.without_name(user));
        let trusted_name = profile.name.iter().filter(|_| self.provider.usernames == Usernames::Trusted);
        let addresses: Vec<&str> = profile.email.iter().chain(trusted_name).map(String::as_str).collect();
        let others = self.state.users().filter(|user| user.provider_id != provider_id);
        others.filter_map(|user| self.evict(user, &addresses)).chain(own_release).collect()
    }

    /// Returns an unused name like `user-7`.
    pub fn numbered_name(&self, user: &User) -> String {
        let (mut name, mut attempt) = (format!("user-{}", user.id), 0);
        while self.state.user_by_name(&name).is_some() {
            attempt += 1;
            name = format!("user-{}-{attempt}", user.id);
        }
        name
    }

    fn without_name(&self, user: &User) -> ProviderUser {
        ProviderUser { name: Some(self.numbered_name(user)), ..unchanged(user) }
    }

    /// Returns true if a user may keep their stored name, given their current username and address.
    fn keeps_name(&self, user: &User, username: Option<&str>, email: &str) -> bool {
        if !user.name.contains('@') || user.name.eq_ignore_ascii_case(email) {
            return true;
        }
        // A name that equals the stored address was backed only by that address, which has now changed.
        let is_independent = user.has_unverified_address_as_name();
        match (self.provider.usernames, username) {
            (Usernames::Untrusted, _) => false,
            (Usernames::Trusted, Some(name)) => name == user.name,
            (_, name) => is_independent && name.is_none_or(|name| name == user.name),
        }
    }

    /// Returns whether a user of this provider may have an address that the provider vouches for.
    fn may_have(&self, address: &str, known: Option<&User>) -> bool {
        if known.is_some_and(|user| user.holds_provider_address(address)) {
            return true;
        }
        let is_listed = |provider: &Oidc| Authority::of(provider, address) == Authority::Listed;
        let is_reserved = !is_listed(self.provider) && self.all_providers.iter().any(|other| is_listed(other));
        let mut holders = self.state.users().filter(|user| user.holds_provider_address(address));
        !is_reserved && holders.all(|holder| self.outranks(holder, address))
    }

    /// Returns true if this provider's claim to an address is stronger than the current holder's. The holder wins a
    /// tie.
    fn outranks(&self, holder: &User, address: &str) -> bool {
        let provider = self.all_providers.iter().find(|provider| is_from(&holder.provider_id, &provider.issuer));
        let authority = provider.map_or(Authority::Additional, |provider| Authority::of(provider, address));
        let is_verified = holder.email.eq_ignore_ascii_case(address)
            || provider.is_some_and(|provider| provider.usernames == Usernames::Trusted);
        (Authority::of(self.provider, address), true) > (authority, is_verified && !holder.access.disabled)
    }

    /// Returns an update that takes these addresses away from another user, if they hold any and are outranked.
    fn evict(&self, user: &User, addresses: &[&str]) -> Option<ProviderUser> {
        let loses = |own: &str| {
            let is_claimed = own.contains('@') && addresses.iter().any(|address| address.eq_ignore_ascii_case(own));
            is_claimed && !user.provider_id.is_empty() && self.outranks(user, own)
        };
        let (loses_name, loses_email) = (loses(&user.name), loses(&user.email));
        (loses_name || loses_email).then(|| {
            tracing::warn!(user = %user.id, "reassigning email address to another user with a stronger claim to it");
            let update = if loses_name { self.without_name(user) } else { unchanged(user) };
            ProviderUser { email: loses_email.then(String::new), ..update }
        })
    }
}

/// Returns an update that leaves the user as they are.
fn unchanged(user: &User) -> ProviderUser {
    ProviderUser {
        provider_id: user.provider_id.clone(),
        name: None,
        display_name: user.display_name.clone(),
        email: None,
        profile_pic_url: user.profile_pic_url.clone(),
        shares_name: false,
    }
}
