//! Formats API timestamps relative to the present.

use jiff::Timestamp;

/// Parses a timestamp. A time at or before the Unix epoch means that it is not set.
pub(super) fn parse(time: Option<&str>) -> Option<Timestamp> {
    time?.parse().ok().filter(|time| *time > Timestamp::UNIX_EPOCH)
}

/// Returns a text such as `5m ago`, `in 3d` or `never`.
pub(super) fn short(time: Option<&str>, now: Timestamp) -> String {
    let Some(time) = parse(time) else { return "never".into() };
    let amount = match time.as_second().abs_diff(now.as_second()) {
        seconds @ ..60 => format!("{seconds}s"),
        seconds @ ..7200 => format!("{}m", seconds / 60),
        seconds @ ..172_800 => format!("{}h", seconds / 3600),
        seconds => format!("{}d", seconds / 86_400),
    };
    if time > now { format!("in {amount}") } else { format!("{amount} ago") }
}

/// Returns a text such as `2027-01-02 03:04:05 UTC (in 3d)` or `never`.
pub(super) fn long(time: Option<&str>, now: Timestamp) -> String {
    match parse(time) {
        Some(parsed) => format!("{} UTC ({})", parsed.strftime("%Y-%m-%d %H:%M:%S"), short(time, now)),
        None => short(time, now),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unit_grows_with_the_distance() {
        let now = "2027-01-10T12:00:00Z".parse().unwrap();
        for (time, text) in [
            ("2027-01-10T11:59:01Z", "59s ago"),
            ("2027-01-10T13:30:00Z", "in 90m"),
            ("2027-01-09T12:00:00Z", "24h ago"),
            ("2027-01-13T12:00:00Z", "in 3d"),
            (quorumscale_api::types::ZERO_TIME, "never"),
        ] {
            assert_eq!(short(Some(time), now), text);
        }
    }
}
