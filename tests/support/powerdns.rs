//! Runs PowerDNS as the name server for `example.com`, with its HTTP API.

use super::{Loopback, Process, dig, eventually};
use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

pub const TOKEN: &str = "only-for-these-tests";
const SCHEMA: &str = "/usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql";

pub struct PowerDns {
    pub address: SocketAddr,
    pub process: Process,
    _dir: TempDir,
}

impl PowerDns {
    pub async fn start() -> Self {
        Self::start_at((Loopback::new().address(53), 8053).into()).await
    }

    /// Serves DNS at this address, and the API on port 8081 of the same host.
    pub async fn start_at(address: SocketAddr) -> Self {
        Self::start_through(Command::new("env"), address).await
    }

    /// Like [`Self::start_at`], through a command that runs its arguments, such as `nsenter`.
    pub async fn start_through(runner: Command, address: SocketAddr) -> Self {
        Self::run(runner, address, "NATIVE", &[], "").await
    }

    /// Starts a primary server whose zone has no `SOA-EDIT-API`, like one from `pdnsutil`. Each record has a name, a
    /// type and a value, and gets a TTL of an hour.
    pub async fn start_primary(runner: Command, address: SocketAddr, records: &[[&str; 3]], secondary: &str) -> Self {
        Self::run(runner, address, "MASTER", records, secondary).await
    }

    async fn run(mut runner: Command, address: SocketAddr, kind: &str, records: &[[&str; 3]], secondary: &str) -> Self {
        let dir = tempfile::tempdir().expect("a directory");
        let (path, ip) = (dir.path().display(), address.ip());
        let soa = ["example.com", "SOA", "ns.example.com hostmaster.example.com 1 3600 60 3600 1"];
        let mut zone = format!("INSERT INTO domains(id, name, type) VALUES (1, 'example.com', '{kind}');");
        for [name, kind, value] in [soa].iter().chain(records) {
            zone += &format!(
                "INSERT INTO records(domain_id, name, type, content, ttl) VALUES (1, '{name}', '{kind}', '{value}', 3600);"
            );
        }
        let schema = std::fs::read_to_string(SCHEMA).expect("pdns-backend-sqlite3 is installed");
        rusqlite::Connection::open(dir.path().join("db")).and_then(|db| db.execute_batch(&(schema + &zone))).unwrap();
        let flags = format!(
            "--no-config --socket-dir={path} --launch=gsqlite3 --gsqlite3-database={path}/db --local-address={address} \
             --api --api-key={TOKEN} --webserver-address={ip} --webserver-allow-from=127.0.0.0/8,10.0.0.0/8,192.168.1.0/24 \
             --primary --also-notify={secondary} --allow-axfr-ips=192.168.1.0/24 --security-poll-suffix="
        );
        let process =
            Process::start(runner.arg("/usr/sbin/pdns_server").args(flags.split(' ')), &dir.path().join("log"));
        eventually("PowerDNS starts", Duration::from_secs(30), || process.output().contains("ready to distribute"))
            .await;
        Self { address, process, _dir: dir }
    }

    pub fn url(&self) -> String {
        format!("http://{}:8081", self.address.ip())
    }

    /// Returns the sorted values of a name's records.
    pub fn records(&self, name: &str, kind: &str) -> Vec<String> {
        let output = dig(self.address, name, kind);
        let mut values: Vec<_> = output
            .lines()
            .filter(|line| line.starts_with(name))
            .filter_map(|line| line.split_whitespace().last())
            .map(String::from)
            .collect();
        values.sort();
        values
    }
}
