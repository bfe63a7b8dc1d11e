//! The formats of request fields, for use as `#[schemars(with = "formats::Tag")]`.
//!
//! Patterns and lengths only document a field. Handlers validate it with their own parsers, which give better errors,
//! and `tests/api/run` checks that the two agree.

use crate::error::OperationError;
use quorumscale_state::{PostureName, PostureValue, ServiceSpec};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Value, json};
use std::borrow::Cow;
use std::str::FromStr;

/// The maximum length of an ID. Every number with this many digits fits in 64 bits.
pub const MAX_ID_DIGITS: usize = 19;

/// Declares a marker type for each schema. The type is `string` unless the schema names another.
macro_rules! formats {
    ($($(#[$doc:meta])* $name:ident $schema:tt)*) => {$(
        $(#[$doc])*
        pub enum $name {}

        impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn inline_schema() -> bool {
                true
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                let mut schema = json_schema!($schema);
                schema.ensure_object().entry("type").or_insert("string".into());
                schema
            }
        }
    )*};
}

formats! {
    /// A 64-bit number. Headscale sends it as a string; a JSON number is converted to one.
    Id {"type": ["string", "integer"], "format": "uint64", "pattern": digits(1), "minimum": 0, "maximum": MAX_ID}
    /// An [`Id`], or an empty string for none.
    IdOrEmpty {"type": ["string", "integer"], "format": "uint64", "pattern": digits(0), "minimum": 0, "maximum": MAX_ID}
    Time {"format": "date-time"}
    Duration {"pattern": "^(0|([0-9]+y)?([0-9]+w)?([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?)$"}
    Limit {"pattern": "^([1-9][0-9]{0,2}|1000)$", "examples": ["100"]}
    UserName {
        "pattern": r#"^[^\s\x00-\x1f\x7f-\x9f"\\/]*[^\s\x00-\x1f\x7f-\x9f"\\/@]$"#,
        "maxLength": 254,
        "examples": ["alice"],
    }
    NodeName {"pattern": "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$", "examples": ["laptop"]}
    Tag {"pattern": r"^tag:[A-Za-z][^\s\x00-\x1f\x7f-\x9f]*$", "examples": ["tag:server"]}
    AuthId {"pattern": r"^\s*(https?://[a-z0-9.:/]+/)?(hskey-authreq-)?[0-9a-f]{24}\s*$", "examples": ["hskey-authreq-0123456789abcdef01234567"]}
    Role {"pattern": "^(admin|network-admin|auditor|read-only)?$", "examples": ["auditor"]}
    KeyOwner {"pattern": r"^[^\x00-\x1f\x7f-\x9f]*$", "maxLength": 64, "examples": ["backup script"]}
    Passphrase {"pattern": r"^[\s\S]{8,}$", "examples": ["four words and a number 7"]}
    PrivateKey {"pattern": "^privkey:[0-9a-f]{64}$", "examples": [format!("privkey:{}", "0123456789abcdef".repeat(4))]}
    AttributeName {"pattern": "^custom:[A-Za-z0-9_:]+$", "maxLength": PostureName::MAX_LENGTH, "examples": ["custom:oncall"]}
    /// `integer` is the first type, because `body` would check the value against `string` or `boolean` only.
    AttributeValue {
        "type": ["integer", "string", "boolean"],
        "minimum": -PostureValue::MAX_NUMBER,
        "maximum": PostureValue::MAX_NUMBER,
        "pattern": "^[ -~]*$",
        "maxLength": PostureValue::MAX_LENGTH,
    }
    AttributeComment {"pattern": r"^[^\x00-\x1f\x7f-\x9f]*$", "maxLength": 200}
    ServiceName {"pattern": "^svc:[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$", "examples": ["svc:web"]}
    ServiceNameOrLabel {"pattern": "^(svc:)?[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$", "examples": ["svc:web"]}
    /// A port or a range such as `tcp:443` or `udp:50-60`, or `do-not-validate`.
    ServicePort {"format": "port-range", "examples": ["tcp:443"]}
    ServiceComment {"pattern": r"^[^\x00-\x1f\x7f-\x9f]*$", "maxLength": ServiceSpec::MAX_COMMENT}
    ServiceDisplayName {"pattern": r"^[^\x00-\x1f\x7f-\x9f]*$", "maxLength": ServiceSpec::MAX_DISPLAY_NAME}
    Ipv4 {"format": "ipv4", "examples": ["100.64.8.1"]}
    Prefix {"format": "cidr", "pattern": "^[0-9A-Fa-f:.]+/[0-9]{1,3}$", "examples": ["10.0.0.0/8"]}
    Policy {"format": "policy", "examples": [r#"{"acls": [{"action": "accept", "src": ["*"], "dst": ["*:*"]}]}"#]}
}

const MAX_ID: u64 = 10_u64.pow(MAX_ID_DIGITS as u32) - 1;

fn digits(min: usize) -> String {
    format!("^[0-9]{{{min},{MAX_ID_DIGITS}}}$")
}

/// Returns the schema of a nonzero ID, for use in cross-field constraints.
pub fn nonzero_id() -> Value {
    json!({"type": ["string", "integer"], "pattern": "[1-9]", "minimum": 1})
}

/// An invalid ID.
#[derive(Debug, thiserror::Error)]
pub enum IdError {
    #[error("expected a number, got {0:?}")]
    Syntax(String),
    #[error("{0:?} is out of range")]
    Range(String),
}

/// Parses a decimal ID.
pub fn read_id<T: FromStr>(text: &str) -> Result<T, IdError> {
    if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(IdError::Syntax(text.into()));
    }
    text.parse().ok().filter(|_| text.len() <= MAX_ID_DIGITS).ok_or_else(|| IdError::Range(text.into()))
}

/// Parses a tag.
pub fn tag(text: &str) -> Result<quorumscale_state::Tag, OperationError> {
    quorumscale_util::typed::visible(text)
        .parse()
        .map_err(|error| OperationError::bad_request("invalid tag").because(format!("{error}, got {text:?}")))
}

/// Go's zero time, which Headscale prints for "never set".
pub const ZERO_TIME: &str = "0001-01-01T00:00:00Z";
