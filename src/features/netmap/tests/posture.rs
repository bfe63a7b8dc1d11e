//! Tests that a change to a posture attribute reaches only the streams that it affects.

use super::*;
use serde_json::json;

const POLICY: &str = r#"{
  "postures": {"posture:p": ["custom:level >= 2"]},
  "grants": [
    {"src": ["alice@"], "dst": ["bob@"], "ip": ["22"], "srcPosture": ["posture:p"]},
    {"src": ["alice@"], "dst": ["carol@"], "ip": ["80"]},
  ],
}"#;

fn set_level(node: NodeId, level: Option<i64>) -> Command {
    let setting = level.map(|level| PostureSetting { value: PostureValue::Number(level), expiry: None });
    let nodes = [(node, [("custom:level".parse().unwrap(), setting)].into())].into();
    Command::EditPostureAttributes { edit: PostureEdit { nodes, policy_version: 1, ..PostureEdit::default() } }
}

fn set_policy(text: &str) -> Command {
    Command::PutPolicy { text: text.into(), author: String::new(), expected_version: None, restores: None }
}

#[tokio::test]
async fn attribute_updates_only_affected_streams() {
    let tailnet = Tailnet::new(LONG).await;
    let laptop = tailnet.node("laptop").await;
    let server = tailnet.node_of(Owner::User(tailnet.user("bob").await), "server").await;
    let wiki = tailnet.node_of(Owner::User(tailnet.user("carol").await), "wiki").await;
    tailnet.write(set_policy(POLICY)).await;
    let (mut at_server, _) = tailnet.join(server).await;
    let (mut at_wiki, _) = tailnet.join(wiki).await;

    for level in [1, 2, 3] {
        tailnet.write(set_level(laptop, Some(level))).await;
        if level == 2 {
            let granted = at_server.next().await;
            assert_eq!(granted["PeersChanged"][0]["ID"], laptop.0, "{granted}");
            assert!(granted["PacketFilters"].to_string().contains("100.64.0.1"), "{granted}");
        }
    }
    tailnet.write(set_level(laptop, None)).await;
    let revoked = at_server.next().await;
    assert_eq!(revoked["PeersRemoved"], json!([laptop.0]), "{revoked}");
    assert!(!revoked["PacketFilters"].to_string().contains("100.64.0.1"), "{revoked}");
    at_wiki.assert_no_pending_message(&tailnet).await;
}

#[tokio::test]
async fn attribute_updates_rules_for_own_nodes() {
    let tailnet = Tailnet::new(LONG).await;
    let (laptop, desktop) = (tailnet.node("laptop").await, tailnet.node("desktop").await);
    let policy = r#"{"postures": {"posture:p": ["custom:level >= 2"]},
        "grants": [{"src": ["autogroup:member"], "dst": ["autogroup:self"], "ip": ["22"], "srcPosture": ["posture:p"]}],
        "ssh": [{"action": "accept", "src": ["autogroup:member"], "dst": ["autogroup:self"], "users": ["root"],
                 "srcPosture": ["posture:p"]}]}"#;
    tailnet.write(set_policy(policy)).await;
    let (mut client, _) = tailnet.join(desktop).await;
    for level in [Some(2), None] {
        tailnet.write(set_level(laptop, level)).await;
        let message = client.next().await;
        for field in ["PacketFilters", "SSHPolicy"] {
            let rules = message.get(field).unwrap_or_else(|| panic!("no {field}: {message}")).to_string();
            assert_eq!(rules.contains("100.64.0.1"), level.is_some(), "{message}");
            assert!(field != "SSHPolicy" || !rules.contains("100.64.0.2"), "the desktop is not a source: {message}");
        }
    }
}

#[tokio::test]
async fn posture_applies_to_each_node_of_a_new_group_member() {
    let tailnet = Tailnet::new(LONG).await;
    let (laptop, _desktop) = (tailnet.node("laptop").await, tailnet.node("desktop").await);
    let server = tailnet.node_of(Owner::User(tailnet.user("bob").await), "server").await;
    let policy = |member: &str| {
        let grant = json!({"src": ["group:ops"], "dst": ["bob@"], "ip": ["22"], "srcPosture": ["posture:p"]});
        let postures = json!({"posture:p": ["custom:level >= 2"]});
        set_policy(&json!({"groups": {"group:ops": [member]}, "postures": postures, "grants": [grant]}).to_string())
    };
    tailnet.write(policy("bob@")).await;
    tailnet.write(set_level(laptop, Some(2))).await;
    let (mut client, _) = tailnet.join(server).await;

    tailnet.write(policy("alice@")).await;
    let message = client.next().await;
    let peers: Vec<_> = message["PeersChanged"].as_array().unwrap().iter().map(|peer| &peer["ID"]).collect();
    assert_eq!(peers, [laptop.0], "{message}");
}
