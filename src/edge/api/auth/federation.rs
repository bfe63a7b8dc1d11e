//! Verifies workloads' tokens against federated identities.
//!
//! Only the identity determines which issuer is contacted. Nothing in a token is read until its signature is verified.
//!
//! # Issuers
//!
//! Every replica must be able to reach the issuer. A replica caches the issuer's keys in memory for an hour, and keeps
//! using them for up to 24 hours if the issuer is down. A token with an unknown key triggers a new fetch, at most every
//! 10 seconds. Redirects must stay on the server, and loopback and link-local addresses must be allowed explicitly. Plain
//! HTTP is accepted only for a loopback address.

#[cfg(test)]
mod tests;

use quorumscale_cluster::Cluster;
use quorumscale_jwt::discovery::{discover, fetch_keys};
use quorumscale_jwt::{
    ClaimError, FetchKeys, KeyCache, OutagePolicy, RegisteredClaims, TokenError, VerifyError, excerpt,
};
use quorumscale_state::{Time, TrustRules};
use quorumscale_util::http_client::RequestLimits;
use quorumscale_util::outbound::Outbound;
use serde_json::Value;
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The limits of each request to an issuer. An exchange may need two, and `tailscale up` waits for 10 seconds.
const LIMITS: RequestLimits = RequestLimits { time: Duration::from_secs(4), body: 256 << 10 };

/// Cached keys outlast an ordinary outage, but not indefinitely, because the issuer may have revoked one.
const OUTAGE: OutagePolicy =
    OutagePolicy { retry_delay: Duration::from_secs(5), max_age: Duration::from_secs(24 * 60 * 60) };

/// The maximum length of a subject in bytes. API tokens include it, and must fit in a request header.
const MAX_SUBJECT: usize = 1024;

/// Verifies tokens, and caches the keys of their issuers.
pub struct WorkloadVerifier {
    cluster: Cluster,
    outbound: Outbound,
    issuers: Mutex<HashMap<String, Arc<KeyCache>>>,
}

/// The reason that a token was not accepted. Anyone can see these messages, so they quote the token but never the rules.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum WorkloadError {
    #[error("the signing keys of the identity's issuer could not be fetched: try again, or check the server log")]
    IssuerUnavailable,
    #[error("invalid token: {}", excerpt(.0))]
    Signature(#[from] TokenError),
    #[error("invalid token: {}", excerpt(.0))]
    Claims(#[from] ClaimError),
    #[error("invalid token: the subject must be a string of 1 to {MAX_SUBJECT} bytes")]
    InvalidSubject,
    #[error("the token's subject {:?} does not match the identity's subject", excerpt(.0))]
    OtherSubject(String),
    #[error("the token's claim {0:?} is missing or does not match the identity's rule")]
    OtherClaim(String),
}

impl WorkloadVerifier {
    pub fn new(cluster: Cluster, outbound: Outbound) -> Self {
        Self { cluster, outbound, issuers: Mutex::default() }
    }

    /// Verifies a token's signature and claims, and returns its subject.
    pub async fn verify(&self, trust: &TrustRules, token: &str) -> Result<String, WorkloadError> {
        let fetch: FetchKeys = &|| {
            let (http, issuer) = (self.outbound.client(LIMITS).exempt_from_gate(), trust.issuer.clone());
            Box::pin(async move { fetch_keys(&http, &discover(&http, &issuer).await?.jwks_uri).await })
        };
        // The key's type determines the algorithm, and shared secrets are never accepted.
        let verified = self.keys_of(&trust.issuer).verify(token, &|_| true, fetch).await;
        let payload = verified.map_err(|error| match error {
            VerifyError::Token(error) => error.into(),
            // The cache has logged the cause, which may describe the internal network.
            VerifyError::Fetch(_) => WorkloadError::IssuerUnavailable,
        })?;
        check_claims(trust, &payload, quorumscale_admin::auth::now(&self.cluster, &self.cluster.view()))
    }

    fn keys_of(&self, issuer: &str) -> Arc<KeyCache> {
        let mut issuers = self.issuers.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(keys) = issuers.get(issuer) {
            return keys.clone();
        }
        let view = self.cluster.view();
        let trusted: HashSet<_> = view.federated_identities().map(|identity| &identity.trust.issuer).collect();
        issuers.retain(|issuer, _| trusted.contains(issuer));
        issuers.entry(issuer.into()).or_insert_with(|| Arc::new(KeyCache::new(issuer, OUTAGE))).clone()
    }
}

/// Checks the payload of a token whose signature has been verified, and returns its subject.
fn check_claims(trust: &TrustRules, payload: &[u8], now: Time) -> Result<String, WorkloadError> {
    RegisteredClaims::validate(payload, &trust.issuer, &trust.audience, now)?;
    let claims: Value = serde_json::from_slice(payload).map_err(|error| ClaimError::Form(error.to_string()))?;
    let subject = claims["sub"].as_str().filter(|subject| (1..=MAX_SUBJECT).contains(&subject.len()));
    let subject = subject.ok_or(WorkloadError::InvalidSubject)?;
    if !matches_pattern(&trust.subject, subject) {
        return Err(WorkloadError::OtherSubject(subject.into()));
    }
    for (name, pattern) in &trust.claims {
        if !find_claim(&claims, name).is_some_and(|value| matches_value(pattern, value)) {
            return Err(WorkloadError::OtherClaim(name.clone()));
        }
    }
    Ok(subject.into())
}

/// Returns the claim with this exact name, or else follows the name as a path. Any part of the path may contain dots
/// itself, as in `kubernetes.io.namespace`.
fn find_claim<'v>(claims: &'v Value, name: &str) -> Option<&'v Value> {
    claims.get(name).or_else(|| {
        name.match_indices('.').find_map(|(dot, _)| find_claim(claims.get(&name[..dot])?, &name[dot + 1..]))
    })
}

/// Matches a claim's value. A list matches if any of its items does.
fn matches_value(pattern: &str, value: &Value) -> bool {
    match value {
        Value::String(text) => matches_pattern(pattern, text),
        Value::Bool(_) | Value::Number(_) => matches_pattern(pattern, &value.to_string()),
        Value::Array(items) => items.iter().any(|item| matches_value(pattern, item)),
        Value::Null | Value::Object(_) => false,
    }
}

/// Matches the whole of `text` against a pattern in which `*` stands for any characters. Never backtracks.
fn matches_pattern(pattern: &str, text: &str) -> bool {
    let Some((prefix, rest)) = pattern.split_once('*') else { return pattern == text };
    let (middle, suffix) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = text.strip_prefix(prefix).and_then(|text| text.strip_suffix(suffix));
    inner.is_some_and(|inner| middle.split('*').try_fold(inner, |rest, part| Some(rest.split_once(part)?.1)).is_some())
}
