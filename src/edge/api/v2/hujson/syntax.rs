//! Adds the whitespace and comments between values to the parser's syntax tree.

use super::gap::{WHITESPACE, comment_at};
use jsonc_parser::common::Ranged;
use jsonc_parser::{ParseOptions, ast, parse_to_ast};

/// Real policies have fewer than ten levels. The limit bounds the recursion.
const MAX_DEPTH: usize = 64;

/// A value or a member's name, with the gaps around it.
pub struct Item<'t> {
    pub before: &'t str,
    pub value: Value<'t>,
    pub after: &'t str,
}

pub enum Value<'t> {
    Literal(&'t str),
    Container(Container<'t>),
}

/// An object or an array.
pub struct Container<'t> {
    pub brackets: (char, char),
    pub entries: Vec<Entry<'t>>,
    pub has_trailing_comma: bool,
    /// The gap before the closing bracket.
    pub tail: &'t str,
    /// Whether each entry gets its own line. The formatter sets this.
    pub is_expanded: bool,
}

/// A member of an object, or an element of an array.
pub struct Entry<'t> {
    pub name: Option<Item<'t>>,
    pub item: Item<'t>,
}

/// Parses a document. Returns `None` if it is malformed or nested too deeply.
pub fn parse(text: &str) -> Option<Item<'_>> {
    let options = ParseOptions { allow_missing_commas: false, ..ParseOptions::default() };
    item(text, 0, &parse_to_ast(text, &Default::default(), &options).ok()?.value?, 0)
}

/// Returns the whitespace and comments at the start of `text`.
pub fn gap(text: &str) -> &str {
    let mut rest = text.trim_start_matches(WHITESPACE);
    while let Some(comment) = comment_at(rest) {
        rest = rest[comment.len()..].trim_start_matches(WHITESPACE);
    }
    &text[..text.len() - rest.len()]
}

/// Returns a part of the text with its gaps, of which the first starts at the offset `from`.
fn literal<'t>(text: &'t str, from: usize, span: &impl Ranged) -> Option<Item<'t>> {
    let before = text.get(from..span.start()).filter(|before| gap(before) == *before)?;
    Some(Item { before, value: Value::Literal(&text[span.start()..span.end()]), after: gap(&text[span.end()..]) })
}

fn item<'t>(text: &'t str, from: usize, value: &ast::Value, depth: usize) -> Option<Item<'t>> {
    let whole = literal(text, from, value).filter(|_| depth <= MAX_DEPTH)?;
    let (brackets, members): (_, Vec<_>) = match value {
        ast::Value::Object(object) => {
            (('{', '}'), object.properties.iter().map(|it| (Some(&it.name), &it.value)).collect())
        }
        ast::Value::Array(array) => (('[', ']'), array.elements.iter().map(|element| (None, element)).collect()),
        _ => return Some(whole),
    };
    let past_separator = |end: usize| end + gap(&text[end..]).len() + 1;
    // Most lists have one element, and would otherwise get room for four.
    let (mut entries, mut from) = (Vec::with_capacity(members.len()), value.start() + 1);
    for (name, member) in members {
        entries.push(match name {
            Some(name) => Entry {
                name: Some(literal(text, from, name)?),
                item: item(text, past_separator(name.end()), member, depth + 1)?,
            },
            None => Entry { name: None, item: item(text, from, member, depth + 1)? },
        });
        from = past_separator(member.end());
    }
    let (tail, has_trailing_comma) = match entries.last_mut() {
        Some(last) if from == value.end() => (std::mem::take(&mut last.item.after), false),
        last => (gap(text.get(from..)?), last.is_some()),
    };
    let container = Container { brackets, entries, has_trailing_comma, tail, is_expanded: false };
    Some(Item { value: Value::Container(container), ..whole })
}
