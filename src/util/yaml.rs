//! Reads YAML without changing the spelling of its scalars.
//!
//! YAML guesses the type of an unquoted scalar, which turns the group `1.10` into `1.1` and rounds a long client ID.
//! Only the key determines the type, so a [`Node`] keeps the text.

use serde::de::{self, Deserialize, DeserializeOwned, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::Value;
use serde_saphyr::{NonFiniteFloatPolicy, Spanned};
use std::fmt;

/// A syntax error, or a value of the wrong type. The message has no excerpt, because the file can contain secrets.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    message: String,
    /// The line and the column.
    pub position: Option<(u64, u64)>,
}

/// A part of a document.
#[derive(Clone, Debug, PartialEq)]
pub enum Node {
    Null,
    /// A string, which stays one even if it looks like a number.
    Text(String),
    /// A scalar that YAML reads as a number or a boolean, as it is written.
    Literal(String),
    List(Vec<Node>),
    /// Entries in document order.
    Map(Vec<(String, Node)>),
}

/// Parses a document whose types are not known in advance.
pub fn parse(text: &str) -> Result<Node, Error> {
    let text = crate::text_file::without_mark(text);
    Ok(Node::of(deserialize(text)?, text))
}

/// Parses a document into a type. A `String` gets the exact spelling, but a `serde_json::Value` does not: use [`parse`].
pub fn deserialize<T: DeserializeOwned>(text: &str) -> Result<T, Error> {
    let options = serde_saphyr::options! {
        leading_zero_numbers_as_strings: true,
        // Otherwise, Norway's code "no" would be false.
        strict_booleans: true,
        // A hexadecimal secret such as 12e4567 looks like an infinite number.
        non_finite_float_policy: NonFiniteFloatPolicy::PassThrough,
        with_snippet: false,
        // The parser would buffer comments, and reject a section that starts with more than 32 of them.
        emit_comments: false,
        // Aliases count each time that they are used, so a small document cannot expand to a large one.
        budget: serde_saphyr::budget! { max_total_scalar_bytes: text.len() + (256 << 10) },
    };
    serde_saphyr::from_str_with_options(without_empty_documents(text), options).map_err(|error| Error {
        // The default messages are aimed at programmers and suggest parser options.
        message: error.render_with_formatter(&serde_saphyr::UserMessageFormatter),
        position: error.location().map(|at| (at.line(), at.column())),
    })
}

/// Removes the empty documents at the end of a file. Templates often leave a `---` there.
fn without_empty_documents(text: &str) -> &str {
    let line_ends: &[char] = &['\n', '\r'];
    let (mut line_start, mut end) = (text.len(), text.len());
    for line in text.split_inclusive(line_ends).rev() {
        line_start -= line.len();
        match line.split('#').next().unwrap_or_default().trim_end() {
            "---" => end = line_start,
            "" | "..." => {}
            _ => return &text[..end],
        }
    }
    text
}

/// Parses a non-negative integer in any of YAML's spellings, such as `0x10` or `16.0`.
pub fn integer(text: &str) -> Option<u64> {
    /// Larger floats are rounded.
    const MAX_EXACT: f64 = (1_u64 << 53) as f64;
    let is_whole = |number: &f64| number.fract() == 0.0 && (0.0..MAX_EXACT).contains(number);
    let is_word = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+._".contains(&byte));
    text.parse().ok().or_else(|| {
        let number = is_word.then(|| deserialize::<Value>(text).ok()?.as_f64())?;
        number.filter(is_whole).map(|number| number as u64)
    })
}

impl Node {
    /// Converts the node to JSON. A literal becomes a number or a boolean only if JSON spells it in the same way.
    pub fn into_json(self) -> Value {
        match self {
            Self::Null => Value::Null,
            Self::Text(text) => text.into(),
            Self::Literal(text) => match text.parse::<Value>().map(|value| (value.to_string(), value)) {
                Ok((spelling, value)) if spelling == text => value,
                _ => text.into(),
            },
            Self::List(items) => items.into_iter().map(Self::into_json).collect(),
            Self::Map(entries) => entries.into_iter().map(|(key, value)| (key, value.into_json())).collect(),
        }
    }

    fn of(parsed: Spanned<Parsed>, source: &str) -> Self {
        match parsed.value {
            Parsed::Null => Self::Null,
            Parsed::Text(text) => Self::Text(text),
            Parsed::Literal(canonical) => {
                let span = parsed.defined.span();
                let range = span.byte_offset().zip(span.byte_len());
                let written = range.and_then(|(start, len)| source.get(start as usize..(start + len) as usize));
                // A tag such as !!int can make a literal of a quoted scalar.
                Self::Literal(written.map_or(canonical, |text| text.trim_matches(['"', '\'']).into()))
            }
            Parsed::List(items) => Self::List(items.into_iter().map(|item| Self::of(item, source)).collect()),
            Parsed::Map(entries) => {
                Self::Map(entries.into_iter().map(|(key, value)| (key, Self::of(value, source))).collect())
            }
        }
    }
}

/// A [`Node`] whose literals are spelled as the parser understood them.
enum Parsed {
    Null,
    Text(String),
    Literal(String),
    List(Vec<Spanned<Parsed>>),
    Map(Vec<(String, Spanned<Parsed>)>),
}

impl<'de> Deserialize<'de> for Parsed {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(AnyNode)
    }
}

struct AnyNode;

impl<'de> Visitor<'de> for AnyNode {
    type Value = Parsed;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }
    fn visit_unit<E>(self) -> Result<Parsed, E> {
        Ok(Parsed::Null)
    }
    fn visit_none<E>(self) -> Result<Parsed, E> {
        Ok(Parsed::Null)
    }
    fn visit_bool<E>(self, value: bool) -> Result<Parsed, E> {
        Ok(Parsed::Literal(value.to_string()))
    }
    fn visit_i64<E>(self, value: i64) -> Result<Parsed, E> {
        Ok(Parsed::Literal(value.to_string()))
    }
    fn visit_u64<E>(self, value: u64) -> Result<Parsed, E> {
        Ok(Parsed::Literal(value.to_string()))
    }
    fn visit_i128<E: de::Error>(self, value: i128) -> Result<Parsed, E> {
        Ok(Parsed::Literal(value.to_string()))
    }
    fn visit_u128<E: de::Error>(self, value: u128) -> Result<Parsed, E> {
        Ok(Parsed::Literal(value.to_string()))
    }
    fn visit_f64<E>(self, value: f64) -> Result<Parsed, E> {
        Ok(Parsed::Literal(value.to_string()))
    }
    fn visit_str<E>(self, value: &str) -> Result<Parsed, E> {
        Ok(Parsed::Text(value.into()))
    }
    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Parsed, A::Error> {
        std::iter::from_fn(|| items.next_element().transpose()).collect::<Result<_, _>>().map(Parsed::List)
    }
    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Parsed, A::Error> {
        std::iter::from_fn(|| entries.next_entry().transpose()).collect::<Result<_, _>>().map(Parsed::Map)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn scalars_keep_their_spelling_everywhere() {
        let long = "123456789012345678901";
        for text in ["1.10", "2.00", long, "0x1F", "0o17", "0770", "1e3", "12e4567", "+49", "1_000", "True", ".inf"] {
            let document = format!(
                "\u{feff}é: &one {text} # note\r\nlist: [{text}, *one]\r\nbase: &base\r\n  {text}: {text}\r\n\
                 merged:\r\n  <<: *base\r\n"
            );
            let expected = json!({"é": text, "list": [text, text], "base": {text: text}, "merged": {text: text}});
            assert_eq!(parse(&document).unwrap().into_json(), expected);
            assert_eq!(deserialize::<Vec<String>>(&format!("- {text}")).unwrap(), [text]);
        }
    }

    #[test]
    fn canonical_literals_keep_their_type() {
        let parsed = parse("[7, -1, 1.5, true, '7', no, ~, !!int 8, !!str 9]").unwrap().into_json();
        assert_eq!(parsed, json!([7, -1, 1.5, true, "7", "no", null, 8, "9"]));
        assert_eq!(parse("# nothing\n").unwrap(), Node::Null);
    }

    #[test]
    fn empty_documents_at_the_end_are_ignored() {
        for end in ["---", "---\n", "--- # end\r\n\r\n# b: 2\r\n", "---\n...\n---\n"] {
            let parsed = parse(&format!("---\na: |\n  ---\n  # text\n{end}")).unwrap();
            assert_eq!(parsed.into_json(), json!({"a": "---\n# text\n"}), "{end:?}");
        }
        for text in ["a: 1\n---\nb: 2\n---\n", "a: 1\n--- b\n"] {
            assert!(parse(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn integer_accepts_every_spelling() {
        for text in ["16", "016", "+16", "0x10", "16.0", "1.6e1"] {
            assert_eq!(integer(text), Some(16), "{text}");
        }
        for text in ["", "-1", "1.5", "1e30", "16s", "16 # note", "true"] {
            assert_eq!(integer(text), None, "{text}");
        }
    }
}
