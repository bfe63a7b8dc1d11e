//! Decides whether all or none of a test's sources reach its destinations, without trying each pair of classes.

use super::super::bit_set::BitSet;
use super::super::budget::OverBudget;
use super::super::reachability::{Destinations, Packet};
use super::Runner;
use foldhash::HashMap;
use quorumscale_state::UserId;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;

/// The size at which the cache of destinations is emptied.
const MAX_CACHED_BYTES: usize = 8 << 20;

/// The addresses that a name in a test stands for.
pub(super) enum Addresses {
    Listed(Vec<IpAddr>),
    /// One address of each family for each of these classes.
    Classes(BitSet),
}

/// Addresses of one family that are open to the same rules.
pub(super) struct TargetGroup {
    destinations: Destinations,
    is_ipv6: bool,
    /// One address for each user, because only `autogroup:self` can distinguish them.
    examples: BTreeMap<Option<UserId>, IpAddr>,
}

/// The groups of each tested destination, by its name.
#[derive(Default)]
pub(super) struct TargetCache {
    by_name: HashMap<String, Rc<[TargetGroup]>>,
    bytes: usize,
}

impl Runner<'_, '_> {
    /// Groups the addresses of the destination with this name.
    pub(super) fn target_groups(&self, name: String, addresses: &Addresses) -> Result<Rc<[TargetGroup]>, OverBudget> {
        let cache = &mut *self.targets.borrow_mut();
        if let Some(known) = cache.by_name.get(&name) {
            return Ok(known.clone());
        }
        if cache.bytes > MAX_CACHED_BYTES {
            *cache = TargetCache::default();
        }
        let ips = match addresses {
            Addresses::Listed(ips) => ips.clone(),
            Addresses::Classes(classes) => classes.iter().flat_map(|class| &self.addresses[&class]).copied().collect(),
        };
        cache.bytes += 100 + name.len() + 50 * ips.len();
        let mut groups = HashMap::<_, BTreeMap<_, _>>::default();
        for ip in ips {
            let key = (self.reachability.destinations(ip, self.budget)?, ip.is_ipv6());
            let examples = groups.entry(key).or_insert_with_key(|(destinations, _)| {
                cache.bytes += 500 + destinations.bytes();
                BTreeMap::new()
            });
            examples.insert(self.reachability.own_user(ip), ip);
            self.budget.fits(cache.bytes)?;
        }
        let mut groups: Vec<_> = groups
            .into_iter()
            .map(|((destinations, is_ipv6), examples)| TargetGroup { destinations, is_ipv6, examples })
            .collect();
        // A test stops at its first failure, so a fixed order keeps the number of steps the same in every run.
        groups.sort_by_cached_key(|group| group.examples.values().next().copied());
        Ok(cache.by_name.entry(name).or_insert(groups.into()).clone())
    }

    /// Returns true if every source reaches every target of its family, or with `must_reach` false, if none does.
    pub(super) fn holds(
        &self,
        must_reach: bool,
        sources: &Addresses,
        targets: &[TargetGroup],
        packet: Packet,
    ) -> Result<bool, OverBudget> {
        let mut has_pair = false;
        for group in targets {
            let is_of_family = |ip: &&IpAddr| ip.is_ipv6() == group.is_ipv6;
            let rules = self.reachability.rules_to(&group.destinations, packet, self.budget)?;
            let undecided: Vec<&IpAddr> = match sources {
                Addresses::Listed(ips) => {
                    has_pair |= ips.iter().any(|ip| is_of_family(&ip));
                    ips.iter().collect()
                }
                Addresses::Classes(classes) => {
                    has_pair |= classes.intersects(&self.by_family[usize::from(group.is_ipv6)]);
                    let undecided = self.undecided(must_reach, classes, group, &rules)?;
                    undecided.iter().flat_map(|class| &self.addresses[class]).collect()
                }
            };
            self.budget.spend(undecided.len())?;
            for from in undecided.into_iter().filter(is_of_family) {
                let user = self.reachability.own_user(*from);
                let other = group.examples.iter().find(|(other, _)| **other != user).map(|(_, ip)| ip);
                for to in group.examples.get(&user).into_iter().chain(other) {
                    if self.reachability.reaches(*from, *to, &rules, self.budget)? != must_reach {
                        return Ok(false);
                    }
                }
            }
        }
        Ok(has_pair || !must_reach)
    }

    /// Returns the classes that could fail an assertion: those that no rule lists if they must reach the group, and
    /// otherwise those that a rule may include.
    fn undecided(
        &self,
        must_reach: bool,
        sources: &BitSet,
        group: &TargetGroup,
        rules: &[usize],
    ) -> Result<Vec<usize>, OverBudget> {
        self.budget.spend((1 + rules.len()) * (2 + self.addresses.len() / 256))?;
        let (program, mut included) = (&self.classes.program, BitSet::default());
        for number in rules {
            let Some(source) = program.rules[*number].source() else {
                if !must_reach && group.examples.keys().any(Option::is_some) {
                    included.add(sources);
                }
                continue;
            };
            // A range in `src` includes only one of a node's addresses, or none if the node is its router.
            let (spec, set) = (&program.sources[source], self.classes.source(source));
            included.add(if must_reach && !spec.any && !spec.everywhere { &set.listed_classes } else { &set.from });
        }
        Ok(if must_reach { sources.difference(&included).collect() } else { sources.intersection(&included).collect() })
    }
}
