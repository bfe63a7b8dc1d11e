//! Tests applications: who may open them, their grants, tokens and guests, and `apply`.

use super::callers::text;
use super::*;
use quorumscale_state::UserAccess;
use quorumscale_state::apps::{self, tokens};

impl World {
    /// Creates a tailnet in which alice owns the node `web`, and bob has no node.
    pub async fn with_web_server() -> (Self, UserId, UserId) {
        let world = Self::new();
        let (alice, bob) = (world.user("alice").await, world.user("bob").await);
        world.join("web", Owner::User(alice)).await;
        (world, alice, bob)
    }

    pub async fn publish_app(&self, name: &str, allow: &[&str]) -> Value {
        self.ok("POST", "/apps", app(name, json!({ "allow": allow }))).await
    }

    pub fn may_open(&self, user: UserId, name: &str) -> bool {
        let view = self.cluster.view();
        apps::by_name(&view, name)
            .is_some_and(|app| self.options.policies.in_force(&view).app_access(&view, user, app).is_ok())
    }

    pub fn accepts_token(&self, token: &str, name: &str) -> bool {
        let view = self.cluster.view();
        apps::by_name(&view, name).is_some_and(|app| tokens::verify(&view, token, app, view.clock()).is_some())
    }

    fn policy_text(&self) -> String {
        self.cluster.view().policy().unwrap().text.clone()
    }
}

fn app(name: &str, mut options: Value) -> Value {
    for (field, value) in
        [("name", json!(name)), ("domain", json!(format!("{name}.example.org"))), ("targets", json!(["web:80"]))]
    {
        options.as_object_mut().unwrap().entry(field).or_insert(value);
    }
    options
}

#[tokio::test]
async fn only_a_grant_that_names_the_application_admits_anyone() {
    let (world, alice, bob) = World::with_web_server().await;
    world.publish_app("wiki", &[]).await;
    assert!(!world.may_open(alice, "wiki"), "the default policy admits no one");
    let everything = json!({"src": ["*"], "dst": ["*"], "ip": ["*"]});
    world.set_policy(json!({"grants": [everything, {"src": ["alice@"], "dst": ["app:other"]}]})).await;
    assert!(!world.may_open(alice, "wiki"));

    let grant = json!({"src": ["group:staff", "group:eng@sso"], "dst": ["app:wiki"], "ip": ["tcp:443"]});
    world.set_policy(json!({"groups": {"group:staff": ["alice@"]}, "grants": [grant]})).await;
    assert_eq!([world.may_open(alice, "wiki"), world.may_open(bob, "wiki")], [true, false]);
    for (groups, expected) in [(vec!["group:eng@sso".to_owned()], true), (Vec::new(), false)] {
        let access = UserAccess { groups: groups.into_iter().collect(), ..UserAccess::default() };
        world.cluster.write(Command::SetUserAccess { user: bob, access, token: None, used_token: None }).await.unwrap();
        assert_eq!(world.may_open(bob, "wiki"), expected);
    }
    world.ok("POST", "/access", json!({"group": "group:staff", "users": ["bob"], "duration": "1h"})).await;
    let users = world.ok("GET", "/apps/wiki/access", Value::Null).await;
    assert_eq!((&users["users"][1]["name"], &users["users"][1]["via"]), (&json!("bob"), &json!(["group:staff"])));
}

#[tokio::test]
async fn grant_refuses_what_a_visitor_cannot_have() {
    let (world, ..) = World::with_web_server().await;
    for (policy, expected) in [
        (json!({"grants": [{"src": ["100.64.0.1"], "dst": ["app:wiki"]}]}), "visitors have no node"),
        (json!({"grants": [{"src": ["*"], "dst": ["app:wiki"], "via": ["tag:a"]}]}), "\"via\" cannot apply"),
        (json!({"grants": [{"src": ["*"], "dst": ["app:wiki"], "ip": ["80"]}]}), "on tcp:443"),
        (json!({"grants": [{"src": ["*"], "dst": ["app:wiki", "*"], "ip": ["*"]}]}), "use a separate grant"),
        (json!({"acls": [{"action": "accept", "src": ["*"], "dst": ["app:wiki:443"]}]}), "in grants and tests"),
        (json!({"grants": [], "tests": [{"src": "alice@", "accept": ["app:wiki"]}]}), "expected ALLOWED"),
        (
            json!({"grants": [{"src": ["*"], "dst": ["app:wiki"]}], "tests": [{"src": "bob@", "deny": ["app:wiki:443"]}]}),
            "expected DENIED",
        ),
    ] {
        let (_, error) = world.error("PUT", "/policy", json!({"policy": policy.to_string()})).await;
        assert!(error.contains(expected), "{policy}: {error}");
    }
}

#[tokio::test]
async fn preview_shows_the_change_and_keeps_the_network_open() {
    let (world, _, bob) = World::with_web_server().await;
    let preview = world.ok("POST", "/apps", app("wiki", json!({"allow": ["bob"], "dryRun": true}))).await;
    assert_eq!(preview["gains"], json!(["bob"]));
    assert_eq!(preview["grant"], r#"{"src": ["bob@"], "dst": ["app:wiki"]}"#);
    assert!(!apps::exist(&world.cluster.view()) && world.cluster.view().policy().is_none());

    world.set_policy(json!({"groups": {}})).await;
    let outdated = app("wiki", json!({"allow": ["bob"], "policyVersion": preview["policyVersion"]}));
    assert_eq!(world.error("POST", "/apps", outdated).await.0, 412);
    world.publish_app("wiki", &["bob"]).await;
    assert!(world.may_open(bob, "wiki"));
    assert!(!world.options.policies.in_force(&world.cluster.view()).restricts_access());
}

#[tokio::test]
async fn first_grant_neither_opens_nor_closes_the_network() {
    let posture = r#"{"postures": {"posture:mac": ["node:os == 'macos'"]}, "defaultSrcPosture": ["posture:mac"]}"#;
    for (text, is_closed, status) in [
        (r#"{"grants": []}"#, true, 200),
        (r#"{"ACLs": []}"#, true, 200),
        (r#"{"acls": [], "grants": null}"#, true, 200),
        // Earlier releases ended a comment at a carriage return.
        ("{ // note\r\"grants\": []\n}", true, 409),
        ("// note\r{\"grants\": []}\n", true, 409),
        (r#"{"acls": null}"#, false, 200),
        (r#"{"grants": null}"#, false, 200),
        (posture, false, 200),
    ] {
        let (world, ..) = World::with_web_server().await;
        let put =
            Command::PutPolicy { text: text.into(), author: "test".into(), expected_version: None, restores: None };
        world.cluster.write(put).await.unwrap();
        let response = world.call("POST", "/apps", app("wiki", json!({"allow": ["bob"]}))).await;
        assert_eq!(response.status, status, "{text:?}: {}", response.text);
        assert_eq!(world.options.policies.in_force(&world.cluster.view()).restricts_access(), is_closed, "{text:?}");
    }
}

#[tokio::test]
async fn removing_a_source_keeps_other_applications_and_comments() {
    let (world, alice, bob) = World::with_web_server().await;
    let policy =
        "{\n  // Shared\n  \"grants\": [{\"src\": [\"alice@\", \"bob@\"], \"dst\": [\"app:wiki\", \"app:git\"]}],\n}\n";
    world.ok("PUT", "/policy", json!({ "policy": policy })).await;
    for name in ["wiki", "git"] {
        world.publish_app(name, &[]).await;
    }
    assert_eq!(world.ok("POST", "/apps/wiki", json!({"disallow": ["bob"]})).await["losses"], json!(["bob"]));
    assert!(world.may_open(alice, "wiki") && !world.may_open(bob, "wiki") && world.may_open(bob, "git"));
    assert!(world.policy_text().contains("// Shared"));
    assert_eq!(world.error("POST", "/apps/wiki", json!({"disallow": ["bob"]})).await.0, 409);
}

#[tokio::test]
async fn namesake_gets_nothing_of_a_deleted_application() {
    let (world, alice, bob) = World::with_web_server().await;
    world.publish_app("wiki", &["bob"]).await;
    let first = world.policy_text();
    world.ok("DELETE", "/apps/wiki", Value::Null).await;
    world.publish_app("wiki", &["alice"]).await;
    assert_eq!([world.may_open(alice, "wiki"), world.may_open(bob, "wiki")], [true, false]);

    world.ok("PUT", "/policy", json!({ "policy": first })).await;
    assert!(!world.may_open(bob, "wiki"), "an earlier version refers to the deleted application");
    world.ok("POST", "/policy/rebind", json!({"name": "app:wiki"})).await;
    assert!(world.may_open(bob, "wiki"));
}

#[tokio::test]
async fn invalid_options_name_the_fix() {
    let (world, ..) = World::with_web_server().await;
    world.publish_app("wiki", &[]).await;
    for (options, expected) in [
        (json!({"name": "wiki"}), "already exists"),
        (json!({"name": "443"}), "starting with a letter"),
        (json!({"domain": "WIKI.example.org"}), "domain of the application wiki"),
        (json!({"domain": "git.example.com"}), "the domain of a tailnet"),
        (json!({"targets": []}), "needs a target"),
        (json!({"targets": ["http://web"]}), "use NODE:PORT"),
        (json!({"targets": ["nas:80"]}), "no node has this name"),
        (json!({"targets": ["127.0.0.1:80"]}), "connects through the tailnet"),
        (json!({"publicPaths": ["/"]}), "whole application"),
        (json!({"publicPaths": ["/api/../admin"]}), "whole segments"),
        (json!({"hostHeader": "a\r\nb: c"}), "use a host name"),
        (json!({"allow": ["carol"]}), "no single user"),
        (json!({"allow": ["group:none"]}), "group not found"),
    ] {
        let (status, error) = world.error("POST", "/apps", app("git", options)).await;
        assert!(status == 409 && error.contains(expected), "{expected}: {status} {error}");
    }
    assert_eq!(apps::all(&world.cluster.view()).count(), 1);
}

#[tokio::test]
async fn base_domain_cannot_move_over_an_application() {
    let (world, ..) = World::with_web_server().await;
    world.publish_app("wiki", &[]).await;
    for (method, path, body) in [
        ("PUT", "/dns/domain", json!({"domain": "wiki.example.org"})),
        ("PATCH", "/settings", json!({"values": {"dns.base_domain": "wiki.example.org"}})),
    ] {
        let refused = world.call(method, path, body).await;
        assert!(refused.text.contains("the domain of a tailnet"), "{path}: {}", refused.text);
    }
    // A file's domain only applies to a new cluster.
    let file = quorumscale_config::Config::of_text("dns: {base_domain: wiki.example.org}");
    let (settings, view) =
        (quorumscale_settings::TailnetSettings::new(world.cluster.clone(), file), world.cluster.view());
    assert_eq!(settings.config(&view).dns.base_domain, "example.com");
    let warnings = settings.ignored_file_values(&view);
    assert!(warnings.iter().any(|it| it.starts_with("dns.base_domain: here ")), "{warnings:?}");
}

#[tokio::test]
async fn guest_cannot_add_nodes() {
    let (world, alice, _) = World::with_web_server().await;
    world.ok("POST", "/invites", json!({"name": "gail", "guest": true})).await;
    let gail = world.cluster.view().user_by_name("gail").unwrap().id;
    let (login, node) = (world.login("phone", &[]).await, world.cluster.view().node_by_name("web").unwrap().id);
    for (path, body) in [
        ("/preauthkey".to_owned(), json!({"user": gail.to_string()})),
        ("/auth/register".to_owned(), json!({"user": "gail", "authId": login.as_str()})),
        (format!("/node/{node}/user"), json!({"user": gail.to_string()})),
    ] {
        let (_, error) = world.error("POST", &path, body).await;
        assert!(error.contains("gail is a guest"), "{path}: {error}");
    }
    let (_, error) = world.error("POST", &format!("/user/{alice}/guest"), json!({"guest": true})).await;
    assert!(error.contains("has nodes"), "{error}");
    world.ok("POST", &format!("/user/{gail}/guest"), json!({"guest": false})).await;
    world.ok("POST", "/auth/register", json!({"user": "gail", "authId": login.as_str()})).await;
}

#[tokio::test]
async fn guest_is_offered_only_the_groups_that_open_an_application() {
    let (world, alice, bob) = World::with_web_server().await;
    world.set_policy(json!({"groups": {"group:readers": [], "group:servers": []}, "grants": []})).await;
    world.publish_app("wiki", &["group:readers"]).await;
    let groups = json!(["group:readers", "group:servers"]);
    world.ok("PATCH", "/settings", json!({"values": {"access_requests.groups": groups}})).await;
    world.ok("POST", &format!("/user/{bob}/guest"), json!({"guest": true})).await;
    for (user, expected) in [(alice, groups), (bob, json!(["group:readers"]))] {
        let session = world.session_of(user).await.unwrap();
        let own = session.ok(&world.network(), "GET", "/account/access", Value::Null).await;
        assert_eq!(own["requestableGroups"], expected);
    }
}

#[tokio::test]
async fn members_see_only_their_own_applications_and_tokens() {
    let (world, alice, bob) = World::with_web_server().await;
    world.publish_app("wiki", &["alice", "bob"]).await;
    world.publish_app("git", &["alice"]).await;
    let (api, member) = (world.network(), world.session_of(bob).await.unwrap());
    let own = member.ok(&api, "GET", "/account/apps", Value::Null).await;
    assert_eq!(
        own["apps"],
        json!([{"name": "wiki", "title": "wiki", "url": "https://wiki.example.org/", "via": ["bob@"]}])
    );
    assert_eq!(member.call(&api, "POST", "/account/app-tokens", json!({"app": "git"})).await.status, 404);

    let others = world.ok("POST", "/app-tokens", json!({"app": "wiki", "user": alice.to_string()})).await;
    let created = member.ok(&api, "POST", "/account/app-tokens", json!({"app": "wiki"})).await;
    let (secret, wrong) = (text(&created, "/secret"), text(&created, "/secret") + "0");
    assert!(world.accepts_token(&secret, "wiki") && !world.accepts_token(&secret, "git"));
    assert!(!world.accepts_token(&wrong, "wiki"));
    assert_eq!(member.ok(&api, "GET", "/account/app-tokens", Value::Null).await["tokens"], json!([created["token"]]));
    for (token, status) in [(&others, 404), (&created, 200)] {
        let path = format!("/account/app-tokens/{}", text(token, "/token/id"));
        assert_eq!(member.call(&api, "DELETE", &path, Value::Null).await.status, status);
    }
    assert!(!world.accepts_token(&secret, "wiki") && world.accepts_token(&text(&others, "/secret"), "wiki"));
}

#[tokio::test]
async fn signing_out_ends_the_sessions_that_applications_may_use() {
    for (has_app, query, expected) in [(false, "?withApps=true", 200), (true, "", 200), (true, "?withApps=true", 401)] {
        let (world, alice, bob) = World::with_web_server().await;
        if has_app {
            world.publish_app("wiki", &["bob"]).await;
        }
        let (api, console) = (world.network(), world.session_of(bob).await.unwrap());
        let (other_tab, other_user) = (world.session_of(bob).await.unwrap(), world.session_of(alice).await.unwrap());
        console.ok(&api, "DELETE", &format!("/console/session{query}"), Value::Null).await;
        for (session, status) in [(console, 401), (other_tab, expected), (other_user, 200)] {
            let response = session.call(&api, "GET", "/console/session", Value::Null).await;
            assert_eq!(response.status, status, "{has_app} {query}");
        }
    }
}

#[tokio::test]
async fn token_ends_when_the_admin_who_saw_it_is_demoted() {
    let (world, alice, bob) = World::with_web_server().await;
    world.publish_app("wiki", &["bob"]).await;
    world.set_access(alice, quorumscale_state::Role::Admin, false).await;
    let body = json!({"app": "wiki", "user": bob.to_string()});
    let created = world.session_of(alice).await.unwrap().ok(&world.network(), "POST", "/app-tokens", body).await;
    assert!(world.accepts_token(&text(&created, "/secret"), "wiki"));
    world.set_access(alice, quorumscale_state::Role::Member, false).await;
    assert_eq!(tokens::all(&world.cluster.view()).count(), 0);
}

#[tokio::test]
async fn reports_agree_with_the_decision() {
    let (world, ..) = World::with_web_server().await;
    let policy = |member: &str| json!({"groups": {"group:staff": [member]}, "grants": [{"src": ["group:staff"], "dst": ["app:wiki"]}]});
    world.set_policy(policy("bob@")).await;
    world.publish_app("wiki", &[]).await;
    for (source, verdict) in [("bob", "allowed"), ("alice@", "denied"), ("autogroup:member", "partly")] {
        let query = json!({"source": source, "destination": "app:wiki"});
        assert_eq!(world.ok("POST", "/policy/explain/access", query).await["access"]["verdict"], verdict);
    }
    let sources = world.ok("POST", "/policy/explain/sources", json!({"destination": "app:wiki"})).await;
    assert_eq!((sources["sources"].as_array().unwrap().len(), &sources["sources"][0]["user"]), (1, &json!("bob")));

    let compared = world.ok("POST", "/policy/compare", json!({"policy": policy("alice@").to_string()})).await;
    let changes: Vec<_> = compared["changes"].as_array().unwrap().iter().map(|change| text(change, "/text")).collect();
    assert_eq!(changes[..2], ["bob@ loses a grant for app:wiki", "alice@ gains a grant for app:wiki"]);

    let diagnosis = world.ok("POST", "/diagnose", json!({"source": "alice", "destination": "app:wiki"})).await;
    assert_eq!((&diagnosis["verdict"], &diagnosis["cause"]["code"]), (&json!("blocked"), &json!("policyDenied")));
    let impact = world.ok("POST", "/impact", json!({"targets": ["node:1"]})).await.to_string();
    assert!(impact.contains("These applications lose their last target: wiki."), "{impact}");
}

#[tokio::test]
async fn preview_names_the_applications_that_another_owner_stops() {
    let (world, alice, bob) = World::with_web_server().await;
    world.publish_app("wiki", &[]).await;
    for (owner, stops) in [(alice.to_string(), false), (bob.to_string(), true), ("tag:a tag:b".to_owned(), true)] {
        let impact = world.ok("POST", "/impact", json!({"targets": [format!("owner:1:{owner}")]})).await.to_string();
        assert_eq!(impact.contains("until you set their targets again: wiki."), stops, "{owner}: {impact}");
    }
}

/// Plans a tailnet file and sends the plan's requests. Returns the plan.
async fn apply(world: &World, document: &str) -> Value {
    let plan = world.ok("POST", "/apply/plan", json!({ "document": document })).await;
    assert_eq!(plan["problems"], json!([]));
    send_steps(world, &plan).await;
    plan
}

pub(super) async fn send_steps(world: &World, plan: &Value) {
    for call in plan["steps"].as_array().unwrap().iter().flat_map(|step| step["requests"].as_array().unwrap()) {
        let mut request = Request::builder().method(text(call, "/method").as_str()).uri(text(call, "/path"));
        for (header, field) in [(quorumscale_api::ENTRY, "entry"), (quorumscale_api::IF_REVISION, "revision")] {
            if let Some(value) = call[field].as_str() {
                request = request.header(header, value);
            }
        }
        let body = call["body"].as_str().unwrap_or_default().to_owned();
        let response = send(&world.api, request.body(body.into()).unwrap()).await;
        assert_eq!(response.status, 200, "{call}: {}", response.text);
    }
}

#[tokio::test]
async fn apply_converges_and_never_undoes_a_deletion() {
    let (world, ..) = World::with_web_server().await;
    let file =
        |more: &str| format!("apps: [{{name: wiki, domain: wiki.example.org, targets: ['100.64.0.1:80']{more}}}]");
    let count = |plan: Value| plan["steps"].as_array().unwrap().len();
    assert_eq!(count(apply(&world, &file(", public_paths: [/api/]")).await), 1);
    assert_eq!(count(apply(&world, &file(", public_paths: [/api/]")).await), 0);
    assert_eq!(apply(&world, &file("")).await["steps"][0]["details"], json!(["public_paths: /api -> (none)"]));
    assert_eq!(count(apply(&world, "{}").await), 1);
    assert!(!apps::exist(&world.cluster.view()));

    apply(&world, &file("")).await;
    world.ok("DELETE", "/apps/wiki", Value::Null).await;
    assert_eq!(apply(&world, &file("")).await["skipped"].as_array().unwrap().len(), 1);
    assert!(!apps::exist(&world.cluster.view()));
}

#[tokio::test]
async fn apply_takes_over_an_existing_application() {
    for is_deleted in [false, true] {
        let (world, ..) = World::with_web_server().await;
        world.publish_app("wiki", &[]).await;
        let file = "apps: [{name: wiki, domain: wiki.example.org, targets: ['web:80']}]";
        let plan = apply(&world, file).await;
        assert_eq!(
            [text(&plan, "/steps/0/action"), text(&plan, "/steps/0/subject")],
            ["take-over", "applications: wiki"]
        );
        assert!(world.cluster.view().audit().any(|entry| entry.action == "apply.takeover"));
        assert_eq!(apply(&world, file).await["steps"], json!([]));
        if is_deleted {
            world.ok("DELETE", "/apps/wiki", Value::Null).await;
            assert_eq!(apply(&world, file).await["skipped"].as_array().unwrap().len(), 1);
        } else {
            apply(&world, "{}").await;
        }
        assert!(!apps::exist(&world.cluster.view()));
    }
}

#[tokio::test]
async fn apply_takes_over_a_providers_user_only_by_address() {
    let world = World::new();
    world.provider_user("dana").await;
    assert_eq!(apply(&world, "users: [{name: dana}]").await["steps"], json!([]));
    let plan = apply(&world, "users: [{name: dana, email: dana@example.com}]").await;
    assert_eq!(text(&plan, "/steps/0/subject"), "users: dana");
}

#[tokio::test]
async fn apply_does_not_follow_a_targets_name_to_another_owner() {
    let file = "apps: [{name: wiki, domain: wiki.example.org, targets: ['web:80']}]";
    for (method, path) in [("DELETE", "/node/1"), ("POST", "/node/1/rename/former")] {
        for is_same_owner in [false, true] {
            let (world, alice, bob) = World::with_web_server().await;
            let targets = || apps::by_name(&world.cluster.view(), "wiki").unwrap().spec.targets.clone();
            apply(&world, file).await;
            let before = targets();
            world.ok(method, path, Value::Null).await;
            let node = world.join("spare", Owner::User(if is_same_owner { alice } else { bob })).await;
            world.ok("POST", &format!("/node/{node}/rename/web"), Value::Null).await;

            let plan = apply(&world, file).await;
            assert_eq!(plan["skipped"] == json!([]), is_same_owner, "{method} {path}: {plan}");
            assert_eq!(targets() != before, is_same_owner, "{method} {path}");

            world.ok("POST", "/apps/wiki", json!({"targets": ["web:80"]})).await;
            let plan = apply(&world, file).await;
            assert_eq!((&plan["skipped"], &plan["steps"]), (&json!([]), &json!([])));
        }
    }
}

#[tokio::test]
async fn apply_removes_an_added_name_server_that_left_the_file() {
    let world = World::new();
    world.ok("POST", "/dns/nameservers", json!({"address": "192.0.2.53"})).await;
    let file = "settings: {dns.nameservers.global: [192.0.2.53]}";
    let is_used = async || {
        let (added, view) = (world.ok("GET", "/dns", Value::Null).await, world.cluster.view());
        added.to_string().contains("192.0.2.53") || view.stored_setting("dns.nameservers.global").is_some()
    };
    apply(&world, file).await;
    assert_eq!(apply(&world, file).await["steps"], json!([]));
    assert!(is_used().await);
    apply(&world, "{}").await;
    assert!(!is_used().await);
}

#[tokio::test]
async fn apply_reports_entries_that_match_but_do_not_work() {
    let (world, _, bob) = World::with_web_server().await;
    let file = "apps: [{name: wiki, domain: wiki.example.org, targets: ['web:80']}]\n\
                oauth_clients: [{name: sync, scopes: [dns], secret_output_file: secret}]";
    let carol = world.user("carol").await;
    let (network, key) = (world.network(), world.api_key(json!({"owner": "carol"})).await);
    let plan = world.ok("POST", "/apply/plan", json!({ "document": file })).await;
    for call in plan["steps"].as_array().unwrap().iter().flat_map(|step| step["requests"].as_array().unwrap()) {
        let request = key.request(&text(call, "/method"), &text(call, "/path"));
        let request = request.header(quorumscale_api::ENTRY, text(call, "/entry"));
        let response = send(&network, request.body(text(call, "/body").into()).unwrap()).await;
        assert_eq!(response.status, 200, "{call}: {}", response.text);
    }
    assert_eq!(apply(&world, file).await["skipped"], json!([]));

    world.ok("POST", "/node/1/user", json!({"user": bob.to_string()})).await;
    world.ok("POST", &format!("/user/{carol}/disable"), Value::Null).await;
    let plan = apply(&world, file).await;
    assert!(text(&plan, "/skipped/0").starts_with("confirming the targets of application wiki"), "{plan}");
    assert!(text(&plan, "/skipped/1").starts_with("resuming OAuth client sync"), "{plan}");
    assert_eq!(apply(&world, "{}").await["skipped"], json!([]));
}
