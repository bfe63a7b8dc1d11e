//! Parses flag values and formats times like Go's standard library, for compatibility with Headscale.

use std::io;
use std::num::{IntErrorKind, NonZeroUsize, ParseIntError};

/// Why a flag value could not be parsed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ParseError {
    #[error("expected {0}")]
    Syntax(&'static str),
    #[error("the number is out of range")]
    Range,
    #[error("unexpected quote at column {column}")]
    BareQuote { column: usize },
    #[error("unbalanced quote at column {column}")]
    UnbalancedQuote { column: usize },
    #[error("{0:?} is not an RFC 3339 time such as 2027-01-02T03:04:05Z")]
    Time(String),
}

/// Parses an unsigned number in a flag.
pub(super) fn uint(text: &str) -> Result<u64, ParseError> {
    text.parse().map_err(|error| number_error("a non-negative integer", &error))
}

/// Parses a number in a flag that must be at least 1.
pub(super) fn positive(text: &str) -> Result<NonZeroUsize, ParseError> {
    text.parse().map_err(|error| number_error("a positive integer", &error))
}

/// Parses a number in a flag.
pub(super) fn int(text: &str) -> Result<i64, ParseError> {
    text.parse().map_err(|error| number_error("an integer", &error))
}

/// Parses a filter. A blank one, such as an unset variable in a script, would select everything.
pub(super) fn non_blank(text: &str) -> Result<String, ParseError> {
    if text.trim().is_empty() { Err(ParseError::Syntax("a value that is not blank")) } else { Ok(text.into()) }
}

/// Parses a boolean in a flag.
pub(super) fn boolean(text: &str) -> Result<bool, ParseError> {
    match text {
        "1" | "t" | "T" | "TRUE" | "true" | "True" => Ok(true),
        "0" | "f" | "F" | "FALSE" | "false" | "False" => Ok(false),
        _ => Err(ParseError::Syntax("true or false")),
    }
}

fn number_error(expected: &'static str, error: &ParseIntError) -> ParseError {
    match error.kind() {
        IntErrorKind::PosOverflow | IntErrorKind::NegOverflow => ParseError::Range,
        _ => ParseError::Syntax(expected),
    }
}

/// Parses a list flag. As in Go, the value is a CSV record such as `a,b` or `"a","b,c"`, where a doubled quote inside
/// quotes is a literal quote.
pub(super) fn strings(text: &str) -> Result<Vec<String>, ParseError> {
    let (mut values, mut rest) = (Vec::new(), Some(text).filter(|text| !text.is_empty()));
    while let Some(field) = rest {
        let (value, remainder) = if let Some(quoted) = field.strip_prefix('"') {
            unquoted(quoted).ok_or(ParseError::UnbalancedQuote { column: text.len() + 1 })?
        } else {
            let (value, remainder) = field.split_at(field.find(',').unwrap_or(field.len()));
            if let Some(quote) = value.find('"') {
                return Err(ParseError::BareQuote { column: text.len() - field.len() + quote + 1 });
            }
            (value.to_owned(), remainder)
        };
        values.push(value);
        rest = remainder.strip_prefix(',');
        if rest.is_none() && !remainder.is_empty() {
            return Err(ParseError::UnbalancedQuote { column: text.len() - remainder.len() });
        }
    }
    Ok(values)
}

/// Returns the text before the closing quote, and the rest after it. Returns `None` if there is no
/// closing quote.
fn unquoted(text: &str) -> Option<(String, &str)> {
    let (mut value, mut rest) = (String::new(), text);
    loop {
        let (part, remainder) = rest.split_once('"')?;
        value += part;
        let Some(more) = remainder.strip_prefix('"') else { return Some((value, remainder)) };
        value.push('"');
        rest = more;
    }
}

/// Returns an error such as `cannot read PATH: no such file or directory`.
pub(super) fn open_error(path: &std::path::Path, error: &io::Error) -> String {
    let reason = match error.kind() {
        io::ErrorKind::NotFound => "no such file or directory".into(),
        io::ErrorKind::PermissionDenied => "permission denied".into(),
        io::ErrorKind::IsADirectory => "is a directory".into(),
        _ => error.to_string(),
    };
    format!("cannot read {}: {reason}", path.display())
}

/// Parses an RFC 3339 time.
pub(super) fn time(text: &str) -> Result<jiff::Timestamp, ParseError> {
    let has_both_parts = text.as_bytes().get(10).is_some_and(|b| matches!(b, b'T' | b't'));
    match quorumscale_api::parse_timestamp(text) {
        Some(time) if has_both_parts => Ok(time),
        _ => Err(ParseError::Time(text.into())),
    }
}

/// Formats an API timestamp for tables. An invalid timestamp is returned unchanged.
pub(super) fn table_time(text: &str) -> String {
    match text.parse::<jiff::Timestamp>() {
        Ok(time) => time.strftime("%Y-%m-%d %H:%M:%S").to_string(),
        Err(_) => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_numbers_are_explained() {
        let message = |text| uint(text).unwrap_err().to_string();
        assert_eq!(message("alice"), "expected a non-negative integer");
        assert_eq!(message("-1"), "expected a non-negative integer");
        assert_eq!(message("99999999999999999999"), "the number is out of range");
        assert_eq!(int("-1"), Ok(-1));
    }

    #[test]
    fn lists_parse_as_csv() {
        let cases: [(&str, &[&str]); 7] = [
            ("", &[]),
            ("a", &["a"]),
            ("a,b,", &["a", "b", ""]),
            (r#""tag:a","tag:b""#, &["tag:a", "tag:b"]),
            (r#"a,"b,c",d"#, &["a", "b,c", "d"]),
            (r#""say ""a""""#, &[r#"say "a""#]),
            (r#""""#, &[""]),
        ];
        for (text, values) in cases {
            assert_eq!(strings(text).unwrap(), values, "{text}");
        }
        for (text, column, message) in [
            (r#"a,b"c"#, 4, "unexpected quote"),
            (r#""a"b"#, 3, "unbalanced quote"),
            (r#"a,"b"#, 5, "unbalanced quote"),
        ] {
            assert_eq!(strings(text).unwrap_err().to_string(), format!("{message} at column {column}"), "{text}");
        }
    }

    #[test]
    fn times_parse_as_rfc_3339() {
        assert!(time("2027-01-02T03:04:05Z").is_ok());
        assert!(time("2027-01-02T03:04:05+02:00").is_ok());
        let error = "\"bogus\" is not an RFC 3339 time such as 2027-01-02T03:04:05Z";
        assert_eq!(time("bogus").unwrap_err().to_string(), error);
        assert!(time("2027-01-02").is_err());
        assert_eq!(time("9999-12-31T23:59:59Z").unwrap().to_string(), "9999-12-30T22:00:00Z");
    }

    #[test]
    fn tables_show_seconds_in_utc() {
        assert_eq!(table_time("2026-11-24T07:48:59.306159467Z"), "2026-11-24 07:48:59");
        assert_eq!(table_time("2026-11-24T09:48:59+02:00"), "2026-11-24 07:48:59");
        assert_eq!(table_time(quorumscale_api::types::ZERO_TIME), "0001-01-01 00:00:00");
    }
}
