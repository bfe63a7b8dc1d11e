//! The caller of an operation on their own account.

use crate::Options;
use crate::auth::{CurrentSession, now};
use crate::openapi::{Describe, Draft};
use crate::rest::problem::ApiError;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use quorumscale_state::{ConsoleSession, ConsoleSessionKind, User};
use quorumscale_web::ClientIp;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

/// How long after a sign-in a user can change how they sign in.
const RECENT: Duration = Duration::from_secs(10 * 60);

/// A user who signed in as themselves. API keys and sign-in links only name their owner.
pub(crate) struct Myself {
    pub user: Arc<User>,
    pub session: Arc<ConsoleSession>,
    pub ip: IpAddr,
}

impl Myself {
    pub fn has_recent_sign_in(&self, options: &Options) -> bool {
        now(&options.cluster, &options.cluster.view()) < self.session.created + RECENT
    }

    pub fn require_recent_sign_in(&self, options: &Options) -> Result<(), ApiError> {
        let error = || ApiError::conflict("you signed in more than 10 minutes ago: sign in again to make this change");
        self.has_recent_sign_in(options).then_some(()).ok_or_else(error)
    }
}

pub(crate) fn client_ip(parts: &Parts) -> IpAddr {
    parts.extensions.get::<ClientIp>().map_or(Ipv4Addr::UNSPECIFIED.into(), |client| client.0)
}

impl FromRequestParts<Arc<Options>> for Myself {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, options: &Arc<Options>) -> Result<Self, ApiError> {
        if let Some(CurrentSession(session)) = parts.extensions.get()
            && let ConsoleSessionKind::Member(user) = session.kind
        {
            return Ok(Self {
                user: super::user(&options.cluster.view(), user)?,
                session: session.clone(),
                ip: client_ip(parts),
            });
        }
        Err(ApiError::not_found("API keys and sign-in links have no account: sign in to the console as a user"))
    }
}

impl Describe for Myself {
    fn describe(draft: &mut Draft) {
        draft.errors.extend([404]);
    }
}
