//! Lists the rules in `acls` and `grants` that apply to a user or to a destination.
//!
//! Unlike the other queries, a preview looks at only one end of a connection, so it matches the names in a rule and
//! does not evaluate postures or `via`.

use super::super::alias::Alias;
use super::super::bit_set::BitSet;
use super::super::budget::{Budget, OverBudget};
use super::super::document_rules::Rule;
use super::super::ipset::AddressSet;
use super::super::membership::Membership;
use super::super::parse;
use super::super::ranges::{INTERNET, Range};
use super::access::read_destination;
use super::rule_location::RuleLocations;
use super::subject::{Subject, find_user, unknown_user};
use super::{ExplainError, Explainer, PolicyInput};
use quorumscale_state::{Owner, ServiceName, State, policy_names};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

/// The end of a connection to list the rules for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PreviewSubject {
    /// The name, email address or ID of a user, as the source.
    User(String),
    Destination(SocketAddr),
    /// A service, which doesn't have to exist, and a port, as the destination.
    Service(ServiceName, u16),
    /// Any source that a query accepts, or any destination with its port.
    Named(String),
}

impl PreviewSubject {
    /// Parses `IP:PORT` or `svc:NAME:PORT`.
    pub fn destination(text: &str) -> Option<Self> {
        let (name, port) = text.rsplit_once(':')?;
        let service = || Some(Self::Service(name.parse().ok()?, port.parse().ok()?));
        text.parse().ok().map(Self::Destination).or_else(service)
    }
}

/// A rule that applies to the subject of a preview. The field names are Tailscale's.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PreviewMatch {
    /// The rule's sources.
    pub users: Vec<String>,
    /// The rule's destinations, each with its ports.
    pub ports: Vec<String>,
    /// The line on which the rule starts, or 0 if the policy has no rules and therefore allows all traffic.
    pub line_number: usize,
    /// The rule's `srcPosture`. A source must satisfy one of these postures.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub postures: Vec<String>,
}

/// Returns the rules of a policy that allow traffic from or to the subject, in the order of the text.
pub fn preview<'p>(
    policy: impl Into<PolicyInput<'p>>,
    state: &State,
    subject: &PreviewSubject,
    budget: &Budget,
) -> Result<Vec<PreviewMatch>, ExplainError> {
    let policy: PolicyInput = policy.into();
    let state = &*policy_names::for_text(state, policy.text);
    let mut explainer = Explainer::new(policy, state, budget)?;
    let Target { ends, service, port } = Target::of(&mut explainer, subject)?;
    let policy = &explainer.policy;
    let Some(rules) = &policy.rules else {
        let (users, ports) = (vec!["*".into()], vec!["*:*".into()]);
        return Ok(vec![PreviewMatch { users, ports, line_number: 0, postures: Vec::new() }]);
    };
    let named = rules.iter().flat_map(aliases).filter(|alias| alias.net().is_none()).cloned();
    let membership = &explainer.membership(named);
    let service = service
        .map(|name| state.service(&name).map_or_else(|| vec![name.clone()], |it| policy_names::of_service(state, it)));
    // A rule applies if it matches any part, and only `autogroup:self` depends on the kind of owner.
    let (personal, others): (Vec<_>, Vec<_>) =
        ends.iter().partition(|(owner, _)| matches!(owner, Some(Owner::User(_))));
    let mut endpoints = Vec::new();
    for (ends, is_personal) in [(personal, true), (others, false)].into_iter().filter(|(ends, _)| !ends.is_empty()) {
        let (mut selectors, mut users) = (BitSet::default(), BTreeSet::new());
        for owner in ends.iter().filter_map(|(owner, _)| owner.as_ref()) {
            if let Owner::User(user) = owner
                && !users.insert(*user)
            {
                continue;
            }
            selectors.add(&membership.of_owner(owner));
            budget.spend(100 + selectors.bytes() / 8)?;
        }
        let ips = ends.iter().flat_map(|(_, ips)| ips).map(|ip| Range::from(*ip)).collect();
        endpoints.push(Endpoint { membership, selectors, is_personal, service: service.clone(), ips, budget });
    }
    let locations = RuleLocations::of(&explainer.policy.layout);
    let mut matches = Vec::new();
    for rule in rules.iter().filter(|rule| !rule.access.is_empty() && !rule.is_recorder_access()) {
        for endpoint in &endpoints {
            if port.map_or_else(|| endpoint.is_source(rule), |port| endpoint.is_destination(rule, port))? {
                matches.push(describe(&locations, rule, budget)?);
                break;
            }
        }
    }
    matches.sort_by_key(|found| found.line_number);
    Ok(matches)
}

/// Returns the names of the enabled users in each group, role and domain among the sources of these rules.
pub fn group_members<'p>(
    policy: impl Into<PolicyInput<'p>>,
    state: &State,
    matches: &[PreviewMatch],
    budget: &Budget,
) -> Result<BTreeMap<String, Vec<String>>, ExplainError> {
    let policy: PolicyInput = policy.into();
    let state = &*policy_names::for_text(state, policy.text);
    let explainer = Explainer::new(policy, state, budget)?;
    let sources = matches.iter().flat_map(|found| &found.users);
    let groups: BTreeMap<String, Alias> = sources
        .filter_map(|name| Some((name.clone(), explainer.policy.names.alias(name).ok()?)))
        .filter(|(_, alias)| alias.is_user_owned() && !alias.is_source_only() && !matches!(alias, Alias::User(_)))
        .collect();
    let aliases: Vec<Alias> = groups.values().cloned().collect();
    let mut members = vec![Vec::new(); aliases.len()];
    explainer.membership(aliases.iter().cloned()).for_each_member(&aliases, budget, |id, group| {
        let Some(user) = state.user(id).filter(|user| !user.is_disabled()) else { return Ok(()) };
        members[group].push(user.name.clone());
        budget.keep(2 * (size_of::<String>() + user.name.len()))
    })?;
    Ok(groups.into_keys().zip(members).collect())
}

/// A resolved subject.
struct Target {
    /// The owner and the addresses of each part.
    ends: Vec<(Option<Owner>, Vec<IpAddr>)>,
    service: Option<ServiceName>,
    /// `None` for a source.
    port: Option<u16>,
}

impl Target {
    fn of(explainer: &mut Explainer, subject: &PreviewSubject) -> Result<Self, ExplainError> {
        let state = explainer.state;
        Ok(match subject {
            PreviewSubject::User(name) => {
                let user = find_user(state, name)?.ok_or_else(|| unknown_user(name))?.id;
                let ips = state.nodes_of_user(user).flat_map(|node| node.addresses()).collect();
                Self { ends: vec![(Some(Owner::User(user)), ips)], service: None, port: None }
            }
            PreviewSubject::Destination(to) => match state.service_by_ip(to.ip()) {
                Some(service) => Self::of_service(state, &service.name, Some(to.ip()), to.port()),
                None => {
                    let owner = state.node_by_ip(to.ip()).map(|node| node.owner.clone());
                    Self { ends: vec![(owner, vec![to.ip()])], service: None, port: Some(to.port()) }
                }
            },
            PreviewSubject::Service(name, port) => Self::of_service(state, name, None, *port),
            PreviewSubject::Named(text) => return Self::named(explainer, text),
        })
    }

    fn named(explainer: &mut Explainer, text: &str) -> Result<Self, ExplainError> {
        // The last group of an IPv6 address is not a port.
        let is_address = text.parse::<IpAddr>().is_ok();
        if !is_address && find_user(explainer.state, text)?.is_some() {
            return Self::of(explainer, &PreviewSubject::User(text.into()));
        }
        let (subjects, port) = match read_destination(text, 6) {
            Ok((name, port)) if !is_address => (explainer.destinations(&name, &mut Vec::new())?, Some(port)),
            _ => (explainer.subjects(text, &mut Vec::new())?, None),
        };
        if let Some((service, port)) = explainer.service.as_ref().zip(port) {
            return Ok(Self::of_service(explainer.state, &service.name, None, port));
        }
        let end = |Subject { ips, device, routed }: Subject| (device.filter(|_| !routed).map(|it| it.owner), ips);
        Ok(Self { ends: subjects.into_iter().map(end).collect(), service: None, port })
    }

    fn of_service(state: &State, name: &ServiceName, ip: Option<IpAddr>, port: u16) -> Self {
        let record = state.service(name);
        let tags = record.map(|service| Owner::Tags(service.spec.tags.iter().cloned().collect()));
        let ips = ip.map_or_else(|| record.into_iter().flat_map(|it| it.addresses()).collect(), |ip| vec![ip]);
        Self { ends: vec![(tags, ips)], service: Some(name.clone()), port: Some(port) }
    }
}

fn aliases(rule: &Rule) -> impl Iterator<Item = &Alias> {
    let destinations = rule.access.iter().flat_map(|access| &access.destinations).map(|(alias, _)| alias);
    rule.sources.iter().chain(destinations)
}

/// The owners and the addresses of some parts of a preview's subject.
struct Endpoint<'e> {
    membership: &'e Membership<'e>,
    /// The selectors that match any of the owners.
    selectors: BitSet,
    /// Whether the owners are users.
    is_personal: bool,
    /// The names that mean the service in the policy.
    service: Option<Vec<ServiceName>>,
    ips: AddressSet,
    budget: &'e Budget,
}

impl Endpoint<'_> {
    fn is_source(&self, rule: &Rule) -> Result<bool, OverBudget> {
        for alias in rule.sources.iter() {
            if self.is_in(alias)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_destination(&self, rule: &Rule, port: u16) -> Result<bool, OverBudget> {
        let with_ports = rule.access.iter().filter(|access| access.protocol.is_none_or(parse::has_ports));
        for (alias, ports) in with_ports.flat_map(|access| &access.destinations) {
            let has_address = match alias {
                Alias::SelfOwned => self.is_personal && self.is_source(rule)?,
                alias => self.is_in(alias)?,
            };
            if has_address && ports.iter().any(|ports| (ports.first..=ports.last).contains(&port)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_in(&self, alias: &Alias) -> Result<bool, OverBudget> {
        self.budget
            .spend(50 + alias.name_len() + alias.members().len() * (2 + (1 + self.ips.len()).ilog2() as usize))?;
        let has_address = |alias: &Alias| alias.net().is_some_and(|net| self.ips.overlaps(net.into()));
        Ok(match alias {
            Alias::Any | Alias::DangerAll => true,
            Alias::Service(name) => self.service.as_ref().is_some_and(|names| names.contains(name)),
            Alias::Tagged if self.service.is_some() => false,
            Alias::Internet => INTERNET.iter().any(|range| self.ips.overlaps(*range)),
            alias => alias.members().iter().any(has_address) || self.membership.includes(alias)(&self.selectors),
        })
    }
}

/// Describes a rule in its own words. A grant's destinations are combined with each of its `ip` entries.
fn describe(locations: &RuleLocations, rule: &Rule, budget: &Budget) -> Result<PreviewMatch, OverBudget> {
    let (section, number) = rule.number;
    let texts = |field: &str| locations.texts(section, number, field);
    // `acls` also accepts the older names `users` and `ports`.
    let (users, destinations) = ([texts("src"), texts("users")].concat(), [texts("dst"), texts("ports")].concat());
    let suffixes = match section {
        "grants" => texts("ip").iter().map(|ip| format!(":{ip}")).collect(),
        _ => vec![String::new()],
    };
    let mut ports = Vec::new();
    for destination in &destinations {
        for suffix in &suffixes {
            // Count both the text and its JSON encoding.
            budget.keep(2 * (size_of::<String>() + destination.len() + suffix.len()))?;
            ports.push(format!("{destination}{suffix}"));
        }
    }
    Ok(PreviewMatch { users, ports, line_number: locations.line(section, number), postures: texts("srcPosture") })
}

#[cfg(test)]
mod tests {
    use super::super::super::tests::{run, tailnet};
    use super::*;
    use quorumscale_state::{Command, NodeId};

    const POLICY: &str = r#"{"groups": {"group:dev": ["alice@"]}, "tagOwners": {"tag:db": []},
      "ipsets": {"ipset:lan": ["10.0.0.0/8", "remove 10.9.0.0/16"]}, "grants": [
        {"src": ["group:dev"], "dst": ["tag:db", "ipset:lan"], "ip": ["tcp:5432", "80-90"]},
        {"src": ["100.64.0.2"], "dst": ["autogroup:internet"], "ip": ["*"]},
        {"src": ["*"], "dst": ["*"], "app": {"example.com/cap/a": []}},
      ], "acls": [
        {"action": "accept", "users": ["bob@"], "ports": ["autogroup:self:22"]},
        {"action": "accept", "src": ["tag:db"], "proto": "icmp", "dst": ["*:*"]},
    ]}"#;

    fn matches(text: &str, subject: &str) -> Result<Vec<PreviewMatch>, ExplainError> {
        let mut state = tailnet(&["alice", "bob", "carol"]);
        let (tags, policy_version) = (["tag:db".parse().unwrap()].into(), state.policy_version());
        run(&mut state, Command::SetTags { id: NodeId(3), tags, policy_version });
        let subject = PreviewSubject::destination(subject).unwrap_or_else(|| PreviewSubject::User(subject.into()));
        preview(text, &state, &subject, &Budget::of(&state))
    }

    #[test]
    fn lists_the_rules_that_apply() {
        for (subject, lines) in [
            ("alice", &[3][..]),
            ("bob@", &[4, 7]),
            ("carol", &[]),
            ("100.64.0.3:5432", &[3]),
            ("100.64.0.3:22", &[]),
            ("10.1.2.3:85", &[3]),
            ("10.9.2.3:85", &[]),
            ("[2001:4860::1]:443", &[4]),
            ("100.64.0.2:22", &[7]),
            ("100.64.0.1:22", &[]),
        ] {
            let found: Vec<_> = matches(POLICY, subject).unwrap().iter().map(|found| found.line_number).collect();
            assert_eq!(found, lines, "{subject}");
        }
    }

    #[test]
    fn matches_quote_the_rule() {
        let grant = matches(POLICY, "alice").unwrap().remove(0);
        assert_eq!(grant.users, ["group:dev"]);
        assert_eq!(grant.ports, ["tag:db:tcp:5432", "tag:db:80-90", "ipset:lan:tcp:5432", "ipset:lan:80-90"]);
        let acl = matches(POLICY, "100.64.0.2:22").unwrap().remove(0);
        assert_eq!((acl.users, acl.ports), (vec!["bob@".into()], vec!["autogroup:self:22".into()]));
        assert_eq!(matches("{}", "alice").unwrap()[0].ports, ["*:*"]);
    }

    #[test]
    fn matches_name_their_postures() {
        let policy = r#"{"postures": {"posture:linux": ["node:os == 'linux'"]},
            "grants": [{"src": ["alice@"], "dst": ["*"], "ip": ["*"], "srcPosture": ["posture:linux"]}]}"#;
        assert_eq!(matches(policy, "alice").unwrap()[0].postures, ["posture:linux"]);
    }

    #[test]
    fn unknown_user_is_an_error() {
        assert!(matches!(matches(POLICY, "dave"), Err(ExplainError::Question(_))));
    }
}
