use super::*;
use crate::machine::testing::{get, machine_router, revocations};
use crate::testing::cluster;
use axum::Router;
use http::StatusCode;
use quorumscale_state::{Done, Owner, Registration, SecretHash, UserId};
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const SOURCE: MachineKey = MachineKey([1; 32]);
const DESTINATION: MachineKey = MachineKey([2; 32]);
/// A generous timeout that passing tests never reach.
const LONG_TIMEOUT: Duration = Duration::from_secs(10);

/// Two replicas of one cluster, with alice's laptop and a tagged server.
struct World {
    cluster: Cluster,
    one: Router,
    two: Router,
    laptop: NodeId,
    server: NodeId,
}

impl World {
    async fn new(time_limit: Duration, rule: &str) -> Self {
        let cluster = cluster();
        let one = machine_router(&cluster, "http://127.0.0.1:8080", time_limit);
        let two = machine_router(&cluster, "http://127.0.0.2:8080", time_limit);
        let create = Command::CreateUser {
            name: "alice".into(),
            display_name: String::new(),
            email: String::new(),
            profile_pic_url: String::new(),
        };
        let Done::User(alice) = cluster.write(create).await.unwrap() else { panic!("not a user") };
        let laptop = join(&cluster, SOURCE, Owner::User(alice.id)).await;
        let tags = BTreeSet::from(["tag:server".parse().unwrap()]);
        let server = join(&cluster, DESTINATION, Owner::Tags(tags)).await;
        let world = Self { cluster, one, two, laptop, server };
        world.policy(rule).await;
        world
    }

    async fn policy(&self, rule: &str) {
        let text = format!(
            r#"{{"tagOwners": {{"tag:server": ["alice@"]}},
                 "ssh": [{{{rule}, "src": ["alice@"], "dst": ["tag:server"], "users": ["deploy"]}}]}}"#
        );
        let put = Command::PutPolicy { text, author: String::new(), expected_version: None, restores: None };
        self.cluster.write(put).await.unwrap();
    }

    fn path(&self, user: &str) -> String {
        format!("/machine/ssh/action/{}/to/{}?local_user={user}", self.laptop, self.server)
    }

    async fn get_action(&self, router: &Router, path: &str) -> Value {
        get(router, DESTINATION, path).await.json()
    }

    /// Requests a session that needs approval, and returns the pending check.
    async fn hold(&self, router: &Router) -> Hold {
        let action = self.get_action(router, &self.path("deploy")).await;
        let url = action["holdAndDelegate"].as_str().unwrap_or_else(|| panic!("no hold: {action}"));
        let path = url.strip_prefix("https://unused").expect("a URL with the placeholder host").to_owned();
        let id = path.rsplit_once("auth_id=").expect("an auth ID").1.parse().expect("an auth ID");
        Hold { message: action["message"].as_str().unwrap_or_default().to_owned(), path, id }
    }

    async fn decide(&self, hold: &Hold, approve: bool) {
        let command = Command::DecideSshCheck { auth_id: hold.id.clone(), approve, by: "carol".into() };
        self.cluster.write(command).await.unwrap();
    }
}

struct Hold {
    message: String,
    path: String,
    id: AuthId,
}

async fn join(cluster: &Cluster, machine_key: MachineKey, owner: Owner) -> NodeId {
    let (prefix, hash) = (hex::encode(machine_key.0), SecretHash::of("secret"));
    let create = Command::CreatePreAuthKey {
        prefix: prefix.clone(),
        hash,
        owner,
        reusable: false,
        ephemeral: false,
        expiration: None,
        note: Default::default(),
        preapproved: false,
    };
    cluster.write(create).await.unwrap();
    let registration = Registration {
        seed: 1,
        ..Registration::new(machine_key, NodeKey(machine_key.0), Hostinfo::default(), CapVer(142))
    };
    match cluster.write(Command::RegisterWithKey { prefix, hash, registration }).await {
        Ok(Done::Node(id)) => id,
        other => panic!("{other:?}"),
    }
}

const CHECK: &str = r#""action": "check", "checkPeriod": "1h""#;

fn accepted() -> Value {
    json!({
        "accept": true, "allowAgentForwarding": true,
        "allowLocalPortForwarding": true, "allowRemotePortForwarding": true,
    })
}

#[tokio::test]
async fn approval_crosses_replicas_and_is_cached() {
    let world = World::new(LONG_TIMEOUT, CHECK).await;
    let hold = world.hold(&world.one).await;
    assert!(hold.message.contains(&format!("http://127.0.0.1:8080/auth/{}", hold.id)), "{}", hold.message);
    // The client polls the other replica, as it would after a failover.
    let poll = world.get_action(&world.two, &hold.path);
    let (action, ()) = tokio::join!(poll, world.decide(&hold, true));
    assert_eq!(action, accepted());
    assert_eq!(world.get_action(&world.one, &world.path("deploy")).await, accepted(), "the approval should be cached");
    assert_eq!(world.get_action(&world.two, &hold.path).await, accepted(), "a retry should get the same result");
    world.policy(r#""action": "check", "checkPeriod": "2h""#).await;
    world.hold(&world.two).await;
}

#[tokio::test]
async fn rejection_applies_to_one_session() {
    let world = World::new(LONG_TIMEOUT, CHECK).await;
    let hold = world.hold(&world.one).await;
    let (action, ()) = tokio::join!(world.get_action(&world.one, &hold.path), world.decide(&hold, false));
    assert_eq!(action, json!({"reject": true, "message": "# This session was rejected by an administrator.\r\n"}));
    assert_ne!(world.hold(&world.one).await.id, hold.id);
}

#[tokio::test]
async fn undecided_check_is_delegated_again() {
    let world = World::new(Duration::from_millis(20), CHECK).await;
    let hold = world.hold(&world.one).await;
    let again = world.get_action(&world.two, &hold.path).await;
    assert_eq!(again, json!({"holdAndDelegate": format!("https://unused{}", hold.path)}));
}

#[tokio::test]
async fn check_period_always_never_caches() {
    let world = World::new(LONG_TIMEOUT, r#""action": "check", "checkPeriod": "always""#).await;
    let hold = world.hold(&world.one).await;
    world.decide(&hold, true).await;
    assert_eq!(world.get_action(&world.one, &hold.path).await, accepted());
    assert_ne!(world.hold(&world.one).await.id, hold.id);
}

#[tokio::test]
async fn check_is_bound_to_destination_and_session() {
    let world = World::new(LONG_TIMEOUT, CHECK).await;
    let status = async |machine, path: &str| get(&world.one, machine, path).await.status;
    assert_eq!(status(SOURCE, &world.path("deploy")).await, StatusCode::UNAUTHORIZED);
    let missing_node = format!("/machine/ssh/action/{}/to/99?local_user=deploy", world.laptop);
    assert_eq!(status(DESTINATION, &missing_node).await, StatusCode::NOT_FOUND);
    assert_eq!(status(DESTINATION, "/machine/ssh/action/x/to/2").await, StatusCode::BAD_REQUEST);

    // An approved check is not valid for a different session.
    let hold = world.hold(&world.one).await;
    world.decide(&hold, true).await;
    world.policy(r#""action": "check""#).await;
    let other = format!("{}&auth_id={}", world.path("root"), hold.id);
    let action = world.get_action(&world.one, &other).await;
    assert_eq!(action["reject"], true, "the policy only allows deploy: {action}");
    let unknown = format!("{}&auth_id={}", world.path("deploy"), AuthId::generate());
    let action = world.get_action(&world.one, &unknown).await;
    assert!(action["holdAndDelegate"].is_string(), "an unknown ID should start a new check: {action}");
}

#[tokio::test]
async fn current_policy_decides_session() {
    let world = World::new(LONG_TIMEOUT, CHECK).await;
    let hold = world.hold(&world.one).await;
    world.decide(&hold, true).await;
    world.policy(r#""action": "accept""#).await;
    assert_eq!(world.get_action(&world.one, &hold.path).await, accepted());
    assert_eq!(world.get_action(&world.one, &world.path("root")).await["reject"], true);
    let put = Command::PutPolicy { text: "{}".into(), author: String::new(), expected_version: None, restores: None };
    world.cluster.write(put).await.unwrap();
    let action = world.get_action(&world.one, &hold.path).await;
    assert_eq!(action["message"], "# The policy does not allow this session.\r\n", "{action}");
}

#[test]
fn local_user_is_escaped_in_url() {
    let session = SshSession { source: NodeId(1), destination: NodeId(2), local_user: "a&auth_id=$DST_NODE_ID é" };
    let id: AuthId = "hskey-authreq-000000000000000000000001".parse().unwrap();
    let url = "https://unused/machine/ssh/action/1/to/2?local_user=a%26auth_id%3D%24DST_NODE_ID%20%C3%A9&auth_id=";
    assert_eq!(session.url(&id), format!("{url}{id}"));
}

#[tokio::test]
async fn approval_ends_with_access_at_either_end() {
    let (laptop, server, alice) = (NodeId(1), NodeId(2), UserId(1));
    let at_source = revocations(laptop, alice).into_iter().map(|command| ("source", command));
    let at_destination = revocations(server, alice).into_iter().take(2).map(|command| ("destination", command));
    for (end, revocation) in at_source.chain(at_destination) {
        let world = World::new(LONG_TIMEOUT, CHECK).await;
        let (approved, waiting) = (world.hold(&world.one).await, world.hold(&world.one).await);
        world.decide(&approved, true).await;
        world.cluster.write(revocation).await.unwrap();
        let rejected =
            json!({"reject": true, "message": format!("# The {end} node has no access to the tailnet.\r\n")});
        for path in [&approved.path, &waiting.path, &world.path("deploy")] {
            assert_eq!(world.get_action(&world.two, path).await, rejected, "{path}");
        }
    }
}
