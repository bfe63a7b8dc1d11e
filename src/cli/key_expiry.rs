//! The expiry of auth keys and API keys.

use super::error::Error;
use super::go_format;
use super::table::Cell;
use quorumscale_config::duration;

/// Parses a duration and returns the time that far in the future.
pub(super) fn from_now(text: &str) -> Result<String, Error> {
    let lifetime = duration::any(text).map_err(|error| Error::message(format!("invalid --expiration: {error}")))?;
    let time = jiff::Timestamp::now().checked_add(lifetime);
    let time = time.map_err(|_| Error::message(format!("invalid --expiration: {text:?} is too long")))?;
    Ok(time.to_string())
}

/// Formats an expiration time. Times in the past are red.
pub(super) fn expiration(time: Option<&str>) -> Cell {
    let Some(time) = time else { return "-".into() };
    let is_future = time.parse::<jiff::Timestamp>().is_ok_and(|time| time > jiff::Timestamp::now());
    Cell::good(go_format::table_time(time), is_future)
}
