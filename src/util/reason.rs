//! Quotes the reason that another service gave for a failure, so that it is safe to log, store and show to admins.

use crate::redact::{self, REDACTED};
use percent_encoding::percent_decode_str;
use serde_json::Value;
use std::fmt::Display;

/// The maximum length of a quote. Microsoft Entra's descriptions need about this much before their trace IDs.
const MAX_CHARS: usize = 400;
/// Shorter secrets are removed only where they are a whole word, because they also occur inside ordinary words.
const MIN_SECRET: usize = 6;
/// The JSON fields that describe an error, in the order in which they are quoted.
const FIELDS: [&str; 11] = [
    "code",
    "errorCode",
    "error",
    "errors",
    "title",
    "error_description",
    "errorSummary",
    "message",
    "detail",
    "reason",
    "text",
];

/// Returns `text` as one line of bounded length, without `secrets`, JWTs, credentials in URLs or our own keys.
pub fn quote(text: impl Display, secrets: &[&str]) -> String {
    let mut text = text.to_string();
    let mut long: Vec<_> = secrets.iter().filter(|secret| secret.len() >= MIN_SECRET).collect();
    // One secret can contain another.
    long.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    for secret in long {
        text = text.replace(secret, REDACTED);
    }
    let is_secret = |word: &str| {
        let word = word.trim_matches(|c: char| "\"'`()[]{}<>.,:;".contains(c));
        let decoded = percent_decode_str(word).decode_utf8_lossy();
        let reveals = |secret: &&str| decoded == *secret || secret.len() >= MIN_SECRET && decoded.contains(secret);
        !word.is_empty() && (secrets.iter().any(reveals) || word.contains("eyJ") && word.matches('.').count() >= 2)
    };
    let is_gap =
        |c: char| c.is_control() || c.is_whitespace() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let text = redact::text(&text);
    let words = text.split(is_gap).filter(|word| !word.is_empty());
    let line = words.map(|word| if is_secret(word) { REDACTED } else { word }).collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => format!("{}...", &line[..end]),
        None => line,
    }
}

/// Like [`quote`], for the body of an error response: the error fields of JSON or XML, the title of a page, or plain
/// text. The result is empty if there is no such text. Other fields are omitted, because they may contain tokens.
pub fn of_body(body: &[u8], secrets: &[&str]) -> String {
    let body = String::from_utf8_lossy(body);
    let body = body.trim();
    let parts = match serde_json::from_str(body) {
        Ok(json) => messages(&json),
        Err(_) if body.starts_with('<') => {
            ["Code", "Message", "title"].iter().filter_map(|name| element(body, name)).collect()
        }
        Err(_) if body.starts_with('{') || body.contains('\0') => Vec::new(),
        Err(_) => vec![body.to_owned()],
    };
    quote(parts.join(": "), secrets)
}

fn messages(json: &Value) -> Vec<String> {
    match json {
        Value::String(text) if !text.is_empty() => vec![text.clone()],
        Value::Array(items) => items.iter().flat_map(messages).collect(),
        Value::Object(fields) => FIELDS.iter().filter_map(|name| fields.get(*name)).flat_map(messages).collect(),
        _ => Vec::new(),
    }
}

fn element(markup: &str, name: &str) -> Option<String> {
    let (text, _) = markup.split_once(&format!("<{name}>"))?.1.split_once('<')?;
    let entities = [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&apos;", "'"), ("&#39;", "'"), ("&amp;", "&")];
    Some(entities.iter().fold(text.to_owned(), |text, (entity, c)| text.replace(entity, c)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_are_one_bounded_line() {
        assert_eq!(quote(" a\r\n\tb\x1b[2J\u{2028}c\u{202e}", &[]), "a b [2J c");
        assert_eq!(quote("é".repeat(1000), &[]), format!("{}...", "é".repeat(MAX_CHARS)));
    }

    #[test]
    fn quotes_omit_secrets() {
        for (text, expected) in [
            ("bad key=hunter/2, sorry", "bad key=*, sorry"),
            ("bad key=hunter%2F2 sorry", "bad * sorry"),
            ("the password 'or' is wrong", "the password * is wrong"),
            ("token eyJhbGciOi.eyJzdWIi.c2ln expired", "token * expired"),
            ("see https://u:p@example.com/?sig=1", "see https://u:*@example.com/?sig=*"),
        ] {
            assert_eq!(quote(text, &["hunter/2", "or", ""]), expected.replace('*', REDACTED));
        }
        assert!(!quote(format!("{}hunter/2", "x".repeat(MAX_CHARS - 4)), &["hunter/2"]).contains("hunt"));
    }

    #[test]
    fn bodies_yield_only_their_description() {
        for (body, expected) in [
            (r#"{"error_description":"no scope","error":"denied","access_token":"t"}"#, "denied: no scope"),
            (r#"{"error":{"code":"Forbidden","message":"no consent"}}"#, "Forbidden: no consent"),
            (r#"{"errors":[{"code":9,"message":"a"},{"message":"b"}]}"#, "a: b"),
            (r#"{"access_token":"cut off"#, ""),
            ("<Error><Code>Denied</Code><Message>a &amp; b</Message><Key>k</Key></Error>", "Denied: a & b"),
            ("<html><title>Blocked</title><body>text</body></html>", "Blocked"),
            ("channel_not_found\n", "channel_not_found"),
        ] {
            assert_eq!(of_body(body.as_bytes(), &[]), expected);
        }
    }
}
