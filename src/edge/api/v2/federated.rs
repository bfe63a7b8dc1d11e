//! Handles the keys of the type `federated`. See `keys` for the routes.

use super::key::{FEDERATED, Key};
use super::key_request::KeyRequest;
use super::oauth_settings::{settings, trust};
use crate::Options;
use quorumscale_admin::auth::Permission::ManageFederation;
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::oauth_clients;
use quorumscale_cluster::WriteContext;
use quorumscale_state::FederatedIdentity;

/// Returns true if `id` has the form of a federated identity's ID.
pub fn is_id(id: &str) -> bool {
    id.starts_with(FederatedIdentity::ID_PREFIX)
}

pub(crate) async fn create(
    options: &Options,
    ctx: WriteContext,
    principal: &Principal,
    request: &KeyRequest,
) -> Result<Key, OperationError> {
    principal.require(&[ManageFederation])?;
    request.check_fields(FEDERATED)?;
    let created = oauth_clients::create_identity(options, principal, ctx, trust(request), settings(request)?).await?;
    Ok(Key::federated(&created))
}

pub(crate) async fn update(
    options: &Options,
    ctx: WriteContext,
    principal: &Principal,
    id: String,
    request: &KeyRequest,
) -> Result<Key, OperationError> {
    principal.require(&[ManageFederation])?;
    oauth_clients::find_identity(&*options.cluster.linearizable().await?, &id)?;
    request.check_update(FEDERATED)?;
    let updated =
        oauth_clients::update_identity(options, principal, ctx, id, trust(request), settings(request)?).await?;
    Ok(Key::federated(&updated))
}
