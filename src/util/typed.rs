//! Cleans up text that a person typed or pasted: names, addresses, keys and passphrases.

use crate::sensitive::Sensitive;
use std::borrow::Cow;
use unicode_normalization::UnicodeNormalization;

/// Returns true for Unicode's default ignorable code points, which mail programs, chats and web pages add to text.
fn is_invisible(c: char) -> bool {
    matches!(c, '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}'
        | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{206f}'
        | '\u{3164}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}' | '\u{ffa0}' | '\u{fff0}'..='\u{fff8}'
        | '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}' | '\u{e0000}'..='\u{e0fff}')
}

/// Returns text as it looks: without invisible characters, and with composed accents (NFC).
pub fn visible(text: &str) -> Cow<'_, str> {
    if text.is_ascii() { text.into() } else { text.chars().filter(|c| !is_invisible(*c)).nfc().collect() }
}

/// Returns the first invisible character in a name, except for those that shape the preceding letter or emoji.
pub fn stray_invisible(text: &str) -> Option<char> {
    let shapes = |before: char, c: char| !before.is_ascii() && matches!(c, '\u{200c}' | '\u{200d}' | '\u{fe0f}');
    let mut pairs = std::iter::once(' ').chain(text.chars()).zip(text.chars());
    pairs.find(|&(before, c)| is_invisible(c) && !shapes(before, c)).map(|(_, c)| c)
}

/// Like [`visible`], and also removes the surrounding space.
pub fn clean(text: &str) -> Cow<'_, str> {
    match visible(text) {
        Cow::Borrowed(text) => text.trim().into(),
        Cow::Owned(text) => text.trim().to_owned().into(),
    }
}

/// Returns a key or token without the space, quotes and invisible characters that were copied with it.
pub fn key(text: &str) -> Sensitive<String> {
    let visible = Sensitive::new(text.chars().filter(|c| !is_invisible(*c)).collect::<String>());
    Sensitive::new(visible.trim_matches(|c: char| c.is_whitespace() || "\"'`‘’“”<>".contains(c)).to_owned())
}

/// Returns the code that starts with `prefix`, which can be part of a link or a sentence.
pub fn code(text: &str, prefix: &str) -> Option<Sensitive<String>> {
    let text = key(text);
    let code = text[text.find(prefix)?..].split(|c: char| !c.is_ascii_alphanumeric() && c != '-').next()?;
    Some(Sensitive::new(code.to_owned()))
}

/// Returns the form in which a new password or passphrase is hashed: NFC, as in RFC 8265. Whether an accent arrives
/// composed depends on the keyboard and the operating system.
pub fn passphrase(text: &str) -> Sensitive<String> {
    Sensitive::new(text.nfc().collect())
}

/// Returns the distinct forms in which an existing passphrase can have been hashed, starting with [`passphrase`].
/// Releases before 0.6.0 hashed it as it was typed.
pub fn passphrase_forms(text: &str) -> Vec<Sensitive<String>> {
    let mut forms = vec![passphrase(text)];
    for form in [text.to_owned(), text.nfd().collect()].map(Sensitive::new) {
        if !forms.contains(&form) {
            forms.push(form);
        }
    }
    forms
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_that_looks_the_same_is_the_same() {
        for text in ["rené", " rene\u{301}\r\n", "\u{feff}re\u{200b}ne\u{ad}\u{301}\u{a0}", "\u{202a}rené\u{202c}"] {
            assert_eq!(clean(text), "rené", "{text:?}");
        }
    }

    #[test]
    fn code_is_found_in_pasted_text() {
        for text in ["k-1f ", "“k-1\u{200b}f”", "Open <https://example.com/#/k-1f?from=mail>.", "Use k-1f."] {
            assert_eq!(*code(text, "k-").unwrap(), "k-1f", "{text:?}");
        }
        assert!(code("1f", "k-").is_none());
        assert_eq!(*key(" 'a.b\u{2060}'\n"), "a.b");
    }

    #[test]
    fn passphrase_has_only_distinct_forms() {
        let forms = |text| passphrase_forms(text).iter().map(|form| form.as_str().to_owned()).collect::<Vec<_>>();
        assert_eq!(forms(" plain "), [" plain "]);
        assert_eq!(forms("e\u{301}"), ["é", "e\u{301}"]);
        assert_eq!(forms("ée\u{301}"), ["éé", "ée\u{301}", "e\u{301}e\u{301}"]);
    }
}
