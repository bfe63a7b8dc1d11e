//! Creates, updates and deletes provisioned groups.

use super::{Revision, groups, stored, users};
use crate::apply::{Edited, Transaction};
use crate::people::update_groups;
use crate::table::DirectoryGroups;
use crate::{Done, Limit, Refused};
use std::collections::BTreeSet;

const MAX_GROUPS: usize = 2000;

pub(super) fn put(
    txn: &mut Transaction,
    domain: &str,
    revision: &Revision,
    members: &BTreeSet<u64>,
) -> Result<Edited, Refused> {
    let group = revision.check(txn, domain, groups(txn, domain), members.clone())?;
    let old = txn.tables.directory_groups.get(&group.id).cloned();
    let affected = match &old {
        Some(old) if old.name == group.name => &old.content ^ members,
        Some(old) => &old.content | members,
        None if txn.tables.directory_groups.len() < MAX_GROUPS => members.clone(),
        None => return Err(Limit::DirectoryGroups(MAX_GROUPS).into()),
    };
    let is_changed = !affected.is_empty() || old.is_none_or(|old| old.attributes != group.attributes);
    let (id, name) = (group.id, group.policy_name());
    txn.put::<DirectoryGroups>(id, group);
    update_members(txn, domain, &affected);
    stored(id, &name, is_changed.then(|| format!("members: {}", members.len())))
}

pub(super) fn delete(txn: &mut Transaction, domain: &str, id: u64) -> Result<Edited, Refused> {
    let group = groups(txn, domain).find(|group| group.id == id).ok_or(Refused::Stale)?.clone();
    txn.delete::<DirectoryGroups>(&id);
    update_members(txn, domain, &group.content);
    Ok(Edited::audited(Done::Nothing, "scim.delete", group.policy_name(), ""))
}

fn update_members(txn: &mut Transaction, domain: &str, members: &BTreeSet<u64>) {
    let ids: Vec<_> = users(txn, domain).filter(|(_, user)| members.contains(&user.id)).map(|(id, _)| id).collect();
    ids.into_iter().for_each(|id| update_groups(txn, id));
}
