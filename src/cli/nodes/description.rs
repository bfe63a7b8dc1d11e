//! The description that `nodes get` shows on a terminal.

use super::info::{Connection, NodeInfo};
use super::routes::partition;
use super::{attributes, health, labels};
use crate::cli::relative_time;
use crate::cli::table::wrap;
use crate::cli::terminal::Terminal;
use jiff::Timestamp;
use quorumscale_api::types::Machine;

/// The width of the longest label, its colon and a space.
const LABEL_WIDTH: usize = 15;

/// A label and its values. A field without values is not shown.
type Field = (&'static str, Vec<String>);

pub(super) fn render(info: &NodeInfo, terminal: &Terminal, now: Timestamp) -> String {
    let (machine, width) = (&info.machine, terminal.columns.unwrap_or(usize::MAX));
    let sections = [identity(machine), client(machine, now), network(machine, &info.connection), notices(info)];
    let sections = sections.iter().map(|fields| fields.iter().flat_map(|field| lines(field, width)).collect());
    let sections = sections.chain([keys(machine, width)]).filter(|lines: &Vec<String>| !lines.is_empty());
    let signing = crate::cli::lock::sign_commands(std::slice::from_ref(machine), terminal);
    sections.map(|lines| lines.join("\n")).chain(signing).collect::<Vec<_>>().join("\n\n")
}

fn lines((label, values): &Field, width: usize) -> Vec<String> {
    let mut label = format!("{label}:");
    let lines = values.iter().flat_map(|value| wrap(value, width.saturating_sub(LABEL_WIDTH)));
    lines.map(|line| format!("{:LABEL_WIDTH$}{line}", std::mem::take(&mut label))).collect()
}

fn field(label: &'static str, value: impl Into<String>) -> Field {
    (label, vec![value.into()])
}

fn flag(label: &'static str, is_set: bool) -> Field {
    field(label, if is_set { "yes" } else { "" })
}

fn identity(machine: &Machine) -> Vec<Field> {
    let node = &machine.node;
    vec![
        field("Name", &node.given_name),
        field("ID", &node.id),
        field("Status", labels::status(machine).0),
        (if node.tags.is_empty() { "User" } else { "Tags" }, labels::owner(node)),
        field("MagicDNS name", &machine.dns_name),
        ("Addresses", node.ip_addresses.clone()),
    ]
}

fn client(machine: &Machine, now: Timestamp) -> Vec<Field> {
    let node = &machine.node;
    let time = |time: &Option<String>| relative_time::long(time.as_deref(), now);
    let update = match machine {
        Machine { updating: true, .. } => " (updating)",
        Machine { security_update: Some(_), .. } => " (needs a security update)",
        Machine { update_available: true, .. } => " (update available)",
        _ => "",
    };
    let method = match (node.register_method.as_str(), &node.pre_auth_key) {
        _ if machine.funnel_ingress => "a replica, as its Funnel ingress".into(),
        ("REGISTER_METHOD_AUTH_KEY", Some(key)) => format!("auth key {}", key.id),
        ("REGISTER_METHOD_AUTH_KEY", None) => "an auth key".into(),
        ("REGISTER_METHOD_OIDC", _) => "single sign-on".into(),
        ("REGISTER_METHOD_CLI", _) => "an admin".into(),
        _ => String::new(),
    };
    vec![
        field("Host name", &node.name),
        field("OS", format!("{} {}", machine.os, machine.os_version)),
        field("Version", format!("{}{update}", machine.client_version)),
        flag("Tailscale SSH", machine.ssh),
        field("Funnel", if machine.funnel { "on" } else { "" }),
        flag("Ephemeral", machine.ephemeral),
        field("Registered by", method),
        field("Created", relative_time::long(Some(&node.created_at), now)),
        field("Last seen", if node.online { "now".into() } else { time(&node.last_seen) }),
        field("Key expiry", if machine.expiry_disabled { "disabled".into() } else { time(&node.expiry) }),
    ]
}

fn network(machine: &Machine, connection: &Connection) -> Vec<Field> {
    let mut fields = vec![
        ("Routes", routes(machine)),
        ("Connected to", connection.replicas.iter().map(|id| format!("replica {id}")).collect()),
        ("Relay", connection.relay.iter().map(|relay| format!("{} (region {})", relay.name, relay.region)).collect()),
        ("Endpoints", connection.endpoints.clone()),
    ];
    if let Some(peer) = &connection.wireguard {
        fields.push(("Masquerade", peer.masquerade_addresses.clone()));
        fields.extend([("DNS", peer.dns.clone()), flag("Jailed", peer.jailed)]);
    }
    fields
}

fn routes(Machine { node, pending_routes, .. }: &Machine) -> Vec<String> {
    let (serving, _) = partition(&node.subnet_routes, &node.available_routes);
    let (mut standby, unadvertised) = partition(&node.approved_routes, &node.available_routes);
    standby.retain(|route| !serving.contains(route));
    let (pending, mut rejected) = partition(&node.available_routes, pending_routes);
    rejected.retain(|route| !serving.contains(route) && !standby.contains(route));
    let groups = [
        (pending, "waiting for approval"),
        (serving, "approved, serving"),
        (standby, "approved, not serving"),
        (unadvertised, "approved, not advertised"),
        (rejected, "rejected"),
    ];
    groups
        .into_iter()
        .flat_map(|(routes, state)| labels::routes(routes).map(move |route| format!("{route} ({state})")))
        .collect()
}

fn notices(info: &NodeInfo) -> Vec<Field> {
    vec![
        (
            "Health",
            info.health.iter().flat_map(|health| health::warnings(health).chain(health::note(health))).collect(),
        ),
        ("Messages", info.connection.messages.clone()),
        ("Warnings", info.connection.warnings.clone()),
        ("Attributes", info.attributes.iter().map(attributes::assignment).collect()),
    ]
}

/// Lists the public keys. They move below their labels instead of wrapping, so that they can be copied.
fn keys(Machine { node, lock_key, signed_by, .. }: &Machine, width: usize) -> Vec<String> {
    let fits = LABEL_WIDTH + node.node_key.len() <= width;
    let keys = [("Machine key", &node.machine_key), ("Node key", &node.node_key)];
    let line = |(label, key): (&'static str, &String)| match fits {
        true => lines(&field(label, key), width),
        false => vec![format!("{label}:"), format!("  {}", key.escape_debug())],
    };
    let lock_keys = [("Lock key", lock_key), ("Signed by", signed_by)];
    let lock_keys = lock_keys.into_iter().filter_map(|(label, key)| Some((label, key.as_ref()?)));
    keys.into_iter().chain(lock_keys).flat_map(line).collect()
}
