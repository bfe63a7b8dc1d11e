use super::*;
use crate::machine::testing::{TestResponse, get, post, revocations};
use crate::testing::cluster;
use quorumscale_jwt::KeySet;
use quorumscale_state::{Command, Done, Expiry, NodeId, Registration, SecretHash, UserId};
use quorumscale_tailcfg::{CapVer, Hostinfo};

const LAPTOP: u8 = 1;
const SERVER: u8 = 2;
const KEYS: &str = "/.well-known/jwks.json";
const DISCOVERY: &str = "/.well-known/openid-configuration";

/// Two replicas with different URLs, Alice's laptop and a tagged server.
struct World {
    cluster: Cluster,
    one: Router,
    two: Router,
}

impl World {
    async fn new() -> Self {
        let cluster = cluster();
        let replica = |url: &str| {
            let issuer = Issuer::new(cluster.clone(), url.into(), Default::default());
            router(&cluster, issuer.clone(), Limits::default()).merge(crate::well_known::router(issuer))
        };
        let world = Self { one: replica("https://one.example.com"), two: replica("https://two.example.com"), cluster };
        let (display_name, email, profile_pic_url) = Default::default();
        world.write(Command::CreateUser { name: "alice".into(), display_name, email, profile_pic_url }).await;
        world.join(LAPTOP, "laptop", Owner::User(UserId(1))).await;
        world.join(SERVER, "server", Owner::Tags(["tag:web".parse().unwrap()].into())).await;
        world
    }

    async fn write(&self, command: Command) -> Done {
        self.cluster.write(command).await.unwrap()
    }

    async fn join(&self, number: u8, name: &str, owner: Owner) {
        let (prefix, hash) = (format!("{number:012}"), SecretHash::of(name));
        let (reusable, ephemeral, preapproved, expiration, note) = Default::default();
        let key = Command::CreatePreAuthKey {
            prefix: prefix.clone(),
            hash,
            owner,
            reusable,
            ephemeral,
            expiration,
            note,
            preapproved,
        };
        self.write(key).await;
        let hostinfo = Hostinfo { hostname: name.into(), ..Hostinfo::default() };
        let registration = Registration::new(MachineKey([number; 32]), NodeKey([number; 32]), hostinfo, CapVer::MIN);
        self.write(Command::RegisterWithKey { prefix, hash, registration }).await;
    }

    async fn request(&self, machine: u8, node: u8, audience: &str) -> TestResponse {
        let body = json!({"CapVersion": 142, "NodeKey": NodeKey([node; 32]), "Audience": audience});
        post(&self.one, MachineKey([machine; 32]), "/machine/id-token", body.to_string()).await
    }

    /// Requests a token from one replica, and verifies it with the other replica's key set.
    async fn claims(&self, node: u8) -> Value {
        let token = self.request(node, node, "vault").await.json();
        let keys = KeySet::parse(&document(&self.two, KEYS).await.bytes).unwrap();
        serde_json::from_slice(&keys.verify(token["id_token"].as_str().unwrap(), |_| true).unwrap()).unwrap()
    }
}

async fn document(replica: &Router, path: &str) -> TestResponse {
    get(replica, MachineKey([0; 32]), path).await
}

#[tokio::test]
async fn claims_describe_the_node() {
    let world = World::new().await;
    let mut claims = world.claims(LAPTOP).await;
    let [jti, issued, start, expiry] =
        ["jti", "iat", "nbf", "exp"].map(|name| claims.as_object_mut().unwrap().remove(name).unwrap());
    assert_eq!((&start, expiry.as_i64()), (&issued, issued.as_i64().map(|issued| issued + 300)));
    let expected = json!({
        "iss": "https://one.example.com", "sub": "laptop.tailnet.internal", "aud": "vault",
        "key": NodeKey([LAPTOP; 32]), "addresses": ["100.64.0.1", "fd7a:115c:a1e0::1"], "nid": 1, "node": "laptop",
        "domain": "one.example.com", "user": "one.example.com:alice", "uid": 1,
        "unique_id": format!("node:1:{}", "01".repeat(16)),
    });
    assert_eq!(claims, expected);
    let tagged = world.claims(SERVER).await;
    assert_eq!(tagged["tags"], json!(["one.example.com:tag:web"]));
    assert!(tagged.get("user").is_none() && tagged.get("uid").is_none() && tagged["jti"] != jti, "{tagged}");
}

#[tokio::test]
async fn token_expires_with_node_key() {
    let world = World::new().await;
    let end = Time::now() + Duration::from_secs(200);
    world.write(Command::SetNodeExpiry { id: NodeId(1), expiry: Expiry::At(end) }).await;
    assert_eq!(world.claims(LAPTOP).await["exp"], end.0 / 1000);
}

#[tokio::test]
async fn replicas_agree_on_issuer_and_key() {
    let world = World::new().await;
    for path in [DISCOVERY, KEYS] {
        let (one, two) = tokio::join!(document(&world.one, path), document(&world.two, path));
        assert_eq!(one.json(), two.json());
    }
    assert_eq!(world.claims(LAPTOP).await["iss"], document(&world.two, DISCOVERY).await.json()["issuer"]);
}

#[tokio::test]
async fn only_own_node_with_access_gets_token() {
    for revocation in revocations(NodeId(1), UserId(1)) {
        let world = World::new().await;
        for machine in [SERVER, 9] {
            assert_eq!(world.request(machine, LAPTOP, "vault").await.status, StatusCode::NOT_FOUND);
        }
        world.write(revocation.clone()).await;
        assert_eq!(world.request(LAPTOP, LAPTOP, "vault").await.status, StatusCode::FORBIDDEN, "{revocation:?}");
    }
}

#[tokio::test]
async fn quorum_is_needed_only_to_issue() {
    let world = World::new().await;
    world.claims(LAPTOP).await;
    world.cluster.set_quorum(false);
    assert_eq!(world.request(LAPTOP, LAPTOP, "vault").await.status, StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(document(&world.two, KEYS).await.status, StatusCode::OK);
}

#[tokio::test]
async fn requests_are_bounded() {
    let world = World::new().await;
    for audience in ["", "two\nlines", &"x".repeat(MAX_AUDIENCE + 1)] {
        assert_eq!(world.request(LAPTOP, LAPTOP, audience).await.status, StatusCode::BAD_REQUEST);
    }
    let requests = (0..2 * REQUESTS_PER_MINUTE).map(|_| world.request(LAPTOP, LAPTOP, "vault"));
    let responses = futures::future::join_all(requests).await;
    let count = |status| responses.iter().filter(|response| response.status == status).count();
    assert!(count(StatusCode::OK) >= REQUESTS_PER_MINUTE as usize && count(StatusCode::TOO_MANY_REQUESTS) > 0);
    assert_eq!(world.request(SERVER, SERVER, "vault").await.status, StatusCode::OK);
}
