//! The value of a flag that selects a node or a user.

use super::go_format::{self, ParseError};

/// An ID, or a name to look up. A number is always an ID, so that a numeric name cannot redirect a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Identifier<Id = u64> {
    Id(Id),
    /// A name or an address.
    Name(String),
}

impl std::fmt::Display for Identifier {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Id(id) => id.fmt(f),
            Self::Name(name) => name.fmt(f),
        }
    }
}

/// Parses a name or a non-negative ID.
pub(super) fn parse(text: &str) -> Result<Identifier, ParseError> {
    parse_with(text, go_format::uint)
}

/// Parses a name or an ID for the `users` commands, in which a negative ID means that the flag is not set.
pub(super) fn parse_signed(text: &str) -> Result<Identifier<i64>, ParseError> {
    parse_with(text, go_format::int)
}

fn parse_with<Id>(text: &str, id: fn(&str) -> Result<Id, ParseError>) -> Result<Identifier<Id>, ParseError> {
    let text = &*quorumscale_util::typed::clean(text);
    match text.strip_prefix(['+', '-']).unwrap_or(text) {
        rest if rest.trim().is_empty() => Err(ParseError::Syntax("an ID or a name")),
        rest if rest.bytes().all(|byte| byte.is_ascii_digit()) => id(text).map(Identifier::Id),
        _ => Ok(Identifier::Name(text.into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_never_names() {
        assert_eq!(parse("007"), Ok(Identifier::Id(7)));
        assert_eq!(parse_signed("-1"), Ok(Identifier::Id(-1)));
        for text in ["", " ", "-1", "99999999999999999999"] {
            assert!(parse(text).is_err(), "{text:?}");
        }
        for text in ["7a", "100.64.0.7", "7.example.com"] {
            assert_eq!(parse(text), Ok(Identifier::Name(text.into())));
        }
    }
}
