//! Combines the stored DNS rows into one view, and tracks which names they use.

use crate::ordered::OrdMap;
use crate::{DnsRecord, ManagedDns};
use std::sync::Arc;

/// The data derived from the DNS tables.
#[derive(Clone, Debug, Default)]
pub(crate) struct DnsIndex {
    pub managed: Arc<ManagedDns>,
    /// Counts the uses of each name. A name is listed under itself and under its parent, because the holder of the
    /// parent can get a wildcard certificate for it.
    claims: OrdMap<(String, ClaimKind, String), u32>,
}

/// How a name is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum ClaimKind {
    /// The name of a record stored in the cluster.
    Record,
    /// The name of a record in a replica's configuration.
    Configured,
    /// The target of a CNAME record.
    Target,
}

impl DnsIndex {
    pub fn add_record(&mut self, record: &DnsRecord) {
        if Arc::make_mut(&mut self.managed).records.insert(record.clone()) {
            uses(record).for_each(|(kind, name)| self.claim(kind, name));
        }
    }

    pub fn remove_record(&mut self, record: &DnsRecord) {
        if Arc::make_mut(&mut self.managed).records.remove(record) {
            uses(record).for_each(|(kind, name)| self.release(kind, name));
        }
    }

    pub fn claim(&mut self, kind: ClaimKind, name: &str) {
        for key in keys(kind, name) {
            *self.claims.get_or_default(key) += 1;
        }
    }

    pub fn release(&mut self, kind: ClaimKind, name: &str) {
        for key in keys(kind, name) {
            if let Some(count @ 2..) = self.claims.remove(&key) {
                self.claims.insert(key, count - 1);
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.claims.is_empty()
    }

    /// Returns true if there is a claim of this kind on this exact name.
    pub fn has(&self, kind: ClaimKind, name: &str) -> bool {
        self.claims.contains_key(&(name.to_owned(), kind, name.to_owned()))
    }

    /// Returns the claims on this name and its direct subdomains.
    pub fn claims_on<'a>(&'a self, name: &str) -> impl Iterator<Item = (ClaimKind, &'a str)> + use<'a> {
        let name = name.to_owned();
        let from_first = self.claims.range((name.clone(), ClaimKind::Record, String::new())..);
        from_first.map_while(move |((listed, kind, used), _)| (*listed == name).then_some((*kind, used.as_str())))
    }
}

fn uses(record: &DnsRecord) -> impl Iterator<Item = (ClaimKind, &str)> {
    let target = record.data.target().map(|target| (ClaimKind::Target, target.as_str()));
    std::iter::once((ClaimKind::Record, record.name.as_str())).chain(target)
}

fn keys(kind: ClaimKind, name: &str) -> impl Iterator<Item = (String, ClaimKind, String)> {
    let parent = name.split_once('.').map(|(_, parent)| parent);
    std::iter::once(name).chain(parent).map(move |listed| (listed.to_owned(), kind, name.to_owned()))
}
