//! Resolves the names in a document, suggests corrections, and warns about names that match nothing.

use super::super::alias::{Alias, Names};
use super::super::hujson::{Document, Reference};
use jsonc_parser::ast::Value;
use std::fmt::Display;

const AUTOGROUPS: [&str; 12] = [
    "autogroup:admin",
    "autogroup:auditor",
    "autogroup:billing-admin",
    "autogroup:danger-all",
    "autogroup:internet",
    "autogroup:it-admin",
    "autogroup:member",
    "autogroup:network-admin",
    "autogroup:owner",
    "autogroup:self",
    "autogroup:shared",
    "autogroup:tagged",
];

/// Parses a name with `parse`, which decides what is allowed in this context.
pub(super) fn resolve<T, E: Display>(
    document: &Document,
    names: &Names,
    (text, span): (&str, &Value),
    parse: impl FnOnce(&Names, &str) -> Result<T, E>,
) -> Option<T> {
    resolve_in(false, document, names, (text, span), parse)
}

/// Like [`resolve`]. Tailscale's service marks some errors in SSH rules.
pub(super) fn resolve_in<T, E: Display>(
    in_ssh: bool,
    document: &Document,
    names: &Names,
    (text, span): (&str, &Value),
    parse: impl FnOnce(&Names, &str) -> Result<T, E>,
) -> Option<T> {
    let text = text.trim();
    let parsed = parse(names, text);
    let parsed = parsed.map_err(|error| document.error(span, format_args!("{error}{}", hint(document, names, text))));
    let parsed = parsed.ok()?;
    match names.alias_or_service(text) {
        Ok(Alias::Service(name)) => document.refer(span, Reference::Service(name)),
        Ok(Alias::User(token)) => document.refer(span, Reference::User(token)),
        Ok(Alias::UsersOf(_)) => check_domain(in_ssh, document, text.trim_start_matches("user:*@"), span),

        Ok(_) => check_members(document, text, span),
        Err(_) => {}
    }
    Some(parsed)
}

/// Returns a suffix for an error that suggests a defined name, or an empty string.
pub(super) fn hint(document: &Document, names: &Names, text: &str) -> String {
    let defined = names.tags.iter().chain(names.groups.keys()).chain(names.hosts.keys()).chain(names.ipsets.keys());
    let candidates = defined.map(String::as_str).chain(AUTOGROUPS);
    let mut prefixed = ["tag", "group", "ipset"].into_iter().map(|kind| format!("{kind}:{text}"));
    match prefixed.find(|name| !text.contains([':', '@']) && names.alias_or_set(name).is_ok()) {
        Some(name) if !names.hosts.contains_key(text) => format!("; did you mean {name:?}?"),
        _ => document.suggest(text, candidates),
    }
}

/// Warns about a valid group or autogroup that cannot have members on this server.
pub(super) fn check_members(document: &Document, text: &str, span: &Value) {
    if matches!(text, "autogroup:it-admin" | "autogroup:billing-admin") {
        document.warn(
            span,
            format_args!("{text:?} matches no users: the available roles are admin, network-admin and auditor"),
        );
    }
}

/// Checks the domain of `user:*@` or `localpart:*@`. Tailscale's service compares it case-sensitively.
pub(super) fn check_domain(in_ssh: bool, document: &Document, domain: &str, span: &Value) {
    let lowercase = domain.to_ascii_lowercase();
    if lowercase != domain {
        let message = super::super::check::foreign_domain(domain, in_ssh);
        document.reject(span, format_args!("{message}; use lowercase: {lowercase:?}"));
    }
    document.refer(span, Reference::Domain { domain: lowercase, in_ssh });
}
