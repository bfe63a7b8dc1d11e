//! Parses `hosts`, `autoApprovers`, `tests` and `sshTests`.

use super::super::alias::{Alias, AliasError, InvalidAlias, NameKind, Names, UndefinedName, network};
use super::super::document_rules::{Approver, Approvers, PolicyTest, SshTest};
use super::super::hujson::{Document, Reference};
use super::expansion::{Expansion, text_entries};
use super::fields::Fields;
use super::names::{check_members, resolve};
use super::{Stopped, postures};
use ipnet::IpNet;
use jsonc_parser::ast::Value;
use jsonc_parser::common::Ranged;
use std::collections::BTreeMap;

/// A name in `autoApprovers` or `sshTests` is invalid.
#[derive(Debug, thiserror::Error)]
enum EntryError {
    #[error("autoApprovers: {0}")]
    UndefinedApprover(UndefinedName),
    #[error("autoApprovers: {0:?} is not a user, group or tag")]
    InvalidApprover(String),
    #[error("autoApprovers: {0}")]
    InvalidServiceName(InvalidAlias),
    #[error("autoApprovers: {0:?} is not a service or a tag of services; use a key such as \"svc:web\" or \"tag:web\"")]
    InvalidServiceKey(String),
    #[error("SSH tests dst contains unknown tag {0:?}")]
    UndefinedTestTag(String),
    /// Tailscale returns either half of this message.
    #[error("test(s) failed: SSH tests dst contains disallowed element {0:?}")]
    InvalidTestDestination(String),
}

/// Parses `hosts`.
pub(super) fn hosts<'a>(document: &Document<'a>, value: &Value<'a>) -> BTreeMap<String, IpNet> {
    let mut hosts = BTreeMap::new();
    for (name, value) in document.members(value, "\"hosts\"") {
        let net = match value {
            _ if name.is_empty() || name.contains([':', '@']) => {
                Err(format!("host name {name:?} must not be empty or contain ':' or '@'"))
            }
            Value::StringLit(text) => network(&text.value).ok_or_else(|| {
                format!("hostname contains invalid IP address: hostname {name:?} address {:?}", text.value)
            }),
            _ => Err(format!("hosts[{name:?}] must be a string containing an address or prefix")),
        };
        // An invalid host stays defined, so that the rules that use it report no further errors.
        let placeholder = IpNet::from(std::net::IpAddr::from([0; 4]));
        hosts.insert(name, document.ok(value, net).unwrap_or(placeholder));
    }
    hosts
}

/// Parses `autoApprovers`.
pub(super) fn approvers<'a>(document: &Document<'a>, names: &Names, value: &Value<'a>) -> Option<Approvers> {
    let mut fields = Fields::of(document, value, "\"autoApprovers\"")?;
    let resolve_all = |texts: Vec<(&str, &Value<'a>)>| -> Vec<Approver> {
        texts.into_iter().filter_map(|entry| resolve(document, names, entry, approver)).collect()
    };
    let mut routes = Vec::new();
    let members = fields.take("routes").map(|value| document.members(value, "autoApprovers \"routes\""));
    for (prefix, value) in members.unwrap_or_default() {
        let approvers = resolve_all(document.strings(value, &format!("autoApprovers[{prefix:?}]")));
        match network(&prefix) {
            Some(net) => routes.push((net, approvers)),
            None => document.error(value, format_args!("autoApprovers: {prefix:?} is not a valid prefix")),
        }
    }
    let exit = resolve_all(fields.texts("exitNode"));
    let services = fields.take("services").map(|value| service_approvers(document, names, value)).unwrap_or_default();
    fields.finish();
    Some(Approvers { routes, exit, services })
}

/// Parses `services` in `autoApprovers`.
fn service_approvers<'a>(document: &Document<'a>, names: &Names, value: &Value<'a>) -> BTreeMap<String, Vec<Approver>> {
    let mut services = BTreeMap::new();
    for (key, value) in document.members(value, "autoApprovers \"services\"") {
        // `resolve` trims the text, but lookups use the key as it is written.
        resolve(document, names, (&key, value), |names, _| check_service_key(names, &key));
        let mut approvers = Vec::new();
        for (text, span) in document.strings(value, &format!("autoApprovers[{key:?}]")) {
            let Some(approver) = resolve(document, names, (text, span), approver) else { continue };
            if !matches!(approver, Approver::Tag(_) | Approver::Tagged) {
                let reason = "only tagged nodes can host a service, so use the hosts' tag";
                document.warn(span, format_args!("autoApprovers: {text:?} has no effect: {reason}"));
            }
            approvers.push(approver);
        }
        services.insert(key, approvers);
    }
    services
}

fn check_service_key(names: &Names, text: &str) -> Result<(), EntryError> {
    match names.alias_or_service(text) {
        Ok(Alias::Service(_) | Alias::Tag(_)) => Ok(()),
        Err(AliasError::NotFound(kind @ NameKind::Tag)) => {
            Err(EntryError::UndefinedApprover(UndefinedName::new(kind, text)))
        }
        Err(AliasError::Invalid(error @ InvalidAlias::ServiceName(_))) => Err(EntryError::InvalidServiceName(error)),
        _ => Err(EntryError::InvalidServiceKey(text.into())),
    }
}

fn approver(names: &Names, text: &str) -> Result<Approver, EntryError> {
    match names.alias(text) {
        Ok(alias) if alias.is_source_only() => Err(EntryError::InvalidApprover(text.into())),
        Ok(Alias::User(token)) => Ok(Approver::User(token)),
        Ok(Alias::Group(group)) => Ok(Approver::Group(group)),
        Ok(Alias::Tag(tag)) => Ok(Approver::Tag(tag)),
        Ok(Alias::Member) => Ok(Approver::Member),
        Ok(Alias::Tagged) => Ok(Approver::Tagged),
        Ok(Alias::Role(role)) => Ok(Approver::Role(role)),
        Err(AliasError::NotFound(kind @ (NameKind::Tag | NameKind::Group))) => {
            Err(EntryError::UndefinedApprover(UndefinedName::new(kind, text)))
        }
        _ => Err(EntryError::InvalidApprover(text.into())),
    }
}

/// Parses `tests`.
pub(super) fn tests<'a>(
    document: &Document<'a>,
    value: &Value<'a>,
    expansion: &mut Expansion,
) -> Result<Vec<PolicyTest>, Stopped> {
    let mut tests = Vec::new();
    for (number, value) in document.list(value, "\"tests\"").iter().enumerate() {
        let Some(mut fields) = Fields::of(document, value, "an entry of \"tests\"") else { continue };
        let destinations = |texts: Vec<(&str, &Value<'a>)>| {
            texts.into_iter().map(|(text, span)| test_destination(document, text, span)).collect()
        };
        let (src, accept) = (fields.either("src", "user"), fields.either("accept", "allow"));
        let (source, span) = fields.text(src).unwrap_or(("", value));
        check_members(document, source, span);
        let protocol = fields.text_or_number("proto").map_or("", |(text, _)| text);
        let test = PolicyTest {
            offset: value.start(),
            source: source.into(),
            protocol: protocol.into(),
            accept: destinations(fields.texts(accept)),
            deny: destinations(fields.texts("deny")),
            posture_attrs: postures::of_test(&mut fields, document),
        };
        fields.finish();
        // A report repeats the source and the protocol for each assertion.
        let entries = (test.accept.len() + test.deny.len()) * text_entries(test.source.len() + test.protocol.len());
        expansion.add(entries).map_err(|error| Stopped::at(document, value, format!("tests[{number}]: {error}")))?;
        tests.push(test);
    }
    Ok(tests)
}

/// Copies a test's destination, and records the service that it names. Other problems are reported when the test runs.
fn test_destination(document: &Document, text: &str, span: &Value) -> String {
    if let Some(name) = text.rsplit_once(':').and_then(|(name, _)| name.parse().ok()) {
        document.refer(span, Reference::Service(name));
    }
    text.to_owned()
}

/// Parses `sshTests`.
pub(super) fn ssh_tests<'a>(
    document: &Document<'a>,
    names: &Names,
    value: &Value<'a>,
    expansion: &mut Expansion,
) -> Result<Vec<SshTest>, Stopped> {
    let mut tests = Vec::new();
    for (number, value) in document.list(value, "\"sshTests\"").iter().enumerate() {
        let Some(mut fields) = Fields::of(document, value, "an entry of \"sshTests\"") else { continue };
        let owned =
            |texts: Vec<(&str, &Value<'a>)>| texts.into_iter().map(|(text, _)| text.trim().to_owned()).collect();
        let source = fields.text("src").map_or_else(String::new, |(text, _)| text.trim().to_owned());
        let mut destinations = Vec::new();
        for (text, span) in fields.texts("dst") {
            let Some(alias) = resolve(document, names, (text, span), ssh_test_destination) else { continue };
            destinations.push((text.trim().to_owned(), alias));
        }
        let [accept, deny, check]: [Vec<String>; 3] = ["accept", "deny", "check"].map(|name| owned(fields.texts(name)));
        let posture_attrs = postures::of_test(&mut fields, document);
        fields.finish();
        let logins = accept.len() + deny.len() + check.len();
        let counted = expansion.add(logins * (destinations.len() + text_entries(source.len())));
        counted.map_err(|error| Stopped::at(document, value, format!("sshTests[{number}]: {error}")))?;
        tests.push(SshTest { offset: value.start(), source, destinations, accept, deny, check, posture_attrs });
    }
    Ok(tests)
}

fn ssh_test_destination(names: &Names, text: &str) -> Result<Alias, EntryError> {
    let disallowed = || EntryError::InvalidTestDestination(text.into());
    match names.alias(text) {
        Ok(Alias::Net(net) | Alias::Host(_, net)) if net.prefix_len() != net.max_prefix_len() => Err(disallowed()),
        Ok(Alias::Any | Alias::Internet | Alias::DangerAll | Alias::UsersOf(_) | Alias::Role(_)) => Err(disallowed()),
        Ok(alias) => Ok(alias),
        Err(AliasError::NotFound(NameKind::Tag)) => Err(EntryError::UndefinedTestTag(text.into())),
        Err(_) => Err(disallowed()),
    }
}
