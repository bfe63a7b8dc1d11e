//! Tests signing in, refusals, and the ways in which access ends.

use super::*;
use quorumscale_operations::session::SESSION_LIFETIME;
use quorumscale_state::UserAccess;

const FAILED: &str = "https://wiki.example.org/.quorumscale/failed";

#[tokio::test]
async fn any_replica_finishes_a_sign_in_and_accepts_its_cookie_without_a_write() {
    let mut world = World::new();
    let session = world.start_session(world.ann).await;
    let before = world.cluster.view();
    let (callback, nonce) = world.begin("wiki", "/notes?page=2&q=%20", &session).await;
    world.login = gate(&world.cluster);
    let done = world.send("wiki", &callback, &[("cookie", nonce.as_str())]).await;
    assert_eq!(done.location(), "https://wiki.example.org/notes?page=2&q=%20");
    assert_eq!(done.cookie(NONCE_COOKIE), Some(format!("{NONCE_COOKIE}=")));
    world.login = gate(&world.cluster);
    assert_eq!(world.get("wiki", &done.cookie(SESSION_COOKIE).unwrap()).await.visitor().user(), world.ann);
    assert!(before.console_sessions().eq(world.cluster.view().console_sessions()));
    assert_eq!(before.audit().count(), world.cluster.view().audit().count());
}

#[tokio::test]
async fn only_navigations_are_redirected() {
    let mut world = World::new();
    let (html, fetch, websocket) = (("accept", "text/html"), ("sec-fetch-mode", "cors"), ("upgrade", "websocket"));
    for (line, headers, status, scheme) in [
        ("GET /", vec![NAVIGATION], 302, None),
        ("GET /", vec![html], 302, None),
        ("GET /", vec![html, fetch], 401, Some("Bearer")),
        ("GET /", vec![html, websocket, ("origin", "https://wiki.example.org")], 401, Some("Bearer")),
        ("POST /", vec![NAVIGATION], 401, Some("Bearer")),
        ("GET /", vec![("accept", "*/*")], 401, Some("Basic")),
    ] {
        let reply = world.send("wiki", line, &headers).await;
        let challenge = reply.response().headers().get("www-authenticate");
        let challenge = challenge.and_then(|value| value.to_str().unwrap().split(' ').next());
        assert_eq!((reply.status(), challenge), (status, scheme), "{line} {headers:?}");
        assert_eq!(reply.cookie(NONCE_COOKIE).is_some(), status == 302);
    }
}

#[tokio::test]
async fn code_needs_its_nonce_and_expires() {
    let mut world = World::new();
    let session = world.start_session(world.ann).await;
    let ((callback, nonce), (_, other)) =
        (world.begin("wiki", "/a", &session).await, world.begin("wiki", "/b", &session).await);
    let reply = world.send("wiki", &callback, &[]).await;
    assert_eq!((reply.location(), reply.cookie(SESSION_COOKIE)), (FAILED, None));
    assert_eq!(world.send("wiki", "GET /.quorumscale/failed", &[]).await.status(), 400);

    // A tab whose nonce was replaced starts over, and then shares the other tab's.
    let reply = world.send("wiki", &callback, &[("cookie", other.as_str())]).await;
    assert_eq!((reply.location(), reply.cookie(SESSION_COOKIE)), ("https://wiki.example.org/a", None));
    let reply = world.send("wiki", "GET /a", &[NAVIGATION, ("cookie", other.as_str())]).await;
    assert_eq!(reply.cookie(NONCE_COOKIE), Some(other));

    world.later = Duration::from_secs(61);
    let reply = world.send("wiki", &callback, &[("cookie", nonce.as_str())]).await;
    assert_eq!((reply.location(), reply.cookie(SESSION_COOKIE)), (FAILED, None));
}

/// CVE-2026-72001
#[tokio::test]
async fn code_and_cookie_open_only_their_application() {
    let mut world = World::new();
    let session = world.start_session(world.ann).await;
    let (callback, nonce) = world.begin("wiki", "/", &session).await;
    assert_eq!(world.send("photos", &callback, &[("cookie", nonce.as_str())]).await.cookie(SESSION_COOKIE), None);
    let code = callback.split_once("code=").unwrap().1;
    assert_eq!(world.get("wiki", &format!("{SESSION_COOKIE}={code}")).await.status(), 401);

    let cookie = world.cookie_for("wiki", &session).await;
    assert_eq!(world.get("wiki", &cookie).await.status(), 200);
    assert_eq!(world.get("photos", &cookie).await.status(), 401);
    assert_eq!(world.get("wiki", cookie.strip_prefix("__Host-").unwrap()).await.status(), 401);
    world.publish("wiki", "notes.example.org");
    assert_eq!(world.get("wiki", &cookie).await.status(), 401);
}

/// CVE-2021-29651
#[tokio::test]
async fn sign_in_returns_only_to_the_domain_of_the_application() {
    let mut world = World::new();
    let session = world.start_session(world.ann).await;
    let long = format!("/search?q={}", "a".repeat(2000));
    for (path, expected) in [("//other.example/", "//other.example/"), ("/@a", "/@a"), (long.as_str(), "/search")] {
        let (callback, nonce) = world.begin("wiki", path, &session).await;
        let headers = [("cookie", nonce.as_str()), ("host", "other.example")];
        let reply = world.send("wiki", &format!("{callback}&path=https://other.example/"), &headers).await;
        assert_eq!(reply.location(), format!("https://wiki.example.org{expected}"));
    }
}

/// CVE-2021-41230
#[tokio::test]
async fn every_way_of_ending_access_refuses_requests_and_closes_streams() {
    type End = fn(&mut World, String);
    let ways: [(&str, u16, End); 6] = [
        ("group", 403, |world, _| world.grant(&[], &["group:staff"])),
        ("grant", 403, |world, _| world.grant(&["ann@"], &["bob@"])),
        ("session", 401, |world, id| {
            world.write(Command::EndConsoleSession { id });
        }),
        ("expiry", 401, |world, _| world.cluster.set_clock(world.cluster.now() + SESSION_LIFETIME * 2)),
        ("admin", 401, |world, _| {
            world.write(Command::SetUserDisabled { user: world.ann, disabled: true });
        }),
        ("deletion", 401, |world, _| {
            world.write(Command::DeleteUser { id: world.ann });
        }),
    ];
    for (way, status, end) in ways {
        let mut world = World::new();
        let session = world.start_session(world.ann).await;
        let cookie = world.cookie_for("wiki", &session).await;
        let visitor = world.get("wiki", &cookie).await.visitor();
        assert!(world.admits(&visitor));
        end(&mut world, session);
        assert_eq!((world.get("wiki", &cookie).await.status(), world.admits(&visitor)), (status, false), "{way}");
    }
}

#[tokio::test]
async fn rejection_by_the_provider_ends_access() {
    let mut world = World::new();
    let user = super::identity::add_provider_user(&world, "carol");
    world.grant(&[], &["*"]);
    let cookie = world.sign_in("wiki", user).await;
    let visitor = world.get("wiki", &cookie).await.visitor();
    let access = UserAccess { disabled: true, ..UserAccess::default() };
    world.write(Command::SetUserAccess { user, access, token: None, used_token: None });
    assert_eq!((world.get("wiki", &cookie).await.status(), world.admits(&visitor)), (401, false));
}

#[tokio::test]
async fn refusal_names_the_contact_and_offers_a_request_that_would_help() {
    let mut world = World::new();
    let cookie = world.sign_in("wiki", world.bob).await;
    let headers = [NAVIGATION, ("cookie", cookie.as_str())];
    let page = world.send("wiki", "GET /", &headers).await;
    assert!(page.status() == 403 && page.text().contains("as bob. To get access, ask &lt;it@example.com&gt;"));
    assert!(!page.text().contains("Request access"), "{}", page.text());

    world.grant(&["ann@"], &["group:staff", "group:oncall"]);
    let page = world.send("wiki", "GET /", &headers).await;
    assert!(
        page.text().contains("https://vpn.example.com/console/#/account?request=group%3Aoncall"),
        "{}",
        page.text()
    );

    world.grant(&["bob@"], &["group:staff"]);
    assert_eq!(world.send("wiki", "GET /", &headers).await.visitor().user(), world.bob);
}

#[tokio::test]
async fn other_origins_cannot_write_with_the_cookie() {
    let mut world = World::new();
    let cookie = world.sign_in("wiki", world.ann).await;
    let (sibling, websocket) = (("origin", "https://photos.example.org"), ("upgrade", "websocket"));
    for (line, mut headers, status) in [
        ("POST /", vec![("sec-fetch-site", "same-site")], 403),
        ("POST /", vec![sibling], 403),
        ("POST /", vec![("origin", "null")], 403),
        ("GET /", vec![websocket, sibling], 403),
        ("POST /.quorumscale/signout", vec![sibling], 403),
        ("POST /", vec![("sec-fetch-site", "same-origin"), ("origin", "null")], 200),
        ("GET /", vec![websocket, ("origin", "https://wiki.example.org")], 200),
        ("GET /", vec![("sec-fetch-site", "cross-site")], 200),
    ] {
        headers.push(("cookie", cookie.as_str()));
        assert_eq!(world.send("wiki", line, &headers).await.status(), status, "{line} {headers:?}");
    }
    let reply = world.send("wiki", "POST /api/hooks", &[sibling, ("cookie", cookie.as_str())]).await;
    assert!(!reply.forwarded().contains_key("remote-user"));
}

#[tokio::test]
async fn signing_out_ends_every_session_of_the_user() {
    let mut world = World::new();
    let (wiki, photos) = (world.sign_in("wiki", world.ann).await, world.sign_in("photos", world.ann).await);
    let bob = world.start_session(world.bob).await;
    let headers = [("cookie", wiki.as_str())];
    assert!(world.send("wiki", "GET /.quorumscale/signout", &headers).await.text().contains("<form"));
    assert_eq!(world.get("photos", &photos).await.status(), 200);
    assert!(world.send("wiki", "POST /.quorumscale/signout", &headers).await.text().contains("You are signed out"));
    assert_eq!(world.get("photos", &photos).await.status(), 401);
    assert!(world.cluster.view().console_sessions().map(|session| &session.id).eq([&bob]));
    assert!(world.cluster.view().audit().any(|entry| &*entry.action == "console.signout"));
}

#[tokio::test]
async fn replica_that_is_behind_does_not_sign_anyone_out() {
    let mut world = World::new();
    world.stale = Some(world.cluster.view());
    let cookie = world.sign_in("wiki", world.ann).await;
    let reply = world.send("wiki", "PUT /a?b", &[("cookie", cookie.as_str())]).await;
    assert_eq!((reply.status(), reply.location()), (307, "https://wiki.example.org/a?b"));
    world.cluster.set_quorum(false);
    assert_eq!(world.get("wiki", &cookie).await.status(), 503);
    world.stale = None;
    assert_eq!(world.get("wiki", &cookie).await.status(), 200);
}

#[tokio::test]
async fn sign_ins_are_limited_but_visitors_are_not() {
    let mut world = World::new();
    let cookie = world.sign_in("wiki", world.ann).await;
    let mut statuses = Vec::new();
    for _ in 0..20 * FAILURES {
        statuses.push(world.send("wiki", "GET /.quorumscale/callback?code=x", &[]).await.status());
    }
    assert!(statuses[0] == 302 && statuses.contains(&429), "{statuses:?}");
    assert_eq!(world.get("wiki", &cookie).await.status(), 200);

    // An error page would leave a valid code in the address bar.
    let session = world.start_session(world.ann).await;
    let (callback, _) = world.begin("wiki", "/", &session).await;
    assert_eq!(world.send("wiki", &callback, &[]).await.location(), FAILED);
}
