//! Handles that write on behalf of a caller. A request gets only such a handle, so neither a handler nor a task that it
//! spawns can write without the request's credential.

use crate::{Cluster, WriteContext};
use quorumscale_state::{AuditAuthor, AuditValues, Caller, Command, Credential, Envelope};
use std::sync::Arc;
use std::time::Duration;

impl Cluster {
    /// How long a replica accepts credentials after confirming that its state is current.
    pub const MAX_STALENESS: Duration = Duration::from_secs(1);
    /// How long a caller's revocation waits for a replica that doesn't respond. Includes a margin for clock drift.
    pub const REVOKED_EVERYWHERE: Duration = Duration::from_millis(1250);

    /// Returns a handle whose audited writes are refused once `caller` has lost its rights.
    pub fn acting_as(&self, caller: impl Into<Caller>) -> Self {
        Self { caller: Some(Arc::new(caller.into())), ..self.clone() }
    }

    /// Returns this handle's caller, with more values for its audit entries.
    pub fn caller_noting(&self, values: AuditValues) -> Caller {
        let caller = self.caller.as_deref().cloned().unwrap_or_default();
        Caller { values: caller.values.and(values), ..caller }
    }

    /// Returns true for a cluster operator's handle of a hosted tailnet.
    pub fn is_operator(&self) -> bool {
        self.caller.as_ref().is_some_and(|caller| caller.operator.is_some())
    }

    /// Returns the kind of this handle's caller, if it has a credential.
    pub fn author(&self) -> Option<AuditAuthor> {
        self.caller.as_ref()?.author()
    }

    pub(crate) fn envelope(&self, ctx: &WriteContext, command: Command) -> Envelope {
        let mut caller = self.caller.as_deref().cloned().unwrap_or_default();
        caller.credential = caller.credential.and_then(|credential| match command {
            _ if command.is_observation() || command.is_bare() && ctx.origin.is_none() => None,
            // These record something that has already happened, so their credential is not checked again.
            Command::Note(_) | Command::NodeNote { .. } | Command::RememberResponse { .. } => {
                Some(Credential::Verified(credential.author()))
            }
            _ => Some(credential),
        });
        if ctx.origin.is_none() {
            caller.values.0.clear();
        }
        let mut envelope = Envelope { tailnet: self.tailnet(), caller, command };
        if envelope.caller.seen.is_some() && !self.view().has_current_rules() {
            quorumscale_state::previous_release::remove_revision(&mut envelope);
        }
        envelope
    }
}
