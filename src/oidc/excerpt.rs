//! Makes text from a provider or a browser safe to log.

use std::fmt::Display;

const MAX_CHARS: usize = 300;

/// Returns `text` as one line of bounded length. A shortened text ends with its original size.
pub(super) fn excerpt(text: impl Display) -> String {
    let text = text.to_string();
    let mut chars = text.chars().map(|c| if c.is_control() || c.is_whitespace() { ' ' } else { c });
    let shown: String = chars.by_ref().take(MAX_CHARS).collect();
    if chars.next().is_some() { format!("{shown}... ({} bytes)", text.len()) } else { shown }
}

#[cfg(test)]
mod tests {
    use super::super::claims::ClaimError;
    use super::super::grant_error::{ErrorResponse, GrantError};
    use super::super::provider::ProviderError;

    #[test]
    fn provider_errors_are_one_bounded_line() {
        let forged = format!("a\nINFO forged\u{2028}{}", "x".repeat(100_000));
        let rejected = GrantError::Rejected(ErrorResponse { error: forged.clone(), ..ErrorResponse::default() });
        for error in [ProviderError::Refused(rejected), ProviderError::Claims(ClaimError::Form(forged))] {
            let text = error.to_string();
            assert!(text.len() < 400 && text.contains("a INFO forged x") && text.ends_with(" bytes)"), "{text}");
        }
    }
}
