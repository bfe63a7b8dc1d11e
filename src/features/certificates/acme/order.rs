//! Orders a certificate from the CA (RFC 8555, section 7).
//!
//! The result of each step is written to the state before the next request, so that another leader can resume the
//! order. Accounts are looked up by key, and orders by URL.

use super::certificate_cache;
use super::renewal_info::certificate_identifier;
use super::schedule::renewal;
use super::transport::{AcmeHttp, TransportError};
use instant_acme::{
    Account, AccountBuilder, AuthorizationStatus, ChallengeStatus, ChallengeType, ExternalAccountKey, Identifier, Key,
    NewAccount, NewOrder, Order, OrderStatus, Problem, RetryPolicy,
};
use quorumscale_cluster::{Cluster, Unavailable, WriteError};
use quorumscale_config::{Acme, AcmeChallenge};
use quorumscale_dns::provider::ProviderError;
use quorumscale_state::{
    Certificate, CertificateChallenge, CertificateId, CertificateOrder, CertificateStep, Command, IssuedCertificate,
    Time, apps,
};
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::{boxed, reason};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use std::time::Duration;

/// The purpose labels for keys that are stored encrypted in the state.
const ACCOUNT_KEY: &str = "ACME account key";
pub const CERTIFICATE_KEY: &str = "certificate key";

/// How long to poll for the CA to validate the challenge, and then to issue the certificate.
const POLLING: RetryPolicy =
    RetryPolicy::new().initial_delay(Duration::from_millis(500)).backoff(1.5).timeout(Duration::from_secs(120));

/// The delay between attempts to store a new account key.
const STORE_RETRY: Duration = Duration::from_secs(5);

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
    #[error("another leader created an account first, which the next attempt will use")]
    Superseded,
    #[error(transparent)]
    Task(tokio::task::JoinError),
}

impl From<WriteError> for OrderError {
    fn from(error: WriteError) -> Self {
        LocalError::Write(error).into()
    }
}

/// One attempt by the leader to obtain a certificate.
#[derive(Clone)]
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

    /// Returns the account of the stored key, or creates one. Either way, its contact is `acme_email`.
    async fn account(&self, record: &Certificate) -> Result<Account, OrderError> {
        let contact = self.config.email.as_ref().map(|email| format!("mailto:{email}"));
        let Some(account) = self.stored_account(record).await? else {
            return self.create_account(record, contact).await;
        };
        if let Some(contact) = &contact {
            account.update_contacts(&[contact]).await.map_err(|error| self.explain(error))?;
        }
        Ok(account)
    }

    /// Looks up the account of the stored key. Returns `None` if there is no key, or if the CA does not know it.
    async fn stored_account(&self, record: &Certificate) -> Result<Option<Account>, OrderError> {
        let Some(sealed) = &record.account_key else { return Ok(None) };
        let key =
            key_and_der(&self.open(ACCOUNT_KEY, sealed)?).map_err(|error| LocalError::AccountKey(error.into()))?;
        match self.builder().from_key(key, self.id.directory.clone()).await {
            Ok((account, _)) => Ok(Some(account)),
            // Earlier releases stored the key first, even if the CA then refused to create the account.
            Err(instant_acme::Error::Api(problem)) if kind(&problem) == "accountDoesNotExist" => Ok(None),
            Err(error) => Err(self.explain(error)),
        }
    }

    /// Creates an account and stores its key. The library sends a contact or a binding only with a key that it
    /// generates itself, so the key cannot be stored first.
    ///
    /// The binding credentials may work only once. The work therefore runs in its own task, which continues when a
    /// leader change cancels the attempt.
    async fn create_account(&self, record: &Certificate, contact: Option<String>) -> Result<Account, OrderError> {
        let (attempt, replaced) = (self.clone(), record.account_key.clone());
        let task = boxed::spawn(async move {
            let contact = contact.as_deref();
            let new =
                NewAccount { contact: contact.as_slice(), terms_of_service_agreed: true, only_return_existing: false };
            let external_account = attempt.config.external_account.as_ref();
            let binding = external_account.map(|known| ExternalAccountKey::new(known.key_id.clone(), &known.hmac_key));
            let created = attempt.builder().create(&new, attempt.id.directory.clone(), binding.as_ref()).await;
            let (account, credentials) = created.map_err(|error| match error {
                instant_acme::Error::Api(problem) if !is_transient(&problem) => attempt.account_refusal(&problem),
                error => attempt.explain(error),
            })?;
            let key = attempt.seal(ACCOUNT_KEY, credentials.private_key().secret_pkcs8_der())?;
            attempt.store_account_key(&key, replaced.as_deref()).await.map(|()| account)
        });
        task.await.map_err(LocalError::Task)?
    }

    /// Stores a new account key, and retries for as long as an outage lasts.
    async fn store_account_key(&self, key: &str, replaced: Option<&str>) -> Result<(), OrderError> {
        loop {
            match self.try_to_store_account_key(key, replaced).await {
                Err(OrderError::Local(LocalError::Write(WriteError::Unavailable(
                    error @ (Unavailable::NoQuorum
                    | Unavailable::Timeout(_)
                    | Unavailable::Refused(_)
                    | Unavailable::Behind(_)),
                )))) => {
                    tracing::warn!(%error, "the new ACME account key is not stored yet: keep this replica running");
                    tokio::time::sleep(STORE_RETRY).await;
                }
                result => return result,
            }
        }
    }

    /// Gives way to a key that another leader has stored, because an order may depend on it. The check and the write
    /// are not atomic, which at worst fails one order.
    async fn try_to_store_account_key(&self, key: &str, replaced: Option<&str>) -> Result<(), OrderError> {
        let view = self.cluster.linearizable().await.map_err(WriteError::Unavailable)?;
        let record = view.certificate(&self.id);
        match record.and_then(|record| record.account_key.as_deref()) {
            stored if stored == replaced => self.write(CertificateStep::Account(key.into())).await?,
            Some(stored) if stored == key => {}
            _ => return Err(LocalError::Superseded.into()),
        }
        // The CA may have refused the next leader, because this account used up the binding credentials.
        if record.is_some_and(|record| record.trouble.is_some()) {
            self.write(CertificateStep::TryNow).await?;
        }
        Ok(())
    }

    fn is_for_app(&self) -> bool {
        apps::by_domain(&self.cluster.view(), &self.id.host_name).is_some()
    }

    fn builder(&self) -> AccountBuilder {
        Account::builder_with_http(Box::new(self.client.clone()))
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
        let key = KeyPair::generate().map_err(LocalError::SigningRequest)?;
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
fn key_and_der(key: &[u8]) -> Result<(Key, PrivateKeyDer<'static>), instant_acme::Error> {
    let der = PrivatePkcs8KeyDer::from(key.to_vec());
    Ok((Key::from_pkcs8_der(der.clone_key())?, PrivateKeyDer::Pkcs8(der)))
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
