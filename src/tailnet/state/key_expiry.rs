//! Remembers that an admin turned a node's key expiry off or on.

use super::{Node, State, Time};
use serde::{Deserialize, Serialize};

/// An admin's choice that [`Node::expiry`] cannot represent. It applies only while the key has no expiry time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExpirySwitch {
    /// Expiry is disabled. Enabling it restores [`Node::expiry`] and [`Node::expiry_set_by_admin`] to these values.
    Disabled { expiry: Time, set_by_admin: bool },
    /// Expiry was enabled while `node.expiry` was 0, so there was no time to apply.
    Enabled,
}

impl Node {
    /// Returns the time at which the key expires, or would expire if an admin enabled key expiry again.
    pub fn nominal_expiry(&self) -> Option<Time> {
        match (self.expiry, self.expiry_switch) {
            (None, Some(ExpirySwitch::Disabled { expiry, .. })) => Some(expiry),
            (expiry, _) => expiry,
        }
    }
}

impl State {
    /// Returns true if the node's key never expires, unless an admin enabled expiry and `node.expiry` is still 0.
    pub fn is_expiry_disabled(&self, node: &Node) -> bool {
        let keys_expire = self.settings().is_some_and(|settings| !settings.node_expiry.is_zero());
        node.expiry.is_none() && (keys_expire || node.expiry_switch != Some(ExpirySwitch::Enabled))
    }
}
