//! API keys, which authenticate administrators over the network.

use crate::people::lifecycle::Offboarded;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::render;
use crate::rest::request::{ReadState, id};
use crate::route::operation;
use crate::{Options, types};
use axum::extract::{Path, State};
pub use quorumscale_admin::api_keys::{DEFAULT_LIFETIME, KEY_START};
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::{api_keys, formats};
use quorumscale_cluster::WriteContext;
pub use quorumscale_operations::secret::NewKey;
use quorumscale_state::{ApiKeyId, Refused, Role, Time, shown_part};
use quorumscale_util::typed;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Returns the operations on API keys.
pub fn operations() -> Vec<Operation> {
    const REVOKED: &str = "The request completes once no replica accepts the credential.";
    vec![
        operation!(V1::listApiKeys, get, "/apikey", "Lists API keys", list),
        operation!(V1::createApiKey, post, "/apikey", "Creates an API key", create)
            .audits(&["apikey.create"])
            .description("The full key is returned only in this response."),
        operation!(V1::expireApiKey, post, "/apikey/expire", "Revokes an API key", expire)
            .audits(&["apikey.expire"])
            .description(REVOKED),
        operation!(
            V1::revokeApiKeyChain,
            post,
            "/apikey/revoke-chain",
            "Revokes an API key and everything that was created with it",
            revoke_chain
        )
        .audits(&["apikey.expire"])
        .description(REVOKED),
        operation!(V1::deleteApiKey, delete, "/apikey/{prefix}", "Deletes an API key", destroy)
            .audits(&["apikey.delete"])
            .description(REVOKED),
        Operation::delete("/apikey/", "deleteApiKeyById", "Deletes an API key by ID", destroy_by_id)
            .audits(&["apikey.delete"])
            .description(REVOKED),
    ]
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct ApiKeyAnswer {
    api_key: String,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct ApiKeysAnswer {
    api_keys: Vec<ListedApiKey>,
}

/// An API key, and whether it currently works.
#[derive(Debug, JsonSchema, Serialize, Deserialize)]
pub struct ListedApiKey {
    #[serde(flatten)]
    pub key: types::ApiKey,
    /// Whether the key is rejected because its user is disabled or has lost their role. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspended: bool,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct CreateKey {
    /// When the key expires. The default is 90 days from now.
    #[schemars(with = "formats::Time")]
    expiration: Option<jiff::Timestamp>,
    /// `admin` (the default), `network-admin` or `auditor`. `read-only` is an alias of `auditor`.
    #[schemars(with = "formats::Role")]
    role: String,
    /// The owner of the key, as shown in the audit log. If it names a user, the key ends with that user's access.
    #[schemars(with = "formats::KeyOwner")]
    owner: String,
    /// A key from `quorumscale generate api-key`, to use instead of a new one. Each can be added only once, even if it
    /// is deleted. The response then has the masked key.
    #[schemars(regex(pattern = "^(hskey-api-[0-9a-f]{12}-[0-9a-f]{64})?$"))]
    secret: String,
}

/// The maximum length of an owner label, such as a name, email address or team, in characters.
const MAX_OWNER: usize = 64;

/// Parses the role of a new API key or sign-in link, which is admin by default.
pub fn checked_role(text: &str) -> Result<Role, OperationError> {
    const ROLES: &str = "use admin, network-admin or auditor";
    match text.parse() {
        _ if text.is_empty() => Ok(Role::Admin),
        Ok(Role::Member) => {
            Err(invalid_field("role", format!("members sign in through the identity provider: {ROLES}"), text))
        }
        Ok(role) => Ok(role),
        Err(_) => Err(invalid_field("role", format!("{text:?} is not a role: {ROLES}"), text)),
    }
}

/// Validates and trims the owner label of a key or session.
pub fn checked_owner(owner: &str) -> Result<String, OperationError> {
    if owner.chars().count() > MAX_OWNER || owner.chars().any(char::is_control) {
        let expected = format!("expected at most {MAX_OWNER} characters on one line");
        return Err(invalid_field("owner", expected, owner));
    }
    Ok(typed::clean(owner).into())
}

/// Parses the `secret` of a new auth key or API key, unless it is empty.
pub(crate) fn supplied_key(start: &'static str, text: &str) -> Result<Option<NewKey>, OperationError> {
    let key = (!text.is_empty()).then(|| NewKey::supplied(start, text)).transpose();
    key.map_err(|error| OperationError::bad_request("invalid secret").because(error))
}

fn invalid_field(name: &str, reason: impl std::fmt::Display, got: &str) -> OperationError {
    OperationError::invalid().at(format!("body.{name}"), format!("{name}: {reason}"), got.into())
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
// Exactly one of the two must be set.
#[schemars(extend(
    "if" = {"required": ["prefix"], "properties": {"prefix": {"type": "string", "minLength": 1}}},
    "then" = {"properties": {"id": {"type": ["string", "integer", "null"], "pattern": "^0*$", "maximum": 0}}},
    "else" = {"required": ["id"], "properties": {"id": formats::nonzero_id()}},
))]
struct KeySelector {
    /// The key's prefix, the masked key as it is listed, or the full key.
    prefix: String,
    /// The key's ID, as an alternative to the prefix.
    #[schemars(with = "formats::IdOrEmpty")]
    id: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct KeyId {
    /// The key's ID.
    #[schemars(with = "formats::Id", length(min = 1))]
    id: String,
}

async fn create(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Body(body): Body<CreateKey>,
) -> Result<Json<ApiKeyAnswer>, OperationError> {
    let (role, owner) = (checked_role(&body.role)?, checked_owner(&body.owner)?);
    let supplied = supplied_key(KEY_START, &body.secret)?;
    let key = api_keys::create(&options, &principal, ctx, role, owner, body.expiration, supplied).await?;
    Ok(Json(ApiKeyAnswer { api_key: key.text() }))
}

async fn list(ReadState(view): ReadState) -> Json<ApiKeysAnswer> {
    let now = Time::cluster_now().max(view.clock());
    let keys = view.api_keys().map(|key| ListedApiKey {
        key: render::api_key(&view, key),
        suspended: key.expiration.is_none_or(|end| now < end) && view.key_authority(key, now).is_none(),
    });
    Json(ApiKeysAnswer { api_keys: keys.collect() })
}

async fn expire(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<KeySelector>,
) -> Result<Json<types::Empty>, OperationError> {
    let id = find(&options, &body.id, &body.prefix).await?;
    api_keys::expire(&options, ctx, "getting api key", id).await?;
    Ok(Json(types::Empty {}))
}

async fn revoke_chain(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<KeySelector>,
) -> Result<Json<Offboarded>, OperationError> {
    // The key itself may have been deleted.
    let id = match body.id.parse() {
        Ok(id) if body.prefix.is_empty() => id,
        _ => find(&options, &body.id, &body.prefix).await?,
    };
    Ok(Json(Offboarded { results: api_keys::revoke_chain(&options, ctx, id).await? }))
}

async fn destroy(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(prefix): Path<String>,
) -> Result<Json<types::Empty>, OperationError> {
    let id = find(&options, "", &prefix).await?;
    api_keys::delete(&options, ctx, id).await?;
    Ok(Json(types::Empty {}))
}

async fn destroy_by_id(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Query(query): Query<KeyId>,
) -> Result<Json<types::Empty>, OperationError> {
    api_keys::delete(&options, ctx, id("invalid api key id", &query.id)?).await?;
    Ok(Json(types::Empty {}))
}

/// Finds a key by ID, or by its prefix in any form that the API or the CLI displays.
async fn find(options: &Options, by_id: &str, prefix: &str) -> Result<ApiKeyId, OperationError> {
    let number = if by_id.is_empty() { ApiKeyId(0) } else { id("invalid api key id", by_id)? };
    match (number.0 != 0, !prefix.is_empty()) {
        (true, true) => Err(OperationError::bad_request("provide either id or prefix, not both")),
        (false, false) => Err(OperationError::bad_request("must provide id or prefix")),
        (true, false) => Ok(number),
        (false, true) => {
            let prefix = typed::key(prefix);
            let bare = shown_part(prefix.strip_prefix(KEY_START).unwrap_or(&prefix));
            let view = options.cluster.linearizable().await?;
            let key = view.api_key_by_prefix(bare);
            key.map(|key| key.id).ok_or_else(|| OperationError::refused("getting api key", &Refused::ApiKeyNotFound))
        }
    }
}
