//! Parses the credentials that a request carries.

use quorumscale_state::{SecretHash, key_parts};
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::typed;

/// An API key from a request.
pub struct PresentedKey {
    pub prefix: String,
    pub hash: SecretHash,
    /// The plaintext secret, which is checked against an imported key's slow hash on first use.
    pub secret: Sensitive<String>,
}

impl PresentedKey {
    /// Parses an API key. Returns `None` if the text is malformed.
    pub fn parse(text: &str) -> Option<Self> {
        let text = typed::key(text);
        let (prefix, secret) = match text.strip_prefix(crate::api_keys::KEY_START) {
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
    pub hash: SecretHash,
    /// See [`PresentedKey::secret`].
    pub secret: Sensitive<String>,
}

impl ClientSecret {
    /// Parses a client secret, ignoring the `?` and attributes that Tailscale's tools may append.
    pub fn parse(text: &str) -> Option<Self> {
        let text = typed::key(text);
        let text = text.split('?').next()?;
        let rest = text.strip_prefix(CLIENT_PREFIX).or_else(|| text.strip_prefix(TAILSCALE_CLIENT_PREFIX))?;
        let (id, secret) = key_parts(rest)?;
        Some(Self { id: id.into(), hash: SecretHash::of(secret), secret: Sensitive::new(secret.to_owned()) })
    }
}

/// The lengths of the two parts of a `PREFIX.SECRET` key, which Headscale issued before 0.28.
const LEGACY_KEY_LENGTHS: (usize, usize) = (7, 32);
