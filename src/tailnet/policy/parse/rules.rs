//! Parses `acls` and `grants`.

use super::super::alias::{Alias, AliasError, InvalidAlias, NameKind, Names, UndefinedName};
use super::super::document_rules::{Access, Ports, Rule};
use super::super::hujson::Document;
use super::super::program::COMPANIONS;
use super::expansion::{Expansion, TooLarge, text_entries};
use super::fields::Fields;
use super::names::{hint, resolve};
use super::ports::{self, PortError};
use super::{Stopped, apps, external, postures};
use jsonc_parser::ast::Value;
use quorumscale_state::Tag;
use std::borrow::Cow;
use std::collections::HashSet;
use std::net::Ipv6Addr;
use std::sync::Arc;

/// The capabilities under `tailscale.com/cap/` that only the server may grant, because clients act on them. The others
/// belong to applications, such as `golink`, which interpret them themselves.
const RESERVED_CAPABILITIES: [&str; 14] = [
    "debug",
    "debug-peer",
    "drive-sharer",
    "file-send",
    "file-sharing",
    "file-sharing-target",
    "funnel",
    "ingress",
    "is-admin",
    "is-owner",
    "relay-target",
    "ssh",
    "tailnet-lock",
    "wake-on-lan",
];

const SELF_NEEDS_USERS: &str = "autogroup:self can only be used with users, groups, or supported autogroups";

/// A field of a rule is invalid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RuleError {
    #[error(transparent)]
    Ports(#[from] PortError),
    #[error(transparent)]
    Alias(#[from] InvalidAlias),
    #[error("dst={destination:?}: {error}")]
    UndefinedDestination { destination: String, error: UndefinedName },
    #[error("src={0}")]
    UndefinedSource(UndefinedName),
    #[error("{0:?} not valid on the src side of a rule")]
    InvalidSource(String),
    #[error("cannot use {0} as a dst")]
    InvalidDestination(String),
    #[error("tag {0:?} not found")]
    UndefinedRouter(String),
    #[error("via can only be a tag, got: {0:?}")]
    InvalidRouter(String),
    #[error("hostport must contain a colon (\":\") followed by ports, such as \":443\" or \":*\"")]
    MissingPorts,
    #[error("missing closing bracket")]
    UnclosedBracket,
    #[error("brackets are only allowed around IPv6 addresses, as in \"[fd7a::1]:443\" or \"[fd7a::]/64:443\"")]
    BracketsWithoutIpv6,
    #[error(
        "expected only one colon in Internet protocol and port type, got: {0:?}; use a form such as \"tcp:80,443\""
    )]
    TooManyColons(String),
    #[error("empty protocol: \":{ports}\" must start with a protocol, as in \"tcp:{ports}\"")]
    EmptyProtocol { ports: String },
    #[error("host cannot contain a comma (\",\"): use a separate entry for each protocol in {0:?}")]
    SeveralProtocols(String),
    #[error("capability name must have the form {{domain}}/{{path}}, got: {0:?}")]
    MalformedCapability(String),
    #[error("capability name must not be in the tailscale.com domain: {0:?} can only be granted by the control server")]
    ReservedCapability(String),
}

/// Parses `acls`.
pub(super) fn acls<'a>(
    document: &Document<'a>,
    names: &Names,
    value: &Value<'a>,
    expansion: &mut Expansion,
) -> Result<Vec<Rule>, Stopped> {
    let rules = document.list(value, "\"acls\"").iter().enumerate();
    rules.map(|(n, value)| acl(document, names, value, n, expansion)).collect()
}

fn acl<'a>(
    document: &Document<'a>,
    names: &Names,
    value: &Value<'a>,
    number: usize,
    expansion: &mut Expansion,
) -> Result<Rule, Stopped> {
    let too_large = |error: TooLarge| Stopped::at(document, value, format_args!("acls[{number}]: {error}"));
    let Some(mut fields) = Fields::of(document, value, "a rule in \"acls\"") else { return Ok(Rule::default()) };
    let (action, span) = fields.text("action").unwrap_or(("", value));
    if action != "accept" {
        // The message includes the wording of both Tailscale's service and Headscale.
        document.error(span, format_args!("action={action:?} is not supported: invalid ACL action: use \"accept\""));
    }
    let (protocol_name, span) = fields.text_or_number("proto").unwrap_or(("", value));
    let protocol = document.ok(span, ports::protocol(protocol_name)).flatten();
    let (src, dst) = (fields.either("src", "users"), fields.either("dst", "ports"));
    let (src, dst) = required_lists(document, value, &mut fields, [src, dst]);
    let external = external::sources(document, names, &src);
    let sources = sources(document, names, src, expansion);
    let mut destinations = Vec::new();
    for (text, span) in without_repeated_sets(dst) {
        let Some((alias, ports)) = acl_destination(document, names, text, span) else { continue };
        if let Err(error) = ports::check(protocol, protocol_name, &ports) {
            document.error(span, format_args!("dst={text:?}: {error}"));
        }
        if let Some(alias) = alias {
            expansion.add_each(&alias, 1 + ports.len()).map_err(too_large)?;
            destinations.push((alias, ports.into()));
        }
    }
    let postures = postures::of_rule(&mut fields, document, names);
    fields.finish();
    let aliases = || destinations.iter().map(|(alias, _)| alias);
    let may_be_self = |alias: &Alias| alias.is_user_owned() || *alias == Alias::Any;
    if aliases().any(|alias| *alias == Alias::SelfOwned) && !sources.iter().all(may_be_self) {
        document.error(value, SELF_NEEDS_USERS);
    }
    expansion.add_sources(&sources, &postures).map_err(too_large)?;
    let access = vec![Access { protocol, destinations }];
    let rule = Rule { number: ("acls", number), sources, external, access, postures, ..Rule::default() };
    external::check(document, &rule, value);
    Ok(rule)
}

/// Strings and their locations.
pub(super) type Texts<'v, 'a> = Vec<(&'v str, &'v Value<'a>)>;

/// Takes a rule's sources and destinations, and warns if either list is empty.
pub(super) fn required_lists<'v, 'a>(
    document: &Document<'a>,
    rule: &Value<'a>,
    fields: &mut Fields<'_, 'v, 'a>,
    names: [&'static str; 2],
) -> (Texts<'v, 'a>, Texts<'v, 'a>) {
    let lists = names.map(|name| {
        let (errors, texts) = (document.error_count(), fields.texts(name));
        if texts.is_empty() && document.error_count() == errors {
            document.warn(rule, format_args!("the rule has no effect, because {name:?} is empty"));
        }
        texts
    });
    lists.into()
}

/// Parses `alias:ports`. The alias is `None` for an empty ipset.
fn acl_destination(
    document: &Document,
    names: &Names,
    text: &str,
    span: &Value,
) -> Option<(Option<Alias>, Vec<Ports>)> {
    let parsed = host_and_ports(text).map_err(|error| {
        let fix = lacks_ports(names, text).unwrap_or_else(|| hint(document, names, text));
        format!("dst={text:?}: {error}{fix}")
    });
    let (name, ports) = document.ok(span, parsed)?;
    let parse = |names: &Names, name: &str| {
        destination(names, name).map_err(|error| format!("{error}{}", lacks_ports(names, text).unwrap_or_default()))
    };
    Some((resolve(document, names, (&name, span), parse)?, ports))
}

/// Trims the entries of a list and skips duplicate ipsets, which have no effect.
fn without_repeated_sets<P>(texts: Vec<(&str, P)>) -> impl Iterator<Item = (&str, P)> {
    let mut seen = HashSet::new();
    let trimmed = texts.into_iter().map(|(text, span)| (text.trim(), span));
    trimmed.filter(move |(text, _)| !text.starts_with("ipset:") || seen.insert(*text))
}

/// Suggests a fix for a destination in `grants` that has ports, as it would in `acls`.
fn has_ports(names: &Names, text: &str) -> Option<String> {
    let (name, ports) = text.rsplit_once(':')?;
    let has_port_suffix = names.destination(name).is_ok() && ports::ports(ports).is_ok();
    has_port_suffix.then(|| format!("; grants specify ports in \"ip\": use \"dst\": [{name:?}], \"ip\": [{ports:?}]"))
}

/// Suggests a fix for a destination in `acls` that has no ports.
fn lacks_ports(names: &Names, text: &str) -> Option<String> {
    const KINDS: [&str; 6] = ["autogroup", "group", "tag", "ipset", "svc", "user"];
    // Aliases can contain colons, so a colon does not imply a port.
    let is_name =
        names.alias_or_set(text).is_ok() || text.rsplit_once(':').is_some_and(|(kind, _)| KINDS.contains(&kind));
    let name = if text.parse::<Ipv6Addr>().is_ok() { format!("[{text}]") } else { text.into() };
    is_name.then(|| format!("; missing ports: use \"{name}:*\" for all ports or \"{name}:443\" for one port"))
}

/// Parses `alias:ports`. The alias may be an IPv6 address or prefix, with or without brackets.
pub(in super::super) fn host_and_ports(text: &str) -> Result<(Cow<'_, str>, Vec<Ports>), RuleError> {
    let Some((name, ports)) = text.rsplit_once(':') else {
        return Err(RuleError::MissingPorts);
    };
    let ports = ports::ports(ports)?;
    let Some(rest) = name.strip_prefix('[') else { return Ok((name.into(), ports)) };
    let Some((address, length)) = rest.split_once(']') else { return Err(RuleError::UnclosedBracket) };
    // Remove the brackets from a prefix such as `[fd7a::]/64`.
    let name: Cow<str> = if length.is_empty() { address.into() } else { format!("{address}{length}").into() };
    let is_length = length.is_empty() || length.starts_with('/');
    if address.parse::<Ipv6Addr>().is_err() || !is_length || super::super::alias::network(&name).is_none() {
        return Err(RuleError::BracketsWithoutIpv6);
    }
    Ok((name, ports))
}

/// Parses `grants`.
pub(super) fn grants<'a>(
    document: &Document<'a>,
    names: &Names,
    value: &Value<'a>,
    expansion: &mut Expansion,
) -> Result<Vec<Rule>, Stopped> {
    let rules = document.list(value, "\"grants\"").iter().enumerate();
    rules.map(|(n, value)| grant(document, names, value, n, expansion)).collect()
}

fn grant<'a>(
    document: &Document<'a>,
    names: &Names,
    value: &Value<'a>,
    number: usize,
    expansion: &mut Expansion,
) -> Result<Rule, Stopped> {
    let Some(mut fields) = Fields::of(document, value, "a rule in \"grants\"") else { return Ok(Rule::default()) };
    let (src, dst) = required_lists(document, value, &mut fields, ["src", "dst"]);
    if apps::is_named(&dst) {
        let rule = Rule { number: ("grants", number), ..apps::grant(document, names, value, fields, [src, dst]) };
        let counted = expansion.add(rule.apps.len() + rule.visitors.len());
        counted.map_err(|error| Stopped::at(document, value, format_args!("grants[{number}]: {error}")))?;
        return Ok(rule);
    }
    let external = external::sources(document, names, &src);
    let sources = sources(document, names, src, expansion);
    let mut rule = Rule { number: ("grants", number), sources, external, ..Rule::default() };
    let routers = fields.texts("via").into_iter();
    rule.via = routers.filter_map(|entry| resolve(document, names, entry, via)).collect();
    let destinations = grant_destinations(document, names, dst, !rule.via.is_empty());
    let errors = document.error_count();
    let protocols = ports_by_protocol(document, fields.texts("ip"));
    for (name, value) in fields.take("app").map(|value| document.members(value, "\"app\"")).unwrap_or_default() {
        document.ok(value, check_capability(&name));
        if !matches!(value, Value::Array(_) | Value::NullKeyword(_)) {
            document.error(value, format_args!("app {name:?} must be a list of values"));
        }
        rule.app.insert(name, json(value));
    }
    if protocols.is_empty() && rule.app.is_empty() && document.error_count() == errors {
        document.error(value, "ip and app can not both be empty");
    }
    rule.postures = postures::of_rule(&mut fields, document, names);
    fields.finish();
    if !rule.app.is_empty() && destinations.contains(&Alias::Internet) {
        document.error(value, "cannot use app grants with autogroup:internet");
    }
    if destinations.contains(&Alias::SelfOwned) && !rule.sources.iter().all(Alias::is_user_owned) {
        document.error(value, SELF_NEEDS_USERS);
    }
    count_grant(&rule, &destinations, &protocols, expansion)
        .map_err(|error| Stopped::at(document, value, format_args!("grants[{number}]: {error}")))?;
    for (protocol, ports) in protocols {
        let ports: Arc<[Ports]> = ports.into();
        let destinations = destinations.iter().map(|alias| (alias.clone(), ports.clone())).collect();
        rule.access.push(Access { protocol, destinations });
    }
    if !rule.app.is_empty() {
        rule.app_destinations = destinations;
    }
    external::check(document, &rule, value);
    Ok(rule)
}

fn grant_destinations(document: &Document, names: &Names, texts: Texts, has_via: bool) -> Vec<Alias> {
    let parse = |names: &Names, text: &str| {
        destination(names, text).map_err(|error| format!("{error}{}", has_ports(names, text).unwrap_or_default()))
    };
    let mut destinations = Vec::new();
    for (text, span) in without_repeated_sets(texts) {
        let Some(Some(alias)) = resolve(document, names, (text, span), parse) else { continue };
        if has_whole_family(&alias) {
            let fix = "to allow all IP addresses, use \"*\" or \"autogroup:internet\"";
            document.error(span, format_args!("dst {text:?}: {fix}"));
        }
        let is_routed = alias.net().is_some() || matches!(alias, Alias::Set(_) | Alias::Internet | Alias::SelfOwned);
        if has_via && !is_routed {
            let reason = "\"via\" applies only to subnets and autogroup:internet";
            document.warn(span, format_args!("dst {text:?} has no effect in this grant: {reason}"));
        }
        destinations.push(alias);
    }
    destinations
}

fn has_whole_family(alias: &Alias) -> bool {
    match alias {
        Alias::Net(net) => net.prefix_len() == 0,
        Alias::Set(set) => set.plain.has_whole_family(),
        _ => false,
    }
}

/// A grant's `ip` entries, grouped by protocol.
type PortsByProtocol = Vec<(Option<u8>, Vec<Ports>)>;

pub(super) fn ports_by_protocol(document: &Document, texts: Texts) -> PortsByProtocol {
    let mut protocols = PortsByProtocol::new();
    for (text, span) in texts {
        let Some((protocol, ports)) = document.ok(span, protocol_and_ports(text.trim())) else { continue };
        match protocols.iter_mut().find(|(known, _)| *known == protocol) {
            Some((_, known)) => known.extend(ports),
            None => protocols.push((protocol, ports)),
        }
    }
    protocols
}

/// Counts the entries of a grant before its destinations are copied for each protocol.
fn count_grant(
    rule: &Rule,
    destinations: &[Alias],
    protocols: &PortsByProtocol,
    expansion: &mut Expansion,
) -> Result<(), TooLarge> {
    expansion.add_sources(&rule.sources, &rule.postures)?;
    let via: usize = rule.via.iter().map(|tag| 2 * text_entries(tag.as_str().len())).sum();
    let mut entries: usize = protocols.iter().map(|(_, ports)| 1 + via + ports.len()).sum();
    if !rule.app.is_empty() {
        // Each destination is rendered with its own copy of the capabilities.
        let bytes = rule.app.iter().map(|(name, values)| name.len() + values.to_string().len()).sum();
        entries += 1 + via + text_entries(bytes);
    }
    if COMPANIONS.iter().any(|(name, _)| rule.app.contains_key(*name)) {
        // These also compile to rules in the opposite direction.
        entries += 2;
        rule.sources.iter().try_for_each(|alias| expansion.add_each(alias, 2 * COMPANIONS.len()))?;
    }
    for alias in destinations {
        expansion.add_each(alias, entries)?;
        expansion.add(protocols.len() * (text_entries(alias.name_len()) - 1))?;
    }
    if destinations.contains(&Alias::SelfOwned) {
        // Each protocol then has its own copy of the sources and postures.
        for _ in protocols {
            expansion.add(rule.sources.iter().map(|alias| text_entries(alias.name_len())).sum())?;
            expansion.add_postures(&rule.postures)?;
        }
    }
    Ok(())
}

/// Converts a value to the JSON that is sent to nodes. The parser has already limited its depth.
pub(super) fn json(value: &Value) -> serde_json::Value {
    match value {
        Value::StringLit(text) => text.value.as_ref().into(),
        Value::NumberLit(number) => serde_json::from_str(number.value).unwrap_or_default(),
        Value::BooleanLit(on) => on.value.into(),
        Value::NullKeyword(_) => serde_json::Value::Null,
        Value::Array(list) => list.elements.iter().map(json).collect(),
        Value::Object(object) => {
            object.properties.iter().map(|member| (member.name.as_str().to_owned(), json(&member.value))).collect()
        }
    }
}

/// Parses an `ip` entry, such as `*`, `443`, `80-90,443`, `tcp:80,443` or `icmp:*`.
fn protocol_and_ports(entry: &str) -> Result<(Option<u8>, Vec<Ports>), RuleError> {
    let Some((name, text)) = entry.split_once(':') else { return Ok((None, ports::ports(entry)?)) };
    if text.contains(':') {
        return Err(RuleError::TooManyColons(entry.into()));
    }
    if name.is_empty() {
        return Err(RuleError::EmptyProtocol { ports: text.into() });
    }
    if name.contains(',') {
        return Err(RuleError::SeveralProtocols(name.into()));
    }
    let ports = ports::ports(text)?;
    // Headscale rejects `*` as a protocol, but Tailscale's parser accepts it (`tailcfg.ProtoPortRange`).
    if name == "*" {
        return Ok((None, ports));
    }
    Ok((ports::protocol(name)?, ports))
}

/// Validates the name of an application capability.
pub(super) fn check_capability(name: &str) -> Result<(), RuleError> {
    let parts = name.split_once('/').filter(|(domain, path)| !domain.is_empty() && !path.is_empty());
    let Some((domain, _)) = parts.filter(|_| !name.contains("://")) else {
        return Err(RuleError::MalformedCapability(name.into()));
    };
    let is_tailscale_domain = domain == "tailscale.com" || domain.ends_with(".tailscale.com");
    let app_path = name.strip_prefix("tailscale.com/cap/").filter(|path| !RESERVED_CAPABILITIES.contains(path));
    if is_tailscale_domain && app_path.is_none() {
        return Err(RuleError::ReservedCapability(name.into()));
    }
    Ok(())
}

fn via(names: &Names, text: &str) -> Result<Tag, RuleError> {
    match names.alias(text) {
        Ok(Alias::Tag(tag)) => Ok(tag),
        Err(AliasError::NotFound(NameKind::Tag)) => Err(RuleError::UndefinedRouter(text.into())),
        _ => Err(RuleError::InvalidRouter(text.into())),
    }
}

fn sources(document: &Document, names: &Names, texts: Texts, expansion: &mut Expansion) -> Arc<[Alias]> {
    let (mut key, mut sources) = (Vec::new(), Vec::new());
    for (text, span) in without_repeated_sets(texts).filter(|(text, _)| !external::is_reference(names, text)) {
        key.push(text.to_owned());
        sources.extend(resolve(document, names, (text, span), source).flatten());
    }
    expansion.share_sources(key, sources)
}

pub(super) fn source(names: &Names, text: &str) -> Result<Option<Alias>, RuleError> {
    match names.alias_or_set(text) {
        Ok(Some(Alias::SelfOwned | Alias::Internet)) => Err(RuleError::InvalidSource(text.into())),
        Ok(alias) => Ok(alias),
        Err(AliasError::NotFound(kind)) => Err(RuleError::UndefinedSource(UndefinedName::new(kind, text))),
        Err(AliasError::Invalid(error)) => Err(error.into()),
    }
}

fn destination(names: &Names, text: &str) -> Result<Option<Alias>, RuleError> {
    match names.destination(text) {
        Ok(Some(alias)) if alias.is_source_only() => Err(RuleError::InvalidDestination(text.into())),
        Ok(alias) => Ok(alias),
        Err(AliasError::NotFound(kind)) => {
            Err(RuleError::UndefinedDestination { destination: text.into(), error: UndefinedName::new(kind, text) })
        }
        Err(AliasError::Invalid(error)) => Err(error.into()),
    }
}
