//! Sign-in to the web console.
//!
//! A browser has a cookie instead of an API key. Sessions are part of the replicated state, so every replica accepts
//! them, and whoever may list API keys sees them and can end them. A session begins with an API key, or with a link
//! that an administrator made and that is valid once; or the browser comes back from the OpenID provider
//! (`oidc`).

use super::access::{self, Access};
use super::auth::{Authenticator, PresentedKey, key_in_cookie};
use super::auth_limiter::AuthAttempts;
use super::body::{Body, read_up_to};
use super::members::MemberAccess;
use super::operation::Operation;
use super::problem::ApiError;
use super::request::{ReadState, RequestAuthor, WriteContext, peer_address};
use super::schema::{KEY_OWNER, ObjectSchema, Property, PropertyType, ROLE};
use super::secret::NewKey;
use super::{Options, types};
use crate::cluster::{Cluster, RequestContext, WriteError};
use crate::sensitive::Sensitive;
use crate::state::{
    ApiKeyRole, Command, ConsoleSession, ConsoleSessionKind, Origin, Refused, State as View, Time, UserId, key_parts,
};
use axum::extract::{Extension, Path, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// Where a browser signs in; it has nothing to show before.
pub const SIGN_IN_PATH: &str = "/api/v1/console/signin";

/// What the text of a session and of a link starts with.
pub const SESSION_START: &str = "hskey-console-";

/// The cookie that has a session's text.
pub const COOKIE: &str = "quorumscale_session";

/// How long a browser stays signed in.
pub const SESSION_LIFETIME: Duration = Duration::from_secs(12 * 60 * 60);

/// How long a link can be used.
const LINK_LIFETIME: Duration = Duration::from_secs(5 * 60);

/// The largest body of a sign-in, in bytes: one key.
const MAX_SIGN_IN: usize = 1 << 10;

/// The operations on sessions.
pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/console/session", "getConsoleSession", "Shows the session that asks", current)
            .for_members(MemberAccess::OwnThings),
        Operation::delete("/console/session", "signOut", "Ends the session that asks", sign_out)
            .needs(Access::Read)
            .for_members(MemberAccess::OwnThings),
        Operation::get("/console/sessions", "listConsoleSessions", "Lists who is signed in to the console", list),
        Operation::delete("/console/sessions/{id}", "endConsoleSession", "Ends a session", end)
            .more("From the answer on, no replica accepts it."),
        Operation::post("/console/links", "createConsoleLink", "Makes a link that signs in to the console once", link)
            .more("It is valid for five minutes."),
    ]
}

/// What needs neither a key nor a session.
pub fn router(options: Options, authenticator: Authenticator) -> Router {
    Router::new().route(SIGN_IN_PATH, post(sign_in).get(ways_to_sign_in)).with_state((Arc::new(options), authenticator))
}

/// The session with which a request came: an extension of it.
#[derive(Clone, Debug)]
pub struct CurrentSession(pub Arc<ConsoleSession>);

fn shown(view: &View, session: &ConsoleSession) -> types::ConsoleSession {
    types::ConsoleSession {
        id: session.id.clone(),
        owner: session.owner.clone(),
        role: session.rights(view).to_string(),
        is_link: session.is_link(),
        created_at: session.created.to_string(),
        expiration: session.expires.to_string(),
    }
}

async fn current(
    State(options): State<Arc<Options>>,
    session: Option<Extension<CurrentSession>>,
) -> Result<Json<types::ConsoleSession>, ApiError> {
    let Some(Extension(CurrentSession(session))) = session else { return Err(no_session()) };
    Ok(Json(shown(&options.cluster.view(), &session)))
}

async fn sign_out(
    State(options): State<Arc<Options>>,
    session: Option<Extension<CurrentSession>>,
    context: WriteContext,
) -> Result<Json<types::Empty>, ApiError> {
    let Some(Extension(CurrentSession(session))) = session else { return Err(no_session()) };
    end_session(&options, context, session.id.clone()).await
}

fn no_session() -> ApiError {
    ApiError::not_found("this request came with an API key or over the socket, not from the console")
}

async fn list(ReadState(view): ReadState) -> Json<types::ConsoleSessions> {
    Json(types::ConsoleSessions { sessions: view.console_sessions().map(|session| shown(&view, session)).collect() })
}

async fn end(
    State(options): State<Arc<Options>>,
    context: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<types::Empty>, ApiError> {
    end_session(&options, context, id).await
}

async fn end_session(options: &Options, context: WriteContext, id: String) -> Result<Json<types::Empty>, ApiError> {
    let written = options.cluster.write_once(context.0, Command::EndConsoleSession { id }).await;
    written.map_err(|error| ApiError::write("ending the session", error))?;
    tokio::time::sleep(super::auth::REVOKED_EVERYWHERE).await;
    Ok(Json(types::Empty {}))
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct NewLink {
    role: String,
    owner: String,
}

impl ObjectSchema for NewLink {
    const PROPERTIES: &'static [Property] = &[
        (
            "role",
            PropertyType::Formed(&ROLE),
            "`admin` unless given; `read-only` shows everything and changes nothing.",
        ),
        ("owner", PropertyType::Formed(&KEY_OWNER), "Who signs in, for the audit log; whoever asks unless given."),
    ];
    const MAY_BE_ABSENT: bool = true;
}

async fn link(
    State(options): State<Arc<Options>>,
    author: RequestAuthor,
    context: WriteContext,
    Body(body): Body<NewLink>,
) -> Result<Json<types::ConsoleLink>, ApiError> {
    const ACTION: &str = "creating a sign-in link";
    let role = match body.role.as_str() {
        "" => ApiKeyRole::default(),
        text => text.parse().map_err(|error| ApiError::bad_request(ACTION).because(error))?,
    };
    let owner = super::apikeys::checked_owner(&body.owner)?;
    let owner = if owner.is_empty() { author.0 } else { owner };
    let key = NewKey::make(&options.cluster, SESSION_START, "console", &context);
    let link = ConsoleSession {
        id: key.prefix.clone(),
        hash: key.hash(),
        kind: ConsoleSessionKind::Link,
        role,
        owner,
        created: Time::default(),
        expires: Time::now() + LINK_LIFETIME,
    };
    let expiration = link.expires.to_string();
    let command = Command::StartConsoleSession { session: link, link: None };
    let written = options.cluster.write_once(context.0, command).await;
    written.map_err(|error| key.failed(ACTION, error))?;
    let key = key.reveal(&key.prefix)?;
    let url = format!("{}/console/#signin={key}", options.server_url.trim_end_matches('/'));
    Ok(Json(types::ConsoleLink { url, key, expiration }))
}

#[derive(Deserialize)]
struct SignIn {
    key: String,
}

/// What the sign-in page can offer beside a key.
#[derive(Serialize)]
struct WaysToSignIn {
    /// Whether `/console/login` leads to an OpenID provider.
    provider: bool,
}

async fn ways_to_sign_in(State((options, _)): State<(Arc<Options>, Authenticator)>) -> Json<WaysToSignIn> {
    Json(WaysToSignIn { provider: options.has_provider })
}

/// Begins a session with a link's key or an API key. Wrong ones count against the address, as elsewhere.
async fn sign_in(
    State((options, authenticator)): State<(Arc<Options>, Authenticator)>,
    attempts: Option<Extension<AuthAttempts>>,
    request: Request,
) -> Response {
    let (headers, from) = (request.headers().clone(), peer_address(request.extensions()));
    let answer = async {
        let body = read_up_to(MAX_SIGN_IN, request).await?;
        let body: SignIn =
            serde_json::from_slice(&body).map_err(|error| ApiError::bad_request("signing in").because(error))?;
        start(&options, &authenticator, body.key.trim(), &from).await
    };
    let answer = async { answer.await.map_or_else(IntoResponse::into_response, |cookie| cookie.response(&headers)) };
    match attempts {
        Some(Extension(attempts)) => attempts.count(false, answer).await,
        None => answer.await,
    }
}

/// A session that has begun, with its secret.
struct NewSession {
    text: String,
    session: types::ConsoleSession,
    has_tls: bool,
}

impl NewSession {
    fn response(self, headers: &HeaderMap) -> Response {
        // Behind a proxy with TLS this server speaks plain HTTP.
        let has_tls = self.has_tls || headers.get("x-forwarded-proto").is_some_and(|scheme| scheme == "https");
        let secure = if has_tls { "; Secure" } else { "" };
        let cookie = format!(
            "{COOKIE}={}; Path=/; Max-Age={}; HttpOnly; SameSite=Strict{secure}",
            self.text,
            SESSION_LIFETIME.as_secs()
        );
        let mut response = ([(header::CACHE_CONTROL, "no-store")], Json(self.session)).into_response();
        if let Ok(cookie) = HeaderValue::from_str(&cookie) {
            response.headers_mut().insert(header::SET_COOKIE, cookie);
        }
        response
    }
}

async fn start(
    options: &Options,
    authenticator: &Authenticator,
    text: &str,
    from: &str,
) -> Result<NewSession, ApiError> {
    const ACTION: &str = "signing in";
    let (link, role, owner) = if text.starts_with(SESSION_START) {
        let link = authenticator.console_link(text).await?;
        (Some(link.id.clone()), link.role, link.owner.clone())
    } else {
        let key = PresentedKey::parse(text).ok_or_else(not_a_key)?;
        let key = authenticator.check(&key).await.map_err(|error| match error.status() {
            StatusCode::UNAUTHORIZED => not_a_key(),
            _ => error,
        })?;
        let owner = if key.owner.is_empty() { format!("API key {}", key.prefix) } else { key.owner.clone() };
        (None, key.role, owner)
    };
    let origin = Origin::new(owner.clone(), from);
    let begun = begin(&options.cluster, ConsoleSessionKind::Browser, role, owner, link, origin.into()).await;
    let key = begun.map_err(|error| match error {
        WriteError::Refused(refused @ Refused::SignInLinkInvalid) => {
            ApiError::new(StatusCode::UNAUTHORIZED, refused.to_string())
        }
        other => ApiError::write(ACTION, other),
    })?;
    let view: Arc<View> = options.cluster.view();
    let session = view.console_session(&key.prefix).ok_or_else(no_session)?;
    Ok(NewSession { text: key.text(), session: shown(&view, session), has_tls: options.has_tls })
}

/// A browser is signed in from now on: the key that its cookie has to carry.
async fn begin(
    cluster: &Cluster,
    kind: ConsoleSessionKind,
    role: ApiKeyRole,
    owner: String,
    link: Option<String>,
    asked: RequestContext,
) -> Result<NewKey, WriteError> {
    let key = NewKey::make(cluster, SESSION_START, "console", &WriteContext::default());
    let session = ConsoleSession {
        id: key.prefix.clone(),
        hash: key.hash(),
        kind,
        role,
        owner,
        created: Time::default(),
        expires: Time::now() + SESSION_LIFETIME,
    };
    cluster.write_once(asked, Command::StartConsoleSession { session, link }).await?;
    Ok(key)
}

/// Signs in somebody whom the OpenID provider knows: the text of the cookie [`COOKIE`].
pub async fn sign_in_from_provider(
    cluster: &Cluster,
    user: UserId,
    owner: String,
    asked: RequestContext,
) -> Result<Sensitive<String>, WriteError> {
    // The session has the user's role. The stored one is not used, so it is the weaker one.
    Ok(Sensitive::new(
        begin(cluster, ConsoleSessionKind::Member(user), ApiKeyRole::ReadOnly, owner, None, asked).await?.text(),
    ))
}

fn not_a_key() -> ApiError {
    ApiError::new(
        StatusCode::UNAUTHORIZED,
        "this is no valid API key: run \"quorumscale console\" on a server for a new link, or \"quorumscale apikeys \
         create\" for a key",
    )
}

/// Whether this replica knows the session of a request's cookie; `None`: there is none.
pub fn is_known(view: &View, headers: &HeaderMap) -> Option<bool> {
    let text = key_in_cookie(headers)?;
    let id = text.strip_prefix(SESSION_START).and_then(key_parts).map(|(id, _)| id);
    Some(id.is_some_and(|id| view.console_session(id).is_some()))
}

/// Refuses what a session with this role may not do.
pub fn check_role(role: ApiKeyRole, needed: Option<Access>) -> Result<(), ApiError> {
    let Some(why) = access::refusal(role, needed) else { return Ok(()) };
    Err(ApiError::forbidden(format!(
        "you are signed in with the role {role}, which {why}: sign in as an administrator"
    )))
}

/// Refuses what a network administrator may not do.
pub fn check_network_admin(needed: Option<Access>) -> Result<(), ApiError> {
    match needed {
        None | Some(Access::Read | Access::Network) => Ok(()),
        Some(Access::Write | Access::Secrets) => Err(ApiError::forbidden(
            "you are signed in with the role network-admin, which changes only the policy, DNS, routes and addresses: ask an \
             administrator",
        )),
    }
}
