//! Compresses the long address lists in packet filters once for all streams.
//!
//! These lists make up nearly all of a filter. The rest contains the client's own addresses, so whole filters can't be
//! shared.

use crate::frame;
use crate::meters::METERS;
use crate::splice::CompressedPart;
use quorumscale_policy::SourceList;
use std::collections::HashMap;
use std::sync::{Arc, Weak};

/// The lists that are still referenced by a policy, keyed by hash.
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

/// Returns the contents of the `SrcIPs` array.
pub fn plain(list: &SourceList) -> Vec<u8> {
    let mut json = String::with_capacity(list.text_len());
    list.write_to(&mut json);
    METERS.rendered_bytes.increment(json.len() as u64);
    json.into()
}
