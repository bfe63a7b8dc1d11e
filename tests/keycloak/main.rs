//! `tests/keycloak/run`: logins, refreshes and federation against a real Keycloak, with three replicas and stock clients.
//!
//! Keycloak is slow to start, so the scenarios are steps of one test.

mod server;
#[path = "../support/mod.rs"]
#[allow(dead_code, unused_imports)]
mod support;

use serde_json::{Value, json};
use server::Keycloak;
use std::time::Duration;
use support::{Cluster, Settings, Tailscaled, eventually, eventually_some};

const TIMEOUT: Duration = Duration::from_secs(120);
const REFRESH_INTERVAL: Duration = Duration::from_secs(3);
const USERS: [&str; 3] = ["carol", "dave", "erin"];
const POLICY: &str = r#"{
  "tagOwners": {"tag:wiki": ["autogroup:admin"], "tag:ci": []},
  "grants": [{"src": ["group:staff@oidc"], "dst": ["tag:wiki"], "ip": ["*"]}],
}"#;
const MASS_REFUSAL: &str = "refused 3 users at once";

#[tokio::test(flavor = "multi_thread")]
async fn access_follows_keycloak() {
    let mut world = World::start().await;
    world.login().await;
    println!("ok: login");
    world.groups().await;
    println!("ok: groups");
    world.leader_killed_during_rotation().await;
    println!("ok: token rotation with the leader killed");
    world.disabled_user().await;
    println!("ok: disabled user");
    world.outage().await;
    println!("ok: outage");
    world.federation().await;
    println!("ok: workload identity federation");
}

struct World {
    keycloak: Keycloak,
    cluster: Cluster,
    /// Node 1.
    wiki: Tailscaled,
    /// Node 2, which belongs to carol.
    laptop: Tailscaled,
}

impl World {
    async fn start() -> Self {
        let keycloak = Keycloak::start(&USERS).await;
        let config = keycloak.config(&format!(
            "  scope: [openid, profile, email, offline_access]\n  refresh_interval: {}s\n  omits_empty_groups: true\n  \
             roles: {{admin: [bosses]}}\n",
            REFRESH_INTERVAL.as_secs()
        ));
        let cluster = Cluster::start_with(3, Settings { config, ..Settings::default() }).await;
        let is_found = |id| cluster.log(id).contains("OIDC discovery succeeded");
        eventually("all replicas discover Keycloak", TIMEOUT, || (1..=3).all(is_found)).await;
        cluster.set_policy(1, POLICY);
        let wiki = Tailscaled::start().await;
        wiki.join(&cluster.url(1), "wiki", &cluster.cli(1, "preauthkeys create --tags tag:wiki"), &[]);
        Self { keycloak, cluster, wiki, laptop: Tailscaled::start().await }
    }

    async fn login(&self) {
        let up = self.laptop.start_up(&self.cluster.url(2), &["--hostname=laptop"]);
        let link = || up.output().split_whitespace().find(|word| word.contains("/register/")).map(String::from);
        let (mut browser, page) = self.keycloak.log_in(&eventually_some("a link", TIMEOUT, link).await, "carol").await;
        assert!(page.reply.body.contains("carol Example (carol@example.com)"), "{page:?}");
        browser.submit(&page, &page.token(), |_| false).await;
        self.laptop.prints(&["status"], "wiki").await;
        assert_eq!(self.user("carol")["groups"], json!(["group:staff@oidc"]));
    }

    async fn groups(&self) {
        self.keycloak.set_membership("carol", "bosses", true).await;
        eventually("carol is an admin", TIMEOUT, || self.user("carol")["role"] == "admin").await;
        self.keycloak.set_membership("carol", "staff", false).await;
        self.wiki.omits(&["status"], "laptop").await;
        // Keycloak omits the claim for a user without groups.
        self.keycloak.set_membership("carol", "bosses", false).await;
        eventually("carol is a member", TIMEOUT, || self.user("carol")["role"] == "member").await;
        self.keycloak.set_membership("carol", "staff", true).await;
        self.wiki.prints(&["status"], "laptop").await;
    }

    async fn leader_killed_during_rotation(&mut self) {
        // Keycloak rotates the token for the leader's next request, but the leader dies before it reads the response.
        self.keycloak.pause();
        tokio::time::sleep(3 * REFRESH_INTERVAL).await;
        let (leader, before) = (self.cluster.leader(1).await, self.user("carol")["refreshedAt"].clone());
        self.cluster.freeze(leader);
        self.keycloak.resume();
        tokio::time::sleep(REFRESH_INTERVAL).await;
        self.cluster.kill(leader);
        self.cluster.start_replica(leader);
        self.cluster.healthy().await;
        eventually("the next leader refreshes carol or asks her to log in", TIMEOUT, || {
            self.is_asked_to_log_in() || self.user("carol")["refreshedAt"] != before
        })
        .await;
        println!("the rotated token was lost: {}", self.is_asked_to_log_in());
        self.assert_disabled_count(0);
        self.wiki.prints(&["status"], "laptop").await;
        self.sign_in("carol").await;
        assert!(!self.is_asked_to_log_in());
    }

    async fn disabled_user(&self) {
        let before = self.user("carol")["refreshedAt"].clone();
        eventually("a refresh succeeds", TIMEOUT, || self.user("carol")["refreshedAt"] != before).await;
        self.keycloak.set_enabled("carol", false).await;
        self.wiki.omits(&["status"], "laptop").await;
        assert_eq!(self.user("carol")["disabled"], true);
        self.keycloak.set_enabled("carol", true).await;
        self.sign_in("carol").await;
        self.wiki.prints(&["status"], "laptop").await;
    }

    /// Simulates an outage that outlasts the lifetime of every token.
    async fn outage(&mut self) {
        for user in &USERS[1..] {
            self.sign_in(user).await;
        }
        self.keycloak.disconnect();
        let failures =
            |cluster: &Cluster| (1..=3).map(|id| cluster.log(id).matches("failed to refresh user").count()).sum();
        let before: usize = failures(&self.cluster);
        eventually("refreshes fail", TIMEOUT, || failures(&self.cluster) >= before + 2 * USERS.len()).await;
        for user in USERS {
            self.keycloak.revoke_tokens(user).await;
        }
        self.keycloak.reconnect().await;

        eventually("the breaker opens", TIMEOUT, || self.warnings().contains(MASS_REFUSAL)).await;
        assert!(self.is_asked_to_log_in() && self.user("carol")["loginDeadline"].is_string());
        self.laptop.prints(&["status"], "could not confirm your account").await;
        self.assert_disabled_count(1);
        self.wiki.prints(&["status"], "laptop").await;
        for user in USERS {
            self.sign_in(user).await;
        }
        eventually("the breaker closes", TIMEOUT, || !self.warnings().contains(MASS_REFUSAL)).await;
        assert!(!self.is_asked_to_log_in());
    }

    /// A job joins with a service account's token, and a second job joins while Keycloak is down.
    async fn federation(&mut self) {
        self.cluster.cli(1, "settings set outbound.allowed_networks 127.0.0.0/8");
        let create = |client: &str| {
            let (issuer, access) = (self.keycloak.issuer(), "--scope auth_keys --tag tag:ci");
            let line = format!(
                "federated-identities create --issuer {issuer} --subject * --audience tailnet --claim azp={client} {access}"
            );
            let identity = self.cluster.json(1, &line.split(' ').collect::<Vec<_>>());
            format!("--client-id={}", identity["id"].as_str().expect("an ID"))
        };
        let (matching, other) = (create("ci"), create("other"));
        let (url, token) = (self.cluster.url(3), format!("--id-token={}", self.keycloak.workload_token().await));
        let up = |job: &Tailscaled, id: &str| job.up(&url, &[id, &token, "--advertise-tags=tag:ci"]);
        let (first, second) = (Tailscaled::start().await, Tailscaled::start().await);
        let refusal = up(&first, &other).expect_err("the claim rule should not match");
        assert!(refusal.contains("azp"), "{refusal}");
        up(&first, &matching).expect("the first job joins");
        self.keycloak.disconnect();
        let joined = up(&second, &matching);
        self.keycloak.reconnect().await;
        joined.expect("the second job joins with the cached keys");
    }

    async fn sign_in(&self, user: &str) {
        let (_, page) = self.keycloak.log_in(&format!("{}/console/login", self.cluster.url(1)), user).await;
        assert!(page.url.ends_with("/console/"), "{page:?}");
    }

    fn user(&self, name: &str) -> Value {
        let users = self.cluster.json(1, &["users", "roles"]);
        users.as_array().expect("a list").iter().find(|user| user["name"] == name).expect("the user").clone()
    }

    fn is_asked_to_log_in(&self) -> bool {
        self.cluster.cli(1, "nodes get -i 2").contains("Log in again")
    }

    fn warnings(&self) -> String {
        self.cluster.status(1).expect("a status")["warnings"].to_string()
    }

    #[track_caller]
    fn assert_disabled_count(&self, expected: usize) {
        assert_eq!(self.cluster.cli(1, "audit list").matches("user.disable").count(), expected);
    }
}
