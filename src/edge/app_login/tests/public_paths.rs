//! Tests the public prefix `/api/hooks`.

use super::*;

async fn assert_statuses(expected: u16, paths: &[&str]) {
    let mut world = World::new();
    for path in paths {
        assert_eq!(world.send("wiki", &format!("GET {path}"), &[]).await.status(), expected, "{path}");
    }
}

#[tokio::test]
async fn prefix_includes_everything_below_it() {
    let paths =
        ["/api/hooks", "/api/hooks/", "/api/hooks/a/b.json", "/api/hooks/.x/caf%C3%A9%20bar", "/api/hooks?a=../%2f"];
    assert_statuses(200, &paths).await;
}

/// CVE-2026-136132
#[tokio::test]
async fn path_cannot_leave_its_prefix() {
    let paths = [
        "/api",
        "/api/hooksecret",
        "/api/hooks.json",
        "/API/hooks",
        "//api/hooks",
        "/api%2fhooks",
        "/api/hooks/..",
        "/api/hooks/../",
        "/api/hooks/../admin",
        "/api/hooks/./a",
        "/api/hooks//admin",
        "/api/hooks/%2e%2E/admin",
        "/api/hooks/.%2e/admin",
        "/api/hooks/..%2fadmin",
        "/api/hooks%2f..%2fadmin",
        "/api/hooks/%252e%252e/admin",
        "/api/hooks/..\\admin",
        "/api/hooks/..%5cadmin",
        "/api/hooks/..;/admin",
        "/api/hooks;/admin",
        "/api/hooks/..%20/admin",
        "/api/hooks/.%09./admin",
        "/api/hooks/..%00/admin",
        "/api/hooks/..%3f",
        "/api/hooks/%c0%ae%c0%ae/admin",
        "/api/hooks/%u002e%u002e/admin",
        "/api/hooks/%ef%bc%8e%ef%bc%8e/admin",
        "/admin/../api/hooks",
    ];
    assert_statuses(401, &paths).await;
}

/// CVE-2025-54576, CVE-2021-39206
#[tokio::test]
async fn query_and_fragment_are_not_matched() {
    let paths = ["/admin?/api/hooks", "/admin?next=/api/hooks/", "/admin#/api/hooks", "/admin%23/../api/hooks"];
    assert_statuses(401, &paths).await;
}

/// CVE-2026-40575
#[tokio::test]
async fn headers_do_not_choose_the_path() {
    let headers = ["x-forwarded-uri", "x-original-url", "x-rewrite-url"].map(|name| (name, "/api/hooks"));
    assert_eq!(World::new().send("wiki", "GET /admin", &headers).await.status(), 401);
}

#[tokio::test]
async fn only_a_visitor_with_access_is_identified() {
    let mut world = World::new();
    for (user, expected) in [(world.ann, true), (world.bob, false)] {
        let cookie = world.sign_in("wiki", user).await;
        let reply = world.send("wiki", "POST /api/hooks", &[("cookie", cookie.as_str())]).await;
        assert_eq!(reply.forwarded().contains_key("remote-user"), expected);
        assert!(!reply.forwarded().contains_key("cookie"));
    }
}
