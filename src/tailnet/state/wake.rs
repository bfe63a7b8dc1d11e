//! Wake-on-LAN. Few clients report their hardware address, so the one from the last request is kept.

use crate::apply::{Edited, Transaction};
use crate::audit::event::Subject;
use crate::table::WakeAddresses;
use crate::{Done, Node, NodeId, Refused, State};
use serde::{Deserialize, Serialize};

const MAX_REPORTED: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MacAddress([u8; 6]);

/// Records a request to wake a node, and the address if the request has one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Wake {
    pub node: NodeId,
    pub address: Option<MacAddress>,
}

impl Wake {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        txn.node(self.node).ok_or(Refused::NodeNotFound)?;
        self.address.inspect(|address| txn.put::<WakeAddresses>(self.node, *address));
        Ok(Edited::audited(Done::Nothing, "node.wake", Subject::node(txn, self.node), ""))
    }
}

/// Returns the stored address, or else those that the client reports with `TS_WAKE_MAC`.
pub fn addresses(state: &State, node: &Node) -> Vec<MacAddress> {
    let hostinfo = node.hostinfo.fields(&["WoLMACs"]);
    let reported = hostinfo["WoLMACs"].as_array().into_iter().flatten().filter_map(|it| it.as_str()?.parse().ok());
    state.tables.wake_addresses.get(&node.id).map_or_else(|| reported.take(MAX_REPORTED).collect(), |it| vec![**it])
}

#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not the MAC address of a network card: use the form 00:11:22:aa:bb:cc")]
pub struct InvalidMacAddress(String);

impl std::str::FromStr for MacAddress {
    type Err = InvalidMacAddress;

    fn from_str(text: &str) -> Result<Self, InvalidMacAddress> {
        let bytes = hex::decode(text.trim().replace([':', '-', '.'], "")).ok().and_then(|bytes| bytes.try_into().ok());
        let unicast = bytes.map(Self).filter(|it| it.0[0] & 1 == 0 && it.0 != [0; 6]);
        unicast.ok_or_else(|| InvalidMacAddress(text.into()))
    }
}

impl std::fmt::Display for MacAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0.map(|byte| format!("{byte:02x}")).join(":"))
    }
}
