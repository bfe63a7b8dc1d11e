//! Carries out the tables' declarations.

use super::RowKey;
use super::declaration::{Declaration, Link, OnDelete, OnTrash, Parent, Part};
use super::declarations;
use super::{
    ApiKeys, Directories, Logins, Nodes, PreAuthKeys, Replicas, Services, Sessions, Table, Tables, Users, Webhooks,
    kind,
};
use crate::apply::Transaction;
use crate::{Owner, State, UserId, people};
use std::sync::LazyLock;

/// Sorted by number.
pub(crate) static DECLARATIONS: LazyLock<Vec<Declaration>> = LazyLock::new(declarations);

/// The rows that are restored with a node or user, with the numbers of their tables.
pub(crate) type SavedParts = Vec<(u8, String)>;

pub(crate) fn of(number: u8) -> Option<&'static Declaration> {
    DECLARATIONS.binary_search_by_key(&number, |table| table.number).ok().map(|position| &DECLARATIONS[position])
}

pub(crate) fn links() -> impl Iterator<Item = (u8, &'static Link)> {
    DECLARATIONS.iter().flat_map(|table| table.links.iter().map(|link| (table.number, link)))
}

fn parts_of(parent: u8) -> impl Iterator<Item = (u8, &'static Part)> {
    static PARTS: LazyLock<Vec<(u8, &Part)>> = LazyLock::new(|| {
        links()
            .filter_map(|(number, link)| if let Link::Part(part) = link { Some((number, part)) } else { None })
            .collect()
    });
    PARTS.iter().copied().filter(move |(_, part)| part.parent as u8 == parent)
}

/// Deletes the rows that belong to a deleted record.
pub(crate) fn cascade(txn: &mut Transaction, parent: u8, key: &dyn Fn() -> Vec<u8>) {
    people::issuance::forget(txn, parent, key);
    for (_, part) in parts_of(parent) {
        match part.on_delete {
            OnDelete::Cascade => (part.delete)(txn, &key()),
            OnDelete::Handled | OnDelete::Stays => {}
        }
    }
}

/// Returns the rows to keep in the trash for a record that this command has deleted.
pub(crate) fn save(txn: &Transaction, parent: Parent, id: u64) -> SavedParts {
    let kept = parts_of(parent as u8).filter(|(_, part)| part.on_trash == OnTrash::Restored);
    kept.filter_map(|(number, part)| Some((number, (part.save)(txn, &id.bytes())?))).collect()
}

pub(crate) fn restore(txn: &mut Transaction, parent: Parent, id: u64, saved: &SavedParts) {
    for (number, part) in parts_of(parent as u8) {
        saved.iter().find(|(table, _)| *table == number).and_then(|(_, row)| (part.restore)(txn, &id.bytes(), row));
    }
}

/// Moves one user's rows to another, and updates the references to the first.
pub(crate) fn merge(txn: &mut Transaction, from: UserId, into: UserId) {
    for (_, link) in links() {
        if let Link::Merge(follow) = link {
            follow(txn, (from, into));
        }
    }
}

/// Ends the decisions about the nodes that this command has given another user or tag. A merged user is still the same
/// person.
pub(crate) fn follow_owners(txn: &mut Transaction) {
    for id in txn.touched_nodes() {
        let (Some(old), Some(new)) = (txn.record_before::<Nodes>(&id), txn.node(id)) else { continue };
        let is_same = match (&old.owner, &new.owner) {
            (Owner::Tags(old), Owner::Tags(new)) => new.is_subset(old),
            (old, new) => old == new || !txn.merged.is_empty(),
        };
        for (_, link) in links().take_while(|_| !is_same) {
            if let Link::NewOwner(follow) = link {
                follow(txn, id);
            }
        }
    }
}

impl State {
    /// Describes the references to missing records that the declarations don't allow.
    pub fn dangling_references(&self) -> Vec<String> {
        let mut found = Vec::new();
        for (number, link) in links() {
            let Link::Reference { parent, on_delete, targets } = link else { continue };
            let missing =
                targets(self).into_iter().filter(|key| *on_delete != OnDelete::Stays && !self.contains(*parent, key));
            found.extend(missing.map(|key| format!("{} refers to {parent:?} {}", kind(&[number]), hex::encode(key))));
        }
        found
    }

    fn contains(&self, parent: Parent, key: &[u8]) -> bool {
        fn has<T: Table>(tables: &Tables, key: &[u8]) -> bool {
            T::Key::read(key).is_some_and(|key| T::get(tables, &key).is_some())
        }
        let has = match parent {
            Parent::ApiKey => has::<ApiKeys>,
            Parent::AuthKey => has::<PreAuthKeys>,
            Parent::Directory => has::<Directories>,
            Parent::Login => has::<Logins>,
            Parent::Node => has::<Nodes>,
            Parent::Replica => has::<Replicas>,
            Parent::Service => has::<Services>,
            Parent::Session => has::<Sessions>,
            Parent::User => has::<Users>,
            Parent::Webhook => has::<Webhooks>,
        };
        has(&self.tables, key)
    }
}
