//! Carries out `cluster upgrade start`.
//!
//! | Part | Runs on | Task |
//! |---|---|---|
//! | `coordinator` | The leader | Polls the replicas, and writes the steps that `state::upgrade::decide` returns |
//! | `agent` | Every replica | Does the replica's duty through the privileged installer, and reports the result |
//! | `staging` | Every replica | Receives or downloads the replica's package, and verifies it |
//! | `dpkg` | Every replica | Reports a release that dpkg has not recorded |
//! | `release_check` | Every replica | Reports a new release, if `upgrade.release_url` is set |
//!
//! None of them remembers anything that a restart would lose. The cluster's progress is in the state, and a host's is
//! in the installer's status file.

mod agent;
mod coordinator;
mod dpkg;
mod release_check;
mod staging;

use quorumscale_cluster::Cluster;
use quorumscale_cluster::crashes::spawn_restarting;
use quorumscale_release::{Installer, Version};
use quorumscale_settings::TailnetSettings;
use quorumscale_util::boxed;
use quorumscale_util::outbound::Outbound;
use quorumscale_util::supervisor::{spawn_cancellable, supervised};
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const ROUND: Duration = Duration::from_secs(1);

/// `join_problem` has the reason why the latest join check of this replica failed.
pub fn start(
    cluster: &Cluster,
    settings: TailnetSettings,
    outbound: Outbound,
    join_problem: watch::Receiver<Option<String>>,
    stop: &CancellationToken,
) {
    let (installer, for_check) = (Installer::of_this_service(), outbound.clone());
    if let Some(installer) = installer.clone() {
        spawn_cancellable(stop, dpkg::report_failure(cluster.clone(), installer.clone()));
        let finish = supervised(agent::finish_forgotten(cluster.clone(), installer));
        boxed::spawn(stop.clone().run_until_cancelled_owned(finish));
    }
    spawn_restarting(stop, cluster, "the upgrade's coordinator", coordinator::run);
    spawn_restarting(stop, cluster, "the upgrade's agent", move |cluster| {
        agent::run(cluster, installer.clone(), outbound.clone(), join_problem.clone())
    });
    spawn_restarting(stop, cluster, "the check for new releases", move |cluster| {
        release_check::run(cluster, settings.clone(), for_check.clone())
    });
}

fn own_version() -> Version {
    VERSION.parse().expect("Cargo only accepts semantic versions")
}
