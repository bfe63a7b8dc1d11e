//! Reads JSON bodies, and says precisely what is wrong with them.
//!
//! An operation's body is an object with known properties ([`ObjectSchema`]). A body
//! that is no JSON is 400, one that is too large 413, and one with an unknown
//! property or a value of the wrong type 422 with every fault named, as
//! Headscale's API does it.

use super::problem::ApiError;
use super::request::camel_case;
use super::schema::{ObjectSchema, Property, PropertyType};
use axum::extract::{FromRequest, Request};
use axum::http::StatusCode;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use serde_json::{Map, Value};
use std::time::Duration;

/// The largest body that is read, in bytes: a policy is the largest thing that
/// is sent, and every replica keeps it in its log.
pub const MAX_BODY: usize = 1 << 20;

/// How much of a body that is too large is read and thrown away, so that its
/// sender sees the answer.
const MAX_DISCARD: usize = 64 << 20;
/// How long that may take.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(5);

/// A checked body.
pub struct Body<T>(pub T);

impl<T: ObjectSchema, S: Send + Sync> FromRequest<S> for Body<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _state: &S) -> Result<Self, ApiError> {
        let bytes = read_up_to(T::MAX_BYTES, request).await?;
        parse(&bytes).map(Self)
    }
}

/// A body of at most so many bytes, whatever it holds.
pub async fn read_up_to(limit: usize, request: Request) -> Result<bytes::Bytes, ApiError> {
    let mut body = request.into_body();
    match Limited::new(&mut body, limit).collect().await {
        Ok(body) => Ok(body.to_bytes()),
        Err(error) if error.is::<LengthLimitError>() => {
            // Whoever gives up only takes longer to see that its connection is gone.
            let _ = tokio::time::timeout(DISCARD_TIMEOUT, discard(body)).await;
            let text = format!("request body is too large: at most {limit} bytes are read");
            Err(ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, text))
        }
        Err(error) => Err(ApiError::bad_request("reading request body").because(error)),
    }
}

/// Reads on without keeping anything: a client that is still sending when the
/// connection is closed loses the answer with it.
async fn discard(mut body: axum::body::Body) {
    let mut left = MAX_DISCARD;
    while left > 0 {
        let Some(Ok(frame)) = body.frame().await else { return };
        left = left.saturating_sub(frame.data_ref().map_or(0, bytes::Bytes::len));
    }
}

fn parse<T: ObjectSchema>(bytes: &[u8]) -> Result<T, ApiError> {
    if bytes.is_empty() && !T::MAY_BE_ABSENT {
        return Err(ApiError::bad_request("request body is required"));
    }
    let value: Value = if bytes.is_empty() {
        Value::Object(Map::new())
    } else {
        // Programs on Windows send files with it.
        let text = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
        serde_json::from_slice(text)
            .map_err(|error| ApiError::bad_request("request body is not valid JSON").because(error))?
    };
    let object = check::<T>(value)?;
    // `check` has looked at everything that could be wrong here.
    serde_json::from_value(Value::Object(object)).map_err(|error| invalid().because(error))
}

fn invalid() -> ApiError {
    ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, "validation failed")
}

/// The object with its known properties in the form that `T` reads, or all its faults.
fn check<T: ObjectSchema>(value: Value) -> Result<Map<String, Value>, ApiError> {
    let Value::Object(object) = value else {
        return Err(invalid().at("body", format!("body: expected an object, got {}", shown(&value)), value));
    };
    let mut faults = Vec::new();
    let good = check_properties(T::PROPERTIES, "", object, &mut faults);
    for name in T::REQUIRED {
        if !good.contains_key(*name) && !faults.iter().any(|(at, ..)| at == &format!("body.{name}")) {
            faults.push(("body".into(), format!("expected required property {name} to be present"), Value::Null));
        }
    }
    if faults.is_empty() {
        return Ok(good);
    }
    Err(faults.into_iter().fold(invalid(), |error, (at, message, value)| error.at(at, message, value)))
}

/// Returns the valid properties of an object at `path`, and adds the place, message and value of the others to `faults`.
fn check_properties(
    properties: &[Property],
    path: &str,
    object: Map<String, Value>,
    faults: &mut Vec<(String, String, Value)>,
) -> Map<String, Value> {
    let mut good = Map::new();
    for (name, value) in object {
        let (known, name) = (camel_case(&name), format!("{path}{name}"));
        let Some((_, kind, _)) = properties.iter().find(|(name, ..)| *name == known) else {
            faults.push((format!("body.{name}"), format!("{name}: unexpected property"), value));
            continue;
        };
        match (convert(*kind, &value), kind) {
            (Ok(Some(Value::Array(items))), PropertyType::Objects(inner)) => {
                let items = items.iter().filter_map(Value::as_object).cloned().enumerate();
                good.insert(
                    known,
                    items.map(|(n, item)| check_properties(inner, &format!("{name}[{n}]."), item, faults)).collect(),
                );
            }
            (Ok(value), _) => good.extend(value.map(|value| (known, value))),
            (Err(expected), _) => {
                faults.push((
                    format!("body.{name}"),
                    format!("{name}: expected {expected}, got {}", shown(&value)),
                    value,
                ));
            }
        }
    }
    good
}

/// The value as `kind`; `None` for null; else what was expected.
fn convert(kind: PropertyType, value: &Value) -> Result<Option<Value>, &'static str> {
    match (kind, value) {
        (_, Value::Null) => Ok(None),
        (PropertyType::Text | PropertyType::Formed(_) | PropertyType::Number, Value::String(_))
        | (PropertyType::Flag, Value::Bool(_)) => Ok(Some(value.clone())),
        (PropertyType::Number, Value::Number(number)) if whole(number).is_some() => {
            Ok(whole(number).map(Value::String))
        }
        (PropertyType::Time, Value::String(text)) if text.parse::<jiff::Timestamp>().is_ok() => Ok(Some(value.clone())),
        (PropertyType::AllFormed(_), Value::Array(items)) if items.iter().all(Value::is_string) => {
            Ok(Some(value.clone()))
        }
        (PropertyType::Text | PropertyType::Formed(_), _) => Err("a string"),
        (PropertyType::Number, _) => Err("a number as a string"),
        (PropertyType::Flag, _) => Err("true or false"),
        (PropertyType::Time, _) => Err("a time as in RFC 3339 (2027-01-02T03:04:05Z)"),
        (PropertyType::AllFormed(_), _) => Err("a list of strings"),
        (PropertyType::Objects(_), Value::Array(items)) if items.iter().all(Value::is_object) => {
            Ok(Some(value.clone()))
        }
        (PropertyType::Objects(_), _) => Err("a list of objects"),
        (PropertyType::Map, Value::Object(_)) => Ok(Some(value.clone())),
        (PropertyType::Map, _) => Err("an object"),
    }
}

/// A number of 64 bits as text; `7.0` is the same as `7`, as in JSON Schema.
fn whole(number: &serde_json::Number) -> Option<String> {
    /// The first float above all such numbers.
    const TOO_LARGE: f64 = 18_446_744_073_709_551_616.0;
    // What is read as a float may be off by its last bit, which in a large one is a part of the whole.
    let is_whole = |float: &f64| (float - float.round()).abs() <= float * f64::EPSILON;
    let float = number.as_f64().filter(|float| is_whole(float) && (0.0..TOO_LARGE).contains(float));
    number.as_u64().or_else(|| float.map(|float| float.round() as u64)).map(|whole| whole.to_string())
}

/// The value, short enough for a message.
fn shown(value: &Value) -> String {
    /// More of a wrong value does not make a message clearer.
    const SHOWN: usize = 80;
    let text = value.to_string();
    match text.char_indices().nth(SHOWN) {
        Some((cut, _)) => format!("{}…", &text[..cut]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_whole_number_may_be_written_with_a_point() {
        let read = |text: &str| whole(&serde_json::from_str(text).unwrap());
        for text in ["0", "7", "7.0", "2251799813685247.0", "18446744073709551615"] {
            assert_eq!(read(text).as_deref(), Some(text.trim_end_matches(".0")));
        }
        for text in ["7.5", "7.0001", "1000000000.5", "-1", "-1.0", "1e30"] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
