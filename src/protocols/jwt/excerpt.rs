//! Makes text from an issuer or a browser safe to log.

use std::fmt::Display;

const MAX_CHARS: usize = 300;

/// Returns `text` as one line of bounded length. A shortened text ends with its original size.
pub fn excerpt(text: impl Display) -> String {
    let text = text.to_string();
    let mut chars = text.chars().map(|c| if c.is_control() || c.is_whitespace() { ' ' } else { c });
    let shown: String = chars.by_ref().take(MAX_CHARS).collect();
    if chars.next().is_some() { format!("{shown}... ({} bytes)", text.len()) } else { shown }
}
