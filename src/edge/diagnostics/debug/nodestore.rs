//! Renders nodes and packet filters in the format of Headscale's debug pages. Headscale's integration tests and
//! third-party tools parse this format.

use quorumscale_state::{Node, Owner, RegisterMethod, State, Time, User};
use quorumscale_tailcfg::{DiscoKey, Hostinfo};
use serde_json::{Value, json};

/// Returns the JSON representation of a node, including its user and online status.
pub fn node(view: &State, node: &Node) -> Value {
    let owner = match &node.owner {
        Owner::User(id) => view.user(*id),
        Owner::Tags(_) => None,
    };
    let tags = match &node.owner {
        Owner::User(_) => Value::Null,
        Owner::Tags(tags) => tags.iter().map(ToString::to_string).collect(),
    };
    let endpoints: Vec<String> = node.endpoints.iter().map(|endpoint| endpoint.addr.to_string()).collect();
    let routes: Vec<String> = node.approved_routes.iter().map(ToString::to_string).collect();
    json!({
        "ID": node.id.0,
        "MachineKey": node.machine_key.to_string(),
        "NodeKey": node.node_key.to_string(),
        "DiscoKey": node.disco_key.unwrap_or(DiscoKey([0; 32])).to_string(),
        "Endpoints": endpoints,
        "Hostinfo": hostinfo(&node.hostinfo),
        "IPv4": node.ipv4,
        "IPv6": node.ipv6,
        "Hostname": node.hostinfo.hostname,
        "GivenName": node.given_name,
        "UserID": owner.map(|user| user.id.0),
        "User": owner.map(|user| self::user(user)),
        "RegisterMethod": match node.register_method {
            RegisterMethod::AuthKey => "authkey",
            RegisterMethod::Cli => "cli",
            RegisterMethod::Oidc => "oidc",
        },
        "Tags": tags,
        "AuthKeyID": node.auth_key.map(|key| key.0),
        "AuthKey": null,
        "Ephemeral": node.ephemeral,
        "Expiry": time(node.expiry),
        "LastSeen": time(node.last_seen),
        "ApprovedRoutes": routes,
        "CreatedAt": node.created.to_string(),
        "UpdatedAt": node.created.to_string(),
        "DeletedAt": null,
        "IsOnline": view.is_online(node.id),
        "Unhealthy": view.is_online(node.id) && !view.is_reached(node.id),
        "ActiveSessions": view.sessions_of(node.id).count(),
    })
}

/// Returns the object that the client reported, including the `NetInfo` that is stored separately.
fn hostinfo(hostinfo: &Hostinfo) -> Value {
    let mut object: Value = serde_json::from_str(&hostinfo.json).unwrap_or_default();
    if let Some(net_info) = &hostinfo.net_info {
        object["NetInfo"] = serde_json::from_str(net_info).unwrap_or_default();
    }
    object
}

fn user(user: &User) -> Value {
    json!({
        "ID": user.id.0,
        "CreatedAt": user.created.to_string(),
        "UpdatedAt": user.created.to_string(),
        "DeletedAt": null,
        "Name": user.name,
        "DisplayName": user.display_name,
        "Email": user.email,
        // This is how Go encodes a nullable string.
        "ProviderIdentifier": { "String": user.provider_id, "Valid": !user.provider_id.is_empty() },
        "Provider": user.provider,
        "ProfilePicURL": user.profile_pic_url,
    })
}

fn time(time: Option<Time>) -> Option<String> {
    time.map(|time| time.to_string())
}

/// Merges the rules of several nodes' filters. Rules that only differ in their destinations become
/// one rule.
pub fn union(filters: impl Iterator<Item = Value>) -> Value {
    let mut rules: Vec<(Value, Vec<Value>)> = Vec::new();
    for mut rule in filters.flat_map(|filter| if let Value::Array(rules) = filter { rules } else { Vec::new() }) {
        let ports = rule.as_object_mut().and_then(|rule| rule.remove("DstPorts"));
        let ports = if let Some(Value::Array(ports)) = ports { ports } else { Vec::new() };
        let known = match rules.iter().position(|(known, _)| *known == rule) {
            Some(known) => known,
            None => {
                rules.push((rule, Vec::new()));
                rules.len() - 1
            }
        };
        let merged = &mut rules[known].1;
        for port in ports {
            if !merged.contains(&port) {
                merged.push(port);
            }
        }
    }
    let whole = |(mut rule, ports): (Value, Vec<Value>)| {
        if !ports.is_empty() {
            rule["DstPorts"] = ports.into();
        }
        rule
    };
    rules.into_iter().map(whole).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostinfo_is_shown_as_reported() {
        let net_info = json!({ "PreferredDERP": 901, "WorkingUDP": true, "DERPLatency": { "901-v4": 0.25 } });
        for reported in [json!({ "Hostname": "web", "NetInfo": net_info }), json!({ "Hostname": "web" }), Value::Null] {
            assert_eq!(hostinfo(&Hostinfo::parse(&reported.to_string()).unwrap()), reported);
        }
    }

    #[test]
    fn union_merges_rule_destinations() {
        let rule = |source: &str, to: &[&str]| {
            let ports: Vec<Value> =
                to.iter().map(|ip| json!({ "IP": ip, "Ports": { "First": 22, "Last": 22 } })).collect();
            json!({ "SrcIPs": [source], "DstPorts": ports })
        };
        let capability = json!({ "SrcIPs": ["a"], "CapGrant": [{ "Dsts": ["x"] }] });
        let filters = [
            json!([rule("a", &["x"]), rule("b", &["x"]), capability]),
            json!([rule("a", &["y", "x"]), capability]),
            json!([]),
        ];
        let expected = json!([rule("a", &["x", "y"]), rule("b", &["x"]), capability]);
        assert_eq!(union(filters.into_iter()), expected);
    }
}
