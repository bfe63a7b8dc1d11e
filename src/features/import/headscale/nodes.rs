//! Reads nodes. Their keys and addresses are preserved so that users don't have to log in again.

use super::database::{Database, DatabaseError};
use super::row::{Row, ValueError};
use super::{ImportReport, counted};
use ipnet::IpNet;
use quorumscale_config::HeadscaleConfig;
use quorumscale_state::{
    AuthKeyId, Endpoint, Node, NodeId, Owner, PreAuthKey, RegisterMethod, User, UserId, given_name_fault, label_of,
};
use quorumscale_tailcfg::{CapVer, ClientRelease, DiscoKey, Hostinfo, MachineKey, NodeKey};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

/// The maximum number of endpoints kept per node. Typical nodes have fewer than 20.
const MAX_ENDPOINTS: usize = 64;

/// The data that nodes refer to.
pub struct References<'a> {
    pub users: &'a [User],
    pub keys: &'a [PreAuthKey],
    pub config: &'a HeadscaleConfig,
}

/// Returns all nodes except deleted ones.
pub fn read(
    database: &Database,
    references: &References,
    report: &mut ImportReport,
) -> Result<Vec<Node>, DatabaseError> {
    let mut reader = Reader {
        users: references.users.iter().map(|user| user.id).collect(),
        keys: references.keys.iter().map(|key| (key.id, key.ephemeral)).collect(),
        config: references.config,
        report,
        deleted: 0,
    };
    let rows = database.rows("nodes", |row| reader.node(row))?;
    if reader.deleted > 0 {
        reader.report.note(format!("skipping {}", counted(reader.deleted, "deleted node")));
    }
    let mut nodes: Vec<Node> = rows.into_iter().flatten().collect();
    reader.name(&mut nodes);
    reader.check_unique(&nodes);
    nodes.iter().for_each(|node| reader.check_release(node));
    Ok(nodes)
}

struct Reader<'a> {
    users: BTreeSet<UserId>,
    /// Maps each auth key to its ephemeral flag.
    keys: BTreeMap<AuthKeyId, bool>,
    config: &'a HeadscaleConfig,
    report: &'a mut ImportReport,
    deleted: usize,
}

impl Reader<'_> {
    /// Converts a row to a node. If the node is skipped, adds the reason to the report and returns `None`.
    fn node(&mut self, row: &Row) -> Result<Option<Node>, ValueError> {
        if row.time("deleted_at")?.is_some() {
            self.deleted += 1;
            return Ok(None);
        }
        let (id, host_name) = (NodeId(row.number()?), row.text("hostname")?);
        let keys = (row.parsed::<MachineKey>("machine_key")?, row.parsed::<NodeKey>("node_key")?);
        let (Some(machine_key), Some(node_key)) = keys else { return Ok(self.keyless(id, &host_name)) };
        if machine_key.is_zero() || node_key.is_zero() {
            return Ok(self.keyless(id, &host_name));
        }
        let Some(owner) = self.owner(row, id, &host_name)? else { return Ok(None) };
        let auth_key = row.reference("auth_key_id")?.map(AuthKeyId).filter(|key| self.keys.contains_key(key));
        Ok(Some(Node {
            id,
            machine_key,
            node_key,
            disco_key: row.parsed::<DiscoKey>("disco_key")?.filter(|key| !key.is_zero()),
            owner,
            given_name: row.text("given_name")?,
            renamed: false,
            ipv4: self.address(row, "ipv4", id)?.and_then(|ip| if let IpAddr::V4(v4) = ip { Some(v4) } else { None }),
            ipv6: self.address(row, "ipv6", id)?.and_then(|ip| if let IpAddr::V6(v6) = ip { Some(v6) } else { None }),
            hostinfo: hostinfo(row, host_name)?,
            endpoints: endpoints(row)?,
            // Headscale doesn't store the version. Assume the oldest supported one until the node reconnects and
            // reports it.
            cap_ver: CapVer::MIN,
            created: row.time("created_at")?.unwrap_or_default(),
            // Release 0.30 has a separate column for disabling key expiry.
            expiry: if row.flag("key_expiry_disabled")? { None } else { row.time("expiry")? },
            expired: false,
            last_seen: row.time("last_seen")?,
            register_method: method(&row.text("register_method")?),
            auth_key,
            ephemeral: match row.has("ephemeral") {
                true => row.flag("ephemeral")?,
                false => auth_key.and_then(|key| self.keys.get(&key)).is_some_and(|ephemeral| *ephemeral),
            },
            idle_since: None,
            approved_routes: routes(row)?,
            silent_in: None,
            last_failure: None,
            version: 0,
            awaits_approval: false,
            never_approved: false,
            expiry_set_by_admin: false,
            expiry_switch: None,
            notice_expiry: None,
            rejected: false,
            rejected_routes: Default::default(),
            wireguard: None,
            ingress: false,
        }))
    }

    fn keyless(&mut self, id: NodeId, host_name: &str) -> Option<Node> {
        self.report.note(format!("skipping node {id} ({host_name:?}): its machine key or node key is missing"));
        None
    }

    /// Returns the node's owner: its tags if it has any, otherwise its user. Release 0.28 also stores the creator of a
    /// tagged node, which is ignored.
    fn owner(&mut self, row: &Row, id: NodeId, host_name: &str) -> Result<Option<Owner>, ValueError> {
        let tags = match row.tags()? {
            Ok(tags) => tags,
            Err(faults) => {
                let remedy = format!(
                    "change its tags in Headscale (\"headscale nodes tag -i {id} -t ...\") and update the policy"
                );
                for fault in faults {
                    self.report.problem(format!("node {id} ({host_name:?}) has an invalid tag {fault}; {remedy}"));
                }
                return Ok(None);
            }
        };
        if !tags.is_empty() {
            return Ok(Some(Owner::Tags(tags)));
        }
        let user = row.reference("user_id")?.map(UserId).filter(|user| self.users.contains(user));
        if user.is_none() {
            self.report.note(format!("skipping node {id} ({host_name:?}): it has no user or tags"));
        }
        Ok(user.map(Owner::User))
    }

    /// Returns the node's address from `column`. Addresses outside the configured prefixes are preserved.
    fn address(&mut self, row: &Row, column: &'static str, id: NodeId) -> Result<Option<IpAddr>, ValueError> {
        let Some(address) = row.parsed::<IpAddr>(column)? else { return Ok(None) };
        if address.is_ipv4() != (column == "ipv4") {
            return Err(ValueError::new(column, format!("{address} has the wrong address family")));
        }
        let prefixes = &self.config.prefixes;
        let inside = prefixes.v4.is_some_and(|net| IpNet::V4(net).contains(&address))
            || prefixes.v6.is_some_and(|net| IpNet::V6(net).contains(&address));
        if !inside {
            self.report
                .note(format!("node {id} will keep address {address}, which is outside the configured prefixes"));
        }
        Ok(Some(address))
    }

    /// Validates the nodes' names, and replaces any that are duplicates or invalid in DNS.
    fn name(&mut self, nodes: &mut [Node]) {
        let base_domain = &self.config.base_domain;
        let is_valid = |name: &str| given_name_fault(name, base_domain).is_none();
        let all: BTreeSet<String> = nodes.iter().map(|node| node.given_name.clone()).collect();
        let mut taken = BTreeSet::new();
        for node in nodes {
            let wanted = node.given_name.clone();
            if !is_valid(&wanted) || taken.contains(&wanted) {
                let from = if wanted.is_empty() { &node.hostinfo.hostname } else { &wanted };
                let base: String = label_of(from).chars().take(50).collect();
                let base = base.trim_end_matches('-');
                let numbered = (1u64..).map(|number| format!("{base}-{number}"));
                let mut names = std::iter::once(base.to_owned()).chain(numbered);
                let free = names.find(|name| is_valid(name) && !taken.contains(name) && !all.contains(name));
                node.given_name = free.unwrap_or_else(|| format!("node-{}", node.id));
                self.report.note(format!(
                    "renaming node {} to {:?} in MagicDNS: {wanted:?} {}",
                    node.id,
                    node.given_name,
                    if is_valid(&wanted) { "is already used by another node" } else { "is not a valid DNS name" }
                ));
            }
            node.renamed = !follows_hostname(&node.given_name, &node.hostinfo.hostname);
            taken.insert(node.given_name.clone());
        }
    }

    fn check_release(&mut self, node: &Node) {
        if let Some(release) = ClientRelease::unsupported(&node.hostinfo.ipn_version) {
            self.report.note(format!(
                "node {} ({:?}) runs Tailscale {release}, and cannot connect until it is updated to {} or later",
                node.id,
                node.given_name,
                ClientRelease::MIN
            ));
        }
    }

    fn check_unique(&mut self, nodes: &[Node]) {
        let mut seen: BTreeMap<String, NodeId> = BTreeMap::new();
        for node in nodes {
            let v4 = node.ipv4.map(|address| format!("address {address}"));
            let v6 = node.ipv6.map(|address| format!("address {address}"));
            let key = Some(format!("node key {}", node.node_key));
            for value in [key, v4, v6].into_iter().flatten() {
                if let Some(other) = seen.insert(value.clone(), node.id) {
                    let remedy = "delete one of them in Headscale (\"headscale nodes delete -i ID\")";
                    self.report.problem(format!("nodes {other} and {} have the same {value}: {remedy}", node.id));
                }
            }
        }
    }
}

/// Returns whether a node's name was derived from its hostname and should track it.
fn follows_hostname(given_name: &str, host_name: &str) -> bool {
    let label = label_of(host_name);
    let suffix = given_name.strip_prefix(&label).and_then(|rest| rest.strip_prefix('-'));
    given_name == label || suffix.is_some_and(|number| !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit()))
}

/// Returns the host info. The hostname comes from the `hostname` column, because the JSON object may omit it.
fn hostinfo(row: &Row, host_name: String) -> Result<Hostinfo, ValueError> {
    let hostinfo = Hostinfo::parse(&row.text("host_info")?).map_err(|error| ValueError::new("host_info", error))?;
    let hostname = if hostinfo.hostname.is_empty() { host_name } else { hostinfo.hostname };
    let json = if hostinfo.json.is_empty() { "{}".into() } else { hostinfo.json };
    Ok(Hostinfo { hostname, json, ..hostinfo })
}

/// Returns the node's endpoints. Headscale does not record how they were discovered, so their kind is 0 (unknown).
fn endpoints(row: &Row) -> Result<Vec<Endpoint>, ValueError> {
    let texts = row.list::<String>("endpoints")?;
    let addresses = texts.iter().filter_map(|text| text.parse::<SocketAddr>().ok());
    Ok(addresses.take(MAX_ENDPOINTS).map(|addr| Endpoint { addr, kind: 0 }).collect())
}

/// Returns the approved routes. The two exit routes are always approved together.
fn routes(row: &Row) -> Result<BTreeSet<IpNet>, ValueError> {
    let mut routes = BTreeSet::new();
    for text in row.list::<String>("approved_routes")? {
        let route: IpNet =
            text.parse().map_err(|error| ValueError::new("approved_routes", format!("{text:?}: {error}")))?;
        routes.insert(route.trunc());
    }
    if routes.iter().any(|route| route.prefix_len() == 0) {
        routes.extend([IpNet::V4(Default::default()), IpNet::V6(Default::default())]);
    }
    Ok(routes)
}

fn method(text: &str) -> RegisterMethod {
    match text {
        "authkey" => RegisterMethod::AuthKey,
        "oidc" => RegisterMethod::Oidc,
        _ => RegisterMethod::Cli,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derived_name_tracks_hostname() {
        for (given, host, expected) in [
            ("web", "web", true),
            ("web-3", "Web.local", true),
            ("web-x", "web", false),
            ("web-", "web", false),
            ("shop", "web", false),
        ] {
            assert_eq!(follows_hostname(given, host), expected, "{given} {host}");
        }
    }
}
