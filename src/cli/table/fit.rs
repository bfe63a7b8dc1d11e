//! Fits tables and text to the width of a terminal.

use super::{Cell, Table, TableStyle, paint, sanitize};
use crate::cli::terminal::Terminal;
use quorumscale_util::terminal_text;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

/// The space between two columns.
pub(super) const GAP: usize = 2;
/// The maximum height of a row, because an app connector can have thousands of routes.
const MAX_LINES: usize = 4;

/// A table that truncates values and hides columns to fit a terminal. When piped, it is a [`Table`].
pub(in crate::cli) struct FittedTable {
    columns: &'static [Column],
    table: Table,
}

/// A column, and how it gives up space.
pub(in crate::cli) struct Column {
    title: &'static str,
    min_width: usize,
    /// Columns with a lower priority are hidden first. A column without one is never hidden.
    priority: Option<u8>,
}

impl Column {
    /// Creates a column that is always shown in full.
    pub const fn new(title: &'static str) -> Self {
        Self { title, min_width: usize::MAX, priority: None }
    }

    /// Allows truncating values to this width.
    pub const fn min_width(self, min_width: usize) -> Self {
        Self { min_width, ..self }
    }

    /// Allows hiding the column after all those with a lower priority.
    pub const fn priority(self, priority: u8) -> Self {
        Self { priority: Some(priority), ..self }
    }
}

/// The space that a visible column gets.
pub(super) struct Slot {
    pub index: usize,
    pub width: usize,
    pub full_width: usize,
}

impl FittedTable {
    pub fn new(columns: &'static [Column]) -> Self {
        Self { columns, table: Table::new(&columns.iter().map(|column| column.title).collect::<Vec<_>>()) }
    }

    /// Adds a row, with one cell for each column.
    pub fn row(&mut self, cells: Vec<Cell>) {
        self.table.row(cells);
    }

    /// Returns the table without a final newline. On a terminal, `notes` and the hidden columns are listed below it.
    pub fn render(self, terminal: &Terminal, notes: Vec<String>) -> String {
        self.text(terminal.style(), notes).trim_end_matches('\n').into()
    }

    /// Like [`Self::render`], but every line ends with a newline, as in [`Table::render`].
    pub fn text(self, style: TableStyle, notes: Vec<String>) -> String {
        match style.width {
            Some(width) if !self.table.rows.is_empty() => self.fit(width, style.color, notes) + "\n",
            _ => self.table.render(style),
        }
    }

    fn fit(mut self, width: usize, color: bool, mut notes: Vec<String>) -> String {
        self.table.limit_height(MAX_LINES, "");
        let (slots, hidden) = self.layout(width);
        let mut lines = grid(&self.table, &slots, color);
        if !hidden.is_empty() {
            notes.push(format!("Hidden at this width: {}.", hidden.join(", ")));
        }
        if !notes.is_empty() {
            lines.push(String::new());
            lines.extend(notes.iter().flat_map(|note| wrap(note, width)));
        }
        lines.join("\n")
    }

    /// Returns the visible columns, and the titles of those that don't fit. Columns without any value are omitted.
    fn layout(&self, width: usize) -> (Vec<Slot>, Vec<&'static str>) {
        let slot = |(index, column): (usize, &Column)| {
            let widest = self.table.rows.iter().flat_map(|row| &row[index].lines).map(|line| line.width()).max();
            let full_width = widest.filter(|widest| *widest > 0)?.max(column.title.len());
            Some(Slot { index, width: full_width.min(column.min_width), full_width })
        };
        let mut slots: Vec<Slot> = self.columns.iter().enumerate().filter_map(slot).collect();
        let mut hidden = Vec::new();
        while total(&slots) > width {
            let optional = slots.iter().filter_map(|slot| Some((self.columns[slot.index].priority?, slot.index)));
            let Some((_, index)) = optional.min() else { break };
            slots.retain(|slot| slot.index != index);
            hidden.insert(0, self.columns[index].title);
        }
        // Complete as many columns as possible, so that one very long value doesn't use up the remaining space.
        for _ in total(&slots)..width {
            let truncated = slots.iter_mut().filter(|slot| slot.width < slot.full_width);
            let Some(slot) = truncated.min_by_key(|slot| slot.full_width - slot.width) else { break };
            slot.width += 1;
        }
        (slots, hidden)
    }
}

/// Sanitizes a text and breaks it into lines at spaces. Only a word that is wider than a line is split.
pub(in crate::cli) fn wrap(text: &str, width: usize) -> Vec<String> {
    let text = sanitize(text);
    let (mut lines, mut rest) = (Vec::new(), text.trim());
    while let Some(first) = rest.chars().next() {
        let (head, tail) = rest.split_at(prefix(rest, width).len().max(first.len_utf8()));
        let is_mid_word = !tail.is_empty() && !tail.starts_with(' ');
        let (head, tail) = rest.split_at(head.rfind(' ').filter(|_| is_mid_word).unwrap_or(head.len()));
        lines.push(head.into());
        rest = tail.trim_start();
    }
    lines
}

/// Returns the width of a table with these columns.
pub(super) fn total(slots: &[Slot]) -> usize {
    slots.iter().map(|slot| slot.width + GAP).sum::<usize>().saturating_sub(GAP)
}

/// Renders the header and the rows.
pub(super) fn grid(table: &Table, slots: &[Slot], color: bool) -> Vec<String> {
    let titles: Vec<Cell> = table.header.iter().map(|title| title.to_uppercase().into()).collect();
    let header = line(slots, &titles, 0, false);
    let mut lines = vec![if color { terminal_text::styled(&header, 1) } else { header }];
    for row in &table.rows {
        let height = slots.iter().map(|slot| row[slot.index].lines.len()).max().unwrap_or(0);
        lines.extend((0..height).map(|number| line(slots, row, number, color)));
    }
    lines
}

/// Renders one line of a row.
pub(super) fn line(slots: &[Slot], row: &[Cell], number: usize, color: bool) -> String {
    let mut line = String::new();
    for Slot { index, width, .. } in slots {
        let cell = &row[*index];
        let text = cell.lines.get(number).map_or("", String::as_str);
        let text = if text.width() > *width { format!("{}…", prefix(text, width - 1)) } else { text.into() };
        line += &paint(&text, cell.color.filter(|_| color && !text.is_empty()));
        line += &" ".repeat(width.saturating_sub(text.width()) + GAP);
    }
    line.trim_end().into()
}

/// Returns the start of a text, up to this display width.
fn prefix(text: &str, width: usize) -> &str {
    let mut used = 0;
    let end = text.find(|c: char| {
        // This variation selector turns the preceding character into an emoji, which is two columns wide.
        used += if c == '\u{fe0f}' { 1 } else { c.width().unwrap_or(0) };
        used > width
    });
    &text[..end.unwrap_or(text.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fitted(name: &str, width: usize) -> String {
        const COLUMNS: &[Column] =
            &[Column::new("Name").min_width(6), Column::new("Empty"), Column::new("OS").priority(1), Column::new("ID")];
        let mut table = FittedTable::new(COLUMNS);
        table.row(vec![name.into(), "".into(), "linux".into(), "1".into()]);
        table.fit(width, false, Vec::new())
    }

    #[test]
    fn truncates_before_hiding_columns() {
        assert_eq!(fitted("東京東京", 19), "NAME      OS     ID\n東京東京  linux  1");
        assert_eq!(fitted("東京東京", 17), "NAME    OS     ID\n東京…   linux  1");
        assert_eq!(fitted("東京東京", 16), "NAME      ID\n東京東京  1\n\nHidden at this\nwidth: OS.");
    }

    #[test]
    fn no_line_exceeds_the_width() {
        for part in ["a b", "東", "e\u{301}", "❤\u{fe0f}", "👩\u{200d}💻", "\x1b[2J\n"] {
            for width in 10..40 {
                let text = fitted(&part.repeat(30), width) + "\n" + &wrap(&part.repeat(30), width).join("\n");
                assert!(text.lines().all(|line| line.width() <= width) && !text.contains('\x1b'), "{width}:\n{text}");
            }
        }
        assert_eq!(wrap("東京", 0), ["東", "京"]);
    }
}
