//! Decodes requests the way Go does: keys are case-insensitive and `null` means absent
//! (docs/contributing/protocol.md, "JSON").
//!
//! Known fields are renamed to their Go spelling and type-checked. Stored values are forwarded to peers, and one value
//! of the wrong type would make a peer discard its entire map.

use super::RequestError;
use serde_json::{Map, Value};

/// The known fields of one Go struct.
pub(super) type StructSchema = [(&'static str, FieldType)];

/// The expected type of a known field.
#[derive(Clone, Copy)]
pub(super) enum FieldType {
    Text,
    Texts,
    Bool,
    /// A signed or unsigned 64-bit integer.
    Int,
    Ints,
    /// A `uint16`.
    Port,
    Number,
    /// A map from strings to numbers.
    Numbers,
    Struct(&'static StructSchema),
    Structs(&'static StructSchema),
}

/// Renames known fields to their Go spelling, checks their types and drops nulls. Unknown fields with ASCII names are
/// kept unchanged.
pub(super) fn fold(
    object: Map<String, Value>,
    schema: &StructSchema,
    path: &str,
) -> Result<Map<String, Value>, RequestError> {
    let mut folded = Map::new();
    for (key, value) in object {
        if value.is_null() {
            continue;
        }
        let Some((name, kind)) = schema.iter().find(|(name, _)| name.eq_ignore_ascii_case(&key)) else {
            // Go case-folds a few non-ASCII letters to ASCII, so a peer could mistake such a key for a known field. All
            // real field names are ASCII.
            if key.is_ascii() {
                folded.insert(key, value);
            }
            continue;
        };
        // If a field appears in two spellings, the exact one wins.
        if key != *name && folded.contains_key(*name) {
            continue;
        }
        let path = if path.is_empty() { (*name).to_owned() } else { format!("{path}.{name}") };
        folded.insert((*name).to_owned(), check(value, *kind, &path)?);
    }
    Ok(folded)
}

/// Returns the integer field `name`, matched case-insensitively, without validating the rest of the object.
pub(super) fn peek_int(object: &Map<String, Value>, name: &str) -> Option<i64> {
    let exact = object.get(name);
    exact.or_else(|| object.iter().find(|(key, _)| name.eq_ignore_ascii_case(key)).map(|(_, value)| value))?.as_i64()
}

fn check(value: Value, kind: FieldType, path: &str) -> Result<Value, RequestError> {
    let type_error = |expected| Err(RequestError::Type { field: path.to_owned(), expected });
    let checked = match (kind, value) {
        (FieldType::Text, value @ Value::String(_)) | (FieldType::Bool, value @ Value::Bool(_)) => value,
        (FieldType::Number, value @ Value::Number(_)) => value,
        (FieldType::Int, value) if is_int(&value) => value,
        (FieldType::Port, value) if value.as_u64().is_some_and(|n| u16::try_from(n).is_ok()) => value,
        (FieldType::Texts, Value::Array(items)) => match list(items, Value::is_string) {
            Some(list) => list,
            None => return type_error("a list of strings"),
        },
        (FieldType::Ints, Value::Array(items)) => match list(items, is_int) {
            Some(list) => list,
            None => return type_error("a list of whole numbers"),
        },
        (FieldType::Numbers, Value::Object(map)) => match numbers(map) {
            Some(map) => map,
            None => return type_error("an object of numbers"),
        },
        (FieldType::Struct(schema), Value::Object(map)) => Value::Object(fold(map, schema, path)?),
        (FieldType::Structs(schema), Value::Array(items)) => Value::Array(structs(items, schema, path)?),
        (FieldType::Text, _) => return type_error("a string"),
        (FieldType::Bool, _) => return type_error("true or false"),
        (FieldType::Int, _) => return type_error("a whole number"),
        (FieldType::Port, _) => return type_error("a whole number from 0 to 65535"),
        (FieldType::Number, _) => return type_error("a number"),
        (FieldType::Texts, _) => return type_error("a list of strings"),
        (FieldType::Ints, _) => return type_error("a list of whole numbers"),
        (FieldType::Struct(_) | FieldType::Numbers, _) => return type_error("an object"),
        (FieldType::Structs(_), _) => return type_error("a list of objects"),
    };
    Ok(checked)
}

fn is_int(value: &Value) -> bool {
    value.is_i64() || value.is_u64()
}

/// Drops null items and returns the rest, or `None` if any of them fails `is_valid`.
fn list(mut items: Vec<Value>, is_valid: impl Fn(&Value) -> bool) -> Option<Value> {
    items.retain(|item| !item.is_null());
    items.iter().all(is_valid).then_some(Value::Array(items))
}

fn numbers(mut map: Map<String, Value>) -> Option<Value> {
    map.retain(|_, value| !value.is_null());
    map.values().all(Value::is_number).then_some(Value::Object(map))
}

fn structs(items: Vec<Value>, schema: &StructSchema, path: &str) -> Result<Vec<Value>, RequestError> {
    let objects = items.into_iter().filter(|item| !item.is_null()).map(|item| match item {
        Value::Object(map) => fold(map, schema, path).map(Value::Object),
        _ => Err(RequestError::Type { field: path.to_owned(), expected: "a list of objects" }),
    });
    objects.collect()
}
