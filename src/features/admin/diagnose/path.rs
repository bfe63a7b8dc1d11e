//! Interprets the source's pings: whether they arrived, which path they took, and why it is not direct.

use super::checks::subject;
use super::probes::{PingError, Pings, Pong, Through};
use super::types::{DiagnosedPath, Finding, FindingCode, Stage};
use quorumscale_state::Node;
use quorumscale_tailcfg::NetInfo;
use std::net::SocketAddr;
use std::sync::Arc;

pub const UDP_FIX: &str = "Allow outbound UDP in the firewall, including port 3478 (STUN) of the relays.";
pub const PEER_RELAY_FIX: &str = "Set up a peer relay: run \"tailscale set --relay-server-port=40000\" on a nearby \
    node that can accept UDP on that port, and grant tailscale.com/cap/relay for it in the policy.";

/// The two nodes of a tunnel.
pub struct Link<'a> {
    pub source: &'a Node,
    pub hop: &'a Node,
    /// Whether the caller may learn about the hop's network.
    pub may_inspect_hop: bool,
    /// The peer relays that the caller may know about.
    pub peer_relays: &'a [Arc<Node>],
}

impl Link<'_> {
    /// Returns the findings about the pings, and the path if the hop responded.
    pub fn check(&self, pings: &Pings, relay_name: &dyn Fn(u32) -> String) -> (Vec<Finding>, Option<DiagnosedPath>) {
        let (source, hop) = (&self.source.given_name, &self.hop.given_name);
        let unknown = |reason: String| {
            Stage::Path
                .unknown(format!("Could not check the path: {reason}."))
                .with_fix(format!("Run \"tailscale ping {hop}\" on {source}."))
        };
        let finding = match (&pings.path, &pings.tunnel) {
            (Ok(pong), _) if pong.peer.is_some_and(|peer| self.hop.addresses().all(|own| own != peer)) => {
                unknown(format!("{source} sends the packets to another node than {hop}"))
            }
            (Ok(pong), Ok(())) => return self.describe(pong, relay_name),
            (Err(PingError::Request(error)), _) | (_, Err(PingError::Request(error))) => unknown(error.to_string()),
            (Err(PingError::Refused(reason)), _) | (_, Err(PingError::Refused(reason))) => Stage::Path
                .failed(FindingCode::NoRoute, format!("The client on {source} cannot send to the destination: {reason}."))
                .with_fix(format!("Check that \"tailscale status\" on {source} lists {hop}, and that it accepts routes."))
                .at(self.source),
            (Err(PingError::Silence), Ok(())) => unknown(format!("the tunnel to {hop} works, but its path is not known")),
            (Ok(_), Err(PingError::Silence)) => Stage::Path
                .failed(FindingCode::NoTunnel, format!("{hop} responds, but no WireGuard tunnel to it comes up."))
                .with_fix(format!("Check that \"tailscale status\" on {hop} lists {source}, and that both clocks are correct.")),
            (Err(PingError::Silence), Err(PingError::Silence)) => Stage::Path
                .failed(FindingCode::NoResponse, format!("{hop} does not respond to pings from {source}, directly or through a relay."))
                .with_fix("Run \"tailscale netcheck\" on both nodes, and allow UDP or the relays' TCP port in their firewalls."),
        };
        (vec![finding], None)
    }

    fn describe(&self, pong: &Pong, relay_name: &dyn Fn(u32) -> String) -> (Vec<Finding>, Option<DiagnosedPath>) {
        let (through, how) = match pong.through {
            Through::Direct(endpoint) => (endpoint.to_string(), "directly at"),
            Through::PeerRelay(endpoint) => (self.peer_relay_name(endpoint), "through the peer relay"),
            Through::Relay(region) => {
                let name = Some(relay_name(region)).filter(|name| !name.is_empty());
                (name.unwrap_or_else(|| format!("region {region}")), "through the relay")
            }
        };
        let latency_ms = (pong.latency.as_secs_f64() * 1e4).round() / 10.0;
        let responded =
            Stage::Path.passed(format!("{} responded in {latency_ms} ms, {how} {through}.", self.hop.given_name));
        let reason = match pong.through {
            Through::Direct(_) => None,
            // A peer relay is the usual fix.
            Through::PeerRelay(_) => Some(self.why_not_direct().with_fix("")),
            Through::Relay(_) => Some(self.why_not_direct()),
        };
        let path = DiagnosedPath { kind: pong.through.kind(), through, latency_ms };
        ([Some(responded), reason].into_iter().flatten().collect(), Some(path))
    }

    fn peer_relay_name(&self, endpoint: SocketAddr) -> String {
        let is_at = |relay: &&Arc<Node>| relay.endpoints.iter().any(|own| own.addr.ip() == endpoint.ip());
        match self.peer_relays.iter().filter(is_at).collect::<Vec<_>>().as_slice() {
            [relay] => relay.given_name.clone(),
            _ => endpoint.to_string(),
        }
    }

    fn why_not_direct(&self) -> Finding {
        let with = |has: fn(&NetInfo) -> bool| -> Vec<&Node> {
            let known = [Some(self.source), self.may_inspect_hop.then_some(self.hop)].into_iter().flatten();
            known.filter(|node| has(&NetInfo::of(&node.hostinfo))).collect()
        };
        let blocked = with(NetInfo::is_udp_blocked);
        let behind_nat = with(|network| network.hard_nat == Some(true) && network.port_mapping != Some(true));
        let warning = |code, reason: String| Stage::Path.warning(code, format!("The path is not direct: {reason}."));
        if let Some(first) = blocked.first() {
            // A peer relay needs UDP too, so it would not help.
            return warning(FindingCode::UdpBlocked, subject(&blocked, "has", "have") + " no working UDP")
                .with_fix(UDP_FIX)
                .at(first);
        }
        let fix = self.peer_relay_fix()
            + " Alternatively, open or forward Tailscale's UDP port (41641 by default) on one side.";
        match behind_nat.first() {
            Some(first) => {
                let reason = subject(&behind_nat, "is", "are")
                    + " behind a hard NAT, which uses another port for each destination";
                warning(FindingCode::HardNat, reason).with_fix(fix).at(first)
            }
            None => {
                warning(FindingCode::NoDirectPath, "a firewall or NAT probably drops UDP between the two nodes".into())
                    .with_fix(fix)
            }
        }
    }

    fn peer_relay_fix(&self) -> String {
        match self.peer_relays.iter().find(|relay| ![self.source.id, self.hop.id].contains(&relay.id)) {
            Some(relay) => format!(
                "{} offers to be a peer relay: check that the policy grants tailscale.com/cap/relay for it, and that both \
                 nodes can reach its UDP port.",
                relay.given_name
            ),
            None => PEER_RELAY_FIX.into(),
        }
    }
}
