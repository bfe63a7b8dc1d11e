//! Auth keys, which register nodes without an interactive login.

use crate::auth::{self, Permission, Principal, members};
use crate::rest::body::Body;
use crate::rest::formats;
use crate::rest::operation::Operation;
use crate::rest::problem::{ApiError, unexpected};
use crate::rest::query::{Query, UserParam};
use crate::rest::render;
use crate::rest::request::{ReadState, WriteContext, id};
use crate::{Options, types};
use axum::Json;
use axum::extract::State;
use quorumscale_cluster::{Unavailable, WriteError};
use quorumscale_operations::secret::NewKey;
use quorumscale_state::{
    AuthKeyId, Command, Done, KeyNote, Owner, PreAuthKey, Refused, State as View, Tag, Time, UserId, shown_part,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The prefix of an auth key.
pub const KEY_START: &str = "hskey-auth-";

/// The lifetime of a key that is created without an `expiration`, matching the CLI's default. Headscale's API creates
/// such keys already expired.
pub const DEFAULT_LIFETIME: Duration = Duration::from_secs(60 * 60);

/// Returns the operations on auth keys.
pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/preauthkey", "listPreAuthKeys", "Lists auth keys", list)
            .description("`user` is a user ID or name. Members see only their own keys."),
        Operation::get("/preauthkey/search", "searchPreAuthKeys", "Searches auth keys", super::search::search)
            .description("Includes each key's description and use count. Members see only their own keys."),
        Operation::post("/preauthkey", "createPreAuthKey", "Creates an auth key", create).description(
            "The full key is returned only in this response. Nodes that register with it get its tags, or belong to \
             its user if it has no tags.",
        ),
        Operation::post("/preauthkey/expire", "expirePreAuthKey", "Expires an auth key", expire),
        Operation::delete("/preauthkey", "deletePreAuthKey", "Deletes an auth key", destroy)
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
// The key's nodes need an owner: either tags or a user.
#[schemars(extend(
    "if" = {"required": ["aclTags"], "properties": {"aclTags": {"type": "array", "minItems": 1}}},
    "else" = {"required": ["user"], "properties": {"user": formats::nonzero_id()}},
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
) -> Result<Json<PreAuthKeyAnswer>, ApiError> {
    const ACTION: &str = "creating pre-auth key";
    check_description(&body.description)?;
    let is_valid = |view: &View| principal.member().is_none() && owner(view, ACTION, &body).is_ok();
    let view = options.cluster.view_for_write(is_valid).await?;
    let (owner, mut creator) = match principal.member() {
        None => owner(&view, ACTION, &body)?,
        Some(_) if !body.acl_tags.is_empty() => return Err(members::tags_refused()),
        Some(_) if body.preapproved => {
            return Err(ApiError::forbidden("members cannot create pre-approved keys: ask an admin"));
        }
        Some(member) => {
            members::require_self(&view, member, &body.user)?;
            members::check_key_lifetime(body.expiration.map(Time::from_jiff), auth::now(&options.cluster, &view))?;
            (Owner::User(member), Some(member))
        }
    };
    let created = loop {
        let command = |key: &NewKey| Command::CreatePreAuthKey {
            prefix: key.prefix.clone(),
            hash: key.hash(),
            owner: owner.clone(),
            reusable: body.reusable,
            ephemeral: body.ephemeral,
            expiration: Some(key.expiration(body.expiration, DEFAULT_LIFETIME)),
            note: KeyNote { creator, description: body.description.clone(), ..KeyNote::default() },
            preapproved: body.preapproved,
        };
        match NewKey::create(&options.cluster, KEY_START, ctx.0.clone(), command).await {
            // During a rolling upgrade, omit the creator rather than fail the request.
            Err(WriteError::Unavailable(Unavailable::Mixed { .. })) if creator.is_some() => creator = None,
            created => break created,
        }
    };
    match created {
        Ok((key, Done::PreAuthKey(created))) => {
            let rendered = render::pre_auth_key(&options.cluster.view(), &created);
            Ok(Json(PreAuthKeyAnswer { pre_auth_key: types::PreAuthKey { key: key.text(), ..rendered } }))
        }
        Ok((_, other)) => Err(unexpected(ACTION, &other)),
        Err(error) => Err(ApiError::write(ACTION, error)),
    }
}

/// Validates the description of an auth key, an OAuth client or a federated identity.
pub(crate) fn check_description(text: &str) -> Result<(), ApiError> {
    const MAX: usize = KeyNote::MAX_DESCRIPTION;
    if text.chars().count() <= MAX && !text.contains(char::is_control) {
        return Ok(());
    }
    Err(ApiError::bad_request(format!("the description must be a single line of at most {MAX} characters")))
}

/// Returns the owner of the key's nodes (its tags, or else its user) and the key's creator. A user given along with
/// tags is the creator, and must exist.
fn owner(view: &View, action: &str, body: &CreateKey) -> Result<(Owner, Option<UserId>), ApiError> {
    let user = match body.user.as_str() {
        "" => UserId(0),
        text => id("invalid user id", text)?,
    };
    let mut tags = BTreeSet::new();
    for text in &body.acl_tags {
        let tag: Tag = text.parse().map_err(|error| ApiError::bad_request("invalid tag").because(error))?;
        tags.insert(tag);
    }
    if user.0 != 0 && !tags.is_empty() && view.user(user).is_none() {
        return Err(ApiError::refused(action, &Refused::UserNotFound));
    }
    match (user.0, tags.is_empty()) {
        (0, false) => Ok((Owner::Tags(tags), None)),
        (_, false) => Ok((Owner::Tags(tags), Some(user))),
        (0, true) => Err(ApiError::bad_request(action).because("auth-key must be either tagged or owned by user")),
        (_, true) => Ok((Owner::User(user), None)),
    }
}

/// Lists auth keys. Headscale has ignored the user filter since 0.28, but clients written for earlier versions
/// concatenate the results for each user, so it is applied here.
async fn list(
    principal: Principal,
    Query(filter): Query<UserParam>,
    ReadState(view): ReadState,
) -> Result<Json<PreAuthKeysAnswer>, ApiError> {
    if let Some(member) = principal.member() {
        let owner = Owner::User(members::require_self(&view, member, &filter.user)?);
        let own = view.pre_auth_keys().filter(|key| key.owner == owner);
        return Ok(Json(PreAuthKeysAnswer {
            pre_auth_keys: own.map(|key| render::pre_auth_key(&view, key)).collect(),
        }));
    }
    let by_id = id::<UserId>("", &filter.user).ok().filter(|id| view.user(*id).is_some());
    let wanted = by_id.or_else(|| view.user_by_name(&filter.user).map(|user| user.id));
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
) -> Result<Json<types::Empty>, ApiError> {
    let view = options.cluster.linearizable().await?;
    let id = match body.id.as_str() {
        "" => id_of(&view, &body.key),
        id => key_id(id)?,
    };
    if let Some(member) = principal.member()
        && view.pre_auth_key(id).is_none_or(|key| key.owner != Owner::User(member))
    {
        return Err(ApiError::refused("expiring pre-auth key", &Refused::AuthKeyNotFound));
    }
    let command = Command::ExpirePreAuthKey { id };
    let written = options.cluster.write_once(ctx.0, command).await;
    written.map_err(|error| ApiError::write("expiring pre-auth key", error))?;
    Ok(Json(types::Empty {}))
}

async fn destroy(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Query(query): Query<KeyId>,
) -> Result<Json<types::Empty>, ApiError> {
    let command = Command::DeletePreAuthKey { id: key_id(&query.id)? };
    let written = options.cluster.write_once(ctx.0, command).await;
    written.map_err(|error| ApiError::write("deleting pre-auth key", error))?;
    Ok(Json(types::Empty {}))
}

/// Returns the ID of a full or masked key, or 0 if there is no such key.
fn id_of(view: &View, key: &str) -> AuthKeyId {
    let prefix = key.strip_prefix(KEY_START).map_or("", shown_part);
    view.pre_auth_key_by_prefix(prefix).map_or(AuthKeyId(0), |key| key.id)
}

/// Parses a key ID. An empty string becomes 0, which no key has, so it is handled like any other unknown ID.
fn key_id(text: &str) -> Result<AuthKeyId, ApiError> {
    if text.is_empty() { Ok(AuthKeyId(0)) } else { id("invalid pre-auth key id", text) }
}
