//! Wakes a node through online nodes on the same LAN.

use crate::auth::Principal;
use crate::error::{ErrorKind, OperationError};
use crate::{Options, edit_feature};
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::{C2nError, C2nRequest};
use quorumscale_state::wake::{self, MacAddress, Wake};
use quorumscale_state::{Command, Node, NodeId, Owner};
use quorumscale_util::outbound::is_private;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// Clients don't report their netmasks, so the closest few all send.
const MAX_SENDERS: usize = 3;
const TIME_LIMIT: Duration = Duration::from_secs(3);
/// How long further nodes are tried while none has sent the packet.
const SEARCH_TIME: Duration = Duration::from_secs(15);
const MAX_ERRORS_SHOWN: usize = 5;

#[derive(Default, Deserialize, JsonSchema, Serialize)]
#[serde(default)]
pub struct WakeRequest {
    /// The node's MAC address, which is remembered for later requests.
    pub mac: String,
    /// The ID, name or address of the node that sends the packet. By default, nodes on the same LAN are found by their addresses.
    pub via: String,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct WakeResult {
    /// The nodes that have sent the packet.
    pub senders: Vec<String>,
}

pub async fn wake(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    id: NodeId,
    request: &WakeRequest,
) -> Result<WakeResult, OperationError> {
    let address = Some(&request.mac)
        .filter(|it| !it.is_empty())
        .map(|it| it.parse::<MacAddress>())
        .transpose()
        .map_err(|error| OperationError::conflict(error.to_string()))?;
    let view = options.cluster.linearizable().await?;
    let node = view.node(id).ok_or_else(|| OperationError::not_found("node not found"))?;
    let (name, addresses) = (&node.given_name, address.map_or_else(|| wake::addresses(&view, node), |it| vec![it]));
    if addresses.is_empty() {
        return Err(OperationError::conflict(format!("the MAC address of {name} is not known: give it once (--mac)")));
    }
    // Nothing proves that a MAC address is her node's, so through others' nodes a member could wake any machine.
    let may_use = |it: &Node| principal.member().is_none_or(|me| it.owner == Owner::User(me));
    let via = view.find_node(&request.via).map(|it| it.id);
    let rank = |it: &Node| {
        if request.via.is_empty() { closeness(node, it) } else { (via == Some(it.id)).then_some(0) }
    };
    let usable = view
        .nodes()
        .filter(|it| it.id != id && !it.ingress && view.is_online(it.id) && view.authorized(it.id).is_some());
    let mut senders: Vec<_> = usable.filter_map(|it| Some((rank(it).filter(|_| may_use(it))?, it))).collect();
    // Phones cannot send the packet.
    senders.sort_by_key(|(rank, it)| (["iOS", "android"].contains(&it.hostinfo.os.as_str()), std::cmp::Reverse(*rank)));
    if senders.is_empty() {
        return Err(OperationError::conflict(match request.via.as_str() {
            _ if principal.member().is_some() => {
                format!("only your own online nodes can wake {name}: name one on its LAN (--via), or ask an admin")
            }
            "" => {
                format!("no online node is on the LAN where {name} was last seen: start one there, or name one (--via)")
            }
            via => format!("there is no other online node named {via:?}"),
        }));
    }
    edit_feature(options, ctx, "waking the node", Command::Wake(Wake { node: id, address })).await?;
    send_through(options, senders.into_iter().map(|(_, sender)| &**sender).collect(), &addresses).await
}

/// Asks the candidates in order until enough have sent the packet. Only a request shows that a node cannot, as with
/// programs that embed Tailscale.
async fn send_through(
    options: &Options,
    candidates: Vec<&Node>,
    addresses: &[MacAddress],
) -> Result<WakeResult, OperationError> {
    let (started, mut candidates) = (Instant::now(), candidates.into_iter());
    let (mut senders, mut errors) = (Vec::new(), Vec::new());
    while started.elapsed() < if senders.is_empty() { SEARCH_TIME } else { TIME_LIMIT } {
        let next: Vec<_> = candidates.by_ref().take(MAX_SENDERS - senders.len()).collect();
        if next.is_empty() {
            break;
        }
        let requests: Vec<_> = next.iter().map(|sender| send(options, sender, addresses)).collect();
        for (sender, result) in next.iter().zip(futures::future::join_all(requests).await) {
            match result {
                Ok(()) => senders.push(sender.given_name.clone()),
                Err(error) => errors.push(format!("{}: {error}", sender.given_name)),
            }
        }
    }
    if !senders.is_empty() {
        return Ok(WakeResult { senders });
    }
    if errors.len() > MAX_ERRORS_SHOWN {
        let omitted = errors.drain(MAX_ERRORS_SHOWN..).count();
        errors.push(format!("and {omitted} more"));
    }
    let text = format!("no node could send the packet ({}): name another node (--via)", errors.join("; "));
    Err(OperationError::new(ErrorKind::UpstreamFailed, text))
}

#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error(transparent)]
    Request(#[from] C2nError),
    #[error("it has no network that allows broadcasts")]
    NoNetwork,
}

async fn send(options: &Options, sender: &Node, addresses: &[MacAddress]) -> Result<(), SendError> {
    for address in addresses {
        let response = options.cluster.ask_node(sender.id, C2nRequest::Wake(*address), TIME_LIMIT).await?;
        if serde_json::from_slice::<serde_json::Value>(&response.body).unwrap_or_default()["SentTo"][0].is_null() {
            return Err(SendError::NoNetwork);
        }
    }
    Ok(())
}

/// Returns a higher number the more likely two nodes are on one LAN, or `None` if they are not.
fn closeness(a: &Node, b: &Node) -> Option<u32> {
    let addresses = |node: &Node| node.endpoints.iter().map(|it| it.addr.ip()).collect::<Vec<_>>();
    let (a, b) = (addresses(a), addresses(b));
    let [public_a, public_b] =
        [&a, &b].map(|all| Vec::from_iter(all.iter().filter(|ip| ip.is_ipv4() && !is_private(**ip))));
    // Most homes use the same few private ranges.
    let shares_router = public_a.iter().any(|ip| public_b.contains(ip));
    let needed = if shares_router {
        16
    } else if public_a.is_empty() || public_b.is_empty() {
        24
    } else {
        32
    };
    let common = a.iter().flat_map(|x| b.iter().map(move |y| (*x, *y))).filter_map(|pair| match pair {
        // Equal addresses belong to a bridge for containers.
        (IpAddr::V4(x), IpAddr::V4(y)) if x != y && x.is_private() => {
            Some((x.to_bits() ^ y.to_bits()).leading_zeros()).filter(|bits| *bits >= needed)
        }
        (IpAddr::V6(x), IpAddr::V6(y)) if x != y && !x.is_unicast_link_local() => {
            (x.segments()[..4] == y.segments()[..4]).then_some(64)
        }
        _ => None,
    });
    common.max().map(|bits| bits + 32 * u32::from(shares_router))
}
