//! Rewrites HuJSON as strict JSON, and in the canonical format of Tailscale's tools.

mod canonical;
mod gap;
mod syntax;
#[cfg(test)]
mod tests;

pub use canonical::canonical;
use syntax::{Scanner, Token};

/// Replaces comments and trailing commas with spaces, so that every value keeps its line.
pub fn strict_json(text: &str) -> String {
    let mut json = String::with_capacity(text.len());
    let mut scanner = Scanner::new(text);
    let mut last_comma = None;
    loop {
        json.extend(scanner.gap().chars().map(|c| if c.is_ascii_whitespace() { c } else { ' ' }));
        let Some(Token(token)) = scanner.token() else { return json };
        if let Some(at) = last_comma.filter(|_| matches!(token, "]" | "}")) {
            json.replace_range(at..=at, " ");
        }
        last_comma = (token == ",").then_some(json.len());
        json.push_str(token);
    }
}

/// Returns true if the text has only whitespace and comments.
pub fn is_blank(text: &str) -> bool {
    let mut scanner = Scanner::new(text);
    scanner.gap();
    scanner.token().is_none()
}

/// Returns true if the text starts with a list.
pub fn is_list(text: &str) -> bool {
    let mut scanner = Scanner::new(text);
    scanner.gap();
    matches!(scanner.token(), Some(Token("[")))
}
