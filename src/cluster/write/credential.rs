//! Attaches a request's credential to every command that the request writes, so that a handler cannot omit it.

use quorumscale_state::tailnets::OperatorAccess;
use quorumscale_state::{AnyCommand, AuditAuthor, Command, Credential, FeatureCommand, FeatureEdit};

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

/// Names the author of writes that have no credential, for the audit log. Nodes, the admin socket and the cluster itself
/// need not call this, because the state machine recognizes them.
pub async fn as_author<F: Future>(author: AuditAuthor, writes: F) -> F::Output {
    CREDENTIAL.scope(current(false).unwrap_or(Credential::Verified(author)), writes).await
}

/// Returns the author of the current request, if it has a credential.
pub(crate) fn author() -> Option<AuditAuthor> {
    CREDENTIAL.try_with(Credential::author).ok()
}

/// Returns the current request's credential. A note records something that has already happened, so its credential is
/// not checked again.
fn current(is_note: bool) -> Option<Credential> {
    if is_note { author().map(Credential::Verified) } else { CREDENTIAL.try_with(Credential::clone).ok() }
}

/// Adds the current request's credential, if `is_supported` returns true.
pub(super) fn attach(command: Command, is_supported: impl FnOnce() -> bool) -> AnyCommand {
    match current(matches!(command, Command::Note(_))).filter(|_| is_supported()) {
        Some(credential) => FeatureCommand::AsCaller { credential, command: Box::new(command) }.into(),
        None => command.into(),
    }
}

/// Returns the command for a feature's edit, with the current request's credential.
pub(crate) fn edit(edit: FeatureEdit) -> FeatureCommand {
    FeatureCommand::Edit { credential: current(matches!(edit, FeatureEdit::NodeNote { .. })), edit }
}
