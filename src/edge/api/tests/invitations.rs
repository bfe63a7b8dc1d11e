//! Cluster invitations.

use super::*;
use quorumscale_state::InvitationStep;

#[tokio::test]
async fn list_and_revoke_invitations() {
    let world = World::new();
    let expires = Time::now() + Duration::from_secs(3600);
    let step = InvitationStep::Issue { hash: SecretHash::of("key"), expires, replaces: Some(ReplicaId(3)) };
    world.cluster.write(Command::AdvanceInvitation { id: "7".into(), step }).await.unwrap();

    let listed = world.ok("GET", "/cluster/invitation", Value::Null).await;
    let [invitation] = listed["invitations"].as_array().unwrap().as_slice() else {
        panic!("expected one invitation: {listed}")
    };
    assert_eq!((&invitation["id"], &invitation["replaces"]), (&json!("7"), &json!(3)));
    assert_eq!((&invitation["replica"], invitation.get("hash")), (&Value::Null, None));

    world.ok("DELETE", "/cluster/invitation/7", Value::Null).await;
    let (status, reason) = world.error("DELETE", "/cluster/invitation/7", Value::Null).await;
    assert!(status == 404 && reason.contains("no such invitation"), "{status} {reason}");
    assert_eq!(world.error("DELETE", "/cluster/invitation/x", Value::Null).await.0, 400);
    let (status, reason) = world.error("POST", "/cluster/invitation", json!({"replaces": "x"})).await;
    assert!(status == 400 && reason.contains("invalid replica id"), "{status} {reason}");
}
