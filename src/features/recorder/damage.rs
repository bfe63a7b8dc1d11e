//! Finds the lines of a recording that cannot be played. The console's player applies the same rules in the browser.

use crate::name::Progress;
use serde::Deserialize;
use serde::de::IgnoredAny;

/// A longer line counts as damaged, which bounds the memory that a file without newlines needs.
const MAX_LINE: usize = 16 << 20;

/// Counts the lines that are not a valid header or event, in a recording that is read in parts.
#[derive(Default)]
pub struct DamageCheck {
    line: Vec<u8>,
    is_past_header: bool,
    damaged_lines: u64,
}

#[derive(Deserialize)]
struct Header {
    version: u8,
}

impl DamageCheck {
    /// Checks the lines that end in the next part of the recording.
    pub fn add(&mut self, part: &[u8]) {
        for piece in part.split_inclusive(|byte| *byte == b'\n') {
            if self.line.len() <= MAX_LINE {
                self.line.extend_from_slice(piece);
            }
            if piece.ends_with(b"\n") {
                self.end_line();
            }
        }
    }

    /// Returns the number of damaged lines so far.
    pub(crate) fn damaged_lines(&self) -> u64 {
        self.damaged_lines
    }

    /// Returns the number of damaged lines after the last part. Only an active recording can still lack its header.
    pub fn finish(mut self, progress: Progress) -> u64 {
        if progress != Progress::Active && !(self.is_past_header && self.line.is_empty()) {
            self.end_line();
        }
        self.damaged_lines
    }

    fn end_line(&mut self) {
        let line = self.line.as_slice();
        let is_valid = if line.len() > MAX_LINE {
            false
        } else if self.is_past_header {
            serde_json::from_slice::<(f64, IgnoredAny, String)>(line).is_ok()
        } else {
            line.starts_with(b"{") && serde_json::from_slice::<Header>(line).is_ok_and(|header| header.version == 2)
        };
        self.damaged_lines += u64::from(!is_valid);
        self.is_past_header = true;
        self.line.clear();
    }
}
