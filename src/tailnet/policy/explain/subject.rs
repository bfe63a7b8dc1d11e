//! Resolves the names in a query to nodes and addresses.

use super::super::alias::{Alias, AliasError, InvalidAlias};
use super::super::budget::OverBudget;
use super::super::ipset::AddressSet;
use super::super::membership::Membership;
use super::super::ranges::Range;
use super::super::tailnet::{Device, is_subject};
use super::super::users::UserToken;
use super::{ExplainError, Explainer, MAX_NEAR_MISSES, few};
use quorumscale_state::lookup::UserLookupError;
use quorumscale_state::{Node, NodeAccess, Owner, State, User, UserId, policy_names};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use std::net::IpAddr;

/// An endpoint of a connection.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct End {
    pub ip: String,
    /// The node or service that has the address, or the node that routes to it.
    pub node: String,
    /// The node's user, or the tags of the node or service.
    pub owner: String,
}

/// A set of queried addresses and the node that filters their traffic, which is either their owner or a router.
#[derive(Clone, Debug)]
pub(super) struct Subject {
    pub ips: Vec<IpAddr>,
    /// `None` if no node has the addresses or routes to them.
    pub device: Option<Device>,
    /// Whether the node is only a router for the addresses.
    pub routed: bool,
}

impl Subject {
    pub fn own(device: &Device) -> Self {
        Self { ips: device.ips.clone(), device: Some(device.clone()), routed: false }
    }

    pub fn show(&self, explainer: &Explainer, ip: Option<IpAddr>) -> End {
        let ip = ip.or(self.ips.first().copied()).map_or_else(String::new, |ip| ip.to_string());
        let Some(device) = &self.device else { return End { ip, node: String::new(), owner: String::new() } };
        if let Some(service) = explainer.service.as_ref().filter(|service| service.hosts.contains(&device.id)) {
            let tags = owner(explainer.state, &Owner::Tags(service.tags.clone()));
            return End { ip, node: service.name.to_string(), owner: tags };
        }
        let name = match explainer.state.node(device.id) {
            Some(node) => node.given_name.clone(),
            None => "(no node yet)".into(),
        };
        let node = if self.routed { format!("behind {name}") } else { name };
        End { ip, node, owner: owner(explainer.state, &device.owner) }
    }
}

/// Formats an owner as a user name or a list of tags.
pub(super) fn owner(state: &State, owner: &Owner) -> String {
    match owner {
        Owner::User(id) => state.user(*id).map_or_else(|| format!("user {id}"), |user| user.name.clone()),
        Owner::Tags(tags) => tags.iter().map(ToString::to_string).collect::<Vec<_>>().join(","),
    }
}

impl Explainer<'_> {
    /// Resolves a node's name, ID or address, a user, or a policy alias. Users and tags that have no nodes get a
    /// placeholder. Nodes without access are omitted, with a note.
    pub fn subjects(&self, text: &str, notes: &mut Vec<String>) -> Result<Vec<Subject>, ExplainError> {
        let earlier_notes = notes.len();
        let subjects = self.resolve(text, notes)?;
        if subjects.is_empty() && notes.len() == earlier_notes {
            notes.push(format!("{text:?} does not include any user or node that has access"));
        }
        let mut users = subjects.iter().filter_map(|it| self.state.user(it.device.as_ref()?.user()?));
        if users.all(|user| policy_names::foreign_names(self.state, user).next().is_none()) {
            return Ok(subjects);
        }
        let is_asked = |user| subjects.iter().filter_map(|it| it.device.as_ref()).any(|it| it.user() == Some(user));
        let namesakes = policy_names::namesakes(self.state).into_iter().filter(|it| it.user.is_some_and(is_asked));
        let warnings = namesakes.take(MAX_NEAR_MISSES).map(|it| crate::namesake_warning(&it));
        notes.extend(warnings.filter(|note| !notes.contains(note)).collect::<Vec<_>>());
        Ok(subjects)
    }

    /// Like [`Explainer::subjects`], but also accepts a service, and selects it.
    pub fn destinations(&mut self, text: &str, notes: &mut Vec<String>) -> Result<Vec<Subject>, ExplainError> {
        let Some(service) = self.service_subject(text)? else { return self.subjects(text, notes) };
        notes.extend(self.service.as_ref().and_then(|service| self.service_note(&service.name)));
        Ok(vec![service])
    }

    fn resolve(&self, text: &str, notes: &mut Vec<String>) -> Result<Vec<Subject>, ExplainError> {
        let address = text.trim_matches(['[', ']']).parse::<IpAddr>();
        if let Some(reason) =
            self.state.find_node(text).filter(|_| address.is_err()).and_then(|node| self.no_access(node))
        {
            return Err(ExplainError::Question(reason));
        }
        if let Ok(ip) = address {
            return self.address(ip);
        }
        if let Some(node) = self.state.find_node(text) {
            return Ok(Vec::from_iter(is_subject(self.state, node).then(|| Subject::own(&self.device(node)))));
        }
        match self.policy.names.alias(text) {
            Ok(Alias::Net(net) | Alias::Host(_, net)) => {
                if net.prefix_len() == net.max_prefix_len() {
                    return self.address(net.addr());
                }
                let text = format!("{text:?} is a prefix ({net}); specify a single address in it");
                return Err(ExplainError::Question(text));
            }
            // A question is about whoever has the name now.
            Ok(Alias::User(token)) => {
                let user = unique_user(self.state, text, &token)?.or_else(|| Some(token.resolve(self.state)?.id));
                let user = user.ok_or_else(|| unknown_user(text))?;
                return Ok(self.owned(|owner| *owner == Owner::User(user), notes));
            }
            Ok(alias @ (Alias::Group(_) | Alias::UsersOf(_) | Alias::Tag(_) | Alias::Member | Alias::Tagged)) => {
                return Ok(self.named(alias, notes));
            }
            Err(AliasError::Invalid(InvalidAlias::Service(_))) => {
                return Err(ExplainError::Question(format!(
                    "{text:?} is a service, which can only be the destination of network traffic; specify a node"
                )));
            }
            _ => {}
        }
        match find_user(self.state, text)? {
            Some(user) => Ok(self.owned(|owner| *owner == Owner::User(user.id), notes)),
            None => Err(ExplainError::Question(format!(
                "{text:?} does not match any node (by name, ID or address), user, tag, group or host; see \
                 \"nodes list\", \"users list\" and \"policy get\""
            ))),
        }
    }

    /// Returns why a node has no access regardless of the policy, and how to restore it.
    pub fn no_access(&self, node: &Node) -> Option<String> {
        let reason = match self.state.node_access(node, self.state.clock()) {
            _ if node.ingress => "it is a Funnel ingress, which only forwards public connections".into(),
            NodeAccess::Granted if self.state.is_locked_out(node.id) => {
                "it needs a tailnet lock signature; run \"lock status\"".into()
            }
            NodeAccess::Granted => return None,
            NodeAccess::AwaitingApproval => format!("it is awaiting approval; run \"nodes approve -i {}\"", node.id),
            NodeAccess::Expired => "its key has expired; log in again on the node".into(),
            NodeAccess::UserDisabled => {
                format!("its user {} is disabled; see \"users list\"", owner(self.state, &node.owner))
            }
        };
        Some(format!("{} has no access, regardless of the policy: {reason}", node.given_name))
    }

    pub fn has_access(&self, device: &Device) -> bool {
        self.state.node(device.id).is_some_and(|node| self.state.node_access(node, self.state.clock()).is_granted())
            && !self.state.is_locked_out(device.id)
    }

    fn named(&self, alias: Alias, notes: &mut Vec<String>) -> Vec<Subject> {
        let membership = Membership::new(std::iter::once(alias.clone()), &self.policy.names, &self.users);
        let includes = membership.includes(&alias);
        // Resolving a user's names is slow, so it is not repeated for each node.
        let users: HashSet<UserId> = match alias {
            Alias::Tag(_) | Alias::Tagged => HashSet::new(),
            _ => {
                let ids = self.users.iter().map(|user| user.id);
                ids.filter(|id| includes(&membership.of_owner(&Owner::User(*id)))).collect()
            }
        };
        let is_owner = |owner: &Owner| match owner {
            Owner::User(user) => users.contains(user),
            Owner::Tags(_) => includes(&membership.of_owner(owner)),
        };
        self.owned(is_owner, notes)
    }

    fn owned(&self, is_owner: impl Fn(&Owner) -> bool, notes: &mut Vec<String>) -> Vec<Subject> {
        let mut excluded = self.state.nodes().filter_map(|node| self.no_access(node).filter(|_| is_owner(&node.owner)));
        let listed: Vec<String> = excluded.by_ref().take(MAX_NEAR_MISSES).collect();
        let more =
            Some(excluded.count()).filter(|more| *more > 0).map(|more| format!("{more} more nodes have no access"));
        let new: Vec<String> = listed.into_iter().chain(more).filter(|note| !notes.contains(note)).collect();
        notes.extend(new);
        let is_match = |device: &Device| is_owner(&device.owner);
        let devices = self.tailnet().devices.iter().filter(|device| is_match(device) && self.has_access(device));
        let matching: Vec<Subject> = devices.map(Subject::own).collect();
        if !matching.is_empty() {
            return matching;
        }
        let new = self.tailnet().placeholders(self.policy.tag_owners.keys()).into_iter();
        // A disabled user cannot add a node.
        let disabled = |device: &Device| self.state.user(device.user()?).filter(|user| user.is_disabled());
        let (barred, possible): (Vec<Device>, Vec<Device>) =
            new.filter(|device| is_match(device)).partition(|device| disabled(device).is_some());
        notes.extend(barred.iter().filter_map(disabled).take(MAX_NEAR_MISSES).map(|user| {
            format!("{} has no access, regardless of the policy: the user is disabled; see \"users list\"", user.name)
        }));
        possible.iter().map(Subject::own).collect()
    }

    /// Resolves an address to the nodes that filter its traffic: its own node if there is one, then the routers with
    /// the longest matching prefix, and finally the exit nodes.
    fn address(&self, ip: IpAddr) -> Result<Vec<Subject>, ExplainError> {
        if let Some(reason) = self.state.node_by_ip(ip).and_then(|node| self.no_access(node)) {
            return Err(ExplainError::Question(reason));
        }
        let subject = |device: Option<&Device>, routed| Subject { ips: vec![ip], device: device.cloned(), routed };
        if let Some(node) = self.state.node_by_ip(ip).filter(|node| is_subject(self.state, node)) {
            return Ok(vec![subject(Some(&self.device(node)), false)]);
        }
        let all = self.routers();
        let devices = || all.iter().filter(|device| self.has_access(device));
        let length = |device: &Device| {
            let matching = device.routes.iter().filter(|route| route.contains(&ip));
            matching.map(ipnet::IpNet::prefix_len).max()
        };
        let longest = devices().filter_map(length).max();
        let mut routers: Vec<&Device> =
            devices().filter(|device| longest.is_some() && length(device) == longest).collect();
        if routers.is_empty() {
            routers = devices().filter(|device| device.exit).collect();
        }
        Ok(match routers.is_empty() {
            true => vec![subject(None, false)],
            false => routers.into_iter().map(|device| subject(Some(device), true)).collect(),
        })
    }

    /// Returns the nodes of these endpoints and the routers for their addresses, with only the routes to those.
    pub fn devices_of(&self, endpoints: &[&[Subject]]) -> Result<Vec<Device>, OverBudget> {
        self.devices_among(&self.routers(), endpoints)
    }

    /// Like [`Explainer::devices_of`], but looks for routers only among `known`.
    pub fn devices_among(&self, known: &[Device], endpoints: &[&[Subject]]) -> Result<Vec<Device>, OverBudget> {
        let subjects = || endpoints.iter().copied().flatten();
        let ips: AddressSet = subjects().flat_map(|subject| &subject.ips).map(|ip| Range::from(*ip)).collect();
        let ends = || subjects().filter_map(|subject| subject.device.as_ref());
        let routers = || known.iter().filter(|device| !device.routes.is_empty());
        let routes: usize = ends().chain(routers()).map(|device| device.routes.len()).sum();
        self.budget.spend(known.len() + routes * (2 + (1 + ips.len()).ilog2() as usize))?;
        let routers = routers().map(|router| router.narrowed(&ips)).filter(|router| !router.routes.is_empty());
        let mut devices: Vec<Device> = ends().map(|device| device.narrowed(&ips)).chain(routers).collect();
        devices.sort_by_key(|device| device.id);
        devices.dedup_by_key(|device| device.id);
        Ok(devices)
    }
}

/// Finds a user by name, email address or ID. Text with an `@` means what it would in a policy.
pub(super) fn find_user<'s>(state: &'s State, text: &str) -> Result<Option<&'s User>, ExplainError> {
    let in_policy = UserToken::parse(text).ok().map(|token| unique_user(state, text, &token)).transpose()?.flatten();
    match in_policy.and_then(|id| state.user(id)).map_or_else(|| state.find_user(text), Ok) {
        Ok(user) => Ok(Some(user)),
        Err(UserLookupError::Unknown(_)) => Ok(None),
        Err(error) => Err(ExplainError::Question(error.to_string())),
    }
}

/// Returns the user that a policy would select. Fails if several users match equally well.
fn unique_user(state: &State, text: &str, token: &UserToken) -> Result<Option<UserId>, ExplainError> {
    let candidates: Vec<&User> = token.candidates(state).collect();
    if candidates.len() < 2 {
        return Ok(candidates.first().map(|user| user.id));
    }
    if let Some(bound) = token.resolve(state) {
        return Ok(Some(bound.id));
    }
    let names: Vec<String> = candidates.iter().map(|user| format!("{} (ID {})", user.name, user.id)).collect();
    Err(ExplainError::Question(format!(
        "{text:?} is ambiguous, so in a policy it matches nobody: it could mean {}; use a name or an email address \
         that only one of them has",
        few(&names)
    )))
}

pub(super) fn unknown_user(text: &str) -> ExplainError {
    ExplainError::Question(format!("no user has the name, email address or ID {text:?}; see \"users list\""))
}
