//! Permits for interactive logins to take over a tagged node.
//!
//! Anyone who can run `tailscale login` on a server has its machine key, so that key gives no right to the server's
//! identity. The right comes from the policy, which the state machine cannot evaluate, so the replica that approves a
//! login writes a permit first.

use super::{AuthId, Node, Owner, State, UserId};
use serde::{Deserialize, Serialize};

/// The facts that a permit was based on. It is void if any of them has changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeoverPermit {
    pub login: AuthId,
    pub user: UserId,
    pub owner: Owner,
    pub policy_version: u64,
}

impl TakeoverPermit {
    pub fn new(state: &State, node: &Node, login: &AuthId, user: UserId) -> Self {
        Self { login: login.clone(), user, owner: node.owner.clone(), policy_version: state.policy_version() }
    }
}

impl State {
    pub(super) fn may_take_over(&self, node: &Node, login: &AuthId, user: UserId) -> bool {
        self.tables
            .takeover_permits
            .get(&node.id)
            .is_some_and(|permit| **permit == TakeoverPermit::new(self, node, login, user))
    }
}
