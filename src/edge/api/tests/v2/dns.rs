//! The DNS operations.

use super::*;
use quorumscale_config::Config;
use quorumscale_settings::TailnetSettings;

impl Client {
    async fn dns(&self, method: &str, part: &str, body: Value) -> Value {
        self.ok(method, &format!("/tailnet/-/dns/{part}"), body).await
    }

    /// Returns a client of a second replica, which has this configuration file.
    fn on_replica(&self, file: &str) -> Self {
        let mut world = self.world.clone();
        world.options.settings = TailnetSettings::new(world.cluster.clone(), Config::of_text(file));
        Self { api: world.network(), world, authorization: self.authorization.clone() }
    }
}

fn resolver(address: &str, use_with_exit_node: bool) -> Value {
    json!({"address": address, "useWithExitNode": use_with_exit_node})
}

fn empty_configuration() -> Value {
    let preferences = json!({"overrideLocalDNS": false, "magicDNS": false});
    json!({"nameservers": [], "splitDNS": {}, "searchPaths": [], "preferences": preferences})
}

#[tokio::test]
async fn each_part_reads_back_as_written() {
    let client = Client::new().await;
    for (method, part, body) in [
        ("POST", "nameservers", json!({"dns": ["9.9.9.9", "2606:4700:4700::1111", "https://dns.nextdns.io/abc123"]})),
        ("POST", "nameservers", json!({"dns": []})),
        ("POST", "searchpaths", json!({"searchPaths": ["z.example.net", "Corp.Example.net."]})),
        ("POST", "searchpaths", json!({"searchPaths": []})),
        ("POST", "preferences", json!({"magicDNS": false})),
        ("POST", "preferences", json!({"magicDNS": true})),
        ("PUT", "split-dns", json!({"Corp.Example.net.": ["10.0.0.54", "10.0.0.53:5353"], "lab": ["10.0.0.53"]})),
        ("PUT", "split-dns", json!({"lab": ["10.0.0.55"]})),
        ("PUT", "split-dns", json!({})),
    ] {
        let mut response = client.dns(method, part, body.clone()).await;
        if part == "nameservers" {
            assert_eq!(response.as_object_mut().unwrap().remove("magicDNS"), Some(json!(true)));
        }
        assert_eq!((&response, &client.dns("GET", part, Value::Null).await), (&body, &body));
    }
}

#[tokio::test]
async fn configuration_reads_back_as_written() {
    let client = Client::new().await;
    let full = json!({
        "nameservers": [resolver("10.0.0.53", true), resolver("9.9.9.9", true), resolver("10.0.0.54", false)],
        "splitDNS": {"Lab.test": [resolver("10.0.0.53", false), resolver("10.0.0.54", true)]},
        "searchPaths": ["lab.test"],
        "preferences": {"overrideLocalDNS": false, "magicDNS": true},
    });
    assert_eq!(client.dns("POST", "configuration", full.clone()).await, full);
    // Requests that have no useWithExitNode keep its value.
    client.dns("POST", "nameservers", json!({"dns": ["10.0.0.53", "9.9.9.9", "10.0.0.54"]})).await;
    client.dns("PATCH", "split-dns", json!({"Lab.test": ["10.0.0.53", "10.0.0.54"]})).await;
    assert_eq!(client.dns("GET", "configuration", Value::Null).await, full);
    let only_override = json!({"preferences": {"overrideLocalDNS": true}});
    assert_eq!(client.dns("POST", "configuration", only_override).await["preferences"]["overrideLocalDNS"], true);
    assert_eq!(client.dns("POST", "configuration", json!({"preferences": {}})).await, empty_configuration());
}

#[tokio::test]
async fn null_or_an_empty_list_removes_a_domain() {
    let client = Client::new().await;
    let servers = json!(["10.0.0.53"]);
    client.dns("PUT", "split-dns", json!({"a.test": servers, "b.test": servers, "c.test": servers})).await;
    let left = client.dns("PATCH", "split-dns", json!({"A.test.": null, "b.test": [], "d.test": null})).await;
    assert_eq!(left, json!({"c.test": servers}));
}

#[tokio::test]
async fn concurrent_updates_all_apply() {
    let client = Client::new().await;
    let replicas = [client.on_replica(""), client.on_replica(""), client];
    let domains: Vec<_> = (0..30).map(|n| format!("site{n}.test")).collect();
    let requests = domains.iter().zip(replicas.iter().cycle());
    let requests = requests.map(|(domain, client)| client.dns("PATCH", "split-dns", json!({domain: ["10.0.0.53"]})));
    futures::future::join_all(requests).await;
    let expected: Value = domains.into_iter().map(|domain| (domain, json!(["10.0.0.53"]))).collect();
    assert_eq!(replicas[0].dns("GET", "split-dns", Value::Null).await, expected);
}

#[tokio::test]
async fn lists_include_and_replace_every_source() {
    let file = "dns: {override_local_dns: false, nameservers: {global: [1.1.1.1], split: {a.test: [10.0.0.1]}}}";
    let client = Client::new().await.on_replica(file);
    for (domain, address) in [("", "9.9.9.9"), ("a.test", "10.0.0.2"), ("b.test", "10.0.0.3")] {
        client.world.ok("POST", "/dns/nameservers", json!({"domain": domain, "address": address})).await;
    }
    let added = || client.world.cluster.view().dns().nameservers.len();
    assert_eq!(client.dns("GET", "nameservers", Value::Null).await, json!({"dns": ["1.1.1.1", "9.9.9.9"]}));
    let split = client.dns("PATCH", "split-dns", json!({"c.test": ["10.0.0.4"]})).await;
    assert_eq!(split, json!({"a.test": ["10.0.0.1", "10.0.0.2"], "b.test": ["10.0.0.3"], "c.test": ["10.0.0.4"]}));
    assert_eq!(added(), 3);
    assert_eq!(client.dns("PATCH", "split-dns", json!({"b.test": null})).await["b.test"], Value::Null);
    assert_eq!(client.dns("POST", "nameservers", json!({"dns": ["8.8.8.8"]})).await["dns"], json!(["8.8.8.8"]));
    assert_eq!(client.dns("GET", "configuration", Value::Null).await["preferences"]["overrideLocalDNS"], true);
    assert_eq!(added(), 1);
    assert_eq!(client.dns("POST", "configuration", json!({})).await, empty_configuration());
    let log = client.world.ok("GET", "/audit", Value::Null).await.to_string();
    assert!(log.contains("dns.nameserver.remove") && log.contains("settings.set"), "{log}");
}

#[tokio::test]
async fn invalid_request_changes_nothing() {
    let client = Client::new().await;
    let many = |count: usize| (0..count).map(|n| format!("10.0.{}.{}", n / 256, n % 256)).collect::<Vec<_>>();
    client.dns("POST", "nameservers", json!({"dns": many(500)})).await;
    for (method, part, body, status, text) in [
        ("POST", "nameservers", json!({"dns": ["nine"]}), 400, "\"nine\""),
        ("POST", "nameservers", json!({"dns": [""]}), 400, "not a name server"),
        ("POST", "nameservers", json!({"dns": ["9.9.9.9", "9.9.9.9"]}), 400, "more than once"),
        ("POST", "nameservers", json!({"dns": many(501)}), 400, "limit of 500"),
        ("POST", "nameservers", json!({"nameservers": []}), 422, "nameservers"),
        ("POST", "searchpaths", json!({"searchPaths": ["a..b"]}), 400, "\"a..b\""),
        ("POST", "searchpaths", json!({"searchPaths": many(101)}), 400, "limit of 100"),
        ("POST", "preferences", json!({}), 422, "magicDNS"),
        ("PATCH", "split-dns", json!({"a.test": ["10.9.0.1"]}), 400, "limit of 500"),
        ("PATCH", "split-dns", json!({"": ["10.9.0.1"]}), 400, "not a domain"),
        ("PATCH", "split-dns", json!({"a.test": [], "A.test": []}), 400, "more than once"),
        ("PUT", "split-dns", json!({"a.test": "10.9.0.1"}), 400, "JSON object"),
        ("POST", "configuration", json!({"splitDNS": {"a!": [{"address": "10.9.0.1"}]}}), 400, "\"a!\""),
        ("POST", "configuration", json!({"splitDNS": {"a": [{"address": "10.9.0.1", "port": 53}]}}), 422, "port"),
        ("POST", "configuration", json!({"preferences": {"magicDns": true}}), 422, "magicDns"),
    ] {
        let error = client.error(method, &format!("/tailnet/-/dns/{part}"), &body.to_string()).await;
        assert!(error.0 == status && error.1.contains(text), "{part}: {error:?}");
    }
    assert_eq!(client.world.cluster.view().settings_version(), 1);
}
