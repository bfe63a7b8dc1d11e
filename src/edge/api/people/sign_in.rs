//! The endpoints that need no credential: accepting an invitation, and signing in to a built-in account.

use super::attempts::browser_token;
use super::methods::{self, MAX_BODY, NewMethods};
use super::proof::{Credentials, Verdict};
use super::session::client_ip;
use super::{invites, random_hex, write};
use crate::Options;
use crate::auth::{key_in_cookie, now};
use crate::console::{COOKIE, SESSION_LIFETIME, SESSION_PREFIX, with_cookie};
use crate::rest::body::Body;
use crate::rest::problem::ApiError;
use crate::rest::request::peer_address;
use axum::extract::{Extension, Request, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use quorumscale_accounts::totp;
use quorumscale_limits::{FailureLimiter, SourceNetwork};
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::people::accounts::{self, AccountEdit, Proof, SecondFactor};
use quorumscale_state::{
    Actor, Command, ConsoleSession, ConsoleSessionKind, Origin, Role, SecretHash, User, key_parts,
};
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
    admitted.map_err(|wait| ApiError::too_many_requests("too many sign-in requests from this address", wait))?;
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
    let ((invite, user), seed) = (invites::open(&options, &key).await?, random_hex::<32>());
    if !new.password.is_empty() && new.totp_secret.is_empty() && methods::requires_second_factor(&options) {
        return Err(methods::second_factor_required());
    }
    let methods = new.check(&options, &user, &seed).await?;
    start_session(&options, &parts, &user, new.recovery_codes(&seed), |session| AccountEdit::Create {
        invite,
        methods,
        session,
    })
    .await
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
    let next = |step| Ok(Json(json!({"next": step})).into_response());
    let (user, mut proof) = match credentials.verify(&options, client_ip(&parts)).await? {
        Verdict::Proven(user, proof) => (user, proof),
        Verdict::NeedsCode => return next("code"),
        Verdict::Wrong(reason) => return Err(ApiError::new(StatusCode::UNAUTHORIZED, reason)),
    };
    let mut recovery_codes = Vec::new();
    if let Proof::Password { factor: factor @ SecondFactor::None, .. } = &mut proof {
        if let Some(secret) = totp_secret {
            let seed = random_hex::<32>();
            *factor = SecondFactor::Enroll(methods::new_totp(&options, &secret, &credentials.code, &seed)?);
            recovery_codes = totp::recovery_codes(&seed);
        } else if methods::requires_second_factor(&options) {
            return next("enroll");
        }
    }
    start_session(&options, &parts, &user, recovery_codes, |session| AccountEdit::SignIn {
        user: user.id,
        proof,
        session,
    })
    .await
}

async fn start_session(
    options: &Options,
    request: &Parts,
    user: &User,
    recovery_codes: Vec<String>,
    edit: impl FnOnce(ConsoleSession) -> AccountEdit,
) -> Result<Response, ApiError> {
    let (id, secret, created) = (random_hex::<6>(), random_hex::<32>(), now(&options.cluster, &options.cluster.view()));
    let key = format!("{SESSION_PREFIX}{id}-{secret}");
    let session = ConsoleSession {
        id,
        hash: SecretHash::of(&secret),
        kind: ConsoleSessionKind::Member(user.id),
        // The user's current role applies instead.
        role: Role::Auditor,
        owner: user.name.clone(),
        created,
        expires: created + SESSION_LIFETIME,
        issuer: None,
    };
    let origin =
        Origin { by: user.name.clone(), from: peer_address(&request.extensions), actor: Some(Actor::Member(user.id)) };
    write(options, origin.clone().into(), "signing in", PeopleEdit::Account(edit(session).into())).await?;
    if let Some(id) = presented_session(options, request) {
        // The new session works regardless, and the browser has lost the old one's secret.
        let ended = options.cluster.write_once(origin.into(), Command::EndConsoleSession { id }).await;
        _ = ended.inspect_err(|error| tracing::warn!(%error, "failed to close the session that a sign-in replaced"));
    }
    let browser = accounts::get(&options.cluster.view(), user.id).map(|account| browser_token(options, account));
    let body = Json(json!({"browser": browser, "recoveryCodes": recovery_codes}));
    Ok(with_cookie(body, (COOKIE, &key), SESSION_LIFETIME, options.has_tls, &request.headers))
}

/// Returns the ID of the session in the request's cookie, which a sign-in replaces.
fn presented_session(options: &Options, request: &Parts) -> Option<String> {
    let text = key_in_cookie(&request.headers)?;
    let (id, secret) = text.strip_prefix(SESSION_PREFIX).and_then(key_parts)?;
    (options.cluster.view().console_session(id)?.hash == SecretHash::of(secret)).then(|| id.into())
}
