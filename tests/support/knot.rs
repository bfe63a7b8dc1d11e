//! Runs Knot DNS as the name server for `example.com`, and sends queries with `kdig`.

use super::process::Process;
use super::wait::eventually;
use std::net::{IpAddr, SocketAddr};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

/// The secret of the TSIG key `updates`, which is allowed to update the zone.
pub const TSIG_SECRET: &str = "b25seSBmb3IgdGhlIHRlc3RzIG9mIHVwZGF0ZXM=";

pub struct Knot {
    _process: Process,
    _dir: TempDir,
}

impl Knot {
    /// Starts the server with these lines in its zone file. `launcher` runs the program that is appended to it.
    pub async fn start(launcher: Command, address: SocketAddr, records: &str) -> Knot {
        Self::start_zone(launcher, address, "example.com", records).await
    }

    /// Like [`Self::start`], for another zone.
    pub async fn start_zone(launcher: Command, address: SocketAddr, zone: &str, records: &str) -> Knot {
        let file = format!("$TTL 1\n@ SOA ns hostmaster 1 60 60 60 1\n@ NS ns\nns A {}\n{records}\n", address.ip());
        let config = format!(
            "key:\n  - id: updates\n    algorithm: hmac-sha256\n    secret: {TSIG_SECRET}\n\
             acl:\n  - id: updates\n    key: updates\n    action: update\n\
             zone:\n  - domain: {zone}\n    file: zone\n    acl: updates\n"
        );
        Self::run(launcher, address, &config, Some(file), "loaded, serial").await
    }

    /// Starts a secondary server, which transfers the zone from port 53 of `primary`.
    pub async fn start_secondary(launcher: Command, address: SocketAddr, primary: IpAddr) -> Knot {
        let config = format!(
            "remote:\n  - id: primary\n    address: {primary}\n\
             acl:\n  - id: primary\n    address: {primary}\n    action: notify\n\
             zone:\n  - domain: example.com\n    master: primary\n    acl: primary\n"
        );
        Self::run(launcher, address, &config, None, "zone updated").await
    }

    async fn run(mut launcher: Command, address: SocketAddr, config: &str, zone: Option<String>, ready: &str) -> Knot {
        let dir = tempfile::tempdir().expect("a directory");
        let (path, ip, port) = (dir.path().display(), address.ip(), address.port());
        let config = format!(
            "server:\n  listen: {ip}@{port}\n  rundir: {path}\nlog:\n  - target: stderr\n    any: info\n\
             database:\n  storage: {path}\ntemplate:\n  - id: default\n    storage: {path}\n{config}"
        );
        std::fs::write(dir.path().join("knot.conf"), config).expect("a file");
        if let Some(zone) = zone {
            std::fs::write(dir.path().join("zone"), zone).expect("a file");
        }
        let process = Process::start(
            launcher.args(["/usr/sbin/knotd", "-c", &format!("{path}/knot.conf")]),
            &dir.path().join("log"),
        );
        let is_ready = || ["server started", ready].iter().all(|line| process.output().contains(line));
        eventually("knotd serves its zone", Duration::from_secs(30), is_ready).await;
        Knot { _process: process, _dir: dir }
    }
}

/// Returns the output of `kdig` for a query.
pub fn dig(server: SocketAddr, name: &str, kind: &str) -> String {
    let arguments = [&format!("@{}", server.ip()), "-p", &server.port().to_string(), name, kind];
    String::from_utf8_lossy(&Command::new("kdig").args(arguments).output().expect("kdig runs").stdout).into()
}
