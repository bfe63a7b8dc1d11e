//! Starts the identity providers, and replaces them when their settings change.

use super::StartError;
use futures::FutureExt;
use futures::future::{BoxFuture, try_join_all};
use quorumscale_cluster::crashes::spawn_restarting;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::{LiveConfig, WhenUnavailable};
use quorumscale_oidc::{DiscoveredProvider, Environment, Oidc};
use quorumscale_settings::restart_on_change;
use quorumscale_state::TailnetId;
use quorumscale_util::live::Live;
use quorumscale_util::outbound::Outbound;
use quorumscale_util::supervisor::spawn_cancellable;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

const RETRY: Duration = Duration::from_millis(500);

/// Starts the configured identity providers and returns a handle that tracks changes to them. The handle holds `None`
/// if no provider is configured. A hosted tailnet's providers are only reached through its `guard`.
pub(super) async fn start(
    config: &LiveConfig,
    environment: Environment,
    guard: Option<Outbound>,
    stop: &CancellationToken,
) -> Result<Live<Option<Arc<Oidc>>>, StartError> {
    let (mut changes, cluster) = (config.clone(), environment.cluster.clone());
    let mut rules = changes.borrow_and_update().oidc.clone();
    let mut running = stop.child_token();
    let first = launch(&rules, &environment, guard.as_ref(), None, &running).await;
    let (sender, receiver) =
        watch::channel(first.map_err(|error| StartError::new("login with OpenID Connect", error))?);
    let roles = config.clone();
    spawn_restarting(stop, &cluster, "the role review", move |it| review_roles(it, roles.clone()));
    let parent = stop.clone();
    spawn_cancellable(stop, async move {
        while changes.wait_for(|config| config.oidc != rules).await.is_ok() {
            rules = changes.borrow().oidc.clone();
            std::mem::replace(&mut running, parent.child_token()).cancel();
            cluster.report(Concern::OidcRefresh, None);
            // After startup, don't wait for an unavailable provider.
            let lenient = |rules| quorumscale_config::Oidc { when_unavailable: WhenUnavailable::Serve, ..rules };
            let lenient: Vec<_> = rules.iter().cloned().map(lenient).collect();
            let previous = sender.borrow().clone();
            if let Some(previous) = &previous {
                previous.retire();
            }
            let next = launch(&lenient, &environment, guard.as_ref(), previous.as_deref(), &running).await;
            let note = |error| format!("logins are unavailable: {error}. Fix the problem and restart the replica");
            cluster.report(Concern::IdentityProviders, next.as_ref().err().map(note));
            // Drop the previous rules even on failure, because they may be more permissive than the new rules.
            sender.send_replace(next.unwrap_or_default());
        }
        std::future::pending().await
    });
    Ok(Live::derived(&receiver, Clone::clone))
}

/// Returns the check that runs when a tailnet's provider settings are saved.
pub(super) fn check(
    tailnet: TailnetId,
    guard: Option<Outbound>,
) -> impl Fn(quorumscale_config::Oidc, String) -> BoxFuture<'static, Option<String>> + Send + Sync + 'static {
    move |rules, server_url| quorumscale_oidc::provider_problem(rules, server_url, tailnet, guard.clone()).boxed()
}

async fn launch(
    rules: &[quorumscale_config::Oidc],
    environment: &Environment,
    guard: Option<&Outbound>,
    previous: Option<&Oidc>,
    stop: &CancellationToken,
) -> Result<Option<Arc<Oidc>>, quorumscale_oidc::StartError> {
    let providers = match guard {
        None => try_join_all(rules.iter().map(DiscoveredProvider::look)).await?,
        Some(guard) => try_join_all(rules.iter().map(|rules| DiscoveredProvider::look_through(rules, guard))).await?,
    };
    let providers: Vec<_> = providers.into_iter().map(|provider| provider.succeeding(previous)).collect();
    Ok((!providers.is_empty()).then(|| Oidc::start(providers, environment.clone(), stop)))
}

/// Revokes roles that the identity provider settings no longer grant. Each new leader repeats the check, in case the
/// previous leader did not finish it.
async fn review_roles(cluster: Cluster, config: LiveConfig) {
    let review = move |providers: Vec<quorumscale_config::Oidc>| {
        let cluster = cluster.clone();
        async move {
            let mut leadership = cluster.leadership();
            while leadership.wait_for(|leads| *leads).await.is_ok() {
                if !quorumscale_oidc::are_roles_agreed(&cluster.view()) {
                    tokio::time::sleep(RETRY).await;
                    continue;
                }
                match quorumscale_oidc::revoke_unlisted_roles(&cluster, &providers).await {
                    Ok(()) => _ = leadership.changed().await,
                    Err(error) => {
                        tracing::debug!(%error, "failed to revoke user roles that are no longer granted");
                        tokio::time::sleep(RETRY).await;
                    }
                }
            }
        }
    };
    restart_on_change(config, |config| config.oidc.clone(), review).await;
}
