//! Creates, updates and deletes provisioned groups.

use super::{DirectoryGroup, Revision, groups, stored, users};
use crate::apply::{Edited, Transaction};
use crate::people::{access, find, update_groups};
use crate::table::{DirectoryGroups, DirectoryUsers, Users};
use crate::user::groups::GroupName;
use crate::{Done, Limit, Refused, State};
use std::collections::BTreeSet;

const MAX_GROUPS: usize = 2000;
/// Limits the cost of an edit, which rewrites each member's full list of group names.
const MAX_MEMBERSHIPS_MIB: usize = 32;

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
    let names = old.iter().map(|old| old.policy_name()).chain([group.policy_name()]).collect();
    let is_changed = !affected.is_empty() || old.is_none_or(|old| old.attributes != group.attributes);
    let (id, name) = (group.id, group.policy_name());
    txn.put::<DirectoryGroups>(id, group);
    update_members(txn, domain, &affected, names);
    stored(id, &name, is_changed.then(|| format!("members: {}", members.len())))
}

/// Refuses any command that grows a group beyond the limit on all memberships. Groups can always shrink.
pub(in crate::people) fn check_growth(txn: &Transaction) -> Result<(), Refused> {
    let has_grown = |id: u64| {
        let before = txn.record_before::<DirectoryGroups>(&id).as_deref().map_or(0, size);
        txn.tables.directory_groups.get(&id).is_some_and(|group| size(group) > before)
    };
    if txn.written_keys::<DirectoryGroups>().any(has_grown) { check_memberships(txn, None) } else { Ok(()) }
}

/// Enforces the membership limit. A state that was already over the limit is accepted if it has not grown.
pub(crate) fn check_memberships(state: &State, replaced: Option<&State>) -> Result<(), Refused> {
    let total = |state: &State| state.tables.directory_groups.values().map(|group| size(group)).sum::<usize>();
    if total(state) > replaced.map_or(0, total).max(MAX_MEMBERSHIPS_MIB << 20) {
        return Err(Limit::DirectoryMemberships(MAX_MEMBERSHIPS_MIB).into());
    }
    Ok(())
}

/// Returns the bytes that a group's name takes up in the records of its members.
fn size(group: &DirectoryGroup) -> usize {
    group.content.len() * group.policy_name().len()
}

pub(super) fn delete(txn: &mut Transaction, domain: &str, id: u64) -> Result<Edited, Refused> {
    let group = txn.tables.directory_groups.get(&id).filter(|it| it.domain == domain).cloned().ok_or(Refused::Stale)?;
    txn.delete::<DirectoryGroups>(&id);
    update_members(txn, domain, &group.content, [group.policy_name()].into());
    Ok(Edited::audited(Done::Nothing, "scim.delete", group.policy_name(), ""))
}

/// Adds or removes each of `names` in the members' records, and leaves their other groups.
fn update_members(txn: &mut Transaction, domain: &str, members: &BTreeSet<u64>, names: BTreeSet<String>) {
    let affected = users(txn, domain).map(|(id, user)| (id, user.id)).filter(|(_, member)| members.contains(member));
    let affected: Vec<_> = affected.collect();
    if !txn.has_current_rules() {
        let ids: Vec<_> = affected.into_iter().map(|(id, _)| id).collect();
        return update_groups(txn, &ids);
    }
    // Two groups can have the same name in lowercase, and an access request can grant that name too.
    let with_groups = |name: String| {
        let stored = txn.tables.directory_groups.values();
        let all: Vec<_> =
            stored.filter(|group| group.domain == domain && group.policy_name() == name).cloned().collect();
        (GroupName::new(name), all)
    };
    let names: Vec<_> = names.into_iter().map(with_groups).collect();
    for (id, member) in affected {
        let Ok(mut user) = find(txn, id) else { continue };
        for (name, all) in &names {
            let is_member = all.iter().any(|group| group.content.contains(&member))
                || access::granted_groups(txn, id).any(|granted| granted == *name.text());
            user.access.groups.set(name, is_member);
        }
        txn.put::<Users>(id, user);
    }
}

/// Returns true if the command created, updated or deleted a group, which also updates the records of its members. The
/// other commands that write groups add or remove a provisioned user.
pub(in crate::people) fn is_group_edit(txn: &Transaction) -> bool {
    txn.has_current_rules()
        && txn.written_keys::<DirectoryGroups>().next().is_some()
        && txn.written_keys::<DirectoryUsers>().next().is_none()
}
