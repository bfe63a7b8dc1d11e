//! Tests the login page of a node that is registered but has no access.

use super::*;
use quorumscale_state::{Expiry, NodeId};

const NODE: NodeId = NodeId(1);

/// Registers a node that needs device approval, and returns the path of its login page.
async fn register(world: &World) -> String {
    let (display_name, email, profile_pic_url) = Default::default();
    let id = world.login("laptop", LOGIN_LIFETIME).await;
    for command in [
        Command::ReplicaUp(Replica { device_approval: true, ..replica(2, 1) }),
        Command::CreateUser { name: "alice".into(), display_name, email, profile_pic_url },
        Command::ApproveLogin {
            auth_id: id.clone(),
            user: UserId(1),
            owner: Owner::User(UserId(1)),
            method: RegisterMethod::Oidc,
            policy_version: 0,
            seed: 0,
            v4_pools: Vec::new(),
            provider_expiry: None,
        },
    ] {
        world.cluster.write(command).await.unwrap();
    }
    format!("/register/{id}")
}

#[tokio::test]
async fn login_page_shows_pending_approval() {
    let world = World::new();
    let path = register(&world).await;
    let page = world.get(&path).await.text;
    for part in ["<h1>Waiting for approval</h1>", "quorumscale nodes approve -i 1", "href=\"/console/#/approve\""] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(!page.contains("has joined"), "{page}");

    let world = world.without_console();
    assert!(!world.get(&path).await.text.contains("/console/"));
    world.cluster.write(Command::SetNodeApproval { id: NODE, approved: true }).await.unwrap();
    assert!(world.get(&path).await.text.contains("has joined the network as laptop"));
}

#[tokio::test]
async fn login_page_explains_lost_access() {
    let world = World::new();
    let path = register(&world).await;
    world.cluster.write(Command::SetNodeApproval { id: NODE, approved: true }).await.unwrap();
    for (command, heading) in [
        (Command::SetNodeExpiry { id: NODE, expiry: Expiry::Now }, "Login expired"),
        (Command::SetUserDisabled { user: UserId(1), disabled: true }, "Account disabled"),
        (Command::DeleteNode { id: NODE }, "Node deleted"),
    ] {
        world.cluster.write(command).await.unwrap();
        let page = world.get(&path).await.text;
        assert!(page.contains(&format!("<h1>{heading}</h1>")) && !page.contains("has joined"), "{heading}: {page}");
    }
}
