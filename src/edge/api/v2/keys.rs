//! Auth keys, API keys, OAuth clients and federated identities, which share endpoints in Tailscale's API.

use super::key::{AUTH, CLIENT, FEDERATED, Key, api_key, auth_key, client};
use super::key_request::{KeyRequest, NewDevices};
use super::{federated, oauth_settings, tags};
use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::types::{Empty, TailnetKey};
use axum::extract::{Path, State};
use quorumscale_admin::auth::Permission::{
    Administer, ManageAuthKeys, ManageFederation, ManageOauthClients, ReadAuthKeys, ReadFederation, ReadOauthClients,
    ReadTailnet,
};
use quorumscale_admin::auth::Principal;
use quorumscale_admin::auth_keys::{self, KeyExpiry, KeyUser, NewAuthKey};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats::read_id;
use quorumscale_admin::{api_keys, oauth_clients};
use quorumscale_cluster::WriteContext;
use quorumscale_state::{ApiKey, AuthKeyId, State as View, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// The lifetime of an auth key that is created without `expirySeconds`, as in Tailscale.
const DEFAULT_LIFETIME: Duration = Duration::from_secs(90 * 24 * 60 * 60);

/// The length of an OAuth client ID. Some consist only of decimal digits, but auth key IDs are never this long.
const CLIENT_ID_LEN: usize = 12;

/// Returns the operations on keys. The required scope depends on the key type.
pub fn operations() -> Vec<Operation> {
    const KEYS_PATH: &str = "/tailnet/{tailnet}/keys";
    const KEY_PATH: &str = "/tailnet/{tailnet}/keys/{id}";
    let read = |operation: Operation| operation.needs(ReadAuthKeys).or(ReadOauthClients).or(ReadFederation);
    let write = |operation: Operation| operation.needs(ManageAuthKeys).or(ManageOauthClients).or(ManageFederation);
    vec![
        read(operation!(
            V2::listKeys,
            get,
            KEYS_PATH,
            "Lists active keys, OAuth clients and federated identities",
            list
        )),
        write(
            operation!(
                V2::createKey,
                post,
                KEYS_PATH,
                "Creates an auth key, OAuth client or federated identity",
                create
            )
            .audits(&["preauthkey.create", "oauthclient.create", "federatedidentity.create"]),
        ),
        read(operation!(V2::getKey, get, KEY_PATH, "Shows a key, OAuth client or federated identity", show)),
        operation!(V2::updateKey, put, KEY_PATH, "Updates an OAuth client or federated identity", update)
            .audits(&["oauthclient.update", "federatedidentity.update"])
            .description(
                "Replaces all editable fields. Existing tokens lose any scopes and tags that are removed. Changing the \
                 issuer, subject, audience or claim rules of a federated identity revokes its tokens.",
            )
            .needs(ManageOauthClients)
            .or(ManageFederation),
        write(
            operation!(V2::deleteKey, delete, KEY_PATH, "Revokes a key, OAuth client or federated identity", destroy)
                .audits(&["preauthkey.revoke", "apikey.expire", "oauthclient.delete", "federatedidentity.delete"]),
        ),
    ]
}

#[derive(JsonSchema, Serialize)]
struct KeyList {
    keys: Vec<Key>,
}

async fn create(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    principal: Principal,
    Body(params): Body<KeyRequest>,
) -> Result<Json<Key>, OperationError> {
    Ok(Json(match params.key_type.as_str() {
        "" | AUTH => create_auth_key(&options, ctx, &principal, params).await?.into(),
        CLIENT => create_client(&options, ctx, &principal, params).await?.into(),
        FEDERATED => federated::create(&options, ctx, &principal, &params).await?,
        other => {
            let text = format!("cannot create keyType {other:?}: use {AUTH}, {CLIENT} or {FEDERATED}");
            return Err(OperationError::bad_request(text));
        }
    }))
}

async fn create_auth_key(
    options: &Options,
    ctx: WriteContext,
    principal: &Principal,
    params: KeyRequest,
) -> Result<TailnetKey, OperationError> {
    principal.require(&[ManageAuthKeys])?;
    params.check_fields(AUTH)?;
    let NewDevices { ephemeral, reusable, preauthorized: preapproved, .. } = *params.devices();
    let tags = tags(params.devices().tags())?;

    let requested = (params.expiry_seconds > 0).then(|| Duration::from_secs(params.expiry_seconds));
    let (expiry, description) = (KeyExpiry::After { requested, default: DEFAULT_LIFETIME }, params.description);
    let new = NewAuthKey { user: KeyUser::Caller, tags, reusable, ephemeral, preapproved, description, expiry };
    let (key, created) = auth_keys::create(options, principal, ctx, "creating auth key", new, None).await?;
    Ok(TailnetKey { key: Some(key.text()), ..auth_key(&created, Time::cluster_now()) })
}

async fn create_client(
    options: &Options,
    ctx: WriteContext,
    principal: &Principal,
    params: KeyRequest,
) -> Result<TailnetKey, OperationError> {
    principal.require(&[ManageOauthClients])?;
    params.check_fields(CLIENT)?;
    let (key, created) = oauth_clients::create(options, principal, ctx, oauth_settings::settings(&params)?).await?;
    Ok(TailnetKey { key: Some(key.text()), ..client(&created) })
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct ListOptions {
    /// Includes the keys of other users. They are always included if the credential has no user.
    all: bool,
}

/// Lists the active keys of the types that the caller may read. Only untagged auth keys and API keys belong to a user.
async fn list(principal: Principal, Query(query): Query<ListOptions>, ReadState(view): ReadState) -> Json<KeyList> {
    let now = Time::cluster_now().max(view.clock());
    let caller = principal.user(&view).filter(|_| !query.all).map(|user| user.to_string());
    let is_of_other_user = |key: &TailnetKey| caller.is_some() && key.user_id.is_some() && key.user_id != caller;
    let auth_keys = view.pre_auth_keys().filter(|_| principal.has(ReadAuthKeys)).map(|key| auth_key(key, now));
    let api_keys = view.api_keys().filter(|_| principal.has(ReadTailnet)).map(|key| api_key(&view, key, now));
    let keys = auth_keys.chain(api_keys).filter(|key| !key.invalid && !is_of_other_user(key));
    let mut clients: Vec<_> = view.oauth_clients().filter(|_| principal.has(ReadOauthClients)).collect();
    clients.sort_by_key(|client| client.created);
    let mut identities: Vec<_> = view.federated_identities().filter(|_| principal.has(ReadFederation)).collect();
    identities.sort_by_key(|identity| identity.created);
    let clients = clients.into_iter().map(|client| Key::client(&view, client));
    let identities = identities.into_iter().map(|identity| Key::federated(identity));
    Json(KeyList { keys: keys.map(Key::from).chain(clients).chain(identities).collect() })
}

/// Returns a key. The ID of an OAuth client or API key that the caller may not read behaves like an unknown ID.
async fn show(
    principal: Principal,
    Path((_, id)): Path<(String, String)>,
    ReadState(view): ReadState,
) -> Result<Json<Key>, OperationError> {
    let now = Time::cluster_now().max(view.clock());
    if federated::is_id(&id) {
        principal.require(&[ReadFederation])?;
        return Ok(Json(Key::federated(oauth_clients::find_identity(&view, &id)?)));
    }
    if let Some(known) = view.oauth_client(&id).filter(|_| principal.has(ReadOauthClients)) {
        return Ok(Json(Key::client(&view, known)));
    }
    if let Some(key) = visible_api_key(&view, &principal, &id) {
        return Ok(Json(api_key(&view, key, now).into()));
    }
    // Terraform expects 404 for a deleted client, even if it may not read auth keys.
    if principal.has(ReadOauthClients) && id.len() == CLIENT_ID_LEN {
        return Err(not_found());
    }
    principal.require(&[ReadAuthKeys])?;
    let key = auth_key_id(&id).ok().and_then(|id| view.pre_auth_key(id)).ok_or_else(not_found)?;
    Ok(Json(auth_key(key, now).into()))
}

async fn update(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    principal: Principal,
    Path((_, id)): Path<(String, String)>,
    Body(params): Body<KeyRequest>,
) -> Result<Json<Key>, OperationError> {
    if federated::is_id(&id) {
        return federated::update(&options, ctx, &principal, id, &params).await.map(Json);
    }
    principal.require(&[ManageOauthClients])?;
    let view = options.cluster.linearizable().await?;
    if view.oauth_client(&id).is_none() {
        let is_auth_key =
            principal.has(ReadAuthKeys) && auth_key_id(&id).is_ok_and(|id| view.pre_auth_key(id).is_some());
        if is_auth_key || visible_api_key(&view, &principal, &id).is_some() {
            let text = "auth keys and API keys cannot be updated: create a new key, then delete the old one";
            return Err(OperationError::bad_request(text));
        }
        return Err(OperationError::not_found("oauth client not found"));
    }
    params.check_update(CLIENT)?;
    let updated = oauth_clients::update(&options, &principal, ctx, id, oauth_settings::settings(&params)?).await?;
    Ok(Json(Key::client(&options.cluster.view(), &updated)))
}

/// Deletes an OAuth client or federated identity, or revokes a key. A revoked key can still be read for some time.
async fn destroy(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    principal: Principal,
    Path((_, id)): Path<(String, String)>,
) -> Result<Json<Empty>, OperationError> {
    if federated::is_id(&id) {
        principal.require(&[ManageFederation])?;
        oauth_clients::delete_identity(&options, &principal, ctx, id).await?;
    } else if let Some(key) = visible_api_key(&*options.cluster.linearizable().await?, &principal, &id) {
        principal.require(&[Administer])?;
        api_keys::expire(&options, ctx, "revoking api key", key.id).await?;
    } else if principal.has(ManageOauthClients) && id.len() == CLIENT_ID_LEN {
        // The form of the ID decides, because a retry no longer finds the client but must issue the same command.
        oauth_clients::delete(&options, &principal, ctx, id).await?;
    } else {
        principal.require(&[ManageAuthKeys])?;
        auth_keys::revoke(&options, ctx, auth_key_id(&id)?).await?;
    }
    Ok(Json(Empty {}))
}

fn visible_api_key<'v>(view: &'v View, principal: &Principal, id: &str) -> Option<&'v Arc<ApiKey>> {
    view.api_key_by_prefix(id).filter(|_| principal.has(ReadTailnet))
}

fn auth_key_id(text: &str) -> Result<AuthKeyId, OperationError> {
    read_id(text).map_err(|_| not_found())
}

fn not_found() -> OperationError {
    OperationError::not_found("auth key not found")
}
