//! Keeps error messages short and free of secrets.
//!
//! Errors quote the value that they reject, and that value can come from a file that was given by mistake or that has
//! a typo next to a secret. Parsers avoid quoting such content. As a second line of defense, every error of the API and
//! the CLI passes through [`scrub`].

use memchr::{memchr2, memchr2_iter, memrchr2};
use quorumscale_config::settings::REDACTED;
use serde_json::Value;
use std::fmt::Display;

/// The number of examples that a validation error lists.
pub const MAX_EXAMPLES: usize = 5;
/// The maximum length of a quoted value in bytes. It fits any DNS name.
const MAX_QUOTED: usize = 300;
/// The maximum length of a message in bytes.
const MAX_MESSAGE: usize = 16 << 10;

/// The endings of field names whose values are secret, in lowercase and without separators.
const SECRET_NAMES: [&str; 11] = [
    "secret",
    "password",
    "pass",
    "passphrase",
    "token",
    "privatekey",
    "presharedkey",
    "apikey",
    "authkey",
    "hmackey",
    "accesskey",
];

/// Joins the first few items, and counts the rest.
pub fn few(items: impl IntoIterator<Item = impl Display>, separator: &str) -> String {
    let mut items = items.into_iter();
    let mut shown: Vec<String> = items.by_ref().take(MAX_EXAMPLES).map(|item| item.to_string()).collect();
    shown.extend(Some(items.count()).filter(|more| *more > 0).map(|more| format!("and {more} more")));
    shown.join(separator)
}

/// Redacts the secrets in a message, and shortens long values.
pub fn scrub(message: &str) -> String {
    let message = map_quoted(&without_credentials(message), |quoted| {
        let mut quoted = without_hex_keys(&without_assignment(quoted));
        if quoted.len() > MAX_QUOTED {
            let kept = quoted[..quoted.floor_char_boundary(MAX_QUOTED / 2)].trim_end_matches('\\');
            quoted = format!("{kept}…");
        }
        quoted
    });
    if message.len() <= MAX_MESSAGE {
        return message;
    }
    // The fix is usually at the end.
    let head = message.floor_char_boundary(MAX_MESSAGE / 2);
    let tail = message.ceil_char_boundary(message.len() - MAX_MESSAGE / 4);
    format!("{}[{} bytes omitted]{}", &message[..head], tail - head, &message[tail..])
}

/// Redacts the secrets in the value of a field.
pub fn scrub_value(name: &str, value: Value) -> Value {
    match value {
        Value::Null => value,
        _ if is_secret_name(name) => REDACTED.into(),
        Value::String(text) => without_hex_keys(&without_assignment(&without_credentials(&text))).into(),
        Value::Array(items) => items.into_iter().map(|item| scrub_value(name, item)).collect(),
        Value::Object(fields) => {
            let scrub_field = |(name, value): (String, Value)| (scrub(&name), scrub_value(&name, value));
            Value::Object(fields.into_iter().map(scrub_field).collect())
        }
        Value::Bool(_) | Value::Number(_) => value,
    }
}

/// Replaces the text between each pair of double quotes. A quote that is not closed ends with its line.
pub fn map_quoted(message: &str, replace: impl Fn(&str) -> String) -> String {
    let (mut result, mut rest) = (String::new(), message);
    while let Some((before, after)) = rest.split_once('"') {
        let mut is_escaped = false;
        let is_end = |c: char| {
            let is_end = c == '\n' || c == '"' && !is_escaped;
            is_escaped = c == '\\' && !is_escaped;
            is_end
        };
        let (quoted, after) = after.split_at(after.find(is_end).unwrap_or(after.len()));
        let (end, after) = after.split_at(after.len().min(1));
        result.extend([before, "\"", &replace(quoted), end]);
        rest = after;
    }
    result + rest
}

/// Returns true if text has a private key in the format of WireGuard, PEM or Tailscale at the start of a line.
pub fn has_private_key(text: &str) -> bool {
    // Every format has the word "key", so only the lines with that word are parsed. A policy has thousands of others.
    let (bytes, mut end) = (text.as_bytes(), 0);
    memchr2_iter(b'k', b'K', bytes).any(|at| {
        if at < end || !matches!(bytes[at..], [_, b'e' | b'E', b'y' | b'Y', ..]) {
            return false;
        }
        let start = memrchr2(b'\n', b'\r', &bytes[..at]).map_or(0, |previous| previous + 1);
        end = memchr2(b'\n', b'\r', &bytes[at..]).map_or(bytes.len(), |length| at + length);
        starts_private_key(&text[start..end])
    })
}

fn starts_private_key(line: &str) -> bool {
    let line = line.trim_start_matches(['\u{feff}', '#', ';', ' ', '\t']);
    // A whole policy can be on one line.
    if !line.trim_start().starts_with(['p', 'P', '-']) {
        return false;
    }
    let line = line.to_ascii_lowercase();
    let is_assigned =
        |(name, value): (&str, &str)| matches!(name.trim(), "privatekey" | "presharedkey") && !value.trim().is_empty();
    line.split_once('=').is_some_and(is_assigned)
        || line.starts_with("privkey:")
        || line.starts_with("-----begin") && line.contains("private key")
}

/// Returns true if text has the form of a WireGuard key. Public and private keys look the same.
pub fn is_wireguard_key(text: &str) -> bool {
    text.trim().strip_suffix('=').is_some_and(|digits| digits.len() == 43 && digits.chars().all(is_base64))
}

fn is_base64(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '+' || c == '/'
}

fn is_secret_name(name: &str) -> bool {
    /// Longer than any of the endings, including separators.
    const TAIL: usize = 24;
    let tail = &name[name.ceil_char_boundary(name.len().saturating_sub(TAIL))..];
    let plain = tail.replace(['_', '-'], "").to_ascii_lowercase();
    SECRET_NAMES.iter().any(|secret| plain.ends_with(secret))
}

/// Redacts the secrets that can be recognized anywhere: prefixed credentials, keys in base64 and passwords in URLs.
fn without_credentials(text: &str) -> String {
    let text = redact_runs(text, is_base64, |_, run, after| run.len() >= 43 && after.starts_with('='));
    quorumscale_util::redact::text(&text).into()
}

/// Redacts cluster secrets and backup keys. Public keys have a prefix, such as `nodekey:`.
fn without_hex_keys(text: &str) -> String {
    let is_key = |before: &str, run: &str, _: &str| {
        let is_public = ["nodekey:", "mkey:", "discokey:"].iter().any(|prefix| before.ends_with(prefix));
        run.len() == 64 && !is_public
    };
    redact_runs(text, |c| c.is_ascii_hexdigit(), is_key)
}

/// Redacts everything after a secret's name, as in `client_secret: ...`, or after the start of a PEM private key.
fn without_assignment(text: &str) -> String {
    let is_assignment = |(at, _): &(usize, &str)| {
        // In a policy, "tag:secret:443" is a destination.
        let is_ports = text[at + 1..].chars().all(|c| c.is_ascii_digit() || "*,-".contains(c));
        is_secret_name(text[..*at].trim_end_matches([' ', '\\', '"', '\''])) && !is_ports
    };
    let assigned = text.match_indices([':', '=']).find(is_assignment).map(|(at, _)| at + 1);
    let pem = text.find("PRIVATE KEY-----").map(|at| at + "PRIVATE KEY-----".len());
    match assigned.into_iter().chain(pem).min() {
        Some(end) => format!("{} {REDACTED}", &text[..end]),
        None => text.into(),
    }
}

/// Redacts each run of characters that `is_secret` accepts. It receives the text before, in and after the run.
fn redact_runs(text: &str, is_part: fn(char) -> bool, is_secret: impl Fn(&str, &str, &str) -> bool) -> String {
    let (mut result, mut rest) = (String::new(), text);
    while let Some(start) = rest.find(is_part) {
        let after = rest[start..].trim_start_matches(is_part);
        let run = &rest[start..rest.len() - after.len()];
        result += &rest[..start];
        let shown = if is_secret(&result, run, after) { REDACTED } else { run };
        result += shown;
        rest = after;
    }
    result + rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn secrets_are_redacted() {
        let (base64, hex) = ("hunter2".repeat(6) + "A=", "c0ffee12".repeat(8));
        for value in [
            base64.clone(),
            hex.clone(),
            format!("[Interface]\nPrivateKey={base64}"),
            format!("privkey:{hex}"),
            format!("hskey-api-{hex}"),
            format!("qsjoin-{hex}"),
            "issuer: x, client_secret:hunter2 hunter2".into(),
            r#"{"apiKey": "hunter2"}"#.into(),
            "DB_PASSWORD = hunter2".into(),
            "postgres://bob:hunter2@db/x".into(),
            "-----BEGIN EC PRIVATE KEY----- hunter2".into(),
        ] {
            let scrubbed = scrub(&format!("x {value:?}: must be a number"));
            assert!(!scrubbed.contains("hunter2") && !scrubbed.contains("c0ffee"), "{scrubbed}");
            assert!(scrubbed.contains(REDACTED) && scrubbed.ends_with("\": must be a number"), "{scrubbed}");
            assert_eq!(scrub(&scrubbed), scrubbed, "the CLI scrubs the server's messages again");
        }
        let value = json!([{"name": "a", "private_key": "hunter2"}]);
        assert_eq!(scrub_value("peers", value), json!([{"name": "a", "private_key": REDACTED}]));
    }

    #[test]
    fn other_text_is_unchanged() {
        for message in [
            "oidc.client_secret: must be set",
            "invalid destination \"tag:secret:80,443\": é \"a\\\"b\" and an open \" quote",
            "\"https://[::1]:8080/a@b\" and \"hskey-api-0123456789ab-***\"",
            &format!("no node has the key \"nodekey:{}\"", "ab".repeat(32)),
        ] {
            assert_eq!(scrub(message), message);
        }
    }

    #[test]
    fn long_text_is_shortened() {
        let scrubbed = scrub(&format!("{:?} is too long", "é".repeat(5000)));
        assert!(scrubbed.len() < MAX_QUOTED && scrubbed.ends_with("…\" is too long"), "{scrubbed}");
        let scrubbed = scrub(&format!("{} the fix", "é ".repeat(50_000)));
        assert!(scrubbed.len() < MAX_MESSAGE && scrubbed.contains("bytes omitted") && scrubbed.ends_with("the fix"));
        assert_eq!((few(1..=5, ","), few(1..=500, ", ")), ("1,2,3,4,5".into(), "1, 2, 3, 4, 5, and 495 more".into()));
    }

    #[test]
    fn key_files_are_recognized() {
        for text in ["[Interface]\r privatekey=a", "# PresharedKey = a", "privkey:00", "x\n-----BEGIN PRIVATE KEY-----"]
        {
            assert!(has_private_key(text), "{text}");
        }
        for text in ["key key\rké\n\u{feff};\u{a0}PRIVATEKEY\u{a0}= é\nk", "PublicKey = a\r\nPrivKey:"] {
            assert!(has_private_key(text), "{text}");
        }
        for text in ["ke", "PrivateKey =\na", "-----BEGIN\rPRIVATE KEY", "key privkey:00", "\u{a0}privkey:00"] {
            assert!(!has_private_key(text), "{text}");
        }
        for text in ["PresharedKey =", "-----BEGIN CERTIFICATE-----", "{\n\"app\": \"PrivateKey = a\"}"] {
            assert!(!has_private_key(text), "{text}");
        }
    }
}
