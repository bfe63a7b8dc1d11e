//! Creates or updates a user from the provider's claims.

use super::origin;
use crate::claims::Claims;
use crate::{DiscoveredProvider, LoginError, Oidc};
use quorumscale_operations::providers;
use quorumscale_state::{AuditAuthor, Caller, Command, Done, ProviderUser, User};
use std::net::IpAddr;

impl Oidc {
    pub(super) async fn admit(
        &self,
        idp: &DiscoveredProvider,
        claims: &Claims,
        ip: IpAddr,
    ) -> Result<User, LoginError> {
        let (new, cluster) = (claims.to_user(&idp.rules), &self.environment.cluster);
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
}
