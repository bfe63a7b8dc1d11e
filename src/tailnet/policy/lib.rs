//! The access policy: which nodes see each other, which traffic is allowed, and who owns each tag.
//!
//! This crate is pure, like `quorumscale_state`. Each replica compiles the replicated text for itself, in these steps:
//!
//! | Step | Modules |
//! |---|---|
//! | Parse the text into a [`Policy`] | `hujson`, `parse/`, `layout`; `document_rules` for rules, `alias` for names |
//! | Validate a submitted policy, and report all errors and warnings | `check`, `diagnostics`, `spelling` |
//! | Copy the users, authorized nodes and services from the state | `tailnet` |
//! | Express the rules as selectors, which are yes-or-no properties of a node | `program`, `selector` |
//! | Group the nodes with the same selectors into classes | `classes`, `user_index`, `source` |
//! | Match the services against the rules | `services` |
//! | Render each class's packet filter, SSH rules and attributes | `wire_filter`, `wire_ssh`, `attrs` |
//! | Answer queries about a node ([`PolicyView`]) | `view`, `peer_visibility`, `peer_access`, `auto_approvers` |
//! | Follow the state, and find the nodes that a change affects | `compiled_policies`, `diff` |
//!
//! `users`, `ipset`, `posture`, `attr_config`, `ssh`, `recording`, `funnel`, `apps`, `app_connectors` and
//! `network_options` hold individual language features. [`sharing`] evaluates the access between tailnets.
//!
//! Three tools use the same steps: `policy_tests` runs a policy's own tests, [`comparison`] reports who gains and loses
//! access under a new policy, and [`explain`] finds the rule behind a decision. The test-only `reference/` evaluates a
//! policy node by node, and `corpus` compares our results with captures from Tailscale.
//!
//! Groups from an identity provider are stored with each user as `group:NAME@PROVIDER`. The overview in
//! `src/features/oidc/lib.rs` follows them from the token to a rule.
//!
//! Two limits protect a replica from expensive input: `parse` limits the expanded size of a new policy, and a
//! [`Budget`] limits the work of each check, comparison and explanation. Neither applies to loading a stored policy.
//!
//! # Design
//!
//! The state stores the policy's text, and each replica compiles it once for all of its streams. Nodes that match the
//! same selectors (owner, tag, address or route) form a *class*, and the policy treats all nodes in a class
//! identically. Peer visibility, packet filters and SSH rules are computed per class. A node that joins a class only
//! adds its addresses to the rules that have the class as a source. New tags, routes, user names and classes are
//! handled without looking at other nodes. When the policy changes, classes whose nodes are still grouped together keep
//! their IDs and share their data with the previous policy (`src/tailnet/policy/classes/reclassify.rs`).
//!
//! A service is matched against the same selectors as a node (`src/tailnet/policy/services.rs`), but its hosts don't
//! get those selectors, so a rule for a service never opens a host's own addresses. A host's class records only the
//! sources that may use its services, which makes the host their peer. The rules for the services' addresses are
//! rendered for each host. A failover doesn't change the evaluated policy, and other changes to a service reclassify
//! only its hosts.
//!
//! `policy::ViewDiff` also works per class. It computes which peers appeared or disappeared between two states, and
//! which nodes' rules changed. Only the affected streams are woken. A new policy wakes all streams, starting with those
//! whose peers or packet filters differ. Each message reflects a single policy: if a stream reads a state whose rules
//! are newer than the changes in its mailbox, the stream checks all of its peers again. Tests compare the class-based
//! evaluation with a simple node-by-node implementation (`src/tailnet/policy/reference`) on random policies and
//! changes.
//!
//! Policy decisions about a write, such as whether a user may apply a tag, are made on the replica that proposes the
//! write. The command records the policy version that the decision was based on. If the policy has changed by the time
//! the command is applied, the command is refused as stale and the replica evaluates the new policy.

#![forbid(unsafe_code)]

mod alias;
mod app_connectors;
mod apps;
mod attr_config;
mod attrs;
mod auto_approvers;
mod bit_set;
mod budget;
mod check;
mod classes;
pub mod client_messages;
pub mod comparison;
mod compiled_policies;
#[cfg(test)]
mod corpus;
#[cfg(test)]
mod custom_attribute_tests;
#[cfg(test)]
mod diagnostic_tests;
mod diagnostics;
mod diff;
mod dns_profiles;
mod document_rules;
mod errors;
pub mod explain;
mod funnel;
mod hujson;
mod ipset;
#[cfg(test)]
mod language_tests;
mod layout;
#[cfg(test)]
mod limit_tests;
mod membership;
mod mentions;
#[cfg(test)]
mod namesake_tests;
mod network_options;
#[cfg(test)]
mod opening_tests;
mod parse;
mod peer_access;
mod peer_visibility;
mod policy_tests;
mod posture;
mod prefix_map;
mod program;
mod ranges;
mod reachability;
mod recording;
#[cfg(test)]
mod reference;
pub mod regional;
mod routes;
mod selector;
mod selector_set;
#[cfg(test)]
mod service_tests;
mod services;
pub mod sharing;
mod source;
mod spelling;
mod ssh;
mod ssh_forwarding;
mod tailnet;
#[cfg(test)]
mod tailscale_syntax_tests;
#[cfg(test)]
mod tests;
mod user_index;
mod users;
#[cfg(test)]
mod variation_tests;
mod view;
mod visible_groups;
mod wire_filter;
mod wire_ssh;

pub use apps::{AppDenied, destination as app_destination};
pub use attr_config::{AttributeDenied, AttributeType};
pub use attrs::{Attributes, DISABLE_HYBRID};
pub use budget::{Budget, Cancellation};
pub use check::{Diagnosis, namesake_warning};
pub use compiled_policies::CompiledPolicies;
pub use diagnostics::Diagnostic;
pub use diff::{ClassDiff, ViewDiff};
pub use explain::connection::{Connection, Receiver};
pub use funnel::{FunnelDenied, FunnelTarget};
pub use mentions::mentions;
pub use network_options::NetworkOptions;
pub use peer_visibility::PeerVisibility;
pub use posture::{PUBLIC_ADDRESS, reported_attributes};
pub use recording::{
    NO_RECORDER_ADDRESS, NO_RECORDER_MESSAGE, RECORDER_PORT, RecorderAction, RuleRecording, SessionRecording,
};
pub use source::SourceList;
pub use ssh::{NO_RECORDER_URL, SshAnswer};
pub use ssh_forwarding::Forwarding;
pub use users::user_meant_by;
pub use view::{PolicyView, RulesId, ViewerClass};
pub use wire_filter::{IngressAccess, PacketFilter};

use alias::Names;
use attr_config::AttrConfig;
use document_rules::{Approvers, NodeAttr, PolicyTest, Rule, SshRule, SshTest};
use quorumscale_state::{PostureName, State, Tag, UserId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use users::UserToken;

/// A parsed, valid policy. The default policy has no rules, so it allows all traffic, and defines no tags.
#[derive(Clone, Debug, Default)]
pub struct Policy {
    layout: Arc<layout::Layout>,
    names: Arc<Names>,
    tag_owners: BTreeMap<Tag, Vec<TagGranter>>,
    /// `None` if the policy has neither `acls` nor `grants`, which allows all traffic.
    rules: Option<Vec<Rule>>,
    /// The grants among `rules` that name applications.
    apps: Arc<apps::AppGrants>,
    ssh: Vec<SshRule>,
    attrs: Vec<NodeAttr>,
    approvers: Option<Approvers>,
    tests: Vec<PolicyTest>,
    ssh_tests: Vec<SshTest>,
    randomize_client_port: bool,
    disable_ipv4: bool,
    options: Arc<NetworkOptions>,

    /// Whether a posture tests `ip:publicAddress`.
    tests_public_address: bool,
    /// Whether any node may see the groups of users.
    shows_groups: bool,
    warnings: Vec<Diagnostic>,
    /// Whether any rule has a source posture.
    has_postures: bool,
    /// The custom attributes that postures test. Changes to other attributes don't affect any node's class.
    tested_attributes: BTreeMap<PostureName, AttrConfig>,
    /// The expanded size in entries (see `parse::expansion`).
    size: usize,
    /// Hides all nodes from each other. Set when the stored policy cannot be parsed.
    closed: bool,
}

/// The maximum size of a policy, in bytes. Every replica stores and parses the text.
pub const MAX_TEXT: usize = 4 << 20;

/// Returns whether `text` is a valid identity provider name for `group:NAME@PROVIDER`.
pub fn is_provider_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
}

/// An owner in `tagOwners`, who may assign the tag to nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
enum TagGranter {
    User(UserToken),
    Group(String),
    /// The owners of another tag.
    Tag(Tag),
    /// `autogroup:member`: every user.
    Member,
    /// A role autogroup, such as `autogroup:admin`.
    Role(String),
}

/// An invalid policy. The message lists one error per line, with its line and column if they are known.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct PolicyError(pub String);

/// The prefix of errors in the text itself, as opposed to failed tests and exceeded budgets.
const INVALID: &str = "parsing policy: ";

impl PolicyError {
    fn new(description: String) -> Self {
        Self(format!("{INVALID}{description}"))
    }

    /// Returns the reason if the text is not a valid policy, unless it is a HuJSON syntax error.
    pub fn invalid_content(&self) -> Option<&str> {
        self.0.strip_prefix(INVALID).filter(|reason| !reason.starts_with(hujson::SYNTAX_ERROR))
    }
}

impl Policy {
    /// Returns whether `groups` defines the group.
    pub fn defines_group(&self, name: &str) -> bool {
        self.names.groups.contains_key(name)
    }

    /// Returns whether `tagOwners` defines the tag.
    pub fn defines_tag(&self, tag: &Tag) -> bool {
        self.tag_owners.contains_key(tag)
    }

    /// Returns all tags that a holder of the tags in `held` may assign, in time that is linear in `tagOwners`.
    pub fn tags_owned_by(&self, held: &BTreeSet<Tag>) -> BTreeSet<Tag> {
        let mut owned_by: BTreeMap<&Tag, Vec<&Tag>> = BTreeMap::new();
        for (tag, owners) in &self.tag_owners {
            for owner in owners {
                if let TagGranter::Tag(owner) = owner {
                    owned_by.entry(owner).or_default().push(tag);
                }
            }
        }
        let (mut owned, mut todo) = (BTreeSet::new(), Vec::from_iter(held));
        while let Some(tag) = todo.pop() {
            owned.insert(tag.clone());
            todo.extend(owned_by.remove(tag).unwrap_or_default());
        }
        owned
    }

    /// Returns whether `tagOwners` allows the user to assign the tag to a node.
    pub fn may_own(&self, state: &State, user: UserId, tag: &Tag) -> bool {
        let Some(access) = state.user(user).map(|user| &user.access) else { return false };
        let is_user = |token: &UserToken| token.resolve(state).is_some_and(|named| named.id == user);
        // Tag ownership can be cyclic, so visit each tag only once.
        let (mut seen, mut todo) = (BTreeSet::from([tag]), vec![tag]);
        let mut seen_groups = BTreeSet::new();
        while let Some(tag) = todo.pop() {
            for owner in self.tag_owners.get(tag).into_iter().flatten() {
                let owns = match owner {
                    TagGranter::User(token) => is_user(token),
                    TagGranter::Member => true,
                    TagGranter::Role(role) => alias::autogroups_of(access.role).contains(&role.as_str()),
                    TagGranter::Group(group) => match self.names.groups.get(group) {
                        // A temporary member doesn't count, because the node would keep the tag afterward.
                        Some(members) => seen_groups.insert(group) && members.iter().any(is_user),
                        None => access.groups.contains(group),
                    },
                    TagGranter::Tag(other) => {
                        if seen.insert(other) {
                            todo.push(other);
                        }
                        false
                    }
                };
                if owns {
                    return true;
                }
            }
        }
        false
    }

    /// Returns whether a holder of the tags in `held` may assign `tag`. This is the case if `held` contains it, or if
    /// one of the held tags owns it, directly or through other tags.
    pub fn may_tags_own(&self, held: &BTreeSet<Tag>, tag: &Tag) -> bool {
        let (mut seen, mut todo) = (BTreeSet::from([tag]), vec![tag]);
        while let Some(tag) = todo.pop() {
            if held.contains(tag) {
                return true;
            }
            for owner in self.tag_owners.get(tag).into_iter().flatten() {
                if let TagGranter::Tag(other) = owner
                    && seen.insert(other)
                {
                    todo.push(other);
                }
            }
        }
        false
    }

    /// Rejects a policy that contains only whitespace and comments. [`Policy::parse`] treats it as allowing all
    /// traffic, but an empty file that replaces an active policy is most likely a mistake.
    pub fn refuse_empty(text: &str) -> Result<(), PolicyError> {
        match hujson::Document::read(&quorumscale_util::hujson::normalize(text))?.root {
            Some(_) => Ok(()),
            None => Err(PolicyError::new("the policy is empty; to allow all traffic, add a rule for \"*\"".into())),
        }
    }

    /// Returns whether the policy has `tests` or `sshTests`.
    pub fn has_tests(&self) -> bool {
        !self.tests.is_empty() || !self.ssh_tests.is_empty()
    }

    /// Returns whether any rule has a source posture.
    fn uses_postures(&self) -> bool {
        self.has_postures
    }

    /// Returns whether both policies read the same posture attributes from a node.
    fn reads_same_attributes(&self, other: &Self) -> bool {
        self.has_postures == other.has_postures
            && self.tests_public_address == other.tests_public_address
            && self.tested_attributes == other.tested_attributes
    }

    /// Returns a policy that hides all nodes from each other and defines no tags.
    fn closed() -> Self {
        Self { closed: true, ..Self::default() }
    }
}

#[cfg(test)]
mod fuzz_tests;
