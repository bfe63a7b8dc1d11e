//! The text of a policy and the positions of its rules, so that quoting a rule doesn't require parsing all of them.

use super::hujson::Document;
use jsonc_parser::ast::Value;
use jsonc_parser::common::Ranged;
use std::ops::Range;
use std::sync::OnceLock;

/// A document's text, and the byte ranges of the entries in its lists.
#[derive(Debug, Default)]
pub(super) struct Layout {
    pub text: String,
    /// The name and the entries of each section that is a list.
    lists: Vec<(String, Vec<Range<usize>>)>,
    /// The position of every [`STRIDE`]th byte, so that finding a position doesn't scan the whole text.
    marks: OnceLock<Vec<Position>>,
}

const STRIDE: usize = 256;

/// A line and a column, which both start at 1.
#[derive(Clone, Copy, Debug)]
pub(super) struct Position {
    pub line: usize,
    pub column: usize,
}

impl Layout {
    pub fn of(document: &Document) -> Self {
        let mut lists = Vec::new();
        for section in document.root.iter().flat_map(|root| &root.properties) {
            if let Value::Array(list) = &section.value {
                lists.push((section.name.as_str().to_owned(), list.elements.iter().map(span).collect()));
            }
        }
        Self { text: document.text.to_owned(), lists, marks: OnceLock::new() }
    }

    /// Returns the bytes of a section's entry by its zero-based index, or an empty range if it doesn't exist.
    pub fn entry(&self, section: &str, number: usize) -> Range<usize> {
        let list = self.lists.iter().find(|(name, _)| name.eq_ignore_ascii_case(section));
        list.and_then(|(_, entries)| entries.get(number)).cloned().unwrap_or_default()
    }

    pub fn position(&self, offset: usize) -> Position {
        let bytes = self.text.as_bytes();
        let marks = self.marks.get_or_init(|| {
            let mut marks = vec![Position { line: 1, column: 1 }];
            for chunk in bytes.chunks(STRIDE) {
                marks.push(marks[marks.len() - 1].after(chunk));
            }
            marks
        });
        marks[offset / STRIDE].after(&bytes[offset - offset % STRIDE..offset])
    }
}

/// Returns the bytes of a value in its document.
pub(super) fn span(value: &Value) -> Range<usize> {
    value.range().start..value.range().end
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
