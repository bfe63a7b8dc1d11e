//! Pings check whether a client with an open stream is responsive, and healthy subnet routers take over its routes.

use crate::support::{Cluster, Fleet, Settings, Tailscaled, Up, eventually, eventually_some, request};
use std::time::Duration;

/// Less than the 50 s after which an unresponsive connection is closed.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(20);
/// Enough time for several rounds of probes.
const PROBE_ROUNDS: Duration = Duration::from_secs(10);
const JOIN_TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
async fn debug_ping_finds_the_serving_replica() {
    let cluster = Cluster::start(3).await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice]);
    let fleet = Fleet::start(&[]);
    let laptop = fleet.up("laptop", Up::at(cluster.url(2)).key(&key)).await;
    laptop.running().await;

    let bearer = format!("Bearer {}", cluster.cli(1, "apikeys create"));
    let (mut answered, mut elsewhere) = (Vec::new(), Vec::new());
    for id in 1..=3 {
        // The page reads local state, so wait until this replica has applied the session.
        cluster.shows_online(id, "laptop", true, JOIN_TIMEOUT).await;
        let url = format!("http://{}:9090/debug/ping?node=laptop", cluster.address(id));
        let reply = request("GET", &url, &[("authorization", bearer.as_str())], b"").await.expect("the page is served");
        match reply.status {
            200 if reply.body.starts_with("laptop responded in ") => answered.push(id),
            404 => elsewhere.push(reply.body),
            _ => panic!("replica {id}: {reply:?}"),
        }
    }
    let [home] = answered[..] else {
        panic!("expected exactly one replica to serve the node: {answered:?}, {elsewhere:?}")
    };
    assert_eq!(
        elsewhere,
        vec![format!("laptop is connected to replica {home}: send the request to that replica\n"); 2]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn hung_router_loses_its_route() {
    const LAN: &str = "10.9.0.0/24";
    // The grace period cannot cause a failover within the test's timeouts.
    let config = "offline_grace: 100s\nnode: { routes: { ha: { probe_interval: 4s, probe_timeout: 3s } } }\n".into();
    let cluster = Cluster::start_with(3, Settings { config, ..Settings::default() }).await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    let routers = [Tailscaled::start().await, Tailscaled::start().await];
    for (n, router) in routers.iter().enumerate() {
        let (route, name) = (format!("--advertise-routes={LAN}"), format!("--hostname=router-{n}"));
        router.up(&cluster.url(n as u64 + 1), &["--auth-key", &key, &route, &name]).expect("tailscale up succeeds");
        let nodes = cluster.nodes(1);
        let node = nodes.iter().find(|node| node["givenName"] == format!("router-{n}")).expect("the router is listed");
        cluster.ok(1, &["nodes", "approve-routes", "-i", &node["id"].to_string().replace('"', ""), "-r", LAN]);
    }
    // Returns true if all replicas agree that only router `n` serves the route.
    let serves_route = |n: usize| {
        (1..=3).all(|id| {
            let nodes = cluster.nodes(id);
            let routes =
                |n| nodes.iter().find(|node| node["givenName"] == format!("router-{n}")).map(|n| &n["subnetRoutes"]);
            routes(n).is_some_and(|routes| *routes == serde_json::json!([LAN]))
                && routes(1 - n).is_some_and(|routes| *routes == serde_json::json!([]))
        })
    };
    eventually("the first router has the route", JOIN_TIMEOUT, || serves_route(0)).await;

    routers[0].freeze();
    eventually("the second router takes over", FAILOVER_TIMEOUT, || serves_route(1)).await;
    cluster.shows_online(3, "router-0", true, Duration::ZERO).await;
    routers[0].thaw();
    tokio::time::sleep(PROBE_ROUNDS).await;
    assert!(serves_route(1), "the recovered router should not reclaim the route");
    routers[1].freeze();
    eventually("the route moves back to the first router", FAILOVER_TIMEOUT, || serves_route(0)).await;
    cluster.shows_online(3, "router-1", true, Duration::ZERO).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn router_that_hangs_before_its_first_probe_loses_its_route() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    let (key, routers) = (
        cluster.cli(1, "preauthkeys create --user 1 --reusable"),
        [Tailscaled::start().await, Tailscaled::start().await],
    );
    for (router, name) in routers.iter().zip(["first", "second"]) {
        router.join(&cluster.url(1), name, &key, &["--advertise-routes=10.9.0.0/24"]);
        cluster.shows_online(1, name, true, JOIN_TIMEOUT).await;
    }
    // A router is not probed until it has a standby.
    cluster.cli(1, "nodes approve-routes -i first -r 10.9.0.0/24");
    routers[0].freeze();
    cluster.cli(1, "nodes approve-routes -i second -r 10.9.0.0/24");
    let has_moved = || cluster.nodes(1)[1]["subnetRoutes"][0] == "10.9.0.0/24";
    eventually("the second router takes over", FAILOVER_TIMEOUT, has_moved).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn router_recovers_while_probing_is_disabled() {
    // The grace period cannot cause a failover within the test's timeouts.
    let cluster =
        Cluster::start_with(1, Settings { config: "offline_grace: 100s\n".into(), ..Settings::default() }).await;
    cluster.create_user(1, "alice");
    let key = cluster.cli(1, "preauthkeys create --user 1 --reusable");
    let (first, second) = (Tailscaled::start().await, Tailscaled::start().await);
    for (router, name) in [(&first, "first"), (&second, "second")] {
        router.join(&cluster.url(1), name, &key, &["--advertise-routes=10.9.0.0/24"]);
        cluster.shows_online(1, name, true, JOIN_TIMEOUT).await;
        cluster.cli(1, &format!("nodes approve-routes -i {name} -r 10.9.0.0/24"));
    }
    let is_primary = |index: usize| cluster.nodes(1)[index]["subnetRoutes"][0] == "10.9.0.0/24";
    first.freeze();
    eventually("the second router takes over", FAILOVER_TIMEOUT, || is_primary(1)).await;

    cluster.cli(1, "settings set node.routes.ha.probe_interval 0s");
    // The prober stops asynchronously, and must not be the one that gets the router's response.
    tokio::time::sleep(Duration::from_secs(1)).await;
    first.thaw();
    drop(second);
    eventually("the first router is a standby again, and takes over", FAILOVER_TIMEOUT, || is_primary(0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn router_recovers_after_its_standby_is_removed() {
    recovers_after("nodes delete -i second --force").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn former_router_recovers() {
    recovers_after("nodes approve-routes -i first --routes=").await;
}

/// Checks that a router's mark is cleared, although `command` has ended its failover while it was hung.
async fn recovers_after(command: &str) {
    let cluster = Cluster::start(1).await;
    let (key, first, second) = (cluster.key_of_new_user("alice"), Tailscaled::start().await, Tailscaled::start().await);
    for (router, name, key) in [(&first, "first", key), (&second, "second", cluster.key_of_new_user("bob"))] {
        router.join(&cluster.url(1), name, &key, &["--advertise-routes=10.9.0.0/24"]);
        cluster.shows_online(1, name, true, JOIN_TIMEOUT).await;
        cluster.cli(1, &format!("nodes approve-routes -i {name} -r 10.9.0.0/24"));
    }
    let bearer = format!("Bearer {}", cluster.cli(1, "apikeys create"));
    let headers = [("Accept", "application/json"), ("authorization", bearer.as_str())];
    let is_unhealthy = || {
        let url = format!("http://{}:9090/debug/nodestore", cluster.address(1));
        let get = request("GET", &url, &headers, b"");
        let reply = tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(get)).unwrap();
        let page: serde_json::Value = serde_json::from_str(&reply.body).unwrap();
        assert_eq!(page["1"]["IsOnline"], true, "the first router should stay online: {page}");
        page["1"]["Unhealthy"] == true
    };
    first.freeze();
    eventually("the first router is marked", FAILOVER_TIMEOUT, is_unhealthy).await;

    cluster.cli(1, command);
    // A probe that was sent while there was a standby must not be the one that gets the router's response.
    tokio::time::sleep(PROBE_ROUNDS).await;
    first.thaw();
    eventually("the first router is healthy again", FAILOVER_TIMEOUT, || !is_unhealthy()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn via_grant_leaves_a_hung_router() {
    let cluster = Cluster::start(1).await;
    let policy = serde_json::json!({
        "tagOwners": {"tag:east": [], "tag:west": []},
        "grants": [{"src": ["alice@"], "dst": ["10.9.0.0/24"], "ip": ["*"], "via": ["tag:east"]}],
    });
    let (laptop, mut routers) = (Tailscaled::start().await, Vec::new());
    laptop.join(&cluster.url(1), "laptop", &cluster.key_of_new_user("alice"), &["--accept-routes"]);
    cluster.set_policy(1, &policy.to_string());
    for (name, tag) in [("primary", "tag:west"), ("first", "tag:east"), ("second", "tag:east")] {
        let (router, key) = (Tailscaled::start().await, cluster.cli(1, &format!("preauthkeys create --tags {tag}")));
        router.join(&cluster.url(1), name, &key, &["--advertise-routes=10.9.0.0/24"]);
        cluster.cli(1, &format!("nodes approve-routes -i {name} -r 10.9.0.0/24"));
        routers.push(router);
    }
    let ping = ["ping", "--tsmp", "-c", "1", "--timeout", "2s", "10.9.0.1"];
    laptop.prints(&ping, "pong from first ").await;
    routers[1].freeze();
    laptop.prints(&ping, "pong from second ").await;
    cluster.shows_online(1, "first", true, Duration::ZERO).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_does_not_wait_for_the_grace_period() {
    // Neither the grace period nor a probe can cause a failover within the test's timeouts.
    let config = "offline_grace: 100s\nnode: { routes: { ha: { probe_interval: 1h } } }\n".into();
    let mut cluster = Cluster::start_with(3, Settings { config, ..Settings::default() }).await;
    let leader = cluster.leader(1).await;
    let (follower, timeout) = (leader % 3 + 1, std::time::Duration::from_secs(60));
    cluster.create_user(1, "alice");
    let (key, mut routers) = (cluster.cli(1, "preauthkeys create --user 1 --reusable"), Vec::new());
    for (id, replica) in [(1, follower), (2, leader), (3, follower)] {
        let router = Tailscaled::start().await;
        router.join(&cluster.url(replica), &format!("router-{id}"), &key, &["--advertise-routes=10.9.0.0/24"]);
        cluster.cli(1, &format!("nodes approve-routes -i {id} -r 10.9.0.0/24"));
        cluster.shows_online(1, &format!("router-{id}"), true, timeout).await;
        routers.push(router);
    }
    let is_primary = |cluster: &Cluster, index: usize| {
        let nodes = serde_json::from_slice(&cluster.run(follower, &["nodes", "list", "-o", "json"]).stdout);
        nodes.is_ok_and(|nodes: serde_json::Value| nodes[index]["subnetRoutes"][0] == "10.9.0.0/24")
    };
    assert!(is_primary(&cluster, 0));
    drop(routers.remove(0));
    eventually("the second router takes over", timeout, || is_primary(&cluster, 1)).await;
    cluster.shows_online(follower, "router-1", true, Duration::ZERO).await;

    // The host of the leader and the router loses power.
    routers[0].freeze();
    cluster.freeze(leader);
    eventually("the third router takes over", timeout, || is_primary(&cluster, 2)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_use_the_router_in_their_region() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader(1).await;
    cluster.create_user(1, "alice");
    let (follower, key) = (leader % 3 + 1, cluster.cli(1, "preauthkeys create --user 1 --reusable"));
    let join = async |name: &str, region: usize, flag: &str| {
        let client = Tailscaled::start().await;
        client.join(&cluster.url(follower), name, &key, &[flag]);
        let map = || serde_json::from_slice::<serde_json::Value>(&client.tailscale(&["debug", "derp-map"]).stdout).ok();
        let nth = || map()?["Regions"].as_object()?.keys().nth(region).cloned();
        let region = eventually_some("the client has the relays", JOIN_TIMEOUT, nth).await;
        assert!(client.tailscale(&["debug", "force-prefer-derp", &region]).status.success());
        assert!(client.tailscale(&["debug", "restun"]).status.success());
        client
    };
    // The leader's relay is not a home region, because the leader is killed.
    let [east, west] = [follower, follower % 3 + 1].map(|replica| replica as usize - 1);
    let mut routers = Vec::new();
    for (name, region) in [("east", east), ("west", west)] {
        routers.push(join(name, region, "--advertise-routes=10.9.0.0/24").await);
        cluster.cli(1, &format!("nodes approve-routes -i {name} -r 10.9.0.0/24"));
    }
    let (desk, laptop) = (join("desk", east, "--accept-routes").await, join("laptop", west, "--accept-routes").await);
    let uses = async |client: &Tailscaled, router: &str| {
        client
            .prints(&["ping", "--tsmp", "-c", "1", "--timeout", "2s", "10.9.0.1"], &format!("pong from {router} "))
            .await;
    };
    uses(&laptop, "east").await;

    cluster.cli(1, "settings set node.routes.regional true");
    uses(&laptop, "west").await;
    uses(&desk, "east").await;
    let diagnosis = cluster.run(1, &["diagnose", "laptop", "10.9.0.1"]);
    let text = String::from_utf8_lossy(&diagnosis.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains("west routes") && text.contains("It has the same home relay as laptop."), "{diagnosis:?}");

    cluster.kill_leader().await;
    uses(&laptop, "west").await;
    drop(routers.pop());
    uses(&laptop, "east").await;
}
