//! Parses `nodeAttrs`.

use super::super::alias::{Alias, AliasError, InvalidAlias, Names, UndefinedName};
use super::super::app_connectors::APP_CONNECTORS;
use super::super::document_rules::NodeAttr;
use super::super::funnel;
use super::super::hujson::Document;
use super::super::visible_groups::{self, VISIBLE_GROUPS};
use super::expansion::Expansion;
use super::fields::Fields;
use super::names::resolve;
use super::rules::{RuleError, check_capability, json};
use super::{Stopped, connectors};
use ipnet::Ipv4Net;
use jsonc_parser::ast::Value;
use quorumscale_state::{DnsProfile, FUNNEL_PORTS};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The maximum length of an attribute name, which is copied into the netmap of every target.
const MAX_ATTRIBUTE: usize = 256;
/// The range from which Tailscale assigns IPv4 addresses to nodes.
const NODE_ADDRESSES: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(100, 64, 0, 0), 10);

/// The ranges reserved for Tailscale's services and ChromeOS, which are never assigned to nodes.
const RESERVED: [Ipv4Net; 2] =
    [Ipv4Net::new_assert(Ipv4Addr::new(100, 100, 100, 0), 24), Ipv4Net::new_assert(Ipv4Addr::new(100, 115, 92, 0), 23)];

/// A client that receives this while its log uploads are off stops until someone runs `tailscale up` on it.
const AUDIT_LOGS: &str = "https://tailscale.com/cap/data-plane-audit-logs";

/// Commonly used attributes. A name that is close to one of them is probably misspelled.
const COMMON_ATTRIBUTES: [&str; 12] = [
    "disable-cache-network-maps",
    "disable-captive-portal-detection",
    "disable-ipv4",
    "disable-web-client",
    "dns-subdomain-resolve",
    "drive:access",
    "drive:share",
    "funnel",
    "magicdns-aaaa",
    "only-tcp-443",
    "randomize-client-port",
    "suggest-exit-node",
];

/// A field of an entry in `nodeAttrs` is invalid.
#[derive(Debug, thiserror::Error)]
enum AttrError {
    #[error(transparent)]
    Alias(#[from] InvalidAlias),
    #[error("nodeAttrs: invalid target {0:?}")]
    InvalidTarget(String),
    #[error("nodeAttrs: target={0}")]
    UndefinedTarget(UndefinedName),
    #[error("nodeAttrs: attr {0:?} must be 1 to {MAX_ATTRIBUTE} bytes long and contain no control characters")]
    InvalidAttribute(String),
    #[error(
        "nodeAttrs: attr {0:?}: the profile must be 1 to 64 letters, digits, '.', '_' or '-', with an optional \
         priority, as in \"nextdns:abc123?priority=2\""
    )]
    InvalidProfile(String),
    #[error("nodeAttrs: ipPool {0:?} must be an IPv4 prefix in {NODE_ADDRESSES}")]
    InvalidPool(String),
}

/// Parses `nodeAttrs`.
pub(super) fn node_attrs<'a>(
    document: &Document<'a>,
    names: &Names,
    value: &Value<'a>,
    expansion: &mut Expansion,
) -> Result<Vec<NodeAttr>, Stopped> {
    let mut entries = Vec::new();
    for (number, value) in document.list(value, "\"nodeAttrs\"").iter().enumerate() {
        let Some(mut entry) = entry(document, names, value) else { continue };
        for set in entry.targets.iter().filter(|alias| matches!(alias, Alias::Set(_))) {
            let counted = expansion.add_each(set, 2);
            counted.map_err(|error| Stopped::at(document, value, format!("nodeAttrs[{number}]: {error}")))?;
        }
        entry.targets = entry.targets.iter().flat_map(Alias::members).cloned().collect();
        entries.push(entry);
    }
    Ok(entries)
}

fn entry<'a>(document: &Document<'a>, names: &Names, value: &Value<'a>) -> Option<NodeAttr> {
    let mut fields = Fields::of(document, value, "an entry of \"nodeAttrs\"")?;
    let errors = document.error_count();
    let mut targets = Vec::new();
    for (text, span) in fields.texts("target") {
        targets.extend(resolve(document, names, (text, span), target).flatten());
    }
    let mut attributes = Vec::new();
    for (text, span) in fields.texts("attr") {
        if text == AUDIT_LOGS {
            let reason = "shuts down clients that don't upload logs to Tailscale: remove it";
            document.reject(span, format_args!("nodeAttrs: attr {text:?} {reason}"));
            continue;
        }
        attributes.extend(document.ok(span, attribute(text)));
        check_effect(document, text, span);
    }
    let mut pools = Vec::new();
    for (text, span) in fields.texts("ipPool") {
        pools.extend(document.ok(span, pool(text.trim())).inspect(|pool| check_reserved(document, pool, span)));
    }
    let capabilities = fields.take("app").map(|value| document.members(value, "\"app\"")).unwrap_or_default();
    let is_empty = attributes.is_empty() && pools.is_empty() && capabilities.is_empty();
    let app = app(document, names, &targets, capabilities);
    fields.finish();
    if (targets.is_empty() || is_empty) && document.error_count() == errors {
        document.warn(value, "the entry has no effect: it needs a \"target\", and \"attr\", \"app\" or \"ipPool\"");
    }
    Some(NodeAttr { targets, attributes, app, pools })
}

/// Parses the capabilities in `app`.
fn app<'a>(
    document: &Document<'a>,
    names: &Names,
    targets: &[Alias],
    capabilities: Vec<(String, &Value<'a>)>,
) -> BTreeMap<String, Vec<serde_json::Value>> {
    let mut app = BTreeMap::new();
    for (name, value) in capabilities {
        let values = document.list(value, "\"app\"");
        if name == APP_CONNECTORS {
            app.insert(name, connectors::apps(document, names, targets, values));
            continue;
        }
        if name == VISIBLE_GROUPS {
            values.iter().for_each(|entry| visible_groups::check(document, entry));
            app.insert(name, values.iter().map(json).collect());
            continue;
        }
        match check_capability(&name) {
            Ok(()) => _ = app.insert(name, values.iter().map(json).collect()),
            Err(RuleError::ReservedCapability(_)) => {
                let hint = document.suggest(&name, [APP_CONNECTORS, VISIBLE_GROUPS]);
                document.warn(value, format_args!("nodeAttrs: app {name:?} is not supported and has no effect{hint}"));
            }
            Err(error) => document.error(value, format_args!("nodeAttrs: {error}")),
        }
    }
    app
}

fn target(names: &Names, text: &str) -> Result<Option<Alias>, AttrError> {
    match names.alias_or_set(text) {
        Ok(Some(alias)) if alias.is_source_only() || matches!(alias, Alias::SelfOwned | Alias::Internet) => {
            Err(AttrError::InvalidTarget(text.into()))
        }
        Ok(alias) => Ok(alias),
        Err(AliasError::NotFound(kind)) => Err(AttrError::UndefinedTarget(UndefinedName::new(kind, text))),
        Err(AliasError::Invalid(error)) => Err(error.into()),
    }
}

/// Warns about an attribute that cannot have the intended effect, or that is probably misspelled.
fn check_effect(document: &Document, text: &str, span: &Value) {
    let problem = match text {
        _ if text.starts_with(funnel::PORTS) => {
            let ranges = funnel::parse_ports(text).unwrap_or_default();
            if ranges.iter().any(|range| FUNNEL_PORTS.iter().any(|port| range.contains(port))) {
                return;
            }
            format!("allows no Funnel port: list one or more, as in {:?}", funnel::ports_attribute(&FUNNEL_PORTS))
        }
        "mullvad" => "has no effect: add Mullvad's servers with \"nodes add-wireguard\" instead".into(),
        _ => match document.suggest(text, COMMON_ATTRIBUTES) {
            hint if hint.is_empty() => return,
            hint => format!("is not a known attribute{hint}"),
        },
    };
    document.warn(span, format_args!("nodeAttrs: attr {text:?} {problem}"));
}

/// Rejects a pool that overlaps a reserved range, with the wording of both Tailscale's service and Headscale.
fn check_reserved(document: &Document, pool: &Ipv4Net, span: &Value) {
    if let Some(reserved) = RESERVED.iter().find(|reserved| reserved.contains(pool) || pool.contains(*reserved)) {
        let message = format!(
            "IPPool({pool}): network within reserved range: nodeAttrs ipPool must not overlap reserved Tailscale \
             ranges; use a pool outside \"{reserved}\""
        );
        document.reject(span, message);
    }
}

/// Validates an attribute. Unknown names are allowed, because clients ignore them.
fn attribute(text: &str) -> Result<String, AttrError> {
    let is_valid = !text.is_empty() && text.len() <= MAX_ATTRIBUTE && !text.contains(char::is_control);
    if !is_valid {
        return Err(AttrError::InvalidAttribute(text.into()));
    }
    match text.strip_prefix("nextdns:").or_else(|| text.strip_prefix("controld:")) {
        Some(profile) if DnsProfile::parse(profile).is_none() => Err(AttrError::InvalidProfile(text.into())),
        _ => Ok(text.into()),
    }
}

fn pool(text: &str) -> Result<Ipv4Net, AttrError> {
    match text.parse::<Ipv4Net>() {
        Ok(net) if NODE_ADDRESSES.contains(&net.trunc()) => Ok(net.trunc()),
        _ => Err(AttrError::InvalidPool(text.into())),
    }
}
