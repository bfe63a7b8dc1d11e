//! OAuth scopes for the API, using Tailscale's names.

use serde::{Deserialize, Serialize};

/// The maximum length of a scope. Tailscale's longest scope is 30 characters.
const MAX_LENGTH: usize = 64;

/// The suffix of read-only scopes.
const READ: &str = ":read";

/// An OAuth client permission, such as `auth_keys` or its read-only form `auth_keys:read`. Unknown scopes are accepted,
/// because tools written for Tailscale's API may request them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Scope(String);

/// An invalid [`Scope`]. A scope must be one word, because requests separate scopes with spaces (RFC 6749, section
/// 3.3).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid scope: expected one word of at most {MAX_LENGTH} characters, such as auth_keys")]
pub struct ScopeError(pub String);

impl Scope {
    /// The scopes that this server's operations require. Each also has a `:read` form.
    pub const ASKED_FOR: [&str; 14] = [
        "auth_keys",
        "oauth_keys",
        "federated_keys",
        "devices:core",
        "devices:routes",
        "devices:posture_attributes",
        "policy_file",
        "dns",
        "feature_settings",
        "services",
        "users",
        "webhooks",
        "log_streaming",
        "logs:configuration",
    ];

    /// Returns the scope as a string.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns true if this scope grants `wanted`. `all` grants everything, `all:read` grants every read-only scope,
    /// and any other scope grants itself and its read-only form.
    pub fn gives(&self, wanted: &str) -> bool {
        match self.0.as_str() {
            "all" => true,
            "all:read" => wanted.ends_with(READ),
            own => own == wanted || wanted.strip_suffix(READ) == Some(own),
        }
    }

    /// Returns true if the scope grants access to any operation on this server.
    pub fn is_of_use(&self) -> bool {
        let area = self.0.strip_suffix(READ).unwrap_or(&self.0);
        ["all", "tailnets", "device_invites"].contains(&area) || Self::ASKED_FOR.contains(&area)
    }

    /// Returns true if the scope allows creating keys or nodes, which need tags as their owner.
    pub fn needs_tags(&self) -> bool {
        ["auth_keys", "devices:core"].contains(&self.as_str())
    }
}

impl std::str::FromStr for Scope {
    type Err = ScopeError;
    fn from_str(text: &str) -> Result<Self, ScopeError> {
        let is_word = text.bytes().all(|b| b.is_ascii_graphic() && b != b'"' && b != b'\\');
        if is_word && (1..=MAX_LENGTH).contains(&text.len()) {
            Ok(Self(text.into()))
        } else {
            Err(ScopeError(text.into()))
        }
    }
}

impl TryFrom<String> for Scope {
    type Error = ScopeError;
    fn try_from(text: String) -> Result<Self, ScopeError> {
        text.parse()
    }
}

impl From<Scope> for String {
    fn from(scope: Scope) -> String {
        scope.0
    }
}

impl std::fmt::Display for Scope {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scope_grants_expected_access() {
        let gives = |own: &str, wanted: &str| own.parse::<Scope>().unwrap().gives(wanted);
        for (own, wanted, expected) in [
            ("auth_keys", "auth_keys", true),
            ("auth_keys", "auth_keys:read", true),
            ("auth_keys:read", "auth_keys", false),
            ("devices:core", "devices:core:read", true),
            ("devices:core", "devices:routes", false),
            ("devices:core:read", "auth_keys:read", false),
            ("all", "policy_file", true),
            ("all:read", "policy_file:read", true),
            ("all:read", "policy_file", false),
            ("all:read", "all", false),
            ("dns", "dns", true),
        ] {
            assert_eq!(gives(own, wanted), expected, "{own} and {wanted}");
        }
    }

    #[test]
    fn scope_must_be_one_word() {
        for text in ["", "a b", "a\"b", "ä", &"x".repeat(65)] {
            assert_eq!(text.parse::<Scope>(), Err(ScopeError(text.into())));
        }
        let is_of_use = |text: &str| text.parse::<Scope>().unwrap().is_of_use();
        assert!(is_of_use("all:read") && is_of_use("devices:core:read") && !is_of_use("auth-keys"));
    }
}
