//! Binds each name in the policy to the first user, service or application that it matches, so that a namesake gets none
//! of its rules.
//!
//! A binding follows renames and merges, and outlasts a deletion, so a restore from the trash needs nothing. It ends
//! when an admin rebinds the name or removes it from the policy. It is then kept for as long as the policy's history,
//! because saving an earlier text again also restores the meaning of its names.
//!
//! A user who may have chosen a name to get its rules is a namesake too, until an admin rebinds the name.
//!
//! An address in the policy is bound in the same way, which keeps it from being allocated again.
//!
//! | Module | Contents |
//! |---|---|
//! | `scan` | finds the names in a policy's text |
//! | `follow` | creates and moves bindings after each command |
//! | `namesakes` | lists the users and services that a binding excludes, and rebinds a name |

pub(crate) mod follow;
mod namesakes;
mod scan;

pub use namesakes::{Namesake, Rebind, holder_of, namesake, namesakes};
pub use scan::{TooManyNames, check_count};

use crate::apps::App;
use crate::index::Indexes;
use crate::ordered::OrdSet;
use crate::table::{PolicyNames, Table};
use crate::{PolicyText, Service, ServiceName, State, Time, User, UserId, changed_keys::ChangedKeys};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

/// The target of a name whose only holder may have chosen it. No user has this ID.
const NO_ONE: Target = Target::User(UserId(0));

/// The meanings of one name. The row's key is the result of [`user_key`], an address, or the name
/// of a service or an application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Binding {
    /// `None` if the active policy doesn't have the name, or it has not matched since it was added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    current: Option<Target>,
    /// The earlier targets, oldest first, each with the last version of the policy that it applied to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    earlier: Vec<(u64, Target)>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Target {
    User(UserId),
    /// Services have no ID, but keep their creation time through renames and the trash.
    Service {
        name: ServiceName,
        created: Time,
    },
    Address,
    App(u64),
}

impl Target {
    fn user(&self) -> Option<UserId> {
        if let Self::User(id) = self { Some(*id) } else { None }
    }

    fn service(service: &Service) -> Self {
        Self::Service { name: service.name.clone(), created: service.created }
    }
}

impl Binding {
    /// Returns the target under an earlier version of the policy.
    fn at(&self, version: u64) -> Option<&Target> {
        self.earlier.iter().find(|(last, _)| *last >= version).map(|(_, target)| target).or(self.current.as_ref())
    }

    fn targets_mut(&mut self) -> impl Iterator<Item = &mut Target> {
        self.current.iter_mut().chain(self.earlier.iter_mut().map(|(_, target)| target))
    }

    fn targets(&self) -> impl Iterator<Item = &Target> {
        self.current.iter().chain(self.earlier.iter().map(|(_, target)| target))
    }

    pub(crate) fn users(&self) -> Vec<UserId> {
        self.targets().filter_map(Target::user).collect()
    }
}

/// How a name in a policy matches a user, from weakest to strongest. Only the strongest matches count, so a login
/// cannot create ambiguity for a name that an admin or a verified address has already given to someone else.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Match {
    /// The name of a provider's user. A login stores a name with an `@` only if the provider vouches for it.
    ProviderName,
    ProviderEmail,
    /// The name or address of a user that an admin created.
    Local,
    /// The issuer and subject.
    Identity,
    Bound,
}

impl Match {
    /// Rates a name without its trailing `@`, regardless of bindings.
    pub fn of(text: &str, name: &str, email: &str, provider_id: &str) -> Option<Self> {
        let is_email = !email.is_empty() && email.eq_ignore_ascii_case(text);
        if provider_id.is_empty() {
            (is_email || name == text).then_some(Self::Local)
        } else if provider_id == text {
            Some(Self::Identity)
        } else if is_email {
            Some(Self::ProviderEmail)
        } else {
            (name == text).then_some(Self::ProviderName)
        }
    }

    pub fn of_user(text: &str, user: &User) -> Option<Self> {
        Self::of(text, &user.name, &user.email, &user.provider_id)
    }
}

/// Returns the key for a user name without its trailing `@`. Email addresses are case-insensitive.
pub fn user_key(name: &str) -> String {
    if name.contains('@') { name.to_ascii_lowercase() } else { format!("{name}@") }
}

/// Removes the `@` that marks a name as a user's.
pub fn bare(name: &str) -> &str {
    name.strip_suffix('@').unwrap_or(name)
}

/// Returns the texts by which a policy can name a user.
fn labels(user: &User) -> impl Iterator<Item = &str> {
    [&user.name, &user.email, &user.provider_id].into_iter().map(String::as_str).filter(|label| !label.is_empty())
}

fn target<'s>(state: &'s State, key: &str) -> Option<&'s Target> {
    state.tables.policy_names.get(key)?.current.as_ref()
}

fn keys_of(state: &State, target: Target) -> impl Iterator<Item = &str> {
    let all = state.indexes.features.policy_names.by_target.range((target.clone(), String::new())..);
    all.take_while(move |(other, _)| *other == target).map(|(_, key)| key.as_str())
}

/// Returns the user that a name without its trailing `@` is bound to. That user may have been deleted.
pub fn bound_user(state: &State, name: &str) -> Option<UserId> {
    if state.tables.policy_names.is_empty() {
        return None;
    }
    target(state, &user_key(name))?.user()
}

/// Returns true if the policy has rules for a name without its trailing `@`, and no user has matched it yet.
pub(crate) fn awaits_user(state: &State, name: &str) -> bool {
    let key = user_key(name);
    state.has_current_rules() && in_policy(state).users.contains_key(&key) && target(state, &key).is_none()
}

/// Returns the names that are bound to a user who no longer has them, without their trailing `@`.
pub fn former_names<'s>(state: &'s State, user: &'s User) -> impl Iterator<Item = &'s str> {
    keys_of(state, Target::User(user.id)).map(bare).filter(|name| Match::of_user(name, user).is_none())
}

/// Returns a user's own names that are bound to someone else.
pub fn foreign_names<'u>(state: &'u State, user: &'u User) -> impl Iterator<Item = &'u str> {
    labels(user).filter(|label| bound_user(state, label).is_some_and(|id| id != user.id))
}

/// Returns the names by which the policy refers to a service.
pub fn of_service(state: &State, service: &Service) -> Vec<ServiceName> {
    let bound = keys_of(state, Target::service(service)).filter_map(|key| key.parse().ok());
    bound.chain(target(state, service.name.as_str()).is_none().then(|| service.name.clone())).collect()
}

/// Returns the current or last name of the service that a name is bound to.
pub fn bound_service<'s>(state: &'s State, name: &str) -> Option<&'s ServiceName> {
    if let Target::Service { name, .. } = target(state, name)? { Some(name) } else { None }
}

/// Returns false if the policy's rules for an application's name belong to a deleted application.
pub fn means_app(state: &State, app: &App) -> bool {
    target(state, app.name.as_str()).is_none_or(|target| *target == Target::App(app.id))
}

/// Returns true if the policy has rules for whichever node or service had this address.
pub(crate) fn holds_address(state: &State, address: IpAddr) -> bool {
    !state.tables.policy_names.is_empty() && target(state, &address.to_string()).is_some()
}

/// Like [`holds_address`], but includes the earlier versions of the policy.
pub(crate) fn has_held_address(state: &State, address: IpAddr) -> bool {
    !state.tables.policy_names.is_empty() && state.tables.policy_names.contains_key(&address.to_string())
}

/// Returns the names whose bindings differ between two states.
pub fn differing(state: &State, other: &State) -> Vec<String> {
    state.tables.policy_names.changed_keys(&other.tables.policy_names)
}

/// Returns the latest earlier version of the policy that has this text.
fn version_of(state: &State, text: &str) -> Option<u64> {
    state.tables.policy_history.values().rev().find(|policy| policy.text == text).map(|policy| policy.version)
}

/// Returns a state in which the names mean what they would if `text` were saved. It is only for evaluating that text.
pub fn for_text<'s>(state: &'s State, text: &str) -> Cow<'s, State> {
    let mut result = Cow::Borrowed(state);
    let is_active = state.policy().is_some_and(|policy| policy.text == text);
    let Some(version) = version_of(state, text).filter(|_| !is_active) else { return result };
    for (key, binding) in state.tables.policy_names.iter().filter(|(_, it)| it.at(version) != it.current.as_ref()) {
        let restored = Binding { current: binding.at(version).cloned(), earlier: Vec::new() };
        PolicyNames::replace(result.to_mut(), key.clone(), Some(binding), Some(Arc::new(restored)));
    }
    result
}

#[derive(Clone, Debug, Default)]
pub(crate) struct NameIndex {
    by_target: OrdSet<(Target, String)>,
    /// The names in the active policy, which are found on first use.
    in_policy: Arc<OnceLock<scan::Names>>,
}

fn in_policy(state: &State) -> &scan::Names {
    let scan = || scan::Names::of(state.policy().map_or("", |policy| &policy.text));
    state.indexes.features.policy_names.in_policy.get_or_init(scan)
}

/// Returns the keys of `tagOwners` in a state's policy, as the rules of `current` read it. The text is scanned only if
/// its names have not been found yet.
pub(crate) fn defined_tags<'s>(state: &'s State, current: &State) -> Cow<'s, BTreeSet<String>> {
    match state.indexes.features.policy_names.in_policy.get().filter(|_| current.has_current_rules()) {
        Some(names) => Cow::Borrowed(&names.defined_tags),
        None => {
            let text = crate::policy::readable(current, state.policy().map_or("", |policy| &policy.text));
            Cow::Owned(scan::defined_tags(&text))
        }
    }
}

pub(crate) fn reindex(ix: &mut Indexes, key: &str, old: Option<&Binding>, new: Option<&Binding>) {
    let entry = |binding: Option<&Binding>| Some((binding?.current.clone()?, key.to_owned()));
    entry(old).inspect(|old| _ = ix.features.policy_names.by_target.remove(old));
    ix.features.policy_names.by_target.extend(entry(new));
}

pub(crate) fn reindex_policy(ix: &mut Indexes, (): &(), _: Option<&PolicyText>, _: Option<&PolicyText>) {
    ix.features.policy_names.in_policy = Arc::default();
}
