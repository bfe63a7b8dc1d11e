//! Supports `cli.json_as_of`: JSON in the format of Headscale 0.29, for existing scripts.
//!
//! That release prints the Go structs of its protobuf messages (`gen/go/headscale/v1` at v0.29.2). They use different
//! field names, encode IDs and register methods as numbers and times as seconds and nanoseconds, and omit empty fields.
//! Fields that 0.29 does not have are kept, with names in the same style.

use quorumscale_api::types::REGISTER_METHODS;
use serde_json::{Value, json};

/// Converts a payload to the format of Headscale 0.29.
pub(super) fn of(payload: Value) -> Value {
    match payload {
        Value::Array(items) => items.into_iter().map(of).collect(),
        Value::Object(fields) => {
            let fields = fields.into_iter().map(|(name, value)| (snake_case(&name), field(&name, value)));
            Value::Object(fields.filter(|(_, value)| !is_empty(value)).collect())
        }
        other => other,
    }
}

fn field(name: &str, value: Value) -> Value {
    let text = value.as_str().unwrap_or_default();
    let other = match name {
        "id" => text.parse().ok().map(|id: u64| id.into()),
        "createdAt" | "expiration" | "expiry" | "lastSeen" => text.parse().ok().map(timestamp),
        "registerMethod" => REGISTER_METHODS.iter().position(|known| *known == text).map(Value::from),
        _ => None,
    };
    other.unwrap_or_else(|| of(value))
}

fn timestamp(time: jiff::Timestamp) -> Value {
    of(json!({ "seconds": time.as_second(), "nanos": time.subsec_nanosecond() }))
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(is) => !is,
        Value::Number(number) => number.as_i64() == Some(0),
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(_) => false,
    }
}

fn snake_case(name: &str) -> String {
    let mut snake = String::with_capacity(name.len() + 4);
    for letter in name.chars() {
        // A name that starts with a capital letter is not a field of the API, such as "Result".
        if letter.is_ascii_uppercase() && !snake.is_empty() {
            snake.push('_');
            snake.push(letter.to_ascii_lowercase());
        } else {
            snake.push(letter);
        }
    }
    snake
}
