//! The caller of an operation on their own account.

use crate::Options;
use crate::auth::now;
use crate::error::OperationError;
use quorumscale_state::{ConsoleSession, User};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// How long after a sign-in a user can change how they sign in.
const RECENT: Duration = Duration::from_secs(10 * 60);

/// A user who signed in as themselves. API keys and sign-in links only name their owner.
pub struct Myself {
    pub user: Arc<User>,
    pub session: Arc<ConsoleSession>,
    pub ip: IpAddr,
}

impl Myself {
    pub fn has_recent_sign_in(&self, options: &Options) -> bool {
        now(&options.cluster, &options.cluster.view()) < self.session.created + RECENT
    }

    pub fn require_recent_sign_in(&self, options: &Options) -> Result<(), OperationError> {
        let error =
            || OperationError::conflict("you signed in more than 10 minutes ago: sign in again to make this change");
        self.has_recent_sign_in(options).then_some(()).ok_or_else(error)
    }
}
