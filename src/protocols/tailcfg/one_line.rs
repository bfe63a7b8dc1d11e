//! Makes text from clients safe to log and to echo in errors.

use std::fmt::{self, Display, Write};

/// Returns `text` as one line of at most `limit` bytes, followed by a note if the rest was omitted. Control characters,
/// line separators and changes of writing direction are escaped.
pub fn one_line(text: impl Display, limit: usize) -> String {
    let mut line = Line { text: String::new(), limit, omitted: 0 };
    // Only a failing `Display` implementation returns an error, and its partial output is still useful.
    let _ = write!(line, "{text}");
    match line.omitted {
        0 => line.text,
        omitted => format!("{}... ({omitted} more bytes)", line.text),
    }
}

struct Line {
    text: String,
    limit: usize,
    omitted: usize,
}

impl Write for Line {
    fn write_str(&mut self, part: &str) -> fmt::Result {
        if self.omitted > 0 {
            self.omitted += part.len();
            return Ok(());
        }
        for (offset, c) in part.char_indices() {
            let before = self.text.len();
            if c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}') {
                self.text.extend(c.escape_default());
            } else {
                self.text.push(c);
            }
            if self.text.len() > self.limit {
                self.text.truncate(before);
                self.omitted = part.len() - offset;
                break;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::one_line;

    #[test]
    fn escapes_line_breaks_and_terminal_sequences() {
        assert_eq!(one_line("a\r\nb\x1b[2J\u{85}\u{2028}\u{202e}", 100), r"a\r\nb\u{1b}[2J\u{85}\u{2028}\u{202e}");
        assert_eq!(one_line("Žižka's \"laptop\"", 100), "Žižka's \"laptop\"");
    }

    #[test]
    fn reports_how_much_was_omitted() {
        assert_eq!(one_line("abc", 3), "abc");
        assert_eq!(one_line("aéé", 4), "aé... (2 more bytes)");
        let (first, second) = ("ab\n".to_owned(), "cd".to_owned());
        assert_eq!(one_line(format_args!("{first}{second}"), 3), "ab... (3 more bytes)");
    }
}
