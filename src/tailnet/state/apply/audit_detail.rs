//! Compares the records before and after a command. The results are stored, so existing fields must keep their form.

use super::super::audit_detail::AuditDetail;
use super::super::table::{AuditDetails, FederatedIdentities, Nodes, OauthClients, StoredSettings, Table, Users};
use super::super::*;
use super::transaction::Transaction;
use serde_json::{Value, json};

/// Stores the details of this command's entry.
pub(super) fn store(txn: &mut Transaction, command: &Command, actor: Actor, text: Option<(String, String)>) {
    let detail = AuditDetail { actor, text, changes: changes(txn, command) };
    if detail.text.is_some() || !detail.changes.is_empty() {
        txn.put::<AuditDetails>(txn.index(), detail);
    }
    while let Some(oldest) = txn.indexes.audit_details.excess() {
        txn.delete::<AuditDetails>(&oldest);
    }
}

fn changes(txn: &Transaction, command: &Command) -> Vec<AuditChange> {
    match command {
        // These are too large or too frequent, and their text describes them fully.
        Command::Import { .. } | Command::RegisterWithKey { .. } | Command::Logout { .. } => Vec::new(),
        Command::EditSettings { edit } => {
            let of_key =
                |key| compare::<StoredSettings>(txn, AuditTarget::Settings, key, |it| json!({key: setting(&it.value)}));
            let replaced = edit.removed_nameservers.iter().map(|server| AuditChange {
                target: AuditTarget::Settings,
                field: "dns.nameservers".into(),
                before: server.address.as_str().into(),
                after: Value::Null,
            });
            edit.values.keys().flat_map(of_key).chain(replaced).collect()
        }
        Command::CreateOauthClient { id, .. }
        | Command::UpdateOauthClient { id, .. }
        | Command::DeleteOauthClient { id } => {
            compare::<OauthClients>(txn, AuditTarget::Client(id.clone()), id, oauth_client)
        }
        Command::EditFederatedIdentity { id, .. } => {
            compare::<FederatedIdentities>(txn, AuditTarget::Client(id.clone()), id, federated_identity)
        }
        _ => {
            let users =
                txn.touched().users.iter().flat_map(|id| compare::<Users>(txn, AuditTarget::User(*id), id, user));
            let nodes =
                txn.touched().nodes.iter().flat_map(|id| compare::<Nodes>(txn, AuditTarget::Node(*id), id, node));
            users.chain(nodes).collect()
        }
    }
}

/// Returns the changes to the fields in the object that `fields` creates for a record.
fn compare<T: Table>(
    txn: &Transaction,
    target: AuditTarget,
    key: &T::Key,
    fields: impl Fn(&T::Record) -> Value,
) -> Vec<AuditChange> {
    let records = [txn.record_before::<T>(key), T::get(&txn.tables, key).cloned()];
    let [before, after] = records.map(|record| record.map(|record| fields(&record)).unwrap_or_default());
    let names = after.as_object().or(before.as_object()).into_iter().flat_map(|fields| fields.keys());
    let change = |name: &String| AuditChange {
        target: target.clone(),
        field: name.clone(),
        before: before[name].clone(),
        after: after[name].clone(),
    };
    names.filter(|name| before[name] != after[name]).map(change).collect()
}

fn setting(value: &StoredValue) -> Value {
    match value {
        StoredValue::Text(text) => text.as_str().into(),
        StoredValue::Json(json) => serde_json::from_str(json).unwrap_or_default(),
        StoredValue::Sealed(_) => "(secret)".into(),
    }
}

fn user(user: &User) -> Value {
    json!({
        "disabled": user.is_disabled(), "email": user.email, "groups": user.access.groups, "name": user.name,
        "role": user.access.role.name(),
    })
}

fn node(node: &Node) -> Value {
    let (user, tags) = match &node.owner {
        Owner::User(user) => (Some(user.to_string()), None),
        Owner::Tags(tags) => (None, Some(tags)),
    };
    json!({
        "addresses": node.addresses().collect::<Vec<_>>(), "approved": !node.awaits_approval,
        "approvedRoutes": node.approved_routes, "expiry": node.expiry.map(|time| time.to_string()),
        "name": node.given_name, "rejectedRoutes": node.rejected_routes, "tags": tags, "user": user,
    })
}

fn oauth_client(client: &OauthClient) -> Value {
    json!({"description": client.note.description, "scopes": client.scopes, "tags": client.tags})
}

fn federated_identity(FederatedIdentity { trust, settings, .. }: &FederatedIdentity) -> Value {
    json!({
        "audience": trust.audience, "claims": trust.claims, "description": settings.description, "issuer": trust.issuer,
        "scopes": settings.scopes, "subject": trust.subject, "tags": settings.tags,
    })
}
