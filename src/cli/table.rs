//! Formats tables. Piped tables look like Headscale's: columns are padded to their widest cell and separated by ` | `,
//! and a cell with several values uses several lines. On a terminal, tables fit the window.
//!
//! Some values, such as names and descriptions, are untrusted. They are sanitized so that they can't break out of their
//! line or column, or inject escape sequences. Every cell is created here, which also bounds its width.

mod fit;
mod flow;

pub(super) use fit::{Column, FittedTable, wrap};

use quorumscale_util::terminal_text;
use unicode_width::UnicodeWidthStr;

/// The maximum length of a value, in characters. Keys, URLs and error messages are shorter.
const MAX_VALUE: usize = 500;
/// The width up to which a piped column is padded, so that one long value doesn't lengthen every line.
const MAX_PADDING: usize = 200;
/// In a piped table with more than this many rows, an unusually long value doesn't widen its column either.
const FEW_ROWS: usize = 20;
/// A value is unusually long if it exceeds both this width and twice the column's median.
const USUAL_WIDTH: usize = 64;
/// The maximum number of values in a cell on a terminal. Piped lists are complete, because scripts search them.
const MAX_LISTED: usize = 50;
/// Follows a value or a list that is incomplete.
const SEE_JSON: &str = " (see -o json)";

/// The properties of the output that a table's layout depends on.
#[derive(Clone, Copy)]
pub(super) struct TableStyle {
    /// The width of the terminal, or `None` if the output is piped.
    pub width: Option<usize>,
    pub color: bool,
}

/// A table that shows every column, and truncates only very long values and lists. See also [`FittedTable`].
#[derive(Clone)]
pub(super) struct Table {
    header: Vec<&'static str>,
    rows: Vec<Vec<Cell>>,
}

/// A cell with one value, or several on separate lines.
#[derive(Clone, Debug)]
pub(super) struct Cell {
    lines: Vec<String>,
    color: Option<Color>,
}

/// The colors used on terminals that support them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Color {
    Red,
    Green,
    Yellow,
}

impl<T: Into<String>> From<T> for Cell {
    fn from(text: T) -> Self {
        Self { lines: vec![bounded(&text.into())], color: None }
    }
}

impl Cell {
    /// Creates a cell with each value on a separate line.
    pub(super) fn list(values: &[String]) -> Self {
        Self { lines: values.iter().map(|value| bounded(value)).collect(), color: None }
    }

    pub(super) fn colored(text: impl Into<String>, color: Color) -> Self {
        Self { color: Some(color), ..Self::from(text) }
    }

    /// Creates a cell that is green if `good`, and red otherwise.
    pub(super) fn good(text: impl Into<String>, good: bool) -> Self {
        Self::colored(text, if good { Color::Green } else { Color::Red })
    }
}

impl Table {
    pub(super) fn new(header: &[&'static str]) -> Self {
        Self { header: header.to_vec(), rows: Vec::new() }
    }

    /// Adds a row, with one cell for each column.
    pub(super) fn row(&mut self, cells: Vec<Cell>) {
        debug_assert_eq!(cells.len(), self.header.len());
        self.rows.push(cells);
    }

    /// Returns the lines of the table. Each ends with a newline.
    pub(super) fn render(&self, style: TableStyle) -> String {
        match style.width {
            Some(width) => {
                let mut table = self.clone();
                table.limit_height(MAX_LISTED, SEE_JSON);
                flow::lines(&table, width, style.color).join("\n") + "\n"
            }
            None => self.piped(),
        }
    }

    /// Replaces the end of each longer list with the number of omitted values, followed by `hint`.
    fn limit_height(&mut self, max_lines: usize, hint: &str) {
        for cell in self.rows.iter_mut().flatten().filter(|cell| cell.lines.len() > max_lines) {
            let omitted = cell.lines.split_off(max_lines - 1).len();
            cell.lines.push(format!("+{omitted} more{hint}"));
        }
    }

    /// Returns the table in the format that scripts can depend on.
    pub(super) fn piped(&self) -> String {
        let width = |column: usize| {
            let mut widths: Vec<_> = self.rows.iter().flat_map(|row| &row[column].lines).map(|it| it.width()).collect();
            widths.sort_unstable();
            let limit = match widths.get(widths.len() / 2) {
                Some(&median) if self.rows.len() > FEW_ROWS => (2 * median).clamp(USUAL_WIDTH, MAX_PADDING),
                _ => MAX_PADDING,
            };
            widths.into_iter().filter(|width| *width <= limit).chain([self.header[column].width()]).max().unwrap_or(0)
        };
        let widths: Vec<usize> = (0..self.header.len()).map(width).collect();
        let header = self.header.iter().zip(&widths).map(|(name, width)| padded(name, *width));
        let mut text = header.collect::<Vec<_>>().join(" | ") + "\n";
        for row in &self.rows {
            let height = row.iter().map(|cell| cell.lines.len()).max().unwrap_or(0).max(1);
            for line in 0..height {
                let cells = row.iter().zip(&widths).map(|(cell, width)| {
                    let part = cell.lines.get(line).map_or("", String::as_str);
                    padded(part, *width)
                });
                text.push_str(&cells.collect::<Vec<_>>().join(" | "));
                text.push('\n');
            }
        }
        text
    }
}

/// Pads text to a display width. Rust's formatting counts characters, but a terminal renders some characters two
/// columns wide and others with no width.
fn padded(text: &str, columns: usize) -> String {
    text.to_owned() + &" ".repeat(columns.saturating_sub(text.width()))
}

/// Sanitizes a value, and truncates it to [`MAX_VALUE`] characters.
fn bounded(text: &str) -> String {
    match text.char_indices().nth(MAX_VALUE) {
        Some((end, _)) => format!("{}…{SEE_JSON}", sanitize(&text[..end])),
        None => sanitize(text),
    }
}

/// Replaces control characters and bidirectional formatting characters, which could manipulate the terminal.
pub(super) fn sanitize(text: &str) -> String {
    text.replace(terminal_text::is_unsafe, "\u{fffd}")
}

/// Applies a color to the text, if one is given.
pub(super) fn paint(text: &str, color: Option<Color>) -> String {
    let code = match color {
        None => return text.into(),
        Some(Color::Red) => 91,
        Some(Color::Green) => 92,
        Some(Color::Yellow) => 93,
    };
    terminal_text::styled(text, code)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_fit_their_widest_line() {
        let mut table = Table::new(&["ID", "Key", "Owner"]);
        table.row(vec!["1".into(), "abcdef".into(), "alice".into()]);
        table.row(vec!["2".into(), "ü".into(), Cell::list(&["tag:db".into(), "tag:web".into()])]);
        let lines =
            ["ID | Key    | Owner  ", "1  | abcdef | alice  ", "2  | ü      | tag:db ", "   |        | tag:web"];
        assert_eq!(table.piped(), lines.join("\n") + "\n");
    }

    #[test]
    fn columns_align_wide_and_zero_width_chars() {
        let mut table = Table::new(&["Name", "ID"]);
        for name in ["東京", "🦀 web", "e\u{301}"] {
            table.row(vec![name.into(), "1".into()]);
        }
        assert_eq!(table.piped(), "Name   | ID\n東京   | 1 \n🦀 web | 1 \ne\u{301}      | 1 \n");
    }

    #[test]
    fn control_characters_are_sanitized() {
        let mut table = Table::new(&["Name", "Result"]);
        table.row(vec!["a\n2 | b".into(), Cell::good("\x1b[2J\u{9b}\u{202e}\t", true)]);
        assert_eq!(table.piped(), "Name    | Result \na�2 | b | �[2J���\n");
    }

    #[test]
    fn long_values_are_truncated_and_do_not_pad_other_rows() {
        let (longest, too_long) = ("ü".repeat(MAX_VALUE), "ü".repeat(MAX_VALUE + 1));
        let mut table = Table::new(&["Name", "ID"]);
        table.row(vec!["a".into(), "1".into()]);
        table.row(vec![longest.as_str().into(), "2".into()]);
        table.row(vec![Cell::good(too_long.as_str(), true), "3".into()]);
        table.row(vec![Cell::list(&[too_long]), "4".into()]);
        let cut = format!("{longest}… (see -o json)");
        assert_eq!(table.piped(), format!("Name | ID\na    | 1 \n{longest} | 2 \n{cut} | 3 \n{cut} | 4 \n"));
    }

    #[test]
    fn long_lists_are_truncated_only_on_a_terminal() {
        let routes: Vec<String> = (0..5000).map(|number| number.to_string()).collect();
        let mut table = Table::new(&["Routes"]);
        table.row(vec![Cell::list(&routes)]);
        let shown = table.render(TableStyle { width: Some(80), color: false });
        assert!(shown.ends_with("\n48\n+4951 more (see -o json)\n"), "{shown}");
        assert_eq!(table.piped().lines().count(), 5001);
    }

    #[test]
    fn empty_table_prints_only_header() {
        assert_eq!(Table::new(&["ID", "Name"]).piped(), "ID | Name\n");
    }

    #[test]
    fn colors_do_not_change_widths() {
        let mut table = Table::new(&["Connected", "x"]);
        table.row(vec![Cell::good("online", true), "1".into()]);
        let text = terminal_text::escaped(&table.render(TableStyle { width: Some(80), color: true }));
        assert!(text.contains("\x1b[92monline\x1b[0m     1"), "{text:?}");
    }
}
