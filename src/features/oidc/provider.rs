//! The client for an identity provider: discovery, signing keys, token requests and UserInfo.

use super::claims::{ClaimError, Claims, ExpectedClaims};
use super::excerpt;
use super::grant_error::{ErrorResponse, GrantError, response_fields};
use arc_swap::ArcSwapOption;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use futures::FutureExt;
use http::Uri;
use quorumscale_jwt::discovery::{Discovery, FetchError, discover, fetch_keys, follow, url};
use quorumscale_jwt::{KeyCache, OutagePolicy, TokenError, VerifyError};
use quorumscale_state::Time;
use quorumscale_util::backoff::Backoff;
use quorumscale_util::http_client::{HttpClient, HttpError, HttpRequest, HttpResponse, Refusal, RequestLimits};
use quorumscale_util::sensitive::Sensitive;
use serde::{Deserialize, Deserializer};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

/// Tokens come directly from the provider's token endpoint, so old keys are safe to use. Callbacks are rate-limited, so
/// each one may retry a failed fetch.
const KEY_OUTAGE: OutagePolicy = OutagePolicy { retry_delay: Duration::ZERO, max_age: Duration::MAX };
/// The initial and maximum backoff between discovery attempts.
const RETRY: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(120));
/// The interval between discovery attempts while someone wants to log in, unless the provider asks for more.
const URGENT_RETRY: Duration = Duration::from_secs(10);
/// How often the provider's metadata is refreshed.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(6 * 3600);

/// The limits of each request. The largest responses are profiles with an embedded picture and large key sets.
const LIMITS: RequestLimits = RequestLimits { time: Duration::from_secs(10), body: 1 << 20 };
/// Refreshes run in the background and get a longer timeout, because abandoning a response loses its rotated token.
const REFRESH_LIMITS: RequestLimits = RequestLimits { time: Duration::from_secs(30), ..LIMITS };

// The names of the endpoints in errors.
const DISCOVERY: &str = "discovery";
const TOKEN: &str = "token";
const USER_INFO: &str = "UserInfo";

/// An identity provider, which may not have been discovered yet.
pub struct Provider {
    issuer: String,
    http: Arc<HttpClient>,
    refresh_http: HttpClient,
    metadata: ArcSwapOption<Metadata>,
    /// The reason why the last attempt at discovery failed, if it did.
    discovery_failure: ArcSwapOption<String>,
    /// Notified when something needs the metadata before it is known.
    is_wanted: Notify,
    keys: KeyCache,
}

/// The provider's metadata (OpenID Connect Discovery, section 3).
#[derive(Debug, Deserialize)]
pub struct Metadata {
    #[serde(deserialize_with = "url")]
    pub authorization_endpoint: Uri,
    #[serde(deserialize_with = "url")]
    token_endpoint: Uri,
    #[serde(default, deserialize_with = "some_url")]
    userinfo_endpoint: Option<Uri>,
    #[serde(deserialize_with = "url")]
    jwks_uri: Uri,
    /// A list, but some providers send a single name.
    #[serde(default)]
    token_endpoint_auth_methods_supported: serde_json::Value,
    #[serde(default)]
    id_token_signing_alg_values_supported: Vec<String>,
    /// Parsed leniently, because logins work without it.
    #[serde(default)]
    pub scopes_supported: serde_json::Value,
    #[serde(default)]
    pub authorization_response_iss_parameter_supported: bool,
    /// Parsed leniently, because logins work without it.
    #[serde(default)]
    code_challenge_methods_supported: serde_json::Value,
}

impl Metadata {
    /// Treats null and empty fields as missing. Providers send them for features that they lack.
    fn parse(document: &[u8]) -> Result<Self, serde_json::Error> {
        let mut fields: serde_json::Map<String, serde_json::Value> = serde_json::from_slice(document)?;
        fields.retain(|_, value| !value.is_null() && value.as_str() != Some(""));
        serde_json::from_value(serde_json::Value::Object(fields))
    }

    pub(super) fn offers_s256(&self) -> bool {
        self.code_challenge_methods_supported.as_array().is_some_and(|methods| methods.iter().any(|it| it == "S256"))
    }
}

/// An error from a request to the provider.
#[derive(Debug, thiserror::Error)]
pub enum ProviderError {
    #[error("the identity provider cannot be reached: {}", excerpt(.0))]
    Unreachable(#[from] HttpError),
    #[error("identity provider discovery has not completed")]
    NotFound,
    #[error("bad response from the identity provider's {endpoint} endpoint: {}", excerpt(.reason))]
    BadResponse { endpoint: &'static str, reason: String },
    #[error("the identity provider's {endpoint} endpoint {} returned {refusal}", excerpt(.url))]
    Status { endpoint: &'static str, url: String, refusal: Refusal },
    #[error("token request failed: {0}")]
    Refused(GrantError),
    #[error("invalid token from the identity provider: {}", excerpt(.0))]
    Token(#[from] TokenError),
    #[error("invalid token from the identity provider: {}", excerpt(.0))]
    Claims(#[from] ClaimError),
}

impl From<FetchError> for ProviderError {
    fn from(error: FetchError) -> Self {
        let (endpoint, reason) = match error {
            FetchError::Unreachable(error) => return Self::Unreachable(error),
            FetchError::Interrupted => return Self::NotFound,
            FetchError::Status { endpoint, url, refusal } => return Self::Status { endpoint, url, refusal },
            FetchError::Malformed { endpoint, error } => (endpoint, error.to_string()),
            FetchError::OtherIssuer(issuer) => {
                (DISCOVERY, format!("the provider's issuer is {issuer:?}: set oidc.issuer to exactly that value"))
            }
            FetchError::InvalidUrl(_) | FetchError::InsecureKeys => (DISCOVERY, error.to_string()),
        };
        Self::BadResponse { endpoint, reason }
    }
}

impl ProviderError {
    fn status(endpoint: &'static str, url: &Uri, reply: &HttpResponse) -> Self {
        Self::Status { endpoint, url: url.to_string(), refusal: reply.refusal() }
    }

    /// Returns the delay that the provider has asked for, which can be zero, if it wants fewer requests.
    pub(super) fn requested_delay(&self) -> Option<Duration> {
        let Self::Status { refusal, .. } = self else { return None };
        refusal.asks_to_wait().then_some(refusal.retry_after)
    }

    /// Returns the message for an admin, with the settings to check if they are known.
    pub(super) fn for_admin(&self) -> String {
        match self {
            Self::Refused(GrantError::Rejected(response)) if response.rejects_client() => {
                format!("{self}: check the client ID, the client secret and the redirect URI at the provider")
            }
            Self::Status { .. } if self.is_transient() => self.to_string(),
            Self::Status { endpoint: USER_INFO, .. } => {
                format!("{self}: check oidc.scope, and that the provider lets this client read profiles")
            }
            Self::Unreachable(_)
            | Self::NotFound
            | Self::BadResponse { endpoint: DISCOVERY, .. }
            | Self::Status { endpoint: DISCOVERY, .. } => {
                format!("{self}: check the issuer URL")
            }
            _ => self.to_string(),
        }
    }

    /// Returns true if the provider rejected the code or refresh token itself (RFC 6749, section 5.2).
    pub fn is_invalid_grant(&self) -> bool {
        matches!(self, Self::Refused(GrantError::Rejected(response)) if response.is_invalid_grant())
    }

    /// Returns the code of a refusal other than `invalid_grant` that can be about the user, but can have other causes.
    pub(super) fn unclear_code(&self) -> Option<&str> {
        let Self::Refused(GrantError::Rejected(response)) = self else { return None };
        (response.may_be_about_user() && !response.is_invalid_grant()).then_some(&response.error)
    }

    /// Returns true for an error that looks like an outage, but that is a refusal if it affects only one user. Dex
    /// responds with status 500 when its directory has deleted the user, and a proxy can hide a refusal's body.
    pub(super) fn is_ambiguous(&self) -> bool {
        matches!(self, Self::Refused(GrantError::Rejected(_)))
            || matches!(self, Self::Status { endpoint: TOKEN, refusal, .. } if refusal.status == 500 && !refusal.asks_to_wait())
    }

    /// Returns true if a code exchange may have failed because of the requested scope. Keycloak checks only then whether
    /// the user may have offline access.
    pub(super) fn may_be_about_scope(&self) -> bool {
        matches!(self, Self::Refused(GrantError::Rejected(it)) if !it.is_invalid_grant() && it.error != "invalid_client")
    }

    /// Returns true if UserInfo rejected an access token, as it does once the user has been disabled.
    pub(super) fn is_user_info_refusal(&self) -> bool {
        matches!(self, Self::Status { endpoint: USER_INFO, refusal, .. } if matches!(refusal.status.as_u16(), 401 | 403))
            && !self.is_transient()
    }

    /// Returns true if the error is transient.
    pub(super) fn is_transient(&self) -> bool {
        match self {
            Self::Unreachable(_) | Self::NotFound => true,
            Self::Status { refusal, .. } => is_transient(refusal),
            Self::BadResponse { .. } | Self::Refused(_) | Self::Token(_) | Self::Claims(_) => false,
        }
    }
}

fn is_transient(refusal: &Refusal) -> bool {
    matches!(refusal.status.as_u16(), 408 | 500..) || refusal.asks_to_wait()
}

/// This server's client credentials and settings.
pub struct ProviderClient<'a> {
    pub id: &'a str,
    pub secret: &'a Sensitive<String>,
    pub groups_claim: &'a str,
}

/// The parameters of an authorization code exchange.
pub struct Exchange<'a> {
    pub code: &'a str,
    pub redirect_uri: &'a str,
    /// `None` if the login started without PKCE.
    pub verifier: Option<&'a str>,
    pub nonce: &'a str,
    pub now: Time,
}

#[derive(Deserialize)]
pub struct Tokens {
    #[serde(default, deserialize_with = "secret")]
    pub refresh_token: Sensitive<String>,
    #[serde(default, deserialize_with = "secret")]
    id_token: Sensitive<String>,
    #[serde(default, deserialize_with = "secret")]
    access_token: Sensitive<String>,
    /// The granted scopes, if they differ from the requested ones (RFC 6749, section 5.1).
    #[serde(default)]
    pub scope: serde_json::Value,
}

impl Provider {
    pub fn new(issuer: &str) -> Self {
        Self::with_clients(issuer, HttpClient::new)
    }

    /// Creates a provider whose HTTP clients come from `client`.
    pub fn with_clients(issuer: &str, client: impl Fn(RequestLimits) -> HttpClient) -> Self {
        Self {
            issuer: issuer.into(),
            http: Arc::new(client(LIMITS).exempt_from_gate()),
            // A copy of the cluster would spend the tokens that production needs.
            refresh_http: client(REFRESH_LIMITS),
            metadata: ArcSwapOption::empty(),
            discovery_failure: ArcSwapOption::empty(),
            is_wanted: Notify::new(),
            keys: KeyCache::new(issuer, KEY_OUTAGE),
        }
    }

    /// Returns the provider's metadata, or `None` if discovery has not succeeded yet.
    pub fn metadata(&self) -> Option<Arc<Metadata>> {
        let metadata = self.metadata.load_full();
        if metadata.is_none() {
            self.is_wanted.notify_one();
        }
        metadata
    }

    /// Returns the reason why logins are unavailable, if discovery has only failed so far.
    pub fn discovery_failure(&self) -> Option<Arc<String>> {
        self.discovery_failure.load_full().filter(|_| self.metadata.load().is_none())
    }

    /// Retries discovery until it succeeds or `time_limit` elapses.
    pub async fn find_within(&self, time_limit: Duration) -> Result<(), ProviderError> {
        let deadline = Instant::now() + time_limit;
        let mut backoff = Backoff::new(RETRY.0, URGENT_RETRY);
        loop {
            let discovered = tokio::time::timeout_at(deadline, self.discover()).await;
            let Err(error) = discovered.map_err(|_| ProviderError::NotFound)? else { return Ok(()) };
            let delay = backoff.next_delay(error.requested_delay().unwrap_or_default());
            if Instant::now() + delay >= deadline {
                return Err(error);
            }
            tokio::time::sleep(delay).await;
        }
    }

    /// Retries discovery until it succeeds, and then refreshes the metadata periodically. Never returns.
    pub async fn follow(&self) {
        let mut backoff = Backoff::new(RETRY.0, RETRY.1);
        loop {
            match self.discover().await {
                Ok(()) => {
                    backoff.reset();
                    tokio::time::sleep(DISCOVERY_INTERVAL).await;
                }
                Err(error) => {
                    let known = self.metadata.load().is_some();
                    tracing::warn!(issuer = self.issuer, %error, known, "OIDC discovery failed");
                    self.discovery_failure.store(Some(error.for_admin().into()));
                    let requested = error.requested_delay().unwrap_or_default();
                    let is_urgent = async {
                        tokio::time::sleep(URGENT_RETRY.max(requested)).await;
                        self.is_wanted.notified().await;
                    };
                    _ = tokio::time::timeout(backoff.next_delay(requested), is_urgent).await;
                }
            }
        }
    }

    async fn discover(&self) -> Result<(), ProviderError> {
        let bad_response = |reason: String| ProviderError::BadResponse { endpoint: DISCOVERY, reason };
        let Discovery { document, .. } = discover(&self.http, &self.issuer).await?;
        let metadata = Metadata::parse(&document).map_err(|e| bad_response(e.to_string()))?;
        if self.issuer.starts_with("https://") && metadata.token_endpoint.scheme_str() != Some("https") {
            return Err(bad_response("token_endpoint must use HTTPS".into()));
        }
        if self.metadata.load().is_none() {
            tracing::info!(issuer = self.issuer, "OIDC discovery succeeded");
        }
        self.metadata.store(Some(Arc::new(metadata)));
        Ok(())
    }

    /// Checks the signing keys and the client's credentials, as far as that is possible without a user. A provider
    /// normally authenticates the client before it looks at the code, so a made-up code is enough.
    pub(super) async fn check(&self, client: &ProviderClient<'_>, redirect_uri: &str) -> Result<(), ProviderError> {
        let metadata = self.metadata().ok_or(ProviderError::NotFound)?;
        fetch_keys(&self.http, &metadata.jwks_uri).await?;
        let grant = made_up_grant(redirect_uri);
        let mut use_basic_auth = metadata.supports_basic_auth() && !client.secret.is_empty();
        loop {
            let (form, authorization) = token_request(client, &grant, use_basic_auth);
            let authorization = authorization.as_ref().map(|text| text.as_str());
            let request = HttpRequest { url: &metadata.token_endpoint, authorization, form: Some(&form) };
            let reply = self.http.ask(request).await?;
            let response = error_of(&reply);
            if !response.rejects_client() {
                return Ok(());
            }
            // Like a login, try the secret in the form too.
            if !std::mem::take(&mut use_basic_auth) {
                return Err(ProviderError::Refused(GrantError::Rejected(response)));
            }
        }
    }

    /// Returns the code with which the provider refuses a request that involves no user. A refresh that fails with the
    /// same code is not about its user either.
    pub(super) async fn code_without_user(
        &self,
        client: &ProviderClient<'_>,
        redirect_uri: &str,
    ) -> Result<String, ProviderError> {
        let metadata = self.metadata().ok_or(ProviderError::NotFound)?;
        match redeem(&self.refresh_http, &metadata, client, &made_up_grant(redirect_uri)).await {
            Err(ProviderError::Refused(GrantError::Rejected(response))) => Ok(response.error),
            other => other.map(|_| String::new()),
        }
    }

    /// Exchanges an authorization code for tokens, and returns them with the ID token's claims.
    pub(super) async fn exchange(
        &self,
        client: &ProviderClient<'_>,
        exchange: &Exchange<'_>,
    ) -> Result<(Claims, Tokens), ProviderError> {
        if self.metadata().is_none() {
            // This replica has just started, and another one redirected the browser to the provider.
            self.discover().await?;
        }
        let metadata = self.metadata().ok_or(ProviderError::NotFound)?;
        let mut grant = vec![
            ("grant_type", "authorization_code"),
            ("code", exchange.code),
            ("redirect_uri", exchange.redirect_uri),
        ];
        grant.extend(exchange.verifier.map(|verifier| ("code_verifier", verifier)));
        let tokens = redeem(&self.http, &metadata, client, &grant).await?;
        if tokens.id_token.is_empty() {
            return Err(ProviderError::Refused(GrantError::MissingIdToken));
        }
        let content = self.verify(&metadata, &tokens.id_token).await?;
        let expected = ExpectedClaims {
            issuer: &self.issuer,
            client_id: client.id,
            nonce: Some(exchange.nonce),
            groups_claim: client.groups_claim,
            now: exchange.now,
        };
        Ok((Claims::of_id_token(&content, &expected)?, tokens))
    }

    /// Exchanges a refresh token for new tokens.
    pub async fn refresh(&self, client: &ProviderClient<'_>, token: &str) -> Result<Tokens, ProviderError> {
        let metadata = self.metadata().ok_or(ProviderError::NotFound)?;
        redeem(&self.refresh_http, &metadata, client, &[("grant_type", "refresh_token"), ("refresh_token", token)])
            .await
    }

    /// Returns the claims for `subject` after a refresh. The response may lack an ID token (OpenID Connect Core,
    /// section 12.2).
    pub async fn refreshed_claims(
        &self,
        client: &ProviderClient<'_>,
        tokens: &Tokens,
        subject: &str,
        now: Time,
    ) -> Result<Claims, ProviderError> {
        let metadata = self.metadata().ok_or(ProviderError::NotFound)?;
        let claims = if !tokens.id_token.is_empty() {
            let expected = ExpectedClaims {
                issuer: &self.issuer,
                client_id: client.id,
                nonce: None,
                groups_claim: client.groups_claim,
                now,
            };
            Claims::of_id_token(&self.verify(&metadata, &tokens.id_token).await?, &expected)?
        } else if metadata.userinfo_endpoint.is_some() && !tokens.access_token.is_empty() {
            Claims { issuer: self.issuer.clone(), subject: subject.into(), lacks_id_token: true, ..Claims::default() }
        } else {
            return Err(ProviderError::Refused(GrantError::MissingClaims));
        };
        if claims.subject != subject {
            return Err(ClaimError::Subject.into());
        }
        self.complete(client, tokens, claims).await
    }

    /// Adds UserInfo claims to the claims of an ID token.
    pub(super) async fn complete(
        &self,
        client: &ProviderClient<'_>,
        tokens: &Tokens,
        mut claims: Claims,
    ) -> Result<Claims, ProviderError> {
        let metadata = self.metadata().ok_or(ProviderError::NotFound)?;
        match self.add_user_info(&metadata, client, &tokens.access_token, &mut claims).await {
            Ok(()) => Ok(claims),
            // Continuing could create a user without the email address or groups that the policy matches on.
            Err(error) if error.is_transient() || claims.email.is_empty() => Err(error),
            Err(error) => {
                tracing::warn!(issuer = self.issuer, %error, "UserInfo request failed; using only the ID token's claims");
                Ok(Claims { is_partial: true, ..claims })
            }
        }
    }

    /// Verifies a token with the cached keys, and retries with fresh keys if that fails.
    async fn verify(&self, metadata: &Metadata, token: &str) -> Result<Vec<u8>, ProviderError> {
        let fetch = || {
            let (http, jwks_uri) = (self.http.clone(), metadata.jwks_uri.clone());
            async move { fetch_keys(&http, &jwks_uri).await }.boxed()
        };
        self.keys.verify(token, &|name| metadata.signs_with(name), &fetch).await.map_err(|error| match error {
            VerifyError::Token(error) => error.into(),
            VerifyError::Fetch(error) => error.into(),
        })
    }

    async fn add_user_info(
        &self,
        metadata: &Metadata,
        client: &ProviderClient<'_>,
        access_token: &Sensitive<String>,
        claims: &mut Claims,
    ) -> Result<(), ProviderError> {
        let (Some(url), false) = (&metadata.userinfo_endpoint, access_token.is_empty()) else { return Ok(()) };
        let authorization = Sensitive::new(format!("Bearer {}", **access_token));
        let reply = match follow(&self.http, url.clone(), Some(authorization.as_str())).await {
            Ok(reply) => reply,
            Err(error) if error.redirect().is_some() => {
                let reason = "it redirects to another server or too often: make userinfo_endpoint the final URL";
                return Err(ProviderError::BadResponse { endpoint: USER_INFO, reason: reason.into() });
            }
            Err(error) => return Err(ProviderError::Unreachable(error)),
        };
        if !reply.status.is_success() {
            return Err(ProviderError::status(USER_INFO, url, &reply));
        }
        // A provider can be configured to sign the response (OpenID Connect Core, section 5.3.2).
        let content = if reply.body.starts_with(b"ey") {
            let token = String::from_utf8_lossy(&reply.body).trim().to_owned();
            self.verify(metadata, &token).boxed().await?
        } else {
            reply.body.to_vec()
        };
        Ok(claims.add_user_info(&content, client.groups_claim)?)
    }
}

impl Metadata {
    /// Returns true if the client should try HTTP Basic authentication, which is the default (Discovery, section 3).
    fn supports_basic_auth(&self) -> bool {
        let methods = &self.token_endpoint_auth_methods_supported;
        let methods = methods.as_array().map_or(std::slice::from_ref(methods), Vec::as_slice);
        methods.iter().any(|method| method == "client_secret_basic")
            || !methods.iter().any(|method| method == "client_secret_post")
    }

    fn signs_with(&self, algorithm: &str) -> bool {
        let algorithms = &self.id_token_signing_alg_values_supported;
        if algorithms.is_empty() { algorithm == "RS256" } else { algorithms.iter().any(|one| one == algorithm) }
    }
}

/// Sends a grant to the token endpoint.
async fn redeem(
    http: &HttpClient,
    metadata: &Metadata,
    client: &ProviderClient<'_>,
    grant: &[(&str, &str)],
) -> Result<Tokens, ProviderError> {
    // A public client has no secret to send.
    let mut use_basic_auth = metadata.supports_basic_auth() && !client.secret.is_empty();
    let mut first_refusal = None;
    let reply = loop {
        let (form, authorization) = token_request(client, grant, use_basic_auth);
        let authorization = authorization.as_ref().map(|text| text.as_str());
        let request = HttpRequest { url: &metadata.token_endpoint, authorization, form: Some(&form) };
        let reply = http.ask(request).await?;
        if !reply.status.is_success() && is_transient(&reply.refusal()) {
            return Err(ProviderError::status(TOKEN, &metadata.token_endpoint, &reply));
        }
        // A provider may advertise Basic authentication but reject it for this client, and error codes vary. Only
        // `invalid_grant` shows that the client was authenticated, so retry other errors with the secret in the form.
        let is_refused = reply.status.is_client_error() && !error_of(&reply).is_invalid_grant();
        if !use_basic_auth || !is_refused {
            // A provider that only accepts Basic authentication gave its reason for refusing the token the first time.
            // That attempt can also have used up a code.
            let (second, is_code) = (error_of(&reply), grant.iter().any(|(name, _)| *name == "code"));
            let is_consequence = second.error == "invalid_client" || is_code && second.is_invalid_grant();
            break first_refusal.filter(|_| is_consequence).unwrap_or(reply);
        }
        first_refusal = Some(reply).filter(|it| it.status != 401);
        use_basic_auth = false;
    };
    let response = error_of(&reply);
    // Some providers report errors with status 200.
    if !reply.status.is_success() || !response.error.is_empty() {
        return Err(ProviderError::Refused(GrantError::Rejected(response)));
    }
    serde_json::from_value(response_fields(&reply.body))
        // The parser's message may quote a token.
        .map_err(|_| ProviderError::Refused(GrantError::MalformedResponse))
}

fn error_of(reply: &HttpResponse) -> ErrorResponse {
    ErrorResponse::new(&reply.body, reply.refusal())
}

fn made_up_grant(redirect_uri: &str) -> [(&str, &str); 3] {
    [("grant_type", "authorization_code"), ("code", "settings-check"), ("redirect_uri", redirect_uri)]
}

/// Returns the form body and, if `use_basic_auth` is set, the `Authorization` header.
fn token_request(
    client: &ProviderClient<'_>,
    grant: &[(&str, &str)],
    use_basic_auth: bool,
) -> (Sensitive<String>, Option<Sensitive<String>>) {
    let mut form = form_urlencoded::Serializer::new(String::new());
    form.extend_pairs(grant);
    if use_basic_auth {
        return (Sensitive::new(form.finish()), Some(Sensitive::new(basic(client))));
    }
    form.append_pair("client_id", client.id);
    if !client.secret.is_empty() {
        form.append_pair("client_secret", client.secret);
    }
    (Sensitive::new(form.finish()), None)
}

/// Returns a Basic `Authorization` header with both parts form-encoded (RFC 6749, section 2.3.1).
fn basic(client: &ProviderClient<'_>) -> String {
    let encode = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
    let both = Sensitive::new(format!("{}:{}", encode(client.id), encode(client.secret)));
    format!("Basic {}", BASE64.encode(both.as_bytes()))
}

fn secret<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Sensitive<String>, D::Error> {
    Option::<String>::deserialize(deserializer).map(|text| Sensitive::new(text.unwrap_or_default()))
}

fn some_url<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Uri>, D::Error> {
    url(deserializer).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn optional_metadata_may_be_null_or_empty() {
        let parse = |field: &str, value: serde_json::Value| {
            let url = "https://id.example.com/a";
            let mut document =
                serde_json::json!({ "authorization_endpoint": url, "token_endpoint": url, "jwks_uri": url });
            document[field] = value;
            Metadata::parse(document.to_string().as_bytes())
        };
        for field in [
            "userinfo_endpoint",
            "token_endpoint_auth_methods_supported",
            "id_token_signing_alg_values_supported",
            "authorization_response_iss_parameter_supported",
        ] {
            for value in [serde_json::Value::Null, serde_json::json!("")] {
                let metadata = parse(field, value).unwrap();
                assert!(metadata.supports_basic_auth() && metadata.signs_with("RS256"), "{field}");
            }
        }
        let single = parse("token_endpoint_auth_methods_supported", serde_json::json!("client_secret_post"));
        assert!(!single.unwrap().supports_basic_auth());
        assert!(parse("token_endpoint", serde_json::Value::Null).is_err());
    }

    #[tokio::test]
    async fn discovery_follows_a_few_redirects() {
        use axum::response::Redirect;
        use axum::routing::get;
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let document =
            serde_json::json!({ "issuer": url, "authorization_endpoint": url, "token_endpoint": url, "jwks_uri": url });
        let router = axum::Router::new()
            .route("/.well-known/openid-configuration", get(async || Redirect::permanent("/index.php/metadata")))
            .route("/index.php/metadata", get(move || std::future::ready(document.to_string())))
            .fallback(async || Redirect::permanent("/again"));
        tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        let provider = |issuer: &str| Provider::with_clients(issuer, |limits| HttpClient::new(limits).without_proxy());
        provider(&url).discover().await.unwrap();
        let endless = provider(&format!("{url}/loop")).discover().await;
        assert!(matches!(endless, Err(ProviderError::Unreachable(_))), "{endless:?}");
    }

    #[tokio::test]
    async fn form_tokens_and_redirected_userinfo_are_read() {
        use axum::response::Redirect;
        use axum::routing::{get, post};
        async fn profile(headers: http::HeaderMap) -> &'static str {
            assert_eq!(headers["authorization"], "Bearer a/b");
            r#"{"sub":"7","name":"Carol"}"#
        }
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let url = format!("http://{address}");
        // The same listener, but another origin.
        let elsewhere = format!("http://localhost:{}/profile", address.port());
        let router = axum::Router::new()
            .route("/token", post(|| std::future::ready("access_token=a%2Fb&token_type=bearer\n")))
            .route("/near", get(|| std::future::ready(Redirect::temporary("/profile"))))
            .route("/far", get(move || std::future::ready(Redirect::temporary(&elsewhere))))
            .route("/profile", get(profile));
        tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        let provider = Provider::with_clients(&url, |limits| HttpClient::new(limits).without_proxy());
        let secret = Sensitive::new(String::new());
        let client = ProviderClient { id: "qs", secret: &secret, groups_claim: "groups" };
        for (path, expected) in [("near", "Carol"), ("far", "")] {
            let document = serde_json::json!({
                "authorization_endpoint": url, "jwks_uri": url,
                "token_endpoint": format!("{url}/token"), "userinfo_endpoint": format!("{url}/{path}"),
            });
            let metadata = Metadata::parse(document.to_string().as_bytes()).unwrap();
            let tokens = redeem(&provider.http, &metadata, &client, &made_up_grant(&url)).await.unwrap();
            let mut claims = Claims { subject: "7".into(), ..Claims::default() };
            let result = provider.add_user_info(&metadata, &client, &tokens.access_token, &mut claims).await;
            assert_eq!(claims.name, expected, "{result:?}");
            assert_eq!(matches!(result, Err(ProviderError::BadResponse { .. })), path == "far", "{result:?}");
        }
    }

    #[test]
    fn provider_errors_are_one_bounded_line() {
        let forged = format!("a\nINFO forged\u{2028}{}", "x".repeat(100_000));
        let head = http::Response::new(()).into_parts().0;
        let body = serde_json::json!({ "error": forged }).to_string().into_bytes();
        let rejected = GrantError::Rejected(ErrorResponse::new(&body, Refusal::of(&head, &body)));
        for error in [ProviderError::Refused(rejected), ProviderError::Claims(ClaimError::Form(forged))] {
            let text = error.to_string();
            assert!(text.len() < 500 && text.contains("a INFO forged x") && text.ends_with("..."), "{text}");
        }
    }
}
