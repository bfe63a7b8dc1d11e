//! Suspends the auth keys for a tag when it is removed from `tagOwners`. As in Headscale, keys also work for tags that
//! the policy has never defined.

use crate::apply::Transaction;
use crate::policy_names::defined_tags;
use crate::table::RetiredTags;
use crate::{AuthKeyId, NodeConflict, Owner, Refused, State, Tag};
use std::collections::BTreeSet;

/// Handles a new policy. Only the tags of existing keys are remembered.
pub(crate) fn reconcile(txn: &mut Transaction) {
    let (before, after) = (defined_tags(txn.before(), txn), defined_tags(txn, txn));
    if before == after {
        return;
    }
    let of_keys = txn.pre_auth_keys().filter_map(|key| match &key.owner {
        Owner::Tags(tags) => Some(tags),
        Owner::User(_) => None,
    });
    let undefined = &of_keys.flatten().map(ToString::to_string).collect::<BTreeSet<_>>() - &*after;
    let retired = &undefined & &*before;
    for tag in txn.tables.retired_tags.clone().keys().filter(|tag| !undefined.contains(*tag)) {
        txn.delete::<RetiredTags>(tag);
    }
    for tag in retired {
        txn.put::<RetiredTags>(tag, txn.last_auth_key());
    }
}

pub(crate) fn check_key(state: &State, tags: &BTreeSet<Tag>, key: AuthKeyId) -> Result<(), Refused> {
    match tags.iter().find(|tag| state.tables.retired_tags.get(tag.as_str()).is_some_and(|last| key <= **last)) {
        Some(tag) => Err(NodeConflict::RetiredTag(tag.clone()).into()),
        None => Ok(()),
    }
}
