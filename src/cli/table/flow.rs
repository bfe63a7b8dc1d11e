//! Fits a table to a terminal without omitting any value. Long values wrap, and if the columns still don't fit, each
//! row becomes a list of fields.

use super::fit::{GAP, Slot, grid, line, total, wrap};
use super::{Cell, Table};
use unicode_width::UnicodeWidthStr;

/// The width down to which text wraps between words. A date and its time stay on one line.
const WRAP_WIDTH: usize = 20;
/// The width down to which words are split.
const SPLIT_WIDTH: usize = 12;
/// A table with more columns is easier to read as lists of fields than with split words.
const MAX_SPLIT_COLUMNS: usize = 3;

pub(super) fn lines(table: &Table, width: usize, color: bool) -> Vec<String> {
    let Some(slots) = layout(table, width) else { return field_lists(table, width, color) };
    let mut rows = table.rows.clone();
    for row in &mut rows {
        slots.iter().for_each(|slot| row[slot.index] = wrapped(&row[slot.index], slot.width));
    }
    grid(&Table { header: table.header.clone(), rows }, &slots, color)
}

/// Returns the columns that have values, or `None` if they cannot fit.
fn layout(table: &Table, width: usize) -> Option<Vec<Slot>> {
    let values = |index: usize| table.rows.iter().flat_map(move |row| &row[index].lines);
    let title = |index: usize| table.header[index].width();
    let slot = |index| {
        let widest = values(index).map(|value| value.width()).max().unwrap_or(0);
        let full_width = widest.max(title(index));
        (widest > 0 || table.rows.is_empty()).then_some(Slot { index, width: full_width, full_width })
    };
    let mut slots: Vec<Slot> = (0..table.header.len()).filter_map(slot).collect();
    shrink(&mut slots, width, |index| {
        let words = values(index).flat_map(|value| value.split(' '));
        words.map(|word| word.width()).fold(WRAP_WIDTH.max(title(index)), usize::max)
    });
    if slots.len() <= MAX_SPLIT_COLUMNS {
        // The first column identifies the row, so it must stay in one piece for copying.
        shrink(&mut slots, width, |index| if index == 0 { usize::MAX } else { SPLIT_WIDTH.max(title(index)) });
    }
    (total(&slots) <= width || table.rows.is_empty()).then_some(slots)
}

/// Narrows the widest columns until the table fits, or all have reached their minimum.
fn shrink(slots: &mut [Slot], width: usize, minimum: impl Fn(usize) -> usize) {
    let minimums: Vec<usize> = slots.iter().map(|slot| minimum(slot.index)).collect();
    for _ in width..total(slots) {
        let flexible = slots.iter_mut().zip(&minimums).filter(|(slot, minimum)| slot.width > **minimum);
        let Some((slot, _)) = flexible.max_by_key(|(slot, _)| slot.width) else { break };
        slot.width -= 1;
    }
}

fn field_lists(table: &Table, width: usize, color: bool) -> Vec<String> {
    let labels = table.header.iter().map(|title| title.width() + ":".len()).max().unwrap_or(0);
    let values = width.saturating_sub(labels + GAP).max(SPLIT_WIDTH);
    let slots = [(0, labels), (1, values)].map(|(index, width)| Slot { index, width, full_width: width });
    let mut lines = Vec::new();
    for row in &table.rows {
        for (title, cell) in table.header.iter().zip(row).filter(|(_, cell)| !cell.lines.concat().is_empty()) {
            let field = [Cell::from(format!("{title}:")), wrapped(cell, values)];
            lines.extend((0..field[1].lines.len()).map(|number| line(&slots, &field, number, color)));
        }
        lines.push(String::new());
    }
    lines.pop();
    lines
}

fn wrapped(cell: &Cell, width: usize) -> Cell {
    let fit = |value: &String| if value.width() > width { wrap(value, width) } else { vec![value.clone()] };
    Cell { lines: cell.lines.iter().flat_map(fit).collect(), color: cell.color }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(columns: usize, width: usize) -> Vec<String> {
        let mut table = Table::new(&["ID", "URL", "Empty", "Note", "OS"][..columns]);
        let values = ["1", "https://example.com/東京", "", "a note that is rather long", "linux"];
        table.row(values[..columns].iter().map(|value| Cell::from(*value)).collect());
        lines(&table, width, false)
    }

    #[test]
    fn text_wraps_before_rows_become_lists() {
        let wrapped = [
            "ID  URL                       NOTE                   OS",
            "1   https://example.com/東京  a note that is rather  linux",
            "                              long",
        ];
        assert_eq!(shown(5, 58), wrapped);
        assert_eq!(shown(5, 56)[..2], ["ID:     1", "URL:    https://example.com/東京"]);
        assert_eq!(shown(2, 20), ["ID  URL", "1   https://example.", "    com/東京"]);
    }

    #[test]
    fn every_value_is_shown_at_every_width() {
        let letters = |lines: &[String]| lines.concat().replace([' ', ':'], "").len();
        for (columns, width) in (2..=5).flat_map(|columns| (20..70).map(move |width| (columns, width))) {
            let lines = shown(columns, width);
            assert!(lines.iter().all(|line| line.width() <= width), "{lines:#?}");
            assert_eq!(letters(&lines), letters(&shown(columns, 200)), "{lines:#?}");
        }
    }
}
