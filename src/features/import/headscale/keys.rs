//! Reads auth keys, API keys and OAuth clients. Existing secrets remain valid after the import.

use super::database::{Database, DatabaseError};
use super::row::{Row, ValueError};
use super::{ImportReport, counted};
use quorumscale_state::{
    ApiKey, ApiKeyId, AuthKeyId, KeyHash, KeyNote, OauthClient, Owner, PreAuthKey, Role, Scope, SecretHash, Time, User,
    UserId,
};
use std::collections::BTreeSet;

/// The total length and prefix length, in hex digits, of a pre-0.28 key. Headscale stores these keys in plain text.
const LEGACY_KEY: (usize, usize) = (48, 12);

/// The reason for skipping a credential.
#[derive(Debug, thiserror::Error)]
enum SkipReason {
    #[error("it has been revoked")]
    Revoked,
    #[error("it has no hash")]
    NoHash,
    #[error("it has no prefix")]
    NoPrefix,
    #[error("it has neither a hash nor a plain-text key")]
    NoSecret,
    #[error("its user has been deleted")]
    DeletedUser,
    #[error("it has no user or tags")]
    NoOwner,
    #[error("it has invalid tags: {}", .0.join("; "))]
    InvalidTags(Vec<String>),
    #[error(transparent)]
    InvalidValue(ValueError),
}

/// Either a credential to import, or the ID of a skipped credential and the reason it was skipped.
type Decision<T, Id> = Result<T, (Id, SkipReason)>;

/// Returns the auth keys. Used and expired keys are included, because a reconnecting node may still present one.
pub fn pre_auth_keys(
    database: &Database,
    users: &[User],
    report: &mut ImportReport,
) -> Result<Vec<PreAuthKey>, DatabaseError> {
    let known: BTreeSet<UserId> = users.iter().map(|user| user.id).collect();
    let mut skipped = Vec::new();
    let rows = database.rows("pre_auth_keys", |row| pre_auth_key(row, &known))?;
    let mut keys = Vec::new();
    for decision in rows {
        match decision {
            Ok(key) => keys.push(key),
            Err((id, reason)) => skipped.push(format!("skipping auth key {id}: {reason}")),
        }
    }
    report.notes.append(&mut skipped);
    Ok(keys)
}

/// Returns the API keys.
pub fn api_keys(database: &Database, report: &mut ImportReport) -> Result<Vec<ApiKey>, DatabaseError> {
    let mut owned = 0;
    let rows = database.rows("api_keys", |row| {
        owned += usize::from(row.reference("user_id")?.is_some());
        let (id, prefix) = (row.number()?, row.text("prefix")?);
        if row.time("revoked")?.is_some() {
            return Ok(Err((id, SkipReason::Revoked)));
        }
        let Some(hash) = hash(row)? else { return Ok(Err((id, SkipReason::NoHash))) };
        if prefix.is_empty() {
            return Ok(Err((id, SkipReason::NoPrefix)));
        }
        let created = row.time("created_at")?.unwrap_or_default();
        let expiration = row.end("expiration")?;
        let (role, owner, last_used) = (Role::Admin, String::new(), row.time("last_seen")?);
        Ok(Ok(ApiKey { id: ApiKeyId(id), prefix, hash, expiration, created, role, owner, last_used, user: None }))
    })?;
    let mut keys = Vec::new();
    for row in rows {
        match row {
            Ok(key) => keys.push(key),
            Err((id, reason)) => report.note(format!("skipping API key {id}: {reason}")),
        }
    }
    if owned > 0 {
        report.note(format!(
            "importing {} without an owner: full access is preserved",
            counted(owned, "user-owned API key")
        ));
    }
    Ok(keys)
}

/// Returns the OAuth clients, which Headscale added in release 0.30.
pub fn oauth_clients(
    database: &Database,
    users: &[User],
    report: &mut ImportReport,
) -> Result<Vec<OauthClient>, DatabaseError> {
    let known: BTreeSet<UserId> = users.iter().map(|user| user.id).collect();
    let rows = database.rows("oauth_clients", |row| oauth_client(row, &known))?;
    let mut clients = Vec::new();
    for row in rows {
        match row {
            Ok(client) => clients.push(client),
            Err((id, reason)) => report.note(format!("skipping OAuth client {id}: {reason}")),
        }
    }
    let tokens = database.count("oauth_access_tokens");
    if tokens > 0 {
        report.note(format!(
            "skipping {}: applications will request new tokens automatically",
            counted(tokens, "OAuth access token")
        ));
    }
    Ok(clients)
}

fn oauth_client(row: &Row, users: &BTreeSet<UserId>) -> Result<Decision<OauthClient, String>, ValueError> {
    let id = row.text("client_id")?;
    let skip = |reason| Ok(Err((id.clone(), reason)));
    if row.time("revoked")?.is_some() {
        return skip(SkipReason::Revoked);
    }
    let Some(hash) = row.parsed("secret_hash")?.map(KeyHash::Slow) else { return skip(SkipReason::NoHash) };
    let (scopes, tags) = match (row.list::<Scope>("scopes"), row.tags()) {
        (Ok(scopes), Ok(Ok(tags))) => (scopes, tags),
        (_, Ok(Err(faults))) => return skip(SkipReason::InvalidTags(faults)),
        (Err(error), _) | (_, Err(error)) => return skip(SkipReason::InvalidValue(error)),
    };
    Ok(Ok(OauthClient {
        rotations: 0,
        hash,
        scopes: scopes.into_iter().collect(),
        tags,
        created: row.time("created_at")?.unwrap_or_default(),
        note: note(row, users)?,
        id,
    }))
}

/// Returns a key's creator, if known, and its description, truncated to this server's limit.
fn note(row: &Row, users: &BTreeSet<UserId>) -> Result<KeyNote, ValueError> {
    let creator = row.reference("user_id")?.map(UserId).filter(|user| users.contains(user));
    let text = row.text("description")?;
    let on_one_line = text.chars().map(|c| if c.is_control() { ' ' } else { c });
    Ok(KeyNote { creator, description: on_one_line.take(KeyNote::MAX_DESCRIPTION).collect(), ..KeyNote::default() })
}

fn pre_auth_key(row: &Row, users: &BTreeSet<UserId>) -> Result<Decision<PreAuthKey, u64>, ValueError> {
    let id = row.number()?;
    let skip = |reason| Ok(Err((id, reason)));
    let tags = match row.tags() {
        Ok(Ok(tags)) => tags,
        Ok(Err(faults)) => return skip(SkipReason::InvalidTags(faults)),
        Err(error) => return skip(SkipReason::InvalidValue(error)),
    };
    let owner = match row.reference("user_id")?.map(UserId) {
        _ if !tags.is_empty() => Owner::Tags(tags),
        Some(user) if users.contains(&user) => Owner::User(user),
        Some(_) => return skip(SkipReason::DeletedUser),
        None => return skip(SkipReason::NoOwner),
    };
    let note = match owner {
        // The user owns the key, so its creator is not stored separately.
        Owner::User(_) => KeyNote { creator: None, ..note(row, users)? },
        Owner::Tags(_) => note(row, users)?,
    };
    let (mut prefix, old) = (row.text("prefix")?, row.text("key")?);
    let hash = match hash(row)? {
        Some(hash) if !prefix.is_empty() => hash,
        _ if old.len() == LEGACY_KEY.0 && old.bytes().all(|b| b.is_ascii_hexdigit()) => {
            let (shown, secret) = old.split_at(LEGACY_KEY.1);
            prefix = shown.to_owned();
            KeyHash::from(SecretHash::of(secret))
        }
        _ => return skip(SkipReason::NoSecret),
    };
    Ok(Ok(PreAuthKey {
        id: AuthKeyId(id),
        prefix,
        hash,
        owner,
        reusable: row.flag("reusable")?,
        ephemeral: row.flag("ephemeral")?,
        used: row.flag("used")? && !row.flag("reusable")?,
        expiration: earlier(row.end("expiration")?, row.time("revoked")?),
        created: row.time("created_at")?.unwrap_or_default(),
        note,
        revoked: row.time("revoked")?,
        preapproved: false,
    }))
}

/// Returns the earlier of the two times. A revoked key is imported as expired.
fn earlier(expiration: Option<Time>, revoked: Option<Time>) -> Option<Time> {
    match (expiration, revoked) {
        (Some(one), Some(other)) => Some(one.min(other)),
        (one, other) => one.or(other),
    }
}

fn hash(row: &Row) -> Result<Option<KeyHash>, ValueError> {
    Ok(row.parsed("hash")?.map(KeyHash::Slow))
}
