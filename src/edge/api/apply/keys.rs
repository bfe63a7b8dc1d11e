//! Plans the changes to auth keys and API keys. A key cannot be edited, so a changed entry replaces it.

use super::clients::PERMANENT;
use super::document::{self, Document, texts, unplaced};
use super::planner::{Checked, Planner, differences};
use super::types::{ApplyAction, ApplyRequest, ApplyStep};
use crate::keys::apikeys::{checked_owner, checked_role};
use crate::rest::request::{RFC_3339, parse_timestamp};
use crate::route::{CURRENT_TAILNET, V1, V2};
use quorumscale_admin::auth::Permission::{Administer, ManageAuthKeys};
use quorumscale_admin::auth_keys::check_description;
use quorumscale_admin::{api_keys, auth_keys, formats};
use quorumscale_operations::secret::NewKey;
use quorumscale_state::lookup::{UserLookupError, UserReference};
use quorumscale_state::managed::{self, Kind};
use quorumscale_state::{ApiKey, Credential, Owner, PreAuthKey, State as View, Tag, Time, User, UserId};
use serde_json::{Value, json};
use serde_saphyr::Spanned;
use std::collections::BTreeSet;

pub(super) fn plan(planner: &mut Planner<'_>, document: &Document) {
    let (kind, entries) = ((Kind::AuthKey, "auth key"), &document.auth_keys);
    planner.labeled(kind, entries, |it| (&it.name, None), |it| it.secret_file.is_some(), auth_key, remove_auth_key);
    let (kind, entries) = ((Kind::ApiKey, "API key"), &document.api_keys);
    planner.labeled(kind, entries, |it| (&it.name, None), |it| it.secret_file.is_some(), api_key, remove_api_key);
}

/// A key's entry, and the key that an earlier run created for it.
struct Draft<'d> {
    kind: Kind,
    name: &'d str,
    /// `hskey-KIND-`.
    start: &'static str,
    secret_file: Option<&'d String>,
    secret_output_file: Option<&'d String>,
    expires: Option<&'d str>,
    /// The expiration of the existing key, if there is one.
    existing: Option<Option<Time>>,
    existing_prefix: Option<&'d str>,
    details: Vec<String>,
    request: ApplyRequest,
    body: Value,
}

impl Draft<'_> {
    /// Returns the step that creates the key, unless the existing one matches the entry.
    fn step(mut self, planner: &mut Planner<'_>, subject: String) -> Checked<Option<ApplyStep>> {
        let now = planner.options.cluster.now();
        let parse = |text: &str| {
            parse_timestamp(text)
                .map(Time::from_jiff)
                .ok_or_else(|| format!("expires must be {RFC_3339}, got {text:?}"))
        };
        let expires = self.expires.map(parse).transpose()?;
        if let Some(expires) = expires {
            let old = self.existing.flatten().map(|time| time.to_string()).unwrap_or_default();
            self.details.extend(differences([("expires", old, expires.to_string())]));
            self.body["expiration"] = expires.to_string().into();
        }
        if let Some(path) = self.secret_file
            && !self.supply(planner, &subject, path, now)?
        {
            return Ok(None);
        }
        if self.existing.is_some() && planner.wants_new_secret(self.secret_output_file) {
            self.details.push("gets a new secret, because its secret_output_file is empty".into());
        }
        if let Some(end) = self.existing.filter(|_| self.details.is_empty()) {
            if end.is_some_and(|end| end <= now) {
                planner.plan.warnings.push(format!("{subject} has expired: to replace it, set a later \"expires\""));
            }
            return Ok(None);
        }
        if expires.is_none_or(|end| end <= now) {
            return Err(format!("a new key needs \"expires\" in the future, as {RFC_3339}").into());
        }
        if self.secret_output_file.is_none() && self.secret_file.is_none() {
            return Err("the secret of a new key is shown only once: add secret_output_file to save it, or supply it \
                        in secret_file"
                .into());
        }
        let request = self.request.with(self.body).for_entry(self.kind, self.name);
        let action = if self.existing.is_some() { ApplyAction::Replace } else { ApplyAction::Create };
        Ok(Some(ApplyStep::new(action, subject, self.details, vec![request.saving_secret(self.secret_output_file)])))
    }

    /// Puts the key from `secret_file` into the request. Returns false if there is nothing to create.
    fn supply(&mut self, planner: &mut Planner<'_>, subject: &str, path: &str, now: Time) -> Checked<bool> {
        if self.secret_output_file.is_some() {
            return Err("secret_file cannot be combined with secret_output_file: remove one of them".into());
        }
        let text = planner.read(path)?;
        let key = NewKey::supplied(self.start, &text).map_err(|error| format!("{path}: {error}"))?;
        if !planner.current.was_key_supplied(&key.prefix) {
            if self.existing.is_some() {
                self.details.push(format!("gets the key in {path}"));
            }
            self.body["secret"] = text.trim().into();
            return Ok(true);
        }
        let is_active = self.existing.is_some_and(|end| end.is_none_or(|end| now < end));
        if !is_active || self.existing_prefix != Some(key.prefix.as_str()) {
            let reason = "has expired, was revoked or was added in another way";
            planner.skip(subject, format!("the key in {path} {reason}. Write a new key to the file"));
        } else if !self.details.is_empty() {
            return Err(format!("a key cannot be changed: write a new key to {path} to replace it").into());
        }
        Ok(false)
    }
}

fn auth_key(planner: &mut Planner<'_>, entry: &document::AuthKey, id: Option<&str>) -> Checked {
    let document::AuthKey { name, description, tags, reusable, ephemeral, preapproved, .. } = entry;
    let view = planner.current;
    let existing = id.and_then(|id| view.pre_auth_key(id.parse().ok()?));
    check_description(description)?;
    let parsed_tags = tags.iter().map(|text| formats::tag(text)).collect::<Result<BTreeSet<Tag>, _>>()?;
    let owner = match (&entry.user, parsed_tags.is_empty()) {
        (None, false) => Owner::Tags(parsed_tags),
        (Some(user), true) => Owner::User(find_user(&planner.state, user, existing.map(|key| &key.owner))?),
        _ => return Err("the key's nodes need an owner: set either user or tags".into()),
    };
    let describe = |owner: &Owner| match owner {
        Owner::Tags(tags) => texts(tags).join(", "),
        Owner::User(id) => format!("{} (ID {id})", planner.state.user(*id).map_or("", |user| user.name.as_str())),
    };
    let flag = |is_set: bool| if is_set { "true".to_owned() } else { String::new() };
    let details = differences([
        ("description", existing.map(|key| key.note.description.clone()).unwrap_or_default(), description.clone()),
        ("owner", existing.map(|key| describe(&key.owner)).unwrap_or_default(), describe(&owner)),
        ("reusable", flag(existing.is_some_and(|key| key.reusable)), flag(*reusable)),
        ("ephemeral", flag(existing.is_some_and(|key| key.ephemeral)), flag(*ephemeral)),
        ("preapproved", flag(existing.is_some_and(|key| key.preapproved)), flag(*preapproved)),
    ]);
    let user = if let Owner::User(id) = &owner { id.to_string() } else { String::new() };
    let draft = Draft {
        kind: Kind::AuthKey,
        start: auth_keys::KEY_START,
        secret_file: entry.secret_file.as_ref(),
        name,
        secret_output_file: entry.secret_output_file.as_ref(),
        expires: entry.expires.as_deref(),
        existing: existing.map(|key| key.expiration),
        existing_prefix: existing.map(|key| key.prefix.as_str()),
        details,
        request: ApplyRequest::to(V1::createPreAuthKey),
        body: json!({
            "user": user, "aclTags": tags, "description": description,
            "reusable": reusable, "ephemeral": ephemeral, "preapproved": preapproved
        }),
    };
    if let Some(mut step) = draft.step(planner, format!("auth key {name}"))? {
        if let Some(key) = existing {
            step.requests.insert(0, auth_key_deletion(&key.id.to_string()));
        }
        planner.add(&[ManageAuthKeys], step);
    }
    Ok(())
}

/// Returns the user of an auth key. People choose their own names at an identity provider, so such a name doesn't count.
fn find_user(view: &View, text: &str, current: Option<&Owner>) -> Checked<UserId> {
    let reference = UserReference::parse(text);
    let current = if let Some(Owner::User(id)) = current { view.user(*id) } else { None };
    if let Some(user) = current.filter(|user| reference.matches(user)) {
        return Ok(user.id);
    }
    let is_certain = |user: &User| user.provider_id.is_empty() || reference.matches_apart_from_name(user);
    match view.find_user_among(text, &is_certain) {
        Ok(user) => Ok(user.id),
        Err(UserLookupError::Unknown(_)) => {
            Err(format!("no local user is named {text:?}: add them to users, or use an email address or an ID").into())
        }
        Err(error) => Err(error.to_string().into()),
    }
}

fn auth_key_deletion(id: &str) -> ApplyRequest {
    ApplyRequest::to(V2::deleteKey.at([&CURRENT_TAILNET, &id])).removing(Kind::AuthKey)
}

fn remove_auth_key(planner: &mut Planner<'_>, id: &str, subject: String) -> Checked {
    let request = auth_key_deletion(id);
    planner.add(&[ManageAuthKeys], ApplyStep::new(ApplyAction::Remove, subject, vec![PERMANENT.into()], vec![request]));
    Ok(())
}

fn api_key(planner: &mut Planner<'_>, entry: &document::ApiKey, id: Option<&str>) -> Checked {
    let view = planner.current;
    let existing = id.and_then(|id| view.api_key(id.parse().ok()?));
    let (role, owner) = (checked_role(&entry.role)?, checked_owner(&entry.owner)?);
    let old_owner = existing.map(|key| key.owner.clone()).unwrap_or_default();
    let details = differences([
        ("role", existing.map(|key| key.role.to_string()).unwrap_or_default(), role.to_string()),
        // A key without an owner inherits the caller's.
        ("owner", old_owner.clone(), if owner.is_empty() { old_owner } else { owner.clone() }),
    ]);
    let draft = Draft {
        kind: Kind::ApiKey,
        start: api_keys::KEY_START,
        secret_file: entry.secret_file.as_ref(),
        name: &entry.name,
        secret_output_file: entry.secret_output_file.as_ref(),
        expires: entry.expires.as_deref(),
        existing: existing.map(|key| key.expiration),
        existing_prefix: existing.map(|key| key.prefix.as_str()),
        details,
        request: ApplyRequest::to(V1::createApiKey),
        body: json!({ "role": role.name(), "owner": owner }),
    };
    if let Some(mut step) = draft.step(planner, format!("API key {}", entry.name))? {
        if let Some(key) = existing {
            step.requests.insert(0, api_key_deletion(planner, key)?);
            step = step.affecting(format!("api-key:{}", key.id));
        }
        planner.add(&[Administer], step);
    }
    Ok(())
}

fn api_key_deletion(planner: &Planner<'_>, key: &ApiKey) -> Checked<ApplyRequest> {
    if matches!(planner.principal.caller().credential, Some(Credential::ApiKey(id, _)) if id == key.id) {
        return Err("this command is using the key: use another one, or the admin socket".into());
    }
    Ok(ApplyRequest::to(V1::deleteApiKey.at([&key.prefix])).removing(Kind::ApiKey))
}

fn remove_api_key(planner: &mut Planner<'_>, id: &str, subject: String) -> Checked {
    let Some(key) = planner.current.api_key(id.parse()?) else { return Ok(()) };
    let requests = vec![api_key_deletion(planner, key)?];
    let step = ApplyStep::new(ApplyAction::Remove, subject, vec![PERMANENT.into()], requests);
    planner.add(&[Administer], step.affecting(format!("api-key:{id}")));
    Ok(())
}

/// Returns the auth keys that `apply` created. An entry cannot select any other.
pub(super) fn export_auth_keys(view: &View) -> Vec<Spanned<document::AuthKey>> {
    let entry = |(id, name): (String, String)| {
        let key: &PreAuthKey = view.pre_auth_key(id.parse().ok()?)?;
        let (user, tags) = match &key.owner {
            Owner::User(id) => (Some(view.user(*id)?.name.clone()), Vec::new()),
            Owner::Tags(tags) => (None, texts(tags)),
        };
        let PreAuthKey { reusable, ephemeral, preapproved, .. } = *key;
        let (description, expires) = (key.note.description.clone(), key.expiration.map(|time| time.to_string()));
        let rest = document::AuthKey::default();
        Some(document::AuthKey { name, description, user, tags, reusable, ephemeral, preapproved, expires, ..rest })
    };
    managed::all(view, Kind::AuthKey).into_iter().filter_map(entry).map(unplaced).collect()
}

/// Returns the API keys that `apply` created.
pub(super) fn export_api_keys(view: &View) -> Vec<Spanned<document::ApiKey>> {
    let entry = |(id, name): (String, String)| {
        let key = view.api_key(id.parse().ok()?)?;
        let (role, expires) = (key.role.to_string(), key.expiration.map(|time| time.to_string()));
        Some(document::ApiKey { name, role, owner: key.owner.clone(), expires, ..Default::default() })
    };
    managed::all(view, Kind::ApiKey).into_iter().filter_map(entry).map(unplaced).collect()
}
