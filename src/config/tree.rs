//! An untyped YAML or JSON document.

use crate::paste_errors;
use crate::settings::REDACTED;
use jsonc_parser::{CollectOptions, ParseOptions, ast, parse_to_ast};
use quorumscale_util::yaml;

/// A document node. Scalars are kept as text because their type depends on the key, and environment variables are text
/// as well.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Value {
    /// A key without a value, which is treated as unset.
    Null,
    Text(String),
    List(Vec<Value>),
    /// Entries in document order.
    Map(Vec<(String, Value)>),
}

/// Why a document could not be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SyntaxError {
    /// The YAML parser's message, including the position.
    #[error("{0}")]
    Yaml(String),
    /// The JSON parser's message, including the position.
    #[error("{0}")]
    Json(String),
    #[error("{0:?} is a duplicate key")]
    DuplicateKey(String),
    #[error("the document is not a map of keys to values")]
    NotMap,
    #[error("line {line} is a Markdown code fence: remove the fences around the text")]
    CodeFence { line: usize },
    #[error("line {line} has a non-breaking space next to the key {key:?}: replace it with an ordinary space")]
    NonBreakingSpace { line: usize, key: String },
}

impl Value {
    /// Parses a whole document.
    pub(super) fn parse(text: &str) -> Result<Self, SyntaxError> {
        // A file that contains only comments has no document to parse.
        if text.split(['\n', '\r']).all(|line| line.trim().is_empty() || line.trim_start().starts_with('#')) {
            return Ok(Value::Map(Vec::new()));
        }
        paste_errors::check_fence(text)?;
        let parsed = yaml::parse(text).map(Self::of_yaml);
        paste_errors::check_spaces(text, parsed.as_ref().ok())?;
        parsed.map_err(|error| SyntaxError::Yaml(error.to_string()))
    }

    fn of_yaml(node: yaml::Node) -> Self {
        match node {
            yaml::Node::Null => Self::Null,
            yaml::Node::Text(text) | yaml::Node::Literal(text) => Self::Text(text),
            yaml::Node::List(items) => Self::List(items.into_iter().map(Self::of_yaml).collect()),
            yaml::Node::Map(entries) => {
                Self::Map(entries.into_iter().map(|(key, value)| (key, Self::of_yaml(value))).collect())
            }
        }
    }

    /// Parses JSON, allowing comments and trailing commas.
    pub(super) fn parse_json(text: &str) -> Result<Self, SyntaxError> {
        paste_errors::check_fence(text)?;
        let options = ParseOptions { allow_comments: true, allow_trailing_commas: true, ..Default::default() };
        let text = &quorumscale_util::hujson::normalize(text);
        let parsed = parse_to_ast(text, &CollectOptions::default(), &options)
            .map_err(|error| SyntaxError::Json(error.to_string()))?;
        parsed.value.map_or(Ok(Value::Map(Vec::new())), |value| Self::of_json(&value))
    }

    fn of_json(value: &ast::Value<'_>) -> Result<Self, SyntaxError> {
        Ok(match value {
            ast::Value::NullKeyword(_) => Value::Null,
            ast::Value::StringLit(text) => Value::Text(text.value.clone().into_owned()),
            ast::Value::NumberLit(number) => Value::Text(number.value.into()),
            ast::Value::BooleanLit(truth) => Value::Text(truth.value.to_string()),
            ast::Value::Array(array) => {
                Value::List(array.elements.iter().map(Self::of_json).collect::<Result<_, SyntaxError>>()?)
            }
            ast::Value::Object(object) => {
                let mut entries: Vec<(String, Value)> = Vec::new();
                for property in &object.properties {
                    let name = property.name.as_str();
                    if entries.iter().any(|(known, _)| known == name) {
                        return Err(SyntaxError::DuplicateKey(name.into()));
                    }
                    entries.push((name.to_owned(), Self::of_json(&property.value)?));
                }
                Value::Map(entries)
            }
        })
    }

    /// Returns true if text is a JSON or YAML array. `[::1]:53` is an address.
    pub(super) fn is_array(text: &str) -> bool {
        let is_address =
            |rest: &str| rest.split([']', '%']).next().is_some_and(|ip| ip.parse::<std::net::Ipv6Addr>().is_ok());
        let text = text.trim_start();
        text.starts_with("- ") || text.strip_prefix('[').is_some_and(|rest| !is_address(rest))
    }

    /// Formats the value on one line for messages. List items are separated by spaces. A secret that was indented
    /// below another key is redacted.
    pub(super) fn display(&self) -> String {
        match self {
            Value::Null => String::new(),
            Value::Text(text) => text.clone(),
            Value::List(items) => items.iter().map(Value::display).collect::<Vec<_>>().join(" "),
            Value::Map(entries) => {
                let entry = |(key, value): &(String, Value)| {
                    let is_secret = ["secret", "key", "pass", "password", "token"]
                        .iter()
                        .any(|end| key.to_lowercase().ends_with(end));
                    format!("{key}: {}", if is_secret { REDACTED.into() } else { value.display() })
                };
                entries.iter().map(entry).collect::<Vec<_>>().join(", ")
            }
        }
    }
}

impl Value {
    pub(super) fn from_json(value: &serde_json::Value) -> Self {
        use serde_json::Value as Json;
        match value {
            Json::Null => Self::Null,
            Json::String(text) => Self::Text(text.clone()),
            Json::Bool(_) | Json::Number(_) => Self::Text(value.to_string()),
            Json::Array(items) => Self::List(items.iter().map(Self::from_json).collect()),
            Json::Object(entries) => {
                Self::Map(entries.iter().map(|(key, value)| (key.clone(), Self::from_json(value))).collect())
            }
        }
    }

    /// Converts the value to JSON in which all scalars are strings.
    pub(super) fn to_json(&self) -> serde_json::Value {
        serde_json::to_value(self).unwrap_or_default()
    }

    /// Removes the entries whose dotted path `keep` rejects, and the sections that become empty.
    pub(super) fn retain(&mut self, keep: &dyn Fn(&str) -> bool) {
        let Self::Map(entries) = self else { return };
        entries.retain_mut(|(name, value)| {
            let (name, was_empty) = (name.to_lowercase(), *value == Self::Map(Vec::new()));
            value.retain(&|below| keep(&format!("{name}.{below}")));
            keep(&name) && (was_empty || *value != Self::Map(Vec::new()))
        });
    }

    /// Sets the entry at a dotted path.
    pub(super) fn put(&mut self, path: &str, value: Self) {
        let Self::Map(entries) = self else {
            *self = Self::Map(Vec::new());
            return self.put(path, value);
        };
        let (name, below) = path.split_once('.').unwrap_or((path, ""));
        let index = entries.iter().position(|(known, _)| known.eq_ignore_ascii_case(name)).unwrap_or_else(|| {
            entries.push((name.into(), Self::Null));
            entries.len() - 1
        });
        if below.is_empty() { entries[index].1 = value } else { entries[index].1.put(below, value) }
    }
}

impl serde::Serialize for Value {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Null => serializer.serialize_none(),
            Self::Text(text) => serializer.serialize_str(text),
            Self::List(items) => serializer.collect_seq(items),
            Self::Map(entries) => serializer.collect_map(entries.iter().map(|(key, value)| (key, value))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(value: &str) -> Value {
        Value::Text(value.into())
    }

    #[test]
    fn scalars_keep_their_spelling() {
        let parsed = Value::parse("a: 0770\nb: true\nc: \"x\"\nd: 5s\ne:\nf: yes\n1: [1, two]\n").unwrap();
        let expected = [
            ("a", text("0770")),
            ("b", text("true")),
            ("c", text("x")),
            ("d", text("5s")),
            ("e", Value::Null),
            ("f", text("yes")),
            ("1", Value::List(vec![text("1"), text("two")])),
        ];
        assert_eq!(parsed, Value::Map(expected.map(|(k, v)| (k.to_string(), v)).to_vec()));
    }

    #[test]
    fn carriage_return_ends_a_comment() {
        assert_eq!(Value::parse("# c\ra: b\r"), Value::parse("a: b"));
    }

    #[test]
    fn long_comment_can_start_a_section() {
        let comment = "  # text\n".repeat(100);
        assert_eq!(Value::parse(&format!("a:\n{comment}  b:\n{comment}c: d\n")), Value::parse("{a: {b: }, c: d}"));
    }

    #[test]
    fn display_redacts_nested_secrets() {
        let parsed = Value::parse("- issuer: x\n  Client_Secret: hunter2\n").unwrap();
        assert_eq!(parsed.display(), "issuer: x, Client_Secret: (redacted)");
    }

    #[test]
    fn parses_json_documents() {
        let parsed = Value::parse(r#"{"dns": {"magic_dns": false}}"#).unwrap();
        let dns = Value::Map(vec![("magic_dns".into(), text("false"))]);
        assert_eq!(parsed, Value::Map(vec![("dns".into(), dns)]));
    }

    #[test]
    fn json_allows_comments_and_trailing_commas() {
        let json = "// a comment\n{\"a\": [1, \"x\", null,], /* and */ \"b\": true,}";
        let list = Value::List(vec![text("1"), text("x"), Value::Null]);
        assert_eq!(Value::parse_json(json), Ok(Value::Map(vec![("a".into(), list), ("b".into(), text("true"))])));
        assert_eq!(Value::parse_json("// nothing"), Ok(Value::Map(Vec::new())));
        assert_eq!(Value::parse_json("{\"a\": 1, \"a\": 2}").unwrap_err().to_string(), "\"a\" is a duplicate key");
        assert!(Value::parse_json("{\"a\": }").is_err());
    }

    #[test]
    fn comment_only_file_is_empty() {
        assert_eq!(Value::parse("# nothing\n\n"), Ok(Value::Map(Vec::new())));
    }

    #[test]
    fn duplicate_key_error_includes_position() {
        let error = Value::parse("a: 1\nb: 2\na: 3\n").unwrap_err().to_string();
        assert!(error.contains("line 3") && !error.contains("Options"), "{error}");
        let error = Value::parse("a: 1\n---\nb: 2\n").unwrap_err().to_string();
        assert!(error.contains("single YAML document") && !error.contains("from_str"), "{error}");
    }
}
