//! A fake identity provider, and access to this crate's internals for the login tests in `quorumscale-pages`.

pub use crate::provider::Provider;
pub use crate::refresh::Refresher;
pub use crate::refresh_health::RefreshHealth;

use axum::extract::{RawForm, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD as BASE64};
use quorumscale_config::{ClientSecret, Usernames, WhenUnavailable};
use quorumscale_state::Role;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio_util::task::AbortOnDropHandle;

pub const CLIENT: &str = "quorum:scale";
pub const SECRET: &str = "se:cr et";

/// A fake provider. It shuts down when the last clone is dropped.
#[derive(Clone)]
pub struct Fake {
    pub issuer: String,
    shared: Arc<Shared>,
    _server: Arc<AbortOnDropHandle<()>>,
}

struct Shared {
    issuer: String,
    inner: Mutex<Inner>,
    /// The token endpoint sends no response while this is locked.
    responses: tokio::sync::Mutex<()>,
}

struct Inner {
    key: EcdsaKeyPair,
    key_id: String,
    codes: BTreeMap<String, Code>,
    /// The UserInfo response. With `None`, it contains only the subject. A string is sent as a JWT.
    user_info: Option<Result<Value, StatusCode>>,
    /// The subject of the most recent login.
    subject: Value,
    /// Whether codes can be redeemed repeatedly, which no real provider allows.
    allows_code_reuse: bool,
    broken: bool,
    redeemed: usize,
    post_only: bool,
    /// The error code for failed client authentication.
    refusal: &'static str,
    /// The error code for every token request.
    client_error: Option<&'static str>,
    advertises_post: bool,
    /// The subject of each valid refresh token. Tokens are single-use.
    refresh_tokens: BTreeMap<String, String>,
    /// The claims that a refresh returns, by subject.
    accounts: BTreeMap<String, Value>,
    issues_refresh_tokens: bool,
    /// The error code for a refresh token that is not valid.
    refresh_error: &'static str,
    loses_responses: bool,
    /// The number of requests that were rejected by a rate limit, while there is one.
    throttled: Option<usize>,
    /// The number of refreshes after which all users are disabled.
    refreshes_left: Option<usize>,
    /// The error code for a code whose login asked for offline access.
    offline_refusal: Option<&'static str>,
    /// The `scope` of the response to a code.
    granted_scope: Option<&'static str>,
    offers_offline_access: bool,
    requires_pkce: bool,
}

impl Inner {
    fn issue_refresh_token(&mut self, subject: &str) -> Option<String> {
        let token = self.issues_refresh_tokens.then(|| hex::encode(rand::random::<[u8; 16]>()))?;
        self.refresh_tokens.insert(token.clone(), subject.into());
        Some(token)
    }
}

#[derive(Clone)]
struct Code {
    subject: String,
    id_token: String,
    challenge: Option<(String, String)>,
    redirect_uri: String,
    is_offline: bool,
}

impl Fake {
    /// Starts a provider on `port`, or on a free port if it is 0.
    pub async fn start(port: u16) -> Self {
        let listener = tokio::net::TcpListener::bind(("127.0.0.1", port)).await.unwrap();
        let issuer = format!("http://{}", listener.local_addr().unwrap());
        let inner = Inner {
            key: new_key(),
            key_id: "first".into(),
            codes: BTreeMap::new(),
            user_info: None,
            subject: Value::Null,
            allows_code_reuse: false,
            broken: false,
            redeemed: 0,
            post_only: false,
            refusal: "invalid_client",
            client_error: None,
            advertises_post: true,
            refresh_tokens: BTreeMap::new(),
            accounts: BTreeMap::new(),
            issues_refresh_tokens: true,
            refresh_error: "invalid_grant",
            loses_responses: false,
            throttled: None,
            refreshes_left: None,
            offline_refusal: None,
            granted_scope: None,
            offers_offline_access: false,
            requires_pkce: false,
        };
        let shared =
            Arc::new(Shared { issuer: issuer.clone(), inner: Mutex::new(inner), responses: Default::default() });
        let router = Router::new()
            .route("/.well-known/openid-configuration", get(configuration))
            .route("/keys", get(keys))
            .route("/token", post(held_token))
            .route("/user", get(user_info))
            .with_state(shared.clone());
        let server = tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        Self { issuer, shared, _server: Arc::new(AbortOnDropHandle::new(server)) }
    }

    pub fn port(&self) -> u16 {
        self.issuer.rsplit_once(':').unwrap().1.parse().unwrap()
    }

    fn inner(&self) -> std::sync::MutexGuard<'_, Inner> {
        self.shared.inner.lock().unwrap()
    }

    /// Returns the profile claims of a test user.
    pub fn person(&self, subject: &str) -> Value {
        json!({
            "sub": subject, "preferred_username": subject, "name": format!("The {subject}"),
            "email": format!("{subject}@example.com"), "email_verified": true,
            "picture": format!("https://example.com/{subject}.png"), "groups": ["staff"],
        })
    }

    /// Simulates a login at the authorization URL `location`, and returns the callback's query string.
    pub fn login(&self, location: &str, profile: Value) -> String {
        self.login_with(location, profile, |token| token)
    }

    /// Simulates a login whose ID token is modified by `alter`.
    pub fn login_with(&self, location: &str, profile: Value, alter: impl Fn(String) -> String) -> String {
        let (endpoint, query) = location.split_once('?').unwrap();
        assert_eq!(endpoint, format!("{}/authorize", self.issuer));
        let params: BTreeMap<String, String> = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
        assert_eq!((&*params["response_type"], &*params["client_id"]), ("code", CLIENT));
        let mut claims = json!({
            "iss": self.issuer, "aud": CLIENT, "nonce": params["nonce"], "iat": now(), "exp": now() + 300,
        });
        // The test's claims may override the protocol's.
        claims.as_object_mut().unwrap().extend(profile.as_object().unwrap().clone());
        let mut inner = self.inner();
        inner.subject = claims["sub"].clone();
        let id_token = alter(sign(&inner.key, &inner.key_id, &claims));
        let challenge = params.get("code_challenge").map(|c| (c.clone(), params["code_challenge_method"].clone()));
        let code = format!("code-{}", inner.codes.len());
        let redirect_uri = params["redirect_uri"].clone();
        let subject = claims["sub"].as_str().unwrap_or_default().to_owned();
        inner.accounts.insert(subject.clone(), profile);
        let is_offline = params["scope"].contains("offline_access");
        inner.codes.insert(code.clone(), Code { subject, id_token, challenge, redirect_uri, is_offline });
        form_urlencoded::Serializer::new(String::new())
            .append_pair("code", &code)
            .append_pair("state", &params["state"])
            .finish()
    }

    /// Returns a token for a workload, valid for five minutes. `claims` may override the issuer and the expiry.
    pub fn workload_token(&self, claims: &Value) -> String {
        let mut all = json!({ "iss": self.issuer, "iat": now(), "exp": now() + 300 });
        all.as_object_mut().unwrap().extend(claims.as_object().unwrap().clone());
        let inner = self.inner();
        sign(&inner.key, &inner.key_id, &all)
    }

    /// Rotates the signing key. An empty `key_id` omits `kid` from tokens.
    pub fn rotate(&self, key_id: &str) {
        let mut inner = self.inner();
        (inner.key, inner.key_id) = (new_key(), key_id.into());
    }

    pub fn says_of_users(&self, info: Value) {
        self.inner().user_info = Some(Ok(info));
    }

    /// Makes the UserInfo endpoint fail with `status`.
    pub fn says_nothing_of_users(&self, status: u16) {
        self.inner().user_info = Some(Err(StatusCode::from_u16(status).unwrap()));
    }

    pub fn forgets_codes(&self) {
        self.inner().allows_code_reuse = true;
    }

    pub fn breaks(&self, broken: bool) {
        self.inner().broken = broken;
    }

    /// Requires `client_secret_post`. `advertises_post` controls whether discovery advertises it, since a provider may
    /// require it for only some clients.
    pub fn takes_secrets_in_forms_alone(&self, advertises_post: bool, refusal: &'static str) {
        let mut inner = self.inner();
        (inner.post_only, inner.advertises_post, inner.refusal) = (true, advertises_post, refusal);
    }

    /// Sets the claims that refreshes return for the user in `claims["sub"]`.
    pub fn set_account(&self, claims: Value) {
        self.inner().accounts.insert(claims["sub"].as_str().unwrap().into(), claims);
    }

    /// Invalidates a user's refresh tokens.
    pub fn revoke(&self, subject: &str) {
        self.inner().refresh_tokens.retain(|_, owner| owner != subject);
    }

    /// Disables all users right after the token request of the `count`th refresh from now.
    pub fn revoke_all_after(&self, count: usize) {
        self.inner().refreshes_left = Some(count);
    }

    /// Refuses this server's credentials with `error`, or accepts them again.
    pub fn refuse_client(&self, error: Option<&'static str>) {
        self.inner().client_error = error;
    }

    pub fn set_refresh_error(&self, code: &'static str) {
        self.inner().refresh_error = code;
    }

    /// Starts or stops rejecting discovery and token requests with status 429, and returns the number rejected so far.
    pub fn throttle(&self, is_on: bool) -> usize {
        std::mem::replace(&mut self.inner().throttled, is_on.then_some(0)).unwrap_or_default()
    }

    /// Adds `offline_access` to the discovery document.
    pub fn offer_offline_access(&self) {
        self.inner().offers_offline_access = true;
    }

    /// Adds S256 to the discovery document, and refuses the codes of logins without PKCE.
    pub fn require_pkce(&self) {
        self.inner().requires_pkce = true;
    }

    pub fn refuse_offline_codes(&self, error: &'static str) {
        self.inner().offline_refusal = Some(error);
    }

    pub fn grant_scope(&self, scope: &'static str) {
        self.inner().granted_scope = Some(scope);
    }

    pub fn stop_issuing_refresh_tokens(&self) {
        self.inner().issues_refresh_tokens = false;
    }

    /// While set, a refresh uses up its token but the client gets a gateway timeout.
    pub fn lose_responses(&self, loses: bool) {
        self.inner().loses_responses = loses;
    }

    /// Delays the token endpoint's responses until the result is dropped. The requests still use up their tokens.
    pub async fn hold_responses(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.shared.responses.lock().await
    }

    /// Returns the number of requests to the token endpoint.
    pub fn redeemed(&self) -> usize {
        self.inner().redeemed
    }
}

pub fn now() -> i64 {
    jiff::Timestamp::now().as_second()
}

fn new_key() -> EcdsaKeyPair {
    let random = SystemRandom::new();
    let document = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).unwrap();
    EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, document.as_ref(), &random).unwrap()
}

fn sign(key: &EcdsaKeyPair, key_id: &str, claims: &Value) -> String {
    let header = if key_id.is_empty() { json!({ "alg": "ES256" }) } else { json!({ "alg": "ES256", "kid": key_id }) };
    let signed = format!("{}.{}", BASE64.encode(header.to_string()), BASE64.encode(claims.to_string()));
    let signature = key.sign(&SystemRandom::new(), signed.as_bytes()).unwrap();
    format!("{signed}.{}", BASE64.encode(signature))
}

async fn configuration(State(shared): State<Arc<Shared>>) -> Response {
    let issuer = &shared.issuer;
    let mut inner = shared.inner.lock().unwrap();
    if inner.broken {
        return StatusCode::BAD_GATEWAY.into_response();
    }
    if let Some(count) = &mut inner.throttled {
        *count += 1;
        return (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "300")], "Quota exceeded").into_response();
    }
    let methods = if inner.post_only && inner.advertises_post {
        json!(["client_secret_post"])
    } else {
        json!(["client_secret_basic"])
    };
    Json(json!({
        "issuer": issuer, "authorization_endpoint": format!("{issuer}/authorize"),
        "token_endpoint": format!("{issuer}/token"), "jwks_uri": format!("{issuer}/keys"),
        "userinfo_endpoint": format!("{issuer}/user"), "id_token_signing_alg_values_supported": ["ES256"],
        "token_endpoint_auth_methods_supported": methods,
        "scopes_supported": inner.offers_offline_access.then_some(["openid", "offline_access"]),
        "code_challenge_methods_supported": inner.requires_pkce.then_some(["S256"]),
    }))
    .into_response()
}

async fn keys(State(shared): State<Arc<Shared>>, headers: HeaderMap) -> Response {
    // As strict as a Kubernetes API server.
    if !headers.get("accept").and_then(|value| value.to_str().ok()).is_some_and(|types| types.contains("jwk-set")) {
        return StatusCode::NOT_ACCEPTABLE.into_response();
    }
    let inner = shared.inner.lock().unwrap();
    let point = inner.key.public_key().as_ref();
    let (x, y) = (BASE64.encode(&point[1..33]), BASE64.encode(&point[33..]));
    Json(json!({ "keys": [{ "kty": "EC", "crv": "P-256", "kid": inner.key_id, "use": "sig", "x": x, "y": y }] }))
        .into_response()
}

async fn held_token(State(shared): State<Arc<Shared>>, headers: HeaderMap, form: RawForm) -> Response {
    let response = token(State(shared.clone()), headers, form).await;
    drop(shared.responses.lock().await);
    response
}

async fn token(State(shared): State<Arc<Shared>>, headers: HeaderMap, RawForm(form): RawForm) -> Response {
    let form: BTreeMap<String, String> = form_urlencoded::parse(&form).into_owned().collect();
    let mut inner = shared.inner.lock().unwrap();
    inner.redeemed += 1;
    if inner.broken {
        return StatusCode::BAD_GATEWAY.into_response();
    }
    if let Some(count) = &mut inner.throttled {
        *count += 1;
        return (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "300")]).into_response();
    }
    let refuse = |error: &str| {
        let status = if error == "server_error" { StatusCode::INTERNAL_SERVER_ERROR } else { StatusCode::BAD_REQUEST };
        (status, Json(json!({ "error": error }))).into_response()
    };
    if let Some(error) = inner.client_error {
        return refuse(error);
    }
    let is_known = match headers.get("authorization") {
        Some(basic) => {
            let expected = STANDARD.encode("quorum%3Ascale:se%3Acr+et");
            !inner.post_only && *basic == format!("Basic {expected}")
        }
        None => inner.post_only && form["client_id"] == CLIENT && form["client_secret"] == SECRET,
    };
    if !is_known {
        return refuse(inner.refusal);
    }
    if let Some(used) = form.get("refresh_token") {
        let Some(subject) = inner.refresh_tokens.remove(used) else { return refuse(inner.refresh_error) };
        let next = inner.issue_refresh_token(&subject);
        inner.refreshes_left = inner.refreshes_left.map(|left| left - 1);
        if inner.refreshes_left.take_if(|left| *left == 0).is_some() {
            inner.refresh_tokens.clear();
            inner.user_info = Some(Err(StatusCode::UNAUTHORIZED));
        }
        if inner.loses_responses {
            return StatusCode::GATEWAY_TIMEOUT.into_response();
        }
        let mut claims = json!({ "iss": shared.issuer, "aud": CLIENT, "exp": now() + 300 });
        claims.as_object_mut().unwrap().extend(inner.accounts[&subject].as_object().unwrap().clone());
        let (id_token, access_token) = (sign(&inner.key, &inner.key_id, &claims), format!("access {subject}"));
        return Json(json!({ "id_token": id_token, "access_token": access_token, "refresh_token": next }))
            .into_response();
    }
    let Some(code) = inner.codes.get(&form["code"]).cloned() else { return refuse("invalid_grant") };
    if !inner.allows_code_reuse {
        inner.codes.get_mut(&form["code"]).unwrap().redirect_uri = "(used)".into();
    }
    let is_pkce_valid = match (&code.challenge, form.get("code_verifier")) {
        (None, None) => !inner.requires_pkce,
        (Some((challenge, method)), Some(verifier)) if method == "S256" => {
            *challenge == BASE64.encode(Sha256::digest(verifier))
        }
        (Some((challenge, _)), Some(verifier)) => challenge == verifier,
        _ => false,
    };
    if !is_pkce_valid || code.redirect_uri != form["redirect_uri"] {
        return refuse("invalid_grant");
    }
    if let Some(error) = inner.offline_refusal.filter(|_| code.is_offline) {
        return refuse(error);
    }
    let refresh_token = inner.issue_refresh_token(&code.subject);
    Json(json!({ "id_token": code.id_token, "access_token": "access", "refresh_token": refresh_token, "token_type": "Bearer", "scope": inner.granted_scope })).into_response()
}

async fn user_info(State(shared): State<Arc<Shared>>, headers: HeaderMap) -> Response {
    let inner = shared.inner.lock().unwrap();
    let Some(refreshed) = headers["authorization"].to_str().unwrap().strip_prefix("Bearer access") else {
        return StatusCode::UNAUTHORIZED.into_response();
    };
    match &inner.user_info {
        None if refreshed.is_empty() => Json(json!({ "sub": inner.subject })).into_response(),
        None => Json(json!({ "sub": refreshed.trim() })).into_response(),
        Some(Ok(Value::String(token))) => ([("content-type", "application/jwt")], token.clone()).into_response(),
        Some(Ok(info)) => Json(info).into_response(),
        Some(Err(status)) => {
            let sent = headers["authorization"].to_str().unwrap();
            (*status, Json(json!({ "error": { "message": format!("No consent for {sent}") } }))).into_response()
        }
    }
}

/// Returns the settings of a provider that admits everyone.
pub fn rules(issuer: &str) -> quorumscale_config::Oidc {
    quorumscale_config::Oidc {
        issuer: issuer.into(),
        name: quorumscale_config::Oidc::DEFAULT_NAME.into(),
        roles: [
            (Role::Admin, "Admin@Example.com"),
            (Role::Admin, "operators"),
            (Role::Auditor, "viewer@example.com"),
            (Role::Auditor, "staff"),
        ]
        .map(|(role, entry)| (role, entry.into()))
        .into(),
        refresh_interval: None,
        expects_refresh_tokens: true,
        refresh_grace_period: Duration::from_secs(24 * 3600),
        usernames: Usernames::KeepStored,
        groups_claim: "groups".into(),
        omits_empty_groups: None,
        when_unavailable: WhenUnavailable::Serve,
        client_id: CLIENT.into(),
        client_secret: ClientSecret::Text(SECRET.parse().unwrap()),
        scope: vec!["openid".into(), "email".into()],
        extra_params: vec![("domain_hint".into(), "a b".into())],
        allowed_domains: Vec::new(),
        allowed_users: Vec::new(),
        allowed_groups: Vec::new(),
        email_verified_required: true,
        use_expiry_from_token: false,
        pkce: None,
        detects_pkce: true,
    }
}

impl crate::Oidc {
    pub fn providers(&self) -> &[crate::DiscoveredProvider] {
        &self.providers
    }

    pub fn environment(&self) -> crate::Environment {
        self.environment.clone()
    }

    pub fn policies(&self) -> &quorumscale_policy::CompiledPolicies {
        &self.environment.policies
    }

    /// Runs one round of the periodic review of stored user names.
    pub async fn replace_unverified_names(
        &self,
        idp: &crate::DiscoveredProvider,
    ) -> Result<(), quorumscale_cluster::WriteError> {
        self.rename_unverified_users(idp).await
    }
}

impl Refresher<'_> {
    /// Runs a round as if the delays after earlier failures had passed.
    pub async fn run_round(&mut self) {
        self.run_round_except(&Default::default()).await;
    }
}

impl crate::DiscoveredProvider {
    pub fn secret(&self) -> &str {
        &self.secret
    }
}
