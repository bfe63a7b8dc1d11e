//! Addresses that an administrator assigns or reserves.

use super::addresses;
use crate::apply::Transaction;
use crate::table::Reservations;
use crate::{Done, Missing, NodeConflict, NodeId, Outcome, Refused, State, Time};
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::sync::Arc;

/// A range excluded from automatic allocation. An admin can still assign its addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    pub comment: String,
    pub created: Time,
}

impl State {
    /// Returns the reserved prefixes in ascending order. They do not overlap.
    pub fn reservations(&self) -> impl Iterator<Item = (IpNet, &Arc<Reservation>)> + '_ {
        self.tables.reservations.iter().map(|(prefix, reservation)| (*prefix, reservation))
    }

    /// Returns the reserved prefix that contains an address.
    pub(crate) fn reservation_of(&self, address: IpAddr) -> Option<IpNet> {
        let (prefix, _) = self.tables.reservations.range(..=IpNet::from(address)).next_back()?;
        prefix.contains(&address).then_some(*prefix)
    }
}

const MAX_RESERVATIONS: usize = 10_000;

/// Assigns addresses to a node, replacing its current address in each given family.
pub(crate) fn assign(txn: &mut Transaction, id: NodeId, addresses: &[IpAddr]) -> Outcome {
    txn.node(id).ok_or(Refused::NodeNotFound)?;
    for &address in addresses {
        check_available(txn, address, Some(id))?;
        txn.edit_node(id, |node| match address {
            IpAddr::V4(address) => node.ipv4 = Some(address),
            IpAddr::V6(address) => node.ipv6 = Some(address),
        })?;
    }
    Ok(Done::Node(id))
}

/// Checks that an address is assignable, and that no service and no node other than `owner` has it.
pub(crate) fn check_available(state: &State, address: IpAddr, owner: Option<NodeId>) -> Result<(), Refused> {
    let prefix = tailnet_prefix(state, address.into())?;
    let problem = if addresses::is_special(address) || [prefix.network(), prefix.broadcast()].contains(&address) {
        format!("has a special meaning in {prefix}: choose another address")
    } else if let Some(other) = state.node_by_ip(address).filter(|other| Some(other.id) != owner) {
        format!("belongs to node {} ({}): give that node another address first", other.id, other.given_name)
    } else if let Some(service) = state.service_by_ip(address) {
        format!("belongs to the service {}: give that service another address first", service.name)
    } else if state.indexes.features.guest_addresses.contains(&address) {
        "belongs to a node of another tailnet that takes part in a share: choose another address".into()
    } else {
        return Ok(());
    };
    Err(NodeConflict::UnavailableAddress { address, problem: problem.clone() }.into())
}

pub(crate) fn reserve(txn: &mut Transaction, prefix: IpNet, comment: &str) -> Outcome {
    let overlaps = |other: &IpNet| *other != prefix && (other.contains(&prefix) || prefix.contains(other));
    let problem = if tailnet_prefix(txn, prefix)? == prefix {
        "is the whole tailnet, so no node could join: reserve a part of it".into()
    } else if let Some(other) = txn.reservations().map(|(other, _)| other).find(overlaps) {
        format!("overlaps the reservation {other}: release that one first")
    } else if txn.tables.reservations.len() >= MAX_RESERVATIONS {
        format!("would exceed the limit of {MAX_RESERVATIONS} reservations: combine some into a larger prefix")
    } else {
        txn.put::<Reservations>(prefix, Reservation { comment: comment.into(), created: txn.now() });
        return Ok(Done::Nothing);
    };
    Err(NodeConflict::UnavailablePrefix { prefix, problem: problem.clone() }.into())
}

pub(crate) fn release(txn: &mut Transaction, prefix: IpNet) -> Outcome {
    if !txn.tables.reservations.contains_key(&prefix) {
        return Err(Missing::Reservation(prefix).into());
    }
    txn.delete::<Reservations>(&prefix);
    Ok(Done::Nothing)
}

/// Returns the tailnet prefix that contains `part`.
fn tailnet_prefix(state: &State, part: IpNet) -> Result<IpNet, Refused> {
    let settings = state.settings().ok_or(Refused::NotBootstrapped)?;
    let prefixes = || settings.prefix_v4.map(IpNet::V4).into_iter().chain(settings.prefix_v6.map(IpNet::V6));
    prefixes().find(|prefix| prefix.contains(&part)).ok_or_else(|| {
        let all: Vec<String> = prefixes().map(|prefix| prefix.to_string()).collect();
        NodeConflict::OutsideOfTailnet { part, ranges: all.join(" or ") }.into()
    })
}
