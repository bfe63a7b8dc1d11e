//! The endpoints that need no credential: accepting an invitation, and signing in to a built-in account.

use super::session::client_ip;
use crate::Options;
use crate::auth::headers::key_in_cookie;
use crate::console::{COOKIE, SESSION_LIFETIME, with_cookie};
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::problem::ApiError;
use crate::rest::request::peer_address;
use axum::Router;
use axum::extract::{Extension, Request, State};
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use quorumscale_accounts::totp;
use quorumscale_admin::accounts::methods::{self, MAX_BODY, NewMethods};
use quorumscale_admin::accounts::proof::Credentials;
use quorumscale_admin::accounts::{Browser, Session, SignInOutcome, accept_invitation};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::invites;
use quorumscale_limits::{FailureLimiter, SourceNetwork};
use quorumscale_state::people::accounts;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::sync::Arc;

pub const ROOT: &str = "/api/v1/console/account/";
/// The limit for each address at one replica. Passwords have lower limits, which the replicas share.
const REQUESTS_PER_MINUTE: u32 = 300;

pub fn router() -> Router {
    let routes = [
        ("challenge", post(challenge)),
        ("totp", post(new_totp)),
        ("invitation", post(invitation)),
        ("accept", post(accept)),
        ("signin", post(sign_in)),
    ];
    let router =
        routes.into_iter().fold(Router::new(), |router, (name, route)| router.route(&format!("{ROOT}{name}"), route));
    let limiter = Arc::new(FailureLimiter::new(REQUESTS_PER_MINUTE));
    router.route_layer(axum::middleware::from_fn_with_state(limiter, limit))
}

async fn limit(
    State(limiter): State<Arc<FailureLimiter>>,
    parts: Parts,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let admitted = limiter.try_spend(SourceNetwork::of(client_ip(&parts)));
    admitted.map_err(|wait| OperationError::too_many_requests("too many sign-in requests from this address", wait))?;
    Ok(next.run(request).await)
}

/// The account settings that the sign-in page uses.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AccountRules {
    has_accounts: bool,
    /// The only origin at which passkeys work.
    passkey_origin: Option<String>,
    requires_second_factor: bool,
}

impl AccountRules {
    pub fn of(options: &Options) -> Self {
        Self {
            has_accounts: accounts::all(&options.cluster.view()).next().is_some(),
            passkey_origin: methods::relying_party(options).ok().map(|party| party.origin),
            requires_second_factor: methods::requires_second_factor(options),
        }
    }
}

async fn challenge(Extension(options): Extension<Arc<Options>>) -> Json<Value> {
    Json(json!({"challenge": methods::new_challenge(&options)}))
}

#[derive(Deserialize, JsonSchema)]
struct TotpLabel {
    label: String,
}

async fn new_totp(Body(body): Body<TotpLabel, MAX_BODY>) -> Json<Value> {
    let secret = totp::new_secret();
    Json(json!({"qrCode": totp::qr_code(&secret, &body.label), "secret": secret}))
}

#[derive(Deserialize, JsonSchema)]
struct Acceptance {
    key: String,
    #[serde(flatten)]
    methods: NewMethods,
}

async fn invitation(
    Extension(options): Extension<Arc<Options>>,
    Body(body): Body<Acceptance, MAX_BODY>,
) -> Result<Json<Value>, ApiError> {
    let (handle, user) = invites::open(&options, &body.key).await?;
    Ok(Json(json!({"handle": handle, "name": user.name, "role": user.access.role.name()})))
}

async fn accept(
    Extension(options): Extension<Arc<Options>>,
    parts: Parts,
    Body(Acceptance { key, methods: new }): Body<Acceptance, MAX_BODY>,
) -> Result<Response, ApiError> {
    let session = accept_invitation(&options, &browser(&parts), &key, new).await?;
    Ok(signed_in(&options, &parts, session))
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct SignIn {
    #[serde(flatten)]
    credentials: Credentials,
    /// Sets up an authenticator app, if the previous response asked for one.
    totp_secret: Option<String>,
}

async fn sign_in(
    Extension(options): Extension<Arc<Options>>,
    parts: Parts,
    Body(SignIn { credentials, totp_secret }): Body<SignIn, MAX_BODY>,
) -> Result<Response, ApiError> {
    let next = |step| Json(json!({"next": step})).into_response();
    Ok(match quorumscale_admin::accounts::sign_in(&options, &browser(&parts), credentials, totp_secret).await? {
        SignInOutcome::Started(session) => signed_in(&options, &parts, session),
        SignInOutcome::NeedsCode => next("code"),
        SignInOutcome::NeedsEnrollment => next("enroll"),
    })
}

fn browser(request: &Parts) -> Browser {
    Browser {
        ip: client_ip(request),
        address: peer_address(&request.extensions),
        cookie: key_in_cookie(&request.headers),
    }
}

fn signed_in(options: &Options, request: &Parts, Session { key, secrets }: Session) -> Response {
    let body = Json(json!({"browser": secrets.browser, "recoveryCodes": secrets.recovery_codes}));
    with_cookie(body, (COOKIE, &key), SESSION_LIFETIME, options.has_tls, &request.headers)
}
