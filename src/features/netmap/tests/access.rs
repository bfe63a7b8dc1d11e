//! Tests that a node without access learns nothing about the tailnet.

use super::*;
use serde_json::json;

#[tokio::test]
async fn node_without_access_gets_an_empty_map() {
    let (id, user) = (NodeId(1), UserId(1));
    let expire = |expiry| Command::SetNodeExpiry { id, expiry };
    for (revoke, restore, offers_login) in [
        (expire(Expiry::Now), expire(Expiry::Never), true),
        (Command::SetNodeApproval { id, approved: false }, Command::SetNodeApproval { id, approved: true }, false),
        (Command::SetUserDisabled { user, disabled: true }, Command::SetUserDisabled { user, disabled: false }, true),
    ] {
        let tailnet = Tailnet::new(LONG).await;
        tailnet.node("laptop").await;
        let peer = tailnet.node_of(Owner::User(tailnet.user("bob").await), "server").await;
        let (mut client, first) = tailnet.join(id).await;
        assert_eq!(first["Peers"][0]["ID"], peer.0);

        tailnet.write(revoke).await;
        let revoked = client.next().await;
        assert_eq!(revoked["PeersRemoved"], json!([peer.0]));
        tailnet.rename(peer, "secret").await;
        client.assert_no_pending_message(&tailnet).await;
        drop(client);
        let (mut client, reconnected) = tailnet.join(id).await;
        for map in [revoked, reconnected] {
            assert_eq!((map.get("Peers"), &map["PacketFilters"]["base"]), (None, &json!([])), "{map}");
            assert_eq!(
                (map["DNSConfig"].get("Domains"), map["UserProfiles"].as_array().map(Vec::len)),
                (None, Some(1))
            );
            let expiry = map["Node"]["KeyExpiry"].as_str().map(|time| time.parse::<jiff::Timestamp>().unwrap());
            assert_eq!(expiry.is_some_and(|time| time <= jiff::Timestamp::now()), offers_login, "{map}");
        }

        tailnet.write(restore).await;
        let restored = client.next().await;
        assert_eq!(
            (&restored["Peers"][0]["Name"], restored["Node"].get("KeyExpiry")),
            (&json!("secret.example.net."), None)
        );
    }
}

#[tokio::test]
async fn jailed_peers_get_separate_users() {
    let tailnet = Tailnet::new(LONG).await;
    let laptop = tailnet.node("laptop").await;
    let peer = |(number, jailed): (u8, bool)| WireguardPeer {
        name: format!("peer-{number}"),
        public_key: NodeKey([number; 32]),
        owner: Owner::User(UserId(1)),
        endpoints: vec![endpoint(51820).addr],
        hostinfo: hostinfo("peer"),
        settings: Wireguard { jailed, ..Wireguard::default() },
        v4_pools: Vec::new(),
    };
    let peers = [(7, false), (8, true), (9, true)].map(peer).into();
    tailnet.write(Command::PutWireguardPeers { peers, replace: false, seed: 0, policy_version: 0 }).await;
    let (_, map) = tailnet.join(laptop).await;
    let ids =
        |list: &str, field: &str| map[list].as_array().unwrap().iter().map(|it| it[field].clone()).collect::<Value>();
    assert_eq!(ids("Peers", "User"), json!([1, 3_000_000_003u64, 3_000_000_004u64]));
    assert_eq!(ids("UserProfiles", "ID"), ids("Peers", "User"));
}
