//! Finds one page of a sorted list in linear time, without sorting the other pages.

use super::inventory::Inventory;
use super::types::MachineSort;
use quorumscale_state::{Node, Owner, Time};
use quorumscale_tailcfg::ClientRelease;
use std::cmp::Ordering;
use std::net::IpAddr;
use std::ops::Range;

/// Returns the nodes that would be at `positions` after sorting.
pub fn page<'v>(
    inventory: &Inventory<'v>,
    nodes: &[&'v Node],
    sort: MachineSort,
    descending: bool,
    positions: Range<usize>,
) -> Vec<&'v Node> {
    if positions.is_empty() {
        return Vec::new();
    }
    let compare = |(a, first): &(Key<'v>, &'v Node), (b, second): &(Key<'v>, &'v Node)| {
        let by_key = if descending { b.cmp(a) } else { a.cmp(b) };
        by_key.then_with(|| Natural(&first.given_name).cmp(&Natural(&second.given_name)))
    };
    let mut keyed: Vec<_> = nodes.iter().map(|&node| (Key::of(inventory, node, sort), node)).collect();
    keyed.select_nth_unstable_by(positions.end - 1, compare);
    keyed[..positions.end].select_nth_unstable_by(positions.start, compare);
    let page = &mut keyed[positions];
    page.sort_unstable_by(compare);
    page.iter().map(|(_, node)| *node).collect()
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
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
            MachineSort::LastSeen => Self::Time(node.last_seen),
            MachineSort::Expiry if node.expiry.is_none() => Self::Latest,
            MachineSort::Expiry => Self::Time(node.expiry),
        }
    }
}

/// Text that sorts `web-2` before `web-10`. Case only breaks ties.
#[derive(PartialEq, Eq)]
struct Natural<'t>(&'t str);

impl Ord for Natural<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        let (a, b) = (self.0.as_bytes(), other.0.as_bytes());
        let common = a.iter().zip(b).take_while(|(x, y)| x.eq_ignore_ascii_case(y)).count();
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
