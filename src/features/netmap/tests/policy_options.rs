//! The policy's relays and DNS records.

use super::*;
use serde_json::json;

fn policy(text: &str) -> Command {
    Command::PutPolicy { text: text.into(), author: String::new(), expected_version: None, restores: None }
}

#[tokio::test]
async fn relays_and_records_follow_the_policy() {
    const POLICY: &str = r#"{
        "derpMap": {"OmitDefaultRegions": true, "Regions": {"950": {"Nodes": [{"HostName": "relay.example"}]}}},
        "extraDNSRecords": [{"Name": "Wiki.example", "Type": "A", "Value": "100.64.0.9"}],
    }"#;
    let tailnet = Tailnet::new(LONG).await;
    tailnet.write(Command::ReplicaUp(replica(2, &tailnet.cluster))).await;
    let node = tailnet.node("a").await;
    let (mut client, first) = tailnet.join(node).await;
    tailnet.write(policy(POLICY)).await;
    let changed = client.next().await;
    assert_eq!(keys(&changed), ["DERPMap", "DNSConfig"]);
    assert_eq!(keys(&changed["DERPMap"]["Regions"]), ["950"]);
    assert_eq!(changed["DNSConfig"]["ExtraRecords"], json!([{"Name": "wiki.example", "Value": "100.64.0.9"}]));

    tailnet.write(policy("{}")).await;
    assert_eq!(client.next().await, json!({"DERPMap": first["DERPMap"], "DNSConfig": first["DNSConfig"]}));
}

#[tokio::test]
async fn only_permitted_nodes_query_a_connector() {
    let tailnet = Tailnet::new(LONG).await;
    let (permitted, other) = (tailnet.node("permitted").await, tailnet.node("other").await);
    let connector = tailnet.node_of(Owner::Tags(["tag:c".parse().unwrap()].into()), "connector").await;
    let reported = r#"{"Hostname":"connector","AppConnector":true,"Services":[{"Proto":"peerapi4","Port":1234}]}"#;
    let hostinfo = Some(Hostinfo { json: reported.into(), ..hostinfo("connector") });
    tailnet.hub.update(NodeUpdate { hostinfo, ..tailnet.update(connector) }).await.unwrap();
    tailnet
        .write(policy(
            r#"{"tagOwners": {"tag:c": []},
                "grants": [
                    {"src": ["100.64.0.1"], "dst": ["autogroup:internet"], "ip": ["tcp:443"]},
                    {"src": ["tag:c"], "dst": ["100.64.0.2"], "ip": ["*"]},
                ],
                "nodeAttrs": [{"target": ["*"], "app": {"tailscale.com/app-connectors": [
                    {"connectors": ["tag:c"], "domains": ["crm.example"]},
                ]}}]}"#,
        ))
        .await;
    for (node, expected) in [(permitted, true), (other, false)] {
        let (_client, map) = tailnet.join(node).await;
        assert_eq!(map["Peers"][0]["ID"], connector.0);
        assert_eq!(map["DNSConfig"]["Routes"].get("crm.example").is_some(), expected, "{map}");
    }
}
