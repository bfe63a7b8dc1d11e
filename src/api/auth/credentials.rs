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
    /// Needed to check the slow hash of an imported key at its first use.
    pub(super) secret: Sensitive<String>,
}

impl PresentedKey {
    /// Returns `None` if the text does not have the form of a key.
    pub fn parse(text: &str) -> Option<Self> {
        let (prefix, secret) = match text.strip_prefix(crate::keys::apikeys::KEY_START) {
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
    pub(super) hash: SecretHash,
    /// As [`PresentedKey::secret`].
    pub(super) secret: Sensitive<String>,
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
