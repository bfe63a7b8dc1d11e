//! A syntax tree that keeps whitespace and comments. It checks only the structure, not the literals.

use super::gap::{WHITESPACE, comment_at};

/// Real policies have fewer than ten levels. The limit bounds the recursion.
const MAX_DEPTH: usize = 64;

/// A literal or a punctuation mark.
pub struct Token<'t>(pub &'t str);

/// Splits a text into tokens and the gaps between them.
pub struct Scanner<'t>(&'t str);

impl<'t> Scanner<'t> {
    pub fn new(text: &'t str) -> Self {
        Self(text)
    }

    /// Consumes whitespace and comments.
    pub fn gap(&mut self) -> &'t str {
        let mut rest = self.0.trim_start_matches(WHITESPACE);
        while let Some(comment) = comment_at(rest) {
            rest = rest[comment.len()..].trim_start_matches(WHITESPACE);
        }
        self.take(self.0.len() - rest.len())
    }

    /// Consumes a token. Returns `None` at the end of the text.
    pub fn token(&mut self) -> Option<Token<'t>> {
        let is_word = |c: char| c.is_ascii_alphanumeric() || matches!(c, '+' | '-' | '.');
        let length = match self.0.chars().next()? {
            '"' => self.string_length(),
            first if is_word(first) => self.0.find(|c| !is_word(c)).unwrap_or(self.0.len()),
            mark => mark.len_utf8(),
        };
        Some(Token(self.take(length)))
    }

    fn string_length(&self) -> usize {
        let mut bytes = self.0.bytes().enumerate().skip(1);
        while let Some((at, byte)) = bytes.next() {
            match byte {
                b'"' => return at + 1,
                b'\\' => _ = bytes.next(),
                _ => {}
            }
        }
        self.0.len()
    }

    fn eat(&mut self, mark: char) -> bool {
        self.0.strip_prefix(mark).map(|rest| self.0 = rest).is_some()
    }

    fn take(&mut self, length: usize) -> &'t str {
        let (taken, rest) = self.0.split_at(length);
        self.0 = rest;
        taken
    }
}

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
    let mut scanner = Scanner::new(text);
    let before = scanner.gap();
    item(&mut scanner, before, 0).filter(|_| scanner.0.is_empty())
}

fn item<'t>(scanner: &mut Scanner<'t>, before: &'t str, depth: usize) -> Option<Item<'t>> {
    let value = match scanner.token()?.0 {
        _ if depth > MAX_DEPTH => return None,
        "{" => Value::Container(container(scanner, ('{', '}'), depth + 1)?),
        "[" => Value::Container(container(scanner, ('[', ']'), depth + 1)?),
        "}" | "]" | "," | ":" => return None,
        literal => Value::Literal(literal),
    };
    Some(Item { before, value, after: scanner.gap() })
}

fn container<'t>(scanner: &mut Scanner<'t>, brackets: (char, char), depth: usize) -> Option<Container<'t>> {
    let mut entries = Vec::new();
    let (tail, has_trailing_comma) = loop {
        let before = scanner.gap();
        if scanner.eat(brackets.1) {
            break (before, !entries.is_empty());
        }
        let mut entry = Entry { name: None, item: item(scanner, before, depth)? };
        if brackets.0 == '{' {
            let before = scanner.eat(':').then(|| scanner.gap())?;
            entry = Entry { name: Some(entry.item), item: item(scanner, before, depth)? };
        }
        let tail = if scanner.eat(',') { None } else { Some(std::mem::take(&mut entry.item.after)) };
        entries.push(entry);
        if let Some(tail) = tail {
            break (scanner.eat(brackets.1).then_some(tail)?, false);
        }
    };
    Some(Container { brackets, entries, has_trailing_comma, tail, is_expanded: false })
}
