//! Formats HuJSON as `hujsonfmt` does. `gitops-pusher` compares the hash of that output with the policy's ETag, so the
//! two must agree on every byte.

use super::gap::{self, Place};
use super::syntax::{self, Container, Entry, Item, Value};
use std::borrow::Cow;

/// A container that would make a line longer than this gets one line per entry.
const MAX_LINE: usize = 80;

/// The maximum number of bytes of indentation and alignment, which can otherwise be quadratic in the input.
const MAX_PADDING: usize = 8 << 20;

/// Returns the canonical format of a document, or `None` if it is malformed or exceeds a limit.
pub fn canonical(text: &str) -> Option<String> {
    let text = &quorumscale_util::hujson::normalize(text);
    let mut root = syntax::parse(text)?;
    let mut printer = Printer { adds_commas: !is_strict(&root), padding_left: MAX_PADDING };
    lay_out(&mut root.value);
    let (before, after) = (printer.gap(root.before, Place::Outside, 0)?, printer.gap(root.after, Place::Outside, 0)?);
    let value = printer.value(&root.value, 0)?.text;
    Some(format!("{}{value}{}\n", before.trim_start(), after.trim_end()))
}

/// Returns true if the item is plain JSON, which must remain so.
fn is_strict(item: &Item) -> bool {
    let is_value_strict = match &item.value {
        Value::Literal(_) => true,
        Value::Container(container) => {
            let mut items = container.entries.iter().flat_map(|entry| entry.name.iter().chain([&entry.item]));
            !container.has_trailing_comma && !gap::has_comment(container.tail) && items.all(is_strict)
        }
    };
    is_value_strict && !gap::has_comment(item.before) && !gap::has_comment(item.after)
}

/// Returns a literal with only the necessary escapes.
fn literal(text: &str) -> Cow<'_, str> {
    let decoded = text.contains('\\').then(|| serde_json::from_str::<serde_json::Value>(text).ok()).flatten();
    decoded.map_or(text.into(), |value| value.to_string().into())
}

/// The widths of the lines that a piece of text occupies.
#[derive(Clone, Copy, Default)]
struct Extent {
    /// The first line, if there are several.
    first: Option<usize>,
    last: usize,
    widest: usize,
}

impl Extent {
    fn line(width: usize) -> Self {
        Self { first: None, last: width, widest: width }
    }

    fn of_gap(text: &str) -> Self {
        let last = Self::line(gap::width(text.rsplit('\n').next().unwrap_or_default()));
        Self { first: text.split_once('\n').map(|(first, _)| gap::width(first)), ..last }
    }

    fn first_width(self) -> usize {
        self.first.unwrap_or(self.last)
    }

    fn append(&mut self, next: Self) {
        self.last += next.first_width();
        self.widest = self.widest.max(self.last);
        if next.first.is_some() {
            self.first = self.first.or(Some(self.last));
            self.last = next.last;
        }
    }
}

/// Drops the gaps that are never printed, and decides which containers to expand.
fn lay_out(value: &mut Value) -> Extent {
    let container = match value {
        Value::Literal(text) => return Extent::line(literal(text).len()),
        Value::Container(container) => container,
    };
    if container.entries.is_empty() && !gap::has_comment(container.tail) {
        container.tail = "";
    }
    let mut extent = Extent::line(1);
    for item in container.entries.iter_mut().flat_map(|entry| entry.name.iter_mut().chain([&mut entry.item])) {
        if !gap::has_comment(item.after) {
            item.after = "";
        }
        extent.append(Extent::of_gap(item.before));
        extent.append(lay_out(&mut item.value));
        extent.append(Extent::of_gap(item.after));
        extent.append(Extent::line(", ".len()));
    }
    extent.append(Extent::line(1));
    let leading = || container.entries.iter().map(|entry| entry.name.as_ref().unwrap_or(&entry.item).before);
    let mut edges = leading().chain(container.entries.last().map(|entry| entry.item.after)).chain([container.tail]);
    if extent.widest <= MAX_LINE && !edges.any(|text| text.contains('\n')) {
        return extent;
    }
    let opening = 1 + Extent::of_gap(leading().next().unwrap_or(container.tail)).first_width();
    container.is_expanded = true;
    Extent { first: Some(opening), ..Extent::line(1) }
}

struct Printed {
    text: String,
    /// Whether there is a line break around any entry, at any depth.
    has_breaks: bool,
}

/// A printed entry, split where alignment inserts spaces.
struct Row {
    lead: String,
    /// The name, the colon and the gaps around it. Empty in an array.
    label: String,
    value: Printed,
    after: String,
}

impl Row {
    fn is_one_line(&self) -> bool {
        !self.label.contains('\n') && !self.value.has_breaks && !self.after.contains('\n')
    }

    fn is_aligned(&self) -> bool {
        self.lead.contains('\n') && self.is_one_line()
    }

    /// Returns true if `next` is aligned with this row. A blank line or a comment line starts a new block.
    fn shares_block(&self, next: &Self) -> bool {
        self.is_aligned() && next.is_aligned() && next.lead.matches('\n').count() == 1
    }
}

struct Printer {
    adds_commas: bool,
    padding_left: usize,
}

impl Printer {
    fn value(&mut self, value: &Value, depth: usize) -> Option<Printed> {
        match value {
            Value::Literal(text) => Some(Printed { text: literal(text).into(), has_breaks: false }),
            Value::Container(container) => self.container(container, depth),
        }
    }

    fn container(&mut self, container: &Container, depth: usize) -> Option<Printed> {
        let Container { brackets, entries, is_expanded, .. } = container;
        let place = |position| Place::BeforeEntry { is_first: position == 0, is_expanded: *is_expanded };
        let rows = entries.iter().enumerate().map(|(position, entry)| {
            let lead = self.gap(entry.name.as_ref().unwrap_or(&entry.item).before, place(position), depth + 1)?;
            self.row(lead, entry, *is_expanded, depth)
        });
        let rows: Vec<Row> = rows.collect::<Option<_>>()?;
        let place = Place::BeforeBracket { is_empty: rows.is_empty(), is_expanded: *is_expanded };
        let tail = self.gap(container.tail, place, depth + 1)?;
        let mut text = String::from(brackets.0);
        for block in rows.chunk_by(Row::shares_block) {
            let width = block.iter().map(|row| row.label.len()).max().unwrap_or_default();
            for Row { lead, label, value, after } in block {
                self.pad(width - label.len())?;
                text.extend([lead.as_str(), label, &" ".repeat(width - label.len()), &value.text, after, ","]);
            }
        }
        let separates_comments = |last: &Row| !last.after.is_empty() && !tail.is_empty();
        let keeps_comma = |last: &Row| (*is_expanded && self.adds_commas) || separates_comments(last);
        if rows.last().is_some_and(|last| !keeps_comma(last)) {
            text.pop();
        }
        text.push_str(&tail);
        text.push(brackets.1);
        Some(Printed { text, has_breaks: rows.iter().any(|row| row.lead.contains('\n') || !row.is_one_line()) })
    }

    fn row(&mut self, lead: String, entry: &Entry, is_expanded: bool, depth: usize) -> Option<Row> {
        let mut label = String::new();
        if let Some(name) = &entry.name {
            label = self.value(&name.value, depth)?.text;
            label += &self.gap(name.after, Place::BeforeMark, depth + 2)?;
            label.push(':');
            label += &self.gap(entry.item.before, Place::AfterColon, depth + 2)?;
        }
        let value =
            self.value(&entry.item.value, depth + usize::from(is_expanded) + usize::from(label.contains('\n')))?;
        Some(Row { lead, label, value, after: self.gap(entry.item.after, Place::BeforeMark, depth + 2)? })
    }

    fn gap(&mut self, text: &str, place: Place, depth: usize) -> Option<String> {
        self.pad(depth * (1 + text.matches('\n').count()))?;
        Some(gap::format(text, place, depth))
    }

    fn pad(&mut self, bytes: usize) -> Option<()> {
        self.padding_left = self.padding_left.checked_sub(bytes)?;
        Some(())
    }
}
