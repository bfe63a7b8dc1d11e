//! How people gain and lose access.

use super::*;
use crate::support::{Machine, Session, server_key};

#[tokio::test(flavor = "multi_thread")]
async fn access_ends_on_time_across_a_leader_change() {
    let mut cluster = Cluster::start(3).await;
    // On a busy machine, leadership could otherwise move to the clients' replica.
    let (leader, follower) = (1, 2);
    cluster.cli(1, &format!("settings set cluster.preferred_leader {leader}"));
    let is_led = || cluster.status(follower).is_some_and(|status| status["leader"] == leader);
    eventually("the preferred replica leads", TIMEOUT, is_led).await;
    let (_database, laptop) = (database(&cluster, follower).await, Tailscaled::start().await);
    let (bob, carol) = (Person::invite(&cluster, "bob --role admin").await, Person::invite(&cluster, "carol").await);
    laptop.join(&cluster.url(follower), "laptop", &cluster.cli(1, "preauthkeys create --user bob"), &[]);
    let long = bob.request_access(&cluster, "1h").await;
    refused(bob.call("POST", &format!("/access/{long}/approve"), json!({})).await, 409, "your own request");
    refused(carol.call("DELETE", &format!("/account/access/{long}"), json!({})).await, 404, "no access request");
    for (group, duration, reason) in [("group:oncall", "2d", "and 1d"), ("group:root", "1h", "cannot be requested")] {
        refused(
            carol.call("POST", "/account/access", json!({"group": group, "reason": "x", "duration": duration})).await,
            409,
            reason,
        );
    }
    cluster.cli(1, &format!("access approve {long}"));
    reaches_database(&laptop, true).await;
    let reachable = bob.ok("GET", "/account/reachable", json!({})).await;
    assert!(reachable["nodes"][0]["ports"][0]["last"].is_u64(), "{reachable}");
    cluster.cli(1, &format!("access approve {}", bob.request_access(&cluster, "8s").await));
    cluster.cli(1, &format!("access revoke {long}"));
    cluster.cli(1, "users set-end-date carol 8s");
    cluster.kill(leader);
    laptop.omits(&["status"], "database").await;
    reaches_database(&laptop, false).await;
    eventually("carol is disabled", TIMEOUT, || cluster.cli(follower, "users roles").contains("disabled")).await;
    assert!(cluster.cli(follower, "audit list").contains("bob in group:oncall"));
}

#[tokio::test(flavor = "multi_thread")]
async fn any_role_approves_own_tags_and_ssh_checks() {
    let cluster = Cluster::start(1).await;
    cluster.set_policy(1, POLICY);
    let (bob, server) = (Person::invite(&cluster, "bob --role auditor").await, Machine::new("server"));
    crate::policy::join(&cluster, &server, &cluster.cli(1, "preauthkeys create --tags tag:db")).await;
    crate::policy::join(&cluster, &Machine::new("laptop"), &cluster.cli(1, "preauthkeys create --user bob")).await;
    let tagged = Tailscaled::start().await;
    let up = tagged.start_up(&cluster.url(1), &["--advertise-tags=tag:db"]);
    let approve = format!("/account/logins/{}/approve", auth_id(&up).await);
    assert!(bob.call("POST", &approve, json!({})).await.body.contains("not permitted"));
    cluster.cli(1, &format!("access approve {}", bob.request_access(&cluster, "1h").await));
    assert!(bob.call("POST", &approve, json!({})).await.body.contains("not permitted"), "the tag would outlast it");
    cluster.set_policy(1, &POLICY.replace(r#""group:oncall": []"#, r#""group:oncall": ["bob@"]"#));
    bob.ok("POST", &approve, json!({})).await;
    tagged.prints(&["status", "--json", "--peers=false"], "tag:db").await;

    let mut session = Session::open(cluster.address(1), &server_key(&cluster.url(1)).await, &server).await.unwrap();
    let (_, action) = session.get("/machine/ssh/action/2/to/1?local_user=root").await.unwrap();
    let id = action.split_once("auth_id=").unwrap().1.split(['"', '&']).next().unwrap();
    let approve = format!("/account/logins/{id}/approve");
    assert_eq!(Person::invite(&cluster, "carol").await.call("POST", &approve, json!({})).await.status, 404);
    refused(bob.call("POST", &approve, json!({})).await, 409, "sign in again");
    let bob = Person::signed_in(&cluster, &sign_in(&cluster, 1, json!({"name": "bob", "password": PASSWORD})).await);
    bob.ok("POST", &approve, json!({})).await;
    assert_eq!(bob.ok("GET", &format!("/account/logins/{id}"), json!({})).await["status"], "approved");
}

#[tokio::test(flavor = "multi_thread")]
async fn offboarding_revokes_or_transfers_everything() {
    let cluster = Cluster::start(1).await;
    let bob = Person::invite(&cluster, "bob --role admin").await;
    crate::policy::join(&cluster, &Machine::new("nas"), &cluster.cli(1, "preauthkeys create --user bob --reusable"))
        .await;
    bob.ok("POST", "/apikey", json!({})).await;
    bob.ok("POST", "/scim", json!({"domain": "example.com"})).await;
    bob.ok("POST", "/v2/tailnet/-/keys", json!({"keyType": "client", "scopes": ["dns"]})).await;
    cluster.cli(1, "settings set outbound.allowed_networks 127.0.0.0/8");
    let webhook =
        json!({"endpointUrl": format!("https://{}", cluster.address_of(40)), "subscriptions": ["userApproved"]});
    bob.ok("POST", "/v2/tailnet/-/webhooks", webhook).await;
    let invites =
        bob.ok("POST", "/v2/tailnet/-/user-invites", json!([{"email": "eve@example.com", "role": "admin"}])).await;
    let mut listed = invites.clone();
    listed[0].as_object_mut().unwrap().remove("inviteUrl");
    assert_eq!(bob.ok("GET", "/v2/tailnet/-/user-invites", json!({})).await, listed, "the link is shown once");
    cluster.set_policy(1, POLICY);
    let tagged = bob.ok("POST", "/preauthkey", json!({"aclTags": ["tag:db"], "reusable": true})).await;
    for name in ["server", "workstation"] {
        crate::policy::join(&cluster, &Machine::new(name), &text(&tagged["preAuthKey"]["key"])).await;
    }
    cluster.create_user(1, "carol");
    cluster.cli(1, "users rename --name bob --new-name robert");

    let count = |name| cluster.json(1, &["users", "offboard", name, "--dry-run"])["assets"].as_array().unwrap().len();
    refused(bob.call("POST", "/user/1/offboard", json!({})).await, 409, "yourself");
    cluster.refuses(1, "users offboard robert --force --transfer node:1 --to robert", "another user");
    cluster.refuses(1, "users offboard robert --force --revoke node:1", "no tagged node");
    assert_eq!(count("robert"), 8);
    let plan = cluster.cli(1, "users offboard robert --dry-run --transfer node:1 --to carol --revoke node:3");
    assert!(plan.lines().any(|line| line.starts_with("- Deletes 1 node") && line.contains("workstation")), "{plan}");
    assert!(!plan.contains("A stolen node"), "its key is revoked too: {plan}");
    let results =
        cluster.cli(1, "users offboard robert --force --transfer node:1,webhook:1 --to carol --revoke node:3");
    for line in ["Revoked auth-key:2", "Kept node:2 (server)", "Revoked node:3 (workstation)", "(eve@example.com)"] {
        assert!(results.contains(line), "{line}: {results}");
    }
    assert_eq!(cluster.nodes(1).len(), 2);
    assert_eq!([count("robert"), count("carol")], [1, 2], "robert still knows the webhook's secret");
    assert!(cluster.cli(1, "users adopt webhook:1").starts_with("hskey-webhook-"));
    assert_eq!(count("robert"), 0);
    cluster.cli(1, "users enable --name robert");
    assert!(!bob.is_signed_in().await);
    assert_eq!(sign_in(&cluster, 1, json!({"name": "robert", "password": PASSWORD})).await.status, 401);
    assert_eq!(accept(&cluster, 1, &text(&invites[0]["inviteUrl"]), PASSWORD).await.status, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn member_sees_only_what_they_can_reach() {
    let cluster = Cluster::start(1).await;
    let (bob, carol) = (Person::invite(&cluster, "bob").await, Person::invite(&cluster, "carol").await);
    let policy = json!({
        "groups": {"group:oncall": []},
        "tagOwners": {"tag:wiki": [], "tag:vault": []},
        "grants": [
            {"src": ["bob@"], "dst": ["tag:wiki"], "ip": ["443"]},
            {"src": ["carol@"], "dst": ["bob@", "tag:vault"], "ip": ["*"]},
        ],
    });
    cluster.set_policy(1, &policy.to_string());
    for (name, owner) in [
        ("laptop", "--user bob"),
        ("phone", "--user carol"),
        ("wiki", "--tags tag:wiki"),
        ("vault", "--tags tag:vault"),
    ] {
        crate::policy::join(&cluster, &Machine::new(name), &cluster.cli(1, &format!("preauthkeys create {owner}")))
            .await;
    }
    let reachable = bob.ok("GET", "/account/reachable", json!({})).await["nodes"].clone();
    assert!(reachable[1].is_null() && text(&reachable[0]["name"]).starts_with("wiki"), "{reachable}");
    carol.request_access(&cluster, "1h").await;
    cluster.cli(1, "settings set access_requests.groups group:typo");
    assert_eq!(cluster.json(1, &["access", "list"])["undefinedGroups"], json!(["group:typo"]));
    assert_eq!(bob.ok("GET", "/account/access", json!({})).await["requests"], json!([]));
    for path in ["/access", "/invites", "/scim", "/user/2/assets", "/user/search", "/policy", "/audit"] {
        assert_eq!(bob.call("GET", path, json!({})).await.status, 403, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn approved_user_links_both_logins() {
    let (cluster, provider) = with_provider().await;
    cluster.cli(1, "settings set users.approval true");
    cluster.set_policy(1, POLICY);
    let local = Person::invite(&cluster, "ali --email ali@example.com").await;
    cluster.cli(1, &format!("access approve {}", local.request_access(&cluster, "1h").await));
    let users = || cluster.json(1, &["users", "list"]).as_array().unwrap().len();
    let report = single_sign_on(&cluster, &provider, "login/test", "alice").await.body;
    assert!(report.contains("Allowed as member") && report.contains("alice@example.com") && users() == 1, "{report}");

    let log_in = || single_sign_on(&cluster, &provider, "login", "alice");
    refused(log_in().await, 403, "not approved");
    assert!(cluster.cli(1, "access list").contains("users approve 2"));
    cluster.cli(1, "users approve 2");
    cluster.refuses(1, "users approve 2", "not waiting");
    let second = Person::signed_in(&cluster, &log_in().await);
    refused(second.call("POST", "/account/methods", json!({"password": PASSWORD})).await, 409, "no built-in account");
    refused(second.call("POST", "/account/link", json!({"name": "ali", "password": "x"})).await, 400, "wrong");
    second.ok("POST", "/account/link", json!({"name": "ali", "password": PASSWORD})).await;
    assert_eq!(Person::signed_in(&cluster, &log_in().await).ok("GET", "/account", json!({})).await["name"], "ali");
    assert!(users() == 1 && local.is_signed_in().await && cluster.cli(1, "users roles").contains("group:oncall"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn external_mail_server_receives_invitations() {
    let cluster = Cluster::start(1).await;
    let host = cluster.address_of(40);
    cluster.cli(1, &format!("settings set smtp.host {host} smtp.port 2525 smtp.from vpn@example.com"));
    let invite = || cluster.json(1, &["users", "invite", "bob", "--email", "bob@example.com"]);
    assert!(text(&invite()["emailError"]).contains("smtp settings"));
    let mut command = std::process::Command::new("aiosmtpd");
    command.env("PYTHONUNBUFFERED", "1").args(["-n", "-l", &format!("{host}:2525")]);
    let server = crate::support::Process::start(&mut command, &cluster.dir().join("mail"));
    eventually("plain text is refused", TIMEOUT, || text(&invite()["emailError"]).contains("STARTTLS")).await;
    cluster.cli(1, "settings set smtp.security none");
    let link = text(&invite()["url"]);
    eventually("the link arrives", TIMEOUT, || server.output().replace("=\n", "").replace("=3D", "=").contains(&link))
        .await;

    Person::invite(&cluster, "alice --role admin --email alice@example.com").await;
    cluster.set_policy(1, POLICY);
    Person::signed_in(&cluster, &accept(&cluster, 1, &link, PASSWORD).await).request_access(&cluster, "1h").await;
    eventually("the admin is notified", TIMEOUT, || server.output().contains("bob requests group:oncall")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_admin_approves_a_device_by_logging_in() {
    let cluster = Cluster::start(1).await;
    cluster.cli(1, "settings set devices.approval true");
    let (bob, carol) = (Person::invite(&cluster, "bob").await, Person::invite(&cluster, "carol --role auditor").await);
    let dana = Person::invite(&cluster, "dana --role admin").await;
    let log_in = async |client: &Tailscaled, person: &Person, as_account: bool| {
        let _up = client.start_up(&cluster.url(1), &["--force-reauth"]);
        let pending = || Some(cluster.get(1, "/api/v1/auth")?["pending"][0]["authId"].as_str()?.to_owned());
        let id = crate::support::eventually_some("the login starts", TIMEOUT, pending).await;
        match as_account {
            true => person.ok("POST", &format!("/account/logins/{id}/approve"), json!({})).await,
            false => person.ok("POST", "/auth/register", json!({"authId": id, "user": "bob"})).await,
        };
        let node = &cluster.get(1, &format!("/api/v1/auth/status?authId={id}")).unwrap()["node"];
        client.prints(&["status", "--json", "--peers=false"], &text(&node["nodeKey"])).await;
        (text(&node["id"]), node["awaitsApproval"] == true)
    };
    for (person, as_account, waits) in
        [(&bob, true, true), (&bob, false, true), (&carol, true, true), (&dana, true, false)]
    {
        let client = Tailscaled::start().await;
        let (id, is_waiting) = log_in(&client, person, as_account).await;
        assert_eq!(is_waiting, waits, "node {id}");
        cluster.cli(1, &format!("nodes approve -i {id}"));
        cluster.cli(1, &format!("nodes approve -i {id} --revoke --force"));
        assert_eq!(log_in(&client, person, as_account).await, (id, waits));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn leavers_destinations_receive_nothing_until_they_are_adopted() {
    let cluster = Cluster::start(1).await;
    let bob = Person::invite(&cluster, "bob --role admin").await;
    let collector = crate::log_stream::Collector::allowed_by(&cluster).await;
    let stream = json!({"destinationType": "splunk", "url": collector.url, "token": "collector-token"});
    assert_eq!(bob.call("PUT", "/v2/tailnet/-/logging/configuration/stream", stream).await.status, 200);
    let values = json!({
        "cluster.backup.key": "07".repeat(32),
        "cluster.backup.s3.url": "s3://backups",
        // Nothing listens at this endpoint, so every attempt to use the bucket is reported.
        "cluster.backup.s3.endpoint": format!("http://{}:9000", cluster.address_of(40)),
        "cluster.backup.s3.access_key_id": "id",
        "cluster.backup.s3.secret_access_key": "bucket-secret",
    });
    bob.ok("PATCH", "/settings", json!({ "values": values })).await;
    let backup = || cluster.status(1).unwrap_or_default()["backup"].take();
    let uses_bucket = || backup()["failures"].to_string().contains("s3://backups");
    let pending = || cluster.json(1, &["audit", "stream", "status"])["status"]["numEntriesPending"].take();
    eventually("the bucket is used", TIMEOUT, uses_bucket).await;
    eventually("the stream catches up", TIMEOUT, || pending() == 0).await;

    let (sent, left) = (collector.ids(), jiff::Timestamp::now());
    let disabled = cluster.run(1, &["users", "disable", "--name", "bob", "--force"]);
    let ids = ["backup-destination:s3", "log-stream:audit"];
    let warning = String::from_utf8_lossy(&disabled.stderr);
    assert!(disabled.status.success() && ids.iter().all(|id| warning.contains(id)), "{warning}");
    let reported = || {
        let status = cluster.cli(1, "cluster status");
        ids.map(|id| status.contains(&format!("users adopt {id}")))
    };
    eventually("cluster status reports both", TIMEOUT, || reported() == [true; 2]).await;
    let saved = || {
        let backup = backup();
        let time: jiff::Timestamp = backup["last"]["time"].as_str()?.parse().ok()?;
        // A backup's time is rounded down to the second.
        (time.as_second() >= left.as_second() && backup["failures"] == json!([])).then(|| text(&backup["last"]["path"]))
    };
    let path = eventually_some("a backup is saved on the replica", TIMEOUT, saved).await;
    cluster.cli(1, &format!("backup inspect {path} --key-file {}", cluster.file("backup.key", &"07".repeat(32))));
    // A running stream would have sent its batch by now.
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert!(collector.ids() == sent && pending() != 0);
    assert!(cluster.cli(1, "audit stream status").contains("suspended"));

    for id in ids {
        cluster.cli(1, &format!("users adopt {id}"));
    }
    eventually("the pending entries arrive", TIMEOUT, || pending() == 0 && collector.ids().len() > sent.len()).await;
    eventually("the bucket is used again", TIMEOUT, uses_bucket).await;
    eventually("the warnings disappear", TIMEOUT, || reported() == [false; 2]).await;
}
