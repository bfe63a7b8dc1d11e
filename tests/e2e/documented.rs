//! Tests the documentation by running each page's commands in order against real replicas and clients, and by checking
//! that everything a page refers to exists.
//!
//! Each page has a test here that plays the reader. Commands are taken from the page itself. The test only performs the
//! steps that the page describes in prose, such as stopping a server, copying a file or supplying an address.

mod applications;
mod client_access;
mod funnel;
mod identity;
mod log_streaming;
mod markdown;
mod names;
mod outages;
mod page;
mod recording;
mod services;
mod settings;
mod tailnet_lock;
mod tailnets;
mod webhooks;

use crate::support::distance::Distance;
use crate::support::{Cluster, Machine, Network, Provider, Session, Settings, server_key};
use page::Page;
use quorumscale_policy::Policy;
use quorumscale_state::State;

#[tokio::test(flavor = "multi_thread")]
async fn readme_commands() {
    let cluster = Cluster::start(3).await;
    let mut page = Page::open("README.md").with(&cluster);

    // The deployment uses separate servers from the local cluster. `getting_started` covers the name and HTTPS.
    page.switch_to("first");
    page.fill("https://vpn.example.com", &format!("http://{0}:8080 --address {0}", cluster.address_of(7)));
    page.run_until("make up").await;
    page.switch_to("");
    page.at(&cluster, 1);
    page.run_until("sudo quorumscale cluster invite").await;
    page.switch_to("first");
    page.run_until("sudo quorumscale join").await;
    invite(&mut page, &cluster.address_of(8).to_string()).await;
    page.switch_to("second");
    page.run_until("make up").await;

    page.switch_to("");
    page.at(&cluster, 1);
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn adding_nodes() {
    let cluster = Cluster::start(3).await;
    let mut page = Page::open("docs/guides/adding-nodes.md").with(&cluster);
    cluster.set_policy(1, &format!("{{{}}}", page.block("tagOwners")));
    page.fill("https://vpn.example.com", &cluster.url(1));
    page.at(&cluster, 2);
    page.run_until("quorumscale nodes register").await;
    page.rerun("tailscale up --login-server").await;
    page.finish().await;
}

/// Runs the page's `cluster invite` command and substitutes the resulting token and `address` for TOKEN.
async fn invite(page: &mut Page, address: &str) {
    let printed = page.rerun("sudo quorumscale cluster invite").await;
    let token = printed.split_whitespace().find(|word| word.starts_with("qsjoin-"));
    let token = token.unwrap_or_else(|| panic!("expected a join token in: {printed}"));
    page.fill("TOKEN", &format!("{token} --address {address}"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn getting_started() {
    let network = Network::require();
    // Waits for tests that need the whole machine.
    let _share = crate::support::Loopback::new();
    let [first, second, third] = [1, 2, 3].map(|host| network.peer_address(host).to_string());
    let mut page = Page::open("docs/getting-started.md").on(network);
    page.set_dns_records(&[&first]);
    page.fill("setup", &format!("setup --address {first}"));
    page.switch_to_host(1);

    // The steps in the console are replaced by the equivalent commands.
    page.run_until("sudo tailscale up").await;
    page.next().await;
    page.run_extra("quorumscale users create alice").await;
    page.run_extra("quorumscale auth register --user alice --auth-id KEY").await;
    page.run_extra("quorumscale preauthkeys create --user 1").await;
    page.run_until("sudo quorumscale policy explain").await;
    page.write("host1/policy.hujson", &page.block("grants"));
    page.run_extra("quorumscale policy set -f policy.hujson").await;

    page.run_until("sudo quorumscale join").await;
    invite(&mut page, &second).await;
    page.switch_to_host(2);
    page.next().await;
    // "Repeat this for the third server with a new invitation."
    page.switch_to_host(1);
    invite(&mut page, &third).await;
    page.switch_to_host(3);
    page.rerun("sudo quorumscale join").await;
    page.set_dns_records(&[&first, &second, &third]);
    page.switch_to_host(1);
    page.next().await;

    page.stop_server().await;
    page.switch_to_host(2);
    page.run_until("tailscale ping laptop").await;
    page.restart_client(1).await;
    page.next().await;
    page.skip_mention("tailscale up").await;
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn running() {
    let cluster =
        Cluster::start_with(3, Settings { distance: Some(Distance::millis(40)), ..Settings::default() }).await;
    let mut page = Page::open("docs/guides/running.md").with(&cluster);
    page.run_until("quorumscale configtest").await;
    page.fill("/etc/quorumscale", ".");
    page.fill("/var/lib/quorumscale", "data");
    page.fill("/run/quorumscale", "run");
    page.switch_to("machine");
    page.write("machine/config.yaml", &page.block("server_url: https://hs.example.com"));
    page.write("machine/secret", &"5e".repeat(32));
    page.next().await;
    page.at(&cluster, 1);

    // "Span several regions"
    let preferred = cluster.leader(1).await % 3 + 1;
    page.fill("ID", &preferred.to_string());
    page.run_until("quorumscale settings unset").await;
    page.wait_for_output("quorumscale cluster status", "Round trips between replicas").await;
    page.wait_for_output(&format!("quorumscale cluster status | grep -o ', leader {preferred},'"), "leader").await;
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dns() {
    let cluster = Cluster::start(3).await;
    let mut page = Page::open("docs/guides/dns.md").with(&cluster);
    page.fill("set-domain", "set-domain --force");
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn https() {
    let (cluster, dns) = (Cluster::start(3).await, crate::support::powerdns::PowerDns::start().await);
    cluster.cli(1, &format!("settings set dns.challenge.resolvers {}", dns.address));
    let mut page = Page::open("docs/guides/https.md").with(&cluster);
    page.fill("cloudflare", &format!("powerdns --force --dns-credential server_url={}", dns.url()));
    page.fill("FILE", &cluster.file("token", crate::support::powerdns::TOKEN));
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn offline_nodes() {
    let cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    cluster.set_policy(1, r#"{"tagOwners": {"tag:server": [], "tag:ci": []}}"#);
    Page::open("docs/guides/offline.md").with(&cluster).finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn managing_nodes() {
    let cluster = Cluster::start(3).await;
    for name in ["alice", "bob"] {
        cluster.create_user(1, name);
    }
    cluster.set_policy(1, r#"{"tagOwners": {"tag:server": []}}"#);
    let mut page = Page::open("docs/guides/machines.md").with(&cluster);
    join(&mut page, &cluster).await;
    // A client finds no UDP if loopback is its only interface.
    page.wait_for_output("quorumscale nodes get -i 1 | grep -E 'no warnings|is blocked'", "Health").await;
    let key = cluster.cli(1, "preauthkeys create --user alice");
    // A second node is registered only now, because the page's updates cover all nodes.
    page.run_until("quorumscale nodes expire").await;
    super::policy::join(&cluster, &Machine::new("laptop"), &key).await;
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn approvals() {
    let cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    let mut page = Page::open("docs/guides/approvals.md").with(&cluster);
    join(&mut page, &cluster).await;
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn routing() {
    let cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    let mut page = Page::open("docs/guides/routing.md").with(&cluster);
    let (router, laptop) = (0, 1);
    join(&mut page, &cluster).await;
    cluster.cli(1, "nodes rename -i 1 router");
    page.run_until("sudo tailscale set --accept-routes").await;
    join(&mut page, &cluster).await;
    page.next().await;
    page.use_client(router);
    page.run_until("sudo tailscale set --exit-node router").await;
    page.use_client(laptop);
    page.run_until("quorumscale nodes add-wireguard").await;

    cluster.set_policy(1, &page.block("app-connectors"));
    page.write("peers.yaml", &page.block("- name: se-malmo-1"));
    write_wireguard_files(&page, "se-got-1.conf");
    page.finish().await;
}

/// Writes a wg-quick file with the given name, and a server list in Mullvad's format.
fn write_wireguard_files(page: &Page, wg_quick: &str) {
    let key = |last| format!("V2lyZUd1YXJkIHBlZXIgaW4gdGhlIGV4YW1wbGVzID{last}=");
    page.write(wg_quick, &format!("[Peer]\nPublicKey = {}\nEndpoint = 192.0.2.2:51820\n", key('M')));
    let relay = serde_json::json!([{
        "hostname": "se-sto-1", "pubkey": key('Q'), "ipv4_addr_in": "192.0.2.3", "country_code": "se", "city_name": "Stockholm",
    }]);
    page.write("relays.json", &relay.to_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn migration_from_headscale() {
    let cluster = Cluster::start(3).await;
    let mut page = Page::open("docs/guides/migrating.md").with(&cluster);
    headscale(&page, &cluster);
    // The replica's own file stands in for the adapted copy of Headscale's configuration.
    for file in ["config.yaml", "secret"] {
        std::fs::copy(cluster.replica_dir(1).join(file), page.dir().join(file)).expect("a copy");
    }
    page.run_until("tailscale status").await;
    join(&mut page, &cluster).await;
    page.finish().await;
}

/// Creates a `headscale` directory with the data of a Headscale server that has no nodes.
fn headscale(page: &Page, cluster: &Cluster) {
    let noise = page.dir().join("noise_private.key");
    std::fs::write(&noise, quorumscale_tailcfg::PrivateKey::generate().reveal()).expect("a key");
    let written = super::import::headscale(cluster, &noise, &[]);
    std::os::unix::fs::symlink(written, page.dir().join("headscale")).expect("a link");
}

/// Registers the reader's own machine as a node.
async fn join(page: &mut Page, cluster: &Cluster) {
    let user = cluster.json(1, &["users", "list"])[0]["id"].as_str().expect("a user").to_owned();
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &user]);
    page.run_extra(&format!("tailscale up --login-server {} --authkey {key}", cluster.url(1))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn operations() {
    let mut cluster = Cluster::start(3).await;
    let mut page = Page::open("docs/guides/operations.md").with(&cluster);
    page.fill("FILE", "first.snapshot");

    // "Replace a replica, or add one"
    page.run_until("quorumscale cluster add 4").await;
    cluster.kill(3);
    let fourth = cluster.start_spare().await;
    page.fill("192.0.2.4:7946", &cluster.peer_address(fourth));

    // "Replicas differ"
    page.fill("ID", &fourth.to_string());

    // "Rotate the cluster secret"
    page.run_until("quorumscale cluster rotate-secret").await;
    cluster.kill(fourth);
    for id in [1, 2] {
        std::fs::copy(page.dir().join("secret.new"), cluster.replica_dir(id).join("secret.new")).expect("a copy");
        cluster.reconfigure(id, "secret_path: secret\n", "secret_path: secret.new\n  previous_secret_path: secret\n");
        cluster.stop(id).await;
        cluster.start_replica(id);
        cluster.healthy().await;
    }
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backups() {
    let mut cluster = Cluster::start(3).await;
    let mut page = Page::open("docs/guides/backups.md").with(&cluster);
    machines(&cluster, &cluster.create_user(1, "alice")).await;
    cluster.create_user(1, "bob");
    for deletion in ["nodes delete -i 1", "nodes delete -i 2", "users destroy -i 2"] {
        cluster.cli(1, &format!("{deletion} --force"));
    }
    let path = |name: &str| cluster.dir().join(name).display().to_string();
    for (word, value) in [
        ("FILE", path("first.snapshot")),
        ("DIRECTORY", path("backups")),
        ("/var/lib/quorumscale/backups", path("backups")),
        // Nothing listens there. `tests/e2e/run-minio` uses real storage.
        ("https://minio.example.com:9000", format!("http://{}:9000", cluster.address_of(40))),
        ("ACCESS_KEY_ID", "id".into()),
        ("setup", format!("setup --address {}", cluster.address_of(7))),
    ] {
        page.fill(word, &value);
    }
    page.write("s3.secret", "secret\n");
    page.run_until("sudo quorumscale setup --restore").await;
    page.run_extra("mkdir new && cp backup.key new").await;
    page.switch_to("new");
    page.next().await;
    // `disaster_recovery::archive` restores an earlier time.
    page.skip_mention("sudo quorumscale setup").await;
    page.run_until("quorumscale backup restore").await;

    // "Restore with your own configuration"
    for id in 1..=3 {
        cluster.kill(id);
        std::fs::remove_dir_all(cluster.replica_dir(id).join("data")).expect("the data can be removed");
    }
    page.at(&cluster, 1);
    page.next().await;
    cluster.start_replica(1);
    cluster.healthy().await;
    cluster.start_replica(2);
    cluster.wait_until_listening(2).await;
    page.fill("ID", "2");
    page.fill("ADDRESS", &cluster.peer_address(2));
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn policy_guide() {
    let cluster = Cluster::start(3).await;
    let mut page = Page::open("docs/guides/policy.md").with(&cluster);
    cluster.create_user(1, "alice");
    page.write("policy.hujson", POLICY);
    for version in 1..=5 {
        page.run_extra(&format!("echo '// {version}' >> policy.hujson && quorumscale policy set -f policy.hujson"))
            .await;
    }
    let server = machines(&cluster, "1").await;
    page.fill("100.64.0.7", cluster.nodes(1)[0]["ipAddresses"][0].as_str().expect("an address"));
    page.run_until("quorumscale auth approve").await;
    page.fill("AUTH_ID", &ssh_session(&cluster, 1, &server).await);
    page.next().await;
    page.fill("AUTH_ID", &ssh_session(&cluster, 2, &server).await);
    page.next().await;

    // "Grant temporary access"
    cluster.set_policy(1, &Page::open("docs/reference/policy.md").block("attrConfig"));
    cluster.set_policy(1, &page.block("srcPostureAttrs"));
    let key = cluster.cli(1, "preauthkeys create --tags tag:prod");
    super::policy::join(&cluster, &Machine::new("production"), &key).await;
    page.run_until("quorumscale policy explain").await;
    let explanation = page.next().await;
    assert!(explanation.contains("ALLOWED") && explanation.contains("expires at"), "{explanation}");
    page.finish().await;
}

/// Line 8 must match the output shown in `docs/guides/policy.md`.
const POLICY: &str = r#"{
  "tagOwners": {"tag:server": ["alice@"], "tag:db": ["alice@"]},
  "autoApprovers": {"routes": {"10.0.0.0/8": ["alice@"]}},
  "tests": [{"src": "alice@", "accept": ["tag:server:443"]}],
  "ssh": [{"action": "check", "src": ["alice@"], "dst": ["tag:server"], "users": ["root"]}],
  "acls": [
    {"action": "accept", "src": ["alice@"], "dst": ["tag:server:*"]},
    {"action": "accept", "src": ["alice@"], "dst": ["tag:db:5432"]},
  ],
}
"#;

/// Registers Alice's laptop, phone and router (nodes 1 to 3) and two servers. Returns the first server, node 4.
async fn machines(cluster: &Cluster, alice: &str) -> Machine {
    let personal = cluster.ok(1, &["preauthkeys", "create", "--user", alice, "--reusable"]);
    for name in ["laptop", "phone", "router"] {
        super::policy::join(cluster, &Machine::new(name), &personal).await;
    }
    let server = Machine::new("server");
    for (machine, tag) in [(&server, "tag:server"), (&Machine::new("database"), "tag:db")] {
        let key = cluster.ok(1, &["preauthkeys", "create", "--tags", tag]);
        super::policy::join(cluster, machine, &key).await;
    }
    server
}

/// Starts an SSH check from node `from` to the server (node 4) and returns the key needed to approve it.
async fn ssh_session(cluster: &Cluster, from: u64, server: &Machine) -> String {
    let noise = server_key(&cluster.url(1)).await;
    let mut session = Session::open(cluster.address(1), &noise, server).await.expect("a session");
    let path = format!("/machine/ssh/action/{from}/to/4?local_user=root");
    let (_, response) = session.get(&path).await.expect("a response");
    let key = response.split_once("auth_id=").map(|(_, rest)| rest.split(['"', '&']).next().unwrap_or_default());
    key.unwrap_or_else(|| panic!("expected a pending SSH check: {response}")).to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn oidc_login_guide() {
    let provider = Provider::start().await;
    let example = Page::open("docs/guides/oidc.md").block("roles:");
    let roles = &example[example.find("  scope:").expect("a scope")..];
    let cluster = Cluster::start_with(3, Settings { config: provider.config(roles), ..Settings::default() }).await;
    cluster.create_user(1, "alice");
    let mut page = Page::open("docs/guides/oidc.md").with(&cluster);
    join(&mut page, &cluster).await;
    page.skip_mention("tailscale up").await;
    page.run_until("tailscale up").await;
    page.skip_mention("tailscale up").await;
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn performance_page() {
    let cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    let mut page = Page::open("docs/concepts/performance.md").with(&cluster);
    page.fill("-n 1000", "-n 10 --rounds 2");
    page.run_until("quorumscale debug swarm").await;
    page.skip_mention("quorumscale debug swarm").await;
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kubernetes_operator_guide() {
    // tests/operator/run covers the Helm commands and the manifests.
    let cluster = Cluster::start(3).await;
    let page = Page::open("docs/guides/kubernetes-operator.md").with(&cluster);
    cluster.set_policy(1, &page.block("tagOwners"));
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn apply_guide() {
    let cluster = Cluster::start(3).await;
    Page::open("docs/guides/apply.md").with(&cluster).finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_guide() {
    let cluster = Cluster::start(3).await;
    cluster.set_policy(1, r#"{"tagOwners": {"tag:server": []}}"#);
    Page::open("docs/guides/secrets.md").with(&cluster).finish().await;
    assert!(cluster.cli(1, "preauthkeys list").contains("tag:server"));
}

#[tokio::test(flavor = "multi_thread")]
async fn terraform_guide() {
    let cluster = Cluster::start(3).await;
    Page::open("docs/guides/terraform.md").with(&cluster).finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn api_guide() {
    let cluster = Cluster::start(3).await;
    Page::open("docs/reference/api.md").with(&cluster).finish().await;
}

/// Registers Alice's node `gateway`, which advertises these routes.
fn add_gateway(cluster: &Cluster, routes: &str) {
    let auth_id = format!("hskey-authreq-{}", "0".repeat(24));
    cluster.cli(1, &format!("debug create-node --name gateway --user alice --key {auth_id} --route {routes}"));
    cluster.cli(1, &format!("auth register --user alice --auth-id {auth_id}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn console_and_command_line() {
    let cluster = Cluster::start(3).await;
    for name in ["alice", "bob"] {
        cluster.create_user(1, name);
    }
    add_gateway(&cluster, "10.1.0.0/16");
    Page::open("docs/guides/console.md").with(&cluster).finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn command_reference() {
    let mut cluster = Cluster::start(3).await;
    let mut page = Page::open("docs/reference/commands.md").with(&cluster);
    for (word, value) in [("DIRECTORY", "pages"), ("COMMAND", "users")] {
        page.fill(word, value);
    }
    let _receiver = webhooks::replace_example_receiver(&mut page, &cluster).await;
    // Set up a separate two-replica cluster without root.
    for n in [8, 9] {
        page.fill(&format!("127.0.0.{n}"), &cluster.address_of(n).to_string());
    }
    page.run_until("quorumscale join").await;
    let printed = page.run_extra("quorumscale cluster invite -c one/config.yaml").await;
    let token = printed.split_whitespace().find(|word| word.starts_with("qsjoin-"));
    page.fill("TOKEN", token.expect("a token"));

    let _collector = log_streaming::redirect_streams(&mut page, &cluster).await;
    page.write("passphrase", "correct horse battery\n");
    page.write("config.yaml", "data_dir: data\n");
    write_wireguard_files(&page, "wg0.conf");
    for name in ["carol", "bob"] {
        cluster.create_user(1, name);
    }
    cluster.set_policy(1, r#"{"tagOwners": {"tag:ci": []}}"#);
    // This needs an identity provider, so `people::lifecycle` runs it instead.
    page.run_until("quorumscale users approve").await;
    page.skip_mention("quorumscale users approve").await;
    cluster.cli(1, "scim connect example.org --issuer https://old.example.com");
    for group in ["oauth-clients", "federated-identities"] {
        page.run_until(&format!("quorumscale {group} update")).await;
        page.fill("CLIENT_ID", cluster.json(1, &[group, "list"])[0]["id"].as_str().expect("an ID"));
    }
    page.run_until("quorumscale nodes list").await;
    page.write("policy.hujson", POLICY);
    for _ in 0..2 {
        page.run_extra("echo >> policy.hujson && quorumscale policy set -f policy.hujson").await;
    }
    // Alice is user 3, after carol and bob.
    let server = machines(&cluster, "3").await;
    add_gateway(&cluster, "10.0.0.0/8,0.0.0.0/0");
    // The ingresses need network namespaces, so the test of the Funnel guide runs this command instead.
    page.run_until("quorumscale funnel enable").await;
    while page.peek().starts_with("quorumscale funnel enable") {
        page.skip_mention(&page.peek()).await;
    }
    // This waits for a certificate, so the test of the applications guide runs it instead.
    page.run_until("quorumscale apps create").await;
    page.skip_mention("quorumscale apps create").await;
    let publish = "apps create wiki --domain wiki.example.invalid --target gateway:80 --allow alice --wait 0";
    cluster.cli(1, publish);
    page.run_until("quorumscale apps tokens create").await;
    cluster.cli(1, publish);
    page.run_until("quorumscale access list").await;
    cluster.set_policy(1, super::people::POLICY);
    page.fill("42", &super::people::Person::invite(&cluster, "erin").await.request_access(&cluster, "1h").await);
    page.run_until("quorumscale scim connect").await;
    cluster.set_policy(1, POLICY);
    page.run_until("quorumscale auth register").await;
    let pending = Machine::new("waits").register(cluster.address(1), &server_key(&cluster.url(1)).await, "").await;
    page.fill("KEY", pending.expect("a response").auth_url().rsplit('/').next().expect("an auth ID"));
    page.next().await;
    page.fill("KEY", &ssh_session(&cluster, 1, &server).await);

    page.run_until("quorumscale policy namesakes").await;
    cluster.create_user(1, "sam");
    cluster.set_policy(1, &POLICY.replace(r#""tag:db": ["alice@"]"#, r#""tag:db": ["alice@", "sam@"]"#));
    cluster.cli(1, "users rename --name sam --new-name samuel");
    cluster.create_user(1, "sam");

    page.run_until("quorumscale shares create").await;
    page.run_extra("quorumscale --tailnet lab users create grace").await;
    tailnets::create_share(&mut page).await;

    page.run_until("quorumscale cluster add").await;
    let fourth = cluster.start_spare().await;
    page.fill("192.0.2.4:7946", &cluster.peer_address(fourth));
    // This needs an installer, which `managed_upgrade` provides.
    page.run_until("quorumscale cluster upgrade start").await;
    page.skip_mention("quorumscale cluster upgrade start").await;
    page.run_until("quorumscale backup restore").await;
    for id in 1..=fourth {
        cluster.kill(id);
        std::fs::remove_dir_all(cluster.replica_dir(id).join("data")).expect("the data can be removed");
    }
    page.next().await;

    // An import needs an empty cluster.
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data")).expect("the data can be removed");
    for id in 1..=3 {
        cluster.start_replica(id);
    }
    cluster.healthy().await;
    headscale(&page, &cluster);
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn onboarding_and_offboarding() {
    let cluster = Cluster::start(3).await;
    for name in ["alice", "robert"] {
        cluster.create_user(1, name);
    }
    cluster.cli(1, "preauthkeys create --user 1 --reusable");
    let mut page = Page::open("docs/guides/accounts.md").with(&cluster);
    page.run_until("quorumscale users test-email").await;
    let server = crate::support::smtp::MailServer::start().await;
    cluster.cli(1, &server.setup);
    page.fill("ADDRESS", "admin@example.com");
    page.finish().await;
    assert_eq!(server.count("RCPT TO:<admin@example.com>"), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn troubleshooting() {
    let cluster = Cluster::start(3).await;
    machines(&cluster, &cluster.create_user(1, "alice")).await;
    let mut page = Page::open("docs/guides/troubleshooting.md").with(&cluster);
    join(&mut page, &cluster).await;
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn upgrading() {
    let cluster = Cluster::start(3).await;
    let mut page = Page::open("docs/guides/upgrading.md").with(&cluster);
    // This needs an installer, which `managed_upgrade` provides.
    page.skip_mention("quorumscale cluster upgrade start").await;
    page.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn security() {
    let cluster = Cluster::start(3).await;
    Page::open("docs/concepts/security.md").with(&cluster).finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_without_manual_steps() {
    let names = [
        "CONTRIBUTING.md",
        "docs/contributing/benchmarks.md",
        "docs/contributing/testing.md",
        "docs/concepts/reliability.md",
        "docs/reference/files.md",
        "docs/reference/limits.md",
        "docs/reference/configuration.md",
    ];
    for name in names {
        let mut page = Page::open(name);
        page.write("config.yaml", "");
        page.fill("DIRECTORY", "pages");
        page.finish().await;
    }
}

#[test]
fn example_policies_are_valid() {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/guides/policy.md")).expect("a page");
    let blocks = markdown::code(&page).into_iter().filter_map(|code| match code {
        // The last example has tests that need users, so `policy_guide` applies it instead.
        markdown::Code::Block { line, text } if text.starts_with('{') && !text.contains("postures") => {
            Some((line, text))
        }
        _ => None,
    });
    let mut seen = 0;
    for (line, text) in blocks {
        if let Err(error) = Policy::check_first(&text, &State::default()) {
            panic!("docs/guides/policy.md:{line}: {error}");
        }
        seen += 1;
    }
    assert!(seen > 4, "expected at least five example policies, found {seen}");
}

#[test]
fn every_page_with_commands_has_a_reader() {
    let tests = concat!(
        include_str!("documented.rs"),
        include_str!("documented/applications.rs"),
        include_str!("documented/client_access.rs"),
        include_str!("documented/log_streaming.rs"),
        include_str!("documented/identity.rs"),
        include_str!("documented/outages.rs"),
        include_str!("documented/funnel.rs"),
        include_str!("documented/recording.rs"),
        include_str!("documented/services.rs"),
        include_str!("documented/settings.rs"),
        include_str!("documented/tailnet_lock.rs"),
        include_str!("documented/tailnets.rs"),
        include_str!("documented/webhooks.rs"),
    );
    for (name, text) in names::pages() {
        let is_tested = tests.contains(&format!("{name:?}"));
        assert!(
            is_tested || markdown::commands(&text).is_empty(),
            "{name} contains commands that no test runs: add a test to tests/e2e/documented.rs"
        );
    }
}
