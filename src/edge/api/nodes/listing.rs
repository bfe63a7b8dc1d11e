//! Paging and scheduling for requests that scan all nodes.

use crate::rest::request::invalid_param;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats::read_id;
use quorumscale_inventory::Search;
use quorumscale_limits::workers::Workers;
use std::ops::Range;
use std::str::FromStr;

/// The maximum length of a search or a filter, in characters. The longest DNS name fits.
pub const MAX_TEXT: usize = 256;

const DEFAULT_LIMIT: usize = 100;

/// Each scan occupies a core, which the clients' streams need too.
const MAX_RUNNING: usize = 2;
/// Each waiting scan keeps a version of the state in memory.
const MAX_ADMITTED: usize = 256;

/// The requested part of a list.
#[derive(Clone, Copy)]
pub struct Page {
    offset: usize,
    limit: usize,
}

impl Page {
    /// Parses the `offset` and `limit` parameters.
    pub fn parse(offset: &str, limit: &str, max_limit: usize) -> Result<Self, OperationError> {
        let limit = match read_id::<usize>(limit) {
            _ if limit.is_empty() => DEFAULT_LIMIT,
            Ok(number) if number <= max_limit && !limit.starts_with('0') => number,
            _ => return Err(invalid_param("limit", &format!("a number from 1 to {max_limit}"), limit)),
        };
        Ok(Self { offset: number("offset", offset)?.unwrap_or(0), limit })
    }

    /// Returns the positions of the page in a list of `total` items.
    pub fn within(self, total: usize) -> Range<usize> {
        self.offset.min(total)..self.offset.saturating_add(self.limit).min(total)
    }
}

/// Parses an optional numeric parameter.
pub fn number<T: FromStr>(name: &str, text: &str) -> Result<Option<T>, OperationError> {
    let parse = || read_id(text).map_err(|_| invalid_param(name, "a non-negative integer", text));
    (!text.is_empty()).then(parse).transpose()
}

/// Checks the length of an optional text parameter.
pub fn text<'t>(name: &str, text: &'t str) -> Result<Option<&'t str>, OperationError> {
    match text.chars().count() {
        0 => Ok(None),
        1..=MAX_TEXT => Ok(Some(text)),
        _ => Err(invalid_param(name, &format!("at most {MAX_TEXT} characters"), text)),
    }
}

/// Parses the `search` parameter.
pub fn search(words: &str) -> Result<Search, OperationError> {
    Ok(Search::new(text("search", words)?.unwrap_or_default()))
}

/// Runs a scan on a blocking thread. A scan that is still waiting is dropped with its request.
pub(crate) async fn scan<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, OperationError> + Send + 'static,
) -> Result<T, OperationError> {
    static WORKERS: Workers = Workers::new("node searches", MAX_RUNNING, MAX_ADMITTED);
    WORKERS.run(work).await?
}

/// Sorts a list in either direction, and keeps the order of equal items.
pub fn sort<T, Key: Ord>(items: &mut [T], descending: bool, key: impl Fn(&T) -> Key) {
    match descending {
        true => items.sort_by_cached_key(|item| std::cmp::Reverse(key(item))),
        false => items.sort_by_cached_key(key),
    }
}
