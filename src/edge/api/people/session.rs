//! Extracts the caller of an operation on their own account.

use crate::auth::headers::CurrentSession;
use crate::openapi::{Describe, Draft};
use crate::rest::operation::Tailnet;
use crate::rest::problem::ApiError;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use quorumscale_admin::auth::Myself;
use quorumscale_admin::error::OperationError;
use quorumscale_state::ConsoleSessionKind;
use quorumscale_web::ClientIp;
use std::net::{IpAddr, Ipv4Addr};

pub(crate) fn client_ip(parts: &Parts) -> IpAddr {
    parts.extensions.get::<ClientIp>().map_or(Ipv4Addr::UNSPECIFIED.into(), |client| client.0)
}

impl FromRequestParts<Tailnet> for Myself {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, Tailnet(options): &Tailnet) -> Result<Self, ApiError> {
        if let Some(CurrentSession(session)) = parts.extensions.get()
            && let ConsoleSessionKind::Member(user) = session.kind
        {
            return Ok(Self {
                user: quorumscale_admin::users::user(&options.cluster.view(), user)?,
                session: session.clone(),
                ip: client_ip(parts),
            });
        }
        Err(OperationError::not_found("API keys and sign-in links have no account: sign in to the console as a user")
            .into())
    }
}

impl Describe for Myself {
    fn describe(draft: &mut Draft) {
        draft.errors.extend([404]);
    }
}
