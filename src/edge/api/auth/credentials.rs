//! Parses the credentials that a request carries.

use crate::console::COOKIE;
use axum::http::{HeaderMap, header};
use base64::Engine;
use quorumscale_state::{SecretHash, key_parts};
use quorumscale_util::sensitive::Sensitive;

/// An API key from a request.
pub struct PresentedKey {
    pub prefix: String,
    pub(super) hash: SecretHash,
    /// The plaintext secret, which is checked against an imported key's slow hash on first use.
    pub(super) secret: Sensitive<String>,
}

impl PresentedKey {
    /// Parses an API key. Returns `None` if the text is malformed.
    pub fn parse(text: &str) -> Option<Self> {
        let (prefix, secret) = match text.strip_prefix(crate::keys::apikeys::KEY_START) {
            Some(rest) => key_parts(rest)?,
            None => {
                text.split_once('.').filter(|(prefix, secret)| (prefix.len(), secret.len()) == LEGACY_KEY_LENGTHS)?
            }
        };
        Some(Self { prefix: prefix.into(), hash: SecretHash::of(secret), secret: Sensitive::new(secret.to_owned()) })
    }
}

/// The prefix of an OAuth client secret.
pub const CLIENT_PREFIX: &str = "hskey-client-";

/// An alternative prefix. Tailscale clients automatically exchange a secret with this prefix for an auth key when it is
/// passed in `TS_AUTHKEY` or `--auth-key`. They treat any other value as an auth key.
const TAILSCALE_CLIENT_PREFIX: &str = "tskey-client-";

/// An OAuth client secret from a request. It embeds the client ID: `hskey-client-ID-SECRET`.
pub struct ClientSecret {
    pub id: String,
    pub(super) hash: SecretHash,
    /// See [`PresentedKey::secret`].
    pub(super) secret: Sensitive<String>,
}

impl ClientSecret {
    /// Parses a client secret, ignoring the `?` and attributes that Tailscale's tools may append.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.split_once('?').map_or(text, |(secret, _)| secret);
        let rest = text.strip_prefix(CLIENT_PREFIX).or_else(|| text.strip_prefix(TAILSCALE_CLIENT_PREFIX))?;
        let (id, secret) = key_parts(rest)?;
        Some(Self { id: id.into(), hash: SecretHash::of(secret), secret: Sensitive::new(secret.to_owned()) })
    }
}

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

/// The lengths of the two parts of a `PREFIX.SECRET` key, which Headscale issued before 0.28.
const LEGACY_KEY_LENGTHS: (usize, usize) = (7, 32);

/// Returns the secret in a request's session cookie.
pub fn key_in_cookie(headers: &HeaderMap) -> Option<Sensitive<String>> {
    cookie(headers, COOKIE)
}

/// Returns the value of a cookie.
pub fn cookie(headers: &HeaderMap, wanted: &str) -> Option<Sensitive<String>> {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs = cookies.flat_map(|cookies| cookies.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| *name == wanted).map(|(_, text)| Sensitive::new(text.to_owned()))
}
