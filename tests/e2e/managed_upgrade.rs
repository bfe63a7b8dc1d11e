//! `cluster upgrade start`, with real replicas and the real installer. The test stands in for systemd.
//!
//! Each host has a directory tree with a file in place of the binary, and every restart runs the binary under test.

use crate::console::{PAGE_TIMEOUT, signed_in};
use crate::support::{Cluster, Settings, eventually};
use axum::extract::Path as UrlPath;
use axum::http::StatusCode;
use axum::response::Redirect;
use axum::routing::get;
use quorumscale_release::testing::Publisher;
use quorumscale_release::{Error, Host, Installer, Phase, Platform, SIGNATURE, Version, run_unit_on};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::mpsc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

const VERSION: &str = env!("CARGO_PKG_VERSION");
const TIMEOUT: Duration = Duration::from_secs(150);
const PINNED: u8 = 1;
const PROGRAM: &str = "usr/bin/quorumscale";
const OLD: &[u8] = b"old";

/// Asks the test to restart a replica. The response is true if the replica keeps crashing.
type Restart = (u64, mpsc::Sender<bool>);

/// A host as the installer sees it. Its clock runs ten times as fast.
struct Machine {
    id: u64,
    supervisor: mpsc::Sender<Restart>,
    is_crashing: bool,
    crashes: u64,
    seconds: u64,
}

impl Host for Machine {
    fn installed_version(&mut self) -> Result<Version, Error> {
        Ok(VERSION.parse().unwrap())
    }

    fn unpack(&mut self, package: &Path, _: Platform, directory: &Path) -> Result<(), Error> {
        write_program(directory, &std::fs::read(package).unwrap());
        Ok(())
    }

    fn register(&mut self, _: &Path) -> Result<(), Error> {
        unreachable!("the hosts have no dpkg")
    }

    fn restart(&mut self) {
        let (sender, receiver) = mpsc::channel();
        self.supervisor.send((self.id, sender)).unwrap();
        (self.is_crashing, self.crashes) = (receiver.recv().unwrap(), 0);
    }

    fn automatic_restarts(&mut self) -> Option<u64> {
        Some(self.crashes)
    }

    fn is_healthy(&mut self) -> bool {
        !self.is_crashing
    }

    fn uptime(&self) -> Duration {
        Duration::from_secs(self.seconds)
    }

    fn pause(&mut self) {
        thread::sleep(Duration::from_millis(100));
        self.seconds += 1;
        self.crashes += u64::from(self.is_crashing);
    }
}

fn write_program(root: &Path, contents: &[u8]) {
    ["usr/bin", "usr/lib/quorumscale"].iter().for_each(|it| std::fs::create_dir_all(root.join(it)).unwrap());
    std::fs::write(root.join(PROGRAM), contents).unwrap();
}

struct Hosts {
    cluster: Cluster,
    units: BTreeMap<u64, JoinHandle<()>>,
    supervisor: (mpsc::Sender<Restart>, mpsc::Receiver<Restart>),
    /// Each restarted replica, and whether it had the new release.
    restarts: Vec<(u64, bool)>,
    /// The position in `restarts` at which the release fails to start.
    crashes_at: Option<usize>,
}

impl Hosts {
    async fn start() -> Self {
        // The path is relative to each replica's working directory.
        let environment = vec![("STATE_DIRECTORY".into(), "host/var/lib/quorumscale-upgrade".into())];
        let cluster = Cluster::start_with(3, Settings { environment, ..Settings::default() }).await;
        for root in (1..=3).map(|id| cluster.replica_dir(id).join("host")) {
            Publisher::new(PINNED).pin(&root);
            write_program(&root, OLD);
        }
        let (units, supervisor) = (BTreeMap::new(), mpsc::channel());
        let hosts = Self { cluster, units, supervisor, restarts: Vec::new(), crashes_at: None };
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
            (1..=3).for_each(|id| self.start_unit_on_request(id));
            if let Ok((id, response)) = self.supervisor.1.try_recv() {
                response.send(self.restart(id).await).unwrap();
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    fn start_unit_on_request(&mut self, id: u64) {
        let installer = self.installer(id);
        let is_running = self.units.get(&id).is_some_and(|unit| !unit.is_finished());
        if !is_running && installer.staging_dir().join("request.json").exists() {
            let supervisor = self.supervisor.0.clone();
            let mut machine = Machine { id, supervisor, is_crashing: false, crashes: 0, seconds: 0 };
            self.units.insert(id, thread::spawn(move || run_unit_on(&installer, &mut machine).unwrap()));
        }
    }

    /// Restarts a replica, and writes while it is down. Returns true if it crashes instead of starting.
    async fn restart(&mut self, id: u64) -> bool {
        let crashes = self.crashes_at == Some(self.restarts.len());
        let program = std::fs::read(self.cluster.replica_dir(id).join("host").join(PROGRAM)).unwrap();
        self.restarts.push((id, program != OLD));
        if self.cluster.is_running(id) {
            self.cluster.stop(id).await;
        }
        self.cluster.create_user(id % 3 + 1, &format!("user{}", self.restarts.len()));
        if !crashes {
            self.cluster.start_replica(id);
            self.cluster.healthy().await;
        }
        crashes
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
    let units = cluster.replica_dir(3).join("host/etc/systemd/system");
    std::fs::create_dir_all(&units).unwrap();
    std::os::unix::fs::symlink("/dev/null", units.join("quorumscale-install.path")).unwrap();
    cluster.refuses(1, &format!("cluster upgrade start {url}/release"), "replica 3: only root may upgrade");
    assert!(cluster.cli(1, "cluster upgrade status").contains("No upgrade"));
}

#[tokio::test(flavor = "multi_thread")]
async fn status_shows_another_replicas_dpkg_failure_until_it_is_fixed() {
    let hosts = Hosts::start().await;
    let failure = hosts.installer(2).status_path().with_file_name("dpkg-failure.json");
    std::fs::write(&failure, r#""dpkg failed: it is locked""#).unwrap();
    hosts.cluster.status_contains(1, "replica 2: dpkg has not recorded", true).await;
    std::fs::remove_file(failure).unwrap();
    hosts.cluster.status_contains(1, "dpkg", false).await;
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
    assert_eq!(hosts.restarts, [(first, true), (second, true), (second, false), (first, false)]);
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

#[tokio::test(flavor = "multi_thread")]
async fn console_starts_cancels_and_finishes_an_upgrade() {
    const SUBMIT: &str = "dialog[open] button.main";
    let mut hosts = Hosts::start().await;
    hosts.publish("foreign", 2, VERSION);
    hosts.cluster.cli(1, "settings set outbound.allowed_networks 127.0.0.1/32");
    let url = serve_releases(hosts.cluster.dir().into()).await;
    let browser = signed_in(&hosts.cluster, 1, "admin").await;
    let start = async || {
        browser.fill("#field-url", &format!("{url}/release")).await;
        // The form stays open until every replica has passed its first join check.
        let submit = format!("document.querySelector('{SUBMIT}:not([aria-busy])')?.click()");
        browser.until(&format!("({submit}, !document.querySelector('dialog[open] form'))"), PAGE_TIMEOUT).await;
        browser.shows("Upgrade in progress", PAGE_TIMEOUT).await;
    };
    browser.press("Cluster").await;
    browser.press("Start an upgrade").await;
    browser.fill("#field-url", &format!("{url}/foreign")).await;
    browser.click(SUBMIT).await;
    browser.shows("is not signed with a pinned key", PAGE_TIMEOUT).await;

    // No installer runs yet, so the upgrade stays at its first replica.
    start().await;
    browser.shows(&format!("Installing {VERSION} on replica"), TIMEOUT).await;
    browser.press("Roll back").await;
    browser.click(SUBMIT).await;
    browser.shows("Abandon rollback", PAGE_TIMEOUT).await;
    hosts.serve_until(|hosts| hosts.progress()["phase"] == "rolled-back").await;
    browser.reload().await;
    browser.shows("was rolled back", PAGE_TIMEOUT).await;

    browser.press("Start an upgrade").await;
    start().await;
    hosts.serve_until(|hosts| hosts.progress()["phase"] == "waiting").await;
    browser.reload().await;
    browser.shows("and can still go back", PAGE_TIMEOUT).await;
    browser.press("Finish now").await;
    browser.click(SUBMIT).await;
    browser.shows(&format!("The upgrade to {VERSION} is finished"), PAGE_TIMEOUT).await;
}
