//! Generates requests from the OpenAPI documents, so that a test covers a new operation as soon as it is declared.

use quorumscale_api::VERSIONS;
use quorumscale_operations::audit::Audit;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use serde_json::{Value, json};

pub struct Call {
    pub id: &'static str,
    pub method: String,
    pub path: String,
    pub body: Value,
    pub audit: Audit,
}

pub struct Generator {
    pub random: StdRng,
    /// The numbers after which the IDs in requests start.
    pub bases: Vec<u64>,
}

impl Generator {
    /// Returns one request for each included operation, in random order.
    pub fn round(&mut self, is_included: fn(&quorumscale_api::declarations::Operation) -> bool) -> Vec<Call> {
        let mut calls = Vec::new();
        for version in VERSIONS {
            for operation in (version.operations)().into_iter().filter(is_included) {
                let (document, template) = (version.document(), format!("{}{}", version.root, operation.path));
                let declared = &document["paths"][&template][operation.method.as_str().to_lowercase()];
                let fill = |part: &str| part.strip_prefix('{').map_or(part.into(), |name| self.text(name));
                let path = template.split('/').map(fill).collect::<Vec<_>>().join("/");
                let body = self.value(document, &declared["requestBody"]["content"]["application/json"]["schema"], "");
                calls.push(Call {
                    id: operation.id,
                    method: operation.method.to_string(),
                    path,
                    body,
                    audit: operation.audit,
                });
            }
        }
        calls.shuffle(&mut self.random);
        calls
    }

    fn text(&mut self, field: &str) -> String {
        let field = field.trim_end_matches('}').to_lowercase();
        let choices: &[&str] = match field.as_str() {
            "tailnet" => &["-"],
            "policy" => {
                &[r#"{"tagOwners": {"tag:server": ["alice@"]}, "acls": []}"#, r#"{"tagOwners": {"tag:server": []}}"#]
            }
            "servicename" => &["svc:web"],
            _ if field.contains("url") || field.contains("issuer") => &["https://127.0.0.1:9/"],
            _ if field.ends_with("id") => {
                return (self.bases.choose(&mut self.random).unwrap() + self.random.random_range(1..=3)).to_string();
            }
            _ => &["alice", "bob", "laptop", "web"],
        };
        choices.choose(&mut self.random).unwrap().to_string()
    }

    fn value(&mut self, document: &Value, schema: &Value, field: &str) -> Value {
        if let Some(target) = schema["$ref"].as_str() {
            return self.value(document, document.pointer(&target[1..]).unwrap(), field);
        }
        let choices = schema["enum"].as_array().or(schema["examples"].as_array());
        match schema["type"].as_str().or(schema["type"][0].as_str()) {
            _ if schema["format"] == "uint64" => self.text("id").into(),
            // Like a tailnet's name, the ID of a login is unique in the cluster.
            _ if field == "key" && schema["pattern"].is_string() => {
                format!("hskey-authreq-{:024x}", self.bases[0]).into()
            }
            _ if field == "authId" => {
                format!("hskey-authreq-{:024x}", self.bases.choose(&mut self.random).unwrap()).into()
            }
            _ if choices.is_some() && !field.ends_with("ame") => {
                choices.unwrap().choose(&mut self.random).unwrap().clone()
            }
            Some("object") => {
                let mut object = serde_json::Map::new();
                for (name, property) in schema["properties"].as_object().into_iter().flatten() {
                    let is_required = schema["required"].as_array().is_some_and(|all| all.contains(&json!(name)));
                    if is_required || self.random.random_bool(0.5) {
                        object.insert(name.clone(), self.value(document, property, name));
                    }
                }
                object.into()
            }
            Some("array") => json!([self.value(document, &schema["items"], field)]),
            Some("boolean") => self.random.random::<bool>().into(),
            Some("integer" | "number") => 1.into(),
            Some("string") => self.text(field).into(),
            _ => Value::Null,
        }
    }
}
