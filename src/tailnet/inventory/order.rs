//! Finds one page of a sorted list in a single pass, without sorting the other pages.

use crate::{Filter, Inventory, MachineSort};
use quorumscale_state::{Node, Owner, Time};
use quorumscale_tailcfg::ClientRelease;
use std::cmp::Ordering;
use std::net::IpAddr;
use std::ops::Range;

/// A sort order. Names break ties, always in ascending order.
#[derive(Clone, Copy)]
pub struct Order {
    pub by: MachineSort,
    pub descending: bool,
}

/// One page of a list.
pub struct Found<T> {
    pub page: Vec<T>,
    /// The number of items on all pages.
    pub total: usize,
}

impl<'v> Inventory<'v> {
    /// Returns the matching nodes that would be at `positions` after sorting.
    pub fn page(&self, filter: Filter, order: Order, positions: Range<usize>) -> Found<&'v Node> {
        let directed = |ordering: Ordering| if order.descending { ordering.reverse() } else { ordering };
        if order.by == MachineSort::Name && self.member.is_none() && filter.is_empty() {
            // The index stores the names next to each other, whereas every node record would cost cache misses.
            let names = self.view.node_names().map(Natural);
            let Found { page, total } = select(names, positions, |a, b| directed(a.cmp(b)));
            let nodes = page.into_iter().filter_map(|name| self.view.node_by_name(name.0));
            return Found { page: nodes.map(|node| &**node).collect(), total };
        }
        let keyed = filter.select(self).map(|node| (Key::of(self, node, order.by), node));
        let Found { page, total } = select(keyed, positions, |(a, first), (b, second)| {
            directed(a.cmp(b)).then_with(|| Natural(&first.given_name).cmp(&Natural(&second.given_name)))
        });
        Found { page: page.into_iter().map(|(_, node)| node).collect(), total }
    }
}

/// Returns the items at `positions` in sorted order. For an early page, most items cost one comparison.
fn select<T: Copy>(
    items: impl Iterator<Item = T>,
    positions: Range<usize>,
    compare: impl Fn(&T, &T) -> Ordering,
) -> Found<T> {
    let (mut kept, mut total) = (Vec::new(), 0);
    // Drops the items that sort after the page, and returns the first of them.
    let trim = |kept: &mut Vec<T>| {
        let cutoff = (kept.len() > positions.end).then(|| *kept.select_nth_unstable_by(positions.end, &compare).1);
        kept.truncate(positions.end);
        cutoff
    };
    let mut cutoff: Option<T> = None;
    for item in items {
        total += 1;
        if cutoff.as_ref().is_none_or(|cutoff| compare(&item, cutoff).is_lt()) {
            kept.push(item);
            if kept.len() / 2 > positions.end {
                cutoff = trim(&mut kept);
            }
        }
    }
    trim(&mut kept);
    if positions.start >= kept.len() {
        return Found { page: Vec::new(), total };
    }
    kept.select_nth_unstable_by(positions.start, &compare);
    let mut page = kept.split_off(positions.start);
    page.sort_unstable_by(&compare);
    Found { page, total }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Key<'v> {
    Text(Natural<'v>),
    Id(u64),
    Address(Option<IpAddr>),
    Version(Option<ClientRelease>),
    Time(Option<Time>),
    /// Sorts after every time: the node is online now, or its key never expires.
    Latest,
}

impl<'v> Key<'v> {
    fn of(inventory: &Inventory<'v>, node: &'v Node, sort: MachineSort) -> Self {
        match sort {
            MachineSort::Name => Self::Text(Natural(&node.given_name)),
            MachineSort::Id => Self::Id(node.id.0),
            MachineSort::Owner => Self::Text(Natural(match &node.owner {
                Owner::User(id) => inventory.view.user(*id).map_or("", |user| user.name.as_str()),
                Owner::Tags(tags) => tags.first().map_or("", |tag| tag.as_str()),
            })),
            MachineSort::Address => Self::Address(node.addresses().next()),
            MachineSort::Os => Self::Text(Natural(&node.hostinfo.os)),
            MachineSort::Version => Self::Version(node.hostinfo.ipn_version.parse().ok()),
            MachineSort::LastSeen if inventory.is_online(node) => Self::Latest,
            MachineSort::LastSeen => Self::Time(inventory.view.last_seen(node)),
            MachineSort::Expiry if node.expiry.is_none() => Self::Latest,
            MachineSort::Expiry => Self::Time(node.expiry),
        }
    }
}

/// Text that sorts `web-2` before `web-10`. Case only breaks ties.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Natural<'t>(&'t str);

impl Ord for Natural<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        let (a, b) = (self.0.as_bytes(), other.0.as_bytes());
        let common = a.iter().zip(b).take_while(|(x, y)| x == y || x.eq_ignore_ascii_case(y)).count();
        let digits = |text: &[u8]| text[common..].iter().take_while(|byte| byte.is_ascii_digit()).count();
        let next = |text: &[u8]| text.get(common).map(u8::to_ascii_lowercase);
        let (in_a, in_b) = (digits(a), digits(b));
        let is_in_number = (in_a > 0 && in_b > 0) || a[..common].last().is_some_and(u8::is_ascii_digit);
        let by_length = if is_in_number { in_a.cmp(&in_b) } else { Ordering::Equal };
        by_length.then_with(|| next(a).cmp(&next(b))).then_with(|| a.cmp(b))
    }
}

impl PartialOrd for Natural<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_match_a_full_sort() {
        const TOTAL: usize = 101;
        for stride in [1, 37, TOTAL - 1] {
            for (start, length) in (0..TOTAL + 2).flat_map(|start| [0, 1, 7, 200].map(|length| (start, length))) {
                let found = select((0..TOTAL).map(|n| n * stride % TOTAL), start..start + length, usize::cmp);
                assert_eq!(found.page, Vec::from_iter(start..TOTAL.min(start + length)), "stride {stride}");
                assert_eq!(found.total, TOTAL);
            }
        }
    }

    #[test]
    fn natural_order_is_total() {
        let sorted =
            ["", "9", "10", "A", "a", "a-1", "a1", "a1-b", "a1b", "a2", "a02", "a10", "a19", "a100", "ab", "B"];
        for (i, a) in sorted.into_iter().enumerate() {
            for (j, b) in sorted.into_iter().enumerate() {
                assert_eq!(Natural(a).cmp(&Natural(b)), i.cmp(&j), "{a} and {b}");
            }
        }
    }
}
