//! Lists groups, and edits those in the policy without disturbing its comments.

use super::retry::first_attempt;
use super::workers::WRITES;
use super::{reapplying, refuse_if_external, replacement, save_edit};
use crate::Options;
use crate::auth::Principal;
use crate::error::OperationError;
use crate::users::{entered_email, find_existing};
use jsonc_parser::cst::{CstArray, CstRootNode};
use quorumscale_cluster::WriteContext;
use quorumscale_config::key;
use quorumscale_policy::user_meant_by;
use quorumscale_state::apps::AppName;
use quorumscale_state::people::access::RequestStatus;
use quorumscale_state::people::{access, directory};
use quorumscale_state::{State as View, Time, User, policy_names};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct Groups {
    pub groups: Vec<Group>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Group {
    pub name: String,
    /// False if an identity provider manages the group.
    pub in_policy: bool,
    /// The members' names by user ID.
    pub members: BTreeMap<String, String>,
    /// The names in the policy that match no user.
    pub unmatched: Vec<String>,
}

/// Users are given by name or email address.
#[derive(Clone, Default, Deserialize, JsonSchema, Serialize)]
#[serde(default)]
pub struct GroupChange {
    /// Whether the group is new.
    pub create: bool,
    pub add: Vec<String>,
    /// Also ends the users' temporary memberships.
    pub remove: Vec<String>,
}

/// The users whose membership changed, as the request names them.
#[derive(Default, Deserialize, JsonSchema, Serialize)]
pub struct GroupChanged {
    /// The users that the policy did not list before.
    pub added: Vec<String>,
    /// The users that the policy no longer lists.
    pub removed: Vec<String>,
    /// The users whose temporary membership was ended.
    pub ended: Vec<String>,
}

/// The writes that a change still needs.
struct Plan {
    /// The new policy, if it has to be saved.
    text: Option<String>,
    /// The access requests to close.
    requests: BTreeSet<u64>,
    changed: GroupChanged,
}

/// Returns a group's name with its prefix.
pub fn full_name(name: &str) -> String {
    format!("group:{}", quorumscale_util::typed::clean(name).trim_start_matches("group:"))
}

pub fn all(options: &Options, view: &View) -> Groups {
    let policy = options.policies.in_force(view);
    let provisioned: Vec<_> = provisioned(view).collect();
    let mut members: BTreeMap<_, _> =
        policy.defined_groups().chain(&provisioned).map(|name| (name, BTreeMap::new())).collect();
    for user in view.users() {
        policy
            .groups_of(user)
            .for_each(|name| _ = members.entry(name).or_default().insert(user.id.to_string(), user.name.clone()));
    }
    let groups = members.into_iter().map(|(name, members)| Group {
        name: name.clone(),
        in_policy: policy.defines_group(name),
        unmatched: policy.listed_in(name).filter(|it| user_meant_by(view, it).is_none()).map(Into::into).collect(),
        members,
    });
    Groups { groups: groups.collect() }
}

/// Returns the directories' groups, including empty ones.
fn provisioned(view: &View) -> impl Iterator<Item = String> {
    directory::all(view).flat_map(|(domain, _)| directory::groups(view, domain)).map(|group| group.policy_name())
}

/// Changes a group, or deletes it if `change` is `None`.
pub async fn edit(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    name: &str,
    change: Option<GroupChange>,
) -> Result<GroupChanged, OperationError> {
    let name = full_name(name);
    let Plan { text, requests, changed } = reapplying(|| edit_policy(options, &ctx, &name, change.as_ref())).await?;
    // A key identifies one command, so only the first one has it.
    let mut key = ctx.idempotency_key.clone().filter(|_| text.is_none());
    for id in requests {
        crate::access::close(options, principal, WriteContext { idempotency_key: key.take(), ..ctx.clone() }, id)
            .await?;
    }
    Ok(changed)
}

/// Plans a change, and saves the part of it that is in the policy.
async fn edit_policy(
    options: &Options,
    ctx: &WriteContext,
    name: &str,
    change: Option<&GroupChange>,
) -> Result<Plan, OperationError> {
    let view = options.cluster.linearizable().await?;
    let (action, permitted) = match change {
        Some(_) => (format!("changing {name}"), Ok(())),
        None => (format!("deleting {name}, which the policy must no longer use"), check_deletion(options, &view, name)),
    };
    let remedy = match change {
        Some(change) if !change.create && change.remove.is_empty() => {
            "edit its source, or add a temporary member with \"quorumscale groups add-members --for 7d\""
        }
        _ => "edit its source",
    };
    let editable = refuse_if_external(options, &view, remedy);
    let (version, request, name, change) = (view.policy_version(), ctx.clone(), name.to_owned(), change.cloned());
    let decide = WRITES.run(options, view, move |view, _| -> Result<(Plan, bool), OperationError> {
        let change = change.as_ref();
        let first = first_attempt(&format!("changing {name}"), &request, view, |attempt| {
            let (text, _) = rewrite(view, attempt.before, &name, change).ok()?;
            let is_saved = view.policy_of_version(attempt.after)?.text == text;
            is_saved.then(|| replacement(&request, text, attempt.before, None))
        })?;
        if let Some(attempt) = first {
            // A retry must not end a membership that was granted after the first attempt.
            let saved = view.policy_of_version(attempt.after).map(|policy| policy.updated);
            return Ok((plan(view, attempt.before, &name, change, saved)?, true));
        }
        permitted?;
        let plan = plan(view, version, &name, change, None)?;
        let GroupChanged { removed, ended, .. } = &plan.changed;
        let mut leaving = change.into_iter().flat_map(|change| &change.remove);
        if let Some(text) = leaving.find(|text| !removed.contains(text) && !ended.contains(text)) {
            let entry =
                view.find_user(text).ok().and_then(|user| entry_for(view, user)).unwrap_or_else(|| text.clone());
            return Err(OperationError::conflict(format!(
                "{name} does not list {entry:?}, who is not a temporary member either: see \"quorumscale groups list\""
            )));
        }
        Ok((plan, false))
    });
    let (plan, is_saved) = decide.await??;
    if let Some(text) = plan.text.clone().filter(|_| !is_saved) {
        editable?;
        save_edit(options, ctx.clone(), &action, version, text).await?;
    }
    Ok(plan)
}

/// Plans a change to a policy version. Temporary memberships that began after `cutoff` are kept.
fn plan(
    view: &View,
    version: u64,
    name: &str,
    change: Option<&GroupChange>,
    cutoff: Option<Time>,
) -> Result<Plan, OperationError> {
    let (text, mut changed) = rewrite(view, version, name, change)?;
    let is_due = |request: &access::AccessRequest| match request.status {
        RequestStatus::Active { until } => cutoff.is_none_or(|cutoff| until <= cutoff + request.duration),
        _ => false,
    };
    let temporary: Vec<_> = access::requests(view).filter(|(_, it)| it.group == name && is_due(it)).collect();
    let mut requests = BTreeSet::new();
    for named in change.into_iter().flat_map(|change| &change.remove) {
        let id = match view.find_user(named) {
            Ok(user) => Some(user.id),
            // The policy's own entry for a shared name is not ambiguous.
            Err(_) => user_meant_by(view, named).map(|user| user.id).filter(|_| changed.removed.contains(named)),
        };
        let own: Vec<_> = temporary.iter().filter(|(user, _)| Some(user.id) == id).map(|(_, it)| it.id).collect();
        if !own.is_empty() {
            changed.ended.push(named.clone());
        }
        requests.extend(own);
    }
    let edits_policy = !changed.removed.is_empty() || change.is_none_or(|it| it.create || !it.add.is_empty());
    Ok(Plan { text: edits_policy.then_some(text), requests, changed })
}

fn check_deletion(options: &Options, view: &View, name: &str) -> Result<(), OperationError> {
    if options.setting(key::ACCESS_REQUESTS_GROUPS).iter().any(|group| group == name) {
        return Err(OperationError::conflict(format!(
            "members can request {name}: remove it from access_requests.groups first"
        )));
    }
    // Otherwise, the membership would apply to a later group with the same name.
    match access::requests(view).find(|(_, it)| it.group == name && it.end().is_some()) {
        Some((user, _)) => Err(OperationError::conflict(format!(
            "{} has an open request for {name}: deny or revoke it first (see \"quorumscale access list\")",
            user.name
        ))),
        None => Ok(()),
    }
}

/// Returns the text of a policy version with the group changed.
fn rewrite(
    view: &View,
    version: u64,
    name: &str,
    change: Option<&GroupChange>,
) -> Result<(String, GroupChanged), OperationError> {
    let text = view.policy_of_version(version).map_or("", |policy| &policy.text);
    let root = CstRootNode::parse(&quorumscale_util::hujson::normalize(text), &Default::default());
    let root = root.map_err(|_| OperationError::conflict("cannot edit this policy: change its groups in the text"))?;
    let sections = root.object_value_or_set();
    let mut names = sections.properties().into_iter().filter_map(|it| it.name()?.decoded_value().ok());
    let groups =
        sections.object_value_or_set(&names.find(|it| it.eq_ignore_ascii_case("groups")).unwrap_or("groups".into()));
    let creates = change.is_some_and(|change| change.create);
    let mut changed = GroupChanged::default();
    match (groups.get(name), change) {
        (None, _)
            if provisioned(view).any(|it| it == name)
                || view.users().any(|user| user.access.groups.iter().any(|it| it == name)) =>
        {
            return Err(OperationError::conflict(format!("{name} comes from an identity provider: change it there")));
        }
        (Some(_), _) if creates => {
            return Err(OperationError::conflict(format!("{name} already exists: add members to it")));
        }
        (Some(group), None) => group.remove(),
        (group, Some(change)) if creates || group.is_some() => {
            changed = change.apply(view, &groups.array_value_or_set(name))?;
        }
        _ => return Err(OperationError::not_found(format!("there is no {name}: see \"quorumscale groups list\""))),
    }
    let mut text = root.to_string();
    // The exact text of an earlier version would bring back the users that its names meant then.
    while changes_meanings(view, &text) {
        text.push('\n');
    }
    Ok((text, changed))
}

/// Returns true if saving a text would bring back what its names meant in an earlier version.
pub(crate) fn changes_meanings(view: &View, text: &str) -> bool {
    let saved = policy_names::for_text(view, text);
    let meant = |state: &View, name: &str| user_meant_by(state, name).map(|user| user.id);
    policy_names::differing(view, &saved)
        .iter()
        .any(|name| name.starts_with(AppName::PREFIX) || meant(view, name) != meant(&saved, name))
}

impl GroupChange {
    fn apply(&self, view: &View, list: &CstArray) -> Result<GroupChanged, OperationError> {
        // One user can be listed under several names.
        let member = |user: Option<&User>, text: &str| user.map_or(text.into(), |user| format!("ID {}", user.id));
        let entries: Vec<_> = list
            .elements()
            .into_iter()
            .map(|it| (it.as_string_lit().and_then(|it| it.decoded_value().ok()).unwrap_or_default(), it))
            .collect();
        let mut listed: BTreeSet<String> =
            entries.iter().map(|(text, _)| member(user_meant_by(view, text), text)).collect();
        let (mut removed, mut changed) = (BTreeSet::new(), GroupChanged::default());
        for text in &self.remove {
            // An entry that is given as the policy spells it can mean someone other than the name's holder.
            let is_entry = entries.iter().any(|(entry, _)| entry == text);
            let user = if is_entry { user_meant_by(view, text) } else { find_existing(view, text)? };
            if listed.contains(&member(user, text)) {
                removed.insert(member(user, text));
                changed.removed.push(text.clone());
            }
        }
        for (text, element) in entries {
            let entry = member(user_meant_by(view, &text), &text);
            if removed.contains(&entry) {
                element.remove();
            }
        }
        for text in self.add.iter().map(|text| entered_email(text)) {
            let text = &text;
            let unknown = || {
                OperationError::not_found(format!("no single user is named {text:?}: see \"quorumscale users list\""))
            };
            let is_bound = || {
                OperationError::conflict(format!(
                    "{text:?} refers to another user in the policy: see \"quorumscale policy namesakes\""
                ))
            };
            let user = find_existing(view, text)?;
            let entry = match user {
                Some(user) => entry_for(view, user).ok_or_else(is_bound)?,
                None if user_meant_by(view, text).is_some() => return Err(is_bound()),
                None => quorumscale_util::email::is_address(text).then(|| text.clone()).ok_or_else(unknown)?,
            };
            if listed.insert(member(user, text)) {
                list.append(entry.into());
                changed.added.push(text.clone());
            }
        }
        Ok(changed)
    }
}

/// Returns a name that means only this user in a policy.
pub(crate) fn entry_for(view: &View, user: &User) -> Option<String> {
    let is_unique = |name: &&String| user_meant_by(view, name).is_some_and(|found| found.id == user.id);
    // At a provider, someone else can choose the same name later.
    let name = [&user.email]
        .into_iter()
        .chain(user.provider_id.is_empty().then_some(&user.name))
        .chain([&user.provider_id])
        .find(is_unique)?;
    Some(if name.contains('@') { name.clone() } else { format!("{name}@") })
}
