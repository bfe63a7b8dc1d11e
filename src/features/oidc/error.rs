//! Login errors.

use super::access_rules::AccessDenied;
use quorumscale_cluster::{Unavailable, WriteError};
use quorumscale_state::Refused;

/// The reason that a login failed. The message is shown to the user.
#[derive(Debug, thiserror::Error)]
pub enum LoginError {
    #[error("missing code or state parameter")]
    MissingParameters,
    #[error("the identity provider rejected the login ({0})")]
    Denied(String),
    #[error("this login was not started on this server")]
    ForeignState,
    #[error("this login has expired or is no longer pending")]
    Gone,
    #[error("no cookie was found for this login: it was started in another browser, or cookies are disabled")]
    NoCookie,
    #[error("this login was started in another browser")]
    OtherBrowser,
    #[error("this login attempt has already been used")]
    Used,
    #[error("too many logins from your address: try again in {0} seconds")]
    TooMany(u64),
    #[error("the identity provider is unavailable: try again shortly")]
    ProviderUnavailable,
    #[error("the identity provider refused this server's {0} request")]
    ProviderRefused(&'static str),
    #[error("the response from the identity provider could not be verified")]
    NotVerified,
    #[error("the identity provider refused the requested scopes")]
    ScopeRefused,
    #[error("{0}")]
    NotAllowed(#[from] AccessDenied),
    #[error("you cannot approve this SSH session because you do not own the node that started it")]
    NotYourSession,
    #[error("{0}")]
    Refused(#[from] Refused),
    #[error("{0}")]
    Unavailable(#[from] Unavailable),
}

impl From<WriteError> for LoginError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Refused(refused) => Self::Refused(refused),
            WriteError::Unavailable(error) => Self::Unavailable(error),
        }
    }
}

/// A failed login, with the cause for an admin.
#[derive(Debug)]
pub struct LoginFailure {
    pub error: LoginError,
    /// Can name internal addresses and quote the provider, so other users must not see it.
    pub cause: Option<String>,
}

impl From<LoginError> for LoginFailure {
    fn from(error: LoginError) -> Self {
        Self { error, cause: None }
    }
}

impl From<LoginFailure> for LoginError {
    fn from(failure: LoginFailure) -> Self {
        failure.error
    }
}
