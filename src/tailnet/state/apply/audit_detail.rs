//! Compares the records before and after a command. The results are stored, so existing fields must keep their form.
//!
//! # Size
//!
//! The log keeps 16 MiB of `changes` and of text beyond 200 characters. Above that size, the oldest entries of the
//! actor who uses the most space are shortened. The text of entries by members and nodes is always limited to 200
//! characters.

use super::super::audit_detail::AuditDetail;
use super::super::table::{
    ApiKeys, AuditDetails, DnsRecords, DnsTable, FederatedIdentities, Nodes, OauthClients, PolicyTable,
    PostureAttributeTable, PreAuthKeys, Reservations, Services, SettingsTable, StoredSettings, Table, Users, Webhooks,
};
use super::super::*;
use super::transaction::Transaction;
use crate::apply::Cause;
use serde_json::{Value, json};

/// Stores the details of this command's entry.
pub(super) fn store(
    txn: &mut Transaction,
    Cause { origin, command }: Cause,
    actor: Actor,
    resource: Option<AuditResource>,
    text: Option<(String, String)>,
) {
    let author = txn.caller.author().unwrap_or_else(|| implied_author(origin, command));
    let expiry = expiry(txn, command);
    let (changes, unchanged) = (changes(txn, command), unchanged(txn, command));
    txn.put::<AuditDetails>(txn.index(), AuditDetail { actor, author, expiry, resource, text, changes, unchanged });
    while let Some(oldest) = txn.indexes.audit_details.excess()
        && let Some(shortened) = txn.tables.audit_details.get(&oldest).map(|detail| detail.shortened())
    {
        txn.put::<AuditDetails>(oldest, shortened);
    }
}

/// Returns the author of a command that has no credential.
fn implied_author(origin: Option<&Origin>, command: Option<&Command>) -> AuditAuthor {
    match (origin.and_then(|origin| origin.actor.as_ref()), command) {
        (_, Some(Command::StartConsoleSession { session, .. })) if !session.is_link() => AuditAuthor::Session,
        (Some(Actor::Operator(_)), _) => AuditAuthor::Socket,
        // A node's writes have its owner as the actor. Registration requests have no actor yet.
        (Some(Actor::Member(_) | Actor::Tagged(_)), _)
        | (None, Some(Command::RegisterWithKey { .. } | Command::Logout { .. } | Command::ShortenExpiry { .. })) => {
            AuditAuthor::Node
        }
        (None, _) => AuditAuthor::Cluster,
    }
}

fn expiry(txn: &Transaction, command: Option<&Command>) -> Option<Expiry> {
    match command {
        Some(Command::SetNodeExpiry { expiry, .. }) => Some(*expiry),
        Some(Command::ShortenExpiry { node_key, expiry, .. }) => {
            Some(if txn.node_by_key(node_key)?.expired { Expiry::Now } else { Expiry::At(*expiry) })
        }
        _ => None,
    }
}

/// Returns the value that a command set, if it is the same as before. Log streams report that value too.
fn unchanged(txn: &Transaction, command: Option<&Command>) -> Option<Value> {
    let value = |state: &State| match command {
        Some(Command::RenameUser { id, .. }) => Some(json!(state.user(*id)?.name)),
        Some(Command::RenameNode { id, .. } | Command::ResetNodeName { id }) => {
            Some(json!(state.node(*id)?.given_name))
        }
        Some(Command::SetTags { id, .. }) => Some(json!(user_and_tags(&state.node(*id)?.owner).1)),
        Some(Command::SetApprovedRoutes { id, .. }) => Some(json!(state.node(*id)?.approved_routes)),
        _ => None,
    };
    value(txn).filter(|after| value(txn.before()).as_ref() == Some(after))
}

/// Returns the changes to all audited records, whichever command wrote them.
fn changes(txn: &Transaction, command: Option<&Command>) -> Vec<AuditChange> {
    use AuditTarget as Target;
    // These are too large or too frequent, and their text describes them fully.
    if matches!(command, Some(Command::Import { .. } | Command::RegisterWithKey { .. } | Command::Logout { .. })) {
        return Vec::new();
    }
    let tables = [
        compare::<Users>(txn, |id| Target::User(*id), |_, it| user(it)),
        compare::<Nodes>(txn, |id| Target::Node(*id), |_, it| node(it)),
        compare::<PostureAttributeTable>(txn, |id| Target::Node(*id), |_, it| attributes(it)),
        compare::<PreAuthKeys>(txn, |id| Target::AuthKey(*id), |_, it| auth_key(it)),
        compare::<ApiKeys>(txn, |id| Target::ApiKey(*id), |_, it| api_key(it)),
        compare::<OauthClients>(txn, |id| Target::Client(id.clone()), |_, it| oauth_client(it)),
        compare::<FederatedIdentities>(txn, |id| Target::Client(id.clone()), |_, it| federated_identity(it)),
        compare::<Services>(txn, |name| Target::Service(name.clone()), |_, it| service(it)),
        compare::<Webhooks>(txn, |id| Target::Webhook(*id), |_, it| webhook(it)),
        compare::<PolicyTable>(txn, |()| Target::Policy, |(), it| json!({"version": it.version})),
        compare::<DnsRecords>(txn, |_| Target::Dns, |_, it| json!({it.name.to_string(): it.data})),
        compare::<Reservations>(txn, |_| Target::Addresses, |prefix, it| json!({prefix.to_string(): it.comment})),
        compare::<StoredSettings>(txn, |_| Target::Settings, |key, it| json!({key: setting(&it.value)})),
        compare::<DnsTable>(txn, |()| Target::Settings, |(), it| nameservers(it)),
        base_domain(txn, command),
        Features::audit_changes(txn),
    ];
    tables.into_iter().flatten().collect()
}

/// Returns the changes to a table's written records. `fields` returns the audited fields of a record as an object.
pub(crate) fn compare<T: Table>(
    txn: &Transaction,
    target: fn(&T::Key) -> AuditTarget,
    fields: fn(&T::Key, &T::Record) -> Value,
) -> Vec<AuditChange> {
    let of_key = |key: T::Key| {
        let records = [txn.record_before::<T>(&key), T::get(&txn.tables, &key).cloned()];
        let [before, after] = records.map(|record| record.map(|record| fields(&key, &record)).unwrap_or_default());
        differences(&target(&key), &before, &after)
    };
    txn.written_keys::<T>().flat_map(of_key).collect()
}

fn differences(target: &AuditTarget, before: &Value, after: &Value) -> Vec<AuditChange> {
    let names = [before, after].into_iter().filter_map(Value::as_object).flat_map(|fields| fields.keys());
    let names: std::collections::BTreeSet<_> = names.filter(|name| before[name] != after[name]).collect();
    let change = |name: &String| AuditChange {
        target: target.clone(),
        field: name.clone(),
        before: before[name].clone(),
        after: after[name].clone(),
    };
    names.into_iter().map(change).collect()
}

/// Returns the name servers from `dns nameservers add`, which are stored apart from the settings.
fn nameservers(dns: &ManagedDns) -> Value {
    let server =
        |it: &Nameserver| json!({"address": it.address, "domain": it.domain, "useWithExitNode": it.use_with_exit_node});
    let servers: Vec<_> = dns.nameservers.iter().map(server).collect();
    json!({"dns.nameservers": (!servers.is_empty()).then_some(servers)})
}

/// Returns the change that `dns set-domain` makes. A change through the settings is stored, and compared, as a setting.
fn base_domain(txn: &Transaction, command: Option<&Command>) -> Vec<AuditChange> {
    let Some(Command::EditDns { .. }) = command else { return Vec::new() };
    compare::<SettingsTable>(txn, |()| AuditTarget::Settings, |(), it| json!({"dns.base_domain": it.base_domain}))
}

fn setting(value: &StoredValue) -> Value {
    match value {
        StoredValue::Text(text) => text.as_str().into(),
        StoredValue::Json(json) => serde_json::from_str(json).unwrap_or_default(),
        StoredValue::Sealed(_) => "(secret)".into(),
    }
}

fn time(time: Option<Time>) -> Option<String> {
    time.map(|time| time.to_string())
}

fn user_and_tags(owner: &Owner) -> (Option<String>, Option<&std::collections::BTreeSet<Tag>>) {
    match owner {
        Owner::User(user) => (Some(user.to_string()), None),
        Owner::Tags(tags) => (None, Some(tags)),
    }
}

fn user(user: &User) -> Value {
    json!({
        "disabled": user.is_disabled(), "email": user.email, "groups": user.access.groups, "name": user.name,
        "role": user.access.role.name(),
    })
}

fn node(node: &Node) -> Value {
    let (user, tags) = user_and_tags(&node.owner);
    json!({
        "addresses": node.addresses().collect::<Vec<_>>(), "approved": !node.awaits_approval,
        "approvedRoutes": node.approved_routes, "expiry": time(node.expiry), "name": node.given_name,
        "rejectedRoutes": node.rejected_routes, "tags": tags, "user": user,
    })
}

fn attributes(attributes: &posture::PostureAttributes) -> Value {
    attributes.iter().map(|(name, attribute)| (name.to_string(), json!(attribute.value))).collect()
}

fn auth_key(key: &PreAuthKey) -> Value {
    let (user, tags) = user_and_tags(&key.owner);
    json!({
        "description": key.note.description, "ephemeral": key.ephemeral, "expiry": time(key.expiration),
        "preapproved": key.preapproved, "reusable": key.reusable, "revoked": time(key.revoked), "tags": tags,
        "user": user,
    })
}

fn api_key(key: &ApiKey) -> Value {
    json!({"expiry": time(key.expiration), "owner": key.owner, "role": key.role.name()})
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

fn service(Service { ipv4, ipv6, spec, .. }: &Service) -> Value {
    json!({
        "annotations": spec.annotations, "comment": spec.comment, "displayName": spec.display_name, "ipv4": ipv4,
        "ipv6": ipv6, "ports": spec.ports, "tags": spec.tags,
    })
}

/// Omits the URL's path, which is often a secret.
fn webhook(webhook: &Webhook) -> Value {
    match webhook.deleted {
        true => Value::Null,
        false => json!({"origin": webhook.url.origin, "subscriptions": webhook.subscriptions}),
    }
}
