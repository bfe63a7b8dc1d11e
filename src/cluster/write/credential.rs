//! Attaches a request's credential to every command that the request writes, so that a handler cannot omit it.

use quorumscale_state::tailnets::OperatorAccess;
use quorumscale_state::{AnyCommand, Command, Credential, FeatureCommand};

tokio::task_local! {
    static CREDENTIAL: Credential;
    static OPERATOR: OperatorAccess;
}

/// Runs a cluster operator's request in a hosted tailnet. `credential` belongs to the default tailnet, and is `None`
/// for the admin socket.
pub fn as_operator<F: Future>(credential: Option<Credential>, request: F) -> impl Future<Output = F::Output> {
    OPERATOR.scope(OperatorAccess { credential }, request)
}

pub(crate) fn operator() -> Option<OperatorAccess> {
    OPERATOR.try_with(OperatorAccess::clone).ok()
}

/// Runs a request. The state machine rejects its audited commands if `credential` is no longer valid by then.
pub fn with_credential<F: Future>(credential: Credential, request: F) -> impl Future<Output = F::Output> {
    CREDENTIAL.scope(credential, request)
}

/// Adds the current request's credential, if `is_supported` returns true.
pub(super) fn attach(command: Command, is_supported: impl FnOnce() -> bool) -> AnyCommand {
    match CREDENTIAL.try_with(Credential::clone) {
        // A note records something that has already happened.
        Ok(credential) if !matches!(command, Command::Note(_)) && is_supported() => {
            FeatureCommand::AsCaller { credential, command: Box::new(command) }.into()
        }
        _ => command.into(),
    }
}

/// Returns the command for a feature's edit, with the current request's credential.
pub(crate) fn edit(edit: quorumscale_state::FeatureEdit) -> FeatureCommand {
    FeatureCommand::Edit { credential: CREDENTIAL.try_with(Credential::clone).ok(), edit }
}
