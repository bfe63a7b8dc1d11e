//! The reasons why a change to an application is refused.

use serde::{Deserialize, Serialize};

/// An invalid option, or a conflict with the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum AppError {
    #[error(
        "invalid application name {0:?}: use up to 63 lowercase letters, digits and hyphens, starting with a letter"
    )]
    Name(String),
    #[error("invalid {field} {value:?}: {fix}")]
    Invalid { field: String, value: String, fix: String },
    #[error("an application can have at most {limit} {items}: remove some")]
    TooManyItems { items: String, limit: usize },
    #[error("an application needs a target, such as svc:wiki:80, nas:8080 or 192.168.1.5:80")]
    NoTarget,
    #[error("the limit of {0} applications has been reached: delete one first")]
    TooMany(usize),
    #[error("the application {0} already exists: choose another name, or run \"quorumscale apps update {0}\"")]
    Exists(String),
    #[error("{domain} is the domain of the application {app}: choose another domain, or change that application")]
    DomainTaken { domain: String, app: String },
    #[error("{domain} cannot be both an application's domain and {other}: change one of them")]
    DomainInUse { domain: String, other: String },
    #[error("{user} already has {limit} application tokens: revoke one first")]
    TooManyOwnTokens { user: String, limit: usize },
    #[error("the limit of {0} application tokens has been reached: revoke unused ones")]
    TooManyTokens(usize),
    #[error("the token's expiration is in the past ({0}): choose a later time")]
    PastExpiration(crate::Time),
    #[error("the token's expiration is more than a year away ({0}): choose an earlier time, or ask an admin")]
    LateExpiration(crate::Time),
}

impl AppError {
    pub(super) fn invalid(field: &str, value: &str, fix: &str) -> Self {
        Self::Invalid { field: field.into(), value: excerpt(value), fix: fix.into() }
    }
}

/// Shortens a value, because refusals are stored.
pub(super) fn excerpt(text: &str) -> String {
    text.chars().take(100).collect()
}
