//! Locates rules in a policy document.

use super::super::hujson::Document;
use jsonc_parser::ast::Value;
use jsonc_parser::common::Ranged;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A rule's location and its original text.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Place {
    /// The rule's path, such as `acls[0]` or `autoApprovers.routes["10.0.0.0/8"]`.
    pub name: String,
    /// The line number, starting at 1.
    pub line: usize,
    pub column: usize,
    pub text: String,
}

/// Looks up the locations of entries in a document.
pub(super) struct RuleLocations<'t> {
    text: &'t str,
    document: Option<Document<'t>>,
    /// The line and column of every [`STRIDE`]th byte, so that finding a position doesn't scan the whole text.
    marks: Vec<Position>,
}

const STRIDE: usize = 256;

#[derive(Clone, Copy)]
struct Position {
    line: usize,
    column: usize,
}

impl Position {
    fn after(self, bytes: &[u8]) -> Self {
        bytes.iter().fold(self, |Self { line, column }, byte| match byte {
            b'\n' => Self { line: line + 1, column: 1 },
            // A UTF-8 continuation byte.
            0x80..=0xbf => Self { line, column },
            _ => Self { line, column: column + 1 },
        })
    }
}

impl<'t> RuleLocations<'t> {
    /// Indexes a document that has already been validated.
    pub fn of(text: &'t str) -> Self {
        let document = Document::read(text).ok();
        let text = document.as_ref().map_or(text, |document| document.text);
        let mut marks = vec![Position { line: 1, column: 1 }];
        for chunk in text.as_bytes().chunks(STRIDE) {
            marks.push(marks[marks.len() - 1].after(chunk));
        }
        Self { text, document, marks }
    }

    /// Locates an entry of a section by its zero-based index.
    pub fn entry(&self, section: &str, number: usize) -> Place {
        self.at(format!("{section}[{number}]"), self.element(section, number))
    }

    /// Returns the line of an entry without copying its text.
    pub fn line(&self, section: &str, number: usize) -> usize {
        self.position(self.element(section, number).map_or(0, |value| value.range().start)).line
    }

    fn element(&self, section: &str, number: usize) -> Option<&Value<'t>> {
        match self.member(&[section])? {
            Value::Array(list) => list.elements.get(number),
            _ => None,
        }
    }

    fn position(&self, offset: usize) -> Position {
        self.marks[offset / STRIDE].after(&self.text.as_bytes()[offset - offset % STRIDE..offset])
    }

    /// Locates a member of nested objects.
    pub fn path(&self, path: &[&str]) -> Place {
        let (last, first) = path.split_last().map_or(("", path), |(last, first)| (*last, first));
        self.at(format!("{}[{last:?}]", first.join(".")), self.member(path))
    }

    /// Returns the strings in a list field of a rule, such as `src` or `dst`.
    pub fn texts(&self, section: &str, number: usize, field: &str) -> Vec<String> {
        self.element(section, number).and_then(|rule| member(rule, field)).map(strings).unwrap_or_default()
    }

    /// Returns the strings in the list at `path`.
    pub fn texts_at(&self, path: &[&str]) -> Vec<String> {
        self.member(path).map(strings).unwrap_or_default()
    }

    /// Returns the keys of the object at `path`.
    pub fn names_at(&self, path: &[&str]) -> Vec<String> {
        match self.member(path) {
            Some(Value::Object(object)) => {
                object.properties.iter().map(|property| property.name.as_str().to_owned()).collect()
            }
            _ => Vec::new(),
        }
    }

    fn member(&self, path: &[&str]) -> Option<&Value<'t>> {
        let root = self.document.as_ref()?.root.as_ref()?;
        let (first, rest) = path.split_first()?;
        let named = |name: &str| name.eq_ignore_ascii_case(first);
        let value = root.properties.iter().find(|property| named(property.name.as_str()))?;
        rest.iter().try_fold(&value.value, |value, name| member(value, name))
    }

    fn at(&self, name: String, value: Option<&Value>) -> Place {
        let (start, end) = value.map_or((0, 0), |value| (value.range().start, value.range().end));
        let Position { line, column } = self.position(start);
        Place { name, line, column, text: self.text.get(start..end).unwrap_or_default().into() }
    }
}

fn member<'v, 'a>(value: &'v Value<'a>, name: &str) -> Option<&'v Value<'a>> {
    let Value::Object(object) = value else { return None };
    let found = object.properties.iter().find(|property| property.name.as_str().eq_ignore_ascii_case(name));
    found.map(|property| &property.value)
}

fn strings(value: &Value) -> Vec<String> {
    let Value::Array(list) = value else { return Vec::new() };
    let text = |value: &Value| match value {
        Value::StringLit(text) => Some(text.value.to_string()),
        _ => None,
    };
    list.elements.iter().filter_map(text).collect()
}
