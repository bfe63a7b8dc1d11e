//! Tests `/` and `/admin`.

use super::World;

#[tokio::test]
async fn home_page_explains_how_to_connect() {
    let world = World::new();
    let page = world.get("/").await.text;
    assert!(page.contains("tailscale up --login-server https://vpn.example.com?a&amp;b"), "{page}");
    for path in ["/apple", "/console/"] {
        assert!(page.contains(&format!("href=\"{path}\"")), "{path}: {page}");
    }
    assert!(!world.without_console().get("/").await.text.contains("/console/"));
}

#[tokio::test]
async fn admin_url_redirects_to_approvals() {
    let world = World::new();
    for path in ["/admin", "/admin/", "//admin"] {
        let response = world.get(&format!("http://vpn.example.com{path}")).await;
        assert_eq!(response.status, 307, "{path}");
        assert_eq!(response.headers["location"], "/console/#/approve", "{path}");
    }
}

#[tokio::test]
async fn admin_url_shows_commands_without_console() {
    let page = World::new().without_console().get("/admin").await;
    assert_eq!(page.status, 200);
    for command in ["quorumscale nodes list --pending", "quorumscale nodes approve -i ID"] {
        assert!(page.text.contains(command), "{command}: {}", page.text);
    }
}
