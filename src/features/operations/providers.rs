//! Describes the configured identity providers to the state machine, which decides who owns an address.

use quorumscale_config::{Oidc, Usernames};
use quorumscale_state::people::addresses::Provider;

/// Returns the providers, each with those of `addresses` that its settings list.
pub fn describe<'a>(all: impl IntoIterator<Item = &'a Oidc>, addresses: &[&str]) -> Vec<Provider> {
    let describe = |provider: &Oidc| Provider {
        issuer: provider.issuer.clone(),
        is_primary: provider.name == Oidc::DEFAULT_NAME,
        trusts_usernames: (provider.usernames != Usernames::KeepStored)
            .then_some(provider.usernames == Usernames::Trusted),
        listed: addresses.iter().filter(|it| lists(provider, it)).map(|it| it.to_ascii_lowercase()).collect(),
        is_email_unverified: false,
    };
    all.into_iter().map(describe).collect()
}

fn lists(provider: &Oidc, address: &str) -> bool {
    let Some((_, domain)) = address.rsplit_once('@') else { return false };
    let has = |list: &[String], text| (!list.is_empty()).then(|| list.iter().any(|it| it.eq_ignore_ascii_case(text)));
    let verdicts = [has(&provider.allowed_domains, domain), has(&provider.allowed_users, address)];
    verdicts.contains(&Some(true)) && !verdicts.contains(&Some(false))
        || provider.roles.iter().any(|(_, entry)| entry.eq_ignore_ascii_case(address))
}
