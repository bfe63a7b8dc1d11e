//! Finds the credential in a request, and identifies its caller.

use crate::console::COOKIE;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, header};
use base64::Engine;
use quorumscale_admin::auth::outage::OutageSessions;
use quorumscale_admin::auth::{Authenticator, ClientSecret, PresentedKey, Principal, token, unauthorized};
use quorumscale_admin::error::OperationError;
use quorumscale_state::{ConsoleSession, Time};
use quorumscale_util::sensitive::Sensitive;
use std::sync::Arc;

/// Returns the credential in the `Authorization` header: either a bearer token, or the Basic authentication user name,
/// which is how Tailscale's API clients send keys.
pub fn presented(headers: &HeaderMap) -> Option<Sensitive<String>> {
    let (scheme, text) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let text = text.trim();
    if scheme.eq_ignore_ascii_case("bearer") {
        return Some(Sensitive::new(text.to_owned()));
    }
    basic(headers).map(|(name, _)| name)
}

/// Returns the Basic authentication user name and password.
pub fn basic(headers: &HeaderMap) -> Option<(Sensitive<String>, Sensitive<String>)> {
    let (scheme, text) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let decoded = Sensitive::new(base64::engine::general_purpose::STANDARD.decode(text.trim()).ok()?);
    let (name, password) = std::str::from_utf8(&decoded).ok()?.split_once(':')?;
    let is_basic = scheme.eq_ignore_ascii_case("basic");
    is_basic.then(|| (Sensitive::new(name.to_owned()), Sensitive::new(password.to_owned())))
}

/// Returns the secret in a request's session cookie.
pub fn key_in_cookie(headers: &HeaderMap) -> Option<Sensitive<String>> {
    cookie(headers, COOKIE)
}

/// Returns the value of a cookie.
pub fn cookie(headers: &HeaderMap, wanted: &str) -> Option<Sensitive<String>> {
    quorumscale_web::cookies(headers).find(|(name, _)| *name == wanted).map(|(_, text)| Sensitive::new(text.to_owned()))
}

/// The console session that a request belongs to. The middleware adds it as an extension.
#[derive(Clone, Debug)]
pub struct CurrentSession(pub Arc<ConsoleSession>);

/// Authenticates a request by its token, API key or session cookie.
pub async fn principal(
    request: &mut Parts,
    authenticator: &Authenticator,
    outage: &OutageSessions,
) -> Result<Principal, OperationError> {
    let Some(text) = presented(&request.headers) else {
        return of_browser(request, authenticator, outage).await;
    };
    if text.starts_with(token::PREFIX) {
        let (token, grant, view) = authenticator.token(&text).await?;
        return Principal::with_token(&view, token, grant).ok_or_else(unauthorized);
    }
    if ClientSecret::parse(&text).is_some() {
        let fix = "this is an OAuth client secret: exchange it for an access token at /api/v2/oauth/token";
        return Err(unauthorized().because(fix));
    }
    let (key, authority) = authenticator.api_key(&PresentedKey::parse(&text).ok_or_else(unauthorized)?).await?;
    Ok(Principal::with_key(&key, &authority))
}

/// Authenticates a browser by its cookies. A regular session takes precedence over an outage session, so that it
/// resumes as soon as it can be verified.
async fn of_browser(
    request: &mut Parts,
    authenticator: &Authenticator,
    outage: &OutageSessions,
) -> Result<Principal, OperationError> {
    let regular = match key_in_cookie(&request.headers) {
        Some(text) => authenticator.console_session(&text).await,
        None => Err(unauthorized()),
    };
    let (principal, session) = match regular {
        Ok((session, authority)) => {
            (Principal::with_session(&authenticator.cluster().view(), &session, &authority), session)
        }
        Err(error) => {
            let session = outage_session(outage, &request.headers, Time::cluster_now()).ok_or(error)?;
            (Principal::with_outage_session(outage, &session), session)
        }
    };
    // Browsers attach cookies to requests from any page. `web::no_foreign_origin` has checked the origin, if there
    // is one.
    if !matches!(request.method, Method::GET | Method::HEAD) && !request.headers.contains_key(header::ORIGIN) {
        return Err(OperationError::forbidden(
            "a request with a session cookie needs an Origin header: scripts should use an API key",
        ));
    }
    request.extensions.insert(CurrentSession(session));
    Ok(principal)
}

pub fn outage_session(sessions: &OutageSessions, headers: &HeaderMap, now: Time) -> Option<Arc<ConsoleSession>> {
    sessions.of_cookie(&cookie(headers, quorumscale_admin::auth::outage::COOKIE)?, now)
}
