//! Describes changes to users for the audit log.

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, Subject, joined};
use crate::{Actor, Command, Done, UserAccess, UserId};
use serde_json::json;

pub(crate) fn describe(txn: &Transaction, command: &Command, done: &Done) -> Option<AuditEvent> {
    Some(match (command, done) {
        (Command::CreateUser { .. }, Done::User(user)) => {
            AuditEvent::new("user.create", Subject::user(txn, user.id), "")
        }
        (Command::RenameUser { id, name }, _) => {
            AuditEvent::new("user.rename", Subject::user(txn.before(), *id), format!("now {name}"))
                .setting(txn, |state| Some(json!(state.user(*id)?.name)))
        }
        (Command::DeleteUser { id }, _) => AuditEvent::new("user.delete", Subject::user(txn.before(), *id), ""),
        (Command::DeleteUserWithNodes { id }, _) => {
            let nodes = joined(&txn.before().nodes_of_user(*id).map(|node| &node.given_name).collect());
            let detail = if nodes.is_empty() { String::new() } else { format!("with the nodes {nodes}") };
            AuditEvent::new("user.delete", Subject::user(txn.before(), *id), detail).with("nodes", nodes)
        }
        (Command::SetUserAccess { user, access, .. }, _) => access_change(txn, *user, access)?,
        (Command::SetUserDisabled { user, disabled }, _) => {
            txn.before().user(*user).filter(|before| txn.user(*user) != Some(before))?;
            AuditEvent::new(if *disabled { "user.disable" } else { "user.enable" }, Subject::user(txn, *user), "")
        }
        (Command::PutProviderUser(claimed), Done::User(user)) => {
            let action = match txn.before().user(user.id) {
                None => "user.create",
                Some(before) if **before != *user => "user.update",
                Some(_) => return None,
            };
            AuditEvent::new(action, Subject::user(txn, user.id), format!("as {} says", user.provider_id))
                .with("identity", claimed.provider_id.as_str())
                .on_behalf_of(Actor::Member(user.id))
        }
        _ => return None,
    })
}

/// Describes the access that the identity provider gave a user, unless it is unchanged.
fn access_change(txn: &Transaction, user: UserId, requested: &UserAccess) -> Option<AuditEvent> {
    let access = &txn.user(user)?.access;
    let before = &txn.before().user(user).filter(|existing| existing.access != *access)?.access;
    let subject = Subject::user(txn, user);
    let event = if access.disabled {
        AuditEvent::new("user.disable", subject, "the identity provider no longer confirms them")
    } else {
        let detail = format!("role {} {}", access.role.name(), joined(&access.groups.iter().collect()));
        AuditEvent::new("user.access", subject, detail.trim_end())
    };
    // Role and status changes come from the identity provider, so the user must not be able to evict them.
    let keeps_standing = (before.role, before.disabled) == (requested.role, requested.disabled);
    Some(event.on_behalf_of(keeps_standing.then_some(Actor::Member(user))))
}
