//! Managing users.

use super::*;
use quorumscale_state::{ProviderUser, Role};

async fn field(client: &Client, name: &str) -> Value {
    client.ok("GET", "/users/1", Value::Null).await[name].clone()
}

async fn provider_user(world: &World) -> UserId {
    let user = ProviderUser {
        provider_id: "https://id.example.com/1".into(),
        name: Some("carol".into()),
        display_name: String::new(),
        email: None,
        profile_pic_url: String::new(),
        shares_name: false,
    };
    let Ok(Done::User(user)) = world.cluster.write(Command::PutProviderUser(user)).await else { panic!("no user") };
    user.id
}

#[tokio::test]
async fn only_local_users_get_a_role() {
    let client = Client::new().await;
    client.world.user("alice").await;
    client.ok("POST", "/users/1/role", json!({"role": "network-admin"})).await;
    let (status, text) = client.error("POST", "/users/1/role", r#"{"role": "owner"}"#).await;
    assert!(status == 400 && text.contains("\"owner\" is not a role"), "{status} {text}");
    assert_eq!(field(&client, "role").await, "network-admin");
    let carol = provider_user(&client.world).await;
    let (status, text) = client.error("POST", &format!("/users/{carol}/role"), r#"{"role": "admin"}"#).await;
    assert!(status == 409 && text.contains("oidc.roles"), "{status} {text}");
}

#[tokio::test]
async fn suspension_lasts_until_restored() {
    let client = Client::new().await;
    client.world.user("alice").await;
    for (action, status) in
        [("approve", "active"), ("suspend", "suspended"), ("approve", "suspended"), ("restore", "active")]
    {
        assert_eq!(client.ok("POST", &format!("/users/1/{action}"), Value::Null).await, json!({}));
        assert_eq!(field(&client, "status").await, status, "after {action}");
    }
    for action in ["approve", "suspend", "restore", "delete"] {
        for id in ["9", "x"] {
            assert_eq!(client.error("POST", &format!("/users/{id}/{action}"), "").await.0, 404, "{action} {id}");
        }
        assert_eq!(client.error("POST", &format!("/users/1/{action}"), r#"{"a": 1}"#).await.0, 422, "{action}");
    }
}

#[tokio::test]
async fn deleting_a_user_deletes_their_devices() {
    let client = Client::new().await;
    let world = &client.world;
    world.join("laptop", Owner::User(world.user("alice").await)).await;
    world.join("desk", Owner::User(world.user("bob").await)).await;
    world.join("db", Owner::Tags(["tag:db".parse().unwrap()].into())).await;
    let names = || world.cluster.view().nodes().map(|node| node.given_name.clone()).collect::<Vec<_>>();
    client.ok("POST", "/users/1/delete", Value::Null).await;
    assert_eq!(client.error("GET", "/users/1", "").await.0, 404);
    assert_eq!(names(), ["desk", "db"]);
    assert!(world.ok("GET", "/audit", Value::Null).await.to_string().contains("with the nodes laptop"));
    assert_eq!(world.error("DELETE", "/user/2", Value::Null).await.0, 409);
    world.ok("DELETE", "/user/2?withNodes=true", Value::Null).await;
    assert_eq!(names(), ["db"]);
}

#[tokio::test]
async fn admins_cannot_lock_themselves_out() {
    let client = Client::new().await;
    let alice = client.world.user("alice").await;
    client.ok("POST", "/users/1/role", json!({"role": "admin"})).await;
    let (prefix, secret) = ("0123456789ab", "ab".repeat(32));
    let key = Command::CreateApiKey {
        prefix: prefix.into(),
        hash: SecretHash::of(&secret),
        expiration: None,
        role: Role::Admin,
        owner: String::new(),
        user: Some(alice),
    };
    client.world.cluster.write(key).await.unwrap();
    let client = client.with(&format!("hskey-api-{prefix}-{secret}"));
    for action in ["suspend", "delete"] {
        let expected = format!("you cannot {action} yourself: ask another admin");
        assert_eq!(client.error("POST", &format!("/users/1/{action}"), "").await, (409, expected));
    }
    let key = crate::callers::Secret::Bearer(format!("hskey-api-{prefix}-{secret}"));
    let response = key.call(&client.world.network(), "DELETE", "/user/1", Value::Null).await;
    assert_eq!(response.problem(), (409, "you cannot delete yourself: ask another admin".into()));
}

#[tokio::test]
async fn user_is_idle_after_28_days_offline() {
    const DAY: Duration = Duration::from_secs(24 * 60 * 60);
    let client = Client::new().await;
    let node = client.world.join("laptop", Owner::User(client.world.user("alice").await)).await;
    for (days, status) in [(27, "active"), (29, "idle")] {
        client.world.cluster.set_clock(Time::now() + days * DAY);
        assert_eq!(field(&client, "status").await, status, "after {days} days");
    }
    client.world.come_online(node, &[]).await;
    assert_eq!(field(&client, "status").await, "active");
}
