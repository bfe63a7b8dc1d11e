//! Compares the permissions of users and tags: tag ownership, automatic approval and requestable groups.

use super::super::alias::is_requested;
use super::super::bit_set::BitSet;
use super::super::budget::{Budget, OverBudget};
use super::super::document_rules::{Approver, Approvers};
use super::super::users::UserToken;
use super::super::{Policy, PolicyView, TagGranter};
use super::AccessChange;
use super::names::{self, Side};
use ipnet::IpNet;
use quorumscale_state::{State, Tag, UserId};
use std::collections::{BTreeMap, BTreeSet};

/// The holder that represents the admins, who may assign every defined tag.
const ADMINS: usize = 0;

/// Numbers everyone who can hold a permission under either policy.
struct Holders<'p> {
    names: Vec<String>,
    users: BTreeMap<UserId, usize>,
    tags: BTreeMap<&'p Tag, usize>,
    /// The users who exist, as opposed to those who represent a group's temporary members.
    members: BitSet,
}

/// The holders that one policy's names refer to.
struct Resolver<'p> {
    view: &'p PolicyView,
    holders: &'p Holders<'p>,
    /// The members that `groups` lists.
    listed: BTreeMap<&'p str, BitSet>,
    /// The members of each group according to the state.
    assigned: BTreeMap<&'p str, BitSet>,
    roles: BTreeMap<&'p str, BitSet>,
    budget: &'p Budget,
}

/// Adds the changes to `found`, which keeps those found so far if the budget runs out.
pub(super) fn compare(
    views: &[PolicyView; 2],
    state: &State,
    requestable: &[String],
    budget: &Budget,
    found: &mut Vec<AccessChange>,
) -> Result<(), OverBudget> {
    let holders = &Holders::of(views, state);
    let sides = [Resolver::new(&views[0], holders, budget)?, Resolver::new(&views[1], holders, budget)?];
    let mut add =
        |permission: String, of: &dyn Fn(&Resolver) -> Result<BitSet, OverBudget>| -> Result<(), OverBudget> {
            let (old, new) = (of(&sides[0])?, of(&sides[1])?);
            budget.spend(permission.len() + old.bytes() / 8)?;
            if old == new {
                return Ok(());
            }
            for (is_gain, has, lacks) in [(false, &old, &new), (true, &new, &old)] {
                budget.spend(has.len())?;
                let mut side = Side::default();
                for holder in has.iter().filter(|holder| !lacks.has(*holder)) {
                    let (name, is_tag) = (&holders.names[holder], holder > holders.users.len());
                    side.add(name.clone(), name.clone(), is_tag || holders.members.has(holder));
                }
                if !side.is_empty() {
                    found.push(names::change_of(is_gain, &side, &permission, budget)?);
                }
            }
            Ok(())
        };
    for tag in holders.tags.keys() {
        add(format!("ownership of {tag}, and with it the tag's access"), &|side| side.owners(tag))?;
    }
    for group in requestable {
        let permission = format!("the right to request {group}");
        add(permission, &|side| {
            Ok(if side.view.defines_group(group) { holders.members.clone() } else { BitSet::default() })
        })?;
    }
    let (mut prefixes, mut keys) = (BTreeSet::<IpNet>::new(), BTreeSet::<&String>::new());
    for Approvers { routes, exit: _, services } in views.iter().filter_map(|view| view.policy.approvers.as_ref()) {
        prefixes.extend(routes.iter().map(|(prefix, _)| *prefix));
        keys.extend(services.keys());
    }
    add("automatic approval of exit nodes".into(), &|side| {
        side.approvers(side.policy().approvers.iter().flat_map(|all| &all.exit))
    })?;
    for prefix in &prefixes {
        let is_default = prefix.prefix_len() == 0;
        let routes = if is_default { "app connectors' routes" } else { "routes" };
        add(format!("automatic approval of {routes} in {prefix}"), &|side| {
            budget.spend(prefixes.len())?;
            if !is_default {
                return side.approvers(side.policy().approvers_of(*prefix, false).into_iter());
            }
            let entries = side.policy().approvers.iter().flat_map(|all| &all.routes);
            side.approvers(entries.filter(|(other, _)| other == prefix).flat_map(|(_, approvers)| approvers))
        })?;
    }
    for key in keys {
        add(format!("automatic approval to host {key}"), &|side| {
            side.approvers(side.policy().approvers.iter().filter_map(|all| all.services.get(key)).flatten())
        })?;
    }
    // If only one policy shows groups, the attribute that does so is the change.
    if views.iter().all(PolicyView::shows_groups) {
        for group in views.iter().flat_map(PolicyView::defined_groups).collect::<BTreeSet<_>>() {
            let permission = format!("membership in {group}, which applications can see");
            add(permission, &|side| Ok(side.members(group, false)))?;
        }
    }
    Ok(())
}

impl<'p> Holders<'p> {
    fn of(views: &'p [PolicyView; 2], state: &State) -> Self {
        let (mut names, mut members) = (vec![String::from("admins")], BitSet::default());
        let (mut users, mut tags) = (BTreeMap::new(), BTreeMap::new());
        for user in views[0].classes.users.iter() {
            if state.user(user.id).is_some() {
                members.set(names.len());
            }
            users.insert(user.id, names.len());
            names.push(user.name.clone());
        }
        for tag in views.iter().flat_map(|view| view.policy.tag_owners.keys()).collect::<BTreeSet<_>>() {
            tags.insert(tag, names.len());
            names.push(tag.to_string());
        }
        Self { names, users, tags, members }
    }
}

impl<'p> Resolver<'p> {
    fn new(view: &'p PolicyView, holders: &'p Holders<'p>, budget: &'p Budget) -> Result<Self, OverBudget> {
        let (listed, assigned, roles) = Default::default();
        let mut resolver = Self { view, holders, listed, assigned, roles, budget };
        for (group, tokens) in &view.policy.names.groups {
            budget.spend(50 * tokens.len())?;
            let members: BitSet = tokens.iter().filter_map(|token| resolver.user(token)).collect();
            budget.keep(members.bytes())?;
            resolver.listed.insert(group.as_str(), members);
        }
        for user in view.classes.users.iter() {
            let Some(&holder) = holders.users.get(&user.id) else { continue };
            budget.spend(50 * (1 + user.groups.len()))?;
            for group in &user.groups {
                resolver.assigned.entry(group.as_str()).or_default().set(holder);
            }
            for role in &user.roles {
                resolver.roles.entry(role.as_str()).or_default().set(holder);
            }
        }
        Ok(resolver)
    }

    fn policy(&self) -> &Policy {
        &self.view.policy
    }

    fn user(&self, token: &UserToken) -> Option<usize> {
        let name = token.as_str().strip_suffix('@').unwrap_or(token.as_str());
        self.holders.users.get(&self.view.classes.users.resolve_name(name)?).copied()
    }

    fn members(&self, group: &str, with_temporary: bool) -> BitSet {
        let listed = self.listed.get(group);
        let mut members = listed.cloned().unwrap_or_default();
        if let Some(assigned) = self.assigned.get(group)
            && (listed.is_none() || (with_temporary && is_requested(group)))
        {
            members.add(assigned);
        }
        members
    }

    fn with_role(&self, role: &str) -> BitSet {
        self.roles.get(role).cloned().unwrap_or_default()
    }

    /// Returns the holders for whom [`Policy::may_own`] or [`Policy::may_tags_own`] is true, apart from the tag itself.
    fn owners(&self, tag: &Tag) -> Result<BitSet, OverBudget> {
        let mut all: BitSet = self.policy().defines_tag(tag).then_some(ADMINS).into_iter().collect();
        let (mut seen, mut todo) = (BTreeSet::from([tag]), vec![tag]);
        while let Some(tag) = todo.pop() {
            for owner in self.policy().tag_owners.get(tag).into_iter().flatten() {
                self.budget.spend(50 + self.holders.names.len() / 32)?;
                all.add(&match owner {
                    TagGranter::User(token) => self.user(token).into_iter().collect(),
                    TagGranter::Group(group) => self.members(group, false),
                    TagGranter::Member => self.holders.members.clone(),
                    TagGranter::Role(role) => self.with_role(role),
                    TagGranter::Tag(other) if seen.insert(other) => {
                        todo.push(other);
                        self.holders.tags.get(other).copied().into_iter().collect()
                    }
                    TagGranter::Tag(_) => continue,
                });
            }
        }
        Ok(all)
    }

    fn approvers<'a>(&self, approvers: impl Iterator<Item = &'a Approver>) -> Result<BitSet, OverBudget> {
        let mut all = BitSet::default();
        for approver in approvers {
            self.budget.spend(50 + self.holders.names.len() / 32 + self.holders.tags.len())?;
            all.add(&match approver {
                Approver::User(token) => self.user(token).into_iter().collect(),
                Approver::Group(group) => self.members(group, true),
                Approver::Member => self.holders.members.clone(),
                Approver::Role(role) => self.with_role(role),
                Approver::Tag(tag) => self.holders.tags.get(tag).copied().into_iter().collect(),
                Approver::Tagged => self.holders.tags.values().copied().collect(),
            });
        }
        Ok(all)
    }
}
