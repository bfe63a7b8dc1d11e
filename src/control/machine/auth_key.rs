//! The text of a pre-authenticated key.

use quorumscale_state::{SecretHash, key_parts};
use quorumscale_tailcfg::AuthKeyText;
use quorumscale_util::sensitive::Sensitive;
use sha2::{Digest, Sha256};

/// What such a key starts with.
const PREFIX: &str = "hskey-auth-";
/// Characters of the part that is shown, and of the part that is secret.
const SHOWN: usize = 12;
const SECRET: usize = 64;

/// Hex digits of the keys that Headscale made before 0.28, which are all secret.
const OLD: usize = 48;

/// A text was no pre-authenticated key. It is not repeated: it may be most of a secret.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum NotAnAuthKey {
    #[error(
        "invalid pre auth key: expected \"{PREFIX}\", {SHOWN} characters, \"-\" and {SECRET} characters, as \"quorumscale \
         preauthkeys create\" prints it"
    )]
    Form,
    /// Clients exchange a secret for a key only if they know it as one.
    #[error(
        "invalid pre auth key: this is an OAuth client's secret; write \"tskey-client-\" in place of \"hskey-client-\", and \
         \"?baseURL=\" with this server's URL behind it, so that the client gets a key with it"
    )]
    ClientSecret,
}

/// How state knows a key: by its shown part, and a hash of its secret one.
pub(super) struct AuthKey {
    pub prefix: String,
    pub hash: SecretHash,
    /// For a key that was imported, until it was used once.
    pub secret: Sensitive<String>,
}

impl AuthKey {
    /// Reads a key as a client sends it.
    pub fn parse(text: &AuthKeyText) -> Result<Self, NotAnAuthKey> {
        let text = text.trim();
        if text.starts_with("hskey-client-") {
            return Err(NotAnAuthKey::ClientSecret);
        }
        let is_coded = |part: &str| part.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_".contains(&b));
        let is_old = text.len() == OLD && text.bytes().all(|b| b.is_ascii_hexdigit());
        let (prefix, secret) = match text.strip_prefix(PREFIX) {
            Some(rest) if is_coded(rest) => key_parts(rest).filter(|(_, secret)| secret.len() == SECRET),
            None if is_old => Some(text.split_at(SHOWN)),
            _ => None,
        }
        .ok_or(NotAnAuthKey::Form)?;
        Ok(Self::of(prefix.to_owned(), secret.to_owned()))
    }

    fn of(prefix: String, secret: String) -> Self {
        let secret = Sensitive::new(secret);
        Self { prefix, hash: SecretHash::of(&secret), secret }
    }

    /// The same key as Headscale 0.30 has kept it, if it was made before 0.28: by a part of its hash, with all of it as
    /// the secret.
    pub fn as_migrated(&self) -> Option<Self> {
        let text = Sensitive::new(format!("{}{}", self.prefix, *self.secret));
        let hash = hex::encode(Sha256::digest(text.as_bytes()));
        (text.len() == OLD).then(|| Self::of(format!("legacy-{}", &hash[..SHOWN]), text.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_from_before_0_28_is_found_as_headscale_0_30_has_kept_it() {
        let parse = |text: String| AuthKey::parse(&AuthKeyText::new(text)).unwrap_or_else(|error| panic!("{error}"));
        let text = "0f".repeat(24);
        let key = parse(text.clone()).as_migrated().expect("an old key");
        let sum = hex::encode(Sha256::digest(&text));
        assert_eq!((key.prefix, &*key.secret), (format!("legacy-{}", &sum[..12]), &text));
        assert!(parse(format!("hskey-auth-0123456789ab-{}", "f".repeat(64))).as_migrated().is_none());
    }
}
