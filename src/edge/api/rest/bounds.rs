//! Gives every string, list and map of a request a maximum size, so that a new field cannot be unbounded.

use serde_json::Value;

/// The characters, items or entries of a field that declares no limit.
pub const DEFAULT: usize = 16_384;

/// The characters of a path parameter. Percent-encoding can make it twelve times as long, and the request's head must still
/// fit in 16 KiB.
pub const IN_PATH: u64 = 1024;

/// Each type's keyword and unit.
const KEYWORDS: [(&str, &str, &str); 3] =
    [("string", "maxLength", "characters"), ("array", "maxItems", "items"), ("object", "maxProperties", "entries")];

/// Adds the default limits to a schema and to those inside it.
pub fn declare(schema: &mut Value) {
    let Some(schema) = schema.as_object_mut() else { return };
    for (kind, keyword, _) in KEYWORDS {
        let allows =
            |types: &Value| types == kind || types.as_array().is_some_and(|all| all.iter().any(|it| it == kind));
        if schema.get("type").is_some_and(allows) && !schema.contains_key("properties") {
            schema.entry(keyword).or_insert(DEFAULT.into());
        }
    }
    for (keyword, value) in schema {
        match (keyword.as_str(), value) {
            ("properties", Value::Object(all)) => {
                if let Some(Value::Object(policy)) = all.get_mut("policy") {
                    policy.insert("maxLength".into(), quorumscale_policy::MAX_TEXT.into());
                }
                all.values_mut().for_each(declare);
            }
            ("anyOf" | "oneOf", Value::Array(all)) => all.iter_mut().for_each(declare),
            ("items" | "additionalProperties", inner) => declare(inner),
            _ => {}
        }
    }
}

/// Describes the first part of a value that is larger than [`DEFAULT`], unless its schema allows that. The handlers
/// check the other limits, with errors that are specific to their fields.
pub fn excess(schema: &Value, value: &Value) -> Option<String> {
    let (size, (_, keyword, unit)) = match value {
        Value::String(text) if text.len() > DEFAULT => (text.chars().count(), KEYWORDS[0]),
        Value::Array(items) => (items.len(), KEYWORDS[1]),
        Value::Object(entries) => (entries.len(), KEYWORDS[2]),
        _ => return None,
    };
    let limit = schema[keyword].as_u64().map_or(DEFAULT, |limit| limit as usize);
    if size > DEFAULT && limit <= DEFAULT {
        return Some(format!("has {size} {unit}, but the limit is {limit}"));
    }
    let in_entry = |(name, value): (&String, _)| match name.len() {
        0..=DEFAULT => excess(schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]), value),
        length => Some(format!("has a key of {length} bytes, but the limit is {DEFAULT}")),
    };
    let in_items = value.as_array().into_iter().flatten().find_map(|item| excess(&schema["items"], item));
    in_items.or_else(|| value.as_object()?.iter().find_map(in_entry))
}
