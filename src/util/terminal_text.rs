//! Escapes the characters that can control a terminal, and lets only this program's own styles through.

use std::fmt::Write;
use std::sync::LazyLock;

/// Stands for ESC in our own styles until they are printed. It is random, so stored text cannot contain it.
static OWN_ESCAPE: LazyLock<String> = LazyLock::new(|| format!("\x1b{:032x}", rand::random::<u128>()));

/// Returns text that [`escaped`] shows with a graphic rendition, such as 1 for bold.
pub fn styled(text: &str, code: u8) -> String {
    format!("{0}[{code}m{text}{0}[0m", *OWN_ESCAPE)
}

/// Returns true for control characters, line separators and changes of writing direction.
pub fn is_unsafe(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Escapes all unsafe characters except tabs and line ends. JSON and YAML strings keep their value with this notation.
pub fn escaped(text: &str) -> String {
    let mut result = String::with_capacity(text.len());
    for (number, part) in text.split(OWN_ESCAPE.as_str()).enumerate() {
        result.extend((number > 0).then_some('\x1b'));
        for (at, c) in part.char_indices() {
            if !is_unsafe(c) || matches!(c, '\n' | '\t') || part[at..].starts_with("\r\n") {
                result.push(c);
            } else {
                _ = write!(result, "\\u{:04x}", u32::from(c));
            }
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_our_own_styles_reach_the_terminal() {
        assert_eq!(escaped(&styled("\x1b[1ma\rb\r\n\t", 91)), "\x1b[91m\\u001b[1ma\\u000db\r\n\t\x1b[0m");
    }

    #[test]
    fn json_keeps_its_value() {
        let value = serde_json::json!("\x1b\x7f\u{9b}\u{202e}\\\u{85}");
        let shown = escaped(&value.to_string());
        assert!(shown.is_ascii() && !shown.contains(is_unsafe), "{shown}");
        assert_eq!(shown.parse::<serde_json::Value>().unwrap(), value);
    }
}
