//! Aliases: the names that a policy uses for sources and destinations.

use super::attr_config::AttrConfig;
use super::ipset::IpSet;
use super::posture::{Posture, Postures};
#[cfg(test)]
use super::tailnet::{PolicyUser, Tailnet};
use super::users::{InvalidUser, UserToken};
use ipnet::IpNet;
#[cfg(test)]
use quorumscale_state::UserId;
use quorumscale_state::{PostureName, Role, ServiceError, ServiceName, Tag};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// A name in a rule, resolved against the policy's definitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Alias {
    /// `*`
    Any,
    User(UserToken),
    Group(String),
    Tag(Tag),
    /// `svc:NAME`, which is valid only as a destination.
    Service(ServiceName),
    /// A name from `hosts` and its prefix.
    Host(String, IpNet),
    /// An address or prefix, either literal or from an `ipset`.
    Net(IpNet),
    /// A prefix that an `ipset` takes from `autogroup:internet`. It is also reachable through exit nodes.
    InternetNet(IpNet),
    /// A non-empty `ipset`. [`Alias::members`] returns its prefixes.
    Set(Arc<IpSet>),
    /// `user:*@domain`: all users with an email address in the domain.
    UsersOf(String),
    /// `autogroup:member`
    Member,
    /// A role autogroup, such as `autogroup:admin`, or `autogroup:shared`.
    Role(String),
    /// `autogroup:tagged`
    Tagged,
    /// `autogroup:self`
    SelfOwned,
    /// `autogroup:internet`
    Internet,
    /// `autogroup:danger-all`: all addresses, including those outside the tailnet.
    DangerAll,
}

/// Tailscale's user roles, as spelled in autogroups.
pub(super) const ROLES: [&str; 6] = ["owner", "admin", "it-admin", "network-admin", "billing-admin", "auditor"];

/// The autogroup of users from other tailnets. Within one tailnet, it is a role that no user has.
pub(super) const SHARED: &str = "shared";

/// Returns the role autogroups that include a user with this role. A tailnet has no single owner here, so its admins
/// are also its owners.
pub(super) fn autogroups_of(role: Role) -> Vec<&'static str> {
    match role {
        Role::Member => Vec::new(),
        Role::Admin => vec![role.name(), "owner"],
        Role::Auditor | Role::NetworkAdmin => vec![role.name()],
    }
}

/// The definitions in a policy that aliases can refer to.
#[derive(Clone, Debug, Default)]
pub(super) struct Names {
    pub groups: BTreeMap<String, Vec<UserToken>>,
    pub tags: BTreeSet<String>,
    pub hosts: BTreeMap<String, IpNet>,
    pub ipsets: BTreeMap<String, Arc<IpSet>>,
    pub postures: BTreeMap<String, Arc<Posture>>,
    /// The postures for rules without `srcPosture`.
    pub default_postures: Postures,
    pub attr_config: BTreeMap<PostureName, AttrConfig>,
    pub external: BTreeMap<String, super::sharing::ExternalTailnet>,
}

/// An error from resolving an alias.
#[derive(Debug)]
pub(super) enum AliasError {
    /// The policy does not define the name. Each section formats its own message for this.
    NotFound(NameKind),
    Invalid(InvalidAlias),
}

/// A kind of name that a policy defines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub(super) enum NameKind {
    /// Any name that has no prefix and is not an address.
    Host,
    Tag,
    Group,
    Ipset,
}

/// The parser treats a user name without "@" as a host.
fn user_hint(name: &str) -> String {
    let is_name =
        name.starts_with(char::is_alphabetic) && name.chars().all(|c| c.is_alphanumeric() || "._-".contains(c));
    if is_name { format!(" (for a user, write \"{name}@\")") } else { String::new() }
}

/// A name that the policy does not define. The message has the same prefix as Tailscale's.
#[derive(Debug, thiserror::Error)]
#[error(
    "{kind} not found: {name:?}{}",
    if *kind == NameKind::Host { format!(": invalid address, and not a name in \"hosts\"{}", user_hint(name)) } else { String::new() }
)]
pub(super) struct UndefinedName {
    kind: NameKind,
    name: String,
}

impl UndefinedName {
    pub fn new(kind: NameKind, name: &str) -> Self {
        Self { kind, name: name.into() }
    }
}

/// A malformed name, or one that cannot be used as an alias.
#[derive(Debug, thiserror::Error)]
pub(super) enum InvalidAlias {
    #[error(transparent)]
    User(InvalidUser),
    #[error("invalid user pattern {0:?}: expected user:*@DOMAIN")]
    UserPattern(String),
    #[error(
        "invalid autogroup: got {0:?}, must be one of [autogroup:internet autogroup:member autogroup:nonroot \
         autogroup:tagged autogroup:self autogroup:danger-all], autogroup:shared, or a role such as autogroup:admin"
    )]
    Autogroup(String),
    #[error("{0:?} cannot be used here: ipsets are only allowed in acls, grants and the targets of nodeAttrs")]
    Ipset(String),
    #[error(
        "{0:?} cannot be used here: services are only allowed as destinations in acls, grants and tests; to refer to \
         a service's hosts, use their tag"
    )]
    Service(String),
    #[error(transparent)]
    ServiceName(ServiceError),
    #[error("{0:?} cannot be used here: applications are only allowed as destinations in grants and tests")]
    App(String),
    #[error("{0:?} cannot be used here: postures are only allowed in \"srcPosture\"")]
    Posture(String),
    #[error("{0:?} is not a user, group, tag, host or address")]
    UnknownPrefix(String),
}

impl Names {
    /// Like [`Names::alias`], but also accepts an `ipset`. Returns `None` for an empty one.
    pub fn alias_or_set(&self, text: &str) -> Result<Option<Alias>, AliasError> {
        if !text.starts_with("ipset:") {
            return self.alias(text).map(Some);
        }
        let set = self.ipsets.get(text).ok_or(AliasError::NotFound(NameKind::Ipset))?;
        Ok((set.len() > 0).then(|| Alias::Set(set.clone())))
    }

    /// Like [`Names::alias`], but also accepts a service, which doesn't have to exist.
    pub fn alias_or_service(&self, text: &str) -> Result<Alias, AliasError> {
        if !text.starts_with(ServiceName::PREFIX) {
            return self.alias(text);
        }
        text.parse().map(Alias::Service).map_err(InvalidAlias::ServiceName).map_err(AliasError::Invalid)
    }

    /// Parses any name that can appear in a rule's `dst`. Returns `None` for an empty `ipset`.
    pub fn destination(&self, text: &str) -> Result<Option<Alias>, AliasError> {
        if text.starts_with("ipset:") { self.alias_or_set(text) } else { self.alias_or_service(text).map(Some) }
    }

    /// Parses an alias. The caller checks whether it is allowed in its context.
    pub fn alias(&self, text: &str) -> Result<Alias, AliasError> {
        if let Some(net) = network(text) {
            return Ok(Alias::Net(net));
        }
        match text {
            "*" => return Ok(Alias::Any),
            "autogroup:member" | "autogroup:members" => return Ok(Alias::Member),
            "autogroup:tagged" => return Ok(Alias::Tagged),
            "autogroup:self" => return Ok(Alias::SelfOwned),
            "autogroup:internet" => return Ok(Alias::Internet),
            "autogroup:danger-all" => return Ok(Alias::DangerAll),
            _ => {}
        }
        let Some((kind, rest)) = text.split_once(':') else {
            if let Some(net) = self.hosts.get(text) {
                return Ok(Alias::Host(text.into(), *net));
            }
            if text.contains('@') {
                return UserToken::parse(text)
                    .map(Alias::User)
                    .map_err(InvalidAlias::User)
                    .map_err(AliasError::Invalid);
            }
            return Err(AliasError::NotFound(NameKind::Host));
        };
        match kind {
            "tag" if !self.tags.contains(text) => Err(AliasError::NotFound(NameKind::Tag)),
            "tag" => text.parse().map(Alias::Tag).map_err(|_| AliasError::NotFound(NameKind::Tag)),
            "host" => {
                let net = self.hosts.get(rest).ok_or(AliasError::NotFound(NameKind::Host))?;
                Ok(Alias::Host(rest.into(), *net))
            }
            "group" if !self.groups.contains_key(text) && !is_provider_group(text) && !is_synced_group(text) => {
                Err(AliasError::NotFound(NameKind::Group))
            }
            "group" => Ok(Alias::Group(text.into())),
            "user" => match rest.strip_prefix("*@") {
                Some(domain) if !domain.is_empty() => Ok(Alias::UsersOf(domain.to_ascii_lowercase())),
                _ => Err(AliasError::Invalid(InvalidAlias::UserPattern(text.into()))),
            },
            "autogroup" if ROLES.contains(&rest) || rest == SHARED => Ok(Alias::Role(rest.into())),
            "autogroup" => Err(AliasError::Invalid(InvalidAlias::Autogroup(text.into()))),
            "ipset" if self.ipsets.contains_key(text) => Err(AliasError::Invalid(InvalidAlias::Ipset(text.into()))),
            "ipset" => Err(AliasError::NotFound(NameKind::Ipset)),
            "svc" => Err(AliasError::Invalid(InvalidAlias::Service(text.into()))),
            "app" if rest.starts_with(char::is_alphabetic) => Err(AliasError::Invalid(InvalidAlias::App(text.into()))),
            "posture" => Err(AliasError::Invalid(InvalidAlias::Posture(text.into()))),
            _ => Err(AliasError::Invalid(InvalidAlias::UnknownPrefix(text.into()))),
        }
    }
}

/// Returns whether a group that the policy does not define belongs to an identity provider: `group:NAME@PROVIDER`. The
/// suffix keeps a provider from adding members to the policy's own groups, or to those of another provider.
fn is_provider_group(group: &str) -> bool {
    group.rsplit_once('@').is_some_and(|(name, provider)| name != "group:" && super::is_provider_name(provider))
}

/// Returns whether one of a user's groups comes from an access request. Only those add to a group in the policy.
pub(super) fn is_requested(group: &str) -> bool {
    !group.contains('@')
}

/// Returns whether a group has the form of groups from SCIM: `group:NAME@DOMAIN`.
pub(super) fn is_synced_group(group: &str) -> bool {
    let parts = group.strip_prefix("group:").and_then(|rest| rest.rsplit_once('@'));
    parts.is_some_and(|(name, domain)| !name.is_empty() && domain.contains('.'))
}

/// Parses an address or prefix and clears the host bits.
pub(super) fn network(text: &str) -> Option<IpNet> {
    match text.parse::<IpAddr>() {
        Ok(ip) => Some(IpNet::from(ip)),
        Err(_) => text.parse::<IpNet>().ok().map(|net| net.trunc()),
    }
}

impl Alias {
    /// Returns the prefixes of an `ipset`, or the alias itself otherwise.
    pub fn members(&self) -> &[Alias] {
        match self {
            Self::Set(set) => set.members(),
            other => std::slice::from_ref(other),
        }
    }

    /// Returns the length of the alias's name in bytes.
    pub fn name_len(&self) -> usize {
        match self {
            Self::User(token) => token.as_str().len(),
            Self::Tag(tag) => tag.as_str().len(),
            Self::Service(name) => name.len(),
            Self::Group(name) | Self::Host(name, _) | Self::UsersOf(name) => name.len(),
            _ => 0,
        }
    }

    /// Returns the prefix of a host or address alias.
    pub fn net(&self) -> Option<IpNet> {
        match self {
            Self::Host(_, net) | Self::Net(net) | Self::InternetNet(net) => Some(*net),
            _ => None,
        }
    }

    /// Returns the name of a service alias.
    pub fn service(&self) -> Option<&ServiceName> {
        match self {
            Self::Service(name) => Some(name),
            _ => None,
        }
    }

    /// Returns whether the alias includes addresses outside the tailnet, and is therefore valid only as a source.
    pub fn is_source_only(&self) -> bool {
        matches!(self, Self::Role(role) if role == SHARED) || *self == Self::DangerAll
    }

    /// Returns whether the alias matches only user-owned nodes, as a source for `autogroup:self` must.
    pub fn is_user_owned(&self) -> bool {
        matches!(self, Self::User(_) | Self::Group(_) | Self::UsersOf(_) | Self::Role(_) | Self::Member)
    }
}

/// The direct definition of an alias, which tests compare selectors with.
#[cfg(test)]
impl Alias {
    /// Returns the users whose nodes the alias matches, or `None` if it does not refer to users.
    pub fn users(&self, names: &Names, tailnet: &Tailnet) -> Option<BTreeSet<UserId>> {
        let users = &tailnet.users;
        match self {
            Self::User(token) => Some(token.find(users).map(|user| user.id).into_iter().collect()),
            Self::Group(name) if !names.groups.contains_key(name) => {
                Some(users.iter().filter(|user| user.groups.contains(name)).map(|user| user.id).collect())
            }
            Self::Group(name) => {
                let members = names.groups.get(name).into_iter().flatten();
                Some(members.filter_map(|token| token.find(users)).map(|user| user.id).collect())
            }
            Self::UsersOf(domain) => {
                let in_domain = |user: &&PolicyUser| domain_of(&user.email).as_ref() == Some(domain);
                Some(users.iter().filter(in_domain).map(|user| user.id).collect())
            }
            Self::Role(role) => {
                let has_role = |user: &&PolicyUser| user.roles.iter().any(|other| other == role);
                Some(users.iter().filter(has_role).map(|user| user.id).collect())
            }
            Self::Member | Self::Any => Some(users.iter().map(|user| user.id).collect()),
            _ => None,
        }
    }
}

/// Returns the domain of an email address in lowercase, which is how parsed policies store domains.
pub(super) fn domain_of(email: &str) -> Option<String> {
    email.rsplit_once('@').map(|(_, domain)| domain.to_ascii_lowercase())
}
