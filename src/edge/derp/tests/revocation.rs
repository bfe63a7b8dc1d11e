//! The relay serves only nodes that have access.

use super::*;
use quorumscale_cluster::Cluster;
use quorumscale_state::{Allocation, Command, Expiry, NodeId, Owner, Registration, SecretHash, Settings, UserId};
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey};
use std::time::Duration;

pub fn log_in(machine: u8, key: NodeKey) -> Command {
    let registration = Registration::new(MachineKey([machine; 32]), key, Hostinfo::default(), CapVer(130));
    Command::RegisterWithKey { prefix: format!("key{machine}"), hash: SecretHash::of("secret"), registration }
}

/// Returns a cluster with a user and a node for each key, numbered from 1.
pub async fn cluster(keys: [NodeKey; 2]) -> Cluster {
    let cluster = Cluster::in_memory(Settings {
        prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
        prefix_v6: None,
        allocation: Allocation::Sequential,
        base_domain: String::new(),
        node_expiry: Duration::ZERO,
        ephemeral_timeout: Duration::ZERO,
    });
    for (number, key) in (1..).zip(keys) {
        let (display_name, email, profile_pic_url, note) = Default::default();
        let user = Command::CreateUser { name: format!("user{number}"), display_name, email, profile_pic_url };
        let auth_key = Command::CreatePreAuthKey {
            prefix: format!("key{number}"),
            hash: SecretHash::of("secret"),
            owner: Owner::User(UserId(number.into())),
            reusable: true,
            ephemeral: false,
            expiration: None,
            note,
            preapproved: false,
        };
        for command in [user, auth_key, log_in(number, key)] {
            cluster.write(command).await.unwrap();
        }
    }
    cluster
}

#[tokio::test]
async fn revoked_node_is_disconnected_and_refused() {
    let id = NodeId(1);
    for revocation in [
        Command::DeleteNode { id },
        Command::SetNodeExpiry { id, expiry: Expiry::Now },
        Command::SetNodeApproval { id, approved: false },
        Command::SetUserDisabled { user: UserId(1), disabled: true },
        log_in(1, NodeKey([9; 32])),
    ] {
        let keys = [PrivateKey::generate(), PrivateKey::generate()];
        let cluster = cluster(keys.each_ref().map(|key| NodeKey(key.public()))).await;
        let server = Server::start(verify_against(&cluster)).await;
        tokio::spawn(disconnect_revoked(server.relay.clone(), cluster.clone()));
        let [revoked_key, other_key] = keys;
        let (mut revoked, mut other) =
            (server.client_with(revoked_key.clone()).await, server.client_with(other_key).await);
        cluster.write(Command::RenameNode { id, given_name: "laptop".into() }).await.unwrap();
        other.send(&revoked.key, b"before").await;
        assert_eq!(revoked.recv_packet().await.1, b"before");

        cluster.write(revocation).await.unwrap();
        revoked.closed().await;
        assert!(server.try_client(revoked_key).await.is_err());
        other.sync().await;
        assert_eq!(server.relay.clients(), 1);
        server.relay.shutdown().await;
    }
}
