//! Programs that `tests/integrations/run` installs.

use crate::dns_providers::certify_address;
use crate::support::funnel::{DOMAIN, FunnelLan, POLICY, output_of};
use crate::support::lan::{Lan, TIMEOUT};
use crate::support::{Cluster, Process, Tailscaled, eventually, eventually_some};
use serde_json::{Value, json};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn current_pebble_certifies_an_address_with_a_profile() {
    assert_eq!(
        [certify_address("acme_profile: shortlived").await, certify_address("acme_profile: default").await],
        [6, 90]
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn cartography_links_devices_to_users() {
    let (cluster, laptop) = (Cluster::start(1).await, Tailscaled::start().await);
    laptop.join(&cluster.url(1), "laptop", &cluster.key_of_new_user("alice"), &[]);
    let mut ingest = std::process::Command::new("python3");
    ingest.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/integrations/ingest.py"));
    assert_eq!(output_of(ingest.args([cluster.url(1), cluster.cli(1, "apikeys create")])).unwrap(), "laptop\n");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn tsidp_identifies_a_user() {
    let mut net = FunnelLan::new("").await;
    net.lan.start().await;
    net.set_policy(1, POLICY);
    net.lan.cli(1, "users create alice");
    net.lan.add_host(20);
    net.lan.add_host(21);
    let (url, key) = (net.lan.replica(1).url(), net.lan.cli(1, "preauthkeys create --tags tag:other"));
    let mut tsidp = net.with_ca(20);
    tsidp.envs([
        ("TS_CONTROL_URL", url.as_str()),
        ("TS_AUTHKEY", &key),
        ("TAILSCALE_USE_WIP_CODE", "1"),
        ("TS_NO_LOGS_NO_SUPPORT", "true"),
    ]);
    let _tsidp = Process::start(tsidp.args(["tsidp", "--dir"]).arg(net.dir().join("idp")), &net.dir().join("idp.log"));
    eventually("tsidp joins", TIMEOUT, || net.lan.cli(1, "nodes list").contains("idp")).await;
    let laptop = Tailscaled::start_with_device(net.lan.command(21)).await;
    laptop.join(&url, "laptop", &net.lan.cli(1, "preauthkeys create --user alice"), &[]);

    let curl = |arguments: &[&str]| {
        let mut curl = net.lan.command(21);
        curl.args(["curl", "-fsS", "-m30", "--noproxy", "*", "--connect-to", "::100.64.0.1:", "--cacert"]);
        output_of(curl.arg(net.roots()).args(arguments))
    };
    let field =
        |json: &str, name: &str| serde_json::from_str::<Value>(json).unwrap()[name].as_str().unwrap().to_owned();
    let discovery = format!("https://idp.{DOMAIN}/.well-known/openid-configuration");
    let endpoints = eventually_some("tsidp has a certificate", TIMEOUT, || curl(&[&discovery]).ok()).await;
    let authorize = field(&endpoints, "authorization_endpoint") + "?client_id=app&redirect_uri=https://app.example/";
    let redirect = curl(&["-o/dev/null", "-w%{redirect_url}", &authorize]).unwrap();
    let grant = format!(
        "grant_type=authorization_code&redirect_uri=https://app.example/&{}",
        redirect.split_once('?').unwrap().1
    );
    let tokens = curl(&["-d", &grant, &field(&endpoints, "token_endpoint")]).unwrap();
    let user =
        curl(&["--oauth2-bearer", &field(&tokens, "access_token"), &field(&endpoints, "userinfo_endpoint")]).unwrap();
    assert_eq!(field(&user, "username"), "alice");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn derper_admits_only_nodes_of_the_tailnet() {
    let mut lan = Lan::new(None, "");
    lan.start().await;
    lan.add_host(40);
    let (url, dir) = (lan.replica(2).url(), lan.dir().display().to_string());
    let flags = format!(
        "derper -c {dir}/derper.key --certmode manual --certdir {dir} --hostname 192.168.1.40 \
         --verify-client-url {url}/verify --verify-client-url-fail-open=false"
    );
    let derper = Process::start(lan.command(40).args(flags.split(' ')), &lan.dir().join("derper.log"));
    let pin = eventually_some("derper has a certificate", TIMEOUT, || {
        derper.output().split('"').find(|it| it.starts_with("sha256-raw:")).map(String::from)
    })
    .await;
    let relay = json!({"Name": "a", "RegionID": 950, "HostName": "192.168.1.40", "CertName": pin});
    let policy = json!({"derpMap": {"OmitDefaultRegions": true, "Regions": {"950": {"RegionID": 950, "RegionCode": "own", "Nodes": [relay]}}}});
    std::fs::write(lan.dir().join("policy"), policy.to_string()).unwrap();
    lan.cli(1, &format!("policy set -f {dir}/policy"));
    lan.cli(1, "users create alice");
    let (one, other) = (lan.add_client(20).await, lan.add_client(21).await);
    lan.shell(20, "iptables -w -A INPUT -s 192.168.1.21 -j DROP; ip6tables -w -A INPUT -p udp -j DROP");
    for (client, name) in [(&one, "one"), (&other, "other")] {
        client.join(&url, name, &lan.cli(1, "preauthkeys create --user alice"), &[]);
    }
    one.prints(&["ping", "-c=1", "--until-direct=false", "100.64.0.2"], "via DERP(own)").await;
    // This command connects with keys that it makes up.
    one.tailscale(&["debug", "derp", "950"]);
    eventually("an unknown key is refused", TIMEOUT, || derper.output().contains("not allowed")).await;
}
