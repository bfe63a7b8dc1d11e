//! Detects revocations from their effects, so that no command has to announce one.

use crate::State;
use crate::changed_keys::ChangedKeys;

impl State {
    /// Returns true if a replica that still has the state `earlier` could accept a credential that has since lost rights.
    pub fn has_revoked_since(&self, earlier: &Self) -> bool {
        let (old, new, now) = (&earlier.tables, &self.tables, self.clock());
        // A deleted row is a revocation, and so is a changed one that meets the condition.
        macro_rules! revokes {
            ($table:ident, $is_weaker:expr) => {
                new.$table.changed_keys(&old.$table).iter().any(|key| {
                    old.$table
                        .get(key)
                        .is_some_and(|before| new.$table.get(key).map(|after| (before, after)).is_none_or($is_weaker))
                })
            };
        }
        let key_role = |state: &Self, key| state.key_authority(key, now).map(|it| it.role);
        // A link is used up by a write, so a stale replica cannot accept it.
        let was_in_use = |id: &String| earlier.console_session(id).is_some_and(|it| !it.is_link() && now < it.expires);
        revokes!(users, |(user, _)| self.active_role(user.id) < earlier.active_role(user.id))
            || revokes!(api_keys, |(before, after)| key_role(self, after) < key_role(earlier, before)
                || before.prefix != after.prefix)
            || new.console_sessions.changed_keys(&old.console_sessions).iter().any(was_in_use)
            || new
                .issuances
                .changed_keys(&old.issuances)
                .iter()
                .any(|row| new.issuances.get(row).is_some_and(|it| it.is_blocked()))
            || revokes!(handover, |_| false)
            || revokes!(oauth_clients, |_| true)
            || revokes!(federated_identities, |_| true)
            || revokes!(directories, |(before, after)| before.token != after.token)
            || revokes!(shares, |_| false)
            || revokes!(received_shares, |_| false)
            || revokes!(id_token_key, |_| true)
            || revokes!(funnel, |_| false)
    }
}
