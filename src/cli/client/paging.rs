//! Reads lists that the server returns in pages.

use super::{Client, PAGE_SIZE};
use crate::cli::error::Error;
use quorumscale_api::route::Route;
use serde::de::DeserializeOwned;

impl Client {
    /// Reads every page of a list that takes an offset. `split` returns a page's items and the length of the whole list.
    pub(in crate::cli) async fn get_all<Page: DeserializeOwned, Item>(
        &self,
        action: &'static str,
        route: Route,
        filters: &[(&str, &str)],
        split: fn(Page) -> (Vec<Item>, usize),
    ) -> Result<Vec<Item>, Error> {
        let mut all = Vec::new();
        loop {
            let page = route.clone().filters(filters).param("limit", PAGE_SIZE).param("offset", all.len());
            let (items, total) = split(self.call(action, page).await?);
            let is_last = items.is_empty() || all.len() + items.len() >= total;
            all.extend(items);
            if is_last {
                return Ok(all);
            }
        }
    }
}
