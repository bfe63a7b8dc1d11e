//! Creates the secrets of keys, OAuth clients and console sessions: `hskey-KIND-PREFIX-SECRET`.
//!
//! Unless an operator supplies the key, its prefix is random. For a request with an `Idempotency-Key`, the secret is derived from that prefix, the
//! key, its principal and the cluster's secret. A retry finds the prefix in the cached outcome and derives the same
//! secret, which is never stored. Once the cached outcome expires, the same `Idempotency-Key` produces an unrelated
//! secret.

use quorumscale_cluster::{Cluster, WriteContext, WriteError};
use quorumscale_state::{Command, Done, FederatedIdentity, Refused, SecretHash, State, Time, key_parts};
use quorumscale_util::sensitive::Sensitive;
use std::collections::BTreeSet;

/// Fewer than one in 10^11 random secrets has fewer different digits.
const MIN_DISTINCT_DIGITS: usize = 10;

/// A new credential. Its secret is returned only when it is created.
pub struct NewKey {
    /// `hskey-KIND-`.
    start: &'static str,
    /// 12 hex digits.
    pub prefix: String,
    /// 64 hex digits.
    secret: Sensitive<String>,
    /// On a retry, the lifetime from the original request. It must replace any default that depends on the current
    /// time, or the retry would produce a different command.
    pub original: Option<Lifetime>,
}

/// When a key was created and when it expires.
#[derive(Clone, Copy)]
pub struct Lifetime {
    pub created: Time,
    pub expires: Time,
}

/// A supplied key that `generate` did not create. The error does not include the key.
#[derive(Debug, thiserror::Error)]
#[error("not a key from \"quorumscale generate {0}-key\": create one with that command, and copy all of it")]
pub struct InvalidKey(&'static str);

impl NewKey {
    /// Returns a new key that an operator can supply.
    pub fn generate(start: &'static str) -> String {
        let secret = hex::encode(rand::random::<[u8; 32]>());
        format!("{start}{}-{secret}", SecretHash::of(&secret).supplied_prefix())
    }

    /// Parses a key from [`Self::generate`]. Only a fast hash is stored, so a secret that a person chose is refused.
    pub fn supplied(start: &'static str, text: &str) -> Result<Self, InvalidKey> {
        let is_generated = |(prefix, secret): &(&str, &str)| {
            secret.len() == 64
                && secret.bytes().all(|byte| byte.is_ascii_hexdigit())
                && BTreeSet::from_iter(secret.bytes()).len() >= MIN_DISTINCT_DIGITS
                && SecretHash::of(secret).supplied_prefix() == *prefix
        };
        let text = quorumscale_util::typed::key(text);
        let parts = text.strip_prefix(start).and_then(key_parts).filter(is_generated);
        let (prefix, secret) =
            parts.ok_or_else(|| InvalidKey(start.trim_start_matches("hskey-").trim_end_matches('-')))?;
        Ok(Self { start, prefix: prefix.into(), secret: Sensitive::new(secret.into()), original: None })
    }

    /// Like [`Self::create`], but uses the supplied key if there is one.
    pub async fn create_or_add(
        cluster: &Cluster,
        start: &'static str,
        supplied: Option<Self>,
        ctx: WriteContext,
        command: impl Fn(&Self) -> Command,
    ) -> Result<(Self, Done), WriteError> {
        let Some(key) = supplied else { return Self::create(cluster, start, ctx, command).await };
        let command = command(&key);
        cluster.submit(ctx, command).await.map(|done| (key, done))
    }

    /// Creates a key with `command`, and returns it with the command's outcome.
    pub async fn create(
        cluster: &Cluster,
        start: &'static str,
        ctx: WriteContext,
        command: impl Fn(&Self) -> Command,
    ) -> Result<(Self, Done), WriteError> {
        let prefix = hex::encode(rand::random::<[u8; 6]>());
        let Some(request) = ctx.idempotency_key.clone() else {
            let key = Self::new(start, prefix, rand::random());
            return cluster.submit(ctx, command(&key)).await.map(|done| (key, done));
        };
        let derive = |prefix: String| {
            let secret = cluster.derive("new key", format!("{start}{prefix} {request}").as_bytes());
            Self::new(start, prefix, secret)
        };
        let replay = |view: &State| {
            let done = view.remembered_outcome(&request)?;
            let (prefix, original) = created_key(done)?;
            let key = Self { original, ..derive(prefix.into()) };
            view.is_replay(&request, &command(&key)).then(|| (key, done.clone()))
        };
        let key = derive(prefix);
        match cluster.submit(ctx, command(&key)).await {
            // Until the upgrade is finished, the random prefix makes a retry look like another request.
            Err(reused @ WriteError::Refused(Refused::IdempotencyKeyReused(_))) => {
                replay(&cluster.view()).ok_or(reused)
            }
            Ok(done) => {
                let first = created_key(&done).filter(|(prefix, _)| *prefix != key.prefix);
                let key = first.map_or(key, |(prefix, original)| Self { original, ..derive(prefix.into()) });
                Ok((key, done))
            }
            Err(error) => Err(error),
        }
    }

    fn new(start: &'static str, prefix: String, secret: [u8; 32]) -> Self {
        Self { start, prefix, secret: Sensitive::new(hex::encode(secret)), original: None }
    }

    /// Returns the hash that is stored instead of the secret.
    pub fn hash(&self) -> SecretHash {
        SecretHash::of(&self.secret)
    }

    /// Returns the requested expiration. Defaults to the original expiration on a retry, and otherwise to `lifetime`
    /// from now.
    pub fn expiration(&self, requested: Option<jiff::Timestamp>, lifetime: std::time::Duration) -> Time {
        let original = self.original.map(|original| original.expires);
        requested.map(Time::from_jiff).or(original).unwrap_or_else(|| Time::cluster_now() + lifetime)
    }

    /// Returns the full key. A supplied one is masked, because its owner has it, and a script's output is often logged.
    pub fn text(&self) -> String {
        let secret = if self.hash().supplied_prefix() == self.prefix { "***" } else { self.secret.as_str() };
        format!("{}{}-{secret}", self.start, self.prefix)
    }
}

/// Returns the prefix and lifetime of the credential that a command created.
fn created_key(done: &Done) -> Option<(&str, Option<Lifetime>)> {
    let lifetime = |created, expires: Option<Time>| expires.map(|expires| Lifetime { created, expires });
    match done {
        Done::PreAuthKey(key) => Some((&key.prefix, lifetime(key.created, key.expiration))),
        Done::ApiKey(key) => Some((&key.prefix, lifetime(key.created, key.expiration))),
        Done::AppToken(token) => Some((&token.id, lifetime(token.created, Some(token.expires)))),
        Done::OauthClient(client) => Some((&client.id, None)),
        Done::FederatedIdentity(identity) => Some((identity.id.strip_prefix(FederatedIdentity::ID_PREFIX)?, None)),
        Done::ConsoleSession(session) => Some((&session.id, lifetime(session.created, Some(session.expires)))),
        _ => None,
    }
}

/// Returns a random seed for a command. With an `Idempotency-Key`, the seed is derived from the key, so that a retry
/// produces the same command.
pub fn seed(cluster: &Cluster, label: &str, ctx: &WriteContext) -> u64 {
    match &ctx.idempotency_key {
        None => rand::random(),
        Some(key) => {
            let derived = cluster.derive(label, format!("seed {key}").as_bytes());
            u64::from_be_bytes(derived[..8].try_into().unwrap_or_default())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_generated_keys_can_be_supplied() {
        const START: &str = "hskey-api-";
        let text = NewKey::generate(START);
        let key = NewKey::supplied(START, &format!("{text}\n")).unwrap();
        assert_eq!(key.text(), format!("{START}{}-***", key.prefix));
        let with_checksum = |secret: &str| format!("{START}{}-{secret}", SecretHash::of(secret).supplied_prefix());
        for weak in [
            "hunter2".into(),
            text[..text.len() - 1].into(),
            NewKey::generate("hskey-auth-"),
            format!("{START}0123456789ab-{}", "0123456789abcdef".repeat(4)),
            with_checksum("hunter2"),
            with_checksum(&"deadbeef".repeat(8)),
        ] {
            let error = NewKey::supplied(START, &weak).err().expect("the key should be refused").to_string();
            assert!(error.contains("generate api-key") && !error.contains(&weak), "{error}");
        }
    }
}
