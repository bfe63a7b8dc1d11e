//! Reads a list of peers whose fields have the names of the flags.

use quorumscale_api::types::error_text::few;
use quorumscale_util::yaml;
use serde_json::{Map, Value};

const FIELDS: &str = "name, public-key, endpoint, user, tags, routes, masquerade-address, dns, jailed, country, \
                      country-code and city";
const FORMATS: &str =
    "expected a wg-quick file, a server list of Mullvad or gluetun, or a list of peers in YAML or JSON";

/// Why a file is not a list of peers. No variant quotes a value, because the file may hold secrets.
#[derive(Debug, thiserror::Error)]
pub(super) enum ListError {
    #[error("{FORMATS}: syntax error at line {line}, column {column}: {reason}")]
    Syntax { line: u64, column: u64, reason: String },
    #[error("{FORMATS}, with the fields {FIELDS}")]
    Format,
    #[error("{}. A peer has the fields {FIELDS}", few(.0, "; "))]
    Fields(Vec<FieldError>),
}

#[derive(Debug, thiserror::Error)]
pub(super) enum FieldError {
    #[error("peer {0} has the unknown field {1:?}")]
    Unknown(usize, String),
    #[error("peer {0} has a field with an invalid name")]
    InvalidName(usize),
    #[error("peer {0} has a map in the field {1:?}")]
    Nested(usize, String),
}

/// Parses JSON, with or without comments, or YAML.
pub(super) fn parse(text: &str) -> Result<Value, ListError> {
    let json_error =
        match jsonc_parser::parse_to_serde_value(&quorumscale_util::hujson::normalize(text), &Default::default()) {
            Ok(document) => return Ok(document),
            Err(error) => error,
        };
    yaml::parse(text).map(yaml::Node::into_json).map_err(|error| match error.position {
        _ if text.trim_start().starts_with(['{', '[']) => ListError::Syntax {
            line: json_error.line_display() as u64,
            column: json_error.column_display() as u64,
            reason: json_error.kind().to_string(),
        },
        Some((line, column)) => ListError::Syntax { line, column, reason: "not valid YAML".into() },
        None => ListError::Format,
    })
}

/// Overlays each entry on the flag values. Unknown fields are rejected here, so that they never reach the server.
pub(super) fn peers(document: Value, flags: &Map<String, Value>) -> Result<Vec<Value>, ListError> {
    let entries: Vec<Map<String, Value>> = serde_json::from_value(document).map_err(|_| ListError::Format)?;
    let mut errors = Vec::new();
    let peers = (1..).zip(entries).map(|(number, entry)| merge(flags.clone(), number, entry, &mut errors)).collect();
    if errors.is_empty() { Ok(peers) } else { Err(ListError::Fields(errors)) }
}

/// Fields may use either the API names or the flag names.
fn merge(
    mut peer: Map<String, Value>,
    number: usize,
    entry: Map<String, Value>,
    errors: &mut Vec<FieldError>,
) -> Value {
    /// Longer than any field name, and shorter than any key.
    const MAX_NAME: usize = 30;
    for (name, value) in entry.into_iter().filter(|(_, value)| !value.is_null()) {
        let plain = name.replace(['-', '_'], "");
        let is_match =
            |field: &str| ["", "s", "es"].iter().any(|plural| field.eq_ignore_ascii_case(&format!("{plain}{plural}")));
        let Some((_, field)) = peer.iter_mut().find(|(field, _)| is_match(field)) else {
            let is_name = plain.len() <= MAX_NAME && plain.chars().all(char::is_alphanumeric);
            errors.push(if is_name { FieldError::Unknown(number, name) } else { FieldError::InvalidName(number) });
            continue;
        };
        match value {
            value if has_map(&value) => errors.push(FieldError::Nested(number, name)),
            Value::String(list) if field.is_array() => *field = list.split(',').map(str::trim).collect(),
            Value::String(text) if field.is_boolean() => {
                *field = text.to_ascii_lowercase().parse::<bool>().map_or(text.into(), Value::from);
            }
            literal @ (Value::Number(_) | Value::Bool(_)) if !field.is_boolean() => *field = literal.to_string().into(),
            other => *field = other,
        }
    }
    peer.into()
}

fn has_map(value: &Value) -> bool {
    value.is_object() || value.as_array().is_some_and(|items| items.iter().any(has_map))
}
