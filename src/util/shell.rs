//! Quotes text for the commands that messages suggest, which people paste into a shell.

use std::fmt::Display;

/// Returns `text` as a single shell word. Ordinary names, addresses and paths are unchanged.
pub fn word(text: impl Display) -> String {
    // No quoting protects a control character from the terminal that it is pasted into.
    let text = text.to_string().replace(char::is_control, "\u{fffd}");
    shlex::try_quote(&text).expect("only NUL cannot be quoted").into_owned()
}

#[cfg(test)]
mod tests {
    use super::word;

    #[test]
    fn hostile_text_is_one_word() {
        for text in ["bob;>file", "$(id)", "`id`", "a b", "o'brien", "\"", "*", ""] {
            assert_ne!(word(text), text);
            assert_eq!(shlex::split(&word(text)).unwrap(), [text]);
        }
        for text in ["alice@example.com", "user:bob", "https://id.example.com/realms/a", "/etc/a_b-c.yaml"] {
            assert_eq!(word(text), text);
        }
        assert!(!word("a\n\0b").contains(char::is_control));
    }
}
