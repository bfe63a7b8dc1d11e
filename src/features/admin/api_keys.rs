//! Creates and revokes API keys.

use crate::auth::Principal;
use crate::error::{OperationError, unexpected};
use crate::{Options, write};
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_operations::secret::NewKey;
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::{ApiKeyId, Command, Done, Origin, Role};
use std::collections::BTreeSet;
use std::time::Duration;

/// The prefix of an API key.
pub const KEY_START: &str = "hskey-api-";

/// The lifetime of a key that is created without an `expiration`, matching the CLI's default. Headscale's API creates
/// such keys already expired.
pub const DEFAULT_LIFETIME: Duration = Duration::from_secs(90 * 24 * 60 * 60);

pub async fn create(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    role: Role,
    owner: String,
    expiration: Option<jiff::Timestamp>,
    supplied: Option<NewKey>,
) -> Result<NewKey, OperationError> {
    const ACTION: &str = "creating api key";
    principal.require_issuer()?;
    let user = principal.depends_on;
    // A user must not be able to outlast their offboarding with a key that has no owner.
    let inherits = owner.is_empty() && user.is_none() && principal.user(&options.cluster.view()).is_some();
    let owner =
        if inherits { principal.owner.clone() } else { crate::users::label(&options.cluster.view(), &owner, false)? };
    let command = |key: &NewKey| {
        let expiration = Some(key.expiration(expiration, DEFAULT_LIFETIME));
        Command::CreateApiKey {
            prefix: key.prefix.clone(),
            hash: key.hash(),
            expiration,
            role,
            owner: owner.clone(),
            user,
        }
    };
    match NewKey::create_or_add(&options.cluster, KEY_START, supplied, ctx, command).await {
        Ok((key, Done::ApiKey(_))) => Ok(key),
        Ok((_, other)) => Err(unexpected(ACTION, &other)),
        Err(error) => Err(OperationError::write(ACTION, error)),
    }
}

/// Adds the key from `initial_api_key`.
pub async fn add_initial(cluster: &Cluster, key: &NewKey) -> Result<(), WriteError> {
    let command = Command::CreateApiKey {
        prefix: key.prefix.clone(),
        hash: key.hash(),
        expiration: Some(cluster.now() + DEFAULT_LIFETIME),
        role: Role::Admin,
        owner: String::new(),
        user: None,
    };
    let ctx: WriteContext = Origin::new("setup", format!("replica {}", cluster.id())).into();
    cluster.submit(ctx, command).await.map(drop)
}

pub async fn expire(options: &Options, ctx: WriteContext, action: &str, id: ApiKeyId) -> Result<(), OperationError> {
    write(options, ctx, action, Command::ExpireApiKey { id }).await.map(drop)
}

/// Expires a key and revokes everything that was created with it. Returns what happened to each of those.
pub async fn revoke_chain(options: &Options, ctx: WriteContext, id: ApiKeyId) -> Result<Vec<String>, OperationError> {
    const ACTION: &str = "revoking api key";
    match crate::edit_people(options, ctx, ACTION, PeopleEdit::RevokeChain(id)).await? {
        Done::Changes(results) => Ok(results),
        other => Err(unexpected(ACTION, &other)),
    }
}

pub async fn delete(options: &Options, ctx: WriteContext, id: ApiKeyId) -> Result<(), OperationError> {
    write(options, ctx, "getting api key", Command::DeleteApiKey { id }).await.map(drop)
}

/// Records that keys were used just now.
pub async fn record_use(cluster: &Cluster, used: BTreeSet<ApiKeyId>) -> Result<(), WriteError> {
    cluster.write(Command::UseApiKeys(used)).await.map(drop)
}
