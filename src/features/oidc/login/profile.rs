//! Creates or updates a user from the provider's claims.

use super::{origin, write};
use crate::claims::Claims;
use crate::{DiscoveredProvider, LoginError, Oidc};
use quorumscale_cluster::{Cluster, Unavailable, WriteError};
use quorumscale_operations::providers;
use quorumscale_state::people::addresses::{Addresses, Provider};
use quorumscale_state::{AuditAuthor, Command, Done, ProviderUser, User};
use std::net::IpAddr;

impl Oidc {
    pub(super) async fn admit(
        &self,
        idp: &DiscoveredProvider,
        claims: &Claims,
        ip: IpAddr,
    ) -> Result<User, LoginError> {
        let (new, cluster) = (claims.to_user(&idp.rules), &self.environment.cluster);
        let all = providers::describe(self.providers.iter().map(|it| &it.rules), &[&claims.email, &claims.username]);
        let done = match providers::caller(cluster, AuditAuthor::ProviderUser, &all) {
            Some(caller) => {
                let command = Command::PutProviderUser(ProviderUser { shares_name: true, ..new.clone() });
                cluster.acting_as(caller).submit(origin(&new.provider_id, ip), command).await?
            }
            None => store_during_upgrade(cluster, &all, new.clone(), ip).await?,
        };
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

/// Decides about the addresses here, because the state machine of a release before 0.5.0 cannot.
async fn store_during_upgrade(
    cluster: &Cluster,
    all: &[Provider],
    mut new: ProviderUser,
    ip: IpAddr,
) -> Result<Done, WriteError> {
    let (view, who) = (cluster.view(), new.provider_id.clone());
    let write = |user| write(cluster, &who, ip, Command::PutProviderUser(user));
    for user in Addresses::for_login(&view, all, &who).settle(&mut new) {
        let User { provider_id, name, display_name, email, profile_pic_url, .. } = user;
        if !provider_id.is_empty() {
            let (name, email) = (Some(name), Some(email));
            write(ProviderUser { provider_id, name, display_name, email, profile_pic_url, shares_name: false }).await?;
        }
    }
    let shares_name =
        new.name.as_ref().and_then(|name| view.user_by_name(name)).is_some_and(|it| it.provider_id.is_empty());
    match write(ProviderUser { shares_name, ..new.clone() }).await {
        // With a replica on 0.1.0, the user gets a different name instead.
        Err(WriteError::Unavailable(Unavailable::Mixed { .. })) if shares_name => write(new).await,
        written => written,
    }
}
