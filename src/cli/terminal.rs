//! The input and output of a command.
//!
//! Output includes text that users, nodes and tenants chose, so everything is escaped here, whatever its source.

use super::error::Error;
use super::table::TableStyle;
use quorumscale_util::terminal_text::escaped;
use quorumscale_util::text_file;
use std::io::{BufRead, ErrorKind, IsTerminal, Write};

/// The streams for prompts and output.
pub(super) struct Terminal {
    pub(super) input: Box<dyn BufRead>,
    out: Box<dyn Write>,
    err: Box<dyn Write>,
    /// Whether `out` is a regular file. A pipe often ends at a terminal, as with `ssh` or `grep`.
    pub(super) is_file: bool,
    /// Whether `out` supports colors.
    pub(super) color: bool,
    /// The width of `out`, or `None` if it is not a terminal.
    pub(super) columns: Option<usize>,
    /// Whether a user is present to respond to text prompts.
    pub(super) is_interactive: bool,
}

impl Terminal {
    /// Returns streams that are neither a terminal nor a file.
    pub(super) fn new(input: Box<dyn BufRead>, out: Box<dyn Write>, err: Box<dyn Write>) -> Self {
        Self { input, out, err, is_file: false, color: false, columns: None, is_interactive: false }
    }

    /// Returns the streams of this process. Colors are used on terminals, unless `NO_COLOR` is set.
    pub(super) fn of_this_process() -> Self {
        let no_color = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
        Self {
            is_file: rustix::fs::fstat(std::io::stdout())
                .is_ok_and(|stat| rustix::fs::FileType::from_raw_mode(stat.st_mode).is_file()),
            color: !no_color && std::io::stdout().is_terminal(),
            columns: std::io::stdout().is_terminal().then(columns),
            is_interactive: std::io::stdin().is_terminal() && std::io::stderr().is_terminal(),
            ..Self::new(Box::new(std::io::stdin().lock()), Box::new(std::io::stdout()), Box::new(std::io::stderr()))
        }
    }

    pub(super) fn style(&self) -> TableStyle {
        TableStyle { width: self.columns, color: self.color }
    }

    /// Prints text without adding a newline. A closed pipe is not an error.
    pub(super) fn print(&mut self, text: &str) -> Result<(), Error> {
        self.write(&escaped(text))
    }

    /// Like [`Self::print`], for a document that may be sent back to the server. A file gets it unchanged.
    pub(super) fn print_document(&mut self, text: &str) -> Result<(), Error> {
        if self.is_file { self.write(text) } else { self.print(text) }
    }

    /// Returns standard output for data that another program interprets, unless it is a terminal.
    pub(super) fn redirected(&mut self) -> Option<&mut dyn Write> {
        if self.columns.is_some() { None } else { Some(&mut *self.out) }
    }

    fn write(&mut self, text: &str) -> Result<(), Error> {
        match self.out.write_all(text.as_bytes()).and_then(|()| self.out.flush()) {
            Err(error) if error.kind() != ErrorKind::BrokenPipe => {
                Err(Error::message(format!("writing the output: {error}")))
            }
            _ => Ok(()),
        }
    }

    /// Prints a line to standard error. A failure is ignored, because it could not be reported.
    pub(super) fn eprintln(&mut self, line: &str) {
        let _ = writeln!(self.err, "{}", escaped(line));
    }

    /// Prompts for a line of text, which may be empty. Returns `None` if the session isn't interactive.
    pub(super) fn ask(&mut self, question: &str) -> Option<String> {
        if !self.is_interactive {
            return None;
        }
        self.prompt(question)
    }

    /// Asks a yes/no question. Anything other than yes counts as no.
    pub(super) fn confirm(&mut self, question: &str) -> bool {
        self.yes_or_no(question) == Some(true)
    }

    /// Like [`Self::confirm`], but returns `None` if no one is present to answer.
    pub(super) fn yes_or_no(&mut self, question: &str) -> Option<bool> {
        let answer = self.prompt(&format!("{question} [y/n] ")).filter(|it| self.is_interactive || !it.is_empty())?;
        Some(matches!(answer.to_lowercase().as_str(), "y" | "yes" | "sure"))
    }

    fn prompt(&mut self, question: &str) -> Option<String> {
        let _ = write!(self.err, "{}", escaped(question)).and_then(|()| self.err.flush());
        let mut line = Vec::new();
        self.input.read_until(b'\n', &mut line).ok()?;
        Some(text_file::decode(line).ok()?.trim().to_owned())
    }
}

/// Returns the width of standard output. Serial consoles and some containers report a width of zero.
fn columns() -> usize {
    let requested = std::env::var("COLUMNS").ok().and_then(|text| text.parse::<u16>().ok());
    let reported = rustix::termios::tcgetwinsize(std::io::stdout()).ok().map(|size| size.ws_col);
    reported.into_iter().chain(requested).find(|columns| *columns > 0).unwrap_or(80).into()
}
