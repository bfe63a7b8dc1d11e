//! The credential behind a write. It is checked again when the write is applied, however long the request took.

pub(crate) mod audit;
pub(crate) mod authority;
pub(crate) mod console;
pub(crate) mod disposable_keys;
pub(crate) mod federation;
pub(crate) mod key_hash;
pub(crate) mod keys;
pub(crate) mod oauth;
pub(crate) mod public_issuers;
pub(crate) mod retired_tags;
pub(crate) mod revocation;
pub(crate) mod role;
pub(crate) mod scope;
pub(crate) mod supplied_keys;

use crate::access_token::{Grant, Token};
use crate::{ApiKeyId, AuditAuthor, Role, State, Time, UserId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A credential, with the role or scopes that it had when its request was authenticated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Credential {
    ApiKey(ApiKeyId, Role),
    Session(String, Role),
    Token(Arc<Token>, Arc<Grant>),
    /// An already authenticated caller, such as a sign-in. Used only for audit attribution, and never rechecked.
    Verified(AuditAuthor),
}

impl Credential {
    /// Returns true if the credential is still valid and still has the same permissions.
    pub fn is_valid(&self, state: &State, now: Time) -> bool {
        let (authority, role) = match self {
            Self::Verified(_) => return true,
            Self::Token(token, grant) => {
                return token.is_valid_at(now) && token.grant(state).as_ref() == Some(&**grant);
            }
            Self::ApiKey(id, role) => (state.api_key(*id).and_then(|key| state.key_authority(key, now)), role),
            Self::Session(id, role) => {
                (state.console_session(id).and_then(|session| state.session_authority(session, now)), role)
            }
        };
        authority.is_some_and(|authority| authority.role == *role)
    }

    /// Returns the user if this is a member's session.
    pub(crate) fn member(&self, state: &State) -> Option<UserId> {
        let Self::Session(id, Role::Member) = self else { return None };
        state.session_authority(state.console_session(id)?, state.clock())?.user
    }

    pub fn author(&self) -> AuditAuthor {
        match self {
            Self::ApiKey(..) => AuditAuthor::ApiKey,
            Self::Session(..) => AuditAuthor::Session,
            Self::Token(token, _) => AuditAuthor::Token { client: token.client.clone() },
            Self::Verified(author) => author.clone(),
        }
    }

    pub(crate) fn is_admin(&self) -> bool {
        match self {
            Self::ApiKey(_, role) | Self::Session(_, role) => *role == Role::Admin,
            Self::Token(_, grant) => grant.has_all_tags,
            Self::Verified(author) => *author == AuditAuthor::Socket,
        }
    }
}
