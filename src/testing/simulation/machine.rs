//! A simulated machine with a disk, two clocks and, optionally, a running replica process. Each process has its own
//! tokio runtime, so dropping the runtime simulates a crash.

use super::host;
use super::net::{MS, MachineId, Net};
use super::wire::{Dialer, Port};
use quorumscale_cluster::testing::{Credentials, SimDisk, SimulatedReplica};
use quorumscale_cluster::{Cluster, Options, StartError};
use quorumscale_controllers::leader_tasks;
use quorumscale_dns::DnsSettings;
use quorumscale_netmap::{Environment, Hub};
use quorumscale_state::testing::replica;
use quorumscale_state::{Command, Time};
use quorumscale_tailcfg::DerpMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The uptime of every machine at the beginning of the simulation, in nanoseconds.
const UPTIME: u64 = 1_000_000_000 * MS;
/// The date at the start of the simulation, in nanoseconds since the Unix epoch.
const START_TIME: u64 = 1_790_000_000_000 * MS;
/// How long a node whose stream ended still counts as online.
pub const OFFLINE_GRACE: Duration = Duration::from_secs(5);

/// A machine.
pub struct Machine {
    pub id: MachineId,
    pub disk: SimDisk,
    pub credentials: Credentials,
    /// The clock's offset in nanoseconds.
    pub skew: i64,
    /// The clock's drift in parts per million.
    pub drift: i64,
    pub process: Option<Process>,
    /// Whether the process is stopped by a signal.
    pub frozen: bool,
    /// The number of processes started on this machine.
    pub starts: u64,
}

/// A running process.
pub struct Process {
    runtime: Option<Runtime>,
    slot: Slot,
    /// The time of the process's next timer.
    pub wake_at: u64,
    /// Whether the process has pending work.
    pub dirty: bool,
    /// The applied index at the last check.
    pub applied: Option<u64>,
}

type Slot = Arc<Mutex<Components>>;

/// The components of a process, which become available as it starts.
#[derive(Clone, Default)]
pub struct Components {
    pub replica: Option<SimulatedReplica>,
    pub port: Option<Port>,
    /// Set once the replica starts serving clients.
    pub frontend: Option<Frontend>,
}

/// The parts that serve clients.
#[derive(Clone)]
pub struct Frontend {
    pub cluster: Cluster,
    pub hub: Hub,
    /// The senders for the settings that the hub watches. The settings never change during a simulation.
    _environment: Arc<SettingsSenders>,
    stop: CancellationToken,
}

type SettingsSenders = (watch::Sender<Arc<DerpMap>>, watch::Sender<Arc<DnsSettings>>);

impl Machine {
    pub fn clocks(&self, now: u64) -> (u64, u64) {
        let drifted = i128::from(now) + i128::from(now) * i128::from(self.drift) / 1_000_000;
        let real = i128::from(START_TIME) + drifted + i128::from(self.skew);
        let clip = |time: i128| u64::try_from(time).expect("the time is after 1970");
        (clip(i128::from(UPTIME) + drifted), clip(real))
    }

    /// Starts a replica.
    pub fn start(&mut self, now: u64, net: &Net, options: Options) {
        let slot = Slot::default();
        let boot = boot(self.disk.clone(), net.clone(), self.credentials.clone(), options, slot.clone());
        self.start_process(now, slot, async move {
            if let Err(error) = boot.await {
                host::note_stop(&error.to_string());
            }
        });
    }

    /// Starts a process that is not a replica, such as a command that changes the data of a stopped one.
    pub fn start_program(&mut self, now: u64, main: impl Future<Output = ()> + Send + 'static) {
        self.start_process(now, Slot::default(), main);
    }

    fn start_process(&mut self, now: u64, slot: Slot, main: impl Future<Output = ()> + Send + 'static) {
        let (monotonic, real) = self.clocks(now);
        host::set_clocks(monotonic, real);
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().build().expect("failed to build a runtime");
        runtime.spawn(main);
        self.starts += 1;
        self.process = Some(Process { runtime: Some(runtime), slot, wake_at: now, dirty: true, applied: None });
    }

    /// Runs the process until it is idle.
    pub fn run(&mut self, now: u64) {
        let (monotonic, real) = self.clocks(now);
        let drift = self.drift;
        let Some(process) = &mut self.process else { return };
        host::set_clocks(monotonic, real);
        process.dirty = false;
        let runtime = process.runtime.as_ref().expect("the process is running");
        let idle = runtime.block_on(host::idle());
        process.wake_at = idle.map_or(u64::MAX, |millis| {
            let own = u64::from(millis) * MS;
            // Timers fire earlier on a machine whose clock runs fast.
            now + u64::try_from(i128::from(own) * 1_000_000 / (1_000_000 + i128::from(drift))).unwrap_or(own) + 1
        });
    }

    pub fn up(&self) -> Components {
        self.process.as_ref().map(Process::up).unwrap_or_default()
    }

    /// Kills the process immediately.
    pub fn end(&mut self) {
        self.frozen = false;
        drop(self.process.take());
    }
}

impl Process {
    pub fn up(&self) -> Components {
        self.slot.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Runs a task in the process.
    pub fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.dirty = true;
        self.runtime.as_ref().expect("the process is running").spawn(task);
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The runtime is dropped first, because its tasks use the other fields.
        drop(self.runtime.take());
    }
}

impl Frontend {
    /// Shuts down in the same order as the server.
    pub async fn shut_down(self) {
        self.hub.drain(Duration::from_secs(1)).await;
        self.stop.cancel();
        self.cluster.shutdown().await;
    }
}

/// The equivalent of `server::run`, without sockets.
async fn boot(disk: SimDisk, net: Net, credentials: Credentials, options: Options, up: Slot) -> Result<(), StartError> {
    let dialer = Box::new(Dialer { net: net.clone(), from: options.id.0, address: options.advertise_addr.clone() });
    let replica = SimulatedReplica::build(options, credentials, disk, dialer).await?;
    let port = Port { replica: replica.clone(), net, runtime: tokio::runtime::Handle::current() };
    {
        let mut up = up.lock().unwrap_or_else(PoisonError::into_inner);
        up.replica = Some(replica.clone());
        up.port = Some(port);
    }
    let cluster = replica.run().await?;
    let (derp_map, derp_maps) = watch::channel(Arc::default());
    let (dns, all_dns) = watch::channel(Arc::default());
    let hub = Hub::start(Environment {
        cluster: cluster.clone(),
        policies: Arc::default(),
        derp_map: derp_maps,
        dns: all_dns,
        domain: "login.example.net".into(),
        taildrop: false,
        logtail: false,
        auto_update: false,
        offline_grace: OFFLINE_GRACE,
        messages: Default::default(),
    });
    let stop = CancellationToken::new();
    tokio::spawn(announce(cluster.clone()));
    tokio::spawn(leader_tasks::run(cluster.clone(), OFFLINE_GRACE, stop.clone()));
    let frontend = Frontend { cluster, hub, _environment: Arc::new((derp_map, dns)), stop };
    up.lock().unwrap_or_else(PoisonError::into_inner).frontend = Some(frontend);
    Ok(())
}

/// Writes the replica's record to the state.
async fn announce(cluster: Cluster) {
    let replica = quorumscale_state::Replica {
        since: Time::now(),
        version: "simulated".into(),
        ..replica(cluster.id().0, cluster.incarnation())
    };
    while cluster.view().settings().is_none() || cluster.write(Command::ReplicaUp(replica.clone())).await.is_err() {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}
