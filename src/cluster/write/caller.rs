//! Handles that write on behalf of a caller. A request gets only such a handle, so neither a handler nor a task that it
//! spawns can write without the request's credential.

use crate::{Cluster, RequestContext};
use quorumscale_state::{AnyCommand, AuditAuthor, Caller, Command, Credential, Envelope, FEATURE_FORMAT, FeatureEdit};
use std::sync::Arc;

#[doc(hidden)]
impl Cluster {
    /// Returns a handle whose audited writes are refused once `caller` has lost its rights.
    pub fn acting_as(&self, caller: impl Into<Caller>) -> Self {
        Self { caller: Some(Arc::new(caller.into())), ..self.clone() }
    }

    /// Returns true for a cluster operator's handle of a hosted tailnet.
    pub fn is_operator(&self) -> bool {
        self.caller.as_ref().is_some_and(|caller| caller.operator.is_some())
    }

    /// Returns the kind of this handle's caller, if it has a credential.
    pub fn author(&self) -> Option<AuditAuthor> {
        self.caller.as_ref()?.author()
    }

    pub(crate) fn envelope(&self, ctx: &RequestContext, command: AnyCommand) -> Envelope {
        let mut caller = self.caller.as_deref().cloned().unwrap_or_default();
        caller.credential = caller.credential.and_then(|credential| match command {
            AnyCommand::Internal(_) => None,
            AnyCommand::Core(_) if ctx.origin.is_none() || !self.supports(FEATURE_FORMAT) => None,
            // A note records something that has already happened, so its credential is not checked again.
            AnyCommand::Core(Command::Note(_)) | AnyCommand::Edit(FeatureEdit::NodeNote { .. }) => {
                Some(Credential::Verified(credential.author()))
            }
            AnyCommand::Core(_) | AnyCommand::Edit(_) => Some(credential),
        });
        Envelope { tailnet: self.tailnet(), caller, command }
    }
}
