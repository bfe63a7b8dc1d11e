//! Compares our results with captures from Tailscale. Given a capture's topology and policy, we must produce
//! the same packet filter, SSH rules, peers and attributes for each node, or the same error.
//!
//! `POLICY_CORPUS` lists directories or archives that contain capture directories, separated as in `PATH`.

use super::posture::MachineAttributes;
use super::tailnet::{Device, PolicyUser, Tailnet};
use super::{Budget, Diagnosis, PolicyError, PolicyView, check};
use ipnet::IpNet;
use quorumscale_state::{NodeId, Owner, Tag, UserId};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

/// The attributes that the service sends regardless of the policy.
const BASELINE_ATTRIBUTES: [&str; 15] = [
    "default-auto-update",
    "https://tailscale.com/cap/file-sharing",
    "https://tailscale.com/cap/is-admin",
    "https://tailscale.com/cap/is-owner",
    "https://tailscale.com/cap/ssh",
    "https://tailscale.com/cap/tailnet-lock",
    "https://tailscale.com/cap/warn-funnel-no-https",
    "native-ipv4",
    "probe-udp-lifetime",
    "service-host",
    "ssh-behavior-v1",
    "ssh-env-vars",
    "store-appc-routes",
    "tailnet-display-name",
    "tailnet.maxKeyDuration",
];

#[test]
fn results_match_tailscale_captures() {
    let Some(corpus) = std::env::var_os("POLICY_CORPUS").filter(|path| !path.is_empty()) else {
        println!("no captures were compared: POLICY_CORPUS is not set");
        return;
    };
    let mut cases = BTreeMap::new();
    for path in std::env::split_paths(&corpus) {
        let found = read(&path);
        assert!(!found.is_empty(), "{}: no captures found", path.display());
        cases.extend(found);
    }
    let mut table: BTreeMap<String, (usize, usize)> = BTreeMap::new();
    for (path, text) in &cases {
        let folder = path.rsplit('/').nth(1).unwrap_or_default().to_owned();
        let (passed, failed) = table.entry(folder).or_default();
        match compare(text) {
            Ok(()) => *passed += 1,
            Err(error) => {
                *failed += 1;
                println!("{path}: {error}");
            }
        }
    }
    println!("{:<20} {:>8} {:>8}", "folder", "passed", "failed");
    for (folder, (passed, failed)) in &table {
        println!("{folder:<20} {passed:>8} {failed:>8}");
    }
    let passed: usize = table.values().map(|(passed, _)| passed).sum();
    println!("{passed} of {} passed", cases.len());
    assert_eq!(passed, cases.len(), "some results differ from the captures");
}

/// A difference between our result and a capture.
#[derive(Debug, thiserror::Error)]
enum Mismatch {
    #[error("invalid JSON: {0}")]
    Json(String),
    #[error("accepted, but the capture rejects it with {0:?}")]
    Accepted(String),
    #[error("rejected, but the capture accepts it: {0}")]
    Rejected(PolicyError),
    #[error("rejected with {ours:?}, but the capture has {theirs:?}")]
    Message { ours: PolicyError, theirs: String },
    #[error("{subject}: {ours}\n    captured: {theirs}")]
    Differs { subject: String, ours: String, theirs: String },
    #[error("attribute {0} is not in the capture")]
    ExtraAttribute(String),
    #[error("attribute {0} is missing")]
    MissingAttribute(String),
    #[error("an exit node must be suggested if and only if the viewer receives its exit routes")]
    ExitSuggestion,
    #[error("{0}: {1}")]
    In(String, Box<Mismatch>),
}

fn compare(text: &str) -> Result<(), Mismatch> {
    let capture: Value = jsonc_parser::parse_to_serde_value(text, &Default::default())
        .map_err(|error| Mismatch::Json(error.to_string()))?;
    let input = &capture["input"];
    let policy = match &input["full_policy"] {
        Value::String(text) => text.clone(),
        object => object.to_string(),
    };
    let topology = Topology::of(&capture);
    let tailnet = &topology.tailnet;
    let result = evaluate(&policy, tailnet, &domains(&capture));
    let code = input["api_response_code"].as_u64().unwrap_or(200);
    if code != 200 {
        let message = input["api_response_body"]["message"].as_str().unwrap_or_default();
        // The captures were anonymized by replacing the domain `passkey`. A message that has it in capitals was missed.
        let message = message.replace("PASSKEY", "EXAMPLE.COM");
        return match result {
            Ok(_) => Err(Mismatch::Accepted(message)),
            // An internal error of the service gives no information about the policy.
            Err(_) if code >= 500 => Ok(()),
            Err(error) if error.to_string().contains(&message) => Ok(()),
            Err(error) => Err(Mismatch::Message { ours: error, theirs: message }),
        };
    }
    let view = result.map_err(Mismatch::Rejected)?;
    for (index, name) in topology.names.iter().enumerate() {
        node(&view, index, &topology, &capture["captures"][name])
            .map_err(|err| Mismatch::In(name.clone(), err.into()))?;
    }
    Ok(())
}

fn evaluate(policy: &str, tailnet: &Tailnet, domains: &BTreeSet<String>) -> Result<PolicyView, PolicyError> {
    let diagnosis = Diagnosis::of(policy, false, |policy, document| {
        check::check_domains(document, domains);
        if document.error_count() > 0 {
            return Ok(());
        }
        let state = quorumscale_state::State::default();
        policy.run_tests(tailnet.clone(), &state, &Budget::of(&state), document)
    });
    Ok(PolicyView::new(Arc::new(diagnosis.policy?), tailnet.clone()))
}

/// Returns the domains that the service treated as the tailnet's own. A tailnet is named after its domain or its only
/// owner, and users from other domains were invited.
fn domains(capture: &Value) -> BTreeSet<String> {
    let tailnet = capture["tailnet"].as_str().unwrap_or_default();
    [tailnet.rsplit('@').next().unwrap_or_default().to_owned()].into()
}

/// Returns the ID of the node at an index.
fn id(index: usize) -> NodeId {
    NodeId(index as u64 + 1)
}

fn node(view: &PolicyView, index: usize, topology: &Topology, captured: &Value) -> Result<(), Mismatch> {
    let names = &topology.names;
    if captured.is_null() {
        return Ok(());
    }
    let json = |text: String| {
        let text = AddressMapping::shown(&text);
        serde_json::from_str::<Value>(&text).map_err(|e| Mismatch::Json(format!("{e}: {text}")))
    };
    same("filter", &json(view.filter_of(id(index)).to_string())?, &captured["packet_filter_rules"])?;
    same("ssh", &json(view.ssh_of(id(index), Default::default()).to_string())?["rules"], &captured["ssh_rules"])?;
    let netmap = &captured["netmap"];
    if netmap.is_null() {
        return Ok(());
    }
    let peers = |name: &str| {
        let label = |peer: &Value| peer["Name"].as_str().unwrap_or_default().split('.').next() == Some(name);
        netmap["Peers"].as_array().is_some_and(|peers| peers.iter().any(label))
    };
    for (other, name) in names.iter().enumerate().filter(|(other, _)| *other != index) {
        let (ours, theirs) = (view.reach_each_other(id(index), id(other)), peers(name));
        if ours != theirs {
            return Err(Mismatch::Differs {
                subject: format!("sees {name}"),
                ours: ours.to_string(),
                theirs: theirs.to_string(),
            });
        }
    }
    for peer in netmap["Peers"].as_array().into_iter().flatten() {
        let label = peer["Name"].as_str().unwrap_or_default().split('.').next().unwrap_or_default();
        if let Some(other) = names.iter().position(|name| name == label) {
            routes(view, index, other, topology, peer)
                .map_err(|error| Mismatch::In(format!("peer {label}"), error.into()))?;
        }
    }
    let theirs: BTreeSet<String> =
        netmap["SelfNode"]["CapMap"].as_object().into_iter().flatten().map(|(name, _)| name.clone()).collect();
    let ours: BTreeSet<String> = view.attributes_of(id(index)).into_keys().collect();
    if let Some(extra) = ours.difference(&theirs).next() {
        return Err(Mismatch::ExtraAttribute(extra.clone()));
    }
    let missing = theirs.difference(&ours).find(|name| !BASELINE_ATTRIBUTES.contains(&name.as_str()));
    missing.map_or(Ok(()), |name| Err(Mismatch::MissingAttribute(name.clone())))
}

/// Compares the routes that `viewer` receives for `other`, and whether `other` is suggested as an exit node.
fn routes(view: &PolicyView, viewer: usize, other: usize, topology: &Topology, peer: &Value) -> Result<(), Mismatch> {
    let set = |value: &Value| -> BTreeSet<String> {
        value.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
    };
    let mut theirs: BTreeSet<String> = set(&peer["AllowedIPs"]).difference(&set(&peer["Addresses"])).cloned().collect();
    theirs.retain(|route| !topology.unsettled[other].contains(route));
    let is_primary = |route: IpNet, index: usize| topology.primary.get(&route) == Some(&index);
    let is_chosen_router = |route: IpNet, tags: Option<&[Tag]>| match tags {
        None => is_primary(route, other),
        Some(tags) => {
            let has_tag = |index: usize| tags.iter().any(|tag| topology.tailnet.devices[index].has_tag(tag));
            let routers = (0..topology.tailnet.devices.len()).filter(|index| topology.routes[*index].contains(&route));
            routers.filter(|index| has_tag(*index)).min_by_key(|index| (!is_primary(route, *index), *index))
                == Some(other)
        }
    };
    let (exits, subnets) = view.visible_routes(id(viewer), id(other), &topology.routes[other], &is_chosen_router);
    let ours: BTreeSet<String> = exits.iter().chain(&subnets).map(IpNet::to_string).collect();
    if ours != theirs {
        return Err(Mismatch::Differs {
            subject: "routes".into(),
            ours: format!("{ours:?}"),
            theirs: format!("{theirs:?}"),
        });
    }
    if exits.is_empty() == peer["CapMap"].get("suggest-exit-node").is_some() {
        return Err(Mismatch::ExitSuggestion);
    }
    Ok(())
}

/// Compares two sets of rules, ignoring the order of all lists.
fn same(subject: &str, ours: &Value, theirs: &Value) -> Result<(), Mismatch> {
    let (ours, theirs) = (sorted(ours), sorted(theirs));
    let is_empty = |value: &Value| value.is_null() || value.as_array().is_some_and(Vec::is_empty);
    if ours == theirs || is_empty(&ours) && is_empty(&theirs) {
        return Ok(());
    }
    Err(Mismatch::Differs { subject: subject.into(), ours: ours.to_string(), theirs: theirs.to_string() })
}

fn sorted(value: &Value) -> Value {
    match value {
        Value::Array(list) => {
            let mut list: Vec<Value> = list.iter().map(sorted).collect();
            list.sort_by_key(Value::to_string);
            list.into()
        }
        Value::Object(map) => map.iter().map(|(name, value)| (name.clone(), sorted(value))).collect(),
        other => other.clone(),
    }
}

/// The users and nodes of a capture.
struct Topology {
    tailnet: Tailnet,
    /// The node names. Like `routes`, this is indexed by node.
    names: Vec<String>,
    /// Each node's approved routes, including exit routes.
    routes: Vec<Vec<IpNet>>,
    /// The index of the primary router that the service chose for each route.
    primary: BTreeMap<IpNet, usize>,
    /// The routes that each node advertises according to the topology, but not yet in its own netmap. The route
    /// appeared during the capture, so only some of the peers with equal access have it.
    unsettled: Vec<BTreeSet<String>>,
}

impl Topology {
    fn of(capture: &Value) -> Self {
        let (tailnet, names, routes) = tailnet(capture);
        let chosen = |name: &String| -> Vec<IpNet> {
            let routes = capture["captures"][name]["netmap"]["SelfNode"]["PrimaryRoutes"].as_array();
            routes.into_iter().flatten().filter_map(|route| route.as_str()?.parse().ok()).collect()
        };
        let each = names.iter().enumerate();
        let primary = each.flat_map(|(index, name)| chosen(name).into_iter().map(move |route| (route, index)));
        let unsettled = |name: &String| {
            let own = &capture["captures"][name]["netmap"]["SelfNode"];
            let lists = [&own["Hostinfo"]["RoutableIPs"], &own["AllowedIPs"]];
            let known: Vec<&Value> = lists.into_iter().filter_map(Value::as_array).flatten().collect();
            let advertised = capture["topology"]["nodes"][name]["routable_ips"].as_array().into_iter().flatten();
            let missing = advertised.filter(|route| !known.contains(route));
            missing.filter_map(Value::as_str).map(str::to_owned).collect()
        };
        let unsettled = names.iter().map(unsettled).collect();
        Self { primary: primary.collect(), unsettled, tailnet, names, routes }
    }
}

fn tailnet(capture: &Value) -> (Tailnet, Vec<String>, Vec<Vec<IpNet>>) {
    let topology = &capture["topology"];
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let users: Vec<PolicyUser> = list(&topology["users"])
        .iter()
        .map(|user| PolicyUser {
            id: UserId(user["id"].as_u64().expect("numeric user ID")),
            name: text(&user["name"]),
            email: text(&user["email"]),
            provider_id: String::new(),
            roles: roles(capture, &text(&user["name"])),
            groups: Default::default(),
            bindings: Default::default(),
        })
        .collect();
    let mapping = AddressMapping::of(topology);
    let (mut devices, mut names, mut all_routes) = (Vec::new(), Vec::new(), Vec::new());
    for (name, node) in topology["nodes"].as_object().into_iter().flatten() {
        let tags: BTreeSet<_> = list(&node["tags"]).iter().map(|tag| text(tag).parse().expect("valid tag")).collect();
        let owner = match users.iter().find(|policy_user| policy_user.name == text(&node["user"])) {
            Some(policy_user) if tags.is_empty() => Owner::User(policy_user.id),
            _ => Owner::Tags(tags),
        };
        let routes = approved_routes(node, &capture["captures"][name]["netmap"]["SelfNode"]);
        let routes: Vec<IpNet> = routes.iter().map(|route| text(route).parse().expect("valid prefix")).collect();
        all_routes.push(routes.clone());
        let (exits, routes): (Vec<IpNet>, _) = routes.into_iter().partition(|route| route.prefix_len() == 0);
        let ips = [text(&node["ipv4"]), mapping.theirs(&text(&node["ipv6"]))];
        let ips = ips.iter().filter_map(|ip| ip.parse().ok()).collect();
        let id = id(devices.len());
        devices.push(Device {
            id,
            owner,
            ips,
            routes: routes.into_iter().collect(),
            exit: !exits.is_empty(),
            posture_attrs: MachineAttributes::default(),
            connector: false,
            expired: false,
        });
        names.push(name.clone());
    }
    (Tailnet { users, devices, services: Vec::new() }, names, all_routes)
}

/// Returns a node's approved routes, preferably from its own netmap. The topology was recorded before the policy was
/// set, so it lacks the routes that `autoApprovers` approved.
fn approved_routes(node: &Value, self_node: &Value) -> Vec<Value> {
    let without = |list: &Value, others: &Value| -> Vec<Value> {
        let others = others.as_array().cloned().unwrap_or_default();
        list.as_array().into_iter().flatten().filter(|value| !others.contains(value)).cloned().collect()
    };
    match self_node.is_null() {
        false => without(&self_node["AllowedIPs"], &self_node["Addresses"]),
        true => node["approved_routes"].as_array().cloned().unwrap_or_default(),
    }
}

/// Whether a capture's IPv6 addresses differ from those that the service actually used.
///
/// The captured nodes were assigned IPv4 addresses starting at 100.64.0.1 through the service's API. The API cannot
/// assign IPv6 addresses, so those in the topology and the responses were rewritten afterward, starting at `::1`. The
/// policy was not rewritten, so its IPv6 addresses match no node.
struct AddressMapping(bool);

impl AddressMapping {
    const PREFIX: &str = "fd7a:115c:a1e0::";
    /// The subprefix that nodes are moved to, so that no address in a policy matches them. The service's own addresses
    /// end in 37 at this position.
    const RELOCATED_PREFIX: &str = "fd7a:115c:a1e0::ab38:";

    fn of(topology: &Value) -> Self {
        let renamed = |node: &Value| {
            let ipv4: Option<std::net::Ipv4Addr> = node["ipv4"].as_str().and_then(|ip| ip.parse().ok());
            let last = ipv4.filter(|ip| ip.octets()[..3] == [100, 64, 0]).map(|ip| ip.octets()[3]);
            last.is_some_and(|last| node["ipv6"] == format!("{}{last:x}", Self::PREFIX))
        };
        let mut nodes = topology["nodes"].as_object().into_iter().flatten();
        Self(nodes.all(|(_, node)| renamed(node)))
    }

    /// Maps a captured address to one like those that the service used.
    fn theirs(&self, ipv6: &str) -> String {
        if self.0 { ipv6.replace(Self::PREFIX, Self::RELOCATED_PREFIX) } else { ipv6.to_owned() }
    }

    /// Maps the addresses in our output back to those of the capture.
    fn shown(text: &str) -> String {
        text.replace(Self::RELOCATED_PREFIX, Self::PREFIX)
    }
}

/// Infers a user's roles from the attributes that the service sent to the user's nodes.
fn roles(capture: &Value, user: &str) -> Vec<String> {
    let nodes = capture["topology"]["nodes"].as_object().into_iter().flatten();
    let own = nodes.filter(|(_, node)| node["user"] == user && node["tags"].as_array().is_none_or(Vec::is_empty));
    let has_attribute = |name: &String, attribute: &str| {
        let attributes = &capture["captures"][name]["netmap"]["SelfNode"]["CapMap"];
        attributes.get(format!("https://tailscale.com/cap/{attribute}")).is_some()
    };
    let mut roles = BTreeSet::new();
    for (name, _) in own {
        for (attribute, role) in [("is-owner", "owner"), ("is-admin", "admin")] {
            if has_attribute(name, attribute) {
                roles.insert(role.to_owned());
            }
        }
    }
    roles.into_iter().collect()
}

/// Reads all captures, keyed by path.
fn read(corpus: &Path) -> BTreeMap<String, String> {
    let mut cases = BTreeMap::new();
    if corpus.is_dir() {
        for folder in
            std::fs::read_dir(corpus).expect("readable directory").flatten().filter(|entry| entry.path().is_dir())
        {
            for file in std::fs::read_dir(folder.path()).expect("readable directory").flatten() {
                let text = std::fs::read_to_string(file.path()).expect("readable capture");
                cases.insert(file.path().display().to_string(), text);
            }
        }
        return cases;
    }
    let file = std::fs::File::open(corpus).unwrap_or_else(|e| panic!("{}: {e}", corpus.display()));
    let archive = zstd::decode_all(file).expect("valid zstd archive");
    // Each tar entry is a 512-byte header followed by the file, padded to a multiple of 512 bytes.
    let mut rest = archive.as_slice();
    while let Some((header, after)) = rest.split_at_checked(512).filter(|(header, _)| header[0] != 0) {
        let field = |from: usize, to: usize| {
            let text = String::from_utf8_lossy(&header[from..to]);
            text.trim_end_matches(['\0', ' ']).to_owned()
        };
        let size = usize::from_str_radix(&field(124, 136), 8).expect("octal file size");
        if header[156] == b'0' {
            cases.insert(
                format!("{}/{}", corpus.display(), field(0, 100)),
                String::from_utf8(after[..size].to_vec()).expect("UTF-8 capture"),
            );
        }
        rest = after.get(size.next_multiple_of(512)..).unwrap_or_default();
    }
    cases
}
