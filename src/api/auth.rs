//! Who may use the API over the network: holders of an API key, and programs with an OAuth token.
//!
//! A replica checks a key against what it has applied, which takes microseconds. So that a
//! key that was revoked elsewhere is not accepted here, it proves once in a while
//! ([`FRESH`]) that it has applied what was acknowledged before; a replica that cannot
//! prove it, because it has no quorum, accepts no key.

use super::access;
use super::console::{self, COOKIE, CurrentSession, SESSION_START};
use super::key_usage::KeyUsage;
use super::members;
use super::principal::Principal;
use super::problem::ApiError;
use super::request::{RequestAuthor, peer_address};
use super::token::{self, Grant, Token};
use crate::cluster::{Cluster, Unavailable};
use crate::import::first_use::{self, FirstUseError};
use crate::sensitive::Sensitive;
use crate::state::{
    AdoptedKey, ApiKey, ConsoleRole, ConsoleSession, KeyHash, OauthClient, Origin, Refused, SecretHash, State, Time,
    key_parts,
};
use axum::extract::{MatchedPath, Request};
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use base64::Engine;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::{Semaphore, watch};

/// How many requests with a key that this replica does not know may ask the
/// leader at one time: strangers must not be able to make it busy.
const MAX_RECHECKS: usize = 16;

/// For how long a replica may take its own word for which keys there are.
const FRESH: Duration = Duration::from_secs(1);

/// After this time no replica accepts a key any more that was revoked before: [`FRESH`],
/// and something for clocks that do not run at the same speed.
pub const REVOKED_EVERYWHERE: Duration = Duration::from_millis(1250);

/// What checks keys.
#[derive(Clone)]
pub struct Authenticator {
    cluster: Cluster,
    quorum: watch::Receiver<bool>,
    rechecks: Arc<Semaphore>,
    proven: Arc<FreshReads>,
    usage: KeyUsage,
}

/// When a read began that proved this replica to be up to date.
#[derive(Default)]
struct FreshReads {
    at: Mutex<Option<(Instant, SystemTime)>>,
    one_at_a_time: tokio::sync::Mutex<()>,
}

impl FreshReads {
    /// By both clocks: one stands still while the machine is suspended, the other can be set.
    fn is_fresh(&self) -> bool {
        let at = *self.at.lock().unwrap_or_else(PoisonError::into_inner);
        at.is_some_and(|(instant, wall)| {
            instant.elapsed() < FRESH && wall.elapsed().is_ok_and(|elapsed| elapsed < FRESH)
        })
    }

    fn set(&self, at: (Instant, SystemTime)) {
        *self.at.lock().unwrap_or_else(PoisonError::into_inner) = Some(at);
    }
}

impl Authenticator {
    /// Keys of this cluster.
    pub fn new(cluster: Cluster) -> Self {
        Self {
            quorum: cluster.quorum(),
            rechecks: Arc::new(Semaphore::new(MAX_RECHECKS)),
            proven: Arc::default(),
            usage: KeyUsage::new(cluster.clone()),
            cluster,
        }
    }

    /// Whose keys it knows.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The key's record, if the key is good.
    pub async fn check(&self, key: &PresentedKey) -> Result<Arc<ApiKey>, ApiError> {
        let (view, known) = self.find(|view| view.api_key_by_prefix(&key.prefix).cloned()).await?;
        self.verify_key(&view, &known, key).await
    }

    /// The session of a browser that has this text.
    pub async fn console_session(&self, text: &str) -> Result<Arc<ConsoleSession>, ApiError> {
        let signed_out = || ApiError::new(StatusCode::UNAUTHORIZED, "you are signed out: sign in again");
        self.session_or_link(text, false, signed_out).await
    }

    /// The link to a console session that has this text.
    pub async fn console_link(&self, text: &str) -> Result<Arc<ConsoleSession>, ApiError> {
        let invalid = || ApiError::new(StatusCode::UNAUTHORIZED, Refused::SignInLinkInvalid.to_string());
        self.session_or_link(text, true, invalid).await
    }

    async fn session_or_link(
        &self,
        text: &str,
        is_link: bool,
        signed_out: impl Fn() -> ApiError,
    ) -> Result<Arc<ConsoleSession>, ApiError> {
        let (id, secret) = text.strip_prefix(SESSION_START).and_then(key_parts).ok_or_else(&signed_out)?;
        let found = self.find(|view| view.console_session(id).cloned()).await;
        let (view, session) = found.map_err(|error| match error.status() {
            StatusCode::UNAUTHORIZED => signed_out(),
            _ => error,
        })?;
        let good =
            session.hash == SecretHash::of(secret) && session.is_link() == is_link && self.now(&view) < session.expires;
        if good { Ok(session) } else { Err(signed_out()) }
    }

    /// The OAuth client with this secret.
    pub async fn client(&self, secret: &ClientSecret) -> Result<Arc<OauthClient>, ApiError> {
        let (_, client) = self.find(|view| view.oauth_client(&secret.id).cloned()).await?;
        let id = || AdoptedKey::OauthClient(client.id.clone());
        let good = client.hash.is(&secret.hash) || self.is_first_use(&client.hash, id(), &secret.secret).await?;
        if good { Ok(client) } else { Err(unauthorized()) }
    }

    /// The client whose token this is, and what the token lets its holder do.
    async fn grant(&self, text: &str) -> Result<(Arc<OauthClient>, Grant), ApiError> {
        let now = self.now(&self.cluster.view());
        let token = Token::read(&self.cluster, text).filter(|token| now < token.until).ok_or_else(unauthorized)?;
        let (_, client) = self.find(|view| view.oauth_client(&token.client).cloned()).await?;
        let grant = token.grant(&client);
        Ok((client, grant))
    }

    /// A record of the newest state. One that this replica does not know may have been made
    /// on another a moment ago, so the leader is asked once.
    async fn find<T>(&self, find: impl Fn(&State) -> Option<T>) -> Result<(Arc<State>, T), ApiError> {
        self.prove_up_to_date().await?;
        let view = self.cluster.view();
        if let Some(known) = find(&view) {
            return Ok((view, known));
        }
        let Ok(_permit) = self.rechecks.try_acquire() else {
            return Err(ApiError::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "too many requests with unknown API keys: try again",
            ));
        };
        let view = self.cluster.linearizable().await?;
        let known = find(&view).ok_or_else(unauthorized)?;
        Ok((view, known))
    }

    /// Expiring a key stamps the leader's clock, which may be ahead of ours.
    fn now(&self, view: &State) -> Time {
        self.cluster.now().max(view.clock())
    }

    async fn prove_up_to_date(&self) -> Result<(), Unavailable> {
        if !*self.quorum.borrow() {
            return Err(Unavailable::NoQuorum);
        }
        if self.proven.is_fresh() {
            return Ok(());
        }
        let _only_one = self.proven.one_at_a_time.lock().await;
        if !self.proven.is_fresh() {
            let begun = (Instant::now(), SystemTime::now());
            self.cluster.linearizable().await?;
            self.proven.set(begun);
        }
        Ok(())
    }

    async fn verify_key(&self, view: &State, known: &Arc<ApiKey>, key: &PresentedKey) -> Result<Arc<ApiKey>, ApiError> {
        let now = self.now(view);
        let alive = known.expiration.is_none_or(|end| now < end);
        // The comparison takes the same time whatever is wrong.
        let good = known.hash.is(&key.hash) && alive;
        let id = AdoptedKey::Api(known.id);
        let good = good || (alive && self.is_first_use(&known.hash, id, &key.secret).await?);
        if good { Ok(known.clone()) } else { Err(unauthorized()) }
    }

    /// Whether it is a good key that was imported, and is used here for the first time.
    async fn is_first_use(&self, known: &KeyHash, key: AdoptedKey, secret: &str) -> Result<bool, ApiError> {
        let Some(slow) = known.slow() else { return Ok(false) };
        let adopted = first_use::adopt(&self.cluster, key, slow, secret).await;
        adopted.map_err(|error| match error {
            FirstUseError::Unavailable(error) => error.into(),
            busy @ FirstUseError::Busy => ApiError::new(StatusCode::SERVICE_UNAVAILABLE, busy.to_string()),
        })
    }
}

/// Middleware: passes requests with a key or token that is good for them on, with their [`RequestAuthor`],
/// [`Principal`] and [`Origin`].
pub async fn require_key(
    axum::extract::State(gate): axum::extract::State<Authenticator>,
    mut request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let path = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
    let Some(text) = presented(request.headers()) else {
        let session = session_of(&gate, request.headers(), request.method()).await?;
        let author = RequestAuthor(format!("{} (console session {})", session.owner, session.id));
        let principal = match session.rights(&gate.cluster().view()) {
            ConsoleRole::NetworkAdmin => {
                console::check_network_admin(access::needed(request.method(), path))?;
                Principal::Administrator { owner: session.owner.clone() }
            }
            ConsoleRole::Key(role) => {
                console::check_role(role, access::needed(request.method(), path))?;
                Principal::Administrator { owner: session.owner.clone() }
            }
            ConsoleRole::Member(user) => {
                request = members::admit(gate.cluster(), user, request).await?;
                Principal::Member(user)
            }
        };
        request.extensions_mut().insert(CurrentSession(session));
        return Ok(pass_on(request, next, author, principal).await);
    };
    let (author, principal) = if text.starts_with(token::START) {
        let (client, grant) = gate.grant(&text).await?;
        let principal = Principal::Program(Arc::new(grant));
        if let Some(scopes) = access::scopes(request.method(), path) {
            principal.needs(scopes)?;
        }
        (RequestAuthor::with_token(&client), principal)
    } else {
        let key = PresentedKey::parse(&text).ok_or_else(unauthorized)?;
        let known = gate.check(&key).await?;
        gate.usage.note(&known, Time::now());
        if let Some(why) = access::refusal(known.role, access::needed(request.method(), path)) {
            return Err(forbidden(&known, why));
        }
        (RequestAuthor::with_key(&known), Principal::Administrator { owner: known.owner.clone() })
    };
    Ok(pass_on(request, next, author, principal).await)
}

async fn pass_on(mut request: Request, next: Next, author: RequestAuthor, principal: Principal) -> Response {
    let origin = Origin::new(author.0.clone(), peer_address(request.extensions()));
    request.extensions_mut().insert(author);
    request.extensions_mut().insert(principal);
    request.extensions_mut().insert(origin);
    next.run(request).await
}

/// The console session whose cookie a request has. Browsers send cookies by
/// themselves, so a change has to name the page that it comes from; which pages may is checked before
/// (`web::no_foreign_origin`).
async fn session_of(
    authenticator: &Authenticator,
    headers: &HeaderMap,
    method: &Method,
) -> Result<Arc<ConsoleSession>, ApiError> {
    let text = key_in_cookie(headers).ok_or_else(unauthorized)?;
    let session = authenticator.console_session(&text).await?;
    let changes = !matches!(*method, Method::GET | Method::HEAD);
    if changes && !headers.contains_key(header::ORIGIN) {
        return Err(ApiError::forbidden(
            "a browser's request has to name its page (the header Origin): use an API key",
        ));
    }
    Ok(session)
}

/// The text of a console session, which a browser sends as a cookie.
pub fn key_in_cookie(headers: &HeaderMap) -> Option<Sensitive<String>> {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs = cookies.flat_map(|cookies| cookies.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| *name == COOKIE).map(|(_, text)| Sensitive::new(text.to_owned()))
}

fn unauthorized() -> ApiError {
    ApiError::new(StatusCode::UNAUTHORIZED, "Unauthorized")
}

fn forbidden(key: &ApiKey, why: &str) -> ApiError {
    ApiError::new(StatusCode::FORBIDDEN, "Forbidden").because(format!(
        "the API key {} has the role {}: it {why}; use a key with the role admin (\"apikeys create --role admin\")",
        key.prefix, key.role
    ))
}

/// A key as a request carries it.
pub struct PresentedKey {
    pub prefix: String,
    hash: SecretHash,
    /// For a key that was imported, until it was used once.
    secret: Sensitive<String>,
}

impl PresentedKey {
    /// `None`: no key has this form.
    pub fn parse(text: &str) -> Option<Self> {
        let (prefix, secret) = match text.strip_prefix(super::apikeys::KEY_START) {
            Some(rest) => key_parts(rest)?,
            None => text.split_once('.').filter(|(prefix, secret)| (prefix.len(), secret.len()) == OLD_FORM)?,
        };
        Some(Self { prefix: prefix.into(), hash: SecretHash::of(secret), secret: Sensitive::new(secret.to_owned()) })
    }
}

/// What an OAuth client's secret starts with.
pub const CLIENT_START: &str = "hskey-client-";

/// What it may start with instead: Tailscale's clients exchange such a secret for a key by themselves when they are given it
/// as one (`TS_AUTHKEY`, `--auth-key`), and take any other text for a key.
const TAILSCALE_CLIENT_START: &str = "tskey-client-";

/// An OAuth client's secret as a request carries it: `hskey-client-ID-SECRET`, so that whoever has it needs no id.
pub struct ClientSecret {
    pub id: String,
    hash: SecretHash,
    /// As [`PresentedKey::secret`].
    secret: Sensitive<String>,
}

impl ClientSecret {
    /// Tailscale's tools may put `?` and attributes behind it.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.split_once('?').map_or(text, |(secret, _)| secret);
        let rest = text.strip_prefix(CLIENT_START).or_else(|| text.strip_prefix(TAILSCALE_CLIENT_START))?;
        let (id, secret) = key_parts(rest)?;
        Some(Self { id: id.into(), hash: SecretHash::of(secret), secret: Sensitive::new(secret.to_owned()) })
    }
}

/// The text of a request's key: `Authorization: Bearer hskey-api-PREFIX-SECRET`, or as the name of
/// the basic scheme, which is how Tailscale's clients send keys.
pub fn presented(headers: &HeaderMap) -> Option<Sensitive<String>> {
    let (scheme, text) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let text = text.trim();
    if scheme.eq_ignore_ascii_case("bearer") {
        return Some(Sensitive::new(text.to_owned()));
    }
    basic(headers).map(|(name, _)| name)
}

/// Name and password of the basic scheme.
pub fn basic(headers: &HeaderMap) -> Option<(Sensitive<String>, Sensitive<String>)> {
    let (scheme, text) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let decoded = Sensitive::new(base64::engine::general_purpose::STANDARD.decode(text.trim()).ok()?);
    let (name, password) = std::str::from_utf8(&decoded).ok()?.split_once(':')?;
    let is_basic = scheme.eq_ignore_ascii_case("basic");
    is_basic.then(|| (Sensitive::new(name.to_owned()), Sensitive::new(password.to_owned())))
}

/// The lengths of the two parts of keys that Headscale made before 0.28: `PREFIX.SECRET`.
const OLD_FORM: (usize, usize) = (7, 32);
