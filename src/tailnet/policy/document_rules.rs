//! Parsed rules, before they are applied to a tailnet.

use super::alias::Alias;
use super::posture::{MachineAttributes, Postures};
use super::recording::Recording;
use super::users::UserToken;
use ipnet::{IpNet, Ipv4Net};
use quorumscale_state::Tag;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// An inclusive range of ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Ports {
    pub first: u16,
    pub last: u16,
}

impl Ports {
    pub const ALL: Self = Self { first: 0, last: u16::MAX };
}

/// One entry of `acls` or `grants`, or the access to the recorders of an SSH rule.
#[derive(Clone, Debug, Default)]
pub(super) struct Rule {
    /// The section name and the rule's zero-based index in it.
    pub number: (&'static str, usize),
    /// Shared by rules with the same `src`, so that it is compiled once.
    pub sources: Arc<[Alias]>,
    /// The sources in other tailnets.
    pub external: Vec<super::sharing::ExternalSource>,
    pub access: Vec<Access>,
    /// Application capabilities and their JSON values.
    pub app: BTreeMap<String, serde_json::Value>,
    /// The destinations of the capabilities.
    pub app_destinations: Vec<Alias>,
    /// If not empty, traffic must go through a router with one of these tags.
    pub via: Arc<[Tag]>,
    /// If not empty, the source must meet one of these postures.
    pub postures: Postures,
    /// The applications that `visitors` may open. Such a grant has no other sources or destinations.
    pub apps: Vec<quorumscale_state::apps::AppName>,
    pub visitors: Vec<Alias>,
}

impl Rule {
    /// Returns whether the rule allows packets to `autogroup:self`.
    pub fn has_self(&self) -> bool {
        self.access.iter().flat_map(|access| &access.destinations).any(|(alias, _)| *alias == Alias::SelfOwned)
    }
}

/// The destinations that a rule allows for one protocol.
#[derive(Clone, Debug)]
pub(super) struct Access {
    /// The IP protocol, or `None` for TCP, UDP and ICMP.
    pub protocol: Option<u8>,
    pub destinations: Vec<(Alias, Arc<[Ports]>)>,
}

/// One entry of `ssh`.
#[derive(Clone, Debug)]
pub(super) struct SshRule {
    /// The rule's zero-based index in `ssh`.
    pub number: usize,
    pub check: Option<CheckPeriod>,
    pub sources: Vec<Alias>,
    pub destinations: Vec<Alias>,
    pub users: Vec<SshUser>,
    pub accept_env: Vec<String>,
    /// `None` allows forwarding wherever it cannot give a login more rights than the rule does.
    pub forwarding: Option<bool>,
    pub recording: Option<Recording>,
    /// Same as in [`Rule`].
    pub postures: Postures,
}

/// How long an SSH approval remains valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CheckPeriod {
    Always,
    For(Duration),
}

/// A local user that a session may log in as.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SshUser {
    Literal(String),
    /// `autogroup:nonroot`
    NonRoot,
    /// `localpart:*@domain`: the part of the user's email address before the `@`.
    LocalPart(String),
}

/// One entry of `nodeAttrs`.
#[derive(Clone, Debug)]
pub(super) struct NodeAttr {
    pub targets: Vec<Alias>,
    pub attributes: Vec<String>,
    /// Application capabilities and their values.
    pub app: BTreeMap<String, Vec<serde_json::Value>>,
    /// The pools from which new nodes get their IPv4 addresses.
    pub pools: Vec<Ipv4Net>,
}

/// One entry of `tests`. Names stay unresolved, so an unknown name fails the test instead of the parse.
#[derive(Clone, Debug)]
pub(super) struct PolicyTest {
    /// The position in the text, in bytes.
    pub offset: usize,
    pub source: String,
    pub protocol: String,
    pub accept: Vec<String>,
    pub deny: Vec<String>,
    /// The posture attributes assumed for the source.
    pub posture_attrs: MachineAttributes,
}

/// One entry of `sshTests`.
#[derive(Clone, Debug)]
pub(super) struct SshTest {
    /// The position in the text, in bytes.
    pub offset: usize,
    pub source: String,
    /// Each destination's original text and parsed alias.
    pub destinations: Vec<(String, Alias)>,
    pub accept: Vec<String>,
    pub deny: Vec<String>,
    pub check: Vec<String>,
    /// Same as in [`PolicyTest`].
    pub posture_attrs: MachineAttributes,
}

/// `autoApprovers`: the owners whose routes and services are approved automatically.
#[derive(Clone, Debug, Default)]
pub(super) struct Approvers {
    pub routes: Vec<(IpNet, Vec<Approver>)>,
    pub exit: Vec<Approver>,
    /// The approvers of hosts, keyed by a service's name or by a tag of services.
    pub services: BTreeMap<String, Vec<Approver>>,
}

/// A user, group, tag or autogroup in `autoApprovers`.
#[derive(Clone, Debug)]
pub(super) enum Approver {
    User(UserToken),
    Group(String),
    Tag(Tag),
    /// `autogroup:member`
    Member,
    /// `autogroup:tagged`
    Tagged,
    /// A role autogroup, such as `autogroup:admin`.
    Role(String),
}

impl Approver {
    /// Returns the alias for the same nodes.
    pub fn alias(&self) -> Alias {
        match self {
            Self::User(token) => Alias::User(token.clone()),
            Self::Group(group) => Alias::Group(group.clone()),
            Self::Tag(tag) => Alias::Tag(tag.clone()),
            Self::Member => Alias::Member,
            Self::Tagged => Alias::Tagged,
            Self::Role(role) => Alias::Role(role.clone()),
        }
    }
}
