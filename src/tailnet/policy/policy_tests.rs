//! Runs a policy's own `tests` and `sshTests`.
//!
//! The policy treats all nodes of a class alike, so one node represents each class and the cost doesn't grow with the
//! number of node pairs.

mod apps;
mod packets;
mod reach;
mod sessions;

use super::alias::Alias;
use super::bit_set::BitSet;
use super::budget::{Budget, OverBudget};
use super::classes::{ClassId, Classes};
use super::errors::ErrorList;
use super::hujson::Document;
use super::posture::MachineAttributes;
use super::reachability::Reachability;
use super::tailnet::{Device, PolicyService, Tailnet};
use super::{Policy, PolicyError, membership};
use foldhash::HashMap;
use quorumscale_state::{ServiceName, State};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The heading that Tailscale puts above a list of failures.
const FAILED: &str = "test(s) failed";

impl PolicyError {
    /// Returns whether the policy was rejected because its own tests failed.
    pub fn is_failed_test(&self) -> bool {
        self.0.starts_with(FAILED)
    }

    pub(super) fn failed_tests(failures: &str) -> Self {
        Self(format!("{FAILED}:\n{failures}"))
    }
}

/// An entry of `tests` or `sshTests`, by its position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TestId {
    Packets(usize),
    Ssh(usize),
}

impl TestId {
    /// Returns the section and the position in it.
    pub fn entry(self) -> (&'static str, usize) {
        match self {
            Self::Packets(number) => ("tests", number),
            Self::Ssh(number) => ("sshTests", number),
        }
    }
}

/// One element of a test's `accept`, `deny` or `check`. A test with no elements gets one assertion with empty strings.
pub(super) struct Assertion<'p> {
    pub test: TestId,
    pub source: &'p str,
    /// The name of the list.
    pub expected: &'static str,
    /// The destination, or the login name.
    pub target: &'p str,
    pub errors: ErrorList,
}

impl Policy {
    /// Runs the tests, and reports the failures to the document. Fails only if the budget is exceeded.
    pub(super) fn run_tests(
        &self,
        tailnet: Tailnet,
        state: &State,
        budget: &Budget,
        document: &Document,
    ) -> Result<(), PolicyError> {
        let mut failed = self.assertions(tailnet, state, budget)?;
        failed.retain(|assertion| !assertion.errors.is_empty());
        // Report an error that affects a whole test, such as an unknown source, only once.
        failed.dedup_by(|a, b| a.test == b.test && a.errors == b.errors);
        let findings = &mut *document.findings.borrow_mut();
        findings.has_failed_tests = !failed.is_empty();
        for Assertion { test, source, errors, .. } in failed {
            let offset = match test {
                TestId::Packets(number) => self.tests[number].offset,
                TestId::Ssh(number) => self.ssh_tests[number].offset,
            };
            errors.listed().iter().for_each(|error| findings.errors.add(offset, Some(source), error));
            findings.errors.omit(errors.omitted());
        }
        Ok(())
    }

    /// Runs the tests, and returns the result of each assertion in the order of the document.
    pub(super) fn assertions(
        &self,
        tailnet: Tailnet,
        state: &State,
        budget: &Budget,
    ) -> Result<Vec<Assertion<'_>>, PolicyError> {
        let mut assertions = Vec::new();
        if !self.has_tests() {
            return Ok(assertions);
        }
        let mut tailnet = tailnet.with_placeholders(self.tag_owners.keys());
        let existing_services = tailnet.services.len();
        tailnet.add_placeholder_services(self.tested_services().iter());
        let missing_services = &tailnet.services[existing_services..];
        let users = membership::index(&tailnet.users);
        for (posture_attrs, tests) in self.tests_by_posture_attrs() {
            let stopped = |test: TestId, over: OverBudget| {
                let (section, number) = test.entry();
                let fix = "test individual users, tags or hosts, use fewer distinct \"srcPostureAttrs\", or remove \
                           tests or unused tags";
                over.during(&format!("running {section}[{number}]"), fix)
            };
            let names: Vec<Alias> = tests.iter().flat_map(|test| self.names_in(*test)).collect();
            // A test uses the attributes that it specifies, not those that nodes currently report.
            let posture_attrs = posture_attrs.cloned().unwrap_or_default();
            let devices =
                tailnet.devices.iter().map(|it| Device { posture_attrs: posture_attrs.clone(), ..it.clone() });
            let classes = Classes::within(budget, self, &names, &users, devices, &tailnet.services);
            let classes = classes.map_err(|over| stopped(tests[0], over))?;
            let runner = Runner::new(self, &classes, state, missing_services, budget);
            for test in tests {
                let results = match test {
                    TestId::Packets(number) => runner.packet_test(number),
                    TestId::Ssh(number) => runner.ssh_test(number),
                };
                assertions.extend(results.map_err(|over| stopped(test, over))?);
            }
        }
        assertions.sort_by_key(|assertion| assertion.test);
        Ok(assertions)
    }

    /// Returns the services that are destinations in `tests`.
    fn tested_services(&self) -> BTreeSet<ServiceName> {
        let destinations = self.tests.iter().flat_map(|test| test.accept.iter().chain(&test.deny));
        let services = destinations.filter(|text| text.starts_with(ServiceName::PREFIX));
        services.filter_map(|text| packets::name_and_port(text).ok()?.0.parse().ok()).collect()
    }

    /// Groups the tests that can share one classification of the nodes.
    #[allow(clippy::mutable_key_type, reason = "an IP set's cache doesn't affect its order")]
    fn tests_by_posture_attrs(&self) -> BTreeMap<Option<&MachineAttributes>, Vec<TestId>> {
        let packets =
            self.tests.iter().enumerate().map(|(number, test)| (&test.posture_attrs, TestId::Packets(number)));
        let ssh = self.ssh_tests.iter().enumerate().map(|(number, test)| (&test.posture_attrs, TestId::Ssh(number)));
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for (posture_attrs, test) in packets.chain(ssh) {
            groups.entry(self.uses_postures().then_some(posture_attrs)).or_default().push(test);
        }
        groups
    }

    /// Returns the valid names in a test that need a selector.
    fn names_in(&self, test: TestId) -> Vec<Alias> {
        let alias = |text: &str| self.names.alias(text).ok();
        match test {
            TestId::Packets(number) => {
                let test = &self.tests[number];
                let destinations = test.accept.iter().chain(&test.deny);
                let destinations = destinations.filter_map(|text| alias(&packets::name_and_port(text).ok()?.0));
                // Addresses are tested directly.
                destinations.chain(alias(&test.source)).filter(|alias| alias.net().is_none()).collect()
            }
            TestId::Ssh(number) => {
                let test = &self.ssh_tests[number];
                test.destinations.iter().map(|(_, alias)| alias.clone()).chain(alias(&test.source)).collect()
            }
        }
    }
}

/// Runs tests against one classification of the nodes.
struct Runner<'p, 'c> {
    policy: &'p Policy,
    classes: &'c Classes,
    /// Has the guests and the applications, which classes don't depend on.
    state: &'c State,
    /// The classes that each selector matches.
    by_selector: HashMap<usize, BitSet>,
    /// The classes that have an IPv4 address, and those that have an IPv6 address.
    by_family: [BitSet; 2],
    targets: RefCell<reach::TargetCache>,
    reachability: Reachability<'c>,
    ssh_by_login: sessions::RulesByLogin<'c>,
    /// For each class, one address of each family that its nodes have.
    addresses: BTreeMap<ClassId, Vec<IpAddr>>,
    /// The placeholders for tested services that don't exist, sorted by name.
    missing_services: &'c [PolicyService],
    budget: &'c Budget,
}

impl<'p, 'c> Runner<'p, 'c> {
    fn new(
        policy: &'p Policy,
        classes: &'c Classes,
        state: &'c State,
        missing_services: &'c [PolicyService],
        budget: &'c Budget,
    ) -> Self {
        let mut addresses = BTreeMap::<_, Vec<IpAddr>>::new();
        for classified in classes.nodes().filter_map(|(node, _)| classes.classified(node)) {
            let known = addresses.entry(classified.class).or_default();
            for ip in &classified.device.ips {
                if known.iter().all(|other| other.is_ipv4() != ip.is_ipv4()) {
                    known.push(*ip);
                }
            }
        }
        let (mut by_selector, mut by_family) = (HashMap::<_, BitSet>::default(), <[BitSet; 2]>::default());
        for (&class, ips) in &addresses {
            classes.class(class).traits.bits.iter().for_each(|it| by_selector.entry(it).or_default().set(class));
            ips.iter().for_each(|ip| by_family[usize::from(ip.is_ipv6())].set(class));
        }
        Self {
            policy,
            classes,
            state,
            by_selector,
            by_family,
            targets: RefCell::default(),
            reachability: Reachability::new(classes),
            ssh_by_login: sessions::rules_by_login(&classes.program.ssh),
            addresses,
            missing_services,
            budget,
        }
    }

    /// Returns the classes of the nodes that an alias in a test matches.
    fn classes_of(&self, alias: &Alias) -> Result<BitSet, OverBudget> {
        if *alias == Alias::Any {
            self.budget.spend(2 * self.addresses.len())?;
            return Ok(self.addresses.keys().copied().collect());
        }
        self.budget.spend(50 + alias.name_len() + self.addresses.len() / 64)?;
        let selector = self.classes.program.selectors.of_name(alias, &self.policy.names);
        Ok(selector.and_then(|selector| self.by_selector.get(&selector)).cloned().unwrap_or_default())
    }

    /// Records a failure for an assertion.
    fn fail(&self, assertion: &mut Assertion, describe: impl FnOnce() -> String) -> Result<(), OverBudget> {
        let mut bytes = 0;
        assertion.errors.add(|| {
            let text = describe();
            bytes = text.len();
            text
        });
        self.budget.keep(bytes)
    }

    /// Returns the assertions of a test, all of which pass so far.
    fn start(&self, test: TestId, source: &'p str, lists: &[(&'static str, &'p [String])]) -> Vec<Assertion<'p>> {
        let assertion = |expected, target| Assertion { test, source, expected, target, errors: ErrorList::default() };
        let listed =
            lists.iter().flat_map(|&(expected, list)| list.iter().map(move |target| (expected, target.as_str())));
        let assertions: Vec<_> = listed.map(|(expected, target)| assertion(expected, target)).collect();
        if assertions.is_empty() { vec![assertion("", "")] } else { assertions }
    }

    /// Fails all assertions of a test that cannot run.
    fn fail_all(&self, mut assertions: Vec<Assertion<'p>>, error: &str) -> Result<Vec<Assertion<'p>>, OverBudget> {
        assertions.iter_mut().try_for_each(|assertion| self.fail(assertion, || error.to_owned()))?;
        Ok(assertions)
    }
}
