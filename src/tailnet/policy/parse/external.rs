//! Parses `externalTailnets`, and the sources that refer to another tailnet's groups and tags.

use super::super::alias::Names;
use super::super::document_rules::Rule;
use super::super::hujson::Document;
use super::super::sharing::{ExternalSource, ExternalTailnet};
use super::fields::Fields;
use jsonc_parser::ast::Value;
use quorumscale_state::TailnetId;
use std::collections::BTreeMap;

/// Parses the section. Invalid entries are warnings, so that stored policies stay valid.
pub(super) fn tailnets<'a>(document: &Document<'a>, value: &Value<'a>) -> BTreeMap<String, ExternalTailnet> {
    let entries = document.leniently(|| document.members(value, "\"externalTailnets\""));
    entries
        .into_iter()
        .filter_map(|(name, value)| Some((name, document.leniently(|| tailnet(document, value))?)))
        .collect()
}

fn tailnet<'a>(document: &Document<'a>, value: &Value<'a>) -> Option<ExternalTailnet> {
    let mut fields = Fields::of(document, value, "an entry of \"externalTailnets\"")?;
    let (text, span) = fields.text_or_number("externalID").unwrap_or(("", value));
    let id = text.parse().ok().map(TailnetId).filter(|id| id.is_default() || TailnetId::HOSTED.contains(&id.0));
    if id.is_none() {
        let fix = "use the ID that \"quorumscale shares list\" shows in the other tailnet";
        document.error(span, format_args!("externalID {text:?} is not the ID of a tailnet: {fix}"));
    }
    let allows_incoming = fields.flag("allowIncomingConnections");
    let mut exposed = Vec::new();
    for (name, span) in fields.texts("allowExternalReferencesTo") {
        match name.starts_with("group:") || name.starts_with("tag:") {
            true => exposed.push(name.to_owned()),
            false => document.error(span, format_args!("{name:?} cannot be shared: list a group or a tag")),
        }
    }
    fields.finish();
    Some(ExternalTailnet { id, allows_incoming, exposed })
}

/// Returns true for `group://TAILNET/NAME` and `tag://TAILNET/NAME`, unless the policy defines a group with that name.
pub(super) fn is_reference(names: &Names, text: &str) -> bool {
    (text.starts_with("group://") || text.starts_with("tag://")) && names.alias(text).is_err()
}

/// Parses the references among a rule's sources.
pub(super) fn sources(document: &Document, names: &Names, texts: &[(&str, &Value)]) -> Vec<ExternalSource> {
    let references =
        texts.iter().map(|(text, span)| (text.trim(), *span)).filter(|(text, _)| is_reference(names, text));
    let parse = |(text, span): (&str, &Value)| {
        source(document, names, text).map_err(|error| document.error(span, format_args!("src={text:?}: {error}"))).ok()
    };
    references.filter_map(parse).collect()
}

#[derive(Debug, thiserror::Error)]
enum SourceError<'t> {
    #[error("expected {kind}://TAILNET/NAME")]
    Syntax { kind: &'t str },
    #[error("omit the prefix of the name, as in {kind}://{tailnet}/{bare}")]
    Prefix { kind: &'t str, tailnet: &'t str, bare: &'t str },
    #[error("add {tailnet:?} to \"externalTailnets\"{hint}")]
    UnknownTailnet { tailnet: &'t str, hint: String },
    #[error("{0:?} needs a valid \"externalID\"")]
    InvalidId(&'t str),
    #[error("set \"allowIncomingConnections\": true for {0:?}")]
    NotAllowed(&'t str),
}

fn source<'t>(document: &Document, names: &Names, text: &'t str) -> Result<ExternalSource, SourceError<'t>> {
    let (kind, rest) = text.split_once("://").unwrap_or_default();
    let parts = rest.split_once('/').filter(|(_, name)| !name.is_empty());
    let (tailnet, name) = parts.ok_or(SourceError::Syntax { kind })?;
    if let Some(bare) = name.strip_prefix("tag:").or_else(|| name.strip_prefix("group:")) {
        return Err(SourceError::Prefix { kind, tailnet, bare });
    }
    let external = names.external.get(tailnet).ok_or_else(|| {
        let hint = document.suggest(tailnet, names.external.keys().map(String::as_str));
        SourceError::UnknownTailnet { tailnet, hint }
    })?;
    let id = external.id.ok_or(SourceError::InvalidId(tailnet))?;
    if !external.allows_incoming {
        return Err(SourceError::NotAllowed(tailnet));
    }
    Ok(ExternalSource { tailnet: id, name: format!("{kind}:{name}") })
}

/// Reports the parts of a rule that cannot apply to another tailnet's nodes.
pub(super) fn check(document: &Document, rule: &Rule, span: &Value) {
    let reason = if !rule.postures.is_empty() {
        "has a posture, which cannot be checked for them: set \"srcPosture\": [] in a separate rule"
    } else if !rule.via.is_empty() || rule.destinations().any(|alias| !alias.is_shareable()) {
        "has a destination that cannot be shared: in a separate rule, list users, groups, tags or nodes' addresses"
    } else {
        return;
    };
    let message = format_args!("this rule admits nodes of another tailnet, but it {reason}");
    if !rule.external.is_empty() {
        document.error(span, message);
    } else if rule.admits_invited() {
        document.warn(span, message);
    }
}
