//! What requests may hold: the same tables check them and describe them.

use serde::de::DeserializeOwned;

/// A body, or the parameters of a query: an object with known properties.
pub trait ObjectSchema: DeserializeOwned {
    /// Absent and `null` are the same.
    const PROPERTIES: &'static [Property];
    /// What must be there, or the request is refused as malformed.
    const REQUIRED: &'static [&'static str] = &[];
    /// What the operation cannot do without, and misses in words of its own.
    const NEEDED: &'static [&'static str] = &[];
    /// The largest body that is read, in bytes.
    const MAX_BYTES: usize = super::body::MAX_BODY;
    /// Whether no body at all stands for an empty object.
    const MAY_BE_ABSENT: bool = false;

    /// What the properties ask of each other, as further keywords of JSON Schema.
    fn condition() -> serde_json::Value {
        serde_json::Value::Null
    }
}

/// A property's name, its type, and what it is for.
pub type Property = (&'static str, PropertyType, &'static str);

/// A property's type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PropertyType {
    Text,
    /// A 64-bit number: a string, as Headscale writes it, or a JSON number.
    Number,
    Flag,
    /// RFC 3339.
    Time,
    /// Text that the operation reads further.
    Formed(&'static TextFormat),
    /// A list of such texts.
    AllFormed(&'static TextFormat),
    /// A list of objects with these properties.
    Objects(&'static [Property]),
    /// An object whose names and values the operation checks.
    Map,
}

/// How a text has to look. Operations check it with their own parsers, whose words say more;
/// `tools/api-test` compares the two.
#[derive(Debug, PartialEq, Eq)]
pub struct TextFormat {
    /// A regular expression as JSON Schema has them.
    pub pattern: &'static str,
    /// In characters.
    pub longest: Option<usize>,
    /// What no expression can say.
    pub format: Option<&'static str>,
    pub example: &'static str,
}

const fn form(pattern: &'static str, example: &'static str) -> TextFormat {
    TextFormat { pattern, longest: None, format: None, example }
}

/// The digits of the largest id that is taken: every number that is as long fits into 64 bits.
pub const MAX_ID_DIGITS: usize = 19;

pub static USER_NAME: TextFormat =
    TextFormat { longest: Some(254), ..form(r#"^[^\s\x00-\x1f\x7f-\x9f"\\/]*[^\s\x00-\x1f\x7f-\x9f"\\/@]$"#, "alice") };
pub static NODE_NAME: TextFormat = form("^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$", "laptop");
pub static ANY_TEXT: TextFormat = form("", "");
pub static TAG: TextFormat = form(r"^tag:[A-Za-z][^\s\x00-\x1f\x7f-\x9f]*$", "tag:server");
pub static AUTH_ID: TextFormat = form("^hskey-authreq-[0-9a-f]{24}$", "hskey-authreq-0123456789abcdef01234567");
pub static ROLE: TextFormat = form("^(admin|network-admin|auditor|read-only)?$", "auditor");
pub static KEY_OWNER: TextFormat =
    TextFormat { longest: Some(64), ..form(r"^[^\x00-\x1f\x7f-\x9f]*$", "backup script") };
pub static PASSPHRASE: TextFormat = form(r"^[\s\S]{8,}$", "four words and a number 7");
pub static PRIVATE_KEY: TextFormat =
    form("^privkey:[0-9a-f]{64}$", "privkey:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef");
pub static PREFIX: TextFormat =
    TextFormat { format: Some("cidr"), ..form("^[0-9A-Fa-f:.]+/[0-9]{1,3}$", "10.0.0.0/8") };
pub static POLICY: TextFormat = TextFormat {
    format: Some("policy"),
    ..form("", r#"{"acls": [{"action": "accept", "src": ["*"], "dst": ["*:*"]}]}"#)
};
