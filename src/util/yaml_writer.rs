//! Renders YAML like Headscale's CLI, because scripts parse it: keys are lowercase, and the layout matches Go's
//! yaml.v3.

use serde_json::Value;
use std::borrow::Cow;
use std::iter::repeat_n;

/// Converts JSON, so that most of the work is compiled here, and not with a caller that is optimized for build time.
pub fn from_json(json: &[u8]) -> serde_json::Result<String> {
    serde_json::from_slice(json).map(|value| render(&value))
}

/// Renders a value with a trailing newline.
pub fn render(value: &Value) -> String {
    let mut text = String::new();
    match value {
        Value::Object(map) if !map.is_empty() => entries(map, 0, &mut text),
        Value::Array(list) if !list.is_empty() => items(list, 0, &mut text),
        scalar => {
            text.push_str(&inline(scalar));
            text.push('\n');
        }
    }
    text
}

fn entries(map: &serde_json::Map<String, Value>, indent: usize, text: &mut String) {
    for (i, (key, value)) in map.iter().enumerate() {
        // The first key of a map in a list is on the same line as the dash.
        if i > 0 || !text.ends_with("- ") {
            text.extend(repeat_n(' ', indent));
        }
        text.push_str(&string(&key.to_lowercase()));
        text.push(':');
        nested(value, next_level(indent), text);
    }
}

fn items(list: &[Value], indent: usize, text: &mut String) {
    for (i, value) in list.iter().enumerate() {
        if i > 0 || !text.ends_with("- ") {
            text.extend(repeat_n(' ', indent));
        }
        text.push_str("- ");
        match value {
            Value::Object(map) if !map.is_empty() => entries(map, indent + 2, text),
            Value::Array(list) if !list.is_empty() => items(list, indent + 2, text),
            scalar => {
                text.push_str(&inline(scalar));
                text.push('\n');
            }
        }
    }
}

fn nested(value: &Value, indent: usize, text: &mut String) {
    match value {
        Value::Object(map) if !map.is_empty() => {
            text.push('\n');
            entries(map, indent, text);
        }
        Value::Array(list) if !list.is_empty() => {
            text.push('\n');
            items(list, indent, text);
        }
        scalar => {
            text.push(' ');
            text.push_str(&inline(scalar));
            text.push('\n');
        }
    }
}

/// Returns the indentation of the next level. yaml.v3 uses the next multiple of four.
fn next_level(indent: usize) -> usize {
    (indent + 4) / 4 * 4
}

fn inline(value: &Value) -> Cow<'_, str> {
    match value {
        Value::Null => "null".into(),
        Value::Array(_) => "[]".into(),
        Value::Object(_) => "{}".into(),
        Value::String(text) => string(text),
        other => other.to_string().into(),
    }
}

/// Renders a string, quoting it if it would otherwise parse as another type.
fn string(text: &str) -> Cow<'_, str> {
    if is_time(text) {
        return text.into();
    }
    let control = text.chars().any(|c| crate::terminal_text::is_unsafe(c) || c == '\u{feff}');
    if text.is_empty() || control || is_ambiguous(text) {
        return serde_json::to_string(text).unwrap_or_default().into();
    }
    if needs_quotes(text) {
        return format!("'{}'", text.replace('\'', "''")).into();
    }
    text.into()
}

/// Returns whether a string is a timestamp, which yaml.v3 doesn't quote.
fn is_time(text: &str) -> bool {
    text.len() >= 20 && text.as_bytes()[10] == b'T' && text.parse::<jiff::Timestamp>().is_ok()
}

/// Returns whether some parsers would read the text as a number, a boolean, null or a date.
fn is_ambiguous(text: &str) -> bool {
    let lower = text.to_ascii_lowercase();
    let words = ["null", "~", "true", "false", "yes", "no", "on", "off", "y", "n", ".inf", "-.inf", "+.inf", ".nan"];
    let is_number = lower.bytes().all(|b| b.is_ascii_digit() || b"+-._e".contains(&b))
        && lower.replace('_', "").parse::<f64>().is_ok();
    let has_base = ["0x", "0o", "0b", "-0x", "-0o", "-0b"].iter().any(|prefix| lower.starts_with(prefix));
    let is_date = lower.len() == 10 && lower.parse::<jiff::civil::Date>().is_ok();
    let is_merge = matches!(text, "<<" | "=");
    words.contains(&lower.as_str()) || is_number || has_base || is_date || is_merge
}

fn needs_quotes(text: &str) -> bool {
    let first = text.chars().next().unwrap_or(' ');
    let starts_with_indicator = "!&*|>@`\"'%#{}[],".contains(first)
        || (matches!(first, '-' | '?' | ':') && text.chars().nth(1).is_none_or(|c| c == ' '))
        || text.starts_with("---")
        || text.starts_with("...");
    let spaces = text.starts_with(' ') || text.ends_with(' ');
    starts_with_indicator || spaces || text.contains(": ") || text.ends_with(':') || text.contains(" #")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn nesting_matches_yaml_v3() {
        let value =
            json!([{ "aB": [], "ip": ["10.0.0.1", "::1"], "key": { "tags": ["tag:web"], "user": { "id": "1" } } }]);
        let text = "- ab: []\n  ip:\n    - 10.0.0.1\n    - ::1\n  key:\n    tags:\n        - tag:web\n    user:\n        id: \"1\"\n";
        assert_eq!(render(&value), text);
    }

    #[test]
    fn only_ambiguous_scalars_are_quoted() {
        let cases = [
            ("alice", "alice"),
            ("Bob B", "Bob B"),
            ("", "\"\""),
            ("1", "\"1\""),
            ("1.5", "\"1.5\""),
            ("true", "\"true\""),
            ("null", "\"null\""),
            ("no", "\"no\""),
            ("2026-11-24", "\"2026-11-24\""),
            ("2026-11-24T07:49:01.136778451Z", "2026-11-24T07:49:01.136778451Z"),
            ("tag:web", "tag:web"),
            ("fd7a:115c:a1e0::1", "fd7a:115c:a1e0::1"),
            ("a: b", "'a: b'"),
            ("it's: x", "'it''s: x'"),
            ("#x", "'#x'"),
            ("a #b", "'a #b'"),
            ("- a", "'- a'"),
            ("-a", "-a"),
            ("a\nb", "\"a\\nb\""),
        ];
        for (value, expected) in cases {
            assert_eq!(render(&json!(value)), format!("{expected}\n"));
        }
    }

    #[test]
    fn empty_collections_render_inline() {
        assert_eq!(render(&json!([])), "[]\n");
        assert_eq!(render(&json!({})), "{}\n");
        assert_eq!(
            render(&json!({ "expiry": null, "online": true, "lag": 3 })),
            "expiry: null\nlag: 3\nonline: true\n"
        );
    }
}
