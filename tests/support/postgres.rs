//! A temporary PostgreSQL server, run from Debian's package.

use super::process::Process;
use super::wait::eventually;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

/// The credentials of the only user, and the default database.
pub const USER: &str = "headscale";
pub const PASSWORD: &str = "sesame";
pub const DATABASE: &str = "postgres";

/// The server usually starts within two seconds.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// The ID of the `nobody` user. PostgreSQL refuses to run as root.
const NOBODY: u32 = 65534;

/// A server that listens on a Unix socket and on [`Self::port`] of localhost, where TLS is optional.
pub struct Postgres {
    pub port: u16,
    process: Process,
    dir: TempDir,
}

impl Postgres {
    pub async fn start() -> Postgres {
        let dir = tempfile::Builder::new().prefix("quorumscale-postgres-").tempdir().expect("a directory");
        std::fs::set_permissions(dir.path(), std::fs::Permissions::from_mode(0o755)).expect("chmod succeeds");
        let data = dir.path().join("data");
        let password = dir.path().join("password");
        std::fs::create_dir(&data).expect("a directory");
        std::fs::write(&password, PASSWORD).expect("a password");
        chown_to_nobody(&data);
        let mut initdb = as_nobody("initdb");
        initdb.arg("-D").arg(&data).args(["-U", USER, "--auth=scram-sha-256", "--no-sync", "--locale=C.UTF-8"]);
        let output =
            initdb.arg(format!("--pwfile={}", password.display())).current_dir(&data).output().expect("initdb runs");
        assert!(output.status.success(), "initdb: {}", String::from_utf8_lossy(&output.stderr));
        write_certificates(dir.path(), &data);

        let port = std::net::TcpListener::bind("127.0.0.1:0").and_then(|l| l.local_addr()).expect("a port").port();
        let mut command = as_nobody("postgres");
        command.current_dir(&data).arg("-D").arg(&data).arg("-k").arg(&data).args(["-h", "localhost", "-F"]);
        command.args(["-p", &port.to_string(), "-c", "ssl=on"]);
        let process = Process::start(&mut command, &dir.path().join("log"));
        let server = Postgres { port, process, dir };
        eventually("PostgreSQL accepts queries", START_TIMEOUT, || server.psql("SELECT 1").is_ok()).await;
        server
    }

    /// Returns the directory that contains the Unix socket.
    pub fn socket(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    /// Returns the path of the CA certificate that signed the server's certificate.
    pub fn ca(&self) -> PathBuf {
        self.dir.path().join("ca.pem")
    }

    /// Runs SQL statements. On failure, returns `psql`'s stderr.
    pub fn psql(&self, statements: &str) -> Result<(), String> {
        let file = self.dir.path().join("statements.sql");
        std::fs::write(&file, statements).expect("a file");
        let mut command = Command::new("psql");
        command.args(["-X", "-q", "-v", "ON_ERROR_STOP=1", "-U", USER, "-d", DATABASE, "-p", &self.port.to_string()]);
        command.arg("-h").arg(self.socket()).arg("-f").arg(&file).env("PGPASSWORD", PASSWORD);
        let output = command.output().expect("psql runs");
        if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).into_owned()) }
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // SIGKILL would leak shared memory.
        self.process.signal("QUIT");
        for _ in 0..50 {
            if self.process.exit_status().is_some() {
                return;
            }
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}

/// Returns a command for a program of the newest installed release. Under root, it runs as `nobody`.
fn as_nobody(program: &str) -> Command {
    let releases = std::fs::read_dir("/usr/lib/postgresql").expect("Debian's postgresql is installed: see tools/check");
    let newest = releases.flatten().map(|entry| entry.path()).max().expect("a release");
    let program = newest.join("bin").join(program);
    if !rustix::process::geteuid().is_root() {
        return Command::new(program);
    }
    let mut command = Command::new("setpriv");
    command.args([format!("--reuid={NOBODY}"), format!("--regid={NOBODY}"), "--clear-groups".into()]).arg(program);
    command
}

fn chown_to_nobody(path: &Path) {
    if rustix::process::geteuid().is_root() {
        chown(path, Some(NOBODY), Some(NOBODY)).expect("chown succeeds");
    }
}

/// Writes a certificate for localhost, signed by a new private CA.
fn write_certificates(dir: &Path, data: &Path) {
    let key = || quorumscale_util::tls::generate_key().expect("a key");
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca = CertifiedIssuer::self_signed(params, key()).expect("a CA");
    let server_key = key();
    let server = CertificateParams::new(["localhost".to_owned()]).expect("a name").signed_by(&server_key, &ca);
    std::fs::write(dir.join("ca.pem"), ca.pem()).expect("a file");
    for (name, text) in
        [("server.crt", server.expect("a certificate").pem()), ("server.key", server_key.serialize_pem())]
    {
        let path = data.join(name);
        std::fs::write(&path, text).expect("a file");
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).expect("chmod succeeds");
        chown_to_nobody(&path);
    }
}
