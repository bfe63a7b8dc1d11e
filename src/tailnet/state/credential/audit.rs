//! Describes changes to auth keys, API keys and console sessions for the audit log.

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, Subject};
use crate::{ApiKey, AuditTarget, Command, Done, PreAuthKey, State};

pub(crate) fn describe(txn: &Transaction, command: &Command, done: &Done) -> Option<AuditEvent> {
    Some(match (command, done) {
        (Command::CreatePreAuthKey { .. }, Done::PreAuthKey(key)) => new_auth_key(txn, key),
        (Command::ExpirePreAuthKey { id }, _) => auth_key("preauthkey.expire", txn.before().pre_auth_key(*id)?, ""),
        (Command::RevokePreAuthKey { id }, _) => auth_key("preauthkey.revoke", txn.before().pre_auth_key(*id)?, ""),
        (Command::DeletePreAuthKey { id }, _) => auth_key("preauthkey.delete", txn.before().pre_auth_key(*id)?, ""),

        (Command::CreateApiKey { .. }, Done::ApiKey(key)) => new_api_key(txn, key),
        (Command::ExpireApiKey { id }, _) => api_key("apikey.expire", txn.before().api_key(*id)?, ""),
        (Command::DeleteApiKey { id }, _) => api_key("apikey.delete", txn.before().api_key(*id)?, ""),

        (Command::StartConsoleSession { session, .. }, _) => {
            let session = txn.console_session(&session.id)?;
            let holder = if session.owner.is_empty() { "somebody" } else { &session.owner };
            let action = if session.is_link() { "console.link" } else { "console.signin" };
            let role = session.nominal_role(txn).name();
            AuditEvent::new(action, console_session(&session.id, holder), format!("role {role}")).with("role", role)
        }
        (Command::EndConsoleSession { id }, _) => {
            AuditEvent::new("console.signout", console_session(id, &txn.before().console_session(id)?.owner), "")
        }
        _ => return None,
    })
}

fn auth_key(action: &str, key: &PreAuthKey, detail: &str) -> AuditEvent {
    let subject = Subject::new(format!("pre-auth key {} ({})", key.id, key.prefix), AuditTarget::AuthKey(key.id), None);
    AuditEvent::new(action, subject, detail).with("subject", key.prefix.as_str())
}

fn new_auth_key(state: &State, key: &PreAuthKey) -> AuditEvent {
    let owner = Subject::owner(state, &key.owner);
    let kinds = [(key.reusable, "reusable"), (key.ephemeral, "ephemeral"), (key.preapproved, "pre-approved")];
    let kinds: Vec<_> = kinds.into_iter().filter_map(|(is, kind)| is.then_some(kind)).collect();
    let mut parts = vec![format!("of {}", owner.text)];
    parts.extend(kinds.iter().map(ToString::to_string));
    parts.extend(key.expiration.map(|end| format!("until {end}")));
    auth_key("preauthkey.create", key, &parts.join(", "))
        .with("owner", owner)
        .with("note", kinds.join(", "))
        .with("expiry", key.expiration)
}

fn api_key(action: &str, key: &ApiKey, detail: &str) -> AuditEvent {
    let subject = Subject::new(format!("API key {} ({})", key.id, key.prefix), AuditTarget::ApiKey(key.id), None);
    AuditEvent::new(action, subject, detail).with("subject", key.prefix.as_str())
}

fn new_api_key(state: &State, key: &ApiKey) -> AuditEvent {
    let user = key.user.map(|id| Subject::user(state, id));
    let mut parts = vec![format!("role {}", key.role.name())];
    parts.extend(user.as_ref().map(|user| format!("depends on {}", user.text)));
    parts.extend((!key.owner.is_empty()).then(|| format!("owner {}", key.owner)));
    parts.extend(key.expiration.map(|end| format!("until {end}")));
    api_key("apikey.create", key, &parts.join(", "))
        .with("role", key.role.name())
        .with("dependsOn", user)
        .with("label", key.owner.as_str())
        .with("expiry", key.expiration)
}

fn console_session(id: &str, holder: &str) -> Subject {
    Subject::new(format!("session {id} ({holder})"), AuditTarget::Session(id.into()), Some(holder))
}
