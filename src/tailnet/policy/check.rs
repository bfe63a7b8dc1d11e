//! Validates a submitted policy against the state of a cluster.

use super::alias::{Alias, domain_of};
use super::diagnostics::{self, Diagnostic};
use super::document_rules::{Ports, Rule};
use super::hujson::{Document, Reference};
use super::tailnet::{PolicyUser, Tailnet};
use super::user_index::UserIndex;
use super::{Budget, Policy, PolicyError, parse};
use jsonc_parser::ast::{ObjectProp, Value};
use quorumscale_state::policy_names::{self, Namesake};
use quorumscale_state::{Replica, State, apps};
use quorumscale_util::hujson;
use std::collections::{BTreeMap, BTreeSet};

/// The result of validating a policy.
#[derive(Clone, Debug)]
pub struct Diagnosis {
    /// All errors, including failed tests, in the order of the text.
    pub errors: Vec<Diagnostic>,
    pub warnings: Vec<Diagnostic>,
    /// The policy, or all errors as one message.
    pub policy: Result<Policy, PolicyError>,
}

impl Diagnosis {
    /// Returns the diagnosis of a text that was rejected as a whole.
    pub fn rejected(error: PolicyError) -> Self {
        let errors = vec![Diagnostic::general(error.invalid_content().unwrap_or(&error.0))];
        Self { errors, warnings: Vec::new(), policy: Err(error) }
    }

    /// Parses a text and runs `checks`, which report to the document unless they exceed their budget.
    pub(super) fn of(
        text: &str,
        is_stored: bool,
        checks: impl FnOnce(&Policy, &Document) -> Result<(), PolicyError>,
    ) -> Self {
        if let Err(error) = parse::check_length(text) {
            return Self::rejected(error);
        }
        let normalized = hujson::normalize(text);
        let mut document = match Document::read(&normalized) {
            Ok(document) => document,
            Err(error) => return Self { errors: vec![error.diagnostic().clone()], ..Self::rejected(error.into()) },
        };
        document.is_stored = is_stored;
        let policy = Policy::of_document(&document);
        let hides_rules = normalized != text && policy.rules.is_none() && Policy::with_hidden_rules(text).is_some();
        let is_unterminated =
            !text.contains('\n') && hujson::normalize(&format!("{text}\n")).trim_end() != text.trim_end();
        if let Some(root) = document.root.as_ref().filter(|_| hides_rules || is_unterminated) {
            document.reject(
                root,
                "a carriage return does not end a // comment: save the file with LF or CRLF line endings",
            );
        }
        if let Some(root) = document.root.as_ref().filter(|_| normalized != text && !hides_rules) {
            document.warn(root, "a // comment contains a carriage return: the rest of its line is part of the comment");
        }
        let checked = checks(&policy, &document);
        let has_failed_tests = document.findings.borrow().has_failed_tests;
        let (errors, warnings) = document.into_diagnostics();
        let policy = match checked {
            _ if has_failed_tests => Err(PolicyError::failed_tests(&diagnostics::lines(&errors))),
            _ if !errors.is_empty() => Err(PolicyError::new(diagnostics::lines(&errors))),
            Err(error) => return Self { warnings, ..Self::rejected(error) },
            Ok(()) => Ok(Policy { warnings: warnings.clone(), ..policy }),
        };
        Self { errors, warnings, policy }
    }
}

/// Exempts only the active policy, because restoring an earlier version costs as much as saving a new one.
fn check_name_count(text: &str, state: &State) -> Result<(), PolicyError> {
    if state.policy().is_some_and(|active| active.text == text) {
        return Ok(());
    }
    parse::check_length(text)?;
    policy_names::check_count(text).map_err(|error| PolicyError::new(error.to_string()))
}

impl Policy {
    /// Parses and validates a policy before it is applied. Fails if the policy is malformed, has an ambiguous user
    /// name, uses an unsupported feature, or fails its own tests.
    pub fn check(text: &str, state: &State) -> Result<Self, PolicyError> {
        Self::check_within(text, state, &Budget::of(state))
    }

    /// Like [`Policy::check`], with the caller's budget.
    pub fn check_within(text: &str, state: &State, budget: &Budget) -> Result<Self, PolicyError> {
        // A policy file or an import that works with Headscale must load.
        let names = |document: &Document| invisible_names(document, |span, message| document.warn(span, message));
        Self::diagnose_with(text, state, budget, names).policy
    }

    /// Like [`Policy::check_within`], but also returns each error and warning separately. The tests run only if there
    /// are no other errors. It also refuses invisible characters in names, which `check_within` only warns about.
    pub fn diagnose(text: &str, state: &State, budget: &Budget) -> Diagnosis {
        let names = |document: &Document| invisible_names(document, |span, message| document.reject(span, message));
        Self::diagnose_with(text, state, budget, names)
    }

    fn diagnose_with(text: &str, state: &State, budget: &Budget, names: impl FnOnce(&Document)) -> Diagnosis {
        if let Err(error) = check_name_count(text, state) {
            return Diagnosis::rejected(error);
        }
        let state = &*policy_names::for_text(state, text);
        Diagnosis::of(text, parse::is_stored(text, state), |policy, document| {
            names(document);
            check_domains(document, &state.users().filter_map(|user| domain_of(&user.email)).collect());
            check_replicas(document, state);
            super::ssh_forwarding::check_release(document, state);
            let unknown = check_users(document, state, budget)?;
            warn_about_users(document, state, unknown);
            warn_about_services(document, state);
            warn_about_apps(document, state);
            warn_about_namesakes(document, state);
            check_rules_remain(policy, document, state);
            super::recording::warn_about_recorders(document, state);
            if policy.has_tests() && document.error_count() == 0 {
                policy.run_tests(Tailnet::for_tests(state, policy), state, budget, document)?;
            }
            Ok(())
        })
    }

    /// Like [`Policy::check`], for a cluster's first policy. Its users and replicas may not exist yet, so this skips
    /// the checks that need them, and the policy's tests.
    pub fn check_first(text: &str, state: &State) -> Result<Self, PolicyError> {
        check_name_count(text, state)?;
        let checks = |_: &Self, document: &Document| check_users(document, state, &Budget::of(state)).map(drop);
        Diagnosis::of(text, parse::is_stored(text, state), checks).policy
    }

    /// Returns the warnings of the check that returned this policy.
    pub fn warnings(&self) -> &[Diagnostic] {
        &self.warnings
    }
}

/// Reports definitions whose names look like other names. A reference must match a definition, so it needs no check.
fn invisible_names(document: &Document, report: impl Fn(&ObjectProp<'_>, String)) {
    const DEFINITIONS: [&str; 5] = ["groups", "hosts", "ipsets", "postures", "tagOwners"];
    let Some(root) = &document.root else { return };
    for section in &root.properties {
        if DEFINITIONS.iter().any(|known| known.eq_ignore_ascii_case(section.name.as_str()))
            && let Value::Object(definitions) = &section.value
        {
            for definition in &definitions.properties {
                let name = definition.name.as_str();
                if let Some(code) = quorumscale_util::typed::stray_invisible(name).map(u32::from) {
                    report(definition, format!("{name:?} contains the invisible character U+{code:04X}; remove it"));
                }
            }
        }
    }
}

/// Warns about regions that replace a replica's relay.
fn check_replicas(document: &Document, state: &State) {
    let findings = &mut *document.findings.borrow_mut();

    for (offset, reference) in &findings.references {
        let Reference::Region(id) = reference else { continue };
        let has_region = |replica: &Replica| replica.relay.as_ref().is_some_and(|relay| relay.region_id == *id);
        if let Some(replica) = state.replicas().find(|replica| has_region(replica)) {
            let replica = replica.id;
            let message =
                format!("derpMap: region {id} replaces the relay of replica {replica}; use another ID to keep both");
            findings.warnings.add(*offset, None, message);
        }
    }
}

/// Returns the error of Tailscale's service for a domain that is not the tailnet's.
pub(super) fn foreign_domain(domain: &str, in_ssh: bool) -> String {
    let section = if in_ssh { "[ssh] " } else { "" };
    format!("{section}{domain} is not associated with this Tailnet and cannot be used in user:*@<domain> expressions")
}

/// Rejects domains other than `own`, which are those of the users' email addresses.
pub(super) fn check_domains(document: &Document, own: &BTreeSet<String>) {
    let findings = &mut *document.findings.borrow_mut();
    for (offset, reference) in &findings.references {
        if let Reference::Domain { domain, in_ssh } = reference
            && !own.contains(domain)
        {
            let hint = document.suggest(domain, own.iter().map(String::as_str));
            findings.errors.add(*offset, None, format_args!("{}{hint}", foreign_domain(domain, *in_ssh)));
        }
    }
}

/// Rejects user names that match more than one user. Returns those that match none, with their first location.
fn check_users(document: &Document, state: &State, budget: &Budget) -> Result<Vec<(usize, String)>, PolicyError> {
    // Scanning all users for every name would be quadratic, so only scan for names that several users share.
    let mut index = UserIndex::default();
    state.users().for_each(|user| _ = index.set(user.id, Some(PolicyUser::of(state, user))));
    let (user_count, mut seen, mut unknown) = (state.users().count(), BTreeSet::new(), Vec::new());
    let findings = &mut *document.findings.borrow_mut();
    for (offset, reference) in &findings.references {
        let Reference::User(token) = reference else { continue };
        let text = token.as_str();
        let name = text.strip_suffix('@').unwrap_or(text);
        if !seen.insert(text) {
            continue;
        }
        if index.is_shared(name) && policy_names::bound_user(state, name).is_none() {
            let fix = "refer to each user by a single name";
            budget.spend(user_count * 4).map_err(|over| over.during(&format!("looking up {text:?}"), fix))?;
            let users: Vec<_> = token.candidates(state).map(|user| format!("{} (id {})", user.name, user.id)).collect();
            if users.len() > 1 {
                let message = format!("multiple users found: token {text:?} found: {}", users.join(", "));
                findings.errors.add(*offset, Some(text), message);
                continue;
            }
        }
        // `warn_about_namesakes` covers the names that someone else has taken.
        let is_taken = || policy_names::bound_user(state, name).is_some() && index.holders(name).next().is_some();
        if index.resolve_name(name).is_none() && !is_taken() {
            unknown.push((*offset, text.to_owned()));
        }
    }
    Ok(unknown)
}

/// Warns about unknown users. They are not errors, because a policy may name users before their first login.
fn warn_about_users(document: &Document, state: &State, unknown: Vec<(usize, String)>) {
    if unknown.is_empty() {
        return;
    }
    let spellings = state.users().flat_map(|user| {
        [if user.name.contains('@') { user.name.clone() } else { format!("{}@", user.name) }, user.email.clone()]
    });
    let known: Vec<String> = spellings.filter(|name| name.len() > 1).collect();
    for (offset, name) in unknown {
        let hint = document.suggest(&name, known.iter().map(String::as_str));
        let warnings = &mut document.findings.borrow_mut().warnings;
        warnings.add(offset, Some(&name), format_args!("user {name:?} does not exist{hint}"));
    }
}

/// Warns about unknown services. They are not errors, because a policy may name a service before it is created.
fn warn_about_services(document: &Document, state: &State) {
    let (findings, mut seen) = (&mut *document.findings.borrow_mut(), BTreeSet::new());
    for (offset, reference) in &findings.references {
        let Reference::Service(name) = reference else { continue };
        let meant = policy_names::bound_service(state, name.as_str()).unwrap_or(name);
        if state.service(name).or(state.service(meant)).is_none() && seen.insert(name) {
            let name = name.as_str();
            let hint = document.suggest(name, state.services().map(|service| service.name.as_str()));
            findings.warnings.add(*offset, Some(name), format_args!("service {name:?} does not exist{hint}"));
        }
    }
}

/// Warns about unknown applications. They are not errors, because a policy may name one before it is created.
fn warn_about_apps(document: &Document, state: &State) {
    let (findings, mut seen) = (&mut *document.findings.borrow_mut(), BTreeSet::new());
    for (offset, reference) in &findings.references {
        let Reference::App(name) = reference else { continue };
        let name = name.as_str();
        if seen.insert(name) && apps::by_name(state, name).is_none() {
            let hint = document.suggest(name, apps::all(state).map(|app| app.name.as_str()));
            findings.warnings.add(*offset, Some(name), format_args!("application {name:?} does not exist{hint}"));
        }
    }
}

/// Describes a namesake, and the command that would give it the rules.
pub fn namesake_warning(namesake: &Namesake) -> String {
    format!("{namesake}; if they should, rebind the name (see \"quorumscale policy namesakes\")")
}

fn warn_about_namesakes(document: &Document, state: &State) {
    let mut all: BTreeMap<_, _> = policy_names::namesakes(state).into_iter().map(|it| (it.name.clone(), it)).collect();
    let (findings, mut seen) = (&mut *document.findings.borrow_mut(), BTreeSet::new());
    for (offset, reference) in &findings.references {
        let name = match reference {
            Reference::User(token) => token.as_str(),
            Reference::Service(name) => name.as_str(),
            Reference::App(name) => name.as_str(),
            _ => continue,
        };
        if !seen.insert(name) {
            continue;
        }
        let address = || Some(policy_names::bare(name)).filter(|it| it.contains('@')).map(str::to_ascii_lowercase);
        if let Some(namesake) = all.remove(name).or_else(|| all.remove(&address()?)) {
            findings.warnings.add(*offset, Some(name), namesake_warning(&namesake));
        } else if let Some(user) =
            policy_names::bound_user(state, policy_names::bare(name)).and_then(|id| state.user(id))
            && policy_names::Match::of_user(policy_names::bare(name), user).is_none()
        {
            let message = format!("{name:?} refers to the user who is now named {:?} (ID {})", user.name, user.id);
            findings.warnings.add(*offset, Some(name), message);
        }
    }
}

/// Rejects a policy that has lost its last section of rules, which would allow all traffic.
fn check_rules_remain(policy: &Policy, document: &Document, state: &State) {
    let Some(root) = document.root.as_ref() else { return };
    // Parsing a very large policy again would cost more than this one's whole check.
    let has_rules = |text: &str| {
        text.len() > 1 << 20
            || Policy::parse(text).is_ok_and(|it| it.rules.is_some_and(|all| !all.iter().any(Rule::allows_everything)))
    };
    let is_restricted = || state.policy().is_some_and(|active| has_rules(&active.text));
    if policy.rules.is_none() && document.error_count() == 0 && is_restricted() {
        document.reject(
            root,
            "without \"acls\" and \"grants\", this policy would allow all traffic: add \"grants\": [] to allow none, or \
             \"grants\": [{\"src\": [\"*\"], \"dst\": [\"*\"], \"ip\": [\"*\"]}] to allow all",
        );
    }
}

impl super::PolicyView {
    /// Returns false if the policy has no rules, or if its rules let every node reach every other on all ports.
    pub fn restricts_access(&self) -> bool {
        // Every node either belongs to a member or is tagged.
        let kinds = [Alias::Member, Alias::Tagged];
        let allows =
            |from: &Alias, to: &Alias| self.policy.rules.iter().flatten().any(|rule| rule.allows_all_ports(from, to));
        !self.is_open() && kinds.iter().any(|from| kinds.iter().any(|to| !allows(from, to)))
    }
}

impl Rule {
    fn allows_everything(&self) -> bool {
        self.allows_all_ports(&Alias::Any, &Alias::Any)
    }

    fn allows_all_ports(&self, from: &Alias, to: &Alias) -> bool {
        let covers = |alias: &Alias, kind: &Alias| alias == kind || matches!(alias, Alias::Any | Alias::DangerAll);
        let mut destinations = self.access.iter().filter(|it| it.protocol.is_none()).flat_map(|it| &it.destinations);
        self.sources.iter().any(|alias| covers(alias, from))
            && self.postures.is_empty()
            && destinations.any(|(alias, ports)| covers(alias, to) && ports.contains(&Ports::ALL))
    }
}
