//! Identifies the audit actions that may revoke access, so that restores and imports can report or keep them.

/// The operations that take access away, whatever the type of the resource.
const REVOKING: [&str; 16] = [
    "delete",
    "disable",
    "disallow",
    "disconnect",
    "expire",
    "lapse",
    "leave",
    "logout",
    "offboard",
    "reject",
    "reset",
    "revoke",
    "rotate",
    "signout",
    "suspend",
    "unapprove",
];

/// The other actions that can take access away, depending on their values.
const MAY_REVOKE: [&str; 31] = [
    "account.update",
    "app.update",
    "credential.adopt",
    "federatedidentity.update",
    "lock.init",
    "lock.update",
    "logstream.update",
    "node.attributes",
    "node.owner",
    "node.routes",
    "node.tags",
    "oauthclient.update",
    "policy.rebind",
    "policy.rollback",
    "policy.set",
    "scim.connect",
    "scim.update",
    "service.update",
    "settings.set",
    "settings.unset",
    "tailnet.import",
    "user.access",
    "user.end_date",
    "user.guest",
    "user.merge",
    "user.move_provider",
    "user.review",
    "user.role",
    "user.uninvite",
    "user.update",
    "webhook.update",
];

pub fn may_revoke(action: &str) -> bool {
    let operation = action.rsplit('.').next().unwrap_or_default();
    REVOKING.contains(&operation) || MAY_REVOKE.contains(&action)
}

#[cfg(test)]
mod tests {
    use super::may_revoke;

    #[test]
    fn only_actions_that_can_take_access_away_are_listed() {
        for action in ["apikey.expire", "node.routes.reject", "user.lapse", "policy.rebind", "webhook.update"] {
            assert!(may_revoke(action), "{action}");
        }
        for action in ["user.create", "node.register", "node.routes.approve", "backup.take"] {
            assert!(!may_revoke(action), "{action}");
        }
    }
}
