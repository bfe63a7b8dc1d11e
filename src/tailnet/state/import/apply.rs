//! Imports another server's data atomically, and upgrades the hashes of imported keys on first use.

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, event};
use crate::login::register::first_poll_due;
use crate::node::names;
use crate::table::{
    ApiKeys, CountersTable, Imports, Logins, Nodes, OauthClients, PreAuthKeys, ServerKeysTable, SettingsTable, Users,
};
use crate::{
    AdoptedKey, ApiKey, ApiKeyId, AuthKeyId, Done, Import, Imported, LastNumbers, Node, NodeId, OauthClient, Outcome,
    Owner, PackedImport, PreAuthKey, Refused, SecretHash, ServerKeys, UserId, policy, user,
};
use std::collections::BTreeSet;
use std::fmt::Display;

/// Options for an import.
pub(crate) struct ImportOptions<'a> {
    /// The new [`ServerKeys::sealed`], which includes the imported Noise key.
    pub sealed: &'a str,
    pub with_policy: bool,
    pub author: &'a str,
}

/// Imports data into an empty cluster. Repeating the same import has no effect, and a different one is rejected.
pub(crate) fn import(txn: &mut Transaction, content: &PackedImport, options: &ImportOptions) -> Outcome {
    let import = &content.open().map_err(|error| Refused::ImportInvalid(error.to_string()))?;
    let fingerprint = import.fingerprint();
    if let Some(before) = txn.imported() {
        let same = before.fingerprint == fingerprint;
        let refused = Refused::ImportedBefore { origin: before.source.clone(), at: before.at };
        return if same { Ok(Done::Nothing) } else { Err(refused) };
    }
    check_empty(txn)?;
    check(import).map_err(|error| Refused::ImportInvalid(error.to_string()))?;
    let renumbered = txn.tailnet().is_some().then(|| import.for_hosted(txn)).transpose()?;
    let import = renumbered.as_ref().unwrap_or(import);

    import_settings(txn, import, options.sealed)?;
    crate::policy_names::follow::forget_all(txn);
    for user in &import.users {
        txn.put::<Users>(user.id, user.clone());
    }
    for key in &import.pre_auth_keys {
        txn.put::<PreAuthKeys>(key.id, key.clone());
    }
    let changes = import_api_keys(txn, import)?;
    for client in &import.oauth_clients {
        if txn.oauth_client(&client.id).is_some() {
            return Err(Refused::KeyPrefixTaken);
        }
        txn.put::<OauthClients>(client.id.clone(), client.clone());
    }
    import_nodes(txn, import);
    crate::node::ssh_forwarding::give_notice(txn);
    advance_counters(txn, &import.last, import);
    if let (Some(text), true) = (&import.policy, options.with_policy) {
        policy::put(txn, text, options.author, None, None)?;
    }
    let at = txn.now();
    let imported = Imported { fingerprint, source: import.source.clone(), at, author: options.author.into() };
    txn.put::<Imports>((), imported);
    Ok(Done::Changes(changes))
}

/// Replaces a key's slow hash with a fast one, now that a client has presented the secret.
pub(crate) fn adopt_key(txn: &mut Transaction, key: &AdoptedKey, hash: SecretHash) -> Outcome {
    match key {
        AdoptedKey::PreAuth(id) => {
            let key = txn.pre_auth_key(*id).cloned().ok_or(Refused::AuthKeyNotFound)?;
            if key.hash.slow().is_some() {
                txn.put::<PreAuthKeys>(*id, PreAuthKey { hash: hash.into(), ..PreAuthKey::clone(&key) });
            }
        }
        AdoptedKey::Api(id) => {
            let key = txn.api_key(*id).cloned().ok_or(Refused::ApiKeyNotFound)?;
            if key.hash.slow().is_some() {
                txn.put::<ApiKeys>(*id, ApiKey { hash: hash.into(), ..ApiKey::clone(&key) });
            }
        }
        AdoptedKey::OauthClient(id) => {
            let client = txn.oauth_client(id).cloned().ok_or(Refused::OauthClientNotFound)?;
            if client.hash.slow().is_some() {
                txn.put::<OauthClients>(id.clone(), OauthClient { hash: hash.into(), ..OauthClient::clone(&client) });
            }
        }
    }
    Ok(Done::Nothing)
}

/// Checks that the cluster is empty. API keys are allowed, because one may be needed to request the import.
fn check_empty(txn: &Transaction) -> Result<(), Refused> {
    let kinds = [
        ("nodes", txn.nodes().count()),
        ("users", txn.users().count()),
        ("pre-authenticated keys", txn.pre_auth_keys().count()),
        ("services", txn.service_count()),
    ];
    match kinds.into_iter().find(|(_, count)| *count > 0) {
        Some((kind, count)) => Err(Refused::ImportNeedsEmpty { kind: kind.into(), count }),
        None => Ok(()),
    }
}

fn import_settings(txn: &mut Transaction, import: &Import, sealed: &str) -> Result<(), Refused> {
    if txn.tailnet().is_some() {
        txn.put::<SettingsTable>((), import.settings.clone());
        return Ok(());
    }
    let keys = txn.server_keys().cloned().ok_or(Refused::NotBootstrapped)?;
    txn.put::<SettingsTable>((), import.settings.clone());
    if keys.noise_public == import.noise_public {
        return Ok(());
    }
    let keys = ServerKeys { noise_public: import.noise_public, sealed: sealed.into(), ..ServerKeys::clone(&keys) };
    txn.put::<ServerKeysTable>((), keys);
    // Clients with a pending login have pinned the old server key and cannot complete the login.
    let waiting: Vec<_> = txn.tables.logins.keys().cloned().collect();
    waiting.iter().for_each(|id| txn.delete::<Logins>(id));
    Ok(())
}

/// Imports the API keys. An imported key gets a new ID if an existing key already has its ID.
fn import_api_keys(txn: &mut Transaction, import: &Import) -> Result<Vec<String>, Refused> {
    let mut changes = Vec::new();
    let own = txn.api_keys().map(|key| key.id.0).max().unwrap_or(0);
    let highest = import.api_keys.iter().map(|key| key.id.0).max().unwrap_or(0);
    let mut next = own.max(highest).max(import.last.api_keys);
    for key in &import.api_keys {
        if txn.api_key_by_prefix(&key.prefix).is_some() {
            return Err(Refused::KeyPrefixTaken);
        }
        let mut id = key.id;
        if txn.api_key(id).is_some() {
            next += 1;
            id = ApiKeyId(next);
            changes.push(format!("API key {} has the number {id} here: {} was taken", key.prefix, key.id));
        }
        txn.put::<ApiKeys>(id, ApiKey { id, ..key.clone() });
    }
    txn.update_counters(|counters| counters.api_keys = counters.api_keys.max(next));
    Ok(changes)
}

fn import_nodes(txn: &mut Transaction, import: &Import) {
    let now = txn.now();
    // Clients may take a while to switch to the new server, so don't treat ephemeral nodes as inactive yet.
    let first_poll_due = first_poll_due(txn);
    for node in &import.nodes {
        let node = Node {
            expired: node.is_expired(now),
            idle_since: node.ephemeral.then_some(first_poll_due),
            version: 0,
            ingress: false,
            ..node.clone()
        };
        txn.put::<Nodes>(node.id, node);
    }
}

fn advance_counters(txn: &mut Transaction, last: &LastNumbers, import: &Import) {
    let users = import.users.iter().map(|user| user.id.0).max().unwrap_or(0).max(last.users);
    let nodes = import.nodes.iter().map(|node| node.id.0).max().unwrap_or(0).max(last.nodes);
    let keys = import.pre_auth_keys.iter().map(|key| key.id.0).max().unwrap_or(0).max(last.pre_auth_keys);
    let mut counters = txn.tables.counters.get(&()).map_or_else(Default::default, |counters| **counters);
    counters.users = counters.users.max(users);
    counters.nodes = counters.nodes.max(nodes);
    counters.pre_auth_keys = counters.pre_auth_keys.max(keys);
    txn.put::<CountersTable>((), counters);
}

/// An inconsistency in the records of an import. `kind` is the record type, such as `node` or `API key`. The messages
/// are stored in outcomes, so they must stay the same as in earlier releases.
#[derive(Debug, thiserror::Error)]
enum ContentError {
    #[error("user {id}: {error}")]
    UserName { id: UserId, error: Refused },
    #[error("node {id}: {error}")]
    NodeName { id: NodeId, error: names::NameError },
    #[error("node {0} has no key")]
    MissingNodeKey(NodeId),
    #[error("node {0} registered with a key that is not there")]
    UnknownAuthKey(NodeId),
    #[error("{kind} {id} belongs to user {user}, who is not there")]
    UnknownOwner { kind: &'static str, id: u64, user: UserId },
    #[error("{kind} {id} belongs to nobody")]
    MissingOwner { kind: &'static str, id: u64 },
    #[error("{kind} {number} has a number that none can have")]
    NumberOutOfRange { kind: &'static str, number: u64 },
    #[error("{kind} {id} has the {field} {value}, which another one has too")]
    Duplicate { kind: &'static str, id: String, field: &'static str, value: String },
}

/// Validates everything that [`index`](crate::index) relies on.
fn check(import: &Import) -> Result<(), ContentError> {
    let mut seen = UniqueValues::default();
    for user in &import.users {
        user::validate(&user.name).map_err(|error| ContentError::UserName { id: user.id, error })?;
        seen.number("user", user.id.0)?;
        seen.value("user", user.id, "name", &user.name)?;
    }
    let users: BTreeSet<UserId> = import.users.iter().map(|user| user.id).collect();
    for key in &import.pre_auth_keys {
        seen.number("pre-authenticated key", key.id.0)?;
        seen.value("pre-authenticated key", key.id, "prefix", &key.prefix)?;
        check_owner("pre-authenticated key", key.id.0, &key.owner, &users)?;
    }
    for key in &import.api_keys {
        seen.number("API key", key.id.0)?;
        seen.value("API key", key.id, "prefix", &key.prefix)?;
    }
    for client in &import.oauth_clients {
        seen.value("OAuth client", &client.id, "id", &client.id)?;
    }
    let keys: BTreeSet<AuthKeyId> = import.pre_auth_keys.iter().map(|key| key.id).collect();
    for node in &import.nodes {
        check_node(import, node, &mut seen)?;
        check_owner("node", node.id.0, &node.owner, &users)?;
        if node.auth_key.is_some_and(|key| !keys.contains(&key)) {
            return Err(ContentError::UnknownAuthKey(node.id));
        }
    }
    Ok(())
}

fn check_node(import: &Import, node: &Node, seen: &mut UniqueValues) -> Result<(), ContentError> {
    let id = node.id;
    seen.number("node", id.0)?;
    names::validate(&node.given_name, &import.settings.base_domain)
        .map_err(|error| ContentError::NodeName { id, error })?;
    if node.node_key.is_zero() || node.machine_key.is_zero() {
        return Err(ContentError::MissingNodeKey(id));
    }
    seen.value("node", id, "name", &node.given_name)?;
    seen.value("node", id, "node key", &node.node_key)?;
    let addresses = node.ipv4.iter().map(ToString::to_string).chain(node.ipv6.iter().map(ToString::to_string));
    addresses.into_iter().try_for_each(|address| seen.value("node", id, "address", &address))
}

fn check_owner(kind: &'static str, id: u64, owner: &Owner, users: &BTreeSet<UserId>) -> Result<(), ContentError> {
    match owner {
        Owner::User(user) if !users.contains(user) => Err(ContentError::UnknownOwner { kind, id, user: *user }),
        Owner::Tags(tags) if tags.is_empty() => Err(ContentError::MissingOwner { kind, id }),
        _ => Ok(()),
    }
}

/// Tracks the values that must be unique.
#[derive(Default)]
struct UniqueValues(BTreeSet<(&'static str, &'static str, String)>);

impl UniqueValues {
    /// Checks that an ID is unique, can be incremented, and has no special meaning.
    fn number(&mut self, kind: &'static str, number: u64) -> Result<(), ContentError> {
        let end = if kind == "user" { UserId::TAGGED_DEVICES.0 } else { i64::MAX as u64 };
        if number == 0 || number >= end {
            return Err(ContentError::NumberOutOfRange { kind, number });
        }
        self.value(kind, number, "number", &number)
    }

    fn value(
        &mut self,
        kind: &'static str,
        id: impl Display,
        field: &'static str,
        value: &impl ToString,
    ) -> Result<(), ContentError> {
        let value = value.to_string();
        if self.0.insert((kind, field, value.clone())) {
            return Ok(());
        }
        Err(ContentError::Duplicate { kind, id: id.to_string(), field, value })
    }
}

/// Describes a completed import for the audit log.
pub(crate) fn describe(txn: &Transaction, done: &Done) -> Option<AuditEvent> {
    let Done::Changes(_) = done else { return None };
    let detail = format!("{} nodes, {} users", txn.node_count(), txn.users().count());
    event("cluster.import", txn.imported()?.source.as_str(), detail)
}
