//! Tests the maps of Funnel ingresses and of the nodes that publish through them.

use super::*;
use quorumscale_policy::FunnelDenied;
use serde_json::json;

const WEB: NodeId = NodeId(1);
const INGRESS: NodeId = NodeId(2);
const OTHER: NodeId = NodeId(3);
const PORTS: &str = "https://tailscale.com/cap/funnel-ports?ports=";

fn edit(edit: FunnelEdit) -> Command {
    Command::EditFunnel { edit }
}

fn enable() -> Command {
    edit(FunnelEdit::Enable { by: "alice".into() })
}

/// Returns the command that sets a policy in which alice's nodes have these attributes.
fn policy(mut policy: Value, attributes: &[&str]) -> Command {
    policy["nodeAttrs"] = json!([{"target": ["alice@"], "attr": attributes}]);
    Command::PutPolicy { text: policy.to_string(), author: "test".into(), expected_version: None, restores: None }
}

fn run_funnel(tailnet: &Tailnet, id: NodeId, enabled: bool) -> Command {
    let hostinfo = json!({
        "Hostname": tailnet.cluster.view().node(id).unwrap().given_name,
        "IngressEnabled": enabled,
        "RoutableIPs": ["10.0.0.0/8", "0.0.0.0/0", "::/0"],
        "Services": [{"Proto": "peerapi4", "Port": 4004}, {"Proto": "peerapi6", "Port": 6006}],
    });
    let hostinfo = Some(Hostinfo::parse(&hostinfo.to_string()).unwrap());
    Command::Report(vec![ClientReport::Update(NodeUpdate { hostinfo, ..tailnet.update(id) })])
}

fn join_ingress(tailnet: &Tailnet, key: u8) {
    for command in testing::join_ingress(2, key) {
        tailnet.cluster.write_now(command).unwrap();
    }
}

/// Creates a tailnet that allows all traffic. [`WEB`] and [`OTHER`] run Funnels, but only [`WEB`] may.
async fn tailnet() -> Tailnet {
    let tailnet = Tailnet::new(LONG).await;
    tailnet.node("web").await;
    tailnet.write(Command::ReplicaUp(testing::replica(2, 2))).await;
    tailnet.write(enable()).await;
    join_ingress(&tailnet, 100);
    tailnet.node_of(Owner::User(tailnet.user("bob").await), "other").await;
    tailnet.write(policy(json!({}), &["funnel"])).await;
    for id in [WEB, OTHER] {
        tailnet.write(run_funnel(&tailnet, id, true)).await;
    }
    tailnet
}

fn ids(peers: &Value) -> Vec<NodeId> {
    peers
        .as_array()
        .into_iter()
        .flatten()
        .map(|peer| NodeId(peer.get("ID").unwrap_or(peer).as_u64().unwrap()))
        .collect()
}

/// Returns the next message that has this peer in one of these fields.
async fn message_with(client: &mut Client, fields: &[&str], peer: NodeId) -> Value {
    loop {
        let message = client.next().await;
        if fields.iter().any(|field| ids(&message[*field]).contains(&peer)) {
            return message;
        }
    }
}

fn has_grant(message: &Value) -> bool {
    message.get("PacketFilters").expect("the message has a filter").to_string().contains("cap/ingress")
}

#[tokio::test]
async fn ingress_sees_only_publishers() {
    let tailnet = tailnet().await;
    let routes = ["10.0.0.0/8", "0.0.0.0/0", "::/0"].map(|route| route.parse().unwrap()).into();
    tailnet.write(Command::SetApprovedRoutes { id: WEB, routes }).await;
    let (mut other, map) = tailnet.join(OTHER).await;
    assert!(ids(&map["Peers"]) == [WEB] && !has_grant(&map), "{map}");

    let (mut ingress, map) = tailnet.join(INGRESS).await;
    assert_eq!((ids(&map["Peers"]), map["Peers"][0].get("AllowedIPs")), (vec![WEB], None));
    assert_eq!((&map["PacketFilters"]["base"], &map["SSHPolicy"]["rules"]), (&json!([]), &json!([])));
    for text in ["file-sharing", "cap/ssh", "Domains", "No access"] {
        assert!(!map.to_string().contains(text), "{text} in {map}");
    }
    other.assert_no_pending_message(&tailnet).await;

    let (mut web, map) = tailnet.join(WEB).await;
    assert_eq!(ids(&map["Peers"]), [INGRESS, OTHER]);
    let peer = &map["Peers"][0];
    assert_eq!((&peer["IsJailed"], &peer["Hostinfo"]), (&json!(true), &json!({"ShareeNode": true})));
    for (id, viewer) in [(INGRESS, &mut web), (WEB, &mut ingress)] {
        tailnet.hub.update(NodeUpdate { endpoints: Some(vec![endpoint(7)]), ..tailnet.update(id) }).await.unwrap();
        while !viewer.next().await.to_string().contains("192.0.2.1:7") {}
    }
}

#[tokio::test]
async fn no_rule_matches_the_ingress() {
    let matches = |source: &Value, ip: std::net::IpAddr| {
        let text = source.as_str().unwrap();
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        match text.parse::<ipnet::IpNet>() {
            Ok(net) => net.contains(&ip),
            Err(_) => text == "*" || (first.parse::<std::net::IpAddr>().unwrap()..=last.parse().unwrap()).contains(&ip),
        }
    };
    let from = |sources: &[&str]| {
        let app = json!({"example.com/cap/admin": [{}]});
        let grant = json!({"src": sources, "dst": ["*"], "ip": ["*"], "app": app});
        json!({"tagOwners": {"tag:funnel-ingress": []}, "grants": [grant]})
    };
    let grant = json!({
        "SrcIPs": ["100.64.0.2", "fd7a:115c:a1e0::2"],
        "CapGrant": [{
            "Dsts": ["100.64.0.1/32", "fd7a:115c:a1e0::1/128"],
            "CapMap": {"https://tailscale.com/cap/ingress": []},
        }],
    });
    for rules in [
        json!({}),
        from(&["*"]),
        from(&["autogroup:danger-all"]),
        from(&["100.64.0.0/24", "fd7a:115c:a1e0::2"]),
        from(&["tag:funnel-ingress", "autogroup:tagged", "100.64.0.2", "bob@"]),
    ] {
        let tailnet = tailnet().await;
        quorumscale_policy::Policy::parse(&rules.to_string()).unwrap();
        tailnet.write(policy(rules.clone(), &["funnel"])).await;
        let (_, map) = tailnet.join(WEB).await;
        let rules_for = |ip: &str| -> Vec<&Value> {
            let applies =
                |rule: &&Value| rule["SrcIPs"].as_array().unwrap().iter().any(|src| matches(src, ip.parse().unwrap()));
            map["PacketFilters"]["base"].as_array().unwrap().iter().filter(applies).collect()
        };
        assert_eq!([rules_for("100.64.0.2"), rules_for("fd7a:115c:a1e0::2")], [[&grant]; 2], "{rules}");
        assert!(rules_for("100.64.0.3").iter().any(|rule| rule.get("DstPorts").is_some()), "{rules}");
    }
}

#[tokio::test]
async fn withdrawal_reaches_both_sides() {
    let tailnet = tailnet().await;
    let (id, user, closed) = (WEB, UserId(1), json!({"grants": []}));
    tailnet.write(policy(closed.clone(), &["funnel"])).await;
    let (mut web, mut ingress) = (tailnet.join(WEB).await.0, tailnet.join(INGRESS).await.0);
    for (withdraw, restore) in [
        (run_funnel(&tailnet, WEB, false), run_funnel(&tailnet, WEB, true)),
        (policy(closed.clone(), &[]), policy(closed, &["funnel"])),
        (edit(FunnelEdit::Disable), enable()),
        (Command::SetNodeOwner { id, user: UserId(2) }, Command::SetNodeOwner { id, user }),
        (Command::SetNodeExpiry { id, expiry: Expiry::Now }, Command::SetNodeExpiry { id, expiry: Expiry::Never }),
        (Command::SetNodeApproval { id, approved: false }, Command::SetNodeApproval { id, approved: true }),
        (Command::SetUserDisabled { user, disabled: true }, Command::SetUserDisabled { user, disabled: false }),
    ] {
        tailnet.write(withdraw).await;
        assert!(!has_grant(&message_with(&mut web, &["PeersRemoved"], INGRESS).await));
        message_with(&mut ingress, &["PeersRemoved"], WEB).await;
        tailnet.write(restore).await;
        assert!(has_grant(&message_with(&mut web, &["Peers", "PeersChanged"], INGRESS).await));
        message_with(&mut ingress, &["PeersChanged"], WEB).await;
    }

    join_ingress(&tailnet, 101);
    let replaced = message_with(&mut web, &["PeersRemoved"], INGRESS).await;
    assert_eq!(ids(&replaced["PeersChanged"]), [NodeId(4)]);
    assert_eq!(replaced["PacketFilters"]["base"][0]["SrcIPs"][0], "100.64.0.4");
}

#[tokio::test]
async fn attributes_list_usable_ports() {
    let tailnet = tailnet().await;
    let attributes = |map: Value| {
        let names = keys(&map["Node"]["CapMap"]).into_iter().filter(|name| name.contains("funnel"));
        names.collect::<Vec<_>>().join(" ").replace(PORTS, "")
    };
    let listen = |ports: &[u16]| {
        let report = IngressReport { ports: ports.into(), ..testing::ingress_report(2, 2) };
        edit(FunnelEdit::Report { replica: ReplicaId(2), report })
    };
    let (mut web, map) = tailnet.join(WEB).await;
    assert_eq!(attributes(map), "");
    for (command, expected) in [
        (listen(&FUNNEL_PORTS), "funnel 443,8443,10000"),
        (policy(json!({}), &["funnel", &format!("{PORTS}443"), &format!("{PORTS}8000-9000")]), "funnel 443,8443"),
        (listen(&[10000]), ""),
        (listen(&[443]), "funnel 443"),
        (edit(FunnelEdit::Disable), ""),
    ] {
        tailnet.write(command).await;
        assert_eq!(attributes(web.next().await), expected);
    }
}

#[tokio::test]
async fn server_names_resolve_to_permitted_nodes() {
    let tailnet = tailnet().await;
    let target = |name: &str, port| {
        let state = tailnet.cluster.view();
        let target = tailnet.hub.inner.policies.in_force(&state).funnel_target(&state, name, port);
        target.map(|target| format!("{} {}", target.name, target.peer_api))
    };
    assert_eq!(target("WEB.example.NET.", 8443).unwrap(), "web.example.net 100.64.0.1:4004");
    for name in ["", "web", "web.example.org", "a.web.example.net", "web.a.example.net"] {
        assert_eq!(target(name, 443), Err(FunnelDenied::UnknownName), "{name}");
    }
    assert_eq!(target("other.example.net", 443), Err(FunnelDenied::NotPermitted));
    assert_eq!(target("web.example.net", 80), Err(FunnelDenied::Port(80)));
    for (command, expected) in [
        (policy(json!({}), &["funnel", "disable-ipv4"]), Ok("web.example.net [fd7a:115c:a1e0::1]:6006".into())),
        (policy(json!({}), &["funnel", &format!("{PORTS}https")]), Err(FunnelDenied::Port(443))),
        (run_funnel(&tailnet, WEB, false), Err(FunnelDenied::NotPublishing)),
        (edit(FunnelEdit::Disable), Err(FunnelDenied::Disabled)),
    ] {
        tailnet.write(command).await;
        assert_eq!(target("web.example.net", 443), expected);
    }
}
