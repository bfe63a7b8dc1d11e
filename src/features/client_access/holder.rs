//! Holds the virtual IP while the lease belongs to this replica, and checks whether it could otherwise.

use super::host::{self, Listener, Placement};
use super::obstacle::Obstacle;
use super::{IDLE_INTERVAL, LEASE, POLL_INTERVAL, RENEW_INTERVAL, TAKEOVER_DELAY};
use quorumscale_cluster::Cluster;
use quorumscale_config::LiveConfig;
use quorumscale_state::{
    ClientAccessEdit, Command, LeaseHolder, LeasePhase, Predecessor, Standing, State, VirtualIpLease,
    VirtualIpReadiness,
};
use quorumscale_util::boxed;
use std::net::IpAddr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

/// The address is removed this long before it expires. Connections can only be reset while it still exists.
const EXPIRY_MARGIN: Duration = Duration::from_millis(100);
/// For this long after [`TAKEOVER_DELAY`], a host that answers for the address is assumed to be the predecessor.
const LATE_EXPIRY: Duration = Duration::from_millis(1500);
/// How many renewals repeat the announcement, since it can get lost.
const ANNOUNCEMENTS: u64 = 5;
/// After that, the holder checks for a conflict and announces the address once per this many renewals.
const RENEWALS_PER_REFRESH: u64 = 40;
/// The pause after a system call has failed.
const RETRY_DELAY: Duration = Duration::from_secs(10);
/// How long a replica tries to record a release. If that fails, the successor waits for the lease to expire.
const RELEASE_TIMEOUT: Duration = Duration::from_millis(700);

pub(super) struct Holder {
    cluster: Cluster,
    run: LeaseHolder,
    listener: Listener,
    config: LiveConfig,
    readiness: watch::Sender<Option<VirtualIpReadiness>>,
    held: Option<Held>,
    failure: Option<Failure>,
    /// The write that records the acquisition. Renewals must not wait for it.
    acquiring: Option<JoinHandle<()>>,
}

/// The address while it is on the interface.
struct Held {
    placement: Placement,
    until: Instant,
    renewals: u64,
}

/// An obstacle that was only detected when this replica tried to hold the address.
struct Failure {
    address: IpAddr,
    obstacle: Obstacle,
    at: Instant,
}

impl Holder {
    pub(super) fn new(
        cluster: Cluster,
        listener: Listener,
        config: LiveConfig,
        readiness: watch::Sender<Option<VirtualIpReadiness>>,
    ) -> Self {
        let run = LeaseHolder { replica: cluster.id(), incarnation: cluster.incarnation() };
        Self { cluster, run, listener, config, readiness, held: None, failure: None, acquiring: None }
    }

    /// Runs until `stop`, on a separate thread because netlink calls and probes block.
    pub(super) async fn run(mut self, stop: CancellationToken) {
        let _stop_thread = stop.clone().drop_guard();
        let runtime = tokio::runtime::Handle::current();
        let work = async move {
            stop.run_until_cancelled(self.serve()).await;
            self.resign().await;
        };
        let result = boxed::spawn_blocking(move || runtime.block_on(work)).await;
        if let Some(panic) = result.err().and_then(|error| error.try_into_panic().ok()) {
            std::panic::resume_unwind(panic);
        }
    }

    async fn serve(&mut self) {
        loop {
            let placement = self.check_readiness();
            let lease = self.cluster.view().virtual_ip_lease().cloned();
            match (&lease, placement) {
                (Some(lease), Some(placement)) if lease.belongs_to(self.run) && lease.address == placement.address => {
                    let result = self.hold(lease, &placement).await;
                    if let (Err(obstacle), Some(_)) = (&result, &self.held) {
                        tracing::warn!("giving up the virtual IP: {obstacle}");
                    }
                    self.remove_address();
                    let (address, at) = (placement.address, Instant::now());
                    self.failure = result.err().map(|obstacle| Failure { address, obstacle, at });
                }
                _ => {
                    // The leader must see the obstacle first, or it would assign the address to this replica again.
                    if self.is_readiness_recorded() {
                        let _ = timeout(RELEASE_TIMEOUT, self.release()).await;
                    }
                    let _ = timeout(IDLE_INTERVAL, self.wait_for_change(lease)).await;
                }
            }
        }
    }

    /// Publishes whether this replica can hold the configured address, and returns where the address would go.
    fn check_readiness(&mut self) -> Option<Placement> {
        let checked = self.configured().map(|address| (address, self.check(address)));
        let readiness = checked.as_ref().map(|(address, result)| VirtualIpReadiness {
            address: *address,
            incarnation: self.run.incarnation,
            obstacle: result.as_ref().err().map(Obstacle::to_string),
        });
        if *self.readiness.borrow() != readiness {
            if let Some((address, Err(obstacle))) = &checked {
                tracing::warn!(%address, "this replica cannot hold the virtual IP: {obstacle}");
            }
            self.readiness.send_replace(readiness);
        }
        checked?.1.ok()
    }

    fn check(&mut self, address: IpAddr) -> Result<Placement, Obstacle> {
        let placement = self.locate(address)?;
        let Some(failure) = self.failure.take().filter(|failure| failure.address == address) else {
            return Ok(placement);
        };
        let persists = match failure.obstacle {
            Obstacle::InUse { .. } => {
                let view = self.cluster.view();
                let is_held = |lease: &VirtualIpLease| lease.phase == LeasePhase::Held && lease.holder != self.run;
                !view.virtual_ip_lease().is_some_and(is_held) && placement.probe().is_err()
            }
            Obstacle::NotPermitted | Obstacle::System { .. } => failure.at.elapsed() < RETRY_DELAY,
            // `locate` has just checked the other obstacles again.
            _ => false,
        };
        if persists { Err(self.failure.insert(failure).obstacle.clone()) } else { Ok(placement) }
    }

    /// Holds the address whenever the lease can be confirmed. Returns when the lease or the configuration changes.
    async fn hold(&mut self, lease: &VirtualIpLease, placement: &Placement) -> Result<(), Obstacle> {
        let assigned = Instant::now();
        while self.has_predecessor() && assigned.elapsed() < TAKEOVER_DELAY && self.is_current(lease) {
            sleep(POLL_INTERVAL).await;
        }
        while self.is_current(lease) {
            let started = Instant::now();
            let deadline = self.held.as_ref().map_or(started + LEASE, |held| held.until);
            let view = timeout_at(deadline, self.cluster.linearizable()).await;
            if self.held.is_some() && Instant::now() >= deadline {
                tracing::warn!("giving up the virtual IP until a quorum confirms the lease");
                self.remove_address();
            }
            if self.locate(placement.address)? != *placement {
                return Ok(());
            }
            if view.is_ok_and(|view| view.is_ok_and(|view| self.confirms(&view, lease))) {
                match self.renew(placement, started + LEASE) {
                    Ok(()) => self.record_acquisition(),
                    Err(Obstacle::InUse { .. })
                        if self.has_predecessor() && assigned.elapsed() < TAKEOVER_DELAY + LATE_EXPIRY => {}
                    Err(obstacle) => return Err(obstacle),
                }
            }
            let next = started + RENEW_INTERVAL;
            sleep_until(self.held.as_ref().map_or(next, |held| held.until.min(next))).await;
        }
        Ok(())
    }

    /// Adds or renews the address, with a lifetime that ends no later than `valid_until`.
    fn renew(&mut self, placement: &Placement, valid_until: Instant) -> Result<(), Obstacle> {
        let renewals = self.held.as_ref().map_or(0, |held| held.renewals + 1);
        let is_refresh = renewals.is_multiple_of(RENEWALS_PER_REFRESH);
        if is_refresh {
            placement.probe()?;
        }
        let now = Instant::now();
        let lifetime = Duration::from_secs(valid_until.saturating_duration_since(now).as_secs());
        let until = now + lifetime.saturating_sub(EXPIRY_MARGIN);
        if until <= self.held.as_ref().map_or(now, |held| held.until) {
            return Ok(());
        }
        placement.add(lifetime)?;
        if self.held.replace(Held { placement: placement.clone(), until, renewals }).is_none() {
            tracing::info!(address = %placement.address, interface = placement.interface(), "holding the virtual IP");
        }
        if is_refresh || renewals < ANNOUNCEMENTS {
            placement.announce()?;
        }
        Ok(())
    }

    fn record_acquisition(&mut self) {
        let view = self.cluster.view();
        let is_due = |lease: &&VirtualIpLease| lease.holder == self.run && lease.phase == LeasePhase::Assigned;
        let Some(lease) = view.virtual_ip_lease().filter(is_due) else { return };
        if self.held.is_some() && self.acquiring.as_ref().is_none_or(JoinHandle::is_finished) {
            let edit = ClientAccessEdit::Acquire { epoch: lease.epoch };
            self.acquiring = Some(boxed::spawn(write(self.cluster.clone(), Command::EditClientAccess { edit })));
        }
    }

    fn remove_address(&mut self) {
        let Some(Held { placement, .. }) = self.held.take() else { return };
        match placement.remove(self.listener) {
            Ok(()) => tracing::info!(address = %placement.address, "removed the virtual IP"),
            Err(error) => tracing::warn!(%error, "cannot remove the virtual IP; it expires within {LEASE:?}"),
        }
    }

    /// Records that this replica does not have the address, so that the next holder does not have to wait.
    async fn release(&self) {
        let view = self.cluster.view();
        if let Some(lease) = view.virtual_ip_lease().filter(|lease| lease.awaits_release_by(self.run)) {
            let edit = ClientAccessEdit::Release { epoch: lease.epoch, by: self.run };
            write(self.cluster.clone(), Command::EditClientAccess { edit }).await;
        }
    }

    /// Hands the address over because the replica is stopping.
    async fn resign(&mut self) {
        self.remove_address();
        if !self.cluster.view().virtual_ip_lease().is_some_and(|lease| lease.awaits_release_by(self.run)) {
            return;
        }
        let LeaseHolder { replica, incarnation } = self.run;
        let handover = async {
            write(self.cluster.clone(), Command::SetStanding { replica, incarnation, standing: Standing::Leaving })
                .await;
            self.release().await;
            // If the leader reassigned the address in the meantime, the first release named an outdated epoch.
            self.release().await;
        };
        let _ = timeout(RELEASE_TIMEOUT, handover).await;
    }

    /// Waits until the lease differs from `known` or the configuration changes.
    async fn wait_for_change(&self, known: Option<VirtualIpLease>) {
        let configured = self.configured();
        loop {
            self.cluster.metronome().tick(if configured.is_some() { POLL_INTERVAL } else { IDLE_INTERVAL }).await;
            if self.cluster.view().virtual_ip_lease() != known.as_ref() || self.configured() != configured {
                return;
            }
        }
    }

    fn configured(&self) -> Option<IpAddr> {
        let may_hold =
            !self.cluster.is_removed() && self.cluster.is_production() && !self.cluster.is_witness(self.run.replica);
        super::leased_address(&self.config.borrow()).filter(|_| may_hold)
    }

    fn locate(&self, address: IpAddr) -> Result<Placement, Obstacle> {
        let interface = self.config.borrow().cluster.client_access.interface.clone();
        host::locate(address, interface.as_deref(), self.listener)
    }

    fn confirms(&self, view: &State, lease: &VirtualIpLease) -> bool {
        view.virtual_ip_lease().is_some_and(|current| current.epoch == lease.epoch && current.belongs_to(self.run))
    }

    fn is_current(&self, lease: &VirtualIpLease) -> bool {
        self.configured() == Some(lease.address) && self.confirms(&self.cluster.view(), lease)
    }

    fn has_predecessor(&self) -> bool {
        self.cluster.view().virtual_ip_lease().is_some_and(|lease| lease.predecessor != Predecessor::None)
    }

    fn is_readiness_recorded(&self) -> bool {
        let view = self.cluster.view();
        view.replica_access(self.run.replica).is_some_and(|access| access.virtual_ip == *self.readiness.borrow())
    }
}

/// Writes a command on a best-effort basis. The caller either retries or tolerates a failure.
async fn write(cluster: Cluster, command: Command) {
    if let Err(error) = cluster.write(command).await {
        tracing::debug!(%error, "cannot update the lease on the virtual IP");
    }
}
