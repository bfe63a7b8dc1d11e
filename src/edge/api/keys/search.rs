//! Searches auth keys one page at a time. Automation creates a key for each node, so there can be as many keys as nodes.

use super::preauthkeys::KEY_START;
use crate::nodes::listing::sort;
use crate::rest::json::Json;
use crate::rest::query::{MAX_SEARCH, Query, page_size, search_text};
use crate::rest::render;
use crate::rest::request::{ReadState, id, invalid_param};
use crate::types;
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_state::{Owner, PreAuthKey, State, Time, shown_part};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One page of auth keys, newest first by default.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct AuthKeyList {
    pub keys: Vec<AuthKeyDetails>,
    /// The number of matching keys on all pages.
    pub total: usize,
}

/// An auth key with its description and usage.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct AuthKeyDetails {
    #[serde(flatten)]
    pub key: types::PreAuthKey,
    pub description: String,
    /// The number of existing nodes whose last login used the key.
    pub nodes: usize,
    /// A key is suspended while its user is disabled, or one of its tags is removed from the policy.
    #[schemars(extend("enum" = ["active", "used", "expired", "revoked", "suspended"]))]
    pub status: String,
    /// How many nodes have logged in with the key, including deleted ones. This is `null` for a reusable key that was
    /// imported, or created before all replicas ran 0.3.0.
    pub uses: Option<u64>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct KeyQuery {
    /// Filters by ID, or by a case-insensitive substring of the description, prefix, user name or a tag.
    #[schemars(length(max = MAX_SEARCH))]
    q: String,
    /// Filters by status: active, or inactive for used, expired, revoked and suspended keys.
    #[schemars(regex(pattern = "^(active|inactive)?$"))]
    status: String,
    /// Filters by the ID of the user who owns the key's nodes.
    #[schemars(with = "formats::IdOrEmpty")]
    user_id: String,
    /// Sorts by description, owner, uses, created or status. By default, and for ties, the newest key is first.
    #[schemars(regex(pattern = "^(description|owner|uses|created|status)?$"))]
    sort: String,
    /// Reverses the order of `sort`.
    descending: bool,
    /// The number of keys to skip.
    #[schemars(with = "formats::IdOrEmpty")]
    offset: String,
    /// The maximum number of keys, from 1 to 1000. The default is 100.
    #[schemars(with = "formats::Limit")]
    limit: String,
}

pub(super) async fn search(
    principal: Principal,
    Query(query): Query<KeyQuery>,
    ReadState(view): ReadState,
) -> Result<Json<AuthKeyList>, OperationError> {
    let wants_active = match query.status.as_str() {
        "" => None,
        "active" => Some(true),
        "inactive" => Some(false),
        other => return Err(invalid_param("status", "active or inactive", other)),
    };
    let (text, limit) = (search_text(&query.q)?, page_size(&query.limit)?);
    let text = text.strip_prefix(KEY_START).map_or(text.as_str(), shown_part);
    let offset: usize = if query.offset.is_empty() { 0 } else { id("invalid offset", &query.offset)? };
    let user = if query.user_id.is_empty() { None } else { Some(id("invalid user id", &query.user_id)?) };
    let now = Time::cluster_now().max(view.clock());
    let is_wanted = |key: &PreAuthKey| {
        [principal.member(), user].into_iter().flatten().all(|user| key.owner == Owner::User(user))
            && wants_active.is_none_or(|wanted| wanted == (status(&view, key, now) == "active"))
            && (text.is_empty() || mentions(&view, key, text))
    };
    let mut found: Vec<&PreAuthKey> = view.pre_auth_keys().map(|key| &**key).filter(|key| is_wanted(key)).collect();
    found.reverse();
    let (keys, descending) = (&mut found[..], query.descending);
    match query.sort.as_str() {
        "" => {}
        "description" => sort(keys, descending, |key| key.note.description.to_lowercase()),
        "owner" => sort(keys, descending, |key| owner(&view, key)),
        "uses" => sort(keys, descending, |key| view.auth_key_uses(key)),
        "created" => sort(keys, descending, |key| (key.created, key.id)),
        "status" => sort(keys, descending, |key| (status(&view, key, now), key.expiration.is_none(), key.expiration)),
        other => return Err(invalid_param("sort", "description, owner, uses, created or status", other)),
    }
    let keys = found.iter().skip(offset).take(limit).map(|key| AuthKeyDetails {
        key: render::pre_auth_key(&view, key),
        description: key.note.description.clone(),
        nodes: view.auth_key_node_count(key.id),
        status: status(&view, key, now).into(),
        uses: view.auth_key_uses(key),
    });
    Ok(Json(AuthKeyList { keys: keys.collect(), total: found.len() }))
}

/// Returns the name of a key's user, or its first tag.
fn owner(view: &State, key: &PreAuthKey) -> Option<String> {
    match &key.owner {
        Owner::User(user) => view.user(*user).map(|user| user.name.to_lowercase()),
        Owner::Tags(tags) => tags.first().map(ToString::to_string),
    }
}

fn status(view: &State, key: &PreAuthKey, now: Time) -> &'static str {
    if key.revoked.is_some() {
        "revoked"
    } else if key.used && !key.reusable {
        "used"
    } else if key.expiration.is_some_and(|end| end <= now) {
        "expired"
    } else if view.check_auth_key_owner(key).is_err() {
        "suspended"
    } else {
        "active"
    }
}

fn mentions(view: &State, key: &PreAuthKey, text: &str) -> bool {
    let contains = |field: &str| field.to_lowercase().contains(text);
    let in_owner = match &key.owner {
        Owner::User(user) => view.user(*user).is_some_and(|user| contains(&user.name)),
        Owner::Tags(tags) => tags.iter().any(|tag| contains(tag.as_str())),
    };
    in_owner || contains(&key.note.description) || contains(&key.prefix) || text.parse() == Ok(key.id.0)
}
