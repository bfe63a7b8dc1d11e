//! Generates states and policy texts from a seed, for tests that compare a fast evaluation with a direct one.

use crate::Policy;
use crate::tests::{register, run, state};
use quorumscale_state::*;
use quorumscale_tailcfg::{Hostinfo, NodeKey};
use serde_json::{Value, json};

/// Names that match nodes by their owner. `d@` and `tag:z` have no nodes.
pub const OWNERS: [&str; 10] = [
    "a@",
    "b@",
    "d@",
    "group:g",
    "tag:x",
    "tag:y",
    "tag:z",
    "autogroup:member",
    "autogroup:member",
    "autogroup:tagged",
];
/// Addresses of nodes, in subnets, between subnets, and on the internet.
pub const ADDRESSES: [&str; 7] =
    ["100.64.0.2", "fd7a:115c:a1e0::3", "10.1.2.3", "10.2.0.1", "10.9.0.1", "8.8.8.8", "2001:db8::1"];
pub const PORTS: [&str; 3] = ["22", "80", "443"];
const PREFIXES: [&str; 8] = [
    "100.64.0.0/29",
    "100.64.0.2",
    "fd7a:115c:a1e0::/126",
    "10.0.0.0/8",
    "10.1.0.0/16",
    "10.2.0.1",
    "8.8.0.0/16",
    "ipset:s",
];
const ROUTES: [&str; 8] = [
    "10.1.0.0/16",
    "10.1.2.0/24",
    "10.2.0.0/24",
    "10.3.0.0/16",
    "8.8.8.8/32",
    "8.8.4.0/24",
    "2001:db8::/32",
    "0.0.0.0/0",
];

/// A deterministic source of choices.
pub struct Seeded(pub u64);

impl Seeded {
    pub fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }

    pub fn pick(&mut self, lists: &[&[&'static str]]) -> &'static str {
        let all = lists.concat();
        all[self.below(all.len())]
    }

    fn several(&mut self, lists: &[&[&'static str]]) -> Vec<&'static str> {
        (0..=self.below(2)).map(|_| self.pick(lists)).collect()
    }

    /// Returns a tailnet with the clients `n1` to `n14`, and up to two WireGuard peers.
    pub fn state(&mut self) -> State {
        let mut state = state(&[("a", "a@x.org"), ("b", "b@x.org"), ("c", "c@y.org"), ("d", "")]);
        for n in 1..=14 {
            let owner = self.owner();
            let hostinfo = self.hostinfo(&format!("n{n}"), 4);
            let routes = hostinfo.routable_ips.iter().copied().filter(|_| self.below(5) > 0).collect();
            register(&mut state, n, owner, hostinfo);
            run(&mut state, Command::SetApprovedRoutes { id: NodeId(n.into()), routes });
        }
        for n in 0..self.below(3) as u8 {
            let peer = WireguardPeer {
                name: format!("peer{n}"),
                public_key: NodeKey([200 + n; 32]),
                owner: self.tags(),
                endpoints: Vec::new(),
                hostinfo: Hostinfo { routable_ips: self.hostinfo("", 2).routable_ips, ..Hostinfo::default() },
                settings: Wireguard { jailed: self.below(2) == 0, ..Wireguard::default() },
                v4_pools: Vec::new(),
            };
            let (peers, policy_version) = (vec![peer], state.policy_version());
            run(&mut state, Command::PutWireguardPeers { peers, replace: false, seed: 0, policy_version });
        }
        state
    }

    fn owner(&mut self) -> Owner {
        match self.below(5) as u64 {
            user @ 1..=3 => Owner::User(UserId(user)),
            _ => self.tags(),
        }
    }

    fn tags(&mut self) -> Owner {
        Owner::Tags(self.several(&[&["tag:x", "tag:y"]]).iter().map(|tag| tag.parse().expect("valid tag")).collect())
    }

    /// Returns a node's report. One node in `rarity` advertises routes.
    fn hostinfo(&mut self, name: &str, rarity: usize) -> Hostinfo {
        let is_router = self.below(rarity) == 0;
        let mut routes: Vec<&str> = ROUTES.into_iter().filter(|_| is_router && self.below(3) == 0).collect();
        routes.extend(routes.contains(&"0.0.0.0/0").then_some("::/0"));
        let (os, is_connector) = (self.pick(&[&["linux", "linux", "windows"]]), is_router && self.below(2) == 0);
        let report = json!({"Hostname": name, "OS": os, "RoutableIPs": routes, "AppConnector": is_connector});
        Hostinfo::parse(&report.to_string()).expect("a valid Hostinfo")
    }

    /// Returns a valid policy with `grants` and `ssh`.
    pub fn policy(&mut self) -> Value {
        let connectors = json!([{"name": "app", "connectors": ["tag:x"], "domains": ["app.example"]}]);
        let empty = json!({
            "groups": {"group:g": ["a@", "c@"]},
            "tagOwners": {"tag:x": [], "tag:y": [], "tag:z": []},
            "ipsets": {"ipset:s": ["10.0.0.0/14", "remove 10.1.0.0/16"]},
            "postures": {"posture:linux": ["node:os == 'linux'"]},
            "nodeAttrs": [{"target": ["*"], "app": {"tailscale.com/app-connectors": connectors}}],
            "grants": [],
            "ssh": [],
        });
        let mut policy = empty.clone();
        for _ in 0..14 {
            let (section, mut rule) = if self.below(3) == 0 { ("ssh", self.ssh()) } else { ("grants", self.grant()) };
            if self.below(5) == 0 {
                rule["srcPosture"] = json!(["posture:linux"]);
            }
            let mut single = empty.clone();
            single[section] = json!([rule]);
            if Policy::parse(&single.to_string()).is_ok() {
                policy[section].as_array_mut().expect("a list").push(rule);
            }
        }
        policy
    }

    fn grant(&mut self) -> Value {
        let special = ["*", "autogroup:self", "autogroup:self", "autogroup:self", "autogroup:internet", "svc:a"];
        let mut grant = json!({
            "src": self.several(&[&OWNERS, &OWNERS, &PREFIXES, &["*", "*", "autogroup:danger-all"]]),
            "dst": self.several(&[&OWNERS, &PREFIXES, &special]),
            "ip": self.several(&[&PORTS, &["*", "tcp:22", "udp:80", "icmp:*"]]),
        });
        match self.below(10) {
            0 => grant["via"] = json!(["tag:x"]),
            1 => grant["app"] = json!({"tailscale.com/cap/drive": [{}]}),
            _ => {}
        }
        grant
    }

    fn ssh(&mut self) -> Value {
        let mut rule = json!({
            "action": self.pick(&[&["accept", "check"]]),
            "src": self.several(&[&OWNERS]),
            "dst": self.several(&[&["autogroup:self", "tag:x", "tag:y", "autogroup:tagged"]]),
            "users": self.several(&[&["root", "autogroup:nonroot", "localpart:*@x.org"]]),
        });
        if self.below(5) == 0 {
            rule["recorder"] = json!([self.pick(&[&["tag:y", "tag:z"]])]);
            rule["enforceRecorder"] = json!(self.below(2) == 0);
        }
        rule
    }
}
