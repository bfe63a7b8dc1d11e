//! Runs the test in new network, mount and PID namespaces, so that no process, link, rule or mount outlives it, even
//! after SIGKILL. The next run removes any leftover directory or frozen disk.

use crate::support::distance::Distance;
use crate::support::{Disk, Network, Replica, Settings};
use std::net::Ipv4Addr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Set inside the sandbox, to the ID of the process that entered it.
const INSIDE: &str = "CHAOS_INSIDE";
const DIRECTORY: &str = "quorumscale-chaos-";
/// The test's own address inside the sandbox.
pub const ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 1);

/// The fault injection mechanisms that are available on this machine.
#[derive(Clone, Copy, Debug)]
pub struct Capabilities {
    pub network: bool,
    pub disks: bool,
    pub clocks: bool,
    /// The normal distance between replicas, if their traffic goes through delaying proxies.
    pub distance: Option<Distance>,
}

impl Capabilities {
    pub fn settings(&self) -> Settings {
        let Capabilities { network, disks, clocks, distance } = *self;
        // Raise the rate limit, because all machines share one address and the losers of a race present a used key.
        let config = "limits:\n  failed_keys_per_minute: 60000\n".into();
        // The holder of the virtual IP has to listen on it.
        let environment =
            network.then(|| ("QUORUMSCALE_LISTEN_ADDR".into(), "0.0.0.0:8080".into())).into_iter().collect();
        Settings { network, disks, clocks, distance, config, environment, ..Settings::default() }
    }
}

/// Enters the sandbox, if possible, by re-executing the program under `unshare`. The new process calls this again to
/// finish the setup.
pub fn enter() {
    if std::env::var_os(INSIDE).is_some() {
        let mounted = Command::new("sh")
            .args(["-c", "mkdir -p /run/netns && mount -t tmpfs tmpfs /run/netns && ip link set lo up"])
            .status();
        if !mounted.is_ok_and(|status| status.success()) {
            println!("  (cannot mount a private /run/netns)");
        }
        // Stock clients stay idle on a machine with only a loopback interface.
        let link = format!(
            "ip link add idle0 type veth peer name idle1 && ip address add {ADDRESS}/24 dev idle0 \
                    && ip link set idle0 up && ip link set idle1 up"
        );
        if !Command::new("sh").args(["-c", &link]).status().is_ok_and(|status| status.success()) {
            println!("  (cannot add a network interface, so stock clients may not connect)");
        }
        return;
    }
    remove_leftovers();
    let unshare = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
    let possible = Command::new("unshare").args(unshare).arg("true").output().is_ok_and(|o| o.status.success());
    if !possible {
        println!("  (namespaces need root and unshare, so replicas share this machine's network and disk)");
        return;
    }
    let pid = std::process::id();
    let directory = std::env::temp_dir().join(format!("{DIRECTORY}{pid}"));
    let prepared = std::fs::create_dir_all(&directory).and_then(|()| std::env::current_exe());
    let program = prepared.unwrap_or_else(|e| panic!("failed to prepare the directory {}: {e}", directory.display()));
    let mut command = Command::new("unshare");
    command.args(unshare).arg(program).args(std::env::args_os().skip(1));
    let error = command.env(INSIDE, pid.to_string()).env("TMPDIR", &directory).exec();
    panic!("unshare: {error}");
}

/// Removes the run's directory.
pub fn leave() {
    if std::env::var_os(INSIDE).is_some() {
        std::fs::remove_dir_all(std::env::temp_dir()).ok();
    }
}

/// Removes the directories and frozen disks that killed runs left behind.
fn remove_leftovers() {
    let Ok(entries) = std::fs::read_dir(std::env::temp_dir()) else { return };
    for entry in entries.flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let Some(pid) = name.strip_prefix(DIRECTORY) else { continue };
        if !Path::new("/proc").join(pid).exists() {
            Disk::release_below(&entry.path());
            std::fs::remove_dir_all(entry.path()).ok();
        }
    }
}

/// Detects the available mechanisms, and prints the reason for each one that is missing.
pub fn capabilities(round_trip: Option<u64>) -> Capabilities {
    let inside = std::env::var_os(INSIDE).is_some();
    let skip = |faults: &str, reason: String| {
        println!("  (skipping {faults}: {reason})");
        false
    };
    let network = match (inside, Network::new()) {
        _ if round_trip.is_some() => skip("dropped packets and the virtual IP", "CHAOS_DISTANCE is set".into()),
        (true, Ok(_)) => true,
        (true, Err(reason)) => skip("partitions and slow or lossy links", reason),
        (false, _) => skip("partitions and slow or lossy links", "namespaces are unavailable".into()),
    };
    let disks = inside && {
        let directory: PathBuf = std::env::temp_dir().join("try");
        match Disk::mount(&directory) {
            Ok(_) => true,
            Err(reason) => skip("full and slow disks", reason),
        }
    };
    let clocks = Replica::supports_fake_clock()
        || skip("clock jumps", "libfaketime is not installed (Debian package: libfaketime)".into());
    Capabilities {
        network,
        disks,
        clocks,
        distance: round_trip.map(|millis| Distance::millis(millis).with_jitter_and_loss()),
    }
}
