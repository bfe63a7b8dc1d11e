//! Reports a release that dpkg has not recorded. The installer runs dpkg after the cluster's upgrade has finished.

use quorumscale_cluster::{Cluster, Concern};
use quorumscale_release::Installer;
use quorumscale_util::boxed;
use std::time::Duration;

const POLL: Duration = Duration::from_secs(5);

pub(super) async fn report_failure(cluster: Cluster, installer: Installer) {
    loop {
        let installer = installer.clone();
        if let Ok(Ok(failure)) = boxed::spawn_blocking(move || installer.dpkg_failure()).await {
            cluster.report(Concern::Dpkg, failure.as_deref().map(warning));
        }
        cluster.metronome().tick(POLL).await;
    }
}

fn warning(failure: &str) -> String {
    let failure = Vec::from_iter(failure.split_whitespace()).join(" ");
    format!(
        "dpkg has not recorded the upgrade, so apt could replace it with an older release: as root on that server, run \
         the release's install.sh ({failure})"
    )
}
