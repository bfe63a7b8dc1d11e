//! Creates or updates a user from the provider's claims.

use super::origin;
use crate::claims::Claims;
use crate::{DiscoveredProvider, LoginError, Oidc};
use quorumscale_operations::providers;
use quorumscale_state::{AuditAuthor, Caller, Command, Done, ProviderUser, State, User};
use std::net::IpAddr;

impl Oidc {
    pub(super) async fn admit(
        &self,
        idp: &DiscoveredProvider,
        claims: &Claims,
        ip: IpAddr,
    ) -> Result<User, LoginError> {
        let (mut new, cluster) = (claims.to_user(&idp.rules), &self.environment.cluster);
        for label in [&mut new.email, &mut new.name] {
            if let Some(address) = label.take_if(|it| self.needs_listing(idp, &cluster.view(), it)) {
                tracing::warn!(
                    provider = idp.rules.name,
                    address,
                    "ignoring an address that the policy names: add it to the provider's allowed_domains or allowed_users"
                );
            }
        }
        let mut all =
            providers::describe(self.providers.iter().map(|it| &it.rules), &[&claims.email, &claims.username]);
        let is_unverified = new.email.is_some() && claims.email_verified != Some(true);
        all.iter_mut().for_each(|provider| provider.is_email_unverified = is_unverified);
        let caller = Caller { providers: all, ..AuditAuthor::ProviderUser.into() };
        let command = Command::PutProviderUser(ProviderUser { shares_name: true, ..new.clone() });
        let done = cluster.acting_as(caller).submit(origin(&new.provider_id, ip), command).await?;
        let Done::User(user) = done else { return Err(LoginError::ProviderUnavailable) };
        let who = &user.provider_id;
        if let Some(email) = new.email.filter(|email| *email != user.email) {
            tracing::warn!(who, email, "ignoring email address that belongs to another user or identity provider");
        }
        if let Some(name) = new.name.filter(|it| it.contains('@') && ![&user.name, &user.email].contains(&it)) {
            tracing::warn!(
                who,
                name,
                "ignoring username that looks like an unverified email address. If the identity provider assigns \
                 usernames, set oidc.trust_usernames to true"
            );
        }
        Ok(user)
    }

    /// Returns true if an additional provider would get the rules of a person who has not logged in yet, without any
    /// setting that says the address is its own. The state decides about addresses that a user has.
    fn needs_listing(&self, idp: &DiscoveredProvider, state: &State, address: &str) -> bool {
        let rules = &idp.rules;
        let is_unlisted = self.has_several_providers()
            && rules.name != quorumscale_config::Oidc::DEFAULT_NAME
            && rules.allowed_domains.is_empty()
            && rules.allowed_users.is_empty();
        let is_held = |user: &User| [&user.name, &user.email].iter().any(|own| own.eq_ignore_ascii_case(address));
        let is_named = |text: &str| text.split('"').any(|token| token.eq_ignore_ascii_case(address));
        is_unlisted
            && address.contains('@')
            && !state.users().any(|user| is_held(user))
            && state.policy().is_some_and(|policy| is_named(&policy.text))
    }
}
