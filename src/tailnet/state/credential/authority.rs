//! Resolves a credential's effective role.
//!
//! Credentials form chains. For example, a user creates an API key, the key signs in to the console, and that session
//! creates a link. Each credential is checked against the current state of its whole chain, so it can never outlive its
//! parent or have more permissions.

use crate::people::assets::AssetId;
use crate::people::issuance;
use crate::{ApiKey, ApiKeyId, ConsoleSession, ConsoleSessionKind, Issuer, Role, State, Time, UserId, people};

/// The permissions of a valid credential, and their source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authority {
    pub role: Role,
    /// The start of the chain.
    pub root: Root,
    /// The user whose access the credential depends on.
    pub user: Option<UserId>,
    /// The earliest expiry of any credential in the chain.
    pub expires: Option<Time>,
    /// The number of sessions in the chain.
    pub(crate) depth: usize,
}

/// The credential at the start of a chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Root {
    ApiKey(ApiKeyId),
    /// A user who signed in through the identity provider.
    User(UserId),
    /// A session opened by a link that was created through the admin socket.
    Session(String),
}

impl State {
    /// Returns an API key's permissions, or `None` if the key has expired or its user has lost access.
    pub fn key_authority(&self, key: &ApiKey, now: Time) -> Option<Authority> {
        let role = match key.user {
            None => key.role,
            Some(user) => key.role.min(self.active_role(user)?),
        };
        let role = role.min(issuance::role_limit(self, &AssetId::ApiKey(key.id))?);
        let is_valid = role != Role::Member && !self.has_lost_owner(key) && key.expiration.is_none_or(|end| now < end);
        let root = Root::ApiKey(key.id);
        is_valid.then_some(Authority { role, root, user: key.user, expires: key.expiration, depth: 0 })
    }

    /// Returns the permissions of a session or link. Returns `None` if it has expired, or if its issuer was revoked or
    /// no longer has the session's role.
    pub fn session_authority(&self, session: &ConsoleSession, now: Time) -> Option<Authority> {
        if session.expires <= now || issuance::role_limit(self, &AssetId::Session(session.id.clone()))? < session.role {
            return None;
        }
        let rooted = |role, root, user| Authority { role, root, user, expires: Some(session.expires), depth: 1 };
        let parent = match (session.kind, &session.issuer) {
            (ConsoleSessionKind::Member(user), _) => {
                return Some(rooted(self.active_role(user)?, Root::User(user), Some(user)));
            }
            (_, None) if self.has_current_rules() => return None,
            (_, None | Some(Issuer::Socket)) => {
                return Some(rooted(session.role, Root::Session(session.id.clone()), None));
            }
            (_, Some(Issuer::ApiKey(id))) => self.key_authority(self.api_key(*id)?, now)?,
            (_, Some(Issuer::Session(id))) => self.session_authority(self.console_session(id)?, now)?,
        };
        let expires = Some(parent.expires.map_or(session.expires, |end| end.min(session.expires)));
        (parent.role >= session.role).then(|| Authority {
            role: session.role,
            expires,
            depth: parent.depth + 1,
            ..parent
        })
    }

    /// Returns the role of a user who exists, is not disabled, and whose identity provider has not been removed.
    pub(crate) fn active_role(&self, user: UserId) -> Option<Role> {
        people::admission::of(self, user).ok()
    }
}
