//! Reports a new release at `upgrade.release_url`. Without that setting, nothing is requested.
//!
//! Containers have no pinned key, so the version is read without verifying the signature. It only appears in a notice,
//! and `cluster upgrade start` verifies the release.

use super::own_version;
use quorumscale_admin::upgrade::source::{DownloadError, ReleaseUrl};
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::key;
use quorumscale_release::{SIGNATURE, Version};
use quorumscale_settings::TailnetSettings;
use quorumscale_util::outbound::Outbound;
use std::time::Duration;
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_hours(24);
const RETRY: Duration = Duration::from_hours(1);
/// How soon a change of the setting takes effect.
const POLL: Duration = Duration::from_secs(5);

pub(super) async fn run(cluster: Cluster, settings: TailnetSettings, outbound: Outbound) {
    let (mut checked, mut due) = (String::new(), Instant::now());
    loop {
        cluster.metronome().tick(POLL).await;
        let url: String = settings.get(&cluster.view(), key::UPGRADE_RELEASE_URL);
        if url.is_empty() || !cluster.is_production() {
            cluster.report(Concern::NewRelease, None);
            checked.clear();
        } else if url != checked || Instant::now() >= due {
            let found = match download_signature(&outbound, &url).await {
                Ok(signature) => notice(&signature, &own_version(), &url),
                Err(error) => Err(error.to_string()),
            };
            (checked, due) = (url, Instant::now() + if found.is_ok() { INTERVAL } else { RETRY });
            let failed = |reason: String| Some(format!("cannot check upgrade.release_url for a new release: {reason}"));
            cluster.report(Concern::NewRelease, found.unwrap_or_else(failed));
        }
    }
}

async fn download_signature(outbound: &Outbound, url: &str) -> Result<String, DownloadError> {
    ReleaseUrl::new(outbound, url)?.text(SIGNATURE).await
}

/// Returns the notice for `cluster status`, if the signed release is newer.
fn notice(signature: &str, running: &Version, url: &str) -> Result<Option<String>, String> {
    let version = signature.lines().find_map(|line| line.strip_prefix("trusted comment: quorumscale "));
    let version = version.and_then(|version| Version::parse(version.trim()).ok());
    let version = version.ok_or_else(|| format!("its {SIGNATURE} is not that of a Quorumscale release"))?;
    Ok(version.cmp_precedence(running).is_gt().then(|| {
        format!("release {version} is available: read its notes, and run \"quorumscale cluster upgrade start {url}\"")
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_release::testing::Publisher;

    #[test]
    fn only_a_newer_release_is_reported() {
        let check = |comment: &str| notice(&Publisher::new(1).sign(b"", comment), &Version::new(0, 9, 0), "URL");
        assert!(check("quorumscale 0.10.0").unwrap().unwrap().starts_with("release 0.10.0 is available"));
        assert_eq!([check("quorumscale 0.9.0"), check("quorumscale 0.8.1")], [Ok(None), Ok(None)]);
        assert!(check("quorumscale <b>").is_err() && check("other 2.0.0").is_err());
    }
}
