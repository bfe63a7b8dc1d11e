//! Decides when and how the leader orders an application's certificate.
//!
//! DNS-01 is used if the DNS provider has the domain's zone, and TLS-ALPN-01 otherwise. The latter waits for the DNS
//! record, because CAs limit failed validations and an admin often creates the record after the application.

use super::super::renewal_info::RenewalInfo;
use super::super::{Acme, is_due};
use quorumscale_cluster::Cluster;
use quorumscale_config::{AcmeChallenge, Config, LiveConfig, Tls};
use quorumscale_dns::provider::DnsProvider;
use quorumscale_dns::public_name::{self, Entrances, Misdirected};
use quorumscale_dns::server_name::ServerName;
use quorumscale_state::apps::records;
use quorumscale_state::{CertificateStep, Command, IngressHealth};
use quorumscale_util::backoff::Backoff;
use quorumscale_util::live::Live;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

const CONCURRENT_ORDERS: u32 = 4;
/// The bounds of the delay between two checks of a domain.
const MIN_PAUSE: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(10);
/// How long to wait for the DNS record before ordering anyway, because the CA may see a name that this replica doesn't.
const PATIENCE: Duration = Duration::from_secs(15 * 60);
/// The same, while the provider or the name servers have no answer.
const DOUBT: Duration = Duration::from_secs(2 * 60);
const FIRST_ZONE_RETRY: Duration = Duration::from_secs(10);
/// How long the provider's answer about a zone is used. deSEC allows 2,000 requests per day.
const ZONE_CHECK: Duration = Duration::from_secs(15 * 60);

pub struct Orders {
    cluster: Cluster,
    config: LiveConfig,
    turns: Semaphore,
}

/// Whether the CA could validate a domain now.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outlook {
    Good,
    /// The name points at an unknown address, which may be a load balancer's.
    Doubtful,
    Hopeless,
    /// The provider or the name servers have no answer.
    Unknown,
}

/// The challenge for a domain, and what it was chosen from.
struct Method {
    provider: Option<DnsProvider>,
    challenge: AcmeChallenge,
    /// Is set while the provider has no answer, and the challenge is a guess.
    retry: Option<Backoff>,
    expires: Instant,
}

impl Orders {
    pub fn new(cluster: &Cluster, config: &LiveConfig) -> Arc<Self> {
        let turns = Semaphore::new(CONCURRENT_ORDERS as usize);
        Arc::new(Self { cluster: cluster.clone(), config: config.clone(), turns })
    }

    /// Orders and renews a domain's certificate until the future is dropped.
    pub async fn maintain(self: Arc<Self>, domain: String) {
        let (config, started) = (self.config(), Instant::now());
        let https = Live::derived(&self.config, |config| config.https.clone());
        let mut acme = Acme::new(&config.ca.for_name(domain.clone(), AcmeChallenge::TlsAlpn), https, &self.cluster);
        let (mut info, mut backoff) = (RenewalInfo::default(), Backoff::new(MIN_PAUSE, MAX_PAUSE));
        let (mut method, mut was_good, mut unknown_since) = (None::<Method>, None, None);
        loop {
            let (record, now) = (acme.record(), self.cluster.now());
            let renewal = match &record.issued {
                Some(issued) => info.renewal(&acme.id.directory, issued, now).await,
                None => now,
            };
            if renewal <= now {
                let config = self.config();
                let has_new_provider = method.as_ref().is_some_and(|it| it.provider != config.https.provider);
                let current = match method.take().filter(|_| !has_new_provider) {
                    Some(current) if Instant::now() < current.expires => current,
                    previous => self.choose_method(&config, &domain, previous).await,
                };
                let is_guess = current.retry.is_some();
                acme.config.challenge = method.insert(current).challenge;
                let outlook = match self.outlook(&config, &acme).await {
                    Outlook::Doubtful if is_guess => Outlook::Unknown,
                    outlook => outlook,
                };
                unknown_since = (outlook == Outlook::Unknown).then(|| unknown_since.unwrap_or_else(Instant::now));
                // Only the first improvement cancels the backoff, so that a flapping name can't exhaust the CA's limit.
                if has_new_provider || (was_good == Some(false) && outlook == Outlook::Good) {
                    acme.try_now().await;
                }
                was_good = Some(was_good == Some(true) || outlook == Outlook::Good);
                let has_chance = outlook != Outlook::Hopeless && unknown_since.is_none_or(|it| it.elapsed() > DOUBT);
                let may_work = has_chance || record.issued.is_some() || started.elapsed() > PATIENCE;
                if may_work && is_due(&acme.record(), renewal, self.cluster.now()) {
                    self.attempt(&acme).await;
                }
            }
            backoff.pause().await;
        }
    }

    fn config(&self) -> Arc<Config> {
        self.config.borrow().clone()
    }

    async fn outlook(&self, config: &Config, acme: &Acme) -> Outlook {
        if acme.config.challenge == AcmeChallenge::Dns {
            return Outlook::Good;
        }
        // The CA picks any of the addresses, so a replica whose ingress is still starting would fail the order.
        let view = self.cluster.view();
        let is_starting = |id| view.ingress_health(id) == IngressHealth::Starting;
        let awaits_ingress = view.replicas().any(|replica| !view.is_witness(replica.id) && is_starting(replica.id));
        if awaits_ingress || !view.funnel_ports().contains(&443) {
            return Outlook::Hopeless;
        }
        let Some(found) = public_name::addresses(&acme.id.host_name, config.https.provider.as_ref()).await else {
            return Outlook::Unknown;
        };
        let server = public_name::local_addresses(config.server_url.host()).await.unwrap_or_default();
        match Entrances::of(&view, &server).check(&found) {
            Ok(()) => Outlook::Good,
            Err(Misdirected::Elsewhere(_)) => Outlook::Doubtful,
            Err(Misdirected::Missing) => Outlook::Hopeless,
        }
    }

    async fn attempt(&self, acme: &Acme) {
        // The first order creates the account, and runs alone so that the others can use it.
        let turns = if account_key(acme).is_some() { 1 } else { CONCURRENT_ORDERS };
        let _turn = self.turns.acquire_many(turns).await;
        share_account(acme).await;
        acme.attempt(&acme.record()).await;
    }

    async fn choose_method(&self, config: &Config, domain: &str, previous: Option<Method>) -> Method {
        let provider = config.https.provider.clone();
        let (mut retry, mut lifetime) = (None, ZONE_CHECK);
        let uses_dns = match &provider {
            Some(provider) if provider.full_api().is_some() => match ServerName::find(provider, domain).await {
                Ok(_) => true,
                Err(error) if error.is_other_zone() => false,
                // An outage or a rate limit doesn't mean that the provider lacks the zone.
                Err(error) => {
                    let used_dns = previous.as_ref().is_some_and(|it| it.challenge == AcmeChallenge::Dns);
                    let backoff =
                        previous.and_then(|it| it.retry).unwrap_or(Backoff::new(FIRST_ZONE_RETRY, ZONE_CHECK));
                    lifetime = retry.insert(backoff).next_delay(error.retry_after());
                    used_dns || records::is_managed(&self.cluster.view(), domain)
                }
            },
            // These providers have no list of zones, so follow the choice that was made for the server's own name.
            Some(_) => matches!(&config.tls, Some(Tls::Acme(own)) if own.challenge == AcmeChallenge::Dns),
            None => false,
        };
        let challenge = if uses_dns { AcmeChallenge::Dns } else { AcmeChallenge::TlsAlpn };
        Method { provider, challenge, retry, expires: Instant::now() + lifetime }
    }
}

/// Returns the cluster's account key for the CA.
fn account_key(acme: &Acme) -> Option<String> {
    let view = acme.cluster.view();
    let mut records = view.certificates().filter(|(id, _)| id.directory == acme.id.directory);
    records.find_map(|(_, record)| record.account_key.clone())
}

/// Uses the cluster's account for a new domain. CAs limit new accounts, and many accept binding credentials only once.
pub async fn share_account(acme: &Acme) {
    let Some(key) = account_key(acme).filter(|_| acme.record().account_key.is_none()) else { return };
    let command = Command::AdvanceCertificate { id: acme.id.clone(), step: CertificateStep::Account(key) };
    if let Err(error) = acme.cluster.write(command).await {
        tracing::warn!("failed to store the ACME account for {}: {error}", acme.id.host_name);
    }
}
