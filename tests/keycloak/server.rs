//! A Keycloak server with one realm, behind a port that the test can close.

use crate::support::{Browser, GatedProxy, Loopback, Process, Visited, eventually, provider_config, request};
use serde_json::{Value, json};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

/// Keycloak takes minutes to start on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(900);
/// The port that replicas and browsers use, and the one that Keycloak listens on.
const PUBLIC_PORT: u16 = 8180;
const ADMIN_PORT: u16 = 8181;
const PASSWORD: &str = "correct-horse";

pub struct Keycloak {
    address: Ipv4Addr,
    process: Process,
    proxy: Option<GatedProxy>,
    _loopback: Loopback,
    _dir: TempDir,
}

impl Keycloak {
    /// Starts a server whose realm has these users, all in the group `staff`. Each refresh token is valid once.
    pub async fn start(users: &[&str]) -> Self {
        let home =
            PathBuf::from(std::env::var_os("KEYCLOAK_HOME").expect("KEYCLOAK_HOME is set: run tests/keycloak/run"));
        let (loopback, dir) = (Loopback::new(), tempfile::tempdir().expect("a directory"));
        let address = loopback.address(1);
        let mut command = java(&home);
        command.args(["start", "--optimized", "--http-enabled=true", "--hostname-strict=false", "--cache=local"]);
        command.args([format!("--http-host={address}"), format!("--http-port={ADMIN_PORT}")]);
        command.envs([("KC_BOOTSTRAP_ADMIN_USERNAME", "admin"), ("KC_BOOTSTRAP_ADMIN_PASSWORD", PASSWORD)]);
        let mut process = Process::start(&mut command, &dir.path().join("log"));
        eventually("Keycloak starts", START_TIMEOUT, || {
            assert!(process.exit_status().is_none(), "{}", process.output());
            process.output().contains("Listening on") && process.output().contains("Created temporary admin user")
        })
        .await;

        let mut keycloak = Self { address, process, proxy: None, _loopback: loopback, _dir: dir };
        keycloak.admin("POST", "", realm(users)).await;
        keycloak.reconnect().await;
        keycloak
    }

    /// Returns the `oidc` section of a replica's configuration, with these lines added.
    pub fn config(&self, extra: &str) -> String {
        provider_config(&self.issuer(), extra)
    }

    pub fn issuer(&self) -> String {
        format!("http://{}:{PUBLIC_PORT}/realms/staff", self.address)
    }

    /// Returns a token for the service account `ci`, with the audience `tailnet`.
    pub async fn workload_token(&self) -> String {
        let url = format!("{}/protocol/openid-connect/token", self.issuer());
        let form = format!("grant_type=client_credentials&client_id=ci&client_secret={PASSWORD}");
        let reply =
            request("POST", &url, &[("content-type", "application/x-www-form-urlencoded")], form.as_bytes()).await;
        reply.expect("a response").json()["access_token"].as_str().expect("a token").to_owned()
    }

    /// Starts an outage. The admin API stays reachable for the test.
    pub fn disconnect(&mut self) {
        self.proxy = None;
    }

    pub async fn reconnect(&mut self) {
        let proxy = GatedProxy::start((self.address, PUBLIC_PORT), (self.address, ADMIN_PORT)).await;
        proxy.open();
        self.proxy = Some(proxy);
    }

    /// Pauses the server. Requests wait in its sockets until it is resumed.
    pub fn pause(&self) {
        self.process.signal("STOP");
    }

    pub fn resume(&self) {
        self.process.signal("CONT");
    }

    /// Opens a URL that leads to Keycloak in a new browser and logs in. Returns the page on which the browser stops.
    pub async fn log_in(&self, url: &str, user: &str) -> (Browser, Visited) {
        let mut browser = Browser::default();
        let mut form = browser.follow(url, |_| false).await;
        form.reply.body = form.reply.body.replace("&amp;", "&");
        let fields = format!("username={user}&password={PASSWORD}");
        let page = browser.submit(&form, &fields, |url| url.ends_with("/console/")).await;
        (browser, page)
    }

    pub async fn set_enabled(&self, user: &str, enabled: bool) {
        self.admin("PUT", &format!("/staff/users/{user}"), json!({ "enabled": enabled })).await;
    }

    pub async fn set_membership(&self, user: &str, group: &str, is_member: bool) {
        let method = if is_member { "PUT" } else { "DELETE" };
        self.admin(method, &format!("/staff/users/{user}/groups/{group}"), json!({})).await;
    }

    pub async fn revoke_tokens(&self, user: &str) {
        self.admin("DELETE", &format!("/staff/users/{user}/consents/quorumscale"), json!({})).await;
    }

    /// Sends a request to the admin API, at a path below `/admin/realms`.
    async fn admin(&self, method: &str, path: &str, body: Value) {
        let base = format!("http://{}:{ADMIN_PORT}", self.address);
        let url = format!("{base}/realms/master/protocol/openid-connect/token");
        let form = format!("grant_type=password&client_id=admin-cli&username=admin&password={PASSWORD}");
        let headers = [("content-type", "application/x-www-form-urlencoded")];
        let deadline = std::time::Instant::now() + START_TIMEOUT;
        // The server listens before it is ready, and its first responses are slow.
        let tokens = loop {
            match request("POST", &url, &headers, form.as_bytes()).await {
                Ok(reply) if reply.status == 200 => break reply.json(),
                other => assert!(std::time::Instant::now() < deadline, "the admin could not log in: {other:?}"),
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        };
        let bearer = format!("Bearer {}", tokens["access_token"].as_str().expect("a token"));
        let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
        let reply = request(method, &format!("{base}/admin/realms{path}"), &headers, body.to_string().as_bytes()).await;
        assert!(reply.as_ref().is_ok_and(|reply| reply.status < 300), "{method} {path}: {reply:?}");
    }
}

impl Drop for Keycloak {
    /// The proxy accepts connections even if the server has exited, which would look like a fault in the replicas.
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- Keycloak (exit status: {:?})\n{}", self.process.exit_status(), self.process.output());
        }
    }
}

/// Returns the command that runs Keycloak. `bin/kc.sh` would run it as a child process, which signals do not reach.
fn java(home: &Path) -> Command {
    let mut command = Command::new("java");
    // The optimizing compiler does not pay off in such a short run.
    command.args(["-Xmx512m", "-XX:TieredStopAtLevel=1"]);
    command.args(
        ["util", "util.concurrent", "security"].map(|name| format!("--add-opens=java.base/java.{name}=ALL-UNNAMED")),
    );
    command.arg(format!("-Dkc.home.dir={}", home.display()));
    command.arg(format!("-Djboss.server.config.dir={}", home.join("conf").display()));
    command.args([
        "-Djava.util.logging.manager=org.jboss.logmanager.LogManager",
        "-Djava.util.concurrent.ForkJoinPool.common.threadFactory=io.quarkus.bootstrap.forkjoin.QuarkusForkJoinWorkerThreadFactory",
    ]);
    command.arg("-cp").arg(home.join("lib/quarkus-run.jar")).arg("io.quarkus.bootstrap.runner.QuarkusEntryPoint");
    command
}

/// Returns the realm. Users and groups have their names as IDs, so that requests need no lookups.
fn realm(users: &[&str]) -> Value {
    let user = |name: &&str| {
        json!({
            "id": name, "username": name, "firstName": name, "lastName": "Example", "enabled": true,
            "email": format!("{name}@example.com"), "emailVerified": true,
            "credentials": [{ "type": "password", "value": PASSWORD }],
            "groups": ["/staff"], "realmRoles": ["offline_access"],
        })
    };
    json!({
        "realm": "staff", "enabled": true, "sslRequired": "none", "revokeRefreshToken": true,
        "groups": [{ "id": "staff", "name": "staff" }, { "id": "bosses", "name": "bosses" }],
        "users": users.iter().map(user).collect::<Vec<_>>(),
        "clients": [{
            "clientId": "quorumscale", "secret": "a secret: with + signs", "redirectUris": ["*"],
            "protocolMappers": [{
                "name": "groups", "protocol": "openid-connect", "protocolMapper": "oidc-group-membership-mapper",
                "config": {
                    "claim.name": "groups", "full.path": "false", "id.token.claim": "true", "userinfo.token.claim": "true",
                },
            }],
        }, {
            "clientId": "ci", "secret": PASSWORD, "serviceAccountsEnabled": true,
            "protocolMappers": [{
                "name": "audience", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
                "config": { "included.custom.audience": "tailnet", "access.token.claim": "true" },
            }],
        }],
    })
}
