//! Parses auth keys.

use quorumscale_state::{SecretHash, key_parts};
use quorumscale_tailcfg::AuthKeyText;
use quorumscale_util::sensitive::Sensitive;
use sha2::{Digest, Sha256};

const PREFIX: &str = "hskey-auth-";
/// Accepted in place of [`PREFIX`], because `tailscale lock sign` recognizes an auth key only by this prefix.
const TAILSCALE_PREFIX: &str = "tskey-auth-";
/// The lengths of the public prefix and of the secret.
const PUBLIC_LEN: usize = 12;
const SECRET_LEN: usize = 64;

/// The length of keys created by Headscale before 0.28. They are hexadecimal and have no public prefix.
const LEGACY_LEN: usize = 48;

/// The input is not a valid auth key. The message omits the input, which may contain most of a secret.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum AuthKeyError {
    #[error(
        "invalid pre auth key: expected \"{PREFIX}\", {PUBLIC_LEN} characters, \"-\" and {SECRET_LEN} characters, as printed \
         by \"quorumscale preauthkeys create\""
    )]
    Malformed,
    /// Clients exchange an OAuth secret for an auth key only if they recognize its prefix.
    #[error(
        "invalid pre auth key: this is an OAuth client secret. To log in with it, replace \"hskey-client-\" with \
         \"tskey-client-\" and append \"?baseURL=\" followed by this server's URL"
    )]
    ClientSecret,
}

/// A parsed auth key. The state identifies it by its prefix and the hash of its secret.
pub(super) struct AuthKey {
    pub prefix: String,
    pub hash: SecretHash,
    /// Needed to verify an imported key on first use.
    pub secret: Sensitive<String>,
}

impl AuthKey {
    /// Parses a key sent by a client.
    pub fn parse(text: &AuthKeyText) -> Result<Self, AuthKeyError> {
        let pasted = quorumscale_util::typed::key(text);
        let text = pasted.as_str();
        if text.starts_with("hskey-client-") {
            return Err(AuthKeyError::ClientSecret);
        }
        let is_url_safe = |part: &str| part.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_".contains(&b));
        let is_legacy = text.len() == LEGACY_LEN && text.bytes().all(|b| b.is_ascii_hexdigit());
        let (prefix, secret) = match text.strip_prefix(PREFIX).or_else(|| text.strip_prefix(TAILSCALE_PREFIX)) {
            Some(rest) if is_url_safe(rest) => key_parts(rest).filter(|(_, secret)| secret.len() == SECRET_LEN),
            None if is_legacy => Some(text.split_at(PUBLIC_LEN)),
            _ => None,
        }
        .ok_or(AuthKeyError::Malformed)?;
        Ok(Self::of(prefix.to_owned(), secret.to_owned()))
    }

    fn of(prefix: String, secret: String) -> Self {
        let secret = Sensitive::new(secret);
        Self { prefix, hash: SecretHash::of(&secret), secret }
    }

    /// Converts a key created before Headscale 0.28 to the form that 0.30 stores: the prefix is derived from the key's
    /// hash, and the whole key is the secret. Returns `None` for newer keys.
    pub fn as_migrated(&self) -> Option<Self> {
        let text = Sensitive::new(format!("{}{}", self.prefix, *self.secret));
        let hash = hex::encode(Sha256::digest(text.as_bytes()));
        (text.len() == LEGACY_LEN).then(|| Self::of(format!("legacy-{}", &hash[..PUBLIC_LEN]), text.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn legacy_key_matches_migrated_form() {
        let parse = |text: String| AuthKey::parse(&AuthKeyText::new(text)).unwrap_or_else(|error| panic!("{error}"));
        let text = "0f".repeat(24);
        let key = parse(text.clone()).as_migrated().expect("a legacy key");
        let sum = hex::encode(Sha256::digest(&text));
        assert_eq!((key.prefix, &*key.secret), (format!("legacy-{}", &sum[..12]), &text));
        assert!(parse(format!("hskey-auth-0123456789ab-{}", "f".repeat(64))).as_migrated().is_none());
    }
}
