//! Parses and formats durations in Go syntax (`1h30m`, `1.5s`, `250ms`) and in Prometheus syntax (`90d`, `1y2w`), which
//! Headscale uses for key lifetimes.

use std::time::Duration;

/// An error parsing a duration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DurationError {
    /// The input is empty. The message matches Headscale's.
    #[error("empty duration string")]
    Empty,
    /// The input is malformed. The message matches Headscale's.
    #[error("not a valid duration string: {0:?}")]
    Invalid(String),
    /// A number without a unit, which Go would interpret as nanoseconds.
    #[error("duration {0:?} has no unit: use a value such as \"{0}s\"")]
    NoUnit(String),
    /// The value exceeds Go's maximum of about 292 years.
    #[error("duration out of range")]
    Range,
}

/// Go's maximum duration, in nanoseconds.
const LONGEST: u128 = i64::MAX as u128;

const DAY: u128 = 24 * 3600 * 1_000_000_000;

/// Parses `1y2w3d4h5m6s7ms`: whole numbers, units in this order, each at most once; or `0`.
/// A year has 365 days.
pub fn prometheus(text: &str) -> Result<Duration, DurationError> {
    const UNITS: [(&str, u128); 7] = [
        ("y", 365 * DAY),
        ("w", 7 * DAY),
        ("d", DAY),
        ("h", 3_600_000_000_000),
        ("m", 60_000_000_000),
        ("s", 1_000_000_000),
        ("ms", 1_000_000),
    ];
    match text {
        "" => return Err(DurationError::Empty),
        "0" => return Ok(Duration::ZERO),
        _ => {}
    }
    let invalid = || DurationError::Invalid(text.into());
    let (mut rest, mut nanos, mut next_unit) = (text, 0u128, 0);
    while !rest.is_empty() {
        let (number, after) = split_at(rest, |c| !c.is_ascii_digit());
        let (unit, after) = split_at(after, |c| c.is_ascii_digit());
        let index = UNITS.iter().position(|(name, _)| *name == unit).filter(|index| *index >= next_unit);
        let index = index.ok_or_else(invalid)?;
        if number.is_empty() {
            return Err(invalid());
        }
        let count: u64 = number.parse().map_err(|_| DurationError::Range)?;
        nanos = nanos.saturating_add(u128::from(count).saturating_mul(UNITS[index].1));
        next_unit = index + 1;
        rest = after;
    }
    from_nanos(nanos)
}

/// Parses a non-negative Go duration: `0`, or a sequence of decimal numbers that each have a unit.
pub fn go(text: &str) -> Result<Duration, DurationError> {
    match text {
        "" => return Err(DurationError::Empty),
        "0" => return Ok(Duration::ZERO),
        _ if text.bytes().all(|b| b.is_ascii_digit()) => return Err(DurationError::NoUnit(text.into())),
        _ => {}
    }
    let invalid = || DurationError::Invalid(text.into());
    let (mut rest, mut nanos) = (text, 0u128);
    while !rest.is_empty() {
        let (number, after) = split_at(rest, |c| !(c.is_ascii_digit() || c == '.'));
        let (unit, after) = split_at(after, |c| c.is_ascii_digit() || c == '.');
        let size: u128 = match unit {
            "ns" => 1,
            "us" | "µs" | "μs" => 1_000,
            "ms" => 1_000_000,
            "s" => 1_000_000_000,
            "m" => 60_000_000_000,
            "h" => 3_600_000_000_000,
            _ => return Err(invalid()),
        };
        nanos = nanos.saturating_add(decimal(number, size).ok_or_else(invalid)?);
        rest = after;
    }
    from_nanos(nanos)
}

/// Rewrites `1 day 12 hours` as `1d12h`. Unknown units are kept, including months, whose length varies.
pub fn abbreviate(text: &str) -> String {
    let (mut rest, mut short) = (text, String::new());
    while !rest.is_empty() {
        let (number, after) = split_at(rest, |c| !c.is_ascii_digit());
        let (unit, after) = split_at(after, |c| c.is_ascii_digit());
        let word = unit.trim().to_ascii_lowercase();
        short += number;
        short += match word.strip_suffix('s').unwrap_or(&word) {
            "year" | "week" | "day" | "hour" | "minute" | "min" | "second" | "sec" => &word[..1],
            // Removing a space between two numbers would join them.
            _ if word.is_empty() => unit,
            _ => unit.trim(),
        };
        rest = after;
    }
    short
}

/// Parses a duration in Go's or Prometheus's syntax, or in words: `1.5h`, `30d`, `2 weeks`.
pub fn any(text: &str) -> Result<Duration, DurationError> {
    let text = text.trim();
    let duration = go(text).or_else(|_| prometheus(&abbreviate(text)))?;
    // Durations are stored in milliseconds, and zero often means "never".
    Ok(if duration.is_zero() { duration } else { duration.max(Duration::from_millis(1)) })
}

/// Formats a duration like Go, with millisecond precision: `1h30m0s`, `250ms`.
pub fn display(duration: Duration) -> String {
    let (seconds, millis) = (duration.as_secs(), duration.subsec_millis());
    match (seconds, millis) {
        (0, 0) => "0s".into(),
        (0, ms) => format!("{ms}ms"),
        (s, ms) => {
            let fraction = if ms == 0 { String::new() } else { format!(".{ms:03}").trim_end_matches('0').into() };
            match (s / 3600, s / 60 % 60, s % 60) {
                (0, 0, s) => format!("{s}{fraction}s"),
                (0, m, s) => format!("{m}m{s}{fraction}s"),
                (h, m, s) => format!("{h}h{m}m{s}{fraction}s"),
            }
        }
    }
}

/// Formats a duration like Prometheus: `180d`, `1d12h`, `0s`.
pub fn display_prometheus(duration: Duration) -> String {
    let (seconds, millis) = (duration.as_secs(), duration.subsec_millis().into());
    let (days, hours, minutes) = (seconds / 86400, seconds / 3600 % 24, seconds / 60 % 60);
    let parts = [(days, "d"), (hours, "h"), (minutes, "m"), (seconds % 60, "s"), (millis, "ms")];
    let parts = parts.into_iter().filter(|(count, _)| *count > 0);
    let text: String = parts.map(|(count, unit)| format!("{count}{unit}")).collect();
    if text.is_empty() { "0s".into() } else { text }
}

fn split_at(text: &str, end: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(end).unwrap_or(text.len()))
}

/// Multiplies a decimal such as `1.25` by `size`, rounding down.
fn decimal(number: &str, size: u128) -> Option<u128> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if (whole.is_empty() && fraction.is_empty()) || fraction.contains('.') {
        return None;
    }
    let whole: u128 = if whole.is_empty() { 0 } else { whole.parse().ok()? };
    // Further digits are below nanosecond precision.
    let fraction = &fraction[..fraction.len().min(18)];
    let part: u128 = if fraction.is_empty() { 0 } else { fraction.parse().ok()? };
    let part = part.saturating_mul(size) / 10u128.pow(fraction.len() as u32);
    Some(whole.saturating_mul(size).saturating_add(part))
}

fn from_nanos(nanos: u128) -> Result<Duration, DurationError> {
    if nanos > LONGEST {
        return Err(DurationError::Range);
    }
    Ok(Duration::from_nanos(nanos as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_prometheus_durations() {
        let all = prometheus("1y2w3d4h5m6s7ms").unwrap();
        let days = 365 + 14 + 3;
        assert_eq!(all, Duration::from_millis(((days * 24 + 4) * 3600 + 5 * 60 + 6) * 1000 + 7));
        assert_eq!(prometheus("90d"), Ok(Duration::from_secs(90 * 86400)));
        assert_eq!(prometheus("0"), Ok(Duration::ZERO));
        assert_eq!(prometheus("5m"), Ok(Duration::from_secs(300)));
        assert_eq!(prometheus("5ms"), Ok(Duration::from_millis(5)));
    }

    #[test]
    fn rejects_invalid_prometheus_durations() {
        let refused = |text: &str| prometheus(text).unwrap_err().to_string();
        assert_eq!(refused("bogus"), "not a valid duration string: \"bogus\"");
        assert_eq!(refused(""), "empty duration string");
        assert_eq!(refused("99999999y"), "duration out of range");
        for text in ["1", "h", "1h1d", "1h1h", "1.5h", "-1h", "1 h", "1h ", "ms", "1x", "¼h"] {
            assert!(prometheus(text).is_err(), "{text}");
        }
    }

    #[test]
    fn abbreviates_only_unambiguous_units() {
        for (text, short) in [("90 days", "90d"), ("1 Day 12 hours", "1d12h"), ("5 ms", "5ms"), ("2min 1 s", "2m1s")] {
            assert_eq!(abbreviate(text), short);
        }
        for text in ["3 months", "3M", "1 2 days", "1.5 days", "days", "90"] {
            assert!(prometheus(&abbreviate(text)).is_err(), "{text}");
        }
    }

    #[test]
    fn parses_go_durations() {
        assert_eq!(go("1h30m"), Ok(Duration::from_secs(5400)));
        assert_eq!(go("1.5s"), Ok(Duration::from_millis(1500)));
        assert_eq!(go(".5s"), Ok(Duration::from_millis(500)));
        assert_eq!(go("250ms"), Ok(Duration::from_millis(250)));
        assert_eq!(go("7µs"), Ok(Duration::from_micros(7)));
        assert_eq!(go("0"), Ok(Duration::ZERO));
        assert_eq!(go("168h"), Ok(Duration::from_secs(168 * 3600)));
        assert_eq!(go("120").unwrap_err().to_string(), "duration \"120\" has no unit: use a value such as \"120s\"");
        for text in ["", "1d", "s", ".s", "1..5s", "-1s", "abc", "9999999h"] {
            assert!(go(text).is_err(), "{text}");
        }
    }

    #[test]
    fn formats_go_durations() {
        for text in ["0s", "5s", "1m5s", "3h0m0s", "250ms", "1.5s", "168h0m0s"] {
            assert_eq!(display(go(text).unwrap()), text);
        }
    }

    #[test]
    fn formats_prometheus_durations() {
        for text in ["0s", "180d", "1d12h", "5m6s7ms"] {
            assert_eq!(display_prometheus(prometheus(text).unwrap()), text);
        }
    }

    #[test]
    fn tiny_duration_does_not_become_zero() {
        assert_eq!([" 1ns", "0 "].map(|text| any(text).unwrap().as_millis()), [1, 0]);
    }
}
