//! Funnel's status and its list of nodes.

use super::*;
use quorumscale_api::types::LocalSettings;
use quorumscale_dns::delegation::Problem;
use quorumscale_dns::{Certificates, DnsSettings};
use quorumscale_state::testing::ingress_report;
use quorumscale_state::{FunnelEdit, IngressReport};
use tokio::sync::watch;

/// Returns a tailnet with Funnel enabled and a ready ingress on replica 1.
async fn enabled() -> World {
    let world = World::new();
    world.cluster.write(Command::ReplicaUp(replica(1, 7))).await.unwrap();
    assert_eq!(status(&world).await["ingresses"][0]["state"], "off");
    assert_eq!(world.ok("POST", "/funnel/enable", Value::Null).await["ingresses"][0]["state"], "starting");
    let edit = FunnelEdit::Join { replica: ReplicaId(1), login: world.login("ingress", &[]).await, seed: 0 };
    world.cluster.write(Command::EditFunnel { edit }).await.unwrap();
    world.come_online(NodeId(1), &[]).await;
    report(&world, 1, ingress_report(1, 7)).await;
    world
}

async fn report(world: &World, replica: u64, report: IngressReport) {
    let edit = FunnelEdit::Report { replica: ReplicaId(replica), report };
    world.cluster.write(Command::EditFunnel { edit }).await.unwrap();
}

async fn status(world: &World) -> Value {
    world.ok("GET", "/funnel", Value::Null).await
}

/// Adds an online node that has the tag `tag:NAME` and runs a Funnel.
async fn publish(world: &World, name: &str) {
    let node = world.join(name, Owner::Tags([format!("tag:{name}").parse().unwrap()].into())).await;
    let json = json!({"IngressEnabled": true, "Services": [{"Proto": "peerapi4", "Port": 4004}]}).to_string();
    let update = NodeUpdate {
        node,
        node_key: world.cluster.view().node(node).unwrap().node_key,
        cap_ver: CapVer::MIN,
        disco_key: None,
        endpoints: None,
        hostinfo: Some(Hostinfo { json, ..hostinfo(name) }),
    };
    let session = SessionId { node, replica: ReplicaId(1), incarnation: 7, number: node.0 };
    world.cluster.write(Command::Report(vec![ClientReport::Open { session, update }])).await.unwrap();
}

#[tokio::test]
async fn status_names_the_replica_with_a_problem() {
    let world = enabled().await;
    world.cluster.write(Command::ReplicaUp(replica(2, 7))).await.unwrap();
    let problem = Some("tailscaled is not installed\ncannot listen on :443".into());
    report(&world, 2, IngressReport { problem, has_certificates: false, ..ingress_report(2, 7) }).await;
    let status = status(&world).await;
    let ingresses = &status["ingresses"];
    assert_eq!([&ingresses[0]["state"], &ingresses[1]["state"]], ["ready", "failed"]);
    assert_eq!(ingresses[1]["problems"], json!(["tailscaled is not installed.", "Cannot listen on :443."]));
    assert_eq!(status["addresses"], json!(["192.0.2.1"]));
    assert!(status["checks"][1]["message"].as_str().unwrap().contains("replicas 1 and 2"), "{status}");
}

#[tokio::test]
async fn private_address_is_reported() {
    let world = enabled().await;
    assert_eq!(status(&world).await["checks"][4], Value::Null);
    report(&world, 1, IngressReport { addresses: vec![[10, 0, 0, 1].into()], ..ingress_report(1, 7) }).await;
    let check = status(&world).await["checks"][4].take();
    assert!(check["message"].as_str().unwrap().contains("private addresses of replica 1"), "{check}");
}

#[tokio::test]
async fn dns_check_follows_the_configuration() {
    let world = enabled().await;
    for (certificates, problem, state, text) in [
        (Certificates::Nowhere, None, "missing", "delegate example.com"),
        (
            Certificates::NameServer,
            Some(Problem::Broken("example.com is not delegated".into())),
            "missing",
            "example.com is not delegated.",
        ),
        (
            Certificates::NameServer,
            Some(Problem::Unchecked("example.com".into())),
            "unverified",
            "dns.authoritative.resolvers.",
        ),
        (Certificates::NameServer, None, "ok", "serve the zone"),
        (Certificates::Command("/bin/true".into(), Default::default()), None, "unverified", "to 192.0.2.1."),
    ] {
        let local = LocalSettings {
            dns: watch::channel(Arc::new(DnsSettings { certificates, ..DnsSettings::default() })).1,
            derp_map: watch::channel(Arc::default()).1,
            certificate_end: Arc::new(|| None),
            delegation_problem: watch::channel(problem).1,
            messages: Default::default(),
        };
        let world = World { api: world.api.clone().layer(axum::Extension(local)), ..world.clone() };
        let check = status(&world).await["checks"][2].take();
        assert!(check["state"] == state && check["message"].as_str().unwrap().contains(text), "{check}");
    }
}

#[tokio::test]
async fn lists_distinguish_public_and_blocked_nodes() {
    let world = enabled().await;
    let get = async |path: &str| world.ok("GET", path, Value::Null).await;
    let policy = r#"{"tagOwners": {"tag:web": [], "tag:db": []},
                     "nodeAttrs": [{"target": ["tag:web"], "attr": ["funnel"]}]}"#;
    world.ok("PUT", "/policy", json!({"policy": policy})).await;
    publish(&world, "web").await;
    publish(&world, "db").await;

    let web = json!({
        "id": "2", "name": "web", "dnsName": "web.example.com", "owner": ["tag:web"], "ports": [443, 8443, 10000],
        "state": "public", "verified": false, "reason": null,
    });
    assert_eq!(get("/funnel/nodes?offset=1").await, json!({"nodes": [web], "total": 2}));
    let db = get("/funnel/nodes?limit=1").await["nodes"][0].take();
    assert!(db["state"] == "blocked" && db["reason"].as_str().unwrap().contains("nodeAttrs"), "{db}");
    assert_eq!(status(&world).await["published"], 1);
    let machines = get("/machines?property=funnel").await;
    assert!(machines["total"] == 1 && machines["machines"][0]["id"] == "2", "{machines}");
    assert_eq!(get("/node/1/details").await["machine"]["funnelIngress"], true);

    for (accepts, state) in [(Some(true), "public"), (None, "public"), (Some(false), "blocked")] {
        let probe: quorumscale_api::FunnelProbe = Arc::new(move |_, _| Box::pin(std::future::ready(accepts)));
        let api = router(Options { funnel_probe: Some(probe), ..world.options.clone() });
        let world = World { api, ..world.clone() };
        let web = world.ok("GET", "/funnel/nodes?offset=1", Value::Null).await["nodes"][0].take();
        assert!(web["state"] == state && web["verified"] == (accepts == Some(true)), "{web}");
        assert_eq!(world.ok("GET", "/node/2/details", Value::Null).await["machine"]["funnel"], true);
    }

    // An ingress that is not ready still forwards the connections that reach its open ports.
    let (ready, problem) = (ingress_report(1, 7), Some("cannot listen on port 10000".to_owned()));
    for (degraded, state, total) in [
        (IngressReport { addresses: Vec::new(), ..ready.clone() }, "public", 1),
        (IngressReport { problem: problem.clone(), ports: vec![443], ..ready.clone() }, "public", 1),
        (IngressReport { problem, ports: Vec::new(), ..ready }, "blocked", 0),
    ] {
        report(&world, 1, degraded).await;
        assert_eq!(get("/funnel/nodes?offset=1").await["nodes"][0]["state"], state);
        assert_eq!(get("/machines?property=funnel").await["total"], total);
    }

    report(&world, 1, IngressReport { problem: Some("tailscaled has exited".into()), ..ingress_report(1, 7) }).await;
    let session = SessionId { node: NodeId(1), replica: ReplicaId(1), incarnation: 7, number: 1 };
    world.cluster.write(Command::Report(vec![ClientReport::Close { session }])).await.unwrap();
    assert!(world.cluster.view().funnel_addresses().is_empty());
    let web = get("/funnel/nodes?offset=1").await["nodes"][0].take();
    assert!(web["state"] == "blocked" && web["reason"].as_str().unwrap().contains("ingress is ready"), "{web}");
    assert_eq!(get("/node/2/details").await["machine"]["funnel"], false);

    assert_eq!(world.ok("POST", "/funnel/disable", Value::Null).await["published"], 0);
    assert_eq!(get("/funnel/nodes").await["nodes"][1]["state"], "blocked");
    assert_eq!(get("/machines?property=funnel").await["total"], 0);
}

#[tokio::test]
async fn host_is_verified_only_if_it_accepts_the_domain() {
    let world = enabled().await;
    let policy = r#"{"tagOwners": {"tag:web": []}, "nodeAttrs": [{"target": ["tag:web"], "attr": ["funnel"]}]}"#;
    world.ok("PUT", "/policy", json!({"policy": policy})).await;
    publish(&world, "web").await;
    // Replica 2 has no ingress node, so it doesn't forward its ports. Without addresses, DNS is not queried.
    world.cluster.write(Command::ReplicaUp(replica(2, 7))).await.unwrap();
    report(&world, 2, IngressReport { addresses: Vec::new(), ..ingress_report(2, 7) }).await;

    for (ports, served, verified, problem) in [
        (vec![443], Some("app.example.org"), true, None),
        (vec![443], None, false, None),
        (vec![443], Some("web.example.com"), false, None),
        (vec![443], Some("other.example.org"), false, Some("does not serve the domain")),
        (vec![8443], Some("app.example.org"), false, Some("does not serve the domain")),
        (vec![], Some("app.example.org"), false, Some("no ingress is ready")),
    ] {
        report(&world, 1, IngressReport { ports, addresses: Vec::new(), ..ingress_report(1, 7) }).await;
        let probe: quorumscale_api::FunnelProbe = Arc::new(move |_, sites: Vec<(String, u16)>| {
            Box::pin(std::future::ready(served.map(|name| sites.contains(&(name.to_owned(), 443)))))
        });
        let api = router(Options { funnel_probe: Some(probe), ..world.options.clone() });
        let world = World { api, ..world.clone() };
        let domain = world.ok("PUT", "/funnel/domains/app.example.org", json!({"nodeIds": ["2"]})).await;
        let host = &domain["hosts"][0];
        assert_eq!(host["verified"], verified, "{served:?}: {host}");
        let reported = host["problem"].as_str();
        assert_eq!(reported.is_some(), problem.is_some(), "{served:?}: {host}");
        assert!(reported.unwrap_or_default().contains(problem.unwrap_or_default()), "{served:?}: {host}");
    }
}

#[tokio::test]
async fn names_that_the_ingress_never_forwards_are_refused() {
    let world = enabled().await;
    publish(&world, "web").await;
    report(&world, 1, IngressReport { addresses: Vec::new(), ..ingress_report(1, 7) }).await;
    world.ok("PUT", "/funnel/domains/old.example.org", json!({"nodeIds": ["2"]})).await;
    let config = quorumscale_config::Config::of_text("trusted_hosts: [old.example.org, new.example.org]");
    let settings = quorumscale_settings::TailnetSettings::new(world.cluster.clone(), config);
    let world = World { api: router(Options { settings, ..world.options.clone() }), ..world };

    let (_, error) = world.error("PUT", "/funnel/domains/new.example.org", json!({"nodeIds": ["2"]})).await;
    assert!(error.contains("belongs to the tailnet or its server"), "{error}");
    let app = json!({"name": "wiki", "domain": "new.example.org", "targets": ["web:80"]});
    let (_, error) = world.error("POST", "/apps", app).await;
    assert!(error.contains("is the server's name"), "{error}");
    let host = &world.ok("GET", "/funnel/domains", Value::Null).await["domains"][0]["hosts"][0];
    assert!(host["problem"].as_str().unwrap().contains("trusted_hosts"), "{host}");
}

#[tokio::test]
async fn status_reports_published_names_that_became_the_servers_own() {
    let world = enabled().await;
    let policy = r#"{"tagOwners": {"tag:web": []}, "nodeAttrs": [{"target": ["tag:web"], "attr": ["funnel"]}]}"#;
    world.ok("PUT", "/policy", json!({"policy": policy})).await;
    publish(&world, "web").await;
    world.publish_app("wiki", &[]).await;
    assert_eq!(world.ok("GET", "/funnel/nodes", Value::Null).await["nodes"][0]["state"], "public");
    let config = quorumscale_config::Config::of_text("trusted_hosts: [wiki.example.org, web.example.com]");
    let settings = quorumscale_settings::TailnetSettings::new(world.cluster.clone(), config);
    let world = World { api: router(Options { settings, ..world.options.clone() }), ..world };
    let has_fix = |message: &Value, name: &str| {
        let message = message.as_str().unwrap();
        message.contains(&format!("On replica 1, {name}")) && message.contains("remove it from trusted_hosts")
    };

    let app = world.ok("GET", "/apps/wiki/status", Value::Null).await;
    assert_eq!([&app["state"], &app["steps"][0]["state"]], ["failed", "failed"], "{app}");
    assert!(has_fix(&app["steps"][0]["message"], "wiki.example.org"), "{app}");
    let node = world.ok("GET", "/funnel/nodes", Value::Null).await["nodes"][0].take();
    assert!(node["state"] == "blocked" && has_fix(&node["reason"], "web.example.com"), "{node}");
    assert_eq!(world.ok("GET", "/machines?property=funnel", Value::Null).await["total"], 0);
    assert_eq!(world.ok("GET", "/node/2/details", Value::Null).await["machine"]["funnel"], false);
    // A custom domain still leads to the node. Without an address, the ingress causes no DNS lookup.
    report(&world, 1, IngressReport { addresses: Vec::new(), ..ingress_report(1, 7) }).await;
    world.ok("PUT", "/funnel/domains/shop.example.org", json!({"nodeIds": ["2"]})).await;
    assert_eq!(world.ok("GET", "/node/2/details", Value::Null).await["machine"]["funnel"], true);
    let file = quorumscale_config::Config::of_text("trusted_hosts: [shop.example.org]");
    let overlaps = quorumscale_admin::own_names::overlaps(&world.cluster.view(), &file).unwrap();
    assert!(overlaps.starts_with("shop.example.org is one of the server's own names"), "{overlaps}");
    // The conflict doesn't block other changes.
    world.ok("POST", "/apps/wiki", json!({"targets": ["web:81"]})).await;
}

#[tokio::test]
async fn preview_of_a_new_name_shows_the_funnel_that_stops() {
    let world = enabled().await;
    publish(&world, "web").await;
    for (target, stops) in [("name:2:www", true), ("domain", true), ("name:2:web", false), ("name:1:other", false)] {
        let impact = world.ok("POST", "/impact", json!({"targets": [target]})).await.to_string();
        assert_eq!(impact.contains(r#"funnel\" again: web."#), stops, "{target}: {impact}");
    }
}

#[tokio::test]
async fn setup_is_applied_completely_or_not_at_all() {
    let world = World::new();
    world.cluster.write(Command::ReplicaUp(replica(1, 7))).await.unwrap();
    world.user("alice").await;
    world.policy().await;
    let setup = json!({
        "domain": "net.example.org", "nameServers": ["vpn.example.org"], "addresses": ["1=203.0.113.1"],
        "allow": ["tag:web"],
    });
    let before = world.cluster.view().index();
    for (field, value, expected) in [
        ("domain", json!("corp.internal"), "not a public domain"),
        ("nameServers", json!([]), "must list the replicas' host names"),
        ("addresses", json!(["7=203.0.113.1"]), "there is no replica 7"),
        ("addresses", json!(["1=here"]), "must be IP or REPLICA=IP"),
        ("allow", json!(["tag:wbe"]), "tag:wbe"),
    ] {
        let mut invalid = setup.clone();
        invalid[field] = value;
        let (status, message) = world.error("POST", "/funnel/enable", invalid).await;
        assert!(status == 409 && message.contains(expected), "{field}: {status} {message}");
    }
    assert_eq!(world.cluster.view().index(), before);

    for _ in 0..2 {
        let enabled = world.ok("POST", "/funnel/enable", setup.clone()).await;
        assert_eq!(json!([enabled["enabled"], enabled["checks"][3]["state"]]), json!([true, "ok"]));
        assert!(enabled["notes"].to_string().contains("net.example.org with an NS record for vpn.example.org"));
    }
    let view = world.cluster.view();
    let config = world.options.settings.config(&view);
    assert_eq!((view.base_domain(), view.policy_version()), ("net.example.org", 2));
    assert!(config.dns.authoritative.is_some());
    assert_eq!(format!("{:?}", config.funnel.public_addresses), "[203.0.113.1]");
}
