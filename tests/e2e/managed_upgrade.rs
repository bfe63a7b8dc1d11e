//! `cluster upgrade start`, with real replicas. The test stands in for the privileged installer, which needs systemd.

use crate::support::{Cluster, Settings, eventually};
use axum::extract::Path as UrlPath;
use axum::http::StatusCode;
use axum::response::Redirect;
use axum::routing::get;
use quorumscale_release::testing::Publisher;
use quorumscale_release::{Action, Installer, Phase, Platform, Request, SIGNATURE, Status};
use serde_json::Value;
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

const VERSION: &str = env!("CARGO_PKG_VERSION");
const TIMEOUT: Duration = Duration::from_secs(150);
const PINNED: u8 = 1;

struct Hosts {
    cluster: Cluster,
    /// The requests that restarted a replica.
    restarts: Vec<(u64, Action)>,
    /// The position in `restarts` at which the release fails to start.
    crashes_at: Option<usize>,
}

impl Hosts {
    async fn start() -> Self {
        // The path is relative to each replica's working directory.
        let environment = vec![("STATE_DIRECTORY".into(), "host/var/lib/quorumscale-upgrade".into())];
        let cluster = Cluster::start_with(3, Settings { environment, ..Settings::default() }).await;
        (1..=3).for_each(|id| Publisher::new(PINNED).pin(&cluster.replica_dir(id).join("host")));
        let hosts = Self { cluster, restarts: Vec::new(), crashes_at: None };
        hosts.publish("release", PINNED, VERSION);
        hosts
    }

    fn publish(&self, name: &str, key: u8, version: &str) -> PathBuf {
        let (directory, file) = (self.cluster.dir().join(name), Platform::Archive.file_name(version));
        let package: Vec<u8> = (0..500_000_u32).map(|n| (n % 251) as u8).collect();
        Publisher::new(key).publish(&directory, version, &[(file.as_str(), package.as_slice())]);
        directory
    }

    fn installer(&self, id: u64) -> Installer {
        Installer::under(&self.cluster.replica_dir(id).join("host"))
    }

    fn progress(&self) -> Value {
        self.cluster.get(1, "/api/v1/cluster/upgrade").unwrap_or_default()["upgrade"].clone()
    }

    /// Starts the command, which is repeated until every replica has passed its first join check.
    async fn begin(&self, release: &str) -> Child {
        let spawn = || {
            let mut command = self.cluster.command(1, &["cluster", "upgrade", "start", release, "--wait", "1s"]);
            command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
        };
        let mut child = spawn();
        eventually("the upgrade starts", Duration::from_secs(30), || {
            if child.try_wait().unwrap().is_some() {
                child = spawn();
            }
            self.progress()["active"] == true
        })
        .await;
        child
    }

    async fn serve_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        while !is_done(self) {
            assert!(Instant::now() < deadline, "{} after {:?}", self.progress(), self.restarts);
            for id in 1..=3 {
                self.handle_request(id).await;
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    async fn handle_request(&mut self, id: u64) {
        let installer = self.installer(id);
        let path = installer.staging_dir().join("request.json");
        let Ok(json) = std::fs::read(&path) else { return };
        std::fs::remove_file(path).unwrap();
        let Request { upgrade, action } = serde_json::from_slice(&json).unwrap();
        let enter = |phase, reason: Option<&str>| {
            let (version, previous_version, reason) = (VERSION.into(), VERSION.into(), reason.map(String::from));
            let (status, new) =
                (Status { upgrade, phase, version, previous_version, reason }, installer.staging_dir().join("status"));
            std::fs::write(&new, serde_json::to_vec(&status).unwrap()).unwrap();
            std::fs::rename(new, installer.status_path()).unwrap();
        };
        let known = installer.status().unwrap().filter(|status| status.upgrade == upgrade).map(|status| status.phase);
        let (during, after, reason) = match (action, known) {
            (Action::Install, None) => {
                installer.verify_staged().unwrap();
                match self.crashes_at == Some(self.restarts.len()) {
                    true => (Phase::Installing, Phase::RolledBack, Some("the release kept crashing")),
                    false => (Phase::Installing, Phase::Installed, None),
                }
            }
            (Action::RollBack, Some(Phase::Installed)) => (Phase::RollingBack, Phase::RolledBack, None),
            (Action::Finish, Some(Phase::Installed)) => return enter(Phase::Finished, None),
            _ => return,
        };
        self.restarts.push((id, action));
        enter(during, None);
        self.cluster.stop(id).await;
        self.cluster.create_user(id % 3 + 1, &format!("user{}", self.restarts.len()));
        self.cluster.start_replica(id);
        self.cluster.healthy().await;
        enter(after, reason);
    }
}

/// Serves the test's directory, with `latest` as a redirect to `newer`.
async fn serve_releases(directory: PathBuf) -> String {
    let redirect = |UrlPath(file): UrlPath<String>| async move { Redirect::temporary(&format!("/newer/{file}")) };
    let file = move |UrlPath((release, file)): UrlPath<(String, String)>| {
        std::future::ready(std::fs::read(directory.join(release).join(file)).map_err(|_| StatusCode::NOT_FOUND))
    };
    let router = axum::Router::new().route("/latest/{file}", get(redirect)).route("/{release}/{file}", get(file));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await });
    url
}

#[tokio::test(flavor = "multi_thread")]
async fn refuses_untrusted_releases_and_reports_new_ones() {
    let hosts = Hosts::start().await;
    let (cluster, unsigned) = (&hosts.cluster, hosts.publish("unsigned", PINNED, VERSION));
    std::fs::remove_file(unsigned.join(SIGNATURE)).unwrap();
    let (foreign, older) = (hosts.publish("foreign", 2, VERSION), hosts.publish("older", PINNED, "0.1.0"));
    for (release, reason) in [(unsigned, "not signed"), (foreign, "pinned key"), (older, "is older")] {
        cluster.refuses(1, &format!("cluster upgrade start {}", release.display()), reason);
    }
    let url = serve_releases(cluster.dir().into()).await;
    cluster.refuses(1, &format!("cluster upgrade start {url}/release"), "outbound.allowed_networks");
    cluster.cli(1, "settings set outbound.allowed_networks 127.0.0.1/32");
    hosts.publish("newer", PINNED, "99.0.0");
    cluster.cli(1, &format!("settings set upgrade.release_url {url}/latest"));
    cluster.status_contains(1, "release 99.0.0 is available", true).await;
    cluster.refuses(1, &format!("cluster upgrade start {url}/unsigned"), "has no SHA256SUMS.minisig");
    assert!(cluster.cli(1, "cluster upgrade status").contains("No upgrade"));
}

#[tokio::test(flavor = "multi_thread")]
async fn restarts_all_upgraded_replicas_again_if_one_crashes() {
    let mut hosts = Hosts { crashes_at: Some(1), ..Hosts::start().await };
    let command = hosts.begin(&hosts.cluster.dir().join("release").to_string_lossy()).await;
    hosts.serve_until(|hosts| hosts.progress()["phase"] == "rolled-back").await;
    let output = command.wait_with_output().unwrap();
    assert!(
        !output.status.success() && String::from_utf8_lossy(&output.stdout).contains("kept crashing"),
        "{output:?}"
    );
    let (first, second) = (hosts.restarts[0].0, hosts.restarts[1].0);
    assert_eq!(hosts.restarts, [(first, Action::Install), (second, Action::Install), (first, Action::RollBack)]);
    hosts.cluster.status_contains(1, "kept crashing", true).await;
    hosts.cluster.cli(2, "cluster upgrade cancel");
    hosts.cluster.status_contains(1, "kept crashing", false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarts_continue_after_a_closed_terminal_and_a_power_failure() {
    let mut hosts = Hosts::start().await;
    hosts.cluster.cli(1, "settings set outbound.allowed_networks 127.0.0.1/32");
    let release = format!("{}/release", serve_releases(hosts.cluster.dir().into()).await);
    let mut command = hosts.begin(&release).await;
    command.kill().unwrap();
    command.wait().unwrap();
    hosts.serve_until(|hosts| hosts.restarts.len() == 1).await;
    (1..=3).for_each(|id| hosts.cluster.kill(id));
    (1..=3).for_each(|id| hosts.cluster.start_replica(id));
    hosts.cluster.healthy().await;
    hosts.serve_until(|hosts| hosts.progress()["phase"] == "finished").await;

    assert!(hosts.progress()["backup"].is_string());
    assert_eq!(hosts.restarts.len(), 3);
    assert!((1..=3).all(|id| hosts.installer(id).status().unwrap().unwrap().phase == Phase::Finished));
    assert!(hosts.cluster.cli(2, &format!("cluster upgrade start {release}")).contains("is finished"));
    let audit = hosts.cluster.cli(1, "audit list");
    assert_eq!([audit.matches("upgrade.start").count(), audit.matches("upgrade.finish").count()], [1, 1]);
}
