//! Finds the characters that copying from a web page or a chat adds to a document. The parser would report only their
//! effect, often on another line.

use crate::tree::{SyntaxError, Value};

const NON_BREAKING_SPACES: [char; 3] = ['\u{a0}', '\u{2007}', '\u{202f}'];

/// Rejects a Markdown code fence. One that is part of a value would be indented.
pub(super) fn check_fence(text: &str) -> Result<(), SyntaxError> {
    let fence = text.lines().position(|line| line.starts_with("```") || line.starts_with("~~~"));
    fence.map_or(Ok(()), |index| Err(SyntaxError::CodeFence { line: index + 1 }))
}

/// Rejects a non-breaking space next to a key, unless the document was parsed and has it inside a value.
pub(super) fn check_spaces(text: &str, parsed: Option<&Value>) -> Result<(), SyntaxError> {
    let found = text.lines().enumerate().find_map(|(index, line)| Some((index + 1, key_with_space(line)?)));
    let fault = found.filter(|(_, key)| parsed.is_none_or(|parsed| is_misread(parsed, key)));
    fault.map_or(Ok(()), |(line, key)| Err(SyntaxError::NonBreakingSpace { line, key: key.into() }))
}

/// Returns a line's key if there is a non-breaking space in its indentation, or on either side of its colon.
fn key_with_space(line: &str) -> Option<&str> {
    let (before, after) = line.split_once(':')?;
    let key = before.trim().trim_start_matches('-').trim_start();
    let is_key = !key.is_empty() && key.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c));
    (is_key && (before.contains(NON_BREAKING_SPACES) || after.starts_with(NON_BREAKING_SPACES))).then_some(key)
}

/// Returns true if the space became part of the key, or made the key part of a text.
fn is_misread(value: &Value, key: &str) -> bool {
    match value {
        Value::Null => false,
        Value::Text(text) => !text.contains('\n') && key_with_space(text) == Some(key),
        Value::List(items) => items.iter().any(|item| is_misread(item, key)),
        Value::Map(entries) => entries
            .iter()
            .any(|(name, value)| name.contains(NON_BREAKING_SPACES) && name.contains(key) || is_misread(value, key)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_names_a_non_breaking_space_next_to_a_key() {
        for (text, line, key) in [
            ("a: 1\nserver_url:\u{a0}http://a\nb: 2\n", 2, "server_url"),
            ("server_url:\u{a0}http://a\n", 1, "server_url"),
            ("dns:\n  magic_dns:\u{a0}false\n", 2, "magic_dns"),
            ("dns:\u{a0}\n  magic_dns: false\n", 1, "dns"),
            ("records:\n  - name:\u{202f}wiki\n", 2, "name"),
        ] {
            assert_eq!(Value::parse(text), Err(SyntaxError::NonBreakingSpace { line, key: key.into() }), "{text}");
        }
    }

    #[test]
    fn values_can_contain_spaces_and_fences() {
        for text in ["a: b\u{a0}c\n", "# a:\u{a0}b\nc: d\n", "a: |\n  Note:\u{a0}b\n  ```\n", "a: \"b:\u{a0}c\"\n"] {
            assert!(Value::parse(text).is_ok(), "{text}");
        }
    }

    #[test]
    fn error_names_a_code_fence() {
        assert_eq!(Value::parse("```yaml\na: b\n```\n"), Err(SyntaxError::CodeFence { line: 1 }));
        assert_eq!(Value::parse("a: b\n```\n"), Err(SyntaxError::CodeFence { line: 2 }));
        assert_eq!(Value::parse_json("```json\n{}\n```\n"), Err(SyntaxError::CodeFence { line: 1 }));
    }
}
