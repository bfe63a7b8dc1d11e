//! Makes `jsonc_parser` end a `//` comment where Tailscale's HuJSON does.

use std::borrow::Cow;

/// Replaces each carriage return inside a `//` comment with a space. Call this before parsing or editing HuJSON.
///
/// Only a line feed ends such a comment in HuJSON. The parser also stops at a carriage return, and would read the rest of
/// the comment as data. All offsets stay the same.
pub fn normalize(text: &str) -> Cow<'_, str> {
    // Without any line feed, carriage returns are the file's line endings.
    let mut result = Cow::Borrowed(text);
    if !text.contains('\r') || !text.contains('\n') {
        return result;
    }
    let (bytes, mut at) = (text.as_bytes(), 0);
    while at < bytes.len() {
        at += match &bytes[at..] {
            [b'"', rest @ ..] => 1 + string_length(rest),
            [b'/', b'*', ..] => text[at + 2..].find("*/").map_or(bytes.len(), |end| end + 4),
            [b'/', b'/', ..] => {
                let comment = text[at..].split('\n').next().unwrap_or_default().trim_end_matches('\r');
                if comment.contains('\r') {
                    result.to_mut().replace_range(at..at + comment.len(), &comment.replace('\r', " "));
                }
                comment.len()
            }
            _ => 1,
        };
    }
    result
}

/// Returns the length of the rest of a string, including its closing quote.
fn string_length(bytes: &[u8]) -> usize {
    let mut at = 0;
    while let Some(byte) = bytes.get(at).filter(|byte| **byte != b'"') {
        at += if *byte == b'\\' { 2 } else { 1 };
    }
    at + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_line_feed_ends_a_comment() {
        assert_eq!(normalize("[1, // é\r2,\r\n3] // b\r4"), "[1, // é 2,\r\n3] // b 4");
        assert_eq!(normalize("[\"\\\"\", /* \" */ // a\r2\n]"), "[\"\\\"\", /* \" */ // a 2\n]");
        for text in ["[\"//\",\r1]\n", "/* // */\r1\n", "// a\r\n1", "// a\r1\r", "\"é\\\r\n", "/*\r\n"] {
            assert_eq!(normalize(text), text);
        }
    }
}
