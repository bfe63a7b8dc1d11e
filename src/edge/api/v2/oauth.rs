//! The OAuth token endpoint. It implements the client credentials grant (RFC 6749, section 4.4), and uses that
//! specification's request and error formats, which `token_exchange` shares.

use crate::auth::AuthAttempts;
use crate::auth::headers::basic;
use crate::gateway::TailnetApi;
use crate::rest::body::read_up_to;
use crate::rest::json::Json;
use axum::Router;
use axum::extract::{Extension, Request};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use quorumscale_admin::auth::token::{LIFETIME, Token, Workload};
use quorumscale_admin::auth::{Authenticator, ClientSecret};
use quorumscale_admin::error::OperationError;
use quorumscale_cluster::Cluster;
use quorumscale_state::people::{assets::AssetId, suspension};
#[allow(clippy::disallowed_types, reason = "an operator's token can name a tailnet")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{Scope, Tag, TailnetId};
use quorumscale_util::request_id::TraceId;
use quorumscale_util::sensitive::Sensitive;
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The path of the token endpoint.
pub const PATH: &str = "/api/v2/oauth/token";

/// The maximum size of the form, in bytes. It fits a secret and as many tags as a token can carry in a request header.
const MAX_FORM: usize = 8 << 10;

/// The headers that keep a response out of caches.
const NO_STORE: [(header::HeaderName, &str); 2] = [(header::CACHE_CONTROL, "no-store"), (header::PRAGMA, "no-cache")];

/// Returns the token endpoint, which authenticates with the client secret instead of an API key.
pub fn router() -> Router {
    Router::new().route(PATH, post(issue_token))
}

/// The error response to a token request.
pub(super) struct TokenError {
    status: StatusCode,
    /// The error code from RFC 6749, section 5.2.
    code: &'static str,
    text: String,
}

impl TokenError {
    fn new(status: StatusCode, code: &'static str, text: impl Into<String>) -> Self {
        Self { status, code, text: text.into() }
    }

    pub fn bad_request(code: &'static str, text: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, code, text)
    }

    pub fn invalid_client(text: &str) -> Self {
        Self::new(StatusCode::UNAUTHORIZED, "invalid_client", text)
    }

    pub fn unavailable(status: StatusCode, cause: &dyn std::fmt::Display) -> Self {
        Self::new(status, "temporarily_unavailable", cause.to_string())
    }

    /// Converts an error from the [`Authenticator`]. `invalid` is the message for an invalid credential.
    pub fn of_lookup(error: &OperationError, invalid: &str) -> Self {
        match crate::rest::problem::status(error.kind()) {
            StatusCode::UNAUTHORIZED => Self::invalid_client(invalid),
            status => Self::unavailable(status, error),
        }
    }
}

impl IntoResponse for TokenError {
    fn into_response(self) -> Response {
        let mut body = json!({"error": self.code, "error_description": self.text});
        if let Some(id) = TraceId::current() {
            body["requestId"] = id.to_string().into();
        }
        (self.status, NO_STORE, Json(body)).into_response()
    }
}

/// Issues a token. Clients known to this replica are never rate-limited; other requests are limited by source address.
/// An imported client counts as unknown until its first use, because each guess requires a slow hash.
async fn issue_token(
    Extension(api): Extension<Arc<TailnetApi>>,
    attempts: Option<Extension<AuthAttempts>>,
    request: Request,
) -> Result<Response, TokenError> {
    let form = TokenRequest::read(MAX_FORM, request).await?;
    let authenticator = &api.authorizer.authenticator;
    let view = authenticator.cluster().view();
    let client = form.secret().and_then(|secret| view.oauth_client(&secret.id));
    let is_known = client.is_some_and(|client| client.hash.slow().is_none());
    Ok(respond(attempts, is_known, form.exchange(authenticator)).await)
}

/// Awaits an exchange, and counts a failure against the request's source address. See [`AuthAttempts::count`].
pub(super) async fn respond(
    attempts: Option<Extension<AuthAttempts>>,
    is_known: bool,
    exchange: impl Future<Output = Result<Response, TokenError>>,
) -> Response {
    let response = async { exchange.await.into_response() };
    match attempts {
        Some(Extension(attempts)) => attempts.count(is_known, response).await,
        None => response.await,
    }
}

/// The parameters of a token request. Omitted ones are empty.
#[derive(Default)]
pub(super) struct TokenRequest {
    pub grant_type: String,
    /// The ID of a federated identity. An OAuth client's ID is part of its secret.
    pub client_id: String,
    client_secret: Sensitive<String>,
    /// The token of a workload that uses a federated identity.
    pub jwt: Sensitive<String>,
    scope: String,
    tags: String,
    /// The hosted tailnet for which a cluster operator's client requests the token.
    tailnet: String,
}

impl TokenRequest {
    /// Parses a form of at most `limit` bytes. A secret is sent either in it or as the Basic authentication password.
    pub async fn read(limit: usize, request: Request) -> Result<Self, TokenError> {
        let basic = basic(request.headers());
        let body = read_up_to(limit, request).await;
        let body = body.map_err(|error| TokenError::bad_request("invalid_request", error.to_string()))?;
        let mut form = Self::default();
        for (name, value) in form_urlencoded::parse(&body) {
            let field = match name.as_ref() {
                "grant_type" => &mut form.grant_type,
                "client_id" => &mut form.client_id,
                "client_secret" => &mut *form.client_secret,
                "jwt" => &mut *form.jwt,
                "scope" => &mut form.scope,
                "tags" => &mut form.tags,
                "tailnet" => &mut form.tailnet,
                // RFC 6749, section 3.2, requires unknown parameters to be ignored.
                _ => continue,
            };
            *field = value.into_owned();
        }
        if form.client_secret.is_empty()
            && let Some((_, password)) = basic
        {
            form.client_secret = password;
        }
        Ok(form)
    }

    fn secret(&self) -> Option<ClientSecret> {
        ClientSecret::parse(&self.client_secret)
    }

    async fn exchange(&self, authenticator: &Authenticator) -> Result<Response, TokenError> {
        const INVALID: &str = "invalid client credentials";
        if !["", "client_credentials"].contains(&self.grant_type.as_str()) {
            let text = "only the client_credentials grant is supported";
            return Err(TokenError::bad_request("unsupported_grant_type", text));
        }
        if self.client_secret.is_empty() {
            return Err(TokenError::invalid_client("missing client credentials"));
        }
        let secret = self.secret().ok_or_else(|| TokenError::invalid_client(INVALID))?;
        let client = authenticator.client(&secret).await.map_err(|error| TokenError::of_lookup(&error, INVALID))?;
        self.issue(authenticator.cluster(), (&client.id, client.rotations), &client.scopes, &client.tags, None)
    }

    /// Responds with a token for an authenticated client that has these scopes and tags.
    pub fn issue(
        &self,
        cluster: &Cluster,
        (client, rotations): (&str, u32),
        scopes: &BTreeSet<Scope>,
        tags: &BTreeSet<Tag>,
        workload: Option<Workload>,
    ) -> Result<Response, TokenError> {
        suspension::check(&cluster.view(), &AssetId::client(client))
            .map_err(|refused| TokenError::invalid_client(&refused.to_string()))?;
        let token = Token {
            client: client.into(),
            until: cluster.now() + LIFETIME,
            scopes: self.scopes(scopes)?,
            tags: self.tags(scopes, tags)?,
            workload,
            tailnet: self.tailnet(cluster, scopes)?,
            rotations,
        };
        let scope = token.scopes.as_ref().unwrap_or(scopes).iter().map(Scope::as_str).collect::<Vec<_>>().join(" ");
        let text = quorumscale_admin::auth::token::write(&token, cluster);
        let body =
            json!({"access_token": *text, "token_type": "Bearer", "expires_in": LIFETIME.as_secs(), "scope": scope});
        Ok((NO_STORE, Json(body)).into_response())
    }

    /// Returns the requested tailnet, unless it is the client's own.
    fn tailnet(&self, cluster: &Cluster, own_scopes: &BTreeSet<Scope>) -> Result<Option<TailnetId>, TokenError> {
        let (view, name) = (cluster.view(), self.tailnet.as_str());
        if ["", "-"].contains(&name) || view.is_named(name) {
            return Ok(None);
        }
        let is_unlimited = own_scopes.iter().any(|scope| scope.as_str() == "all")
            && ["", "all"].contains(&self.scope.as_str())
            && self.tags.is_empty();
        if !is_unlimited {
            return Err(TokenError::bad_request("invalid_scope", "a token for another tailnet needs the scope all"));
        }
        let unknown =
            || TokenError::bad_request("invalid_target", quorumscale_admin::tailnets::not_found(name).to_string());
        view.find_tailnet(name).ok_or_else(unknown).map(Some)
    }

    /// Returns the requested scopes, each of which must be covered by one of the client's scopes.
    fn scopes(&self, own_scopes: &BTreeSet<Scope>) -> Result<Option<BTreeSet<Scope>>, TokenError> {
        let mut scopes = BTreeSet::new();
        for text in self.scope.split_whitespace() {
            let refused =
                || TokenError::bad_request("invalid_scope", format!("scope {text} is not granted to this client"));
            let scope: Scope = text.parse().map_err(|_| refused())?;
            if !own_scopes.iter().any(|own| own.gives(text)) {
                return Err(refused());
            }
            scopes.insert(scope);
        }
        Ok(Some(scopes).filter(|scopes| !scopes.is_empty()))
    }

    /// Returns the requested tags, which must be among the client's tags unless it has the `all` scope.
    fn tags(
        &self,
        own_scopes: &BTreeSet<Scope>,
        own_tags: &BTreeSet<Tag>,
    ) -> Result<Option<BTreeSet<Tag>>, TokenError> {
        let allows_any_tag = own_scopes.iter().any(|scope| scope.as_str() == "all");
        let mut tags = BTreeSet::new();
        for text in self.tags.split_whitespace() {
            let refused =
                || TokenError::bad_request("invalid_target", format!("tag {text} is not granted to this client"));
            let tag: Tag = text.parse().map_err(|_| refused())?;
            if !allows_any_tag && !own_tags.contains(&tag) {
                return Err(refused());
            }
            tags.insert(tag);
        }
        Ok(Some(tags).filter(|tags| !tags.is_empty()))
    }
}
