//! Converts between SCIM's JSON and the stored users and groups of one domain.

use quorumscale_scim::schema::{Kind, MAX_RESULTS};
use quorumscale_scim::{Error, Filter, boolean, get, list_response, project, values};
use quorumscale_state::State;
use quorumscale_state::people::directory::{self, DirectoryGroup, Profile, Provision, Resource, Revision};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The size of a resource without its members.
const MAX_ATTRIBUTES: usize = 8 << 10;
const MAX_TEXT: usize = 254;
/// These are read-only or stored separately, except for the password, which is a placeholder from Okta.
const NOT_STORED: [&str; 6] = ["id", "meta", "schemas", "groups", "members", "password"];

/// The resources that one token can see.
pub(super) struct Resources {
    pub view: Arc<State>,
    pub domain: String,
    pub base_url: String,
}

impl Resources {
    /// Returns a resource with its ID and version.
    pub fn find(&self, kind: Kind, id: &str) -> Result<(Value, (u64, u64)), Error> {
        let number = id.parse::<u64>().ok();
        let found = match kind {
            Kind::User => {
                let found = number.and_then(|id| directory::user_by_id(&self.view, &self.domain, id));
                found.map(|(_, it)| (self.render(kind, it), (it.id, it.version)))
            }
            Kind::Group => {
                self.groups().find(|it| Some(it.id) == number).map(|it| (self.render_group(it), (it.id, it.version)))
            }
        };
        found.ok_or_else(|| Error::new(404, format!("no {kind:?} has the ID {id:.100}")))
    }

    /// Like [`Self::find`], but includes users in the trash, whose deactivation must count if they are restored.
    pub fn find_for_write(&self, kind: Kind, id: &str) -> Result<(Value, (u64, u64)), Error> {
        self.find(kind, id).or_else(|missing| {
            let number = id.parse().ok().filter(|_| kind == Kind::User);
            let record =
                number.and_then(|id| directory::deleted::record(&self.view, &self.domain, id)).ok_or(missing)?;
            Ok((self.render(kind, &record), (record.id, record.version)))
        })
    }

    fn users(&self) -> impl Iterator<Item = &directory::DirectoryUser> {
        directory::users(&self.view, &self.domain).map(|(_, user)| user)
    }

    /// Returns the candidates for a filter. Clients search for each user before they create one.
    fn candidates(&self, filter: Option<&Filter>) -> Vec<&directory::DirectoryUser> {
        // Outside of ASCII, filters and the index convert names to lowercase differently.
        let name = filter.and_then(|it| it.required(Kind::User.name_attribute())).filter(|name| name.is_ascii());
        let external_id = filter.and_then(|it| it.required("externalId")).filter(|id| !id.is_empty());
        match (name, external_id) {
            (Some(name), _) => directory::users_by_name(&self.view, &self.domain, name).into_values().collect(),
            (_, Some(id)) => directory::users_by_external_id(&self.view, &self.domain, id).into_values().collect(),
            (None, None) => self.users().collect(),
        }
    }

    fn groups(&self) -> impl Iterator<Item = &DirectoryGroup> {
        directory::groups(&self.view, &self.domain)
    }

    /// Returns a page of resources. `query` has the parameters from a URL or a search request.
    pub fn search(&self, kinds: &[Kind], query: &Value) -> Result<Value, Error> {
        let filter = get(query, "filter").as_str().map(Filter::parse).transpose()?;
        let (start, count) =
            (number(query, "startIndex", 1)?.max(1), number(query, "count", MAX_RESULTS)?.min(MAX_RESULTS));
        let (mut page, mut total) = (Vec::new(), 0);
        let mut visit = |kind: Kind, name: &str, external_id: &str, render: &dyn Fn() -> Value| {
            let matches = |filter: &Filter| {
                filter.required(kind.name_attribute()).is_none_or(|wanted| wanted.to_lowercase() == name.to_lowercase())
                    && filter.required("externalId").is_none_or(|wanted| wanted == external_id)
                    && filter.matches(&render())
            };
            if kinds.contains(&kind) && filter.as_ref().is_none_or(matches) {
                total += 1;
                page.extend((total >= start && page.len() < count).then(|| select(render(), query)));
            }
        };
        for user in self.candidates(filter.as_ref()) {
            visit(Kind::User, &user.name, &user.external_id, &|| self.render(Kind::User, user));
        }
        self.groups().for_each(|it| visit(Kind::Group, &it.name, &it.external_id, &|| self.render_group(it)));
        Ok(list_response(page, start, total))
    }

    fn render<T>(&self, kind: Kind, resource: &Resource<T>) -> Value {
        let attributes: serde_json::Map<_, _> = serde_json::from_str(&resource.attributes).unwrap_or_default();
        let schemas = [kind.urn()]
            .into_iter()
            .chain(attributes.keys().filter(|name| name.starts_with("urn:")).cloned())
            .collect();
        let mut json = Value::from(attributes);
        (json["schemas"], json["id"]) = (schemas, resource.id.to_string().into());
        json["meta"] = json!({
            "resourceType": format!("{kind:?}"), "location": self.location(kind, resource.id),
            "created": resource.created.to_string(), "lastModified": resource.modified.to_string(),
        });
        json
    }

    fn render_group(&self, group: &DirectoryGroup) -> Value {
        let mut json = self.render(Kind::Group, group);
        json["members"] = group
            .content
            .iter()
            .map(|id| json!({"value": id.to_string(), "$ref": self.location(Kind::User, *id)}))
            .collect();
        json
    }

    fn location(&self, kind: Kind, id: u64) -> String {
        format!("{}/{}/{id}", self.base_url, kind.endpoint())
    }

    /// Validates a whole resource.
    pub fn put(&self, kind: Kind, replaces: Option<(u64, u64)>, json: &Value) -> Result<Provision, Error> {
        let name = text(json, kind.name_attribute())?;
        if name.is_empty() {
            return Err(invalid(format!("{} is required", kind.name_attribute())));
        }
        let revision =
            Revision { replaces, attributes: attributes(json)?, name, external_id: text(json, "externalId")? };
        if kind == Kind::Group {
            return Ok(Provision::PutGroup(revision, self.members(json)?));
        }
        let emails = values(get(json, "emails"));
        let email = match emails.iter().find(|email| boolean(get(email, "primary")) == Some(true)).or(emails.first()) {
            Some(email) => text(email, "value")?,
            None => Some(revision.name.clone()).filter(|name| name.contains('@')).unwrap_or_default(),
        };
        // Omitting the attribute must not reactivate anyone.
        let was_active = || {
            replaces
                .and_then(|(id, _)| directory::user_by_id(&self.view, &self.domain, id))
                .filter(|(_, user)| replaces == Some((user.id, user.version)))
                .is_none_or(|(_, user)| user.content.profile.is_active)
        };
        let is_active = boolean(get(json, "active")).unwrap_or_else(was_active);
        let display_name = match get(json, "displayName").as_str() {
            // Providers send all changes together, so refusing a name would also refuse the deactivation.
            Some(name) if !is_active => name[..name.floor_char_boundary(MAX_TEXT)].replace(char::is_control, " "),
            _ => text(json, "displayName")?,
        };
        Ok(Provision::PutUser(revision, Profile { display_name, email, is_active }))
    }

    /// Leaves out unknown members. Refusing them would block a group's other changes, including removals.
    fn members(&self, group: &Value) -> Result<BTreeSet<u64>, Error> {
        let known: BTreeSet<_> = self.users().map(|user| user.id).collect();
        let sent = values(get(group, "members"))
            .iter()
            .map(|member| text(member, "value"))
            .collect::<Result<BTreeSet<_>, _>>()?;
        if sent.contains("") {
            return Err(invalid("each member needs a value, which is the ID of a user".into()));
        }
        let members: BTreeSet<_> =
            sent.iter().filter_map(|id| id.parse().ok()).filter(|id| known.contains(id)).collect();
        if members.len() < sent.len() {
            let (count, group) = (sent.len() - members.len(), text(group, "displayName")?);
            tracing::warn!(domain = self.domain, group, count, "left out group members that are not provisioned users");
        }
        Ok(members)
    }
}

/// Applies a query's `attributes` and `excludedAttributes`.
pub(super) fn select(mut resource: Value, query: &Value) -> Value {
    let [included, excluded] = ["attributes", "excludedAttributes"].map(|name| {
        let paths = values(get(query, name)).iter().filter_map(Value::as_str).flat_map(|list| list.split(','));
        paths.map(|path| path.trim().to_owned()).filter(|path| !path.is_empty()).collect::<Vec<_>>()
    });
    project(&mut resource, &included, &excluded);
    resource
}

fn attributes(json: &Value) -> Result<String, Error> {
    let mut map = json.as_object().cloned().unwrap_or_default();
    map.retain(|name, value| !value.is_null() && !NOT_STORED.iter().any(|other| other.eq_ignore_ascii_case(name)));
    for (_, active) in map.iter_mut().filter(|(name, _)| name.eq_ignore_ascii_case("active")) {
        *active = boolean(active)
            .ok_or_else(|| invalid(format!("active must be true or false, not {:.50}", active.to_string())))?
            .into();
    }
    let text = Some(Value::from(map).to_string()).filter(|text| text.len() <= MAX_ATTRIBUTES);
    text.ok_or_else(|| {
        Error::new(413, format!("a resource is limited to {MAX_ATTRIBUTES} bytes: map fewer attributes"))
    })
}

fn text(object: &Value, name: &str) -> Result<String, Error> {
    match get(object, name) {
        Value::Null => Ok(String::new()),
        Value::String(text) if text.len() <= MAX_TEXT && !text.contains(char::is_control) => Ok(text.clone()),
        _ => Err(invalid(format!("{name} must be one line of at most {MAX_TEXT} bytes"))),
    }
}

fn number(query: &Value, name: &str, default: usize) -> Result<usize, Error> {
    let value = get(query, name);
    let parsed = value.as_i64().or_else(|| value.as_str()?.parse().ok()).map(|number| number.try_into().unwrap_or(0));
    parsed
        .or(value.is_null().then_some(default))
        .ok_or_else(|| invalid(format!("{name} must be a number, not {:.50}", value.to_string())))
}

fn invalid(detail: String) -> Error {
    Error::invalid("invalidValue", detail)
}
