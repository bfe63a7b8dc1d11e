//! Orders a certificate from the CA (RFC 8555, section 7).
//!
//! The result of each step is written to the state before the next request, so that another leader can resume the
//! order. Accounts are looked up by key, and orders by URL.

use super::certificate_cache;
use super::registration::Registration;
use super::renewal_info::certificate_identifier;
use super::schedule::renewal;
use super::transport::{AcmeHttp, TransportError};
use instant_acme::{
    Account, AuthorizationStatus, ChallengeStatus, ChallengeType, Identifier, Key, NewOrder, Order, OrderStatus,
    Problem, RetryPolicy,
};
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_config::{Acme, AcmeChallenge};
use quorumscale_dns::provider::ProviderError;
use quorumscale_state::{
    Certificate, CertificateChallenge, CertificateId, CertificateOrder, CertificateStep, Command, IssuedCertificate,
    Time, apps,
};
use quorumscale_util::reason;
use quorumscale_util::sensitive::Sensitive;
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use std::time::Duration;

/// The purpose labels for keys that are stored encrypted in the state.
const ACCOUNT_KEY: &str = "ACME account key";
pub const CERTIFICATE_KEY: &str = "certificate key";

/// How long to poll for the CA to validate the challenge, and then to issue the certificate.
const POLLING: RetryPolicy =
    RetryPolicy::new().initial_delay(Duration::from_millis(500)).backoff(1.5).timeout(Duration::from_secs(120));

/// How long to wait for all replicas to apply the challenge. The CA probably can't reach an unresponsive replica
/// anyway.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(5);

/// An error that occurred while obtaining a certificate.
#[derive(Debug, thiserror::Error)]
pub enum OrderError {
    /// No request was sent to the CA, or its response could not be stored.
    #[error(transparent)]
    Local(#[from] LocalError),
    #[error("{reason}")]
    Ca {
        reason: String,
        /// Whether the order has failed permanently.
        ends_order: bool,
        /// The delay that the CA requested before the next attempt, if any.
        retry_delay: Option<Duration>,
    },
}

/// A failure in this cluster rather than at the CA.
#[derive(Debug, thiserror::Error)]
pub enum LocalError {
    #[error(transparent)]
    Write(WriteError),
    #[error(transparent)]
    AccountKey(Box<instant_acme::Error>),
    #[error(transparent)]
    SigningRequest(rcgen::Error),
    #[error("cannot decrypt the cluster's keys")]
    ClusterKeys,
}

impl From<WriteError> for OrderError {
    fn from(error: WriteError) -> Self {
        LocalError::Write(error).into()
    }
}

/// One attempt by the leader to obtain a certificate.
pub struct OrderAttempt {
    pub cluster: Cluster,
    pub config: Acme,
    pub https: quorumscale_config::https::Https,
    pub id: CertificateId,
    pub client: AcmeHttp,
}

impl OrderAttempt {
    /// Runs the order, resuming from any stored progress, and returns the issued certificate. The caller must write the
    /// certificate to the cluster state.
    pub async fn run(&self, record: &Certificate) -> Result<IssuedCertificate, OrderError> {
        if *record == Certificate::default()
            && !self.is_for_app()
            && let Some(found) = certificate_cache::find(&self.config, &self.id, self.cluster.now()).await
        {
            let key = self.seal(CERTIFICATE_KEY, found.key.as_bytes())?;
            return Ok(self.issued(found.chain, key, found.not_after));
        }
        let account = self.account(record).await?;
        let (mut order, stored) = self.order(&account, record).await?;
        match order.state().status {
            OrderStatus::Pending => {
                let proved = self.prove(&mut order, &stored).await;
                if self.config.challenge == AcmeChallenge::Dns && self.set_record(&[]).await.is_err() && proved.is_ok()
                {
                    tracing::warn!(name = self.id.host_name, "cannot delete the challenge record");
                }
                proved?;
            }
            OrderStatus::Invalid => return Err(self.refusal(&mut order).await),
            _ => {}
        }
        let key = self.open(CERTIFICATE_KEY, &stored.key)?;
        if order.state().status == OrderStatus::Ready {
            let request = self.request(&key)?;
            order.finalize_csr(&request).await.map_err(|error| self.explain(error))?;
        }
        let chain = order.poll_certificate(&POLLING).await.map_err(|error| self.explain(error))?;
        // Check that the certificate is usable before storing it.
        let (_, not_after) =
            super::open(&self.id, &chain, &key).map_err(|error| permanent_failure(error.to_string()))?;
        Ok(self.issued(chain, stored.key, not_after))
    }

    /// Returns the account of the stored key, and creates either if necessary. Its contact is `acme_email`.
    async fn account(&self, record: &Certificate) -> Result<Account, OrderError> {
        let contact = self.config.email.as_ref().map(|email| format!("mailto:{email}"));
        let Some(sealed) = &record.account_key else {
            let key = self.store_account_key().await?;
            return self.create_account(key, contact).await;
        };
        let key = self.open(ACCOUNT_KEY, sealed)?;
        let (builder, parsed) = (Account::builder_with_http(Box::new(self.client.clone())), key_and_der(&key)?);
        let account = match builder.from_key(parsed, self.id.directory.clone()).await {
            Ok((account, _)) => account,
            // A CA may ask for a binding instead of reporting that the account doesn't exist.
            Err(instant_acme::Error::Api(problem)) if !is_transient(&problem) => {
                return self.create_account(key, contact).await;
            }
            Err(error) => return Err(self.explain(error)),
        };
        if let Some(contact) = &contact {
            account.update_contacts(&[contact]).await.map_err(|error| self.explain(error))?;
        }
        Ok(account)
    }

    /// Stores a new account key. Returns the key in the state, which is another leader's if that one came first.
    async fn store_account_key(&self) -> Result<Sensitive<Vec<u8>>, OrderError> {
        let (_, key) = Key::generate_pkcs8().map_err(|error| LocalError::AccountKey(error.into()))?;
        let sealed = self.seal(ACCOUNT_KEY, key.secret_pkcs8_der())?;
        self.write(CertificateStep::Account(sealed.clone())).await?;
        let stored = self.cluster.view().certificate(&self.id).and_then(|record| record.account_key.clone());
        self.open(ACCOUNT_KEY, &stored.unwrap_or(sealed))
    }

    async fn create_account(&self, key: Sensitive<Vec<u8>>, contact: Option<String>) -> Result<Account, OrderError> {
        let (parsed, external_account) = (key_and_der(&key)?, self.config.external_account.clone());
        let client = Registration { client: self.client.clone(), key, contact, external_account };
        match Account::builder_with_http(Box::new(client)).create_from_key(parsed, self.id.directory.clone()).await {
            Ok((account, _)) => Ok(account),
            Err(instant_acme::Error::Api(problem)) if !is_transient(&problem) => Err(self.account_refusal(&problem)),
            Err(error) => Err(self.explain(error)),
        }
    }

    fn is_for_app(&self) -> bool {
        apps::by_domain(&self.cluster.view(), &self.id.host_name).is_some()
    }

    /// Returns the order in progress, or places a new one.
    async fn order(&self, account: &Account, record: &Certificate) -> Result<(Order, CertificateOrder), OrderError> {
        if let Some(stored) = &record.order {
            let order = account.order(stored.url.clone()).await.map_err(|error| self.explain(error))?;
            tracing::info!(name = self.id.host_name, "resuming a certificate order");
            return Ok((order, stored.clone()));
        }
        let offered: Vec<_> = account.profiles().map(|profile| profile.name).collect();
        if let Some(name) = self.config.profile.as_ref().filter(|name| !offered.contains(&name.as_str())) {
            return Err(permanent_failure(format!(
                "the CA has no profile {name:?}: remove acme_profile, or use one of {offered:?}"
            )));
        }
        let key = quorumscale_util::tls::generate_key().map_err(LocalError::SigningRequest)?;
        let key = self.seal(CERTIFICATE_KEY, Sensitive::new(key.serialize_pem()).as_bytes())?;
        let names =
            [self.id.host_name.parse().map_or_else(|_| Identifier::Dns(self.id.host_name.clone()), Identifier::Ip)];
        let order = self.place(account, &names, record).await.map_err(|error| self.explain(error))?;
        let stored = CertificateOrder { url: order.url().into(), key, challenge: None };
        self.write(CertificateStep::Ordered(stored.clone())).await?;
        tracing::info!(name = self.id.host_name, directory = self.id.directory, "ordered a certificate");
        Ok((order, stored))
    }

    /// Places an order. A renewal references the certificate that it replaces (RFC 9773, section 5), because CAs exempt
    /// such orders from their rate limits. If the CA rejects the reference (because the certificate was already
    /// replaced, or belongs to another account), places an order without the reference.
    async fn place(
        &self,
        account: &Account,
        names: &[Identifier],
        record: &Certificate,
    ) -> Result<Order, instant_acme::Error> {
        let new = || self.config.profile.iter().fold(NewOrder::new(names), |order, name| order.profile(name));
        if let Some(replaced) = record.issued.as_ref().and_then(|issued| certificate_identifier(&issued.chain)) {
            match account.new_order(&new().replaces(replaced)).await {
                Err(instant_acme::Error::Api(problem)) if is_transient(&problem) => return Err(problem.into()),
                // The CA has not rejected anything, and an order without the reference counts against its limits.
                Err(instant_acme::Error::Other(error)) if error.is::<TransportError>() => {
                    return Err(instant_acme::Error::Other(error));
                }
                Err(error) => {
                    tracing::debug!(%error, "the CA rejected the replacement order, placing a new order instead")
                }
                placed => return placed,
            }
        }
        account.new_order(&new()).await
    }

    /// Proves control of the hostname by distributing the challenge response to every replica and then asking the CA to
    /// validate it.
    async fn prove(&self, order: &mut Order, stored: &CertificateOrder) -> Result<(), OrderError> {
        let kind = match self.config.challenge {
            AcmeChallenge::Http(_) => ChallengeType::Http01,
            AcmeChallenge::TlsAlpn => ChallengeType::TlsAlpn01,
            AcmeChallenge::Dns => ChallengeType::Dns01,
        };
        let mut authorizations = order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let mut authorization = authorization.map_err(|error| self.explain(error))?;
            if authorization.status != AuthorizationStatus::Pending {
                continue;
            }
            let Some(mut challenge) = authorization.challenge(kind.clone()) else {
                return Err(permanent_failure(format!("the CA does not offer {}", self.challenge_name())));
            };
            let answer = challenge.key_authorization().as_str().to_owned();
            let pending = CertificateChallenge { token: challenge.token.clone(), answer };
            self.write(CertificateStep::Ordered(CertificateOrder { challenge: Some(pending), ..stored.clone() }))
                .await?;
            self.cluster.applied_everywhere(REPLICATION_TIMEOUT).await;
            if self.config.challenge == AcmeChallenge::Dns {
                self.set_record(&[challenge.key_authorization().dns_value()]).await?;
            }
            if challenge.status == ChallengeStatus::Pending {
                match challenge.set_ready().await {
                    Err(instant_acme::Error::Api(problem)) if is_transient(&problem) => {
                        return Err(self.explain(problem.into()));
                    }
                    // The previous leader may have started validation, and the CA may have finished it. The order's
                    // status has the result.
                    Ok(()) | Err(instant_acme::Error::Api(_)) => {}
                    Err(error) => return Err(self.explain(error)),
                }
            }
        }
        match order.poll_ready(&POLLING).await {
            Ok(OrderStatus::Ready) => Ok(()),
            Ok(_) => Err(self.refusal(order).await),
            Err(_) if order.state().status == OrderStatus::Invalid => Err(self.refusal(order).await),
            Err(error) => Err(self.explain(error)),
        }
    }

    /// Replaces the challenge record at the DNS provider, and waits until the CA would find it.
    async fn set_record(&self, values: &[String]) -> Result<(), OrderError> {
        let failure = |reason, retry_delay| OrderError::Ca { reason, ends_order: false, retry_delay };
        let failed =
            |error: ProviderError| failure(error.to_string(), Some(error.retry_after()).filter(|it| !it.is_zero()));
        let provider = self
            .https
            .provider
            .as_ref()
            .ok_or_else(|| failure("DNS-01 needs the setting dns.challenge.provider".into(), None))?;
        let name = format!("_acme-challenge.{}", self.id.host_name);
        provider.replace(&name, "TXT", values).await.map_err(failed)?;
        let Some(value) = values.first() else { return Ok(()) };
        provider.wait_for(&name, value).await.map_err(failed)
    }

    /// Returns the reason that validation failed. The reason is read from the challenge, because the order may omit it.
    async fn refusal(&self, order: &mut Order) -> OrderError {
        let problem = order.state().error.clone();
        let mut authorizations = order.authorizations();
        while let Some(Ok(authorization)) = authorizations.next().await {
            if let Some(problem) = authorization.challenges.iter().find_map(|challenge| challenge.error.as_ref()) {
                return permanent_failure(self.describe(problem));
            }
        }
        permanent_failure(
            problem
                .map_or("the CA rejected the order without giving a reason".into(), |problem| self.describe(&problem)),
        )
    }

    /// Returns the certificate signing request.
    fn request(&self, key: &[u8]) -> Result<Vec<u8>, OrderError> {
        let key = KeyPair::from_pem(&String::from_utf8_lossy(key)).map_err(LocalError::SigningRequest)?;
        let mut params = CertificateParams::new([self.id.host_name.clone()]).map_err(LocalError::SigningRequest)?;
        params.distinguished_name = DistinguishedName::new();
        Ok(params.serialize_request(&key).map_err(LocalError::SigningRequest)?.der().to_vec())
    }

    /// Builds the certificate record to store in the state. `key` is encrypted.
    fn issued(&self, chain: String, key: String, not_after: Time) -> IssuedCertificate {
        let renew_at = renewal(self.cluster.now(), not_after, rand::random());
        IssuedCertificate { chain, key, not_after, renew_at }
    }

    async fn write(&self, step: CertificateStep) -> Result<(), WriteError> {
        self.cluster.write(Command::AdvanceCertificate { id: self.id.clone(), step }).await.map(drop)
    }

    fn seal(&self, purpose: &str, plain: &[u8]) -> Result<String, OrderError> {
        self.cluster.seal(purpose, plain).ok_or(OrderError::Local(LocalError::ClusterKeys))
    }

    fn open(&self, purpose: &'static str, sealed: &str) -> Result<Sensitive<Vec<u8>>, OrderError> {
        self.cluster.unseal(purpose, sealed).ok_or(OrderError::Local(LocalError::ClusterKeys))
    }

    // Error handling.

    fn explain(&self, error: instant_acme::Error) -> OrderError {
        let (reason, ends_order) = match &error {
            instant_acme::Error::Api(problem) => (self.describe(problem), !is_transient(problem)),
            instant_acme::Error::Timeout(_) => ("timed out waiting for the CA".into(), false),
            error => {
                let (directory, error) = (&self.id.directory, reason::quote(error, &[]));
                (format!("every replica must be able to reach {directory} and trust its certificate ({error})"), false)
            }
        };
        // A CA that is slow to validate or issue names the time of the next poll.
        let next_poll = match error {
            instant_acme::Error::Timeout(next) => {
                next.map(|it| it.saturating_duration_since(std::time::Instant::now()))
            }
            _ => None,
        };
        OrderError::Ca { reason, ends_order, retry_delay: self.client.retry_delay().max(next_poll) }
    }

    /// Explains why the CA refused to create an account. CAs use general types such as "malformed" for a missing contact
    /// or a used binding, so the remedy then has every setting that can be the cause.
    fn account_refusal(&self, problem: &Problem) -> OrderError {
        let contact = match &self.config.email {
            Some(email) => format!("check acme_email ({email})"),
            None => "set acme_email".into(),
        };
        let remedy = match (kind(problem), &self.config.external_account) {
            ("invalidContact" | "unsupportedContact", _) => contact,
            ("externalAccountRequired", None) => return permanent_failure(self.describe(problem)),
            (_, Some(_)) => {
                format!("{contact}, or get a new acme_eab_kid and acme_eab_hmac_key, which many CAs accept only once")
            }
            (_, None) => format!("{contact}, or check acme_url"),
        };
        let reason = format!("{remedy} (the CA refused to create an account: {})", quote(problem));
        OrderError::Ca { reason, ends_order: true, retry_delay: self.client.retry_delay() }
    }

    fn describe(&self, problem: &Problem) -> String {
        let name = &self.id.host_name;
        let remedy = match (kind(problem), self.config.challenge) {
            ("unauthorized" | "incorrectResponse" | "dns", AcmeChallenge::Dns) => {
                format!("public DNS must serve _acme-challenge.{name} from dns.challenge.provider")
            }
            ("connection" | "unauthorized" | "incorrectResponse" | "tls", AcmeChallenge::Http(listener)) => {
                format!(
                    "port 80 of every address of {name} must reach tls_letsencrypt_listen ({listener}) on a replica"
                )
            }
            ("connection" | "unauthorized" | "incorrectResponse" | "tls", AcmeChallenge::TlsAlpn) => {
                let listener = if self.is_for_app() { "the ingress" } else { "listen_addr" };
                format!(
                    "port 443 of every address of {name} must reach {listener} on a replica, without a \
                     TLS-terminating proxy"
                )
            }
            ("dns", _) => format!("{name} must resolve in public DNS"),
            ("caa" | "rejectedIdentifier", _) => {
                let source = if self.is_for_app() { "the application's domain" } else { "tls_letsencrypt_hostname" };
                format!("the CA will not issue a certificate for {name}: check {source}, its CAA records and acme_url")
            }
            ("rateLimited", _) => "the rate limit will reset automatically".into(),
            ("externalAccountRequired", _) => {
                "this CA requires external account binding: get credentials from it, and set acme_eab_kid and \
                 acme_eab_hmac_key"
                    .into()
            }
            ("invalidContact" | "unsupportedContact", _) => "check acme_email".into(),
            _ => return format!("the CA returned {}", quote(problem)),
        };
        format!("{remedy} (the CA returned {})", quote(problem))
    }

    fn challenge_name(&self) -> &'static str {
        match self.config.challenge {
            AcmeChallenge::TlsAlpn if self.is_for_app() => "TLS-ALPN-01: set dns.challenge.provider to use DNS-01",
            AcmeChallenge::Dns if self.is_for_app() => "DNS-01: set acme_url to a CA that does",
            AcmeChallenge::Http(_) => "HTTP-01: set tls_letsencrypt_challenge_type to TLS-ALPN-01",
            AcmeChallenge::TlsAlpn => "TLS-ALPN-01: set tls_letsencrypt_challenge_type to HTTP-01",
            AcmeChallenge::Dns => "DNS-01: set tls_letsencrypt_challenge_type to HTTP-01",
        }
    }
}

/// Returns the account key both parsed and DER-encoded, because `instant_acme` requires both forms.
fn key_and_der(key: &[u8]) -> Result<(Key, PrivateKeyDer<'static>), LocalError> {
    let der = PrivatePkcs8KeyDer::from(key.to_vec());
    let parsed = Key::from_pkcs8_der(der.clone_key()).map_err(|error| LocalError::AccountKey(error.into()))?;
    Ok((parsed, PrivateKeyDer::Pkcs8(der)))
}

/// Returns true if the CA's error is temporary (HTTP 429 or 5xx).
fn is_transient(problem: &Problem) -> bool {
    problem.status.is_some_and(|status| status == 429 || status >= 500)
}

fn kind(problem: &Problem) -> &str {
    let kind = problem.r#type.as_deref().unwrap_or_default();
    kind.strip_prefix("urn:ietf:params:acme:error:").unwrap_or(kind)
}

/// Returns the CA's own words. The cause is often only in a subproblem.
fn quote(problem: &Problem) -> String {
    let details = problem.detail.iter().chain(problem.subproblems.iter().filter_map(|it| it.detail.as_ref()));
    let kind = Some(kind(problem)).filter(|kind| !kind.is_empty()).map(|kind| format!("{kind:?}"));
    let parts = Vec::from_iter(kind.as_deref().into_iter().chain(details.map(|it| it.trim_end_matches('.'))));
    if parts.is_empty() { "no details".into() } else { reason::quote(parts.join(": "), &[]) }
}

/// Returns an error that abandons the order.
fn permanent_failure(reason: String) -> OrderError {
    OrderError::Ca { reason, ends_order: true, retry_delay: None }
}
