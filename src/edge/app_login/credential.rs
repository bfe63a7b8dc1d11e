//! Our cookies and tokens, which an application must neither see nor set.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http::header::{AUTHORIZATION, COOKIE, SET_COOKIE};
use http::{HeaderMap, HeaderName, HeaderValue};
use quorumscale_operations::session;
use quorumscale_state::apps::App;
use quorumscale_state::apps::tokens::{self, TOKEN_START};
use quorumscale_state::{State, Time, UserId};
use quorumscale_util::sensitive::Sensitive;
use std::time::Duration;

/// The prefix keeps other names in the domain from setting these cookies.
pub const SESSION_COOKIE: &str = "__Host-quorumscale_app";
pub const NONCE_COOKIE: &str = "__Host-quorumscale_app_nonce";

/// Carries a token if the application needs `Authorization` for itself.
const TOKEN_HEADER: HeaderName = HeaderName::from_static("quorumscale-token");

/// The credentials of a request, which have not been verified.
pub struct Credentials {
    pub token: Option<Sensitive<String>>,
    pub cookie: Option<Sensitive<String>>,
    pub nonce: Option<Sensitive<String>>,
}

impl Credentials {
    /// Removes our credentials from a request, and leaves the application's own.
    pub fn take(headers: &mut HeaderMap) -> Self {
        let find = |wanted: &str| {
            let found = quorumscale_web::cookies(headers).find(|(name, _)| *name == wanted);
            found.map(|(_, value)| Sensitive::new(value.to_owned()))
        };
        let (cookie, nonce) = (find(SESSION_COOKIE), find(NONCE_COOKIE));
        remove_from_cookie_header(headers);
        let in_authorization = headers.get_all(AUTHORIZATION).iter().find_map(token_in);
        if in_authorization.is_some() {
            headers.remove(AUTHORIZATION);
        }
        let in_own_header = headers.remove(TOKEN_HEADER);
        let token = in_own_header.map(|value| Sensitive::new(String::from_utf8_lossy(value.as_bytes()).into_owned()));
        Self { token: token.or(in_authorization), cookie, nonce }
    }
}

/// Returns our token in an `Authorization` header. Programs put it in either field of Basic authentication.
fn token_in(header: &HeaderValue) -> Option<Sensitive<String>> {
    let ours = |text: &str| text.starts_with(TOKEN_START).then(|| Sensitive::new(text.to_owned()));
    let text = header.to_str().ok()?;
    let (scheme, value) = text.split_once(' ').unwrap_or(("", text));
    if !scheme.eq_ignore_ascii_case("basic") {
        return ours(value.trim());
    }
    let decoded = Sensitive::new(BASE64.decode(value.trim()).ok()?);
    decoded.split(|byte| *byte == b':').find_map(|field| ours(str::from_utf8(field).ok()?))
}

fn remove_from_cookie_header(headers: &mut HeaderMap) {
    let pairs = || headers.get_all(COOKIE).into_iter().flat_map(|value| value.as_bytes().split(|byte| *byte == b';'));
    if !pairs().any(is_ours) {
        return;
    }
    let kept: Vec<&[u8]> = pairs().map(<[u8]>::trim_ascii).filter(|pair| !pair.is_empty() && !is_ours(pair)).collect();
    let kept = kept.join(b"; ".as_slice());
    headers.remove(COOKIE);
    headers.extend(HeaderValue::from_bytes(&kept).ok().filter(|it| !it.is_empty()).map(|value| (COOKIE, value)));
}

/// Removes the `Set-Cookie` headers that have the name of one of our cookies, including the console's.
pub fn remove_our_cookies(headers: &mut HeaderMap) {
    let all = headers.get_all(SET_COOKIE);
    if all.iter().any(|value| is_ours(value.as_bytes())) {
        let kept: Vec<_> = all.iter().filter(|value| !is_ours(value.as_bytes())).cloned().collect();
        headers.remove(SET_COOKIE);
        headers.extend(kept.into_iter().map(|value| (SET_COOKIE, value)));
    }
}

/// Browsers send a cookie without a name as just its value, so `=NAME=VALUE` counts too.
fn is_ours(cookie: &[u8]) -> bool {
    let start = cookie.iter().position(|byte| *byte != b'=' && !byte.is_ascii_whitespace());
    let name = &cookie[start.unwrap_or(cookie.len())..];
    let starts_with = |prefix: &[u8]| name.get(..prefix.len()).is_some_and(|it| it.eq_ignore_ascii_case(prefix));
    starts_with(b"__Host-quorumscale_") || starts_with(b"quorumscale_")
}

/// Adds one of our cookies to a response. A lifetime of zero deletes it.
pub fn set_cookie(headers: &mut HeaderMap, name: &str, value: &str, lifetime: Duration) {
    // `Strict` would keep links on other sites, and the return from the identity provider, from working.
    let text = format!("{name}={value}; Path=/; Max-Age={}; HttpOnly; SameSite=Lax; Secure", lifetime.as_secs());
    if let Ok(mut value) = HeaderValue::try_from(text) {
        value.set_sensitive(true);
        headers.append(SET_COOKIE, value);
    }
}

/// The record that a credential depends on.
#[derive(Clone)]
pub enum Source {
    /// The ID of the session in a cookie.
    Session(String),
    /// The text of a token.
    Token(Sensitive<String>),
}

impl Source {
    /// Returns the user whom the credential identifies to this application, if it is valid.
    pub fn user(&self, state: &State, app: &App, now: Time) -> Option<UserId> {
        match self {
            Self::Session(id) => session::user(state, id, now),
            Self::Token(text) => tokens::verify(state, text, app, now).map(|token| token.user),
        }
    }
}
