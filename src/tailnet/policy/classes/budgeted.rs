//! Classifies nodes for a single request, and estimates the cost of rendering their rules.
//!
//! The policy size limit does not bound the product of classes and rules. A single class costs at most as much as the
//! program, so the budget is checked after each node.

use super::super::Policy;
use super::super::alias::Alias;
use super::super::budget::{Budget, OverBudget};
use super::super::document_rules::SshUser;
use super::super::program::{ClassTraits, CompiledRule, DestinationMatch, Program, RuleEffect, SourceMatch};
use super::super::ranges::INTERNET;
use super::super::services::CompiledService;
use super::super::tailnet::{Device, PolicyService, Tailnet};
use super::super::user_index::UserIndex;
use super::{Classes, StaleClasses};
use quorumscale_state::NodeId;
use std::cell::LazyCell;
use std::collections::HashSet;
use std::sync::Arc;

/// The memory of a compiled policy, for each entry of its expanded size.
const BYTES_PER_ENTRY: usize = 80;
/// The cost of adding one node to the persistent maps.
const DEVICE_STEPS: usize = 300;
/// The cost of adding a route to the sources of `*`.
const ROUTE_STEPS: usize = 20;

impl Program {
    /// Compiles a policy, with selectors for the `extra` names too.
    pub fn within(budget: &Budget, policy: &Policy, extra: &[Alias]) -> Result<Arc<Self>, OverBudget> {
        budget.fits(policy.size.saturating_mul(BYTES_PER_ENTRY))?;
        let mut program = Self::new(policy);
        extra.iter().for_each(|alias| program.selectors.add_name(alias, &policy.names));
        budget.spend(compile_steps(&program))?;
        Ok(Arc::new(program))
    }
}

impl Classes {
    /// Classifies `devices`. Classes also distinguish the `extra` names, which rules may not mention.
    pub fn within(
        budget: &Budget,
        policy: &Policy,
        extra: &[Alias],
        users: &UserIndex,
        devices: impl Iterator<Item = Device>,
        services: &[PolicyService],
    ) -> Result<Self, OverBudget> {
        let program = Program::within(budget, policy, extra)?;
        Self::measured(budget, policy, program, users, devices, services).map(|(classes, _)| classes)
    }

    /// Like [`Classes::within`], but charges the memory to the budget for the rest of the request.
    pub fn retained(budget: &Budget, policy: &Policy, users: &UserIndex, tailnet: Tailnet) -> Result<Self, OverBudget> {
        let program = Program::within(budget, policy, &[])?;
        let (classes, bytes) =
            Self::measured(budget, policy, program, users, tailnet.devices.into_iter(), &tailnet.services)?;
        budget.keep(bytes).map(|()| classes)
    }

    /// Classifies `devices` with the policy's program. Returns the classes and their estimated memory.
    pub fn measured(
        budget: &Budget,
        policy: &Policy,
        program: Arc<Program>,
        users: &UserIndex,
        devices: impl Iterator<Item = Device>,
        services: &[PolicyService],
    ) -> Result<(Self, usize), OverBudget> {
        let (selector_steps, posture_steps) =
            (program.selectors.steps_per_device(), program.selectors.posture_weight() * 10);
        let (own_steps, router_steps) = (own_steps(&program), program.selectors.steps_per_router());
        let mut bytes = policy.size * BYTES_PER_ENTRY;
        let mut classes = Self { users: users.clone(), ..Self::without_devices(program) };
        for service in services {
            budget.spend(DEVICE_STEPS * (1 + service.hosts.len()) + 50 * service.tags.len() + 2 * selector_steps)?;
            classes.services.set(&classes.program, service.name.clone(), Some(service.clone()));
            let Some(compiled) = classes.services.get(&service.name) else { continue };
            let rules = classes.program.rules_for(&compiled.bits).into_iter();
            budget.spend(rules.map(|number| 10 + classes.program.rules[number].targets.len()).sum())?;
            bytes += service_bytes(&classes.program, compiled);
            budget.fits(bytes)?;
        }
        for device in devices {
            budget.spend(DEVICE_STEPS + own_steps + selector_steps + ROUTE_STEPS * device.routes.len())?;
            if device.forwards() {
                budget.spend(router_steps * (1 + (1 + device.routes.len()).ilog2() as usize))?;
            }
            // Finding the weight reads every attribute, and a test can specify any number of them.
            budget.spend(5 * device.posture_attrs.0.len())?;
            budget.spend(posture_steps.saturating_mul(device.posture_attrs.weight()))?;
            let (id, known) = (device.id, classes.classes.len());
            let stale = &mut StaleClasses { has_no_caches: true, ..StaleClasses::default() };
            if let Some(user) = device.user().filter(|user| !classes.user_bits.contains_key(user)) {
                classes.update_user(user, stale);
                bytes += classes.user_bits.get(&user).map_or(0, |bits| bits.bytes());
            }
            classes.classify(id, Some(device), stale);
            let Some(traits) = classes.traits_of(id) else { continue };
            budget.spend((traits.bits.bytes() + traits.listed_in.bytes()) / 4 + traits.listed_in.len() * 20)?;
            if classes.classes.len() > known {
                budget.spend(class_steps(&classes.program, traits))?;
                bytes += class_bytes(&classes.program, traits);
            }
            budget.fits(bytes)?;
        }
        Ok((classes, bytes))
    }

    /// Returns the traits of a node's class.
    pub fn traits_of(&self, node: NodeId) -> Option<&ClassTraits> {
        self.classified(node).map(|classified| &*self.class(classified.class).traits)
    }

    /// Estimates the bytes of a node's packet filter without rendering it.
    pub fn filter_bytes(&self, node: NodeId) -> usize {
        let Some(traits) = self.traits_of(node) else { return 0 };
        // Packet rules with the same sources and protocol are rendered as one.
        let mut rendered = HashSet::new();
        let rule_bytes = |compiled: &CompiledRule| {
            let addresses = match (&compiled.from, &compiled.effect) {
                (SourceMatch::Own(..), _) => 2 * traits.own.map_or(0, |user| self.devices_of(user).count()),
                (SourceMatch::Sources(source), RuleEffect::Packets(protocol))
                    if !rendered.insert((*source, *protocol)) =>
                {
                    0
                }
                (SourceMatch::Sources(source), _) => self.address_count(*source),
            };
            let capabilities = if let RuleEffect::Capabilities(map) = &compiled.effect { 80 + map.len() } else { 0 };
            let targets = compiled.targets.iter().map(|target| match target.to {
                _ if !target.is_accepted_at(&traits.bits) => 1,
                DestinationMatch::Internet => 80 * INTERNET.len() * target.ports.len(),
                DestinationMatch::Devices => 120 * target.ports.len() + capabilities,
                _ => 60 * target.ports.len() + capabilities,
            });
            20 * addresses + targets.sum::<usize>()
        };
        let rules = traits.rules.iter().chain(&traits.self_rules).map(|index| &self.program.rules[*index]);
        rules.map(rule_bytes).sum::<usize>() + self.service_filter_bytes(node)
    }

    /// Estimates the bytes of the rules for the services that a node hosts.
    fn service_filter_bytes(&self, node: NodeId) -> usize {
        let (mut bytes, mut rendered) = (0, HashSet::new());
        for (number, rule, target) in self.services.hosted_by(node).flat_map(|hosted| hosted.targets(&self.program)) {
            let Some(source) = rule.source() else { continue };
            let (key, capabilities) = match &rule.effect {
                RuleEffect::Packets(protocol) => ((source, *protocol, None), 0),
                RuleEffect::Capabilities(map) => ((source, None, Some(number)), map.len()),
            };
            if rendered.insert(key) {
                bytes += 20 * self.address_count(source) + capabilities;
            }
            bytes += 120 * target.ports.len().max(1);
        }
        bytes
    }

    /// Estimates the memory that rendering a node's SSH rules needs.
    pub fn ssh_bytes(&self, node: NodeId) -> usize {
        let Some(traits) = self.traits_of(node) else { return 0 };
        let applying = self
            .program
            .enforced_ssh_rules(&traits.bits)
            .filter(|compiled| compiled.destinations.intersects(&traits.bits) || compiled.is_for_own(&traits.bits));
        let users = LazyCell::new(|| self.users.iter().count());
        let bytes = applying.map(|compiled| {
            let logins = compiled.rule.users.iter().map(|user| match user {
                SshUser::Literal(text) | SshUser::LocalPart(text) => 2 * text.len(),
                SshUser::NonRoot => 0,
            });
            let texts: usize =
                logins.chain(compiled.rule.accept_env.iter().map(String::len)).map(|len| 200 + len).sum();
            let to_others = compiled.destinations.intersects(&traits.bits);
            // With `localpart:`, each user gets an entry.
            let entries = if to_others && !compiled.domains.is_empty() { 2 + *users } else { 2 };
            let search = if compiled.domains.is_empty() { 0 } else { 8 * *users };
            let own = traits.own.map_or(0, |user| 2 * self.devices_of(user).count());
            // Each principal is a JSON object in memory.
            search
                + entries * (if compiled.recorders.is_empty() { 1000 } else { 4000 } + texts)
                + 700 * (own + if to_others { self.address_count(compiled.source) } else { 0 })
        });
        bytes.sum::<usize>() + self.program.ssh.len()
    }

    /// Estimates the number of addresses and ranges in a source list.
    fn address_count(&self, source: usize) -> usize {
        let spec = &self.program.sources[source];
        let nodes: usize = self.source(source).listed_classes.iter().map(|class| self.class(class).nodes.len()).sum();
        2 * nodes + spec.ranges.len() + if spec.any { self.external_ranges().len() } else { 0 }
    }
}

fn compile_steps(program: &Program) -> usize {
    let rules = program.rules.iter().map(|compiled| {
        let capabilities = if let RuleEffect::Capabilities(map) = &compiled.effect { map.len() } else { 0 };
        50 + 20 * compiled.targets.len() + capabilities
    });
    let sources = program.sources.iter().map(|source| 100 + 30 * source.ranges.len());
    let ssh = program.ssh.iter().map(|compiled| 50 + 20 * (compiled.rule.users.len() + compiled.rule.accept_env.len()));
    1000 + program.selectors.steps + rules.chain(sources).chain(ssh).sum::<usize>()
}

/// Returns the number of steps that a node may need to find its per-user rules.
fn own_steps(program: &Program) -> usize {
    let rules = program.rules.iter().map(|compiled| match &compiled.from {
        SourceMatch::Own(users, _) => 1 + users.as_ref().map_or(0, |users| users.len()),
        SourceMatch::Sources(_) => 0,
    });
    rules.chain(program.ssh.iter().map(|compiled| 1 + program.sources[compiled.source].owners.len())).sum()
}

fn class_steps(program: &Program, traits: &ClassTraits) -> usize {
    let targets: usize = traits.rules.iter().map(|index| 4 + program.rules[*index].targets.len()).sum();
    let ssh: usize = program.ssh.iter().map(|compiled| compiled.destinations.len()).sum();
    let sources =
        [&traits.from, &traits.to, &traits.filtered, &traits.listed_in, &traits.ssh].map(|sources| sources.len());
    500 + targets + ssh + 20 * sources.iter().sum::<usize>() + class_bytes(program, traits) / 16
}

fn class_bytes(program: &Program, traits: &ClassTraits) -> usize {
    let sets = [&traits.bits, &traits.bits, &traits.from, &traits.to, &traits.filtered, &traits.listed_in, &traits.ssh];
    let rules = size_of::<usize>() * (traits.rules.capacity() + traits.self_rules.capacity());
    // Each source has four sets of classes, with up to one bit for this class.
    1500 + sets.map(|set| set.bytes()).iter().sum::<usize>() + rules + program.sources.len() / 2
}

fn service_bytes(program: &Program, compiled: &CompiledService) -> usize {
    let PolicyService { tags, hosts, .. } = &compiled.service;
    let targets = size_of::<(usize, usize)>() * compiled.targets(program).count();
    500 + 100 * (tags.len() + hosts.len()) + compiled.bits.bytes() + 3 * compiled.users.bytes() + targets
}
