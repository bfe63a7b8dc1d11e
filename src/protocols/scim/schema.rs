//! The resource types, and the documents that describe them to clients.

use super::*;

pub(crate) const CORE: &str = "urn:ietf:params:scim:schemas:core:2.0";
/// The maximum size of a page.
pub const MAX_RESULTS: usize = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    User,
    Group,
}

impl Kind {
    pub const ALL: [Self; 2] = [Self::User, Self::Group];

    pub fn endpoint(self) -> String {
        format!("{self:?}s")
    }

    pub fn urn(self) -> String {
        format!("{CORE}:{self:?}")
    }

    /// Returns the attribute that is required and unique.
    pub fn name_attribute(self) -> &'static str {
        match self {
            Self::User => "userName",
            Self::Group => "displayName",
        }
    }

    fn attributes(self) -> Vec<Value> {
        let text = |name| attribute(name, "string");
        let complex = |name, is_list: bool, parts: &[Value]| {
            let mut complex = attribute(name, "complex");
            (complex["multiValued"], complex["subAttributes"]) = (is_list.into(), parts.into());
            complex
        };
        let (mut name, mut reference) = (text(self.name_attribute()), attribute("$ref", "reference"));
        (name["required"], name["uniqueness"]) = (true.into(), "server".into());
        reference["referenceTypes"] = json!(["User"]);
        match self {
            Self::User => vec![
                name,
                text("displayName"),
                attribute("active", "boolean"),
                complex("name", false, &["formatted", "givenName", "familyName"].map(text)),
                complex("emails", true, &[text("value"), text("type"), attribute("primary", "boolean")]),
            ],
            Self::Group => vec![name, complex("members", true, &[text("value"), reference])],
        }
    }
}

fn attribute(name: &str, kind: &str) -> Value {
    json!({
        "name": name, "type": kind, "multiValued": false, "required": false, "caseExact": false,
        "mutability": "readWrite", "returned": "default", "uniqueness": "none",
    })
}

/// Returns the document at a discovery endpoint.
pub fn discover(endpoint: &str, id: Option<&str>) -> Option<Value> {
    let all = match (endpoint, id) {
        ("ServiceProviderConfig", None) => return Some(configuration()),
        ("Schemas", _) => Kind::ALL.map(|kind| {
            json!({
                "schemas": [format!("{CORE}:Schema")], "id": kind.urn(), "name": format!("{kind:?}"),
                "attributes": kind.attributes(),
            })
        }),
        ("ResourceTypes", _) => Kind::ALL.map(|kind| {
            json!({
                "schemas": [format!("{CORE}:ResourceType")], "id": format!("{kind:?}"), "name": format!("{kind:?}"),
                "endpoint": format!("/{}", kind.endpoint()), "schema": kind.urn(),
            })
        }),
        _ => return None,
    };
    match id {
        Some(id) => all.into_iter().find(|document| document["id"] == id),
        None => Some(list_response(all.into(), 1, Kind::ALL.len())),
    }
}

fn configuration() -> Value {
    let no = json!({"supported": false});
    json!({
        "schemas": [format!("{CORE}:ServiceProviderConfig")],
        "patch": {"supported": true},
        "filter": {"supported": true, "maxResults": MAX_RESULTS},
        // Authentik splits a patch by this number, even without bulk requests.
        "bulk": {"supported": false, "maxOperations": crate::patch::MAX_OPERATIONS, "maxPayloadSize": 0},
        "changePassword": no, "sort": no, "etag": no,
        "authenticationSchemes": [
            {"type": "oauthbearertoken", "name": "Bearer token", "description": "From \"quorumscale scim connect\""},
        ],
    })
}
