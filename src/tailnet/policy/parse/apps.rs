//! Parses the grants for applications.

use super::super::alias::{Alias, Names};
use super::super::apps::{APP_PORT, Source};
use super::super::document_rules::{Ports, Rule};
use super::super::hujson::{Document, Reference};
use super::fields::Fields;
use super::names::resolve;
use super::rules::{Texts, ports_by_protocol, source};
use jsonc_parser::ast::Value;
use quorumscale_state::apps::AppName;
use std::collections::BTreeSet;

const TCP: u8 = 6;

/// Returns true if a grant's destinations include an application.
pub(super) fn is_named(dst: &Texts) -> bool {
    // `app:443` is a mistake for the host `app`, which has its own hint.
    let is_app = |label: &str| !label.starts_with(|c: char| c.is_ascii_digit() || c == '*');
    dst.iter().any(|(text, _)| text.trim().strip_prefix(AppName::PREFIX).is_some_and(is_app))
}

/// Parses the rest of a grant for which [`is_named`] holds. The rule allows no traffic between nodes.
pub(super) fn grant<'v, 'a>(
    document: &Document<'a>,
    names: &Names,
    value: &Value<'a>,
    mut fields: Fields<'_, 'v, 'a>,
    [src, dst]: [Texts<'v, 'a>; 2],
) -> Rule {
    document.refer(value, Reference::NewField(AppName::PREFIX));
    let visitors = src.into_iter().filter_map(|entry| resolve(document, names, entry, visitor)).collect();
    let mut apps = BTreeSet::new();
    for (text, span) in dst {
        if let Some(name) = document.ok(span, app(text.trim())) {
            document.refer(span, Reference::App(name.clone()));
            apps.insert(name);
        }
    }
    let protocols = ports_by_protocol(document, fields.texts("ip"));
    let has_port = |ports: &Ports| (ports.first..=ports.last).contains(&APP_PORT);
    let is_https = |(protocol, ports): &(Option<u8>, Vec<Ports>)| {
        protocol.is_none_or(|protocol| protocol == TCP) && ports.iter().any(has_port)
    };
    if !protocols.is_empty() && !protocols.iter().any(is_https) {
        document.error(value, "visitors reach an application on tcp:443, not on its target's port: remove \"ip\"");
    }
    for name in ["via", "srcPosture", "app"] {
        let is_empty = |value: &Value| value.as_array().is_some_and(|list| list.elements.is_empty());
        if let Some(field) = fields.take(name).filter(|field| !is_empty(field)) {
            document.error(field, format_args!("{name:?} cannot apply to an application, whose visitors have no node"));
        }
    }
    fields.finish();
    Rule { apps: apps.into_iter().collect(), visitors, ..Rule::default() }
}

fn app(text: &str) -> Result<AppName, String> {
    match text.starts_with(AppName::PREFIX) {
        true => text.parse::<AppName>().map_err(|error| error.to_string()),
        false => Err(format!("dst {text:?} cannot be in the same grant as an application: use a separate grant")),
    }
}

fn visitor(names: &Names, text: &str) -> Result<Alias, String> {
    let alias = source(names, text).map_err(|error| error.to_string())?;
    let refusal =
        || format!("src {text:?} cannot open an application, whose visitors have no node: list users or groups");
    alias.filter(|alias| Source::text_of(alias).is_some()).ok_or_else(refusal)
}
