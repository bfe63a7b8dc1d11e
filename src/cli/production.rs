//! Decides whether a restored or recovered cluster is production, and reports on a rehearsal.

use super::context::Context;
use quorumscale_cluster::backup::Backup;
use quorumscale_state::restoration::CopyStatus;

/// The consequences of a confirmation.
pub(super) const EFFECTS: &str = "A production cluster takes over the old cluster's DNS records, virtual IP and backup \
    storage, and sends webhooks and email.";

/// The warning before a restore or recovery of data that the previous release can still read.
pub(super) const ENDS_DOWNGRADE: &str = "the new cluster CANNOT be downgraded, even if its data format is held. To keep that \
    option, restore or recover with the previous release instead.";

/// The file in `data_dir` with the report of a rehearsal.
pub(super) const REPORT_FILE: &str = "rehearsal-report.txt";

#[derive(Debug, clap::Args)]
pub(super) struct ProductionArgs {
    /// Confirm the restored cluster as production, so that it changes DNS, sends webhooks and uses shared storage
    #[arg(long)]
    production: bool,
    /// Restore a test cluster that never acts on other systems, and report what was restored
    #[arg(long, conflicts_with = "production")]
    rehearse: bool,
}

impl ProductionArgs {
    pub(super) fn is_given(&self) -> bool {
        self.production || self.rehearse
    }

    pub(super) fn is_rehearsal(&self) -> bool {
        self.rehearse
    }

    /// Returns the status of the restored cluster, and asks for it if no flag is given.
    pub(super) fn choose(&self, context: &mut Context<'_>) -> CopyStatus {
        if self.rehearse { CopyStatus::Rehearsal } else { choose(context, self.production) }
    }
}

/// Returns the status of a new cluster. `--force` doesn't confirm it, because scripts also pass that to a test restore.
pub(super) fn choose(context: &mut Context<'_>, has_flag: bool) -> CopyStatus {
    let question = format!("{EFFECTS} You can also confirm that later.\nIs this the production cluster from now on?");
    if has_flag || context.can_ask() && context.terminal.confirm(&question) {
        CopyStatus::Confirmed
    } else {
        CopyStatus::Unconfirmed
    }
}

/// Returns a line with the next step for a cluster that is not confirmed, or an empty string.
pub(super) fn reminder(status: CopyStatus, program: &str) -> String {
    let own_name = |text: String| text.replace("\"quorumscale ", &format!("\"{program} "));
    status.warning().map(|text| format!("\nWarning: {}.", own_name(text))).unwrap_or_default()
}

/// Describes the data that a rehearsal has restored.
pub(super) fn report(backup: &Backup) -> String {
    let (contents, state, (users, nodes)) = (backup.contents(), backup.state(), backup.users_and_nodes());
    let policy = state.policy().map_or("none".into(), |_| format!("version {}", state.policy_version()));
    let rows = [
        ("Data as of", format!("{} (log entry {})", contents.time, contents.index)),
        ("Saved by", format!("cluster {}, release {}", contents.cluster_id, contents.release)),
        ("Verified records", contents.records.to_string()),
        ("Users in all tailnets", users.to_string()),
        ("Nodes in all tailnets", nodes.to_string()),
        ("Policy", policy),
        ("Auth keys", state.pre_auth_keys().count().to_string()),
        ("API keys", state.api_keys().count().to_string()),
    ];
    let lines = rows.map(|(name, value)| format!("\n  {name}: {value}"));
    format!("Rehearsal report{}", lines.concat())
}
