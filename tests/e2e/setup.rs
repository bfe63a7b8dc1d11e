//! Creating a cluster and replacing a failed replica with `setup`, `cluster invite` and `join`.

use crate::support::{Loopback, Network, Process, Replica, Tailscaled, eventually, eventually_some, without_settings};
use serde_json::Value;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::time::Duration;
use tempfile::TempDir;

/// How long a machine may take to become a replica.
pub const JOIN_TIMEOUT: Duration = Duration::from_secs(90);

/// Machines, each with its own directory and address.
pub struct Machines {
    /// Additional variables for every command.
    pub environment: Vec<(&'static str, String)>,
    /// Without a network, the addresses are on loopback.
    network: Option<Network>,
    loopback: Loopback,
    dir: TempDir,
}

impl Machines {
    pub async fn new() -> Machines {
        let dir = tempfile::Builder::new().prefix("quorumscale-").tempdir().expect("a directory");
        Machines { environment: Vec::new(), network: None, loopback: Loopback::new(), dir }
    }

    /// Returns machines in network namespaces on one bridge.
    pub async fn on_a_subnet() -> Machines {
        Machines { network: Some(Network::require()), ..Machines::new().await }
    }

    pub fn dir(&self, machine: u64) -> PathBuf {
        self.dir.path().join(machine.to_string())
    }

    pub fn address(&self, machine: u64) -> Ipv4Addr {
        self.network.as_ref().map_or(self.loopback.address(machine), |network| network.peer_address(machine))
    }

    pub fn url(&self, machine: u64) -> String {
        format!("http://{}:8080", self.address(machine))
    }

    /// Returns the path of a file that outlives the machines, and writes `text` to it.
    pub fn file(&self, name: &str, text: Option<&str>) -> String {
        let path = self.dir.path().join(name);
        if let Some(text) = text {
            std::fs::write(&path, text).expect("a file");
        }
        path.display().to_string()
    }

    fn network(&self, machine: u64) -> &Network {
        let network = self.network.as_ref().expect("machines on a subnet");
        network.attach(machine).expect("a namespace");
        network
    }

    /// Starts a stock client on the subnet.
    pub async fn client(&self, machine: u64) -> Tailscaled {
        Tailscaled::start_in_namespace(self.network(machine), machine, None).await
    }

    pub fn has_address(&self, machine: u64, address: Ipv4Addr) -> bool {
        let output = self.network(machine).command(machine).args(["ip", "address"]).output().expect("ip runs");
        String::from_utf8_lossy(&output.stdout).contains(&format!(" {address}/"))
    }

    /// Returns a command that runs the binary on this machine with these arguments.
    fn command(&self, machine: u64, line: &str) -> Command {
        std::fs::create_dir_all(self.dir(machine)).expect("a directory");
        let mut command = Replica::command(&self.dir(machine));
        if self.network.is_some() {
            let program = command.get_program().to_owned();
            command = self.network(machine).command(machine);
            without_settings(command.arg(program).current_dir(self.dir(machine)));
        }
        command.args(line.split_whitespace()).arg("-c").arg(self.dir(machine).join("config.yaml"));
        command.env("HEADSCALE_CLI_TIMEOUT", "30s").env_remove("AWS_SESSION_TOKEN").envs(self.environment.clone());
        command
    }

    /// Starts `setup` or `join`, which keeps running as the server.
    fn start(&self, machine: u64, line: &str) -> Process {
        let mut command = self.command(machine, line);
        command.args(["--address", &self.address(machine).to_string()]);
        Process::start(&mut command, &self.dir(machine).join("log"))
    }

    /// Starts `setup` or `join`, and waits until its output contains `shown`.
    pub async fn set_up(&self, machine: u64, line: &str, shown: &str) -> Process {
        let mut process = self.start(machine, line);
        eventually(&format!("{line:?} shows {shown:?}"), JOIN_TIMEOUT, || {
            let output = process.output();
            assert!(process.exit_status().is_none(), "{line:?} exited instead of serving: {output}");
            output.contains(shown)
        })
        .await;
        process
    }

    fn run(&self, machine: u64, line: &str) -> Output {
        self.command(machine, line).output().expect("the program runs")
    }

    #[track_caller]
    pub fn ok(&self, machine: u64, line: &str) -> String {
        let output = self.run(machine, line);
        assert!(output.status.success(), "{line:?} on machine {machine}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    /// Runs a command that must fail, and returns its stderr.
    #[track_caller]
    pub fn fails(&self, machine: u64, line: &str) -> String {
        let output = self.run(machine, line);
        assert_eq!(output.status.code(), Some(1), "{line:?} should fail on machine {machine}: {output:?}");
        String::from_utf8_lossy(&output.stderr).into_owned()
    }

    /// Creates an invitation and returns the join command, without the program name.
    #[track_caller]
    pub fn invite(&self, machine: u64) -> String {
        let line = self.ok(machine, "cluster invite");
        line.strip_prefix("quorumscale ").unwrap_or_else(|| panic!("expected a join command, got: {line}")).to_owned()
    }

    /// Returns `cluster status`, or null if the server does not respond.
    pub fn status(&self, machine: u64) -> Value {
        serde_json::from_slice(&self.run(machine, "cluster status -o json").stdout).unwrap_or_default()
    }

    /// Returns the healthy voters.
    fn voters(&self, machine: u64) -> Vec<u64> {
        let members = self.status(machine)["members"].as_array().cloned().unwrap_or_default();
        let votes = |member: &&Value| member["role"] != "learner" && member["healthy"] == true;
        members.iter().filter(votes).filter_map(|member| member["id"].as_u64()).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn setup_join_and_replace_a_replica() {
    let machines = Machines::new().await;
    let next = format!("sudo tailscale up --login-server {}", machines.url(1));
    let mut first = machines.set_up(1, "setup", &next).await;
    let suggested = format!("quorumscale -c {} users invite NAME", machines.dir(1).join("config.yaml").display());
    assert!(first.output().contains(&suggested), "{}", first.output());
    assert!(!first.output().contains("Single point of failure"), "{}", first.output());
    let join = machines.invite(1);
    let _second = machines.set_up(2, &join, "Replica 2 is one of 2 voters").await;
    let spent = machines.fails(3, &format!("{join} --address {}", machines.address(3)));
    assert!(spent.contains("was already used by replica 2") && spent.contains("cluster invite"), "{spent}");
    let _third = machines.set_up(3, &machines.invite(2), "the cluster tolerates 1 failure").await;

    machines.ok(2, "users create alice");
    let key = machines.ok(3, "preauthkeys create --user 1");
    let client = Tailscaled::start().await;
    client.up(&machines.url(3), &["--hostname=desk", &format!("--authkey={key}")]).expect("a stock client joins");

    first.kill();
    std::fs::remove_dir_all(machines.dir(1).join("data")).expect("the data can be removed");
    let lost = machines.fails(1, "serve");
    assert!(lost.contains("replica 1 has lost its data") && lost.contains("cluster invite"), "{lost}");
    machines.ok(2, "users create bob");
    assert!(machines.ok(3, "nodes list").contains("desk"), "the cluster should still serve requests");

    // Replacing a replica uses the same two commands.
    eventually("replica 1 is reported as unhealthy", JOIN_TIMEOUT, || machines.voters(2) == [2, 3]).await;
    let output = machines.run(2, "cluster invite");
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(stderr.contains("Replica 1 is unreachable, so the new replica will replace it"), "{stderr}");
    let line = String::from_utf8_lossy(&output.stdout).replacen("quorumscale ", "", 1);
    let fourth = machines.set_up(4, &line, "Replica 4 is one of").await;
    for reported in ["Replica 1 was replaced", "is one of 3 voters; the cluster tolerates 1 failure"] {
        assert!(fourth.output().contains(reported), "{}", fourth.output());
    }
    assert_eq!(machines.voters(4), [2, 3, 4]);
    assert!(machines.ok(4, "users list").contains("bob"), "the new replica is missing data");
    assert!(machines.ok(4, "audit list").contains("invitation.accept"), "the join should be audited");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn reinstalled_server_joins_at_its_old_address() {
    let machines = Machines::on_a_subnet().await;
    let _first = machines.set_up(1, "setup", "sudo tailscale up").await;
    let _second = machines.set_up(2, &machines.invite(1), "Replica 2 is one of 2 voters").await;
    drop(machines.set_up(3, &machines.invite(1), "the cluster tolerates 1 failure").await);
    std::fs::remove_dir_all(machines.dir(3)).expect("the files can be removed");

    // The machine detects its address, which still belongs to replica 3.
    let _third = Process::start(&mut machines.command(3, &machines.invite(1)), &machines.dir(3).join("log"));
    eventually("replica 4 has joined", JOIN_TIMEOUT, || machines.voters(1) == [1, 2, 4]).await;
    assert_eq!(machines.status(1)["removed"], serde_json::json!([3]));
}

#[tokio::test(flavor = "multi_thread")]
async fn join_errors_suggest_a_fix() {
    let machines = Machines::new().await;
    let address = |n: u64| machines.address(n);
    let join_at = |machine: u64, line: &str| machines.fails(machine, &format!("{line} --address {}", address(machine)));
    let mut first = machines.set_up(1, "setup", "sudo tailscale up").await;

    let again = machines.fails(1, &format!("setup --address {}", address(1)));
    assert!(again.contains("is already set up") && again.contains("--force"), "{again}");
    assert!(again.contains("config.yaml (configuration)") && again.contains(" (data)"), "{again}");

    let line = machines.invite(1);
    let cut = join_at(2, &line[..line.len() - 3]);
    assert!(cut.contains("the token is incomplete or invalid"), "{cut}");
    let same = machines.fails(2, &format!("{line} --address {}", address(1)));
    assert!(same.contains("the port is in use") && same.contains("already in a cluster"), "{same}");
    let occupied = join_at(1, &line);
    assert!(occupied.contains("is already set up"), "{occupied}");

    let mut late = machines.command(2, &format!("{line} --address {}", address(2)));
    let library = shifted_clock(&machines);
    let output = late.env("LD_PRELOAD", library).env("SHIFTED_CLOCK", "-3600").output().expect("the binary runs");
    let late = String::from_utf8_lossy(&output.stderr);
    assert!(late.contains("s behind the cluster's: correct it"), "{late}");

    let invitations: Value = serde_json::from_str(&machines.ok(1, "cluster invitations -o json")).expect("a list");
    let id = invitations[0]["id"].as_str().expect("one invitation");
    machines.ok(1, &format!("cluster revoke-invitation {id}"));
    let revoked = join_at(2, &line);
    assert!(revoked.contains("has no open invitation") && revoked.contains("cluster invite"), "{revoked}");

    let line = machines.invite(1);
    first.kill();
    let closed = join_at(2, &line);
    assert!(closed.contains("refuses connections: start the server there, or open port 7946/tcp"), "{closed}");
    assert!(!machines.dir(2).join("config.yaml").exists(), "a failed join should write nothing");
}

#[tokio::test(flavor = "multi_thread")]
async fn setup_force_keeps_data() {
    let machines = Machines::new().await;
    let mut server = machines.set_up(1, "setup", "sudo tailscale up").await;
    machines.ok(1, "users create alice");
    server.kill();
    let config = machines.dir(1).join("config.yaml");
    let before = std::fs::read_to_string(&config).expect("a configuration");
    let url = format!("http://{}:8081", machines.address(1));
    let _server =
        machines.set_up(1, &format!("setup --force --server-url {url}"), &format!("is running at {url}")).await;
    assert!(machines.ok(1, "users list").contains("alice"));
    let kept =
        std::fs::read_to_string(config.with_extension("yaml.before")).expect("a backup of the old configuration");
    assert_eq!(kept, before);

    // The generated file is an ordinary configuration file.
    let healthy = eventually_some("the server is healthy", JOIN_TIMEOUT, || {
        machines.run(1, "health").status.success().then_some(true)
    });
    assert!(healthy.await);
    assert_eq!(machines.ok(1, "configtest"), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_keeps_the_url_and_certificate_from_the_files() {
    let machines = Machines::new().await;
    let (address, config) = (machines.address(1), machines.dir(1).join("config.yaml"));
    let created = rcgen::generate_simple_self_signed([address.to_string()]).expect("a certificate");
    let cert = machines.file("cert.pem", Some(&created.cert.pem()));
    let key = machines.file("key.pem", Some(&created.signing_key.serialize_pem()));
    let read = |extension: &str| std::fs::read_to_string(config.with_extension(extension)).expect("a configuration");

    // This cluster has had its URL and its certificate only in a file.
    machines.set_up(1, "setup", "sudo tailscale up").await.kill();
    std::fs::remove_dir_all(machines.dir(1).join("data")).expect("the data can be removed");
    let own = read("yaml").replace("http://", "https://").replace("initial_state: existing", "initial_state: new")
        + &format!("tls_cert_path: {cert}\ntls_key_path: {key}\n");
    std::fs::write(&config, &own).expect("an edit");
    let mut old = Process::start(&mut machines.command(1, "serve"), &machines.dir(1).join("log"));
    let backup_key = machines.file("backup.key", Some(&"07".repeat(32)));
    let source = format!("{} --key-file {backup_key}", machines.file("backup", None));
    eventually("a backup has the replica's report", JOIN_TIMEOUT, || {
        machines.run(1, &format!("backup save {source}")).status.success()
            && machines.ok(1, &format!("backup inspect {source}")).contains("replica_access")
    })
    .await;
    old.kill();

    let restore = format!("setup --restore {source} --force");
    let serves_own_certificate = async |line: &str| {
        let mut server = machines.set_up(1, line, &format!("will reconnect at https://{address}:8080")).await;
        eventually("the restored server is ready", JOIN_TIMEOUT, || machines.voters(1) == [1]).await;
        let served =
            crate::support::https_get((address, 8080), &address.to_string(), &created.cert.pem(), "/livez").await;
        assert_eq!(served.expect("a response").1, *created.cert.der());
        server.kill();
    };
    serves_own_certificate(&restore).await;
    let generated = read("yaml");
    // A data directory that is moved aside is named after the second.
    tokio::time::sleep(Duration::from_secs(1)).await;
    serves_own_certificate(&restore).await;
    assert_eq!([read("yaml.before"), read("yaml.before-2")], [own, generated]);

    std::fs::remove_dir_all(machines.dir(1)).expect("the machine can be wiped");
    let refused = machines.fails(1, &format!("{restore} --address {address}"));
    assert!(refused.contains("add --tls-cert FILE") && !config.exists(), "{refused}");
    serves_own_certificate(&format!("{restore} --tls-cert {cert} --tls-key {key}")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_share_the_url_of_a_load_balancer() {
    let machines = Machines::new().await;
    let (url, config) = (machines.url(50), |machine| machines.dir(machine).join("config.yaml"));
    let setup = format!("setup --load-balancer --server-url {url}");
    let mut first = machines.set_up(1, &setup, &format!("The server is running at {url}")).await;
    assert!(!first.output().contains("Single point of failure"), "{}", first.output());
    machines.ok(1, "settings set devices.approval true");

    first.kill();
    let text = std::fs::read_to_string(config(1)).expect("a configuration");
    std::fs::write(config(1), text + "dns: {search_domains: [corp.example]}\n").expect("an edit");
    let _first = Process::start(&mut machines.command(1, "serve"), &machines.dir(1).join("log"));
    eventually("replica 1 is back", JOIN_TIMEOUT, || machines.voters(1) == [1]).await;
    let second = machines.set_up(2, &machines.invite(1), "is one of 2 voters").await;
    let output = second.output();
    assert!(
        output.contains("configuration file: dns.search_domains.") && output.contains("settings import"),
        "{output}"
    );
    let text = std::fs::read_to_string(config(2)).expect("a configuration");
    assert!(text.contains(&format!("server_url: {url}")) && !text.contains("approval"), "{text}");
    assert!(machines.ok(2, "settings get cluster.load_balancer").contains("true"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn setup_rejects_unusable_virtual_ip() {
    let machines = Machines::on_a_subnet().await;
    machines.network(2);
    for (virtual_ip, error) in [
        ("172.31.255.1".parse().expect("an address"), "subnet of 172.31.255.1"),
        (machines.address(1), "the machine's own address"),
        (machines.address(255), "broadcast address"),
        (machines.address(2), "another host already uses"),
    ] {
        let printed = machines.fails(1, &format!("setup --address {} --virtual-ip {virtual_ip}", machines.address(1)));
        assert!(printed.contains(error), "{virtual_ip}: {printed}");
    }
    assert_eq!(
        std::fs::read_dir(machines.dir(1)).expect("a directory").count(),
        0,
        "a failed setup should write nothing"
    );
}

/// Builds a preload library that shifts a program's clock by `SHIFTED_CLOCK` seconds.
fn shifted_clock(machines: &Machines) -> PathBuf {
    const SOURCE: &str = r#"
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    const char *shift = getenv("SHIFTED_CLOCK");
    if (result == 0 && clock == CLOCK_REALTIME && shift) time->tv_sec += atol(shift);
    return result;
}
"#;
    let (source, library) = (machines.dir.path().join("clock.c"), machines.dir.path().join("clock.so"));
    std::fs::write(&source, SOURCE).expect("a file");
    let output = Command::new("cc").args(["-shared", "-fPIC", "-o"]).arg(&library).arg(&source).output();
    let output = output.expect("cc is installed");
    assert!(output.status.success(), "cc failed: {}", String::from_utf8_lossy(&output.stderr));
    library
}

#[tokio::test(flavor = "multi_thread")]
async fn setup_reports_a_failed_certificate_order() {
    let mut machines = Machines::new().await;
    let address = machines.address(1);
    machines.environment = vec![
        ("QUORUMSCALE_ACME_URL", format!("https://{address}:1/directory")),
        ("QUORUMSCALE_TLS_LETSENCRYPT_LISTEN", format!("{address}:8081")),
    ];
    let server =
        machines.set_up(1, "setup --server-url https://vpn.example.com:8080", "is set up and keeps trying").await;
    let printed = server.output();
    assert!(printed.contains("because there is no certificate") && !printed.contains("is running at"), "{printed}");
}
