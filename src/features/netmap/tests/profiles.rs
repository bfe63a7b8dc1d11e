//! Tests user profiles. Clients show one only after they rebuild their map, which the DNS configuration triggers.

use super::*;
use serde_json::json;

fn tags(tag: &str) -> Owner {
    Owner::Tags([tag.parse().unwrap()].into())
}

/// Returns the login name that a message has for one of its nodes.
fn login_name<'a>(message: &'a Value, node: &Value) -> &'a Value {
    let profiles = message["UserProfiles"].as_array().unwrap_or_else(|| panic!("no profiles in {message}"));
    let profile = profiles.iter().find(|profile| profile["ID"] == node["User"]);
    &profile.unwrap_or_else(|| panic!("no profile for {} in {message}", node["User"]))["LoginName"]
}

#[tokio::test]
async fn tagged_node_sees_only_itself_under_its_dns_name() {
    let tailnet = Tailnet::new(LONG).await;
    let (web, db) = (tailnet.node_of(tags("tag:a"), "web").await, tailnet.node_of(tags("tag:a"), "db").await);
    for (id, name) in [(web, "web.example.net"), (db, "db.example.net")] {
        let (_client, first) = tailnet.join(id).await;
        assert_eq!(login_name(&first, &first["Node"]), name);
        assert_eq!(login_name(&first, &first["Peers"][0]), "tagged-devices");
    }
}

#[tokio::test]
async fn own_login_name_follows_name_and_base_domain() {
    let tailnet = Tailnet::new(LONG).await;
    let id = tailnet.node_of(tags("tag:a"), "web").await;
    let (mut client, first) = tailnet.join(id).await;
    let user = &first["Node"]["User"];
    assert_eq!(first["UserProfiles"], json!([{ "ID": user, "LoginName": "web.example.net", "DisplayName": "web" }]));

    tailnet.rename(id, "www").await;
    let message = client.next().await;
    assert_eq!(&message["Node"]["User"], user);
    assert_eq!(login_name(&message, &message["Node"]), "www.example.net");

    let (tags, policy_version) = (["tag:b".parse().unwrap()].into(), tailnet.cluster.view().policy_version());
    tailnet.write(Command::SetTags { id, tags, policy_version }).await;
    let message = client.next().await;
    assert_eq!((keys(&message), &message["Node"]["User"]), (vec!["Node"], user));

    tailnet.write(Command::EditDns { edit: DnsEdit::SetDomain("example.org".parse().unwrap()) }).await;
    let message = client.next().await;
    assert_eq!(login_name(&message, &message["Node"]), "www.example.org");
}

#[tokio::test]
async fn tagged_node_gets_the_profile_of_its_tagged_peers() {
    let tailnet = Tailnet::new(LONG).await;
    let (mut client, _) = tailnet.join(tailnet.node_of(tags("tag:a"), "web").await).await;
    let id = tailnet.node_of(tags("tag:a"), "peer").await;
    let message = client.next().await;
    assert_eq!(login_name(&message, &message["PeersChanged"][0]), "tagged-devices");

    // The client drops that profile with its last tagged peer, so the next one must rebuild the map.
    tailnet.write(Command::DeleteNode { id }).await;
    assert_eq!(keys(&client.next().await), ["PeersRemoved"]);
    tailnet.node_of(tags("tag:a"), "peer").await;
    assert_eq!(keys(&client.next().await), ["DNSConfig", "PeersChanged"]);
}

#[tokio::test]
async fn first_peer_of_an_owner_rebuilds_the_map() {
    let tailnet = Tailnet::new(LONG).await;
    let owners = [tags("tag:a"), Owner::User(tailnet.user("bob").await)];
    let (mut client, _) = tailnet.join(tailnet.node("viewer").await).await;
    let mut peers = Vec::new();
    for owner in &owners {
        for expected in [&["DNSConfig", "PeersChanged", "UserProfiles"][..], &["PeersChanged"]] {
            peers.push(tailnet.node_of(owner.clone(), "peer").await);
            assert_eq!(keys(&client.next().await), expected, "{owner:?}");
        }
    }
    // A client drops the profiles of owners without peers, and gets them back from its own cache.
    for id in peers {
        tailnet.write(Command::DeleteNode { id }).await;
        assert_eq!(keys(&client.next().await), ["PeersRemoved"]);
    }
    for owner in &owners {
        for expected in [&["DNSConfig", "PeersChanged"][..], &["PeersChanged"]] {
            tailnet.node_of(owner.clone(), "peer").await;
            assert_eq!(keys(&client.next().await), expected, "{owner:?}");
        }
    }
}
