//! Reads lists that the server returns in pages.

use super::{Client, with_query};
use crate::cli::error::Error;
use serde::de::DeserializeOwned;

/// The largest page that the server returns.
pub(in crate::cli) const PAGE_SIZE: usize = 1000;

impl Client {
    /// Reads every page of a list that takes an offset. `split` returns a page's items and the length of the whole list.
    pub(in crate::cli) async fn get_all<Page: DeserializeOwned, Item>(
        &self,
        action: &'static str,
        path: &str,
        filters: &[(&str, &str)],
        split: fn(Page) -> (Vec<Item>, usize),
    ) -> Result<Vec<Item>, Error> {
        let mut all = Vec::new();
        loop {
            let (limit, offset) = (PAGE_SIZE.to_string(), all.len().to_string());
            let paging = [("limit", limit.as_str()), ("offset", offset.as_str())];
            let (items, total) = split(self.get(action, &with_query(path, &[filters, &paging[..]].concat())).await?);
            let is_last = items.is_empty() || all.len() + items.len() >= total;
            all.extend(items);
            if is_last {
                return Ok(all);
            }
        }
    }
}
