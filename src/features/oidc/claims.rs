//! Parses and validates the claims in ID tokens and UserInfo responses.

use quorumscale_config::Oidc;
use quorumscale_jwt::{self as jwt, RegisteredClaims};
use quorumscale_state::people::provider_id::provider_id;
use quorumscale_state::{ProviderUser, Time, user_name_fault};
use serde::Deserialize;
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// The maximum stored lengths of a name and of a picture URL.
const MAX_NAME: usize = 254;
const MAX_URL: usize = 2048;
/// The maximum length of a subject, from OpenID Connect Core. RFC 7519 sets no limit.
const MAX_SUBJECT: usize = 255;

/// The provider's claims about a user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Claims {
    pub issuer: String,
    pub subject: String,
    pub name: String,
    pub username: String,
    pub email: String,
    /// `None` if the claim is missing.
    pub email_verified: Option<bool>,
    /// The Google Workspace domain that manages the account (`hd`).
    pub hosted_domain: String,
    pub picture: String,
    /// `None` if the claim is missing.
    pub groups: Option<BTreeSet<String>>,
    /// Whether the UserInfo request failed, so that only the ID token's claims are available.
    pub is_partial: bool,
    /// Whether there was no ID token, so that only the UserInfo claims are available.
    pub lacks_id_token: bool,
    /// Whether the provider reported that it omitted the groups, as Entra ID does when there are too many.
    pub has_unlisted_groups: bool,
    /// When the token expires.
    pub expiry: Time,
}

/// The values that a token is validated against.
pub struct ExpectedClaims<'a> {
    pub issuer: &'a str,
    pub client_id: &'a str,
    /// `None` for a refreshed token, which does not need a nonce.
    pub nonce: Option<&'a str>,
    pub groups_claim: &'a str,
    pub now: Time,
}

/// A token has a valid signature but invalid claims.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClaimError {
    #[error("malformed claims: {0}")]
    Form(String),
    #[error(transparent)]
    Registered(jwt::ClaimError),
    #[error("audience {0:?} does not match oidc.client_id")]
    Audience(String),
    #[error("nonce does not match this login")]
    Nonce,
    #[error("subject is missing, too long, or belongs to another user")]
    Subject,
}

impl From<jwt::ClaimError> for ClaimError {
    fn from(error: jwt::ClaimError) -> Self {
        match error {
            // This message names the setting to check.
            jwt::ClaimError::Audience { claimed, .. } => Self::Audience(claimed),
            other => Self::Registered(other),
        }
    }
}

/// The payload of an ID token, apart from its [`RegisteredClaims`].
#[derive(Deserialize)]
struct Token {
    #[serde(default)]
    azp: Option<String>,
    #[serde(default)]
    nonce: String,
    #[serde(flatten)]
    profile: Profile,
}

/// The claims common to ID tokens and UserInfo responses. Optional claims of an unexpected type are treated as missing.
#[derive(Default, Deserialize)]
struct Profile {
    #[serde(default)]
    sub: String,
    #[serde(default)]
    name: Value,
    #[serde(default)]
    preferred_username: Value,
    #[serde(default)]
    email: Value,
    #[serde(default)]
    email_verified: Value,
    #[serde(default)]
    picture: Value,
    /// The names of aggregated and distributed claims (OpenID Connect Core, section 5.6.2).
    #[serde(default, rename = "_claim_names")]
    claims_elsewhere: Value,
    /// Signals omitted groups in tokens that are too small for `_claim_names`.
    #[serde(default)]
    hasgroups: Value,
    /// All other claims, including the groups claim, whose name is configurable.
    #[serde(flatten)]
    other: Map<String, Value>,
}

impl Profile {
    /// Returns the claim with this exact name, or else follows the name as a path. Namespaced claims are URLs, which
    /// contain dots themselves.
    fn claim(&self, name: &str) -> Option<&Value> {
        self.other.get(name).or_else(|| {
            let mut path = name.split('.');
            let outermost = self.other.get(path.next()?)?;
            path.try_fold(outermost, |value, key| value.get(key))
        })
    }
}

impl Claims {
    /// Parses and validates the payload of an ID token whose signature has been verified (OpenID Connect Core, section
    /// 3.1.3.7).
    pub fn of_id_token(content: &[u8], expected: &ExpectedClaims) -> Result<Self, ClaimError> {
        use subtle::ConstantTimeEq;
        let token: Token = serde_json::from_slice(content).map_err(|e| ClaimError::Form(e.to_string()))?;
        let RegisteredClaims { issuer, audience, expiry } =
            RegisteredClaims::validate(content, expected.issuer, expected.client_id, expected.now)?;
        if token.azp.as_ref().is_some_and(|client| !client.is_empty() && client != expected.client_id) {
            return Err(ClaimError::Audience(audience.join(" ")));
        }
        if expected
            .nonce
            .is_some_and(|nonce| nonce.is_empty() || !bool::from(token.nonce.as_bytes().ct_eq(nonce.as_bytes())))
        {
            return Err(ClaimError::Nonce);
        }
        let subject = token.profile.sub.clone();
        // A subject of only slashes and spaces would be empty in the provider ID.
        if subject.split('/').all(|part| part.trim().is_empty()) || subject.len() > MAX_SUBJECT {
            return Err(ClaimError::Subject);
        }
        let mut claims = Self { issuer, subject, expiry, ..Self::default() };
        claims.merge(&token.profile, expected.groups_claim);
        Ok(claims)
    }

    /// Merges a UserInfo response, whose claims take precedence. Fails if its subject differs (section 5.3.2).
    pub fn add_user_info(&mut self, content: &[u8], groups_claim: &str) -> Result<(), ClaimError> {
        let profile: Profile = serde_json::from_slice(content).map_err(|e| ClaimError::Form(e.to_string()))?;
        if profile.sub != self.subject {
            return Err(ClaimError::Subject);
        }
        self.merge(&profile, groups_claim);
        Ok(())
    }

    fn merge(&mut self, profile: &Profile, groups_claim: &str) {
        let put = |field: &mut String, value: &Value| {
            if let Some(text) = value.as_str().filter(|text| !text.is_empty()) {
                *field = text.into();
            }
        };
        put(&mut self.name, &profile.name);
        put(&mut self.username, &profile.preferred_username);
        put(&mut self.picture, &profile.picture);
        put(&mut self.hosted_domain, profile.claim("hd").unwrap_or(&Value::Null));
        let verified = parse_bool(&profile.email_verified);
        match profile.email.as_str().filter(|email| !email.is_empty()) {
            // A different address does not inherit the previous one's verification.
            Some(email) if !email.eq_ignore_ascii_case(&self.email) => {
                (self.email, self.email_verified) = (email.into(), verified);
            }
            Some(_) => self.email_verified = verified.or(self.email_verified),
            // A document without an address cannot vouch for another document's.
            None => self.email_verified = verified.filter(|verified| !verified).or(self.email_verified),
        }
        // An empty list in the UserInfo response does not override the groups in the ID token.
        if let Some(groups) = profile.claim(groups_claim).and_then(group_names)
            && (!groups.is_empty() || self.groups.is_none())
        {
            self.groups = Some(groups);
        }
        let is_signaled =
            parse_bool(&profile.hasgroups) == Some(true) || profile.claims_elsewhere.get(groups_claim).is_some();
        self.has_unlisted_groups =
            self.groups.as_ref().is_none_or(BTreeSet::is_empty) && (self.has_unlisted_groups || is_signaled);
    }

    /// Returns the user's groups, or `None` if these claims leave them unknown.
    pub fn known_groups(&self, rules: &Oidc) -> Option<&BTreeSet<String>> {
        static NO_GROUPS: BTreeSet<String> = BTreeSet::new();
        let is_entra = self.issuer.starts_with("https://login.microsoftonline.");
        // Many providers omit an empty claim. Some also leave out the whole profile when they refresh a token.
        let is_complete =
            !self.lacks_id_token && [&self.email, &self.username, &self.name].iter().any(|it| !it.is_empty());
        let is_omitted = is_entra || rules.omits_empty_groups.unwrap_or(is_complete);
        let implied = (is_omitted && !self.is_partial).then_some(&NO_GROUPS);
        self.groups.as_ref().or(implied).filter(|_| !self.has_unlisted_groups)
    }

    /// Returns the user's identity: the issuer and the subject.
    pub fn provider_id(&self) -> String {
        provider_id(&self.issuer, &self.subject)
    }

    /// Returns the email address if it is well-formed and either verified or exempt from verification.
    pub fn trusted_email(&self, rules: &Oidc) -> Option<&str> {
        let is_trusted = self.email_verified == Some(true) || !rules.email_verified_required;
        Some(self.email.as_str()).filter(|email| is_trusted && is_address(email))
    }

    /// Returns the trusted email address, or else a trusted username. Entra ID verifies only the latter.
    pub fn trusted_address(&self, rules: &Oidc) -> Option<&str> {
        self.trusted_email(rules).or(self.has_trusted_username(rules).then_some(&self.username))
    }

    fn has_trusted_username(&self, rules: &Oidc) -> bool {
        rules.usernames == quorumscale_config::Usernames::Trusted && is_address(&self.username)
    }

    /// Returns the profile to store. Values that are invalid or too long are left out or shortened, and logged.
    pub fn to_user(&self, rules: &Oidc) -> ProviderUser {
        let is_url = self.picture.len() <= MAX_URL
            && !self.picture.contains(char::is_control)
            && (self.picture.starts_with("https://") || self.picture.starts_with("http://"));
        let user = ProviderUser {
            provider_id: self.provider_id(),
            name: Some(self.username.clone())
                .filter(|name| is_name(name) || self.has_trusted_username(rules) && user_name_fault(name).is_none()),
            display_name: self.name.chars().filter(|c| !c.is_control()).take(MAX_NAME).collect(),
            email: self.trusted_email(rules).map(Into::into),
            profile_pic_url: if is_url { self.picture.clone() } else { String::new() },
            shares_name: false,
        };
        let altered = [
            ("preferred_username", !self.username.is_empty() && user.name.is_none()),
            ("name", user.display_name != self.name),
            ("email", !self.email.is_empty() && !is_address(&self.email)),
            ("picture", user.profile_pic_url != self.picture),
        ];
        let claims: Vec<_> =
            altered.into_iter().filter_map(|(claim, is_altered)| is_altered.then_some(claim)).collect();
        if !claims.is_empty() {
            tracing::warn!(who = user.provider_id, ?claims, "dropped or truncated claims that are invalid or too long");
        }
        user
    }
}

/// Returns true if a username satisfies both Headscale's rules for provider names and our own.
fn is_name(name: &str) -> bool {
    let has_valid_start = name.chars().next().is_some_and(char::is_alphabetic);
    let has_valid_chars = name.chars().all(|c| c.is_alphanumeric() || matches!(c, '-' | '.' | '_' | '@'));
    name.chars().count() >= 2
        && has_valid_start
        && has_valid_chars
        && name.matches('@').count() <= 1
        && user_name_fault(name).is_none()
}

/// Returns true if `text` has a single `@` between two nonempty parts, without whitespace, quotes or delimiters.
pub(super) fn is_address(text: &str) -> bool {
    let is_plain = |c: char| !c.is_whitespace() && !c.is_control() && !matches!(c, '"' | '\\' | '<' | '>' | ',' | '@');
    let parts = text.split_once('@');
    let is_part = |part: &str| !part.is_empty() && part.chars().all(is_plain);
    text.len() <= MAX_NAME && parts.is_some_and(|(local, domain)| is_part(local) && is_part(domain))
}

/// Parses a Boolean claim. Some providers send a string or a number, such as `"True"`, `1` or `"1"`. Unrecognized
/// strings and numbers count as false.
fn parse_bool(value: &Value) -> Option<bool> {
    const TRUE: [&str; 5] = ["true", "1", "yes", "t", "y"];
    match value {
        Value::Bool(flag) => Some(*flag),
        Value::Number(number) => Some(number.as_f64() == Some(1.0)),
        Value::String(text) if text.trim().is_empty() => None,
        Value::String(text) => Some(TRUE.iter().any(|form| text.trim().eq_ignore_ascii_case(form))),
        _ => None,
    }
}

/// Reads a groups claim: a list, a single name, or a map whose keys are the names (Zitadel).
fn group_names(value: &Value) -> Option<BTreeSet<String>> {
    let names: Vec<&str> = match value {
        Value::String(name) => vec![name.as_str()],
        Value::Array(names) => names.iter().map(Value::as_str).collect::<Option<_>>().or_else(|| {
            tracing::warn!("ignoring non-string entries in the groups claim");
            Some(names.iter().filter_map(Value::as_str).collect()).filter(|names: &Vec<_>| !names.is_empty())
        })?,
        Value::Object(map) => map.keys().map(String::as_str).collect(),
        _ => return None,
    };
    Some(names.into_iter().filter(|name| !name.is_empty()).map(Into::into).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn parses_boolean_claim_variants() {
        for value in
            [json!(true), json!("true"), json!("True"), json!(" TRUE "), json!(1), json!(1.0), json!("1"), json!("yes")]
        {
            assert_eq!(parse_bool(&value), Some(true), "{value}");
        }
        for value in
            [json!(false), json!("false"), json!("0"), json!(0), json!(2), json!(-1), json!("maybe"), json!("null")]
        {
            assert_eq!(parse_bool(&value), Some(false), "{value}");
        }
        for value in [json!(null), json!(""), json!([true]), json!({ "true": true })] {
            assert_eq!(parse_bool(&value), None, "{value}");
        }
    }

    #[test]
    fn entra_user_keeps_any_principal_name_and_loses_the_last_group() {
        let issuer = "https://login.microsoftonline.com/tenant/v2.0";
        let rules = Oidc { usernames: quorumscale_config::Usernames::Trusted, ..crate::testing::rules(issuer) };
        for name in ["10042@example.com", "o'neil@example.com"] {
            let claims = Claims { issuer: issuer.into(), username: name.into(), ..Claims::default() };
            assert_eq!(claims.to_user(&rules).name.as_deref(), Some(name));
            assert_eq!(claims.known_groups(&rules), Some(&BTreeSet::new()));
        }
    }

    #[test]
    fn reads_configured_groups_claim() {
        let info = json!({
            "sub": "7", "groups": ["all"], "groups_direct": ["a", "b"], "https://example.com/groups": "c",
            "urn:zitadel:iam:org:project:roles": { "d": { "1": "example.com" }, "e": {} },
            "realm_access": { "roles": ["f", 1] }, "empty": [], "null": null, "objects": [{ "id": 1 }],
        });
        for (claim, expected) in [
            ("groups_direct", json!(["a", "b"])),
            ("https://example.com/groups", json!(["c"])),
            ("urn:zitadel:iam:org:project:roles", json!(["d", "e"])),
            ("realm_access.roles", json!(["f"])),
            ("empty", json!([])),
            ("null", Value::Null),
            ("objects", Value::Null),
            ("realm_access.missing", Value::Null),
        ] {
            let mut claims = Claims { subject: "7".into(), ..Claims::default() };
            claims.add_user_info(info.to_string().as_bytes(), claim).unwrap();
            assert_eq!(json!(claims.groups), expected, "{claim}");
        }
    }

    #[test]
    fn only_google_may_omit_issuer_scheme() {
        let user = |claimed: &str, issuer: &str| {
            let token =
                serde_json::json!({"iss": claimed, "aud": "qs", "exp": 2, "nonce": "n", "sub": "7"}).to_string();
            let expected =
                ExpectedClaims { issuer, client_id: "qs", nonce: Some("n"), groups_claim: "groups", now: Time(1) };
            Claims::of_id_token(token.as_bytes(), &expected).map(|claims| provider_id(&claims.issuer, &claims.subject))
        };
        let google = "https://accounts.google.com";
        assert_eq!(user(google, google).unwrap(), "https://accounts.google.com/7");
        assert_eq!(user("accounts.google.com", google).unwrap(), "accounts.google.com/7", "as in Headscale");
        for (claimed, issuer) in [
            ("id.example.com", "https://id.example.com"),
            (google, "accounts.google.com"),
            ("accounts.google.com", "https://id.example.com"),
        ] {
            assert_eq!(user(claimed, issuer), Err(jwt::ClaimError::Issuer(claimed.into()).into()));
        }
    }

    #[test]
    fn verification_needs_the_address_in_the_same_document() {
        let mut claims = Claims { email: "a@example.com".into(), ..Claims::default() };
        claims.merge(&serde_json::from_str(r#"{"sub": "7", "email_verified": true}"#).unwrap(), "groups");
        assert_eq!(claims.email_verified, None);
    }
}
