//! Converts each type of key to Tailscale's format. The results never include a secret.

use super::timestamp;
use crate::types::{DeviceCapabilities, KeyCapabilities, NewDevices, TailnetKey};
use quorumscale_state::Issuer;
use quorumscale_state::people::issuance::person_behind;
use quorumscale_state::people::{assets::AssetId, suspension};
use quorumscale_state::{ApiKey, FederatedIdentity, OauthClient, Owner, PreAuthKey, State as View, Time};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// The values of `keyType`.
pub const API: &str = "api";
pub const AUTH: &str = "auth";
pub const CLIENT: &str = "client";
pub const FEDERATED: &str = "federated";

/// An auth key (`auth`), API key (`api`), OAuth client (`client`) or federated identity (`federated`).
// This is a wrapper because adding a field to `TailnetKey` would break code that constructs it.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Key {
    #[serde(flatten)]
    fields: TailnetKey,
    /// When the key was created, updated or revoked.
    updated: String,
    /// The issuer that a federated identity trusts.
    #[serde(skip_serializing_if = "Option::is_none")]
    issuer: Option<String>,
    /// A federated identity's pattern for the `sub` claim.
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    /// The value that a federated identity requires in the `aud` claim.
    #[serde(skip_serializing_if = "Option::is_none")]
    audience: Option<String>,
    /// A federated identity's patterns for other claims.
    #[serde(skip_serializing_if = "Option::is_none")]
    custom_claim_rules: Option<BTreeMap<String, String>>,
}

impl From<TailnetKey> for Key {
    fn from(fields: TailnetKey) -> Self {
        let updated = fields.revoked.as_ref().unwrap_or(&fields.created).clone();
        Self { fields, updated, issuer: None, subject: None, audience: None, custom_claim_rules: None }
    }
}

impl Key {
    /// Converts an OAuth client that is in `view`.
    pub fn client(view: &View, known: &OauthClient) -> Self {
        let invalid = suspension::is_suspended(view, &AssetId::client(&known.id));
        Self { updated: timestamp(view.oauth_client_updated(known)), ..TailnetKey { invalid, ..client(known) }.into() }
    }

    /// Converts a federated identity.
    pub fn federated(identity: &FederatedIdentity) -> Self {
        let FederatedIdentity { id, trust, settings, creator, created, updated, .. } = identity.clone();
        let fields = TailnetKey {
            created: timestamp(created),
            description: settings.description,
            id,
            key_type: FEDERATED.into(),
            scopes: settings.scopes.iter().map(ToString::to_string).collect(),
            tags: settings.tags.iter().map(ToString::to_string).collect(),
            user_id: creator.map(|user| user.to_string()),
            ..TailnetKey::default()
        };
        Self {
            fields,
            updated: timestamp(updated),
            issuer: Some(trust.issuer),
            subject: Some(trust.subject),
            audience: Some(trust.audience),
            custom_claim_rules: Some(trust.claims),
        }
    }
}

/// Converts an auth key.
pub fn auth_key(key: &PreAuthKey, now: Time) -> TailnetKey {
    let (tags, user_id) = match &key.owner {
        Owner::Tags(tags) => (tags.iter().map(ToString::to_string).collect(), None),
        Owner::User(user) => (Vec::new(), Some(user.to_string())),
    };
    let is_expired = key.expiration.is_some_and(|end| end <= now);
    let create = NewDevices {
        ephemeral: key.ephemeral,
        preauthorized: key.preapproved,
        reusable: key.reusable,
        tags: Vec::clone(&tags),
    };
    TailnetKey {
        capabilities: KeyCapabilities { devices: DeviceCapabilities { create } },
        created: timestamp(key.created),
        description: key.note.description.clone(),
        expires: key.expiration.map(timestamp),
        // Round, because the expiry was computed slightly before the key was created.
        expiry_seconds: key.expiration.map(|end| (end.since(key.created).as_secs_f64()).round() as u64),
        id: key.id.to_string(),
        invalid: is_expired || key.revoked.is_some() || (key.used && !key.reusable),
        key: None,
        key_type: AUTH.into(),
        revoked: key.revoked.map(timestamp),
        scopes: Vec::new(),
        tags,
        user_id,
    }
}

/// Converts an OAuth client.
pub fn client(client: &OauthClient) -> TailnetKey {
    TailnetKey {
        created: timestamp(client.created),
        description: client.note.description.clone(),
        id: client.id.clone(),
        key_type: CLIENT.into(),
        scopes: client.scopes.iter().map(ToString::to_string).collect(),
        tags: client.tags.iter().map(ToString::to_string).collect(),
        user_id: client.note.creator.map(|user| user.to_string()),
        ..TailnetKey::default()
    }
}

/// Converts an API key. Its ID is its prefix, because its numeric ID could also be that of an auth key.
pub fn api_key(view: &View, key: &ApiKey, now: Time) -> TailnetKey {
    let user = person_behind(view, &Issuer::ApiKey(key.id));
    TailnetKey {
        created: timestamp(key.created),
        expires: key.expiration.map(timestamp),
        id: key.prefix.clone(),
        invalid: view.key_authority(key, now).is_none(),
        key_type: API.into(),
        user_id: user.map(|user| user.to_string()),
        ..TailnetKey::default()
    }
}
