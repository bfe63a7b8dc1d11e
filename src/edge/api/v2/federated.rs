//! Creates, updates and deletes federated identities. They are keys of the type `federated`; see `keys` for the routes.

use super::key::{FEDERATED, Key};
use super::key_request::KeyRequest;
use super::oauth_settings::{settings, trust};
use crate::Options;
use crate::auth::Permission::ManageFederation;
use crate::auth::Principal;
use crate::keys::apikeys::revoked_everywhere;
use crate::rest::problem::{ApiError, unexpected};
use crate::rest::request::WriteContext;
use quorumscale_operations::secret::NewKey;
use quorumscale_state::{Command, Done, FederatedIdentity, FederationEdit, State as View, Tag};

/// Returns true if `id` has the form of a federated identity's ID.
pub fn is_id(id: &str) -> bool {
    id.starts_with(FederatedIdentity::ID_PREFIX)
}

pub fn not_found(id: &str) -> ApiError {
    ApiError::not_found("federated identity not found").because(format!("no identity has the client ID {id:?}"))
}

/// Rejects tags that the policy doesn't define, because a workload would only fail later, when it tries to join.
fn check_defined<'t>(options: &Options, view: &View, mut tags: impl Iterator<Item = &'t Tag>) -> Result<(), ApiError> {
    let policy = options.policies.in_force(view);
    match tags.find(|tag| !policy.defines_tag(tag)) {
        Some(tag) => Err(ApiError::bad_request(format!("tag {tag} is not defined in policy: add it to tagOwners"))),
        None => Ok(()),
    }
}

/// Creates an identity. The issuer is not contacted until a workload presents a token.
pub async fn create(
    options: &Options,
    ctx: WriteContext,
    principal: &Principal,
    request: &KeyRequest,
) -> Result<Key, ApiError> {
    const ACTION: &str = "creating federated identity";
    principal.require(&[ManageFederation])?;
    request.check_fields(FEDERATED)?;
    let trust = trust(&options.outbound, request)?;
    let view = options.cluster.linearizable().await?;
    let (settings, creator) = (settings(options, &view, principal, request)?, principal.user(&view));
    check_defined(options, &view, settings.tags.iter())?;
    // Only the key's random prefix is used, because an identity has no secret.
    let command = |key: &NewKey| {
        let (id, mut trust) = (format!("{}{}", FederatedIdentity::ID_PREFIX, key.prefix), trust.clone());
        if trust.audience.is_empty() {
            trust.audience = format!("quorumscale/{id}");
        }
        Command::EditFederatedIdentity {
            id,
            edit: FederationEdit::Create { trust, settings: settings.clone(), creator },
        }
    };
    match NewKey::create(&options.cluster, FederatedIdentity::ID_PREFIX, ctx.0, command).await {
        Ok((_, Done::FederatedIdentity(created))) => Ok(Key::federated(&created)),
        Ok((_, other)) => Err(unexpected(ACTION, &other)),
        Err(error) => Err(ApiError::write(ACTION, error)),
    }
}

/// Replaces an identity's rules and settings. Without an audience, it keeps its current one.
pub async fn update(
    options: &Options,
    ctx: WriteContext,
    principal: &Principal,
    id: String,
    request: &KeyRequest,
) -> Result<Key, ApiError> {
    const ACTION: &str = "updating federated identity";
    principal.require(&[ManageFederation])?;
    let view = options.cluster.linearizable().await?;
    let current = view.federated_identity(&id).ok_or_else(|| not_found(&id))?;
    request.check_update(FEDERATED)?;
    let mut trust = trust(&options.outbound, request)?;
    if trust.audience.is_empty() {
        trust.audience.clone_from(&current.trust.audience);
    }
    let settings = settings(options, &view, principal, request)?;
    check_defined(options, &view, settings.tags.difference(&current.settings.tags))?;
    let edit = FederationEdit::Update { trust, settings };
    let written = options.cluster.write_once(ctx.0, Command::EditFederatedIdentity { id, edit }).await;
    let done = written.map_err(|error| ApiError::write(ACTION, error))?;
    revoked_everywhere(options).await;
    match done {
        Done::FederatedIdentity(updated) => Ok(Key::federated(&updated)),
        other => Err(unexpected(ACTION, &other)),
    }
}

/// Deletes an identity, which revokes its tokens.
pub async fn delete(options: &Options, ctx: WriteContext, principal: &Principal, id: String) -> Result<(), ApiError> {
    principal.require(&[ManageFederation])?;
    let command = Command::EditFederatedIdentity { id, edit: FederationEdit::Delete };
    let written = options.cluster.write_once(ctx.0, command).await;
    written.map_err(|error| ApiError::write("deleting federated identity", error))?;
    revoked_everywhere(options).await;
    Ok(())
}
