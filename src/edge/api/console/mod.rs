//! Sign-in to the web console.
//!
//! A browser authenticates with a cookie instead of an API key. Sessions are replicated, so every replica accepts them.
//! A session starts with an API key, a single-use link, or a login at the identity provider (`oidc`), and is revoked
//! with that credential. While the cluster cannot store a session, links requested through the Unix socket start local,
//! read-only sessions instead.

mod outage;

use crate::auth::{
    AuthAttempts, Authenticator, Caller, CurrentSession, Permission, PresentedKey, Principal, key_in_cookie, now,
};
use crate::gateway::TailnetApi;
use crate::keys::apikeys::{checked_owner, checked_role, revoked_everywhere};
use crate::openapi::{Describe, Draft};
use crate::people::sign_in::AccountRules;
use crate::rest::body::{OptionalBody, read_up_to};
use crate::rest::formats;
use crate::rest::operation::{Operation, Reach};
use crate::rest::problem::{ApiError, unexpected};
use crate::rest::request::{ReadState, RequestAuthor, WriteContext, peer_address};
use crate::{Options, types};
use axum::extract::{Extension, Path, Request, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use quorumscale_cluster::{Unavailable, WriteError};
pub use quorumscale_operations::session::{COOKIE, SESSION_LIFETIME, SESSION_PREFIX};
use quorumscale_operations::session::{LINK_LIFETIME, NewSession};
use quorumscale_state::{
    Command, ConsoleSession, ConsoleSessionKind, Done, Issuer, Origin, Refused, State as View, Time, key_parts,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// The sign-in endpoint, which requires no prior authentication.
pub const SIGN_IN_PATH: &str = "/api/v1/console/signin";

/// The maximum size of a sign-in request body, in bytes. It holds a single key.
const MAX_SIGN_IN: usize = 1 << 10;

/// Returns the operations on console sessions.
pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/console/session", "getConsoleSession", "Shows the current console session", current)
            .needs(Permission::OwnSession)
            .reach(Reach::Session),
        Operation::delete("/console/session", "signOut", "Signs out of the current console session", sign_out)
            .needs(Permission::OwnSession)
            .reach(Reach::Session),
        Operation::get("/console/sessions", "listConsoleSessions", "Lists console sessions", list),
        Operation::delete("/console/sessions/{id}", "endConsoleSession", "Revokes a console session", end)
            .description("The request completes once no replica accepts the credential."),
        Operation::post(
            "/console/links",
            "createConsoleLink",
            "Creates a single-use sign-in link for the console",
            link,
        )
        .description(
            "The link is valid for five minutes. Revoking the credential that created it also revokes the link and \
             its session. If the cluster cannot accept writes, a request on the Unix socket returns a link to a \
             read-only session on that replica.",
        ),
    ]
}

/// Returns the routes that require no authentication.
pub fn router() -> Router {
    Router::new().route(SIGN_IN_PATH, post(sign_in).get(sign_in_methods))
}

pub fn render_session(options: &Options, session: &ConsoleSession) -> types::ConsoleSession {
    types::ConsoleSession {
        id: session.id.clone(),
        owner: session.owner.clone(),
        role: session.nominal_role(&options.cluster.view()).wire_name().into(),
        is_link: session.is_link(),
        is_outage: options.outage_sessions.contains(&session.id, Time::cluster_now()),
        created_at: session.created.to_string(),
        expiration: session.expires.to_string(),
    }
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct OwnSession {
    #[serde(flatten)]
    session: types::ConsoleSession,
    /// The session's tailnet, unless it is the default.
    #[serde(skip_serializing_if = "Option::is_none")]
    tailnet_id: Option<String>,
}

async fn current(
    State(options): State<Arc<Options>>,
    session: Option<Extension<CurrentSession>>,
) -> Result<Json<OwnSession>, ApiError> {
    let Some(Extension(CurrentSession(session))) = session else { return Err(no_session()) };
    let tailnet_id = options.cluster.view().tailnet().map(|tailnet| tailnet.id.to_string());
    Ok(Json(OwnSession { session: render_session(&options, &session), tailnet_id }))
}

impl Describe for HeaderMap {
    fn describe(_: &mut Draft) {}
}

async fn sign_out(
    State(options): State<Arc<Options>>,
    session: Option<Extension<CurrentSession>>,
    ctx: WriteContext,
    headers: HeaderMap,
) -> Result<Json<types::Empty>, ApiError> {
    let Some(Extension(CurrentSession(session))) = session else { return Err(no_session()) };
    // Also revoke the outage session, or the browser would fall back to it.
    let fallback = options.outage_sessions.of_request(&headers, Time::cluster_now());
    if let Some(fallback) = fallback.filter(|fallback| fallback.id != session.id) {
        outage::end(&options, origin_of(&ctx), &fallback.id).await;
    }
    end_session(&options, ctx, session.id.clone()).await
}

fn origin_of(ctx: &WriteContext) -> Origin {
    ctx.0.origin.clone().unwrap_or_else(|| Origin::new("unknown", "unknown"))
}

fn no_session() -> ApiError {
    ApiError::not_found("no console session: this request used an API key or the Unix socket")
}

async fn list(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<types::ConsoleSessions> {
    let now = now(&options.cluster, &view);
    let valid = view.console_sessions().filter(|session| view.session_authority(session, now).is_some());
    let local = options.outage_sessions.list(Time::cluster_now());
    Json(types::ConsoleSessions {
        sessions: valid.chain(&local).map(|session| render_session(&options, session)).collect(),
    })
}

async fn end(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<types::Empty>, ApiError> {
    end_session(&options, ctx, id).await
}

pub async fn end_session(options: &Options, ctx: WriteContext, id: String) -> Result<Json<types::Empty>, ApiError> {
    if outage::end(options, origin_of(&ctx), &id).await {
        return Ok(Json(types::Empty {}));
    }
    let written = options.cluster.write_once(ctx.0, Command::EndConsoleSession { id }).await;
    written.map_err(|error| ApiError::write("revoking the session", error))?;
    revoked_everywhere(options).await;
    Ok(Json(types::Empty {}))
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct NewLink {
    /// `admin` (the default), `network-admin` or `auditor`. `read-only` is an alias of `auditor`.
    #[schemars(with = "formats::Role")]
    role: String,
    /// The name that the audit log shows for the session. Defaults to the caller.
    #[schemars(with = "formats::KeyOwner")]
    owner: String,
}

async fn link(
    State(options): State<Arc<Options>>,
    principal: Principal,
    author: RequestAuthor,
    ctx: WriteContext,
    OptionalBody(body): OptionalBody<NewLink>,
) -> Result<Json<types::ConsoleLink>, ApiError> {
    const ACTION: &str = "creating a sign-in link";
    let (creator, role) = (principal.operator()?, checked_role(&body.role)?);
    let owners = [checked_owner(&body.owner)?, creator.owner.clone(), author.0];
    let owner = owners.into_iter().find(|owner| !owner.is_empty()).unwrap_or_default();
    let (origin, issuer) = (origin_of(&ctx), Some(creator.credential.clone()));
    let link = NewSession { kind: ConsoleSessionKind::Link, role, owner: owner.clone(), issuer };
    let started = async {
        // A read detects a lost quorum sooner than a write, and does not append to the log.
        options.cluster.linearizable().await?;
        link.start(&options.cluster, ctx.0, None).await
    };
    let (key, link) = match started.await {
        Err(WriteError::Unavailable(
            reason @ (Unavailable::NoQuorum | Unavailable::Timeout(_) | Unavailable::Refused(_)),
        )) if creator.credential == Issuer::Socket && options.cluster.tailnet().is_default() => {
            return outage::create_link(&options, origin, owner, reason.to_string()).await.map(Json);
        }
        started => started.map_err(|error| ApiError::write(ACTION, error))?,
    };
    let expiration = link.ok_or_else(|| unexpected(ACTION, &Done::Nothing))?.expires.to_string();
    let url = link_url(&options, &options.server_url.get(), &key.text());
    let other_urls = fallback_url(&options).iter().map(|server| link_url(&options, server, &key.text())).collect();
    Ok(Json(types::ConsoleLink { url, other_urls, key: key.text(), expiration, read_only_reason: None }))
}

/// Returns this replica's own URL if `server_url` is the address of another replica, which may be down.
fn fallback_url(options: &Options) -> Option<String> {
    let (view, id) = (options.cluster.view(), options.cluster.id());
    let shared: Uri = options.server_url.get().parse().ok()?;
    let address = shared.host()?.trim_matches(['[', ']']).parse().ok()?;
    let is_another = view.replicas().any(|replica| replica.id != id && replica.client_addresses.contains(&address));
    crate::cluster::own_url(&shared, view.replica(id)?).filter(|_| is_another).map(|own| own.url)
}

fn link_url(options: &Options, server_url: &str, key: &str) -> String {
    format!("{}{}#signin={key}", server_url.trim_end_matches('/'), options.cluster.view().console_path())
}

#[derive(Deserialize)]
struct SignIn {
    key: String,
}

/// The sign-in methods that are available in addition to an API key.
#[derive(Serialize)]
struct SignInMethods {
    /// Whether `/console/login` leads to an OpenID provider.
    provider: bool,
    /// Whether there is a quorum. Without a quorum, signing in requires a link created through the Unix socket.
    /// `/readyz` already exposes this value.
    quorum: bool,
    /// Whether the cluster has several tailnets. The login page already exposes this.
    #[serde(rename = "hasTailnets", skip_serializing_if = "std::ops::Not::not")]
    has_tailnets: bool,
    #[serde(flatten)]
    accounts: AccountRules,
}

async fn sign_in_methods(Extension(options): Extension<Arc<Options>>) -> Json<SignInMethods> {
    let quorum = *options.cluster.quorum().borrow();
    let has_tailnets = options.cluster.view().has_hosted() || !options.cluster.tailnet().is_default();
    Json(SignInMethods {
        provider: options.has_provider.get(),
        quorum,
        has_tailnets,
        accounts: AccountRules::of(&options),
    })
}

/// Starts a session from a sign-in link or an API key. Failures count toward the address's rate limit.
async fn sign_in(
    Extension(api): Extension<Arc<TailnetApi>>,
    attempts: Option<Extension<AuthAttempts>>,
    request: Request,
) -> Response {
    let (headers, from) = (request.headers().clone(), peer_address(request.extensions()));
    let response = async {
        let body = read_up_to(MAX_SIGN_IN, request).await?;
        let body: SignIn =
            serde_json::from_slice(&body).map_err(|error| ApiError::bad_request("signing in").because(error))?;
        start(&api.options, &api.authorizer.authenticator, body.key.trim(), &from).await
    };
    let response =
        async { response.await.map_or_else(IntoResponse::into_response, |cookie| cookie.response(&headers)) };
    match attempts {
        Some(Extension(attempts)) => attempts.count(false, response).await,
        None => response.await,
    }
}

/// A session that has started, with its secret.
struct SignedIn {
    cookie: &'static str,
    text: String,
    lifetime: Duration,
    session: types::ConsoleSession,
    has_tls: bool,
}

impl SignedIn {
    fn response(self, headers: &HeaderMap) -> Response {
        with_cookie(Json(self.session), (self.cookie, &self.text), self.lifetime, self.has_tls, headers)
    }
}

/// Returns a response that sets a session cookie.
pub fn with_cookie(
    body: impl IntoResponse,
    (name, value): (&str, &str),
    lifetime: Duration,
    has_tls: bool,
    request: &HeaderMap,
) -> Response {
    // Behind a TLS-terminating proxy, this server uses plain HTTP.
    let has_tls = has_tls || request.get("x-forwarded-proto").is_some_and(|scheme| scheme == "https");
    let secure = if has_tls { "; Secure" } else { "" };
    let cookie = format!("{name}={value}; Path=/; Max-Age={}; HttpOnly; SameSite=Strict{secure}", lifetime.as_secs());
    ([(header::CACHE_CONTROL, "no-store")], [(header::SET_COOKIE, cookie)], body).into_response()
}

async fn start(options: &Options, authenticator: &Authenticator, text: &str, from: &str) -> Result<SignedIn, ApiError> {
    const ACTION: &str = "signing in";
    if text.starts_with(crate::auth::outage::KEY_START) {
        return outage::sign_in(options, text, from).await;
    }
    let kind = ConsoleSessionKind::Browser;
    let (caller, session, link) = if text.starts_with(SESSION_PREFIX) {
        let (link, authority) = authenticator.console_link(text).await?;
        let session = NewSession { kind, role: link.role, owner: link.owner.clone(), issuer: link.issuer.clone() };
        (Caller::with_session(&options.cluster.view(), &link, &authority), session, Some(link.id.clone()))
    } else {
        let key = PresentedKey::parse(text).ok_or_else(invalid_key)?;
        let (key, authority) = authenticator.api_key(&key).await.map_err(|error| match error.status() {
            StatusCode::UNAUTHORIZED => invalid_key(),
            _ => error,
        })?;
        let owner = if key.owner.is_empty() { format!("API key {}", key.prefix) } else { key.owner.clone() };
        let session = NewSession { kind, role: authority.role, owner, issuer: Some(Issuer::ApiKey(key.id)) };
        (Caller::with_key(&key, &authority), session, None)
    };
    let origin = Origin { by: caller.name, from: from.into(), actor: Some(caller.actor) };
    let started = session.start(&options.cluster, origin.into(), link).await;
    let (key, session) = started.map_err(|error| match error {
        WriteError::Refused(refused @ Refused::SignInLinkInvalid) => {
            ApiError::new(StatusCode::UNAUTHORIZED, refused.to_string())
        }
        other => ApiError::write(ACTION, other),
    })?;
    let session = render_session(options, &session.ok_or_else(no_session)?);
    Ok(SignedIn { cookie: COOKIE, text: key.text(), lifetime: SESSION_LIFETIME, session, has_tls: options.has_tls })
}

fn invalid_key() -> ApiError {
    ApiError::new(
        StatusCode::UNAUTHORIZED,
        "this API key is invalid, expired or revoked: run \"quorumscale console\" on a replica for a sign-in link, \
         or \"quorumscale apikeys create\" for a new key",
    )
}

/// Returns whether this replica has the session in the request's cookie, or `None` if there is no cookie.
pub fn is_known(view: &View, headers: &HeaderMap) -> Option<bool> {
    let text = key_in_cookie(headers)?;
    let id = text.strip_prefix(SESSION_PREFIX).and_then(key_parts).map(|(id, _)| id);
    Some(id.is_some_and(|id| view.console_session(id).is_some()))
}
