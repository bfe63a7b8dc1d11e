//! Selects the tailnet of each request. Handlers receive only that tailnet's [`Options`], and routers have no others.
//!
//! A credential belongs to one tailnet, its *home*. An admin of the default tailnet is a cluster operator, and can
//! *visit* another tailnet by naming it in [`HEADER`], in a path of `/api/v2`, or when requesting an OAuth token.

use crate::auth::headers::{basic, key_in_cookie, presented};
use crate::auth::{AuthAttempts, Authorizer, WorkloadVerifier};
use crate::console::{SESSION_PREFIX, SIGN_IN_PATH};
use crate::rest::body::read_up_to;
use crate::rest::problem::ApiError;
use crate::tailnet::events::Streams;
use crate::{Options, scheduling, v2};
use axum::extract::{MatchedPath, Request, State};
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderMap, Method, header};
use axum::middleware::Next;
use axum::response::Response;
use quorumscale_admin::LocalSettings;
use quorumscale_admin::auth::{ClientSecret, PresentedKey, token};
use quorumscale_admin::error::{ErrorKind, OperationError, Reason};
use quorumscale_admin::tailnets::not_found;
use quorumscale_cluster::tailnets::Opener;
#[allow(clippy::disallowed_types, reason = "selects the tailnet of a request")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::tailnets::Claim;
use quorumscale_state::{SecretHash, State as View, TailnetId, key_parts};
use std::sync::Arc;

/// The request header with a tailnet's name, ID or domain.
pub const HEADER: &str = "quorumscale-tailnet";

/// The size of the largest body that carries a credential.
const MAX_CREDENTIAL_BODY: usize = 32 << 10;

/// The API's state for one tailnet.
pub struct TailnetApi {
    pub(crate) options: Arc<Options>,
    local: Option<LocalSettings>,
    pub(crate) authorizer: Authorizer,
    pub(crate) verifier: WorkloadVerifier,
    pub(crate) streams: Streams,
    /// SCIM clients change a group's members in parallel, and those writes would keep invalidating each other.
    pub(crate) group_writes: tokio::sync::Mutex<()>,
}

/// The request extension that makes the routers serve hosted tailnets.
#[derive(Clone)]
pub struct HostedApis(pub Opener<Arc<TailnetApi>>);

/// The request extension with the home of a visitor's credential.
#[derive(Clone)]
pub(crate) struct Visit(pub Arc<TailnetApi>);

impl TailnetApi {
    /// `local` replaces the [`LocalSettings`] extension.
    pub fn new(options: Options, local: Option<LocalSettings>) -> Arc<Self> {
        Arc::new(Self {
            authorizer: Authorizer::new(&options),
            verifier: WorkloadVerifier::new(options.cluster.clone(), options.outbound.clone()),
            streams: Streams::default(),
            group_writes: Default::default(),
            options: Arc::new(options),
            local,
        })
    }

    /// Makes this the tailnet of a request.
    pub(crate) fn enter(self: &Arc<Self>, extensions: &mut Extensions) {
        extensions.insert(self.clone());
        extensions.insert(self.options.clone());
        self.local.clone().and_then(|local| extensions.insert(local));
    }

    fn view(&self) -> Arc<View> {
        self.options.cluster.view()
    }

    async fn open(self: &Arc<Self>, id: TailnetId, hosted: Option<HostedApis>) -> Result<Arc<Self>, OperationError> {
        let api = match hosted {
            _ if id.is_default() => Some(self.clone()),
            Some(HostedApis(open)) => open(id).await,
            None => None,
        };
        api.ok_or_else(|| not_found(&id.to_string()))
    }

    /// Looks a value up again in the latest state, unless the caller's address has sent too many unknown ones.
    async fn find<T>(&self, attempts: Option<AuthAttempts>, find: impl Fn(&View) -> Option<T>) -> Option<T> {
        let view = self.view();
        match find(&view) {
            None if view.has_hosted() && attempts.is_none_or(|attempts| attempts.remain()) => {
                find(&*self.options.cluster.linearizable().await.ok()?)
            }
            found => found,
        }
    }
}

/// Middleware for the Unix socket, whose callers are cluster operators.
pub(crate) async fn select_on_socket(
    State(default): State<Arc<TailnetApi>>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let (mut parts, body) = request.into_parts();
    let id = match named(&parts.headers)? {
        Some(name) => default.find(None, |view| view.find_tailnet(name)).await.ok_or_else(|| not_found(name))?,
        None => in_path(&default.view(), &parts).unwrap_or(TailnetId::DEFAULT),
    };
    let api = default.open(id, parts.extensions.remove()).await?;
    api.enter(&mut parts.extensions);
    if !id.is_default() {
        parts.extensions.insert(api.options.acting_as(quorumscale_state::Caller::operator(None)));
    }
    Ok(scheduling::run("socket", Vec::new(), Request::from_parts(parts, body), next).await)
}

/// Middleware for requests that carry a credential in their headers. [`crate::auth::authorize`] verifies it.
pub(crate) async fn select(
    State(default): State<Arc<TailnetApi>>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let (mut parts, body) = request.into_parts();
    let (hosted, view) = (parts.extensions.remove::<HostedApis>(), default.view());
    let claim = view.has_hosted().then(|| claim_of(&parts.headers)).flatten();
    let home = home(&default, parts.extensions.get().cloned(), claim).await?;
    let of_token = presented(&parts.headers).and_then(|text| token::peek(&text)?.tailnet);
    let target = match named(&parts.headers)? {
        Some(name) if view.of_tailnet(home).is_some_and(|own| own.is_named(name)) => home,
        Some(_) if !home.is_default() => return Err(not_a_member(&parts.headers).into()),
        Some(name) => view.find_tailnet(name).ok_or_else(|| not_found(name))?,
        None if home.is_default() => of_token.or_else(|| in_path(&view, &parts)).unwrap_or(home),
        None => home,
    };
    if of_token.is_some_and(|id| id != target) {
        return Err(not_a_member(&parts.headers).into());
    }
    drop(view);
    let api = default.open(target, hosted).await?;
    if api.view().purge_time().is_some() {
        return Err(not_found(&target.to_string()).into());
    }
    api.enter(&mut parts.extensions);
    (target != home).then(|| parts.extensions.insert(Visit(default)));
    Ok(next.run(Request::from_parts(parts, body)).await)
}

/// Middleware for the endpoints that issue a credential, or check one of their own.
pub(crate) async fn select_for_sign_in(
    State(default): State<Arc<TailnetApi>>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let (mut parts, mut body) = request.into_parts();
    let path = parts.uri.path();
    let is_in_body = [v2::oauth::PATH, v2::token_exchange::PATH, SIGN_IN_PATH].contains(&path);
    let claim = match default.view().has_hosted() {
        true if is_in_body && parts.method == Method::POST => {
            let bytes = read_up_to(MAX_CREDENTIAL_BODY, Request::from_parts(parts.clone(), body)).await?;
            body = bytes.clone().into();
            claim_in_body(&parts, &bytes)
        }
        true if path.starts_with("/scim/") => {
            presented(&parts.headers).map(|token| Claim::ScimToken(SecretHash::of(&token).0))
        }
        _ => None,
    };
    let id = match named(&parts.headers)?.filter(|_| claim.is_none()) {
        Some(name) => default.view().find_tailnet(name).ok_or_else(|| not_found(name))?,
        None => home(&default, parts.extensions.get().cloned(), claim).await?,
    };
    let api = default.open(id, parts.extensions.remove()).await?;
    if !api.view().is_active() {
        return Err(suspended().into());
    }
    api.enter(&mut parts.extensions);
    let source = parts.extensions.get().map(|quorumscale_web::ClientIp(ip)| quorumscale_limits::SourceNetwork::of(*ip));
    Ok(scheduling::run(&format!("{source:?}"), Vec::new(), Request::from_parts(parts, body), next).await)
}

/// Returns the tailnet of a credential. The default tailnet rejects the unknown ones.
async fn home(
    default: &TailnetApi,
    attempts: Option<AuthAttempts>,
    claim: Option<Claim>,
) -> Result<TailnetId, OperationError> {
    let Some(claim) = claim else { return Ok(TailnetId::DEFAULT) };
    let id = default.find(attempts, |view| view.claimant(&claim)).await.unwrap_or(TailnetId::DEFAULT);
    match default.view().hosted(id).and_then(|state| state.tailnet()) {
        Some(tailnet) if tailnet.deletion.is_some() => Ok(TailnetId::DEFAULT),
        Some(tailnet) if tailnet.is_suspended => Err(suspended()),
        _ => Ok(id),
    }
}

fn suspended() -> OperationError {
    OperationError::forbidden("this tailnet is suspended: ask a cluster operator").with_reason(Reason::TailnetClosed)
}

/// Returns the public part of the credential in a request's headers.
pub(crate) fn claim_of(headers: &HeaderMap) -> Option<Claim> {
    let text = presented(headers).or_else(|| key_in_cookie(headers))?;
    token::peek(&text).map(|token| Claim::Client(token.client)).or_else(|| claim_of_key(&text))
}

fn claim_of_key(text: &str) -> Option<Claim> {
    match text.strip_prefix(SESSION_PREFIX) {
        Some(rest) => Some(Claim::Session(key_parts(rest)?.0.into())),
        None => Some(Claim::ApiKey(PresentedKey::parse(text)?.prefix)),
    }
}

fn claim_in_body(parts: &Parts, body: &[u8]) -> Option<Claim> {
    let field = |name| form_urlencoded::parse(body).filter(|(key, _)| key == name).last().map(|(_, value)| value);
    match parts.uri.path() {
        SIGN_IN_PATH => claim_of_key(serde_json::from_slice::<serde_json::Value>(body).ok()?["key"].as_str()?.trim()),
        v2::token_exchange::PATH => Some(Claim::Client(field("client_id")?.into())),
        _ => {
            let in_form = field("client_secret").and_then(|secret| ClientSecret::parse(&secret));
            Some(Claim::Client(in_form.or_else(|| ClientSecret::parse(&basic(&parts.headers)?.1))?.id))
        }
    }
}

fn named(headers: &HeaderMap) -> Result<Option<&str>, OperationError> {
    let mut values = headers.get_all(HEADER).iter().map(|value| value.to_str());
    match (values.next(), values.next()) {
        (None, _) => Ok(None),
        (Some(Ok(name)), None) => Ok(Some(name)),
        _ => Err(OperationError::bad_request(
            "the Quorumscale-Tailnet header must appear once, with a tailnet's name or ID",
        )),
    }
}

/// Returns the hosted tailnet in a path of `/api/v2`.
fn in_path(view: &View, parts: &Parts) -> Option<TailnetId> {
    parts.extensions.get::<MatchedPath>().filter(|path| view.has_hosted() && path.as_str().starts_with(v2::ROOT))?;
    view.find_tailnet(parts.uri.path().strip_prefix("/tailnet/")?.split('/').next()?)
}

/// Returns the error for a credential of another tailnet. With 401, the console asks the user to sign in.
pub(crate) fn not_a_member(headers: &HeaderMap) -> OperationError {
    match headers.contains_key(header::AUTHORIZATION) {
        true => OperationError::forbidden(
            "this credential is for another tailnet: use one from that tailnet, or an admin's from the default tailnet",
        ),
        false => {
            OperationError::new(ErrorKind::Unauthenticated, "you are signed in to another tailnet: sign in to this one")
        }
    }
}
