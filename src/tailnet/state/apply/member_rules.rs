//! Restricts members to their own resources when a write is applied. The owner of a node can change while a request is
//! on its way, and a handler that omits its own check must not grant more.

use super::super::*;
use super::transaction::Transaction;
use crate::people::PeopleEdit;
use crate::people::access::AccessEdit;
use crate::people::accounts::AccountEdit;

/// Rejects a command that `member` may not write. Commands are refused unless they are listed.
pub(super) fn check(txn: &Transaction, member: UserId, command: &Command) -> Result<(), Refused> {
    let own = Owner::User(member);
    let owns = |node: Option<&std::sync::Arc<Node>>| node.is_none_or(|node| node.owner == own);
    let is_allowed = match command {
        Command::DeleteNode { id } | Command::RenameNode { id, .. } | Command::ResetNodeName { id } => {
            owns(txn.node(*id))
        }
        Command::ShortenExpiry { node_key, .. } => owns(txn.node_by_key(node_key)),
        Command::CreatePreAuthKey { owner, preapproved, .. } => *owner == own && !preapproved,
        Command::ExpirePreAuthKey { id } => txn.pre_auth_key(*id).is_none_or(|key| key.owner == own),
        Command::ApproveLogin { user, .. } => *user == member,
        Command::DecideSshCheck { auth_id, .. } => txn.ssh_check(auth_id).is_none_or(|it| owns(txn.node(it.source))),
        Command::EndConsoleSession { id } => {
            txn.console_session(id).is_none_or(|session| session.kind == ConsoleSessionKind::Member(member))
        }
        _ => false,
    };
    require(is_allowed)
}

/// Like [`check`], for a feature's edit.
pub(super) fn check_edit(txn: &Transaction, member: UserId, edit: &FeatureEdit) -> Result<(), Refused> {
    let (FeatureEdit::People(edit) | FeatureEdit::Salted { edit, .. }) = edit else {
        return require(false);
    };
    require(match edit {
        PeopleEdit::CountAttempt(_) => true,
        PeopleEdit::Access(AccessEdit::Request { user, .. }) => *user == member,
        PeopleEdit::Access(AccessEdit::Close { id, .. }) => {
            people::access::request(txn, *id).ok().is_none_or(|(user, _)| user.id == member)
        }
        PeopleEdit::Account(edit) => match &**edit {
            AccountEdit::Change { user, .. } => *user == member,
            AccountEdit::Link { from, into, .. } => [*from, *into].contains(&member),
            AccountEdit::Create { .. } | AccountEdit::SignIn { .. } => false,
        },
        _ => false,
    })
}

fn require(is_allowed: bool) -> Result<(), Refused> {
    if is_allowed {
        return Ok(());
    }
    Err(Refused::Conflict("members can only change their own nodes, auth keys and sessions: ask an admin".into()))
}
