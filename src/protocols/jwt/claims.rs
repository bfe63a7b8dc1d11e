//! Validates the claims that every token must have: its issuer, audience and validity period (RFC 7519, section 4.1).

use quorumscale_util::time::Time;
use serde::Deserialize;
use serde_json::Value;
use std::time::Duration;

/// The tolerance for `nbf`, in case the issuer's clock is ahead.
const CLOCK_SKEW: Duration = Duration::from_secs(5 * 60);

/// The validated claims of a token.
#[derive(Debug, PartialEq, Eq)]
pub struct RegisteredClaims {
    /// The issuer as the token spells it.
    pub issuer: String,
    pub audience: Vec<String>,
    pub expiry: Time,
}

/// A token has a valid signature but invalid claims.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClaimError {
    #[error("malformed claims: {0}")]
    Form(String),
    #[error("issuer {0:?} does not match the configured issuer")]
    Issuer(String),
    #[error("audience {claimed:?} does not match the expected audience {expected:?}")]
    Audience { claimed: String, expected: String },
    #[error("expired at {0}")]
    Expired(Time),
    #[error("not valid before {0}: check the clocks of this server and the identity provider")]
    NotYet(Time),
}

#[derive(Deserialize)]
struct Payload {
    iss: String,
    aud: OneOrMany,
    exp: Value,
    #[serde(default)]
    nbf: Option<Value>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum OneOrMany {
    One(String),
    Many(Vec<String>),
}

impl RegisteredClaims {
    /// Parses and validates the payload of a token whose signature has been verified.
    pub fn validate(payload: &[u8], issuer: &str, audience: &str, now: Time) -> Result<Self, ClaimError> {
        let payload: Payload = serde_json::from_slice(payload).map_err(|e| ClaimError::Form(e.to_string()))?;
        if !issuer_matches(&payload.iss, issuer) {
            return Err(ClaimError::Issuer(payload.iss));
        }
        let audiences = match payload.aud {
            OneOrMany::One(one) => vec![one],
            OneOrMany::Many(many) => many,
        };
        if !audiences.iter().any(|claimed| claimed == audience) {
            return Err(ClaimError::Audience { claimed: audiences.join(" "), expected: audience.into() });
        }
        let expiry = time(&payload.exp)?;
        if expiry <= now {
            return Err(ClaimError::Expired(expiry));
        }
        match payload.nbf.as_ref().map(time).transpose()? {
            Some(start) if start > now + CLOCK_SKEW => Err(ClaimError::NotYet(start)),
            _ => Ok(Self { issuer: payload.iss, audience: audiences, expiry }),
        }
    }
}

/// Compares issuers exactly, except that Google's tokens may omit the scheme.
fn issuer_matches(claimed: &str, issuer: &str) -> bool {
    claimed == issuer || (claimed, issuer) == ("accounts.google.com", "https://accounts.google.com")
}

/// Converts a Unix timestamp in seconds, which may be fractional. Some issuers put it in a string.
fn time(value: &Value) -> Result<Time, ClaimError> {
    let seconds: Option<f64> = value.as_f64().or_else(|| value.as_str()?.parse().ok());
    if seconds.is_none() {
        return Err(ClaimError::Form("exp and nbf must be numbers of seconds".into()));
    }
    let seconds = seconds.filter(|seconds| (0.0..1e11).contains(seconds));
    // The range check above ensures that the product fits.
    #[allow(clippy::cast_possible_truncation)]
    let milliseconds = seconds.map(|seconds| (seconds * 1000.0) as i64);
    milliseconds.map(Time).ok_or_else(|| ClaimError::Form("timestamp is out of range".into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_may_be_strings() {
        let validate = |exp: &str, nbf: &str| {
            let payload = serde_json::json!({ "iss": "i", "aud": "a", "exp": exp, "nbf": nbf }).to_string();
            RegisteredClaims::validate(payload.as_bytes(), "i", "a", Time(5000))
        };
        assert_eq!(validate("9", "1").unwrap().expiry, Time(9000));
        assert_eq!(validate("4", "1"), Err(ClaimError::Expired(Time(4000))));
        assert_eq!(validate("9000", "8000"), Err(ClaimError::NotYet(Time(8_000_000))));
        for exp in ["", "tomorrow", "inf", "NaN", "-1"] {
            assert!(matches!(validate(exp, "1"), Err(ClaimError::Form(_))), "{exp}");
        }
    }
}
