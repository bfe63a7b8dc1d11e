//! A third-party ACME CA: Debian's `pebble` and its name server, `pebble-challtestsrv`.

use super::http::request;
use super::process::Process;
use super::tls::https_get;
use super::wait::eventually;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;
use tempfile::TempDir;

/// Both usually start within a second.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// The ports on which the CA validates challenges. Ports 80 and 443 would require root.
pub const HTTP_PORT: u16 = 5002;
pub const TLS_PORT: u16 = 8080;

pub struct Pebble {
    /// The address of the CA and its name server. Nothing responds to challenges on this address.
    pub address: Ipv4Addr,
    dir: TempDir,
    ca: Process,
    names: Process,
}

impl Pebble {
    /// Starts a CA that issues certificates valid for `lifetime`. Every name resolves to the CA's address until
    /// [`Pebble::set_addresses`] changes it.
    pub async fn start(lifetime: Duration) -> Pebble {
        Self::start_with(lifetime, None, None).await
    }

    /// Starts a CA that uses this resolver.
    pub async fn with_resolver(name_server: SocketAddr) -> Pebble {
        Self::start_with(Duration::from_secs(24 * 3600), None, Some(name_server)).await
    }

    /// Starts a CA that requires external account binding with this key ID and base64url-encoded key.
    pub async fn with_external_account(key_id: &str, hmac_key: &str) -> Pebble {
        Self::start_with(Duration::from_secs(24 * 3600), Some((key_id, hmac_key)), None).await
    }

    async fn start_with(
        lifetime: Duration,
        external_account: Option<(&str, &str)>,
        name_server: Option<SocketAddr>,
    ) -> Pebble {
        // Successive addresses, because a test may run many of these.
        static NEXT: LazyLock<AtomicU16> = LazyLock::new(|| AtomicU16::new(rand::random_range(256..60_000)));
        let [a, b] = NEXT.fetch_add(1, Ordering::Relaxed).to_be_bytes();
        let address = Ipv4Addr::new(127, a, b, 250);
        let dir = tempfile::Builder::new().prefix("quorumscale-pebble-").tempdir().expect("a directory");
        let certified = rcgen::generate_simple_self_signed([address.to_string()]).expect("a certificate");
        let write = |name: &str, text: String| std::fs::write(dir.path().join(name), text).expect("a file");
        write("cert.pem", certified.cert.pem());
        write("key.pem", certified.signing_key.serialize_pem());
        let config = serde_json::json!({"pebble": {
            "listenAddress": format!("{address}:14000"),
            "managementListenAddress": format!("{address}:15000"),
            "certificate": dir.path().join("cert.pem"),
            "privateKey": dir.path().join("key.pem"),
            "httpPort": HTTP_PORT,
            "tlsPort": TLS_PORT,
            "certificateValidityPeriod": lifetime.as_secs(),
            "profiles": {"default": {"validityPeriod": lifetime.as_secs()}, "shortlived": {"validityPeriod": 6 * 86400}},
            "externalAccountBindingRequired": external_account.is_some(),
            "externalAccountMACKeys": BTreeMap::from_iter(external_account),
        }});
        write("config.json", config.to_string());

        let mut names = Command::new("pebble-challtestsrv");
        names.args(["-http01", "", "-https01", "", "-tlsalpn01", "", "-defaultIPv6", ""]);
        names.arg("-defaultIPv4").arg(address.to_string());
        names.arg("-dns01").arg(format!("{address}:8053")).arg("-management").arg(format!("{address}:8055"));
        let names = Process::start(&mut names, &dir.path().join("names.log"));
        let mut ca = Command::new("pebble");
        ca.arg("-config").arg(dir.path().join("config.json")).arg("-dnsserver");
        ca.arg(name_server.unwrap_or((address, 8053).into()).to_string());
        // Disable authorization reuse so that every order is validated. Keep deliberate nonce rejections rare, because
        // three in a row abort an attempt.
        ca.env("PEBBLE_VA_NOSLEEP", "1").env("PEBBLE_AUTHZREUSE", "0").env("PEBBLE_WFE_NONCEREJECT", "1");
        let ca = Process::start(&mut ca, &dir.path().join("ca.log"));
        let pebble = Pebble { address, dir, ca, names };
        let ports = [8055, 14000, 15000];
        let is_listening = |port: &u16| std::net::TcpStream::connect((address, *port)).is_ok();
        eventually("pebble and its name server are listening", START_TIMEOUT, || ports.iter().all(is_listening)).await;
        pebble
    }

    /// Returns the directory URL, for `acme_url`.
    pub fn directory(&self) -> String {
        format!("https://{}:14000/dir", self.address)
    }

    /// Returns the CA's root certificate in PEM format.
    pub async fn root(&self) -> String {
        let trusted = std::fs::read_to_string(self.https_certificate()).expect("pebble's certificate is readable");
        let result = https_get((self.address, 15000), &self.address.to_string(), &trusted, "/roots/0").await;
        result.expect("pebble serves its root certificate").0.body
    }

    /// Returns the path of the CA's HTTPS certificate, for `SSL_CERT_FILE` in ACME clients.
    pub fn https_certificate(&self) -> PathBuf {
        self.dir.path().join("cert.pem")
    }

    /// Returns the name server's address as `IP:PORT`.
    pub fn name_server(&self) -> String {
        format!("{}:8053", self.address)
    }

    /// Replaces the A records of a name.
    pub async fn set_addresses(&self, name: &str, addresses: &[Ipv4Addr]) {
        let body = serde_json::json!({ "host": format!("{name}."), "addresses": addresses }).to_string();
        for endpoint in ["clear-a", "add-a"] {
            let reply =
                request("POST", &format!("http://{}:8055/{endpoint}", self.address), &[], body.as_bytes()).await;
            assert_eq!(reply.expect("the name server responds").status, 200);
        }
    }

    /// Returns the number of orders that the CA has received.
    pub fn orders(&self) -> usize {
        self.ca.output().lines().filter(|line| line.contains("orders in the db")).count()
    }
}

impl Drop for Pebble {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let (ca, names) = (self.ca.output(), self.names.output());
            let lines: Vec<_> = ca.lines().chain(names.lines()).collect();
            eprintln!("--- pebble\n{}", lines[lines.len().saturating_sub(40)..].join("\n"));
        }
    }
}
