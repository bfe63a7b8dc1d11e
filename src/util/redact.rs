//! Removes the secrets that people put in ordinary text: passwords and keys in URLs, and our own credentials.

use serde_json::Value;
use std::borrow::Cow;
use std::fmt;

/// The placeholder for a secret.
pub const REDACTED: &str = "(redacted)";

/// The prefix of each kind of credential, and the length at which the text after it includes the secret part.
const CREDENTIALS: [(&str, usize); 4] = [("privkey:", 16), ("qsjoin-", 16), ("hskey-", 42), ("tskey-", 30)];
/// Parts of the names of query parameters whose values are secret.
const SECRET_PARAMETERS: [&str; 9] = ["auth", "code", "credential", "key", "pass", "pwd", "secret", "sig", "token"];

/// Returns text without its secrets.
pub fn text(text: &str) -> Cow<'_, str> {
    let mut text = after_each(text.into(), "://", url);
    for (prefix, length) in CREDENTIALS {
        text = after_each(text, prefix, |part| {
            // An access token has a period between its claims and its MAC.
            let has_period = part.starts_with("oauthtok-");
            let after = part.trim_start_matches(|c: char| is_url_safe(c) || c == '.' && has_period);
            if part.len() - after.len() >= length { format!("{REDACTED}{after}") } else { part.into() }
        });
    }
    text
}

/// Formats a value without its secrets.
pub struct Redacted<'a>(pub &'a dyn fmt::Debug);

impl fmt::Debug for Redacted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&text(&if f.alternate() { format!("{:#?}", self.0) } else { format!("{:?}", self.0) }))
    }
}

/// Implements `Debug` for a struct whose text fields can contain secrets. It doesn't compile if a field is missing.
#[macro_export]
macro_rules! redacted_debug {
    ($name:ident: $($field:ident),+) => {
        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                let Self { $($field),+ } = self;
                f.debug_struct(stringify!($name))$(.field(stringify!($field), &$crate::redact::Redacted($field)))+.finish()
            }
        }
    };
}

/// Removes the secrets from every string in a value.
pub fn json(value: &mut Value) {
    for_each_string(value, &mut |string| {
        if let Cow::Owned(redacted) = text(string) {
            *string = redacted;
        }
    });
}

/// Calls `visit` for every string in a value.
pub fn for_each_string(value: &mut Value, visit: &mut dyn FnMut(&mut String)) {
    match value {
        Value::String(string) => visit(string),
        Value::Array(items) => items.iter_mut().for_each(|item| for_each_string(item, visit)),
        Value::Object(fields) => fields.values_mut().for_each(|field| for_each_string(field, visit)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Like [`text`], for the URL of a service that may expect its key as a path segment or under any name.
pub fn endpoint(url: &str) -> String {
    let url = text(url);
    let (origin, rest) = split_origin(&url);
    let (path, query) = rest.split_once('?').map_or((rest, None), |(path, query)| (path, Some(query)));
    let path: Vec<_> = path.split('/').map(|part| if is_key(part) { REDACTED } else { part }).collect();
    let parameter = |text: &str| match text.split_once('=') {
        Some((name, _)) if !is_key(name) => format!("{name}={REDACTED}"),
        _ => REDACTED.into(),
    };
    let query = query.map(|query| format!("?{}", query.split('&').map(parameter).collect::<Vec<_>>().join("&")));
    format!("{origin}{}{}", path.join("/"), query.unwrap_or_default())
}

/// Like [`text`], for the URL of a relay map. Its path is shown only if it consists of the usual words. Otherwise, a
/// checksum tells the placeholders of several URLs apart. It is too short to help in guessing a token.
pub fn relay_map(url: &str) -> String {
    const WORDS: [&str; 12] =
        ["", "default", "derp", "derpmap", "json", "map", "maps", "region", "regions", "relay", "relays", "v"];
    let (origin, rest) = split_origin(url);
    let is_usual = |word: &str| {
        let letters = word.trim_end_matches(|c: char| c.is_ascii_digit());
        WORDS.contains(&letters) && word.len() - letters.len() <= 3
    };
    let origin = text(origin);
    if rest.len() <= 40 && rest.split(['/', '.', '-', '_']).all(is_usual) || rest.contains(REDACTED) {
        return format!("{origin}{rest}");
    }
    let checksum = rest.bytes().fold(0_u16, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
    format!("{origin}/{REDACTED}-{checksum:04x}")
}

/// Splits a URL before its path or query.
pub fn split_origin(url: &str) -> (&str, &str) {
    let in_origin = if url.starts_with(['/', '?']) { 0 } else { 2 };
    url.split_at(url.match_indices(['/', '?']).nth(in_origin).map_or(url.len(), |(at, _)| at))
}

/// Returns true if a part of a URL looks like a key.
pub(crate) fn is_key(part: &str) -> bool {
    part.len() >= 20 || part.len() >= 6 && part.contains(|c: char| c.is_ascii_digit())
}

pub(crate) fn is_secret_parameter(name: &str) -> bool {
    SECRET_PARAMETERS.iter().any(|part| name.to_ascii_lowercase().contains(part))
}

fn is_url_safe(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '-' || c == '_'
}

fn after_each<'t>(text: Cow<'t, str>, marker: &str, edit: impl Fn(&str) -> String) -> Cow<'t, str> {
    // Most texts are short and have no marker. For them, `contains` is much faster than `split_once`.
    if !text.contains(marker) {
        return text;
    }
    let Some((first, rest)) = text.split_once(marker) else { return text };
    rest.split(marker).fold(first.to_owned(), |done, part| done + marker + &edit(part)).into()
}

/// Redacts the URL, without its scheme, at the start of `text`.
fn url(text: &str) -> String {
    let end = text.find(|c: char| c.is_whitespace() || "\"\\".contains(c)).unwrap_or(text.len());
    let (url, rest) = text.split_at(text[..end].trim_end_matches([':', ';', ',']).len());
    let (location, query) = url.split_at(url.find('?').unwrap_or(url.len()));
    let mut result = match location.split('/').next().and_then(|authority| authority.rfind('@')) {
        // Without a password, the user name is usually a token.
        Some(at) => {
            let user = location[..at].find(':').map_or("", |colon| &location[..=colon]);
            format!("{user}{REDACTED}{}", &location[at..])
        }
        None => location.into(),
    };
    let parameters = query.split('&').map(|parameter| match parameter.split_once('=') {
        Some((name, _)) if is_secret_parameter(name) => format!("{name}={REDACTED}"),
        _ => parameter.into(),
    });
    result += &parameters.collect::<Vec<_>>().join("&");
    result + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removes_only_secrets() {
        let secret = "0123456789ab".repeat(4);
        for template in [
            "cannot read https://bob:*@maps.example.com/a@b: refused",
            "[\"https://*@example.com\",\"http://example.com?v=1&API_Key=*\"]",
            "now https://example.com/map?X-Amz-Signature=*; before hskey-*.",
            "open https://example.com/register/hskey-authreq-0123456789abcdef01234567?user=a@example.com",
        ] {
            let expected = template.replace('*', REDACTED);
            assert_eq!(text(&template.replace('*', &secret)), expected);
            assert_eq!(text(&expected), expected);
        }
        let url = "https://collectors.logs.example.com/v1/receiver/*?k=*&*";
        for secret in [secret.as_str(), "hunter2"] {
            assert_eq!(endpoint(&url.replace('*', secret)), url.replace('*', REDACTED));
        }
        assert_eq!(endpoint("/hunter2/map"), format!("/{REDACTED}/map"));
    }

    #[test]
    fn relay_maps_hide_unusual_paths_and_stay_distinct() {
        for url in ["https://example.com", "https://example.com/derpmap/default", "https://example.com/region1.json"] {
            assert_eq!(relay_map(url), url);
        }
        let shown = ["/fish/map", "/map?fish", "/map?k=fish"].map(|rest| relay_map(&format!("https://u:fish@h{rest}")));
        assert!(shown.iter().all(|it| !it.contains("fish") && relay_map(it) == *it && text(it) == *it), "{shown:?}");
        assert!(shown[0] != shown[1] && shown[1] != shown[2]);
    }
}
