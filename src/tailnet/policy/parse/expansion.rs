//! Measures a policy's size after expansion.
//!
//! A short policy can describe very large packet filters, because a filter lists every address of an ipset with every
//! port. Parsing shares such lists, and counts the entries that compiling and rendering them would create.
//!
//! # Entries
//!
//! | Element | Entries |
//! |---|---|
//! | Destination | 1 for each protocol, 1 for each port or port range, and 2 for each protocol and `via` tag |
//! | Source | 2, or 8 with a posture. Rules with the same `src` and postures count once |
//! | ipset in a rule | As above, for each of its prefixes. Duplicates in the same list are not counted |
//! | ipset definition | 1 for each range, and 8 for each prefix if a rule uses the ipset |
//! | Posture | 1 for each value that it compares, in each rule that uses it |
//! | `app` in a grant | 2 for each destination, and 1 more for each 64 bytes of capabilities |
//! | Test | 1 for each assertion; in `sshTests`, 1 more for each assertion and destination |

use super::super::alias::Alias;
use super::super::ipset::IpSet;
use super::super::posture::{self, Postures};
use super::super::ranges::INTERNET;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// The size limit of a new policy, in entries.
pub(super) const MAX_SIZE: usize = 1_000_000;
/// The number of entries charged for a prefix that needs new selectors.
const NEW_PREFIX: usize = 8;
/// Copied text counts as one entry per this many bytes.
const BYTES_PER_ENTRY: usize = 64;

#[derive(Debug, thiserror::Error)]
#[error(
    "the policy expands to more than {0} entries. Each destination counts once for each port, and an ipset once for each \
     of its prefixes: use port ranges and wider prefixes, merge rules that name the same ipset, or split long lists"
)]
pub(super) struct TooLarge(usize);

/// The size of the entries that have been parsed so far.
pub(super) struct Expansion {
    size: usize,
    limit: usize,
    sources: HashMap<Vec<String>, Arc<[Alias]>>,
    /// Source lists that have been counted, with their postures.
    counted_sources: HashSet<(*const [Alias], Vec<*const posture::Posture>)>,
    counted_sets: HashSet<*const IpSet>,
}

impl Expansion {
    pub fn new(limit: usize) -> Self {
        Self { size: 0, limit, sources: HashMap::new(), counted_sources: HashSet::new(), counted_sets: HashSet::new() }
    }

    pub fn size(&self) -> usize {
        self.size
    }

    pub fn add(&mut self, entries: usize) -> Result<(), TooLarge> {
        self.size = self.size.saturating_add(entries);
        if self.size > self.limit { Err(TooLarge(self.limit)) } else { Ok(()) }
    }

    /// Adds `entries` for each address range or name that the alias stands for.
    pub fn add_each(&mut self, alias: &Alias, entries: usize) -> Result<(), TooLarge> {
        let count = match alias {
            Alias::Internet => INTERNET.len(),
            _ => alias.members().len(),
        };
        if let Alias::Set(set) = alias
            && self.counted_sets.insert(Arc::as_ptr(set))
        {
            self.add(count * NEW_PREFIX)?;
        }
        self.add(count.saturating_mul(entries))
    }

    /// Returns the shared list for a rule's `src`.
    pub fn share_sources(&mut self, texts: Vec<String>, aliases: Vec<Alias>) -> Arc<[Alias]> {
        self.sources.entry(texts).or_insert_with(|| aliases.into()).clone()
    }

    /// Counts a rule's postures, and its sources unless an earlier rule has the same ones.
    pub fn add_sources(&mut self, sources: &Arc<[Alias]>, postures: &Postures) -> Result<(), TooLarge> {
        self.add_postures(postures)?;
        if self.counted_sources.insert((Arc::as_ptr(sources), postures.iter().map(Arc::as_ptr).collect())) {
            let entries = if postures.is_empty() { 2 } else { NEW_PREFIX };
            sources.iter().try_for_each(|alias| self.add_each(alias, entries))?;
        }
        Ok(())
    }

    pub fn add_postures(&mut self, postures: &Postures) -> Result<(), TooLarge> {
        postures.chunks(1).try_for_each(|one| self.add(posture::weight(one)))
    }
}

/// Returns the number of entries charged for one copy of a string of this length.
pub(super) fn text_entries(bytes: usize) -> usize {
    1 + bytes / BYTES_PER_ENTRY
}
