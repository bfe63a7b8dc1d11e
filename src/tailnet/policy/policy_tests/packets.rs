//! Runs an entry of `tests`.

use super::super::alias::{Alias, AliasError, InvalidAlias};
use super::super::budget::OverBudget;
use super::super::document_rules::PolicyTest;
use super::super::parse::{self, PortError, RuleError, host_and_ports};
use super::super::reachability::Packet;
use super::reach::{Addresses, TargetGroup};
use super::{Assertion, Runner, TestId};
use std::rc::Rc;

const TCP: u8 = 6;
const UDP: u8 = 17;

const MISSING_SERVICE: &str = "; the service does not exist, so no rule can match it by its tags or addresses";

/// The protocol or a destination of a test is invalid, so its assertions fail.
#[derive(Debug, thiserror::Error)]
pub(super) enum InvalidTest {
    #[error(transparent)]
    Protocol(#[from] PortError),
    #[error("this protocol has no ports: use port 0, as in \"tag:server:0\"")]
    UnexpectedPort,
    #[error("port 0 is only valid with a protocol that has no ports, such as \"proto\": \"icmp\"")]
    MissingPort,
    #[error(transparent)]
    Destination(#[from] RuleError),
    #[error("test destination must have exactly one port")]
    SeveralPorts,
    #[error("{0:?} is not a known user, group, tag, host or address")]
    UnknownName(String),
    #[error(transparent)]
    ServiceName(InvalidAlias),
    #[error("test destination must be a single host, not a CIDR range")]
    Prefix,
    #[error("{0:?} does not resolve to specific addresses")]
    NoAddresses(String),
    #[error("autogroup:self requires a user or group as the source")]
    SelfWithoutUser,
}

impl<'p> Runner<'p, '_> {
    pub(super) fn packet_test(&self, number: usize) -> Result<Vec<Assertion<'p>>, OverBudget> {
        let PolicyTest { source, protocol, accept, deny, .. } = &self.policy.tests[number];
        let mut assertions = self.start(TestId::Packets(number), source, &[("accept", accept), ("deny", deny)]);
        if accept.is_empty() && deny.is_empty() {
            return self.fail_all(assertions, &format!("{source}: a test needs \"accept\" or \"deny\""));
        }
        let protocols = match protocols(protocol) {
            Ok(protocols) => protocols,
            Err(error) => return self.fail_all(assertions, &format!("{source}: {error}")),
        };
        let protocols = protocols.as_slice();
        let alias = match self.policy.names.alias(source) {
            Err(AliasError::Invalid(error @ InvalidAlias::Service(_))) => {
                return self.fail_all(assertions, &error.to_string());
            }
            other => other.ok(),
        };
        let sources = alias.as_ref().map(|alias| self.addresses_of(alias)).transpose()?.flatten();
        let (Some(alias), Some(sources)) = (alias, sources) else {
            let error = format!("{source:?}: the source is not a known user, group, tag, host or address");
            return self.fail_all(assertions, &error);
        };
        let shown_protocol = if protocol.is_empty() { String::new() } else { format!(" ({protocol})") };
        for assertion in &mut assertions {
            let (destination, must_reach) = (assertion.target, assertion.expected == "accept");
            if let Some(app) = super::super::apps::destination(destination) {
                self.app_test(assertion, &alias, app.as_str())?;
                continue;
            }
            match self.targets(destination, source, &alias)? {
                Ok((_, port)) if (port != 0) != parse::has_ports(protocols[0]) => {
                    let error = if port == 0 { InvalidTest::MissingPort } else { InvalidTest::UnexpectedPort };
                    self.fail(assertion, || format!("{source} -> {destination}: {error}"))?;
                }
                Err(error) => self.fail(assertion, || format!("{source} -> {destination}: {error}"))?,
                Ok((targets, port)) if self.holds(must_reach, &sources, &targets, Packet { protocols, port })? => {}
                Ok(_) => {
                    let (expected, got) = if must_reach { ("ALLOWED", "DENIED") } else { ("DENIED", "ALLOWED") };
                    let note = if must_reach && self.is_missing_service(destination) { MISSING_SERVICE } else { "" };
                    let error =
                        || format!("{source} -> {destination}{shown_protocol}: expected {expected}, got {got}{note}");
                    self.fail(assertion, error)?;
                }
            }
        }
        Ok(assertions)
    }

    fn is_missing_service(&self, destination: &str) -> bool {
        let find = |name: &str| self.missing_services.binary_search_by(|service| service.name.as_str().cmp(name));
        destination.rsplit_once(':').is_some_and(|(name, _)| find(name).is_ok())
    }

    /// Returns representative addresses for an alias, or `None` if it is an unknown user or a whole prefix.
    fn addresses_of(&self, alias: &Alias) -> Result<Option<Addresses>, OverBudget> {
        if let Some(net) = alias.net() {
            return Ok((net.prefix_len() == net.max_prefix_len()).then(|| Addresses::Listed(vec![net.addr()])));
        }
        if let Some(name) = alias.service() {
            let renamed = || self.classes.services.iter().find(|known| known.service.aliases.contains(name));
            let own = self.classes.services.get(name);
            return Ok(own
                .filter(|known| known.service.aliases.contains(name))
                .or_else(renamed)
                .or(own)
                .map(|known| Addresses::Listed(known.service.ips.clone())));
        }
        let classes = self.classes_of(alias)?;
        // Every user has a placeholder node.
        if classes.len() == 0 && matches!(alias, Alias::User(_)) {
            return Ok(None);
        }
        Ok(Some(Addresses::Classes(classes)))
    }

    /// Returns the addresses and the port of a destination, or why it is not valid in a test.
    fn targets(&self, destination: &str, source_name: &str, source: &Alias) -> Result<Targets, OverBudget> {
        let (name, alias, port) = match self.parse_destination(destination) {
            Err(error) => return Ok(Err(error)),
            Ok((_, Alias::SelfOwned, port)) if source.is_user_owned() => (source_name.into(), source.clone(), port),
            Ok((_, Alias::SelfOwned, _)) => return Ok(Err(InvalidTest::SelfWithoutUser)),
            Ok(parsed) => parsed,
        };
        let is_wildcard = matches!(alias, Alias::Any | Alias::Internet | Alias::DangerAll);
        let addresses = if is_wildcard { None } else { self.addresses_of(&alias)? };
        Ok(match addresses {
            Some(addresses) => Ok((self.target_groups(name, &addresses)?, port)),
            None => Err(InvalidTest::NoAddresses(name)),
        })
    }

    fn parse_destination(&self, destination: &str) -> Result<(String, Alias, u16), InvalidTest> {
        let (name, port) = name_and_port(destination)?;
        let alias = self.policy.names.alias_or_service(&name).map_err(|error| match error {
            AliasError::Invalid(error @ InvalidAlias::ServiceName(_)) => InvalidTest::ServiceName(error),
            _ => InvalidTest::UnknownName(name.clone()),
        })?;
        // Tailscale rejects prefix notation even for a single address.
        let is_range = matches!(alias, Alias::Net(_)) && name.contains('/')
            || alias.net().is_some_and(|net| net.prefix_len() < net.max_prefix_len());
        if is_range {
            return Err(InvalidTest::Prefix);
        }
        Ok((name, alias, port))
    }
}

type Targets = Result<(Rc<[TargetGroup]>, u16), InvalidTest>;

/// Splits a test's destination. Unlike in a rule, the port may be 0.
pub(super) fn name_and_port(destination: &str) -> Result<(String, u16), InvalidTest> {
    if let Some(name) = destination.strip_suffix(":0") {
        return Ok((host_and_ports(&format!("{name}:*"))?.0.into(), 0));
    }
    let (name, ports) = host_and_ports(destination)?;
    match ports.as_slice() {
        [ports] if ports.first == ports.last => Ok((name.into(), ports.first)),
        _ => Err(InvalidTest::SeveralPorts),
    }
}

fn protocols(text: &str) -> Result<Vec<u8>, InvalidTest> {
    Ok(parse::protocol(text)?.map_or_else(|| vec![TCP, UDP], |protocol| vec![protocol]))
}
