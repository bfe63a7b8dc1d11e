//! Auth keys, which register nodes without an interactive login.

use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::{Query, UserParam};
use crate::rest::render;
use crate::rest::request::{ReadState, id};
use crate::route::operation;
use crate::{Options, types};
use axum::extract::State;
use quorumscale_admin::auth::{Permission, Principal, members};
pub use quorumscale_admin::auth_keys::KEY_START;
use quorumscale_admin::auth_keys::{self, KeyExpiry, KeyUser, NewAuthKey};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_cluster::WriteContext;
use quorumscale_state::{AuthKeyId, KeyNote, Owner, PreAuthKey, State as View, Tag, UserId, shown_part};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Returns the operations on auth keys.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listPreAuthKeys, get, "/preauthkey", "Lists auth keys", list)
            .description("`user` is a user ID or name. Members see only their own keys."),
        operation!(V1::searchPreAuthKeys, get, "/preauthkey/search", "Searches auth keys", super::search::search)
            .description("Includes each key's description and use count. Members see only their own keys."),
        operation!(V1::createPreAuthKey, post, "/preauthkey", "Creates an auth key", create).audits(&["preauthkey.create"]).description(
            "The full key is returned only in this response. Nodes that register with it get its tags, or belong to \
             its user if it has no tags.",
        ),
        operation!(V1::expirePreAuthKey, post, "/preauthkey/expire", "Expires an auth key", expire).audits(&["preauthkey.expire"]),
        operation!(V1::deletePreAuthKey, delete, "/preauthkey", "Deletes an auth key", destroy).audits(&["preauthkey.delete"])
            .needs(Permission::Administer),
    ]
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct PreAuthKeyAnswer {
    pre_auth_key: types::PreAuthKey,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct PreAuthKeysAnswer {
    pre_auth_keys: Vec<types::PreAuthKey>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
// The key's nodes need an owner: tags, a user, or that of a replaced node.
#[schemars(extend(
    "if" = {"required": ["aclTags"], "properties": {"aclTags": {"type": "array", "minItems": 1}}},
    "else" = {"anyOf": [
        {"required": ["user"], "properties": {"user": formats::nonzero_id()}},
        {"required": ["replaces"], "properties": {"replaces": formats::nonzero_id()}},
    ]},
))]
struct CreateKey {
    /// The ID of the user who will own the key's nodes. For a tagged key, the ID of its creator.
    #[schemars(with = "formats::IdOrEmpty")]
    user: String,
    /// Whether the key can register more than one node.
    reusable: bool,
    /// Whether the key's nodes are deleted automatically after they go offline.
    ephemeral: bool,
    /// Whether the key's nodes skip approval when `devices.approval` is set.
    preapproved: bool,
    /// When the key expires. The default is one hour from now.
    #[schemars(with = "formats::Time")]
    expiration: Option<jiff::Timestamp>,
    /// The tags to assign to the key's nodes.
    #[schemars(with = "Vec<formats::Tag>")]
    acl_tags: Vec<String>,
    /// A single line that describes the key's purpose.
    #[schemars(regex(pattern = r"^[^\x00-\x1f\x7f-\x9f]*$"), length(max = KeyNote::MAX_DESCRIPTION))]
    description: String,
    /// The ID of a node that the key's machine replaces. The node keeps its user or tags, name, addresses, routes and
    /// attributes. Cannot be combined with `user`, `aclTags`, `reusable` or `ephemeral`.
    #[schemars(with = "formats::IdOrEmpty")]
    replaces: String,
    /// A key from `quorumscale generate auth-key`, to use instead of a new one. Each can be added only once, even if it
    /// is deleted. The response then has the masked key.
    #[schemars(regex(pattern = "^(hskey-auth-[0-9a-f]{12}-[0-9a-f]{64})?$"))]
    secret: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct KeySelector {
    /// The key's ID.
    #[schemars(with = "formats::IdOrEmpty")]
    id: String,
    /// The full or masked key, which older clients send instead of the ID.
    key: String,
    /// Ignored. Older clients send the key's user.
    #[serde(rename = "user")]
    _user: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct KeyId {
    /// The key's ID.
    #[schemars(with = "formats::IdOrEmpty")]
    id: String,
}

async fn create(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Body(body): Body<CreateKey>,
) -> Result<Json<PreAuthKeyAnswer>, OperationError> {
    let CreateKey { user, reusable, ephemeral, preapproved, expiration, acl_tags, description, replaces, secret } =
        body;
    let supplied = super::apikeys::supplied_key(KEY_START, &secret)?;
    let user = match principal.member() {
        Some(member) => Some(members::require_self(&options.cluster.view(), member, &user)?),
        None if user.is_empty() => None,
        None => Some(id::<UserId>("invalid user id", &user)?).filter(|user| user.0 != 0),
    };
    let tags = acl_tags.iter().map(|text| text.parse::<Tag>()).collect::<Result<_, _>>();
    let tags = tags.map_err(|error| match principal.member() {
        Some(_) => members::tags_refused(),
        None => OperationError::bad_request("invalid tag").because(error),
    })?;
    let user = match user {
        _ if replaces.is_empty() => KeyUser::Named(user),
        Some(_) if principal.member().is_none() => {
            return Err(OperationError::conflict("a key that replaces a node keeps the node's owner: omit the user"));
        }
        _ => KeyUser::OfReplaced(id("invalid node id", &replaces)?),
    };
    let expiry = KeyExpiry::At(expiration);
    let new = NewAuthKey { user, tags, reusable, ephemeral, preapproved, description, expiry };
    let (key, created) = auth_keys::create(&options, &principal, ctx, "creating pre-auth key", new, supplied).await?;
    let rendered = render::pre_auth_key(&options.cluster.view(), &created);
    Ok(Json(PreAuthKeyAnswer { pre_auth_key: types::PreAuthKey { key: key.text(), ..rendered } }))
}

/// Lists auth keys. Headscale has ignored the user filter since 0.28, but clients written for earlier versions
/// concatenate the results for each user, so it is applied here.
async fn list(
    principal: Principal,
    Query(filter): Query<UserParam>,
    ReadState(view): ReadState,
) -> Result<Json<PreAuthKeysAnswer>, OperationError> {
    if let Some(member) = principal.member() {
        let owner = Owner::User(members::require_self(&view, member, &filter.user)?);
        let own = view.pre_auth_keys().filter(|key| key.owner == owner);
        return Ok(Json(PreAuthKeysAnswer {
            pre_auth_keys: own.map(|key| render::pre_auth_key(&view, key)).collect(),
        }));
    }
    // Headscale's tools send an ID, which must not be taken for a name.
    let by_id = id::<UserId>("", &filter.user).ok().filter(|id| view.user(*id).is_some());
    let wanted = match by_id {
        Some(id) => Some(id),
        None => quorumscale_admin::users::find_existing(&view, &filter.user)?.map(|user| user.id),
    };
    let belongs_to = |user: UserId, key: &PreAuthKey| key.owner == Owner::User(user) || key.note.creator == Some(user);
    let is_wanted = |key: &PreAuthKey| filter.user.is_empty() || wanted.is_some_and(|user| belongs_to(user, key));
    let keys = view.pre_auth_keys().filter(|key| is_wanted(key));
    Ok(Json(PreAuthKeysAnswer { pre_auth_keys: keys.map(|key| render::pre_auth_key(&view, key)).collect() }))
}

async fn expire(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Body(body): Body<KeySelector>,
) -> Result<Json<types::Empty>, OperationError> {
    let id = match body.id.as_str() {
        "" => id_of(&*options.cluster.linearizable().await?, &body.key),
        id => key_id(id)?,
    };
    auth_keys::expire(&options, &principal, ctx, id).await?;
    Ok(Json(types::Empty {}))
}

async fn destroy(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Query(query): Query<KeyId>,
) -> Result<Json<types::Empty>, OperationError> {
    auth_keys::delete(&options, ctx, key_id(&query.id)?).await?;
    Ok(Json(types::Empty {}))
}

/// Returns the ID of a full or masked key, or 0 if there is no such key.
fn id_of(view: &View, key: &str) -> AuthKeyId {
    let key = quorumscale_util::typed::key(key);
    let prefix = key.strip_prefix(KEY_START).map_or("", shown_part);
    view.pre_auth_key_by_prefix(prefix).map_or(AuthKeyId(0), |key| key.id)
}

/// Parses a key ID. An empty string becomes 0, which no key has, so it is handled like any other unknown ID.
fn key_id(text: &str) -> Result<AuthKeyId, OperationError> {
    if text.is_empty() { Ok(AuthKeyId(0)) } else { id("invalid pre-auth key id", text) }
}
