//! Built-in accounts, invitations, access requests and offboarding.

pub mod access;
pub(crate) mod account;
pub mod invites;
pub mod lifecycle;
pub(crate) mod logins;
pub(crate) mod mail;
pub(crate) mod reachable;
pub(crate) mod session;
pub(crate) mod sign_in;

use crate::Options;
use crate::rest::problem::ApiError;
use quorumscale_state::{State as View, User, UserId};
use std::sync::Arc;

pub(crate) fn console_url(options: &Options, fragment: &str) -> String {
    format!("{}{}#{fragment}", options.server_url.get().trim_end_matches('/'), options.cluster.view().console_path())
}

pub(crate) fn user(view: &View, id: UserId) -> Result<Arc<User>, ApiError> {
    view.user(id).cloned().ok_or_else(|| ApiError::not_found(format!("no user has the ID {id}")))
}
