//! Runs an entry of `sshTests`.

use super::super::alias::Alias;
use super::super::budget::OverBudget;
use super::super::classes::ClassId;
use super::super::document_rules::{SshTest, SshUser};
use super::super::program::{ClassTraits, CompiledSshRule};
use super::super::ssh::local_part;
use super::super::tailnet::PolicyUser;
use super::{Assertion, Runner, TestId};
use quorumscale_state::UserId;
use std::collections::{HashMap, HashSet};

/// The result of the SSH rules for a session.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Decision {
    Accept,
    Check,
    Deny,
}

/// An SSH rule, evaluated for one login name.
struct LoginRule<'c> {
    compiled: &'c CompiledSshRule,
    /// Whether all of its sources may use the name.
    for_all: bool,
    /// The users whose email address has the login name as its local part.
    for_users: HashSet<UserId>,
}

/// The positions of the SSH rules for each login name that they list. Those with a pattern are under `None`.
pub(super) type RulesByLogin<'c> = HashMap<Option<&'c str>, Vec<usize>>;

pub(super) fn rules_by_login(rules: &[CompiledSshRule]) -> RulesByLogin<'_> {
    let mut index = RulesByLogin::new();
    for (position, compiled) in rules.iter().enumerate() {
        for user in &compiled.rule.users {
            let name = if let SshUser::Literal(name) = user { Some(name.as_str()) } else { None };
            index.entry(name).or_default().push(position);
        }
    }
    index
}

impl<'p, 'c> Runner<'p, 'c> {
    pub(super) fn ssh_test(&self, number: usize) -> Result<Vec<Assertion<'p>>, OverBudget> {
        let SshTest { source, destinations, accept, deny, check, .. } = &self.policy.ssh_tests[number];
        let lists = [("accept", accept.as_slice()), ("deny", deny), ("check", check)];
        let mut assertions = self.start(TestId::Ssh(number), source, &lists);
        if source.is_empty() {
            return self.fail_all(assertions, "SSH tests entry must have a non-empty src");
        }
        if lists.iter().all(|(_, list)| list.is_empty()) {
            return self.fail_all(assertions, &format!("{source}: a test needs \"accept\", \"deny\" or \"check\""));
        }
        let from = self.policy.names.alias(source).map_or(Ok(Vec::new()), |alias| self.class_list(&alias))?;
        if from.is_empty() {
            return self.fail_all(assertions, &format!("{source}: the source does not match any node"));
        }
        if destinations.is_empty() {
            return self.fail_all(assertions, &format!("{source}: SSH tests entry must have at least one dst"));
        }
        for assertion in &mut assertions {
            let (login, rules) = (assertion.target, self.rules_for(assertion.target)?);
            let (expected, accepted): (_, &[Decision]) = match assertion.expected {
                // A session that requires approval counts as accepted.
                "accept" => ("ALLOWED", &[Decision::Accept, Decision::Check]),
                "check" => ("ALLOWED via check", &[Decision::Check]),
                _ => ("DENIED", &[Decision::Deny]),
            };
            for (name, alias) in destinations {
                let to = if *alias == Alias::SelfOwned { from.clone() } else { self.class_list(alias)? };
                let got = match self.unexpected_decision(&rules, &from, &to, accepted)? {
                    None => continue,
                    Some(Decision::Accept) => "ALLOWED via accept",
                    Some(Decision::Check) => "ALLOWED via check",
                    Some(Decision::Deny) => "DENIED",
                };
                self.fail(assertion, || format!("{source}/{login} -> {name}: expected {expected}, got {got}"))?;
            }
        }
        Ok(assertions)
    }

    fn class_list(&self, alias: &Alias) -> Result<Vec<ClassId>, OverBudget> {
        let classes: Vec<ClassId> = self.classes_of(alias)?.iter().collect();
        self.budget.spend(classes.len()).map(|()| classes)
    }

    /// Returns the rules that let anyone log in as `login`, in the order in which they apply.
    fn rules_for(&self, login: &str) -> Result<Vec<LoginRule<'c>>, OverBudget> {
        let mut users_by_domain: HashMap<&str, Vec<UserId>> = HashMap::new();
        let mut rules = Vec::new();
        let index: &RulesByLogin = &self.ssh_by_login;
        let lists = [Some(login), None].map(|name| index.get(&name).map_or(&[][..], Vec::as_slice));
        let mut positions = lists.concat();
        self.budget.spend(10 + login.len() / 32 + positions.len())?;
        positions.sort();
        positions.dedup();
        let all: &'c [CompiledSshRule] = &self.classes.program.ssh;
        for compiled in positions.into_iter().map(|position| &all[position]) {
            self.budget.spend((1 + compiled.rule.users.len()) * (1 + login.len() / 32))?;
            let for_all = compiled.rule.users.iter().any(|user| match user {
                SshUser::Literal(name) => name == login,
                SshUser::NonRoot => login != "root",
                SshUser::LocalPart(_) => false,
            });
            let mut for_users = HashSet::new();
            for domain in &compiled.domains {
                if !users_by_domain.contains_key(domain.as_str()) {
                    self.budget.spend(20 * self.classes.device_count())?;
                    let has_login_name =
                        |policy_user: &PolicyUser| local_part(policy_user, domain).is_some_and(|name| name == login);
                    let users = self
                        .classes
                        .users
                        .iter()
                        .filter(|policy_user| !login.is_empty() && has_login_name(policy_user));
                    users_by_domain.insert(domain, users.map(|policy_user| policy_user.id).collect());
                }
                for_users.extend(&users_by_domain[domain.as_str()]);
            }
            if for_all || !for_users.is_empty() {
                rules.push(LoginRule { compiled, for_all, for_users });
            }
        }
        Ok(rules)
    }

    /// Returns a decision that is not in `accepted`, if any pair of the classes produces one.
    fn unexpected_decision(
        &self,
        rules: &[LoginRule],
        sources: &[ClassId],
        destinations: &[ClassId],
        accepted: &[Decision],
    ) -> Result<Option<Decision>, OverBudget> {
        let unexpected = |decision: Decision| (!accepted.contains(&decision)).then_some(decision);
        if destinations.is_empty() {
            return Ok(unexpected(Decision::Deny));
        }
        for source in sources {
            let from = self.classes.class(*source);
            let own_rules: Vec<_> =
                rules.iter().filter(|rule| from.traits.listed_in.has(rule.compiled.source)).collect();
            let steps: usize = own_rules.iter().map(|rule| 2 + rule.compiled.destinations.len()).sum();
            self.budget.spend(rules.len())?;
            for destination in destinations {
                self.budget.spend(4 + steps)?;
                let to = &self.classes.class(*destination).traits;
                // Within a class, a session goes to the same node or to another one.
                let (to_itself, to_other) = (source == destination, source != destination || from.nodes.len() > 1);
                for is_same_device in [(true, to_itself), (false, to_other)]
                    .into_iter()
                    .filter_map(|(same, exists)| exists.then_some(same))
                {
                    let rule = own_rules.iter().find(|rule| rule.accepts(&from.traits, to, is_same_device));
                    let decision = rule.map_or(Decision::Deny, |rule| rule.decision());
                    if let Some(decision) = unexpected(decision) {
                        return Ok(Some(decision));
                    }
                }
            }
        }
        Ok(None)
    }
}

impl LoginRule<'_> {
    /// Returns true if the rule applies to a session from one of its sources.
    fn accepts(&self, from: &ClassTraits, to: &ClassTraits, is_same_device: bool) -> bool {
        let is_same_user = from.own.is_some() && from.own == to.own;
        // With `localpart:`, a source may also log in to its own nodes.
        let is_own = if self.compiled.domains.is_empty() {
            self.compiled.to_self && is_same_user
        } else {
            is_same_user || is_same_device
        };
        let may_use_name = self.for_all || from.own.is_some_and(|user| self.for_users.contains(&user));
        may_use_name && (is_own || self.compiled.destinations.intersects(&to.bits))
    }

    fn decision(&self) -> Decision {
        if self.compiled.rule.check.is_some() { Decision::Check } else { Decision::Accept }
    }
}
