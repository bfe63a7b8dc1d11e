//! Rewrites HuJSON as strict JSON, as an excerpt, and in the canonical format of Tailscale's tools.

mod canonical;
mod excerpt;
mod gap;
mod syntax;
#[cfg(test)]
mod tests;

pub use canonical::canonical;
pub use excerpt::excerpt;
use jsonc_parser::Scanner;
use jsonc_parser::tokens::Token;

/// Replaces comments and trailing commas with spaces, so that every value keeps its line.
pub fn strict_json(text: &str) -> String {
    let text = &*quorumscale_util::hujson::normalize(text);
    let mut json = String::with_capacity(text.len());
    let mut scanner = Scanner::new(text, &Default::default());
    let (mut copied, mut last_comma) = (0, None);
    while let Ok(Some(token)) = scanner.scan() {
        let part = &text[copied..scanner.token_end()];
        copied += part.len();
        if matches!(token, Token::CommentLine(_) | Token::CommentBlock(_)) {
            json.extend(part.chars().map(|c| if c.is_ascii_whitespace() { c } else { ' ' }));
            continue;
        }
        if let Some(at) = last_comma.filter(|_| matches!(token, Token::CloseBracket | Token::CloseBrace)) {
            json.replace_range(at..=at, " ");
        }
        json.push_str(part);
        last_comma = matches!(token, Token::Comma).then(|| json.len() - 1);
    }
    json + &text[copied..]
}

/// Returns true if the text has only whitespace and comments.
pub fn is_blank(text: &str) -> bool {
    syntax::gap(text) == text
}

/// Returns true if the text starts with a list.
pub fn is_list(text: &str) -> bool {
    let text = &*quorumscale_util::hujson::normalize(text);
    text[syntax::gap(text).len()..].starts_with('[')
}
