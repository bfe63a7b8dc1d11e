//! Locates rules in a policy document.

use super::super::hujson::Document;
use super::super::layout::{Layout, Position, span};
use jsonc_parser::ast::{Object, Value};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cell::{OnceCell, RefCell};
use std::ops::Range;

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
    layout: &'t Layout,
    /// The entry that was parsed last, and its bytes.
    entry: RefCell<(Range<usize>, Option<Object<'t>>)>,
    /// The whole document, which only lookups by path need.
    root: OnceCell<Option<Object<'t>>>,
}

impl<'t> RuleLocations<'t> {
    pub fn of(layout: &'t Layout) -> Self {
        Self { layout, entry: RefCell::new((0..0, None)), root: OnceCell::new() }
    }

    /// Locates an entry of a section by its zero-based index.
    pub fn entry(&self, section: &str, number: usize) -> Place {
        self.at(format!("{section}[{number}]"), self.layout.entry(section, number))
    }

    /// Returns the line of an entry without copying its text.
    pub fn line(&self, section: &str, number: usize) -> usize {
        self.layout.position(self.layout.entry(section, number).start).line
    }

    /// Locates a member of nested objects.
    pub fn path(&self, path: &[&str]) -> Place {
        let (last, first) = path.split_last().map_or(("", path), |(last, first)| (*last, first));
        self.at(format!("{}[{last:?}]", first.join(".")), self.member(path).map(span).unwrap_or_default())
    }

    /// Returns the strings in a list field of a rule, such as `src` or `dst`.
    pub fn texts(&self, section: &str, number: usize, field: &str) -> Vec<String> {
        let (bytes, mut entry) = (self.layout.entry(section, number), self.entry.borrow_mut());
        if entry.0 != bytes {
            *entry = (bytes.clone(), self.parse(bytes));
        }
        entry.1.as_ref().and_then(|rule| member(rule, field)).map(strings).unwrap_or_default()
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

    fn parse(&self, bytes: Range<usize>) -> Option<Object<'t>> {
        let layout: &'t Layout = self.layout;
        Document::read(&layout.text[bytes]).ok()?.root
    }

    fn member(&self, path: &[&str]) -> Option<&Value<'t>> {
        let root = self.root.get_or_init(|| self.parse(0..self.layout.text.len())).as_ref()?;
        let (first, rest) = path.split_first()?;
        rest.iter().try_fold(member(root, first)?, |value, name| match value {
            Value::Object(object) => member(object, name),
            _ => None,
        })
    }

    fn at(&self, name: String, bytes: Range<usize>) -> Place {
        let Position { line, column } = self.layout.position(bytes.start);
        Place { name, line, column, text: self.layout.text[bytes].into() }
    }
}

fn member<'v, 'a>(object: &'v Object<'a>, name: &str) -> Option<&'v Value<'a>> {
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
