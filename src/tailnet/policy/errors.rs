//! Keeps error messages short, even if a policy has very long names or many errors.

/// The maximum number of bytes shown for one error.
const MAX_ERROR_LEN: usize = 2000;
/// The maximum number of errors listed in one message.
pub(super) const MAX_LISTED: usize = 20;

/// The errors for one message. All are counted, but only the first ones are kept.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ErrorList {
    listed: Vec<String>,
    omitted: usize,
}

impl ErrorList {
    /// Adds an error. `describe` is called only if the error will be listed.
    pub fn add(&mut self, describe: impl FnOnce() -> String) {
        if self.listed.len() < MAX_LISTED {
            self.listed.push(shortened(describe()));
        } else {
            self.omitted += 1;
        }
    }

    pub fn listed(&self) -> &[String] {
        &self.listed
    }

    pub fn omitted(&self) -> usize {
        self.omitted
    }

    pub fn is_empty(&self) -> bool {
        self.listed.is_empty()
    }

    pub fn join(&self, separator: &str) -> String {
        let listed = self.listed.join(separator);
        if self.omitted == 0 { listed } else { format!("{listed}{separator}and {} more", self.omitted) }
    }
}

/// Replaces the middle of a long message with a note, which keeps the rule at the start and the fix at the end.
pub(super) fn shortened(text: String) -> String {
    if text.len() <= MAX_ERROR_LEN {
        return text;
    }
    let (head, tail) =
        (text.floor_char_boundary(MAX_ERROR_LEN / 2), text.ceil_char_boundary(text.len() - MAX_ERROR_LEN / 2));
    format!("{}[{} bytes omitted]{}", &text[..head], tail - head, &text[tail..])
}
