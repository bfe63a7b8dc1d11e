//! Parses a policy. An unsupported feature is reported by name: with a warning if ignoring it cannot widen access, and
//! with an error otherwise.
//!
//! The parsers report problems to the [`Document`] and continue, so that one run finds all errors. Their results are
//! meaningful only if there are none.

mod apps;
mod attr_config;
mod attrs;
mod connectors;
mod derp_map;
mod dns;
mod expansion;
mod external;
mod fields;
mod ipsets;
mod names;
mod network_options;
mod owners;
mod ports;
mod postures;
mod rest;
mod rules;
mod ssh;

pub(super) use ports::{PortError, has_ports, protocol};
pub(super) use rules::{RuleError, host_and_ports};
pub(super) use ssh::DEFAULT_CHECK_PERIOD;

use super::MAX_TEXT;
use super::alias::Names;
use super::hujson::Document;
use super::layout::Layout;
use super::{Policy, PolicyError, diagnostics};
use expansion::{Expansion, MAX_SIZE};
use fields::Fields;
use quorumscale_state::State;
use std::sync::Arc;

/// Parsing stopped at a limit, which has been reported to the document.
struct Stopped;

impl Stopped {
    fn at(document: &Document, span: &jsonc_parser::ast::Value, message: impl std::fmt::Display) -> Self {
        document.error(span, message);
        Self
    }
}

impl Policy {
    /// Parses HuJSON and rejects every error that doesn't depend on users or nodes. There is no size limit, because a
    /// stored policy must always load.
    pub fn parse(text: &str) -> Result<Self, PolicyError> {
        Self::parse_text(text, true)
    }

    /// Parses a policy from a request or a file. Its expanded size is limited unless `state` already stores it.
    pub(super) fn parse_submitted(text: &str, state: &State) -> Result<Self, PolicyError> {
        check_length(text)?;
        Self::parse_text(text, is_stored(text, state))
    }

    fn parse_text(text: &str, is_stored: bool) -> Result<Self, PolicyError> {
        let normalized = quorumscale_util::hujson::normalize(text);
        match Self::parse_exact(&normalized, is_stored) {
            parsed if !is_stored || normalized == text || parsed.as_ref().is_ok_and(|it| it.rules.is_some()) => parsed,
            parsed => Self::with_hidden_rules(text).map_or(parsed, Ok),
        }
    }

    /// Parses a text as releases before 0.6.0 did, for which a carriage return ended a comment. A stored policy whose
    /// sections of rules all follow one must not come to allow all traffic.
    pub(super) fn with_hidden_rules(text: &str) -> Option<Self> {
        Self::parse_exact(text, true).ok().filter(|policy| policy.rules.is_some())
    }

    fn parse_exact(text: &str, is_stored: bool) -> Result<Self, PolicyError> {
        let mut document = Document::read(text)?;
        document.is_stored = is_stored;
        let policy = Self::of_document(&document);
        let (errors, _) = document.into_diagnostics();
        if errors.is_empty() { Ok(policy) } else { Err(PolicyError::new(diagnostics::lines(&errors))) }
    }

    /// Parses a document. The result must not be used if the document has errors afterward.
    pub(super) fn of_document(document: &Document) -> Self {
        let Some(root) = &document.root else { return Self::default() };
        let expansion = &mut Expansion::new(if document.is_stored { usize::MAX } else { MAX_SIZE });
        let policy = sections(document, Fields::all(document, root), expansion).unwrap_or_default();
        Self { layout: Arc::new(Layout::of(document)), ..policy }
    }
}

pub(super) fn check_length(text: &str) -> Result<(), PolicyError> {
    match text.len() {
        0..=MAX_TEXT => Ok(()),
        length => Err(PolicyError::new(format!("the policy is {length} bytes, but the limit is {MAX_TEXT} bytes"))),
    }
}

/// Returns whether `text` is the active policy or an earlier version.
pub(super) fn is_stored(text: &str, state: &State) -> bool {
    state.policy_versions().any(|stored| stored.text == text)
}

fn sections<'a>(
    document: &Document<'a>,
    mut sections: Fields<'_, '_, 'a>,
    expansion: &mut Expansion,
) -> Result<Policy, Stopped> {
    let mut policy = Policy::default();
    // Parse the definitions first, because rules refer to them.
    let mut names = Names::default();
    if let Some(value) = sections.take("groups") {
        names.groups = owners::groups(document, value);
    }
    if let Some(value) = sections.take("hosts") {
        names.hosts = rest::hosts(document, value);
    }
    if let Some(value) = sections.take("ipsets") {
        names.ipsets = ipsets::ipsets(document, &names.hosts, value, expansion)?;
    }
    if let Some(value) = sections.take("attrConfig") {
        names.attr_config = attr_config::attr_config(document, value);
    }
    if let Some(value) = sections.take("postures") {
        names.postures = postures::postures(document, &names, value);
        policy.tested_attributes = postures::tested_attributes(&names);
        let mut conditions = names.postures.values().flat_map(|posture| posture.iter());
        policy.tests_public_address = conditions.any(|condition| condition.attribute == super::PUBLIC_ADDRESS);
    }
    if let Some(value) = sections.take("defaultSrcPosture") {
        names.default_postures = postures::named(document, &names, value, "defaultSrcPosture");
    }
    if let Some(value) = sections.take("tagOwners") {
        policy.tag_owners = owners::tag_owners(document, &mut names, value);
    }
    if let Some(value) = sections.take("externalTailnets") {
        names.external = external::tailnets(document, value);
    }
    if let Some(value) = sections.take("acls") {
        policy.rules = Some(rules::acls(document, &names, value, expansion)?);
    }
    if let Some(value) = sections.take("grants") {
        policy.rules.get_or_insert_default().extend(rules::grants(document, &names, value, expansion)?);
    }
    if let Some(value) = sections.take("ssh") {
        policy.ssh = ssh::ssh(document, &names, value, expansion)?;
    }
    if let Some(value) = sections.take("nodeAttrs") {
        policy.attrs = attrs::node_attrs(document, &names, value, expansion)?;
        policy.shows_groups =
            policy.attrs.iter().any(|entry| entry.app.contains_key(super::visible_groups::VISIBLE_GROUPS));
    }
    policy.approvers = sections.take("autoApprovers").and_then(|value| rest::approvers(document, &names, value));
    if let Some(value) = sections.take("tests") {
        policy.tests = rest::tests(document, value, expansion)?;
    }
    if let Some(value) = sections.take("sshTests") {
        policy.ssh_tests = rest::ssh_tests(document, &names, value, expansion)?;
    }
    policy.randomize_client_port = sections.flag("randomizeClientPort");
    policy.disable_ipv4 = sections.flag("disableIPv4");
    policy.options = Arc::new(network_options::options(document, &names, &mut sections));
    sections.ignore("services", "define services with \"services create\" or the API");
    sections.finish();
    let postures = policy.rules.iter().flatten().map(|rule| &rule.postures);
    policy.has_postures = postures.chain(policy.ssh.iter().map(|rule| &rule.postures)).any(|list| !list.is_empty());

    policy.apps = Arc::new(super::apps::AppGrants::new(policy.rules.as_deref().unwrap_or_default(), &names));
    policy.add_recorder_access();
    policy.size = expansion.size();
    policy.names = Arc::new(names);
    Ok(policy)
}
