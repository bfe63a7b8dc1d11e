//! Hosted tailnets: their management, their admins' limits, sharing, and isolation.

mod isolation;
mod quotas;
mod sharing;

use super::callers::{Secret, sign_in, text, token};
use super::*;
use futures::FutureExt;
use quorumscale_admin::own_names;
use quorumscale_api::gateway::{HEADER, HostedApis, TailnetApi};
#[allow(clippy::disallowed_types, reason = "sets up several tailnets")]
use quorumscale_cluster::tailnets::OpenTailnets;
use quorumscale_state::TailnetId;
#[allow(clippy::disallowed_types, reason = "sets up several tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use std::collections::HashMap;
use std::sync::Mutex;

/// A cluster whose routers serve hosted tailnets.
struct Host {
    root: World,
    network: Router,
}

/// A tailnet, with an admin's API key.
struct Tenant {
    /// Its socket API acts as a cluster operator.
    world: World,
    admin: Secret,
    network: Router,
}

fn options_of(root: &Options, id: TailnetId) -> Options {
    let cluster = root.cluster.tailnets().unwrap().open(id);
    let config = quorumscale_config::settings::Source::for_hosted_tailnet("https://hs.example.net").unwrap();
    // The server has moved into the domain of the tailnet "moved" since that was created.
    let mut server_names = root.server_names.get();
    server_names.push("hs.moved.internal".parse().unwrap());
    Options {
        server_names: server_names.into(),
        settings: quorumscale_settings::TailnetSettings::new(cluster.clone(), config),
        policies: Arc::default(),
        outbound: root.outbound.public_only(Default::default()),
        cluster,
        ..root.clone()
    }
}

impl Host {
    fn new() -> Self {
        let (mut root, apis) = (World::new(), Mutex::new(HashMap::new()));
        let options = root.options.clone();
        let hosted = axum::Extension(HostedApis(Arc::new(move |id| {
            let mut apis = apis.lock().unwrap();
            let api = apis.entry(id).or_insert_with(|| TailnetApi::new(options_of(&options, id), None));
            std::future::ready(Some(api.clone())).boxed()
        })));
        root.api = root.api.layer(hosted.clone());
        Self { network: root.network().layer(hosted), root }
    }

    async fn create(&self, name: &str) -> Tenant {
        let body = json!({"name": name, "quotas": {"writesPerSecond": 100_000}});
        let id = TailnetId(text(&self.root.ok("POST", "/tailnets", body).await, "/id").parse().unwrap());
        let name_it = move |mut request: Request<Body>| async move {
            request.headers_mut().insert(HEADER, id.0.into());
            request
        };
        let options = options_of(&self.root.options, id);
        let api = self.root.api.clone().layer(axum::middleware::map_request(name_it));
        self.tenant(World { cluster: options.cluster.clone(), api, options }).await
    }

    async fn tenant(&self, world: World) -> Tenant {
        Tenant { admin: world.api_key(json!({})).await, world, network: self.network.clone() }
    }

    /// Sends a request that names a tailnet, and returns its status.
    async fn visit(&self, secret: &Secret, tailnet: &str, method: &str, path: &str, body: Value) -> u16 {
        let request = secret.request(method, path).header(HEADER, tailnet).body(body.to_string().into());
        send(&self.network, request.unwrap()).await.status.as_u16()
    }
}

impl Tenant {
    async fn call(&self, method: &str, path: &str, body: Value) -> TestResponse {
        self.admin.call(&self.network, method, path, body).await
    }

    async fn ok(&self, method: &str, path: &str, body: Value) -> Value {
        self.admin.ok(&self.network, method, path, body).await
    }

    async fn refuses(&self, method: &str, path: &str, body: Value, reason: &str) {
        let response = self.call(method, path, body).await;
        assert!(response.status.is_client_error() && response.text.contains(reason), "{path}: {}", response.text);
    }
}

#[tokio::test]
async fn single_tailnet_shows_no_new_concept() {
    let host = Host::new();
    assert_eq!(host.root.ok("GET", "/cluster", Value::Null).await.get("tailnet"), None);
    host.create("acme").await;
    assert_eq!(host.root.ok("GET", "/cluster", Value::Null).await["tailnet"]["name"], "default");
}

#[tokio::test]
async fn server_cannot_move_into_a_tailnets_domain() {
    let host = Host::new();
    host.root.ok("POST", "/tailnets", json!({"name": "lab", "domain": "lab.example.org"})).await;
    let set = async |url: &str| host.root.call("PATCH", "/settings", json!({"values": {"server_url": url}})).await;
    let refused = set("https://hs.lab.example.org").await;
    assert!(refused.problem().1.contains("hs.lab.example.org is in lab.example.org"), "{}", refused.text);
    assert_eq!(host.root.cluster.view().stored_setting("server_url"), None);
    assert_eq!(set("https://hs.example.org").await.status, 200);
}

#[tokio::test]
async fn status_reports_a_file_that_moves_the_server_into_a_tailnets_domain() {
    let host = Host::new();
    host.root.ok("POST", "/tailnets", json!({"name": "lab", "domain": "lab.example.org"})).await;
    let view = host.root.cluster.view();
    let overlaps = |file: &str| own_names::overlaps(&view, &quorumscale_config::Config::of_text(file));
    for (file, start, command) in [
        ("server_url: https://hs.lab.example.org", "hs.lab.example.org (server_url)", "--tailnet lab dns set-domain"),
        ("trusted_hosts: [Lab.example.org]", "lab.example.org (trusted_hosts)", "--tailnet lab dns set-domain"),
        ("server_url: https://hs.example.com", "hs.example.com (server_url)", "quorumscale dns set-domain"),
    ] {
        let problem = overlaps(file).unwrap();
        assert!(problem.starts_with(start) && problem.matches(command).count() == 1, "{problem}");
    }
    assert_eq!(overlaps("server_url: https://hs.example.org\ntrusted_hosts: [console.example.com]"), None);
}

#[tokio::test]
async fn only_the_default_tailnet_gets_certificates_for_trusted_hosts() {
    let file = "server_url: https://hs.example.org\ntrusted_hosts: [console.example.org]";
    let (view, config) = (World::new().cluster.view(), quorumscale_config::Config::of_text(file));
    let is_protected = |tailnet: TailnetId, name: &str| {
        own_names::protected_from(tailnet, &view, &config).iter().any(|it| it.as_str() == name)
    };
    for (tailnet, has_trusted) in [(TailnetId::DEFAULT, false), (TailnetId(1000), true)] {
        assert!(is_protected(tailnet, "hs.example.org"));
        assert_eq!(is_protected(tailnet, "console.example.org"), has_trusted);
    }
}

#[tokio::test]
async fn hosted_domain_cannot_contain_a_name_of_the_server() {
    const REASON: &str = "contains the server's name relay.corp.example.org";
    let host = Host::new();
    for domain in ["Corp.example.org", "relay.corp.example.org"] {
        let (status, text) = host.root.error("POST", "/tailnets", json!({"name": "corp", "domain": domain})).await;
        assert!(status == 409 && text.contains(REASON), "{status} {text}");
    }
    let lab = host.create("lab").await;
    for (method, path, body) in [
        ("PUT", "/dns/domain", json!({"domain": "corp.example.org"})),
        ("PATCH", "/settings", json!({"values": {"dns.base_domain": "corp.example.org"}})),
    ] {
        let refused = lab.world.call(method, path, body.clone()).await;
        assert!(refused.text.contains(REASON), "{path}: {}", refused.text);
        let refused = lab.call(method, path, body).await;
        assert!(refused.status.is_client_error() && !refused.text.contains(REASON), "{path}: {}", refused.text);
    }
    lab.world.ok("PUT", "/dns/domain", json!({"domain": "net.corp.example.org"})).await;
}

#[tokio::test]
async fn hosted_tailnet_cannot_add_records_for_the_servers_names() {
    let host = Host::new();
    let tenant = host.create("moved").await;
    let record = |labels: &str, kind: &str, value: &str| json!({"name": format!("{labels}.moved.internal"), "type": kind, "value": value, "public": true});
    for body in [
        record("hs", "A", "192.0.2.1"),
        record("HS", "CNAME", "other.example.net"),
        record("hs", "TXT", "x"),
        record("_acme-challenge.hs", "TXT", "x"),
        record("_acme-challenge.hs", "CNAME", "other.example.net"),
        record("_acme-challenge", "TXT", "x"),
    ] {
        tenant.refuses("POST", "/dns/records", body, "the control server uses the name hs.moved.internal").await;
    }
    tenant.ok("POST", "/dns/records", record("wiki", "A", "192.0.2.1")).await;
    tenant.ok("POST", "/dns/records", record("_acme-challenge.wiki", "TXT", "x")).await;
}

#[tokio::test]
async fn names_and_domains_are_unique() {
    let host = Host::new();
    host.create("acme").await;
    for (body, reason) in [
        (json!({"name": "acme", "domain": "other.net"}), "already exists"),
        (json!({"name": "default"}), "already exists"),
        (json!({"name": "Acme Inc"}), "invalid tailnet name"),
        (json!({"name": "b", "domain": "sub.acme.internal"}), "overlaps"),
        (json!({"name": "b", "domain": "internal"}), "overlaps"),
        (json!({"name": "b", "domain": "b.example.com"}), "overlaps"),
    ] {
        let (status, text) = host.root.error("POST", "/tailnets", body).await;
        assert!(status == 409 && text.contains(reason), "{status} {text}");
    }
    assert_eq!(host.root.cluster.view().all_hosted().count(), 1);
}

#[tokio::test]
async fn only_operators_visit_other_tailnets() {
    let host = Host::new();
    let (acme, lab) = (host.create("acme").await, host.create("lab").await);
    let (operator, auditor) = (host.root.api_key(json!({})).await, host.root.api_key(json!({"role": "auditor"})).await);
    let Secret::Bearer(key) = &lab.admin else { unreachable!() };
    let cookie = sign_in(&host.network, key).await.unwrap();
    for (secret, tailnet, status) in [
        (&operator, "acme", 200),
        (&operator, "nothing", 404),
        (&auditor, "acme", 403),
        (&lab.admin, "lab", 200),
        (&lab.admin, "acme", 403),
        (&lab.admin, "default", 403),
        (&lab.admin, "nothing", 403),
        (&cookie, "lab", 200),
        (&cookie, "acme", 401),
    ] {
        assert_eq!(host.visit(secret, tailnet, "GET", "/user", Value::Null).await, status, "{secret:?} in {tailnet}");
    }
    assert_eq!(host.visit(&operator, "acme", "POST", "/user", json!({"name": "alice"})).await, 200);
    let log = acme.ok("GET", "/audit", Value::Null).await.to_string();
    assert!(log.contains("cluster operator: API key"), "{log}");
    lab.refuses("GET", "/api/v2/tailnet/acme/users", Value::Null, "tailnet not found").await;
    assert_eq!(
        operator.ok(&host.network, "GET", "/api/v2/tailnet/acme/users", Value::Null).await["users"][0]["loginName"],
        "alice"
    );
}

#[tokio::test]
async fn admins_cannot_reach_the_cluster() {
    let host = Host::new();
    let acme = host.create("acme").await;
    let is_allowed = |path: &str| ["/cluster", "/cluster/stranded", "/settings/preview"].contains(&path);
    for operation in quorumscale_api::operations().into_iter().filter(|operation| !is_allowed(operation.path)) {
        if ["/cluster", "/tailnets", "/import", "/funnel", "/settings/"]
            .iter()
            .any(|start| operation.path.starts_with(start))
        {
            let response = acme.call(operation.method.as_str(), &access::example(operation.path), json!({})).await;
            assert_eq!(response.status, 403, "{}: {}", operation.id, response.text);
        }
    }
    assert_eq!(acme.ok("GET", "/cluster", Value::Null).await["members"], json!([]));
    for (key, value, reason) in [
        ("server_url", json!("https://other.example.net"), "whole cluster"),
        ("outbound.allowed_networks", json!(["10.0.0.0/8"]), "only a cluster operator"),
        ("smtp.host", json!("10.0.0.1"), "only a cluster operator"),
        ("dns.base_domain", json!("bank.example.org"), "only a cluster operator"),
    ] {
        acme.refuses("PATCH", "/settings", json!({"values": {key: value}}), reason).await;
    }
    let hook = json!({"endpointUrl": "https://10.0.0.1/hook", "subscriptions": ["nodeCreated"]});
    acme.refuses("POST", "/api/v2/tailnet/-/webhooks", hook, "private").await;
    acme.world.ok("PATCH", "/settings", json!({"values": {"outbound.allowed_networks": ["10.0.0.0/8"]}})).await;
}

#[tokio::test]
async fn quotas_bound_nodes_storage_and_writes() {
    let host = Host::new();
    let acme = host.create("acme").await;
    let quota = async |quotas: Value| host.root.ok("PATCH", "/tailnets/acme", json!({"quotas": quotas})).await;
    quota(json!({"nodes": 1.0, "storageMib": 1})).await;
    let user = acme.world.user("alice").await;
    let key = acme.ok("POST", "/preauthkey", json!({"user": user.to_string(), "reusable": true})).await;
    let key = text(&key, "/preAuthKey/key");
    acme.world.log_in(1, &key).await.unwrap();
    assert!(acme.world.log_in(2, &key).await.unwrap_err().to_string().contains("limited to 1 nodes"));

    let policy = format!("// {}\n{{}}", "x".repeat(1 << 20));
    acme.refuses("PUT", "/policy", json!({"policy": policy}), "limited to 1 MiB").await;

    quota(json!({"writesPerSecond": 1})).await;
    let create = |number| acme.call("POST", "/user", json!({"name": format!("user{number}")}));
    let mut writes: futures::stream::FuturesUnordered<_> = (0..32).map(create).collect();
    let refused = async {
        while !futures::StreamExt::next(&mut writes).await.unwrap().text.contains("limited to 1 writes per second") {}
    };
    refused.await;
    // Neither the operator nor another tailnet waits.
    acme.world.user("by-operator").await;
}

#[tokio::test]
async fn suspension_and_deletion_end_access() {
    let host = Host::new();
    let acme = host.create("acme").await;
    let node = acme.world.join("laptop", Owner::User(acme.world.user("alice").await)).await;
    let has_access = || {
        acme.world.cluster.view().node(node).is_some_and(|it| acme.world.cluster.view().authorize_applied(it).is_ok())
    };
    let node_key = acme.world.cluster.view().node(node).unwrap().node_key;
    let update = NodeUpdate { node, node_key, cap_ver: CapVer::MIN, disco_key: None, endpoints: None, hostinfo: None };
    let session = SessionId { node, replica: ReplicaId(1), incarnation: 7, number: 1 };
    host.root.cluster.write(Command::ReplicaUp(replica(1, 7))).await.unwrap();
    acme.world.cluster.write(Command::Report(vec![ClientReport::Open { session, update }])).await.unwrap();
    assert_eq!(host.root.ok("PATCH", "/tailnets/acme", json!({"isSuspended": true})).await["nodesOnline"], 0);
    acme.refuses("GET", "/user", Value::Null, "suspended").await;
    assert!(!has_access());
    assert_eq!(host.root.ok("PATCH", "/tailnets/acme", json!({"isSuspended": false})).await["nodesOnline"], 1);
    assert!(has_access());

    host.root.ok("DELETE", "/tailnets/acme", Value::Null).await;
    assert_eq!(acme.call("GET", "/user", Value::Null).await.status, 401);
    assert!(!has_access());
    assert_eq!(host.root.ok("GET", "/trash", Value::Null).await["deletions"][0]["items"][0]["name"], "acme");
    host.root.ok("POST", "/trash/restore", json!({"targets": ["tailnet:acme"]})).await;
    acme.ok("GET", "/user", Value::Null).await;
    assert!(has_access());

    host.root.ok("DELETE", "/tailnets/acme", Value::Null).await;
    host.root.ok("DELETE", "/trash", Value::Null).await;
    assert!(!host.root.cluster.view().has_hosted());
}

#[tokio::test]
async fn organization_api_manages_tailnets() {
    const PATH: &str = "/api/v2/organizations/-/tailnets";
    let host = Host::new();
    let (api, operator) = (&host.network, host.root.api_key(json!({})).await);
    let create = async |name: &str| {
        let request = operator.request("POST", PATH).header("idempotency-key", name.replace(' ', ""));
        send(api, request.body(json!({"displayName": name}).to_string().into()).unwrap()).await.json()
    };
    let (first, second) = (create("Bob's CI 1").await, create("CI 2").await);
    assert_eq!((&create("Bob's CI 1").await, &first["dnsName"]), (&first, &json!("bobs-ci-1.internal")));
    assert_eq!(operator.call(api, "POST", PATH, json!({"displayName": "CI 2"})).await.status, 400);
    let page = operator.ok(api, "GET", &format!("{PATH}?limit=2"), Value::Null).await;
    let rest = operator.ok(api, "GET", &format!("{PATH}?cursor={}", text(&page, "/cursor")), Value::Null).await;
    assert_eq!(
        (&page["totalCount"], rest["tailnets"].as_array().unwrap().len(), &rest["cursor"]),
        (&json!(3), 1, &json!(""))
    );

    let own = token(api, &text(&first, "/oauthClient/secret")).await.unwrap();
    let path = |tailnet: &Value| format!("/api/v2/tailnet/{}", text(tailnet, "/id"));
    assert_eq!(own.call(api, "DELETE", &path(&second), Value::Null).await.status, 404);
    assert_eq!(own.call(api, "GET", PATH, Value::Null).await.status, 403);
    own.ok(api, "DELETE", &path(&first), Value::Null).await;

    let client = json!({"keyType": "client", "scopes": ["all"]});
    let secret = text(&operator.ok(api, "POST", "/api/v2/tailnet/-/keys", client).await, "/key");
    assert_eq!(token(api, &secret).await.unwrap().call(api, "DELETE", &path(&second), Value::Null).await.status, 403);
    assert_eq!(token(api, &format!("{secret}&tailnet={}", text(&first, "/id"))).await.unwrap_err(), 400);
    let visitor = token(api, &format!("{secret}&tailnet={}", text(&second, "/id"))).await.unwrap();
    assert_eq!(host.visit(&visitor, "default", "GET", "/api/v2/tailnet/-/users", Value::Null).await, 403);
    visitor.ok(api, "DELETE", "/api/v2/tailnet/-", Value::Null).await;
    assert_eq!(operator.ok(api, "GET", PATH, Value::Null).await["totalCount"], 1);
    assert_eq!(operator.call(api, "DELETE", "/api/v2/tailnet/-", Value::Null).await.status, 409);
}

#[tokio::test]
async fn sign_in_closes_the_browsers_session_in_any_tailnet() {
    let host = Host::new();
    let (acme, api) = (host.create("acme").await, &host.network);
    let replace = async |old: &Secret, key: String| {
        let request = old.request("POST", "/console/signin").body(json!({"key": key}).to_string().into());
        let response = send(api, request.unwrap()).await;
        Secret::Cookie(response.headers["set-cookie"].to_str().unwrap().split(['=', ';']).nth(1).unwrap().into())
    };
    let works = async |secret: &Secret| secret.call(api, "GET", "/user", Value::Null).await.status == 200;
    let mut browser = Secret::Cookie("none".into());
    for world in [&host.root, &host.root, &acme.world, &host.root] {
        let link = world.ok("POST", "/console/links", json!({})).await;
        let next = replace(&browser, text(&link, "/key")).await;
        assert!(works(&next).await && !works(&browser).await);
        browser = next;
    }
    // A link's session lasts only as long as the session that created the link.
    let link = browser.ok(api, "POST", "/console/links", json!({})).await;
    assert!(works(&replace(&browser, text(&link, "/key")).await).await);
}

#[tokio::test]
async fn export_restores_or_moves_a_tailnet() {
    let (host, other) = (Host::new(), Host::new());
    let acme = host.create("acme").await;
    let alice = acme.world.user("alice").await;
    acme.world
        .ok("PATCH", "/settings", json!({"values": {"smtp.username": "mail", "smtp.password": "a secret"}}))
        .await;
    let export = host.root.ok("GET", "/tailnets/acme/export", Value::Null).await;
    let bob = acme.world.user("bob").await;
    let (_, refusal) = host.root.error("POST", "/import/tailnet", json!({"export": export})).await;
    assert!(refusal.contains("--replace"), "{refusal}");
    host.root.ok("PATCH", "/tailnets/acme", json!({"isSuspended": true})).await;
    acme.world.ok("PATCH", "/settings", json!({"values": {"smtp.password": "another"}})).await;
    let dry_run = json!({"export": export, "replace": true, "dryRun": true});
    let preview = host.root.ok("POST", "/import/tailnet", dry_run).await;
    assert_eq!(preview["overwritten"][0], "bob: removed, because the export does not have this user");
    assert!(acme.world.cluster.view().user(bob).is_some(), "a dry run should change nothing");
    let restored = host.root.ok("POST", "/import/tailnet", json!({"export": export, "replace": true})).await;
    assert_eq!((&preview["overwritten"], &preview["heldBack"]), (&restored["overwritten"], &restored["heldBack"]));
    assert_eq!(restored["isSuspended"], true, "an import should not undo an operator's decisions");
    assert_eq!(acme.world.options.settings.value(&acme.world.cluster.view(), "smtp.password").unwrap(), "another");
    assert_eq!(acme.world.cluster.view().users().map(|user| user.id).collect::<Vec<_>>(), [alice]);
    assert!(acme.world.user("carol").await > bob, "IDs from after the export should not be issued again");

    other.root.ok("POST", "/import/tailnet", json!({"export": export, "name": "moved"})).await;
    assert_eq!(acme.admin.ok(&other.network, "GET", "/user", Value::Null).await["users"][0]["name"], "alice");
    let moved = options_of(&other.root.options, acme.world.cluster.tailnet());
    assert_eq!(moved.cluster.view().stored_setting("smtp.password"), None);
    assert_eq!(export["leftOut"], json!(["smtp.password", "smtp.username"]));
    let view = other.root.cluster.view();
    let loaded = quorumscale_state::State::load(view.rows().map(|row| (row.key, row.value.unwrap()))).unwrap();
    assert_eq!(loaded.hash(), view.hash());
}

#[tokio::test]
async fn tailnets_may_use_the_same_wireguard_server() {
    let host = Host::new();
    let peer = json!({
        "name": "exit", "tags": ["tag:server"], "endpoints": ["192.0.2.1:51820"], "routes": ["0.0.0.0/0"],
        "publicKey": "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=",
    });
    for tenant in [host.create("acme").await, host.create("lab").await, host.tenant(host.root.clone()).await] {
        tenant.world.set_policy(json!({"tagOwners": {"tag:server": []}})).await;
        tenant.ok("POST", "/wireguard", json!({"peers": [peer]})).await;
    }
}

#[tokio::test]
async fn admin_approves_a_login_that_has_no_tailnet_yet() {
    let host = Host::new();
    let (acme, lab) = (host.create("acme").await, host.create("lab").await);
    let id = host.root.login("laptop", &[]).await;
    let (status, body) = (format!("/auth/status?authId={id}"), json!({"user": "alice", "authId": id.to_string()}));
    assert_eq!(acme.ok("GET", &status, Value::Null).await["status"], "pending");
    acme.refuses("POST", "/auth/register", body.clone(), "user not found").await;
    assert!(host.root.cluster.view().login(&id).is_some(), "a mistake should not move the login");
    acme.world.user("alice").await;
    acme.ok("POST", "/auth/register", body).await;
    assert_eq!(lab.call("GET", &status, Value::Null).await.status, 404);
}

#[tokio::test]
async fn audit_entries_name_the_kind_of_author() {
    use quorumscale_state::AuditAuthor;
    let host = Host::new();
    let (acme, operator) = (host.create("acme").await, host.root.api_key(json!({})).await);
    let author = || {
        let view = acme.world.cluster.view();
        let last = view.audit().next().unwrap().id;
        view.audit_facts(last).unwrap().author
    };
    let alice = acme.world.user("alice").await;
    assert_eq!(author(), AuditAuthor::Socket);
    assert_eq!(host.visit(&operator, "acme", "POST", "/api/v1/user", json!({"name": "bob"})).await, 200);
    assert_eq!(author(), AuditAuthor::ApiKey, "an operator's key belongs to another tailnet");

    let entry = quorumscale_state::AdminAction { action: "test".into(), subject: alice.to_string(), detail: "".into() };
    let ctx = quorumscale_state::Origin::new("anyone", "anywhere").into();
    let ended = quorumscale_state::Credential::Session("ended".into(), quorumscale_state::Role::Admin);
    acme.world
        .cluster
        .acting_as(ended)
        .submit(ctx, Command::Note(entry.clone()))
        .await
        .expect("a note should not recheck its credential");
    assert_eq!(author(), AuditAuthor::Session);

    let node = acme.world.join("laptop", Owner::User(alice)).await;
    let edit = quorumscale_state::Command::NodeNote { node, note: entry };
    acme.world
        .cluster
        .acting_as(AuditAuthor::Provider)
        .submit(quorumscale_state::Origin::new("anyone", "anywhere").into(), edit)
        .await
        .unwrap();
    assert_eq!(author(), AuditAuthor::Provider);

    acme.ok("DELETE", "/api/v2/tailnet/-", Value::Null).await;
    let root = host.root.cluster.view();
    let deletion = root.audit().find(|entry| entry.action == "tailnet.delete").unwrap();
    assert_eq!(root.audit_facts(deletion.id).unwrap().author, AuditAuthor::ApiKey);
}
