//! Collects the errors and warnings of a policy, and finds their lines and columns.

use super::errors::{MAX_LISTED, shortened};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// An error or a warning about a policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[schemars(rename = "PolicyDiagnostic")]
pub struct Diagnostic {
    pub message: String,
    /// The line, starting at 1. Absent if the message is about the whole policy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<usize>,
    /// The column in characters, starting at 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub column: Option<usize>,
    /// The source of a failed test, or the name of an unknown user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
}

impl Diagnostic {
    /// Creates a diagnostic about the whole policy.
    pub fn general(message: impl fmt::Display) -> Self {
        Self { message: message.to_string(), ..Self::default() }
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line.zip(self.column) {
            Some((line, column)) => write!(f, "{} (line {line}, column {column})", self.message),
            None => f.write_str(&self.message),
        }
    }
}

/// Diagnostics and their byte offsets. All are counted, but only the first ones are kept.
#[derive(Debug, Default)]
pub(super) struct DiagnosticList {
    listed: Vec<(usize, Diagnostic)>,
    omitted: usize,
}

impl DiagnosticList {
    /// Adds a diagnostic. `message` is formatted only if it will be listed.
    pub fn add(&mut self, offset: usize, subject: Option<&str>, message: impl fmt::Display) {
        if self.listed.len() == MAX_LISTED {
            return self.omit(1);
        }
        let (message, subject) = (shortened(message.to_string()), subject.map(|name| shortened(name.into())));
        self.listed.push((offset, Diagnostic { message, subject, ..Diagnostic::default() }));
    }

    /// Counts diagnostics without listing them.
    pub fn omit(&mut self, count: usize) {
        self.omitted += count;
    }

    pub fn count(&self) -> usize {
        self.listed.len() + self.omitted
    }

    /// Returns the diagnostics in the order of `text`, followed by the number of omitted ones.
    pub fn locate(mut self, text: &str) -> Vec<Diagnostic> {
        self.listed.sort_by_key(|(offset, _)| *offset);
        let (mut scanned, mut line, mut column) = (0, 1, 1);
        let located = self.listed.into_iter().map(|(offset, diagnostic)| {
            for character in text.get(scanned..offset).unwrap_or_default().chars() {
                (line, column) = if character == '\n' { (line + 1, 1) } else { (line, column + 1) };
            }
            scanned = offset;
            Diagnostic { line: Some(line), column: Some(column), ..diagnostic }
        });
        let rest = (self.omitted > 0).then(|| Diagnostic::general(format_args!("and {} more", self.omitted)));
        located.chain(rest).collect()
    }
}

/// Formats diagnostics, one per line.
pub(super) fn lines(diagnostics: &[Diagnostic]) -> String {
    diagnostics.iter().map(Diagnostic::to_string).collect::<Vec<_>>().join("\n")
}
