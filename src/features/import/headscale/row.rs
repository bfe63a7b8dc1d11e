//! Parses column values as Headscale stores them: timestamps as text, lists as JSON, and booleans as integers.

use quorumscale_state::{Tag, Time};
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::str::FromStr;

/// Times before this are treated as missing. Go's zero time is in the year 1.
const YEAR_1900: i64 = -2_208_988_800_000;
/// The latest time that can be formatted, 9999-12-30T22:00:00Z. Administrators set later ones to mean "never".
const LATEST: Time = Time(253_402_207_200_000);

/// An error parsing a column value.
#[derive(Debug, thiserror::Error)]
#[error("{column}: {reason}")]
pub struct ValueError {
    column: &'static str,
    reason: String,
}

impl ValueError {
    /// Creates an error for a column. The reason must not contain a secret.
    pub fn new(column: &'static str, reason: impl Display) -> Self {
        Self { column, reason: reason.to_string() }
    }
}

/// A value from a database.
pub enum Value {
    Null,
    /// A number, or a boolean as 0 or 1.
    Number(i64),
    /// A string or blob.
    Bytes(Vec<u8>),
}

/// A row and its column names. Missing columns are treated as null.
pub struct Row<'a> {
    columns: &'a [String],
    values: &'a [Value],
}

impl<'a> Row<'a> {
    pub fn new(columns: &'a [String], values: &'a [Value]) -> Self {
        Self { columns, values }
    }

    /// Returns whether the table has this column.
    pub fn has(&self, column: &str) -> bool {
        self.columns.iter().any(|known| known == column)
    }

    /// Returns the row's ID, or 0 if it has none.
    pub fn id(&self) -> i64 {
        if let Value::Number(number) = self.value("id") { *number } else { 0 }
    }

    /// Returns the row's ID as an unsigned integer.
    pub fn number(&self) -> Result<u64, ValueError> {
        self.reference("id")?.ok_or_else(|| ValueError::new("id", "missing"))
    }

    /// Returns the ID in a foreign key column.
    pub fn reference(&self, column: &'static str) -> Result<Option<u64>, ValueError> {
        match self.value(column) {
            Value::Null => Ok(None),
            Value::Number(number) => {
                u64::try_from(*number).map(Some).map_err(|_| ValueError::new(column, format!("{number} is negative")))
            }
            Value::Bytes(_) => Err(ValueError::new(column, "not a number")),
        }
    }

    /// Returns the value as a string, or an empty string if it is null.
    pub fn text(&self, column: &'static str) -> Result<String, ValueError> {
        match self.value(column) {
            Value::Null => Ok(String::new()),
            Value::Bytes(bytes) => {
                String::from_utf8(bytes.clone()).map_err(|_| ValueError::new(column, "invalid UTF-8"))
            }
            Value::Number(number) => Ok(number.to_string()),
        }
    }

    pub fn flag(&self, column: &'static str) -> Result<bool, ValueError> {
        match self.value(column) {
            Value::Null => Ok(false),
            Value::Number(number) => Ok(*number != 0),
            Value::Bytes(_) => match self.text(column)?.as_str() {
                "" | "0" | "false" => Ok(false),
                "1" | "true" => Ok(true),
                other => Err(ValueError::new(column, format!("{other:?} is not a valid boolean"))),
            },
        }
    }

    /// Returns a time, or `None` if it is missing or Go's zero time.
    pub fn time(&self, column: &'static str) -> Result<Option<Time>, ValueError> {
        let time = match self.value(column) {
            Value::Null => return Ok(None),
            Value::Number(seconds) => Time(seconds.saturating_mul(1000)),
            Value::Bytes(_) => {
                let text = self.text(column)?;
                if text.is_empty() {
                    return Ok(None);
                }
                parse_time(&text)
                    .ok_or_else(|| ValueError::new(column, format!("{text:?} is not a valid timestamp")))?
            }
        };
        Ok(Some(time).filter(|time| time.0 >= YEAR_1900))
    }

    /// Returns a key's expiry time. Go's zero time means that the key was never valid.
    pub fn end(&self, column: &'static str) -> Result<Option<Time>, ValueError> {
        let is_set = !matches!(self.value(column), Value::Null) && !self.text(column)?.is_empty();
        Ok(self.time(column)?.or(is_set.then_some(Time::default())))
    }

    /// Parses a value with [`FromStr`]. Returns `None` for a missing or empty value.
    pub fn parsed<T: FromStr<Err: Display>>(&self, column: &'static str) -> Result<Option<T>, ValueError> {
        let text = self.text(column)?;
        if text.is_empty() {
            return Ok(None);
        }
        text.parse().map(Some).map_err(|error| ValueError::new(column, error))
    }

    /// Parses a JSON array. A missing value is treated as an empty array.
    pub fn list<T: DeserializeOwned>(&self, column: &'static str) -> Result<Vec<T>, ValueError> {
        let text = self.text(column)?;
        if text.is_empty() {
            return Ok(Vec::new());
        }
        let list: Option<Vec<T>> = serde_json::from_str(&text).map_err(|error| ValueError::new(column, error))?;
        Ok(list.unwrap_or_default())
    }

    /// Returns the tags in the `tags` column. The inner error lists each invalid tag with the reason.
    pub fn tags(&self) -> Result<Result<BTreeSet<Tag>, Vec<String>>, ValueError> {
        let (mut tags, mut faults) = (BTreeSet::new(), Vec::new());
        for text in self.list::<String>("tags")? {
            match text.parse::<Tag>() {
                Ok(tag) => drop(tags.insert(tag)),
                Err(error) => faults.push(format!("{text:?}: {error}")),
            }
        }
        Ok(if faults.is_empty() { Ok(tags) } else { Err(faults) })
    }

    fn value(&self, column: &str) -> &'a Value {
        let index = self.columns.iter().position(|known| known == column);
        index.and_then(|index| self.values.get(index)).unwrap_or(&Value::Null)
    }
}

/// Parses a timestamp such as `2026-01-02 03:04:05.678901234+00:00`. The separator may also be `T`, and the zone may be
/// `Z`, `+00` (PostgreSQL) or `+0000 UTC` (Go). A timestamp without a zone is treated as UTC. Times after
/// [`LATEST`] are clamped.
pub(super) fn parse_time(text: &str) -> Option<Time> {
    // Strip the monotonic clock reading that Go appends.
    let text = text.split(" m=").next()?.trim();
    let (date, rest) = text.split_once([' ', 'T'])?;
    let zone_at = rest.find([' ', '+', '-', 'Z', 'z']).unwrap_or(rest.len());
    let (clock, zone) = rest.split_at(zone_at);
    let zone = zone.split_whitespace().next().unwrap_or("Z");
    let zone = match zone {
        "Z" | "z" | "UTC" => "Z".to_owned(),
        zone if zone.len() == 3 => format!("{zone}:00"),
        zone if zone.len() == 5 && !zone.contains(':') => format!("{}:{}", &zone[..3], &zone[3..]),
        zone => zone.to_owned(),
    };
    let parse = |date: &str| format!("{date}T{clock}{zone}").parse::<jiff::Timestamp>().ok();
    parse(date).map(Time::from_jiff).or_else(|| {
        let (year, day) = date.split_once('-')?;
        (year.parse::<u32>().ok()? >= 9999 && parse(&format!("2000-{day}")).is_some()).then_some(LATEST)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distant_times_are_clamped() {
        for text in ["9999-12-30 22:00:00+00", "9999-12-31 23:59:59+00:00", "10000-01-01 09:59:59 +0000 UTC"] {
            assert_eq!(parse_time(text), Some(LATEST), "{text}");
        }
        assert_eq!(parse_time("9999-13-01 00:00:00+00"), None);
    }

    #[test]
    fn parses_all_headscale_time_formats() {
        for text in [
            "2026-01-02 03:04:05.678901234+00:00",
            "2026-01-02 05:04:05.678+02:00",
            "2026-01-02 03:04:05.678901+00",
            "2026-01-02T03:04:05.678Z",
            "2026-01-02 03:04:05.678901234 +0000 UTC",
            "2026-01-02 03:04:05.678901234 +0000 UTC m=+0.012345",
            "2026-01-01 22:04:05.678 -0500 EST",
            "2026-01-02 03:04:05.678",
        ] {
            assert_eq!(parse_time(text), Some(Time(1_767_323_045_678)), "{text}");
        }
        for text in ["", "yesterday", "2026-13-01 00:00:00", "2026-01-02", "+", "2026-01-02 \u{e9}+\u{e9}\u{e9}0"] {
            assert_eq!(parse_time(text), None, "{text}");
        }
    }
}
