//! Reads JSON request bodies.
//!
//! As in Headscale's API, invalid JSON is 400, an oversized body is 413, and an unknown property or a value of the
//! wrong type is 422. Serde stops at the first error, so a body is first checked against the schema derived from its
//! type, which reports the first invalid fields with their values and counts the rest. That pass also drops nulls and
//! accepts `snake_case` names.

use super::request::{RFC_3339, camel_case, parse_timestamp};
use super::schema;
use crate::Options;
use crate::auth::request_limits;
use crate::rest::problem::ApiError;
use axum::extract::{FromRequest, Request};
use futures::future::BoxFuture;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use quorumscale_admin::error::{ErrorKind, OperationError};
use quorumscale_admin::error_text::{MAX_EXAMPLES, scrub_value};
use quorumscale_util::{json_size, text_file};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

/// The default limit on a request body, in bytes.
pub const MAX_BODY: usize = 1 << 20;
/// The limit on a body with a policy. Escaping the text as a JSON string can double its size.
pub const MAX_POLICY_BODY: usize = 2 * quorumscale_policy::MAX_TEXT + MAX_BODY;

/// How much of an oversized body is drained so that the client receives the error response.
const MAX_DISCARD: usize = 64 << 20;
/// The time limit for draining an oversized body.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(5);

/// Extracts a JSON object of at most `LIMIT` bytes.
pub struct Body<T, const LIMIT: usize = MAX_BODY>(pub T);

impl<T: DeserializeOwned + JsonSchema, const LIMIT: usize, S: Send + Sync> FromRequest<S> for Body<T, LIMIT> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _state: &S) -> Result<Self, ApiError> {
        Ok(Self(typed(read_object(schema::of::<T>, LIMIT, None, request).await?)?))
    }
}

/// Extracts a [`Body`], treating a missing one as `{}`.
pub struct OptionalBody<T>(pub T);

impl<T: DeserializeOwned + JsonSchema, S: Send + Sync> FromRequest<S> for OptionalBody<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _state: &S) -> Result<Self, ApiError> {
        Ok(Self(typed(read_object(schema::of::<T>, MAX_BODY, Some("{}"), request).await?)?))
    }
}

/// Reads and validates a body. The result is boxed, so that each type of body adds little code.
fn read_object(
    schema: fn() -> Value,
    limit: usize,
    default: Option<&'static str>,
    request: Request,
) -> BoxFuture<'static, Result<Value, OperationError>> {
    Box::pin(async move {
        let schema = schema();
        match &*read(&schema, limit, request).await? {
            "" => validate(&schema, default.ok_or_else(|| OperationError::bad_request("request body is required"))?),
            text => validate(&schema, text),
        }
    })
}

/// Reads a raw body of at most `limit` bytes.
pub(crate) async fn read_up_to(limit: usize, request: Request) -> Result<bytes::Bytes, OperationError> {
    let cluster = request.extensions().get::<Arc<Options>>().map(|options| &options.cluster);
    let tailnet = cluster.filter(|cluster| !cluster.is_operator()).map(|cluster| cluster.tailnet());
    let path = request.extensions().get::<axum::extract::MatchedPath>().filter(|_| tailnet.is_some());
    let is_removal =
        path.is_some_and(|path| request_limits::is_removal(&(path.as_str().into(), request.method().clone())));
    let mut body = request.into_body();
    match Limited::new(&mut body, limit).collect().await {
        Ok(body) => {
            let bytes = body.to_bytes();
            request_limits::admit_body(tailnet, bytes.len(), is_removal).await.map(|()| bytes)
        }
        Err(error) if error.is::<LengthLimitError>() => {
            // A timeout is harmless: the client sees a closed connection instead of the error.
            let _ = tokio::time::timeout(DISCARD_TIMEOUT, discard(body)).await;
            let text = format!("request body is too large (the limit is {limit} bytes)");
            Err(OperationError::new(ErrorKind::TooLarge, text))
        }
        Err(error) => Err(OperationError::bad_request("reading request body").because(error)),
    }
}

/// Reads the body of a request, which may exceed `limit` if its schema has a policy.
async fn read(schema: &Value, limit: usize, request: Request) -> Result<String, OperationError> {
    let has_policy = schema["properties"].get("policy").is_some();
    let bytes = match has_policy {
        true => read_up_to(limit.max(MAX_POLICY_BODY), request).await.map_err(with_policy_size_hint)?,
        false => read_up_to(limit, request).await?,
    };
    let text = text_file::decode(bytes).map_err(not_json)?;
    json_size::check(text.as_bytes(), json_size::MAX_VALUES)
        .map_err(|error| OperationError::new(ErrorKind::TooLarge, error.to_string()))?;
    Ok(text)
}

/// Reads a JSON body that is not an object with named fields.
pub(crate) async fn read_json(limit: usize, request: Request) -> Result<serde_json::Result<Value>, OperationError> {
    let parsed = serde_json::from_str(&read(&Value::Null, limit, request).await?);
    match parsed.as_ref().ok().and_then(|value| super::bounds::excess(&Value::Null, value)) {
        Some(excess) => Err(OperationError::bad_request(format!("a value in the request body {excess}"))),
        None => Ok(parsed),
    }
}

/// Adds advice on shrinking the policy to a 413 error. Returns other errors unchanged.
pub fn with_policy_size_hint(error: OperationError) -> OperationError {
    const HINT: &str = "shorten the policy by removing comments and whitespace, or by replacing repeated entries \
                        with groups and tags";
    if error.kind() == ErrorKind::TooLarge { error.because(HINT) } else { error }
}

/// Drains a body. A client that is still sending when the connection closes would lose the response.
async fn discard(mut body: axum::body::Body) {
    let mut left = MAX_DISCARD;
    while left > 0 {
        let Some(Ok(frame)) = body.frame().await else { return };
        left = left.saturating_sub(frame.data_ref().map_or(0, bytes::Bytes::len));
    }
}

pub(super) fn typed<T: DeserializeOwned>(value: Value) -> Result<T, OperationError> {
    serde_json::from_value(value).map_err(unreadable)
}

fn not_json(error: impl Display) -> OperationError {
    OperationError::bad_request("request body is not valid JSON").because(error)
}

fn unreadable(error: serde_json::Error) -> OperationError {
    OperationError::invalid().because(error)
}

/// Returns the body in the form that serde reads. It is not generic, so that it is compiled only once.
fn validate(schema: &Value, text: &str) -> Result<Value, OperationError> {
    let value = serde_json::from_str(text).map_err(not_json)?;
    let Value::Object(object) = value else {
        return Err(OperationError::invalid().at(
            "body",
            format!("body: expected an object, got {}", preview("", &value)),
            value,
        ));
    };
    let mut errors = FieldErrors::default();
    let is_given = |name: &str| object.iter().any(|(given, value)| camel_case(given) == name && !value.is_null());
    let missing: Vec<_> = schema::required(schema).filter(|name| !is_given(name)).collect();
    let valid = normalize(schema, "", object, &mut errors);
    for name in missing {
        errors.add("body".into(), format!("expected required property {name} to be present"), Value::Null);
    }
    if errors.listed.is_empty() { Ok(valid.into()) } else { Err(errors.into()) }
}

/// The invalid fields of a body.
#[derive(Default)]
struct FieldErrors {
    /// The location, message and value of the first errors.
    listed: Vec<(String, String, Value)>,
    omitted: usize,
    /// The valid properties of list items that have an unexpected one.
    expected: BTreeSet<String>,
}

impl FieldErrors {
    fn add(&mut self, location: String, message: String, value: Value) {
        match self.listed.len() < MAX_EXAMPLES {
            true => self.listed.push((location, message, value)),
            false => self.omitted += 1,
        }
    }
}

impl From<FieldErrors> for OperationError {
    fn from(FieldErrors { listed, omitted, expected }: FieldErrors) -> Self {
        let error =
            listed.into_iter().fold(Self::invalid(), |error, (at, message, value)| error.at(at, message, value));
        let more = (omitted > 0).then(|| format!("and {omitted} more"));
        let expected = (!expected.is_empty())
            .then(|| format!("the properties of an item are {}", Vec::from_iter(expected).join(", ")));
        more.into_iter().chain(expected).fold(error, Self::because)
    }
}

/// Returns the valid properties of the object at `path` in the form that serde reads, and adds the others to `errors`.
fn normalize(schema: &Value, path: &str, object: Map<String, Value>, errors: &mut FieldErrors) -> Map<String, Value> {
    let mut valid = Map::new();
    for (name, mut value) in object {
        let (field, name) = (camel_case(&name), format!("{path}{}", shorten(&name)));
        let Some(schema) = schema["properties"].get(&field) else {
            if !path.is_empty() && errors.expected.is_empty() {
                errors.expected.extend(schema["properties"].as_object().into_iter().flat_map(Map::keys).cloned());
            }
            errors.add(format!("body.{name}"), format!("{name}: unexpected property"), value);
            continue;
        };
        if value.is_null() {
            value = schema["x-null-means"].clone();
        }
        if value.is_null() {
            continue;
        }
        convert_ids(&schema["items"], &mut value);
        if let Some(excess) = super::bounds::excess(schema, &value) {
            errors.add(format!("body.{name}"), format!("{name}: {excess}"), Value::Null);
            continue;
        }
        if let Some(expected) = mismatch(schema, &value) {
            let message = format!("{name}: expected {expected}, got {}", preview(&name, &value));
            errors.add(format!("body.{name}"), message, value);
            continue;
        }
        if let Some(time) = clamped_time(schema, &value) {
            value = time;
        }
        match (schema::type_of(schema), value.as_number().and_then(integer)) {
            ("string", Some(whole)) => value = whole.to_string().into(),
            _ => convert_integers(schema, &mut value),
        }
        for (n, item) in value.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut).enumerate() {
            *item = normalize(&schema["items"], &format!("{name}[{n}]."), std::mem::take(item), errors);
        }
        valid.insert(field, value);
    }
    valid
}

/// Turns numbers such as `7.0` into integers where the schema has one, also in nested objects.
fn convert_integers(schema: &Value, value: &mut Value) {
    if let Some(whole) = value.as_number().and_then(integer).filter(|_| schema::type_of(schema) == "integer") {
        *value = whole.into();
    }
    for (name, nested) in value.as_object_mut().filter(|_| schema["properties"].is_object()).into_iter().flatten() {
        convert_integers(&schema["properties"][name.as_str()], nested);
    }
}

/// Converts the numbers in a list of IDs to strings.
fn convert_ids(item_schema: &Value, list: &mut Value) {
    let has_ids = item_schema["format"] == "uint64" && schema::type_of(item_schema) == "string";
    for item in list.as_array_mut().filter(|_| has_ids).into_iter().flatten() {
        if let Some(whole) = item.as_number().and_then(integer) {
            *item = whole.to_string().into();
        }
    }
}

/// Returns a description of the expected type if `value` does not match it. Types that are not listed here are left to
/// serde.
fn mismatch(schema: &Value, value: &Value) -> Option<&'static str> {
    let is_list_of = |is_item: fn(&Value) -> bool| value.as_array().is_some_and(|items| items.iter().all(is_item));
    let (is_valid, expected) = match (schema::type_of(schema), schema::type_of(&schema["items"])) {
        ("string", _) if schema["format"] == "uint64" => {
            (value.is_string() || value.as_number().and_then(integer).is_some(), "a number as a string")
        }
        ("string", _) if schema["format"] == "date-time" => {
            (value.as_str().and_then(parse_timestamp).is_some(), RFC_3339)
        }
        ("string", _) => (value.is_string(), "a string"),
        ("boolean", _) => (value.is_boolean(), "true or false"),
        ("object", _) => (value.is_object(), "an object"),
        ("array", "string") => (is_list_of(Value::is_string), "a list of strings"),
        ("array", "object") => (is_list_of(Value::is_object), "a list of objects"),
        _ => return None,
    };
    (!is_valid).then_some(expected)
}

/// Returns the replacement for a valid timestamp that is too late for serde to read.
pub(super) fn clamped_time(schema: &Value, value: &Value) -> Option<Value> {
    let is_unreadable = |text: &&str| schema["format"] == "date-time" && text.parse::<jiff::Timestamp>().is_err();
    value.as_str().filter(is_unreadable).and_then(parse_timestamp).map(|time| time.to_string().into())
}

/// Converts a JSON number to an unsigned 64-bit integer, if it is one. As in JSON Schema, `7.0` equals `7`.
fn integer(number: &serde_json::Number) -> Option<u64> {
    /// The smallest float above `u64::MAX`.
    const TOO_LARGE: f64 = 18_446_744_073_709_551_616.0;
    // Parsing a float may be off by one bit, which gives a large integer a fractional part.
    let is_integer = |float: &f64| (float - float.round()).abs() <= float * f64::EPSILON;
    let float = number.as_f64().filter(|float| is_integer(float) && (0.0..TOO_LARGE).contains(float));
    number.as_u64().or_else(|| float.map(|float| float.round() as u64))
}

/// Formats the value of a field for an error message.
fn preview(name: &str, value: &Value) -> String {
    shorten(&scrub_value(name, value.clone()).to_string())
}

fn shorten(text: &str) -> String {
    /// The maximum number of characters to show.
    const MAX_CHARS: usize = 80;
    match text.char_indices().nth(MAX_CHARS) {
        Some((cut, _)) => format!("{}…", &text[..cut]),
        None => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse<T: DeserializeOwned + JsonSchema>(text: &str) -> Result<T, OperationError> {
        typed(validate(&schema::of::<T>(), text)?)
    }

    #[tokio::test]
    async fn values_are_counted_after_decoding() {
        let read_utf_16 = |text: &str| {
            let bytes: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
            read_json(MAX_BODY, Request::new(bytes.into()))
        };
        // One of this character's two bytes is a quotation mark in ASCII.
        assert_eq!(read_utf_16(r#"["•"]"#).await.unwrap().unwrap(), serde_json::json!(["•"]));
        let long = format!(r#"["•"{}]"#, ",0".repeat(2 * json_size::MAX_VALUES));
        assert!(read_utf_16(&long).await.unwrap_err().kind() == ErrorKind::TooLarge);
    }

    #[test]
    fn integer_fields_accept_whole_floats() {
        #[derive(serde::Deserialize, JsonSchema)]
        struct Lifetime {
            days: Option<u32>,
        }
        assert_eq!(parse::<Lifetime>(r#"{"days": 7.0}"#).unwrap().days, Some(7));
        assert!(parse::<Lifetime>(r#"{"days": 7.5}"#).is_err());
    }

    #[test]
    fn last_day_of_year_9999_is_clamped() {
        #[derive(serde::Deserialize, JsonSchema)]
        struct Key {
            #[schemars(with = "quorumscale_admin::formats::Time")]
            expiration: Option<jiff::Timestamp>,
        }
        let read = |text: &str| parse::<Key>(&format!(r#"{{"expiration": "{text}"}}"#));
        for text in ["9999-12-31T00:00:00Z", "9999-12-31T23:59:59.999Z", "9999-12-31T23:59:59+02:00"] {
            assert_eq!(read(text).unwrap().expiration.unwrap().to_string(), "9999-12-30T22:00:00Z", "{text}");
        }
        for text in ["9999-12-31T23:59:59-10:00", "9999-12-32T00:00:00Z", "9999-12-31"] {
            assert!(read(text).is_err(), "{text}");
        }
    }

    #[test]
    fn integers_may_have_a_decimal_point() {
        let read = |text: &str| integer(&serde_json::from_str(text).unwrap());
        for text in ["0", "7", "7.0", "2251799813685247.0", "18446744073709551615"] {
            assert_eq!(read(text), text.trim_end_matches(".0").parse().ok());
        }
        for text in ["7.5", "7.0001", "1000000000.5", "-1", "-1.0", "1e30"] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
