//! The long lists of addresses in packet filters, compressed once for all streams.
//!
//! Such a list is nearly all of a filter. The rest has the client's own addresses, so no two streams have the same filter.

use crate::frame;
use crate::meters::METERS;
use crate::splice::CompressedPart;
use quorumscale_policy::SourceList;
use std::collections::HashMap;
use std::sync::{Arc, Weak};

/// The lists that some policy still has, by their hashes.
#[derive(Debug, Default)]
pub struct AddressListCache {
    lists: HashMap<u128, (Weak<SourceList>, CompressedPart)>,
}

impl AddressListCache {
    pub fn compressed(&mut self, list: &Arc<SourceList>) -> CompressedPart {
        if let Some((_, part)) = self.lists.get(&list.hash) {
            return part.clone();
        }
        let part = frame::compress_part(&plain(list));
        self.lists.retain(|_, (list, _)| list.strong_count() > 0);
        self.lists.insert(list.hash, (Arc::downgrade(list), part.clone()));
        part
    }
}

/// The inside of `SrcIPs`.
pub fn plain(list: &SourceList) -> Vec<u8> {
    let mut json = String::with_capacity(list.text_len());
    list.write_to(&mut json);
    METERS.rendered_bytes.increment(json.len() as u64);
    json.into()
}
