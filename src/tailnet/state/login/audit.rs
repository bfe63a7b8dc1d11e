//! Describes logins for the audit log. A pending login is recorded when it is decided.

use crate::apply::Transaction;
use crate::audit::event::AuditEvent;
use crate::node::audit::with_owner;
use crate::table::Nodes;
use crate::{Actor, Command, Done, UserId};

pub(crate) fn describe(txn: &Transaction, command: &Command, done: &Done) -> Option<AuditEvent> {
    Some(match (command, done) {
        (Command::RegisterWithKey { prefix, .. }, Done::Node(id)) => {
            let node = txn.node(*id)?;
            let action = match txn.record_before::<Nodes>(id) {
                None => "node.register",
                Some(old) if old.node_key != node.node_key || old.owner != node.owner || old.expired => "node.login",
                // The node reconnected unchanged.
                Some(_) => return None,
            };
            with_owner(txn, action, *id, &node.owner)
                .with("authKey", prefix.as_str())
                .on_behalf_of(Actor::of_owner(&node.owner))
        }
        (Command::ApproveLogin { user, .. }, Done::Node(id)) => {
            let event = with_owner(txn, "login.approve", *id, &txn.node(*id)?.owner);
            if *user == UserId::TAGGED_DEVICES { event } else { event.on_behalf_of(Actor::Member(*user)) }
        }
        (Command::DecideLogin { auth_id, approve }, _) => {
            let login = txn.before().login(auth_id)?;
            let action = if *approve { "login.approve" } else { "login.reject" };
            let (hostname, source) = (&login.hostinfo.hostname, login.source);
            AuditEvent::new(action, format!("machine {hostname:?}"), format!("asked from {source}"))
                .with("subject", hostname.as_str())
                .with("address", source.to_string())
        }
        _ => return None,
    })
}
