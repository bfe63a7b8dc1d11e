//! Does this replica's part of an upgrade, and reports it to the leader.

use super::staging::{Stage, Staging};
use super::{ROUND, VERSION};
use quorumscale_admin::upgrade::calls::{CheckRelease, GetReport, ReleasePart};
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_release::{Action, Error, Installer, Phase as HostPhase, Request, Status};
use quorumscale_state::ReplicaId;
use quorumscale_state::upgrade::{self, Duty, LOCAL_ROLLBACK, Phase, Report, Upgrade};
use quorumscale_util::boxed;
use quorumscale_util::outbound::Outbound;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

/// The interval at which an unanswered request is repeated. Each one makes systemd start the installer.
const REPEAT: Duration = Duration::from_secs(10);

const NO_INSTALLER: &str = "it does not run as the packaged systemd service, so it cannot install releases. Upgrade \
    it with install.sh, or replace its container image; see docs/guides/upgrading.md";

pub(super) async fn run(
    cluster: Cluster,
    installer: Option<Installer>,
    outbound: Outbound,
    join_problem: watch::Receiver<Option<String>>,
) {
    let staging = installer.map(|installer| Staging { installer, stage: watch::Sender::default() });
    let published = watch::Sender::new(Report { problem: Some("just started".into()), ..Report::default() });
    serve_calls(&cluster, staging.clone(), published.subscribe());
    let mut agent = staging.map(|staging| Agent::new(cluster.clone(), staging, outbound));
    loop {
        let latest = upgrade::latest(&cluster.view()).cloned();
        let report = match (&latest, &mut agent) {
            (None, _) => Report::default(),
            (Some(upgrade), Some(agent)) => agent.follow(upgrade).await,
            // Such a replica has joined during the upgrade, which can continue if it has the release.
            (Some(upgrade), None) => {
                let report = describe(upgrade, cluster.id(), None);
                Report { failure: (upgrade.is_active() && !report.has_release).then(|| NO_INSTALLER.into()), ..report }
            }
        };
        let problem = cluster.unready_reason().map(String::from).or_else(|| join_problem.borrow().clone());
        let problem = problem.or_else(|| cluster.reported(Concern::JoinsFail));
        published.send_replace(Report { version: VERSION.into(), problem, ..report });
        cluster.report(Concern::Upgrade, latest.and_then(|upgrade| warning(&cluster, &upgrade)));
        cluster.metronome().tick(ROUND).await;
    }
}

/// Keeps a release that is still on trial although the cluster has no such upgrade, as after a restore or a recovery.
pub(super) async fn finish_forgotten(cluster: Cluster, installer: Installer) {
    let view = loop {
        match cluster.linearizable().await {
            Ok(view) if view.settings().is_some() => break view,
            _ => tokio::time::sleep(REPEAT).await,
        }
    };
    let known = upgrade::latest(&view).map(|upgrade| attempt(upgrade));
    let finish = move || match installer.status()? {
        Some(Status { upgrade, phase: HostPhase::Installed, .. }) if Some(upgrade) != known => {
            installer.request(Request { upgrade, action: Action::Finish })
        }
        _ => Ok(()),
    };
    if let Ok(Err(error)) = boxed::spawn_blocking(finish).await {
        tracing::warn!(%error, "failed to finish an upgrade that the cluster no longer has");
    }
}

/// Omits the warning about a failed upgrade once an admin has installed a newer release in another way.
fn warning(cluster: &Cluster, upgrade: &Upgrade) -> Option<String> {
    let (warning, view) = (upgrade.warning()?, cluster.view());
    let is_superseded = !upgrade.is_active() && view.replicas().all(|it| it.version != upgrade.plan.from_version);
    (!is_superseded).then_some(warning)
}

fn serve_calls(cluster: &Cluster, staging: Option<Staging>, report: watch::Receiver<Report>) {
    let (for_report, for_check) = (staging.clone(), staging.clone());
    cluster.serve_call(move |_: GetReport| {
        // This is read last, so that an uploader doesn't find a file missing that it has just sent.
        let report = report.borrow().clone();
        let missing_file = match for_report.as_ref().map(|staging| staging.stage.borrow().clone()) {
            Some(Stage::Receiving(file)) => Some(file),
            _ => None,
        };
        Some(Report { missing_file, ..report })
    });
    cluster.serve_call(move |CheckRelease { checksums, signature }| {
        let Some(staging) = &for_check else { return Some(Err(NO_INSTALLER.to_owned())) };
        Some(staging.check(&checksums, &signature).map(|(version, _)| version).map_err(|error| error.to_string()))
    });
    cluster.serve_call(move |part: ReleasePart| Some(staging.as_ref().map_or(Ok(()), |it| it.receive(&part))));
}

struct Agent {
    cluster: Cluster,
    staging: Staging,
    outbound: Outbound,
    /// The task that stages a release, and the ID of its upgrade.
    task: Option<(u64, AbortOnDropHandle<()>)>,
    requested: Option<(Request, Instant)>,
    had_quorum_at: Instant,
    /// The report on an upgrade that has ended, after its files were removed.
    last: Option<Report>,
}

impl Agent {
    fn new(cluster: Cluster, staging: Staging, outbound: Outbound) -> Self {
        Self { cluster, staging, outbound, task: None, requested: None, had_quorum_at: Instant::now(), last: None }
    }

    async fn follow(&mut self, upgrade: &Upgrade) -> Report {
        if let Some(last) = self.last.clone().filter(|last| last.revision == upgrade.revision) {
            return last;
        }
        self.act(upgrade).await.unwrap_or_else(|error| {
            // The host's state is unknown, so the leader must not count it as upgraded or as rolled back.
            let failure = Some(error.to_string());
            Report { revision: upgrade.revision, is_installing: true, failure, ..Report::default() }
        })
    }

    async fn act(&mut self, upgrade: &Upgrade) -> Result<Report, Error> {
        let (id, attempt) = (self.cluster.id(), attempt(upgrade));
        let status = self.on_installer(Installer::status).await?.filter(|status| status.upgrade == attempt);
        let (mut report, duty) = (describe(upgrade, id, status.as_ref()), upgrade.duty(id));
        let needs_package = matches!(duty, Duty::Stage | Duty::Install) && status.is_none() && !report.has_release;
        match self.stage(needs_package.then_some(upgrade)).await {
            Stage::Staged => report.is_staged = true,
            Stage::Failed(reason) => report.failure = Some(reason),
            Stage::Pending | Stage::Receiving(_) => {}
        }
        let duty = if self.is_cut_off(upgrade) && status.is_some() { Duty::Revert } else { duty };
        match action(duty, status.map(|status| status.phase), report.is_staged) {
            Some(action) => self.request(upgrade, Request { upgrade: attempt, action }).await?,
            None if !upgrade.is_active() && !report.is_installing => {
                self.on_installer(Installer::clear_staged).await?;
                self.last = Some(report.clone());
            }
            None => {}
        }
        Ok(report)
    }

    /// Starts to stage an upgrade's release, or stops if there is none. Returns the progress.
    async fn stage(&mut self, upgrade: Option<&Upgrade>) -> Stage {
        if let Some((_, task)) = self.task.take_if(|(id, _)| upgrade.is_none_or(|upgrade| upgrade.id != *id)) {
            task.abort();
            let _ = task.await;
            self.staging.stage.send_replace(Stage::Pending);
        }
        if let Some(upgrade) = upgrade.filter(|_| self.task.is_none()) {
            let task = boxed::spawn(self.staging.clone().run(upgrade.plan.clone(), self.outbound.clone()));
            self.task = Some((upgrade.id, AbortOnDropHandle::new(task)));
        }
        self.staging.stage.borrow().clone()
    }

    /// Returns true if no leader has been able to order a rollback for a long time.
    fn is_cut_off(&mut self, upgrade: &Upgrade) -> bool {
        let is_on_trial = matches!(upgrade.phase, Phase::Installing(_) | Phase::Waiting | Phase::RollingBack);
        if !is_on_trial || *self.cluster.quorum().borrow() {
            self.had_quorum_at = Instant::now();
        }
        self.had_quorum_at.elapsed() >= LOCAL_ROLLBACK
    }

    async fn request(&mut self, upgrade: &Upgrade, request: Request) -> Result<(), Error> {
        if self.requested.is_some_and(|(last, at)| last == request && at.elapsed() < REPEAT) {
            return Ok(());
        }
        // After a restart, this replica's view can show a turn that has been canceled since.
        if request.action == Action::Install {
            let Ok(view) = self.cluster.linearizable().await else { return Ok(()) };
            if upgrade::active(&view).is_none_or(|current| current.revision != upgrade.revision) {
                return Ok(());
            }
        }
        tracing::info!(version = %upgrade.plan.version, action = ?request.action, "sending a request to the installer");
        self.on_installer(move |installer| installer.request(request)).await?;
        self.requested = Some((request, Instant::now()));
        Ok(())
    }

    async fn on_installer<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Installer) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let installer = self.staging.installer.clone();
        let done = boxed::spawn_blocking(move || work(&installer)).await;
        done.map_err(|error| Error::Io { name: "the installer's files".into(), source: error.into() })?
    }
}

/// Returns the ID by which the installer knows an upgrade. The installer's status outlives the cluster's data, so the
/// ID also depends on the time.
fn attempt(upgrade: &Upgrade) -> u64 {
    upgrade.id.wrapping_add(upgrade.started.0.cast_unsigned())
}

/// Derives a replica's report from the installer's status for this upgrade.
fn describe(upgrade: &Upgrade, id: ReplicaId, status: Option<&Status>) -> Report {
    let (plan, report) = (&upgrade.plan, Report { revision: upgrade.revision, ..Report::default() });
    let Some(Status { phase, reason, .. }) = status else {
        // A request that the installer has not read yet can still restart the replica.
        let is_installing = upgrade.upgraded.contains(&id) && upgrade.is_active();
        let has_release = !is_installing && plan.version == VERSION && plan.from_version != VERSION;
        return Report { is_installing, has_release, ..report };
    };
    Report {
        has_release: match phase {
            HostPhase::Installed => true,
            // With a reason, root may have installed any release.
            HostPhase::Finished => reason.is_none() || plan.version == VERSION,
            HostPhase::Refused | HostPhase::Installing | HostPhase::RollingBack | HostPhase::RolledBack => false,
        },
        is_reversible: *phase == HostPhase::Installed,
        is_installing: matches!(phase, HostPhase::Installing | HostPhase::RollingBack),
        failure: reason.clone(),
        ..report
    }
}

/// Returns the request that brings the host closer to its duty.
fn action(duty: Duty, phase: Option<HostPhase>, is_staged: bool) -> Option<Action> {
    match (duty, phase) {
        (Duty::Install, None) if is_staged => Some(Action::Install),
        (Duty::Revert, None | Some(HostPhase::Installing | HostPhase::Installed)) => Some(Action::RollBack),
        (Duty::Commit, Some(HostPhase::Installed)) => Some(Action::Finish),
        _ => None,
    }
}
