//! A colleague's time in the tailnet, in Chromium.

use super::*;
use crate::console::{capture, signed_in};
use crate::support::Chromium;
use tokio::net::{TcpListener, TcpStream};

/// Gives the replicas one name at which browsers offer passkeys. Connections go to the first that is up.
async fn load_balancer(cluster: &Cluster, order: [u64; 2]) -> String {
    let (listener, replicas) =
        (TcpListener::bind("127.0.0.1:0").await.unwrap(), order.map(|id| (cluster.address(id), 8080).into()));
    let url = format!("http://localhost:{}", listener.local_addr().unwrap().port());
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut upstream = TcpStream::connect::<&[std::net::SocketAddr]>(&replicas).await?;
                tokio::io::copy_bidirectional(&mut client, &mut upstream).await
            });
        }
    });
    cluster.cli(order[1], &format!("settings set server_url {url}"));
    url
}

async fn open(browser: &Chromium, page: &str, expected: &str) {
    browser.run(&format!("location.hash = '#/{page}'")).await;
    browser.shows(expected, TIMEOUT).await;
}

async fn copyable(browser: &Chromium) -> String {
    const CODE: &str = "document.querySelector('dialog :is(code, pre)')";
    browser.until(CODE, TIMEOUT).await;
    text(&browser.run(&format!("return {CODE}.textContent")).await)
}

async fn invite(admin: &Chromium) -> Chromium {
    open(admin, "users", "Invite a user").await;
    admin.press("Invite a user").await;
    admin.fill("#field-name", "bob").await;
    admin.press("Create link").await;
    let bob = Chromium::start().await;
    bob.visit(&copyable(admin).await).await;
    admin.press("Done").await;
    bob.shows("Welcome, bob", TIMEOUT).await;
    capture(&bob, "invitation").await;
    bob
}

/// Continues from the approval of Bob's laptop to his offboarding.
async fn work_and_leave(admin: &Chromium, bob: &Chromium, laptop: &Tailscaled) {
    bob.press("Approve my machine").await;
    bob.shows("has joined as bob", TIMEOUT).await;
    open(bob, "machines", "cannot connect to anyone").await;
    bob.press("Request access").await;
    bob.fill("#field-reason", "<b>outage").await;
    bob.press("Send request").await;
    open(admin, "approve", "<b>outage").await;
    capture(admin, "access-request").await;
    admin.press("Approve").await;
    reaches_database(laptop, true).await;
    bob.shows("database", TIMEOUT).await;
    capture(bob, "member-home").await;
    open(bob, "account", "This browser").await;
    capture(bob, "own-account").await;

    open(admin, "users?q=oncall", "1 user").await;
    admin.choose("Actions for bob", "Offboard").await;
    admin.shows("could read 1 item", TIMEOUT).await;
    admin.shows("Deletes 1 node", TIMEOUT).await;
    capture(admin, "offboard").await;
    admin.press("Offboard user").await;
    bob.shows("Your session has ended", TIMEOUT).await;
    reaches_database(laptop, false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn passkey_survives_a_replica_killed_during_sign_in() {
    /// Holds the assertion back, and keeps the request for a replay.
    const INTERCEPT: &str = "const send = fetch; window.fetch = async (url, options) => {
        if (String(url).endsWith('account/signin')) await (window.held ??= new Promise((resume) => { window.resume = resume; window.sent = options.body }));
        return send(url, options) }";
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader(1).await;
    let follower = leader % 3 + 1;
    let (_database, laptop) = (database(&cluster, follower).await, Tailscaled::start().await);
    cluster.cli(1, "settings set access_requests.groups group:oncall");
    let url = load_balancer(&cluster, [leader, follower]).await;
    let admin = signed_in(&cluster, follower, "admin").await;
    let bob = invite(&admin).await;
    bob.devtools("WebAuthn.enable", json!({})).await;
    let options = json!({"protocol": "ctap2", "transport": "internal", "hasResidentKey": true, "hasUserVerification": true, "isUserVerified": true});
    bob.devtools("WebAuthn.addVirtualAuthenticator", json!({"options": options})).await;
    bob.press("Create a passkey").await;
    bob.press("Sign out").await;
    bob.shows("Sign in with a passkey", TIMEOUT).await;
    capture(&bob, "sign-in-account").await;

    let up = laptop.start_up(&cluster.url(follower), &[]);
    bob.visit(&format!("{url}/register/{}", auth_id(&up).await)).await;
    bob.press("Sign in to the console").await;
    bob.shows("Sign in with a passkey", TIMEOUT).await;
    bob.run(INTERCEPT).await;
    bob.press("Sign in with a passkey").await;
    bob.until("window.sent", TIMEOUT).await;
    cluster.kill(leader);
    let sent = bob.run("resume(); return JSON.parse(sent)").await;
    bob.shows("Approve my machine", TIMEOUT).await;
    refused(sign_in(&cluster, follower, sent).await, 409, "already used");
    work_and_leave(&admin, &bob, &laptop).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn password_and_app_work_at_an_ip_address() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader(1).await;
    let (first, second) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let (_database, laptop, admin) =
        (database(&cluster, first).await, Tailscaled::start().await, signed_in(&cluster, first, "admin").await);
    capture(&admin, "first-account").await;
    cluster.cli(first, "settings set access_requests.groups group:oncall users.require_second_factor true");
    admin.press("Create my account").await;
    admin.fill("#field-name", "alice").await;
    admin.press("Continue").await;
    admin.press("Set a password").await;
    let secret = copyable(&admin).await;
    admin.fill("#field-password", PASSWORD).await;
    admin.fill("#field-repeated", PASSWORD).await;
    admin.fill("#field-code", &code(&secret, 0)).await;
    admin.press("Save").await;
    admin.press("Done").await;
    admin.shows("Overview", TIMEOUT).await;

    let bob = invite(&admin).await;
    bob.press("Set a password").await;
    let secret = copyable(&bob).await;
    capture(&bob, "set-password").await;
    bob.fill("#field-password", PASSWORD).await;
    bob.fill("#field-repeated", PASSWORD).await;
    bob.fill("#field-code", &code(&secret, 0)).await;
    bob.press("Save").await;
    bob.press("Done").await;
    bob.shows("What you can reach", TIMEOUT).await;

    let up = laptop.start_up(&cluster.url(second), &[]);
    bob.visit(&format!("{}/register/{}", cluster.url(second), auth_id(&up).await)).await;
    bob.press("Sign in to the console").await;
    bob.fill("#field-name", "bob").await;
    bob.fill("#field-password", PASSWORD).await;
    bob.press("Sign in with a password").await;
    bob.fill("#field-code", &code(&secret, 1)).await;
    cluster.kill(leader);
    bob.press("Verify").await;
    work_and_leave(&admin, &bob, &laptop).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forms_edit_the_policy_and_set_up_a_provider() {
    let (cluster, provider) = (Cluster::start(1).await, Provider::start().await);
    cluster.create_user(1, "bob");
    cluster.set_policy(1, POLICY);
    let admin = signed_in(&cluster, 1, "admin").await;
    open(&admin, "users", "Invite a user").await;
    admin.choose("Actions for bob", "Edit groups").await;
    admin.fill("#field-groups", "oncall").await;
    admin.key("Enter").await;
    admin.press("Review").await;
    admin.press("Save").await;
    admin.shows("The policy was saved", TIMEOUT).await;
    assert_eq!(cluster.cli(1, "policy get"), POLICY.replace("[]", r#"["bob@"]"#));

    open(&admin, "groups/group:oncall", "Edit members").await;
    admin.press("Edit members").await;
    admin.press("Remove bob@").await;
    admin.fill("#field-members", "carol@").await;
    admin.press("Review").await;
    admin.press("Save").await;
    admin.shows("Lost the member bob@", TIMEOUT).await;
    assert_eq!(cluster.cli(1, "policy get"), POLICY.replace("[]", r#"["carol@"]"#));

    open(&admin, "settings/oidc.issuer", "Set up single sign-on").await;
    admin.press("Set up single sign-on").await;
    admin.fill("#field-provider", "Keycloak").await;
    admin.press("Continue").await;
    assert_eq!(copyable(&admin).await, format!("{}/oidc/callback", cluster.url(1)));
    for (field, value) in [
        ("issuer", &*provider.issuer),
        ("client", "quorumscale"),
        ("secret", "a secret: with + signs"),
        ("who", "approved"),
    ] {
        admin.fill(&format!("#field-{field}"), value).await;
    }
    admin.press("Save").await;
    admin.shows("Single sign-on is set up", TIMEOUT).await;
    assert!(cluster.cli(1, "settings get oidc.scope").contains("offline_access"));
    assert_eq!(cluster.cli(1, "settings get users.approval"), "true");
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_moves_people_to_a_provider_with_unverified_addresses() {
    let ((cluster, old), new) = (with_provider().await, Provider::start().await);
    single_sign_on(&cluster, &old, "login", "ann").await;
    cluster.cli(1, "scim connect example.com");
    let admin = signed_in(&cluster, 1, "admin").await;
    open(&admin, "settings/oidc.issuer", "Set up single sign-on").await;
    admin.press("Set up single sign-on").await;
    admin.fill("#field-provider", "Pocket ID").await;
    admin.press("Continue").await;
    for (field, value) in [
        ("issuer", &*new.issuer),
        ("client", "quorumscale"),
        ("secret", "a secret: with + signs"),
        ("who", "domains"),
        ("domains", "example.com"),
        ("addresses", "admins"),
    ] {
        admin.fill(&format!("#field-{field}"), value).await;
    }
    capture(&admin, "provider-preset").await;
    admin.press("Save").await;
    admin.shows("has 1 user", TIMEOUT).await;
    assert_eq!(cluster.cli(1, "settings get oidc.issuer"), old.issuer);
    admin.press("Change provider").await;
    admin.press("Preview").await;
    admin.shows("moves at the next login as ann@example.com", TIMEOUT).await;
    capture(&admin, "provider-move").await;
    admin.press("Move users").await;
    admin.shows("Moved 1 of 1 user", TIMEOUT).await;
    assert_eq!(single_sign_on(&cluster, &new, "login", "ann.unverified").await.status, 302);
    let users = cluster.json(1, &["users", "list"]);
    assert!(users[1].is_null() && users[0].to_string().contains(&new.issuer), "{users}");

    open(&admin, "users", "ann").await;
    admin.press("SCIM").await;
    admin.shows("example.com cannot deactivate 1 user", TIMEOUT).await;
    capture(&admin, "scim-unlinked").await;
}
