//! Warns about changes that are valid but probably unintended.

use crate::{ProviderCheck, VirtualIpCheck};
use quorumscale_config::Config;
use quorumscale_config::duration::display_prometheus;
use quorumscale_state::{ReplicaId, State};
use std::time::Duration;

/// The maximum number of new providers to check, because each check sends a request to a caller-supplied address.
const MAX_PROVIDER_CHECKS: usize = 8;

const SHORT_EXPIRY: Duration = Duration::from_secs(2 * 3600);

/// Returns the warnings about a change from `before` to `after`.
pub(super) fn of(view: &State, check: VirtualIpCheck, before: &Config, after: &Config) -> Vec<String> {
    let mut warnings = Vec::new();
    if after.server_url != before.server_url {
        warnings.extend(wrong_port(view, after));
        let has_passkeys =
            quorumscale_state::people::accounts::all(view).any(|(_, account)| !account.passkeys.is_empty());
        if has_passkeys && after.server_url.host() != before.server_url.host() {
            warnings.push(format!(
                "existing passkeys only work at {}: change server_url back, or run \"users reset\"",
                before.server_url
            ));
        }
        if view.node_count() > 0 {
            warnings.push(format!(
                "existing nodes still use the URL that they logged in with. Keep {} reachable, or log them in again",
                before.server_url
            ));
        }
    }
    if after.dns.base_domain != before.dns.base_domain && view.service_count() > 0 {
        warnings.push("HTTP and HTTPS services stop working until their hosts run \"tailscale serve\" again".into());
    }
    let expiry = after.node.expiry;
    if expiry != before.node.expiry && !expiry.is_zero() && expiry < SHORT_EXPIRY {
        warnings.push(format!(
            "users will have to log in again every {}: did you mean days (d)?",
            display_prometheus(expiry)
        ));
    }
    warnings.extend(virtual_ip(check, before, after));
    let preferred = after.cluster.preferred_leader.filter(|id| Some(*id) != before.cluster.preferred_leader);
    if let Some(id) = preferred.filter(|id| view.replica(ReplicaId(*id)).is_none()) {
        warnings.push(format!(
            "there is no replica {id}, so the preference has no effect: see \"quorumscale cluster status\""
        ));
    }
    warnings
}

fn wrong_port(view: &State, config: &Config) -> Option<String> {
    let (url, port) = (&config.server_url, config.listen_addr.port());
    let host = url.ip()?;
    let is_ours = config.cluster.client_access.virtual_ip == Some(host)
        || view.replicas().any(|replica| replica.client_addresses.contains(&host));
    (is_ours && url.port() != port && config.trusted_proxies.is_empty()).then(|| {
        format!(
            "server_url {url} has port {}, but this replica listens on port {port}: use port {port} in server_url",
            url.port()
        )
    })
}

fn virtual_ip(check: VirtualIpCheck, before: &Config, after: &Config) -> Option<String> {
    let access = &after.cluster.client_access;
    let address = access.virtual_ip.filter(|address| Some(*address) != before.cluster.client_access.virtual_ip)?;
    let obstacle = check(address).filter(|_| access.interface.is_none() && !address.is_loopback())?;
    Some(format!("replica {} cannot hold the virtual IP: {obstacle}", after.cluster.id))
}

/// Returns a warning for each provider that fails with its new issuer or credentials. The provider may be down or not
/// set up yet, so the change is still accepted.
pub(super) async fn failing_providers(check: &ProviderCheck, before: &Config, after: &Config) -> Vec<String> {
    let mut checks = Vec::new();
    for rules in &after.oidc {
        let is_known = before.oidc.iter().any(|old| {
            old.issuer == rules.issuer && old.client_id == rules.client_id && old.client_secret == rules.client_secret
        });
        if !is_known && checks.len() < MAX_PROVIDER_CHECKS {
            let (issuer, problem) = (rules.issuer.clone(), check(rules.clone(), after.server_url.to_string()));
            // The console recognizes this warning by its first words.
            checks.push(
                async move { problem.await.map(|problem| format!("logins through {issuer} will fail: {problem}")) },
            );
        }
    }
    futures::future::join_all(checks).await.into_iter().flatten().collect()
}
